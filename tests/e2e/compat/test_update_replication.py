# SPDX-License-Identifier: Apache-2.0
"""Dynamic updates between a released GTM and a current one."""
from update_site import UpdateSite
from versions import CURRENT, each_direction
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
