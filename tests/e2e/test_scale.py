# SPDX-License-Identifier: Apache-2.0
"""5,000 services on every edge of a region that is large enough to be summarised by its speakers."""
from scale_site import DEADLINE_S, ManyServices
from wait import until


def test_5000_services_are_steered_through_a_roster(tmp_path):
    cluster = ManyServices(tmp_path, {"eu-west": 7, "us-east": 1}, 5000, {"eu-west": 100, "us-east": 100})
    try:
        cluster.start()
        until(lambda: sum(member.get("post") == "ward" for member in cluster.status("gtm-1")["view"]["members"]) == 2,
              "the GTM knows two edges only from the roster", DEADLINE_S, 2)
        cluster.check_failover_and_restart("eu-west", "us-east")
        assert not any(edge.says("cluster.roster_full") for edge in cluster.edges.values())
    finally:
        cluster.stop()
