# SPDX-License-Identifier: Apache-2.0
"""Every program, and every member of a cluster, reports the version and the commit of its source tree."""
import re
import subprocess

import pytest

from cluster import Cluster
from program import ROOT, run_tool
from wait import until


def source_commit() -> str:
    if (ROOT / ".git").exists():
        return subprocess.check_output(["git", f"--git-dir={ROOT}/.git", "rev-parse", "HEAD"], text=True)[:8]
    archived = re.search(r'"([0-9a-f]{40}) \d+"', (ROOT / "cmake/MeridianVersion.cmake").read_text())
    return archived[1][:8] if archived else "unknown"


VERSION = re.search(r"project\(meridian VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
COMMIT = source_commit()
BUILD = f"{VERSION}+{COMMIT}"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("version"))
    try:
        cluster.add_region("eu-west", 1)
        gtm = cluster.add_gtm("gtm-1")
        del gtm.config["geography"]  # indexing it is slow
        gtm.write_config()
        yield cluster.start()
    finally:
        cluster.stop()


@pytest.mark.parametrize("program", ["meridian-edge", "meridian-gtm", "meridianctl"])
def test_the_version_option(program):
    assert run_tool(program, "--version") == f"{program} {BUILD}\n", "build again after a commit"


def test_the_build_info_metric(cluster):
    for member in cluster.programs:
        for label, value in {"program": member.program, "version": VERSION, "commit": COMMIT}.items():
            assert cluster.metric(member.name, f'meridian_build_info{{{label}="{value}"}}') == 1


def test_status_shows_the_build_of_each_member(cluster):
    def builds_at(name: str) -> list[tuple[str, str]]:
        status = cluster.status(name)
        return [(each["version"], each["commit"]) for each in (status, *status["view"]["members"])]

    for member in cluster.programs:
        until(lambda: builds_at(member.name) == [(VERSION, COMMIT)] * 3, f"{member.name} knows the build of both members")
        text = cluster.ctl(member.name, "status", "--all")
        assert f"({member.program} {BUILD})" in text
        for listed in cluster.programs:
            assert re.search(rf"^{listed.name} .* {re.escape(BUILD)}( |$)", text, re.M), text
