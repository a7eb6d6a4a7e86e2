# SPDX-License-Identifier: Apache-2.0
"""A restored GTM answers with the edges that have joined since its backup."""
import shutil

import pytest

from clients import dig
from derived_site import APP, ASIA, DUBLIN, GTM_1, SINGAPORE, Site
from program import run_tool
from wait import until


@pytest.fixture
def site(tmp_path):
    site = Site(tmp_path)
    yield site
    site.stop()


def test_an_edge_that_is_newer_than_the_backup_stays_in_dns(site):
    def await_answer() -> None:
        until(lambda: dig(f"{GTM_1}:53", APP, subnet=SINGAPORE).addresses == [ASIA], "DNS answers with the new edge", 120, 0.2)

    file, passphrase, disk = site.folder / "backup", site.folder / "passphrase", site.folder / "gtm-1.d"
    passphrase.write_text("a long enough passphrase")
    gtm = site.add("gtm-1", GTM_1, "gtm", "control", f"@{site.ca}/bootstrap.token")
    site.apply()
    site.add("dublin", DUBLIN, "edge", "eu-west-1")
    until(site.regions, "the first edge is admitted")
    site.ctl("backup", file, "--passphrase-file", passphrase)
    site.add("asia", ASIA, "edge", "far")
    await_answer()

    gtm.kill()
    shutil.rmtree(disk)
    run_tool("meridianctl", "restore", file, "--passphrase-file", passphrase, "--address", GTM_1, "--listen", GTM_1,
             "--no-start", "--directory", disk)
    gtm.start()
    until(lambda: site.regions().get("far"), "the restored GTM has the new edge's address")
    await_answer()
