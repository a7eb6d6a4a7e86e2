# SPDX-License-Identifier: Apache-2.0
"""A released GTM steers around a current edge whose control thread has stalled."""
from cluster import CLIENTS
from stall import stalled
from versions import CURRENT, ReleasedCluster, since
from wait import until


def test_a_released_gtm_sees_a_stalled_edge_as_stale_or_draining(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1, "us-east": 1}, gtms=1)
    edge = CURRENT.assign(cluster.edges["eu-west-1"])
    edge.config["process"]["core_dumps"] = True  # allows ptrace
    try:
        cluster.start().settle()
        with stalled(edge):
            until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "us-east", "eu-west leaves DNS", 90, 0.3)
            assert cluster.members_seen_by(cluster.gtms["gtm-1"])[edge.name]["stale" if since("0.2.0") else "draining"]
        until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "eu-west", "eu-west is back", 90, 0.3)
    finally:
        cluster.stop()
