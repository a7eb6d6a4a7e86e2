# SPDX-License-Identifier: Apache-2.0
"""While a GTM reads a new configuration, however long that takes, it goes on: it steers, it shows what it sees, it
ends when it is told to. Here the disk takes its time: a file is a pipe that the test has the other end of."""
import os

import pytest

from clients import dig
from cluster import CLIENTS, ZONE_NAME
from name_site import TEXT, ZONE, NameSite
from program import Program
from signed_site import SignedSite, make_key
from wait import until

HUP = 1
SECRET = "00112233445566778899aabbccddeeff\n"


class SlowSecrets:
    """A gtm's file of cookie secrets. From hold() on, who reads it waits until release()."""

    def __init__(self, gtm: Program):
        self.path = gtm.folder / "cookies"
        self._write()
        gtm.config["dns"]["cookie_secrets"] = str(self.path)
        gtm.write_config()

    def _write(self) -> None:
        self.path.unlink(missing_ok=True)
        self.path.touch(mode=0o600)
        self.path.write_text(SECRET)

    def hold(self) -> None:
        self.path.unlink()
        os.mkfifo(self.path, 0o600)

    def wait_for_reader(self) -> None:
        self._fd = until(lambda: os.open(self.path, os.O_WRONLY | os.O_NONBLOCK), "the file is read")

    def release(self) -> None:
        self._write()  # for who reads it next
        os.write(self._fd, SECRET.encode())
        os.close(self._fd)


def test_a_region_that_dies_during_a_reload_is_left_at_once(empty_cluster):
    cluster = empty_cluster.three_regions(edges=1, gtms=1)
    gtm, subnet = cluster.gtms["gtm-1"], CLIENTS["eu-west"]
    secrets = SlowSecrets(gtm)
    cluster.start().settle()
    zone = cluster.folder / "zone"
    zone.write_text(zone.read_text() + "new IN A 192.0.2.99\n")
    secrets.hold()
    gtm.signal(HUP)
    secrets.wait_for_reader()

    for edge in cluster.edges_of("eu-west"):
        edge.kill()
    until(lambda: cluster.region_for(subnet) == "us-east", "the dead region is left while the reload waits")
    assert cluster.status("gtm-1")["view"]["members"]
    assert dig(cluster.dns("gtm-1"), f"new.{ZONE_NAME}").status == "NXDOMAIN"

    secrets.release()
    until(lambda: dig(cluster.dns("gtm-1"), f"new.{ZONE_NAME}").addresses == ["192.0.2.99"], "the new zone is served")
    assert cluster.region_for(subnet) == "us-east", "the new configuration knows what happened meanwhile"


def test_a_reload_during_a_reload_reads_all_again(tmp_path):
    site = NameSite(tmp_path)
    secrets = SlowSecrets(site.gtm)
    with site:
        secrets.hold()
        site.gtm.signal(HUP)
        secrets.wait_for_reader()
        site.gtm.signal(HUP)
        until(lambda: site.gtm.log().count("signal=HUP") == 2, "it has heard of another")
        secrets.release()
        until(lambda: site.metric("meridian_config_reloads_total") == 2, "and has read all again")


@pytest.fixture
def site(tmp_path):
    with NameSite(tmp_path) as site:
        yield site


def test_what_is_wrong_is_told_and_nothing_else_changes(site):
    (site.folder / "zone").write_text(TEXT + "www A 192.0.2.81\nbad A 1\n")
    site.gtm.signal(HUP)
    until(lambda: site.metric("meridian_config_reloads_failed_total") == 1, "it is refused")
    said = site.gtm.log()
    assert "zone:9: A: " in said and 'reason="the file has errors"' in said and "Success" not in said, said
    assert dig(site.server, f"www.{ZONE}").addresses == ["192.0.2.80"]


def test_it_ends_while_it_signs_a_large_zone(tmp_path):
    site = SignedSite(tmp_path, "nsec", [("ECDSAP256SHA256", "-k")])
    try:
        site.start()
        site.zone.write_text(site.zone.read_text() + "$GENERATE 1-30000 n$ A 192.0.2.1\n")
        make_key(tmp_path / "keys", "ECDSAP256SHA256", "-k")
        site.gtm.signal(HUP)
        until(lambda: "signal=HUP" in site.gtm.log(), "it has begun")
        assert site.gtm.stop() == 0, site.gtm.log()[-2000:]
        assert "config.loaded" not in site.gtm.log()
    finally:
        site.stop()
