# SPDX-License-Identifier: Apache-2.0
"""A GTM steers around a stalled edge of the other version. Release 0.4.0 then also publishes that it is draining."""
from cluster import CLIENTS
from program import now_s
from stall import stalled
from versions import ReleasedCluster, each_direction
from wait import until


@each_direction
def test_a_stalled_edge_is_stale_and_not_drained(tmp_path, one, other):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1, "us-east": 1}, gtms=1)
    gtm, edge = one.assign(cluster.gtms["gtm-1"]), other.assign(cluster.edges["eu-west-1"])
    edge.config["process"]["core_dumps"] = True  # allows ptrace
    try:
        cluster.start().settle()
        with stalled(edge):
            until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "us-east", "eu-west leaves DNS", 90, 0.3)
            end = now_s() + 3  # the edge needs a heartbeat to see that it has left DNS
            states = []
            until(lambda: states.append(cluster.members_seen_by(gtm)[edge.name]) or now_s() > end, "3 s have passed", pause_s=0.3)
            assert all(seen["stale"] and not seen["draining"] for seen in states)
        until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "eu-west", "eu-west is back", 90, 0.3)
    finally:
        cluster.stop()
