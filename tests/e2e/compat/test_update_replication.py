# SPDX-License-Identifier: Apache-2.0
"""Dynamic updates between a released GTM and a current one."""
from update_site import UpdateSite
from versions import CURRENT, RELEASED, each_direction, only_if, since
from wait import until


@each_direction
def test_the_current_gtm_acknowledges_only_what_both_have(tmp_path, one, other):
    with UpdateSite(tmp_path, 2) as site:
        one.assign(site.gtms[0])
        other.assign(site.gtms[1])
        primary, follower = site.start()
        for i in range(20):
            (primary if one is CURRENT else follower).add(f"name-{i}", "A", "192.0.2.1")
            assert f"name-{i}".encode() in follower.journal().read_bytes()
        (follower if one is CURRENT else primary).add("last", "A", "192.0.2.1")
        until(lambda: follower.records("last"), "the follower has it")


@only_if(not since("0.3.0"))
def test_an_upgraded_follower_serves_a_zone_that_was_never_updated(tmp_path):
    with UpdateSite(tmp_path, 2) as site:
        follower = site.gtms[1]
        RELEASED.start(follower)
        until(lambda: follower.says("update.peer_down"), "it has polled")
        follower.stop()
        CURRENT.start(follower)
        assert follower.rcode("absent") == "NXDOMAIN"
