# SPDX-License-Identifier: Apache-2.0
"""Steered names in a zone that arrives by transfer from NSD."""
import subprocess

import pytest

from nsd import Nsd
from signed_site import ZONE, make_key
from update_site import ZONE_TEXT, UpdateSite, full
from wait import until


@pytest.fixture
def servers(tmp_path):
    with UpdateSite(tmp_path) as site:
        gtm, nsd = site.gtms[0], Nsd(tmp_path, site.secrets["unlisted"])
        nsd.lines = ["zonefile: theirs", "provide-xfr: 127.0.0.1 NOKEY", f"notify: 127.0.0.1@{gtm.port} NOKEY"]
        del gtm.zone["update"]
        gtm.zone["primaries"] = [{"address": nsd.server}]
        gtm.zone["steer"].append({"name": full("app"), "endpoints": {"here": [full("mail")]}})
        gtm.zone_file.unlink()
        (tmp_path / "theirs").write_text(ZONE_TEXT.format(serial=1) + "www A 192.0.2.1\nWWW AAAA ::1\nwww TXT kept\nx.www A 192.0.2.2\n")
        yield gtm, nsd


def test_steering_replaces_the_addresses_of_the_primary(servers, tmp_path):
    gtm, nsd = servers
    gtm.start().reload()
    assert gtm.records("www") == []
    with nsd:
        until(lambda: gtm.records("www") == ["127.0.0.80"], "the transferred zone is steered")
        assert gtm.records("www", "TXT") == ['"kept"'] and gtm.records("x.www") == ["192.0.2.2"]
        until(lambda: gtm.records("app") == ["192.0.2.25", "192.0.2.26"], "the endpoint is answered")
        (tmp_path / "theirs").write_text(ZONE_TEXT.format(serial=2) + "www CNAME mail\n")
        nsd.reload()
        until(lambda: gtm.serial() == 2, "the next version arrives")
    assert gtm.records("www") == ["127.0.0.80"]
    gtm.stop()
    assert gtm.start().records("www") == ["127.0.0.80"]


def test_a_zone_that_the_primary_signs_cannot_be_steered(servers, tmp_path):
    gtm, nsd = servers
    key = make_key(tmp_path / "keys", "ECDSAP256SHA256", "-k")
    subprocess.run(["ldns-signzone", "-o", ZONE, "-f", "signed", "theirs", key.with_suffix("")], cwd=tmp_path, check=True)
    (tmp_path / "signed").rename(tmp_path / "theirs")
    with nsd:
        gtm.start()
        until(lambda: "its names cannot be steered" in gtm.log(), "the transfer is rejected")
        assert gtm.rcode("www") == "SERVFAIL"
        steer, fallback = gtm.zone.pop("steer"), gtm.config.pop("fallback")
        gtm.reload()
        until(lambda: gtm.records("www") == ["192.0.2.1"], "the primary's address is served")
    gtm.zone["steer"], gtm.config["fallback"] = steer, fallback
    assert "its names cannot be steered" in gtm.check(78)
