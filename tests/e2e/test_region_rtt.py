# SPDX-License-Identifier: Apache-2.0
"""Edges measure the round-trip times between regions and report them to the GTMs."""
from far_cluster import NEEDS_HOSTS, FarCluster
from wait import until

pytestmark = NEEDS_HOSTS


def test_a_gtm_learns_the_rtts_between_regions_and_their_changes(tmp_path):
    cluster = FarCluster(tmp_path, {"eu-west": 2, "us-east": 1, "ap-southeast": 1})

    def delay(edge, rtt_ms):
        others = [address for name, address in cluster.address.items() if name != edge]
        cluster.relay.set_rtt(cluster.address[edge], others, rtt_ms)

    def reported(name):
        members = cluster.status("gtm-1")["view"]["members"]
        return next((member.get("region_rtt_ms", {}) for member in members if member["name"] == name), {})

    def is_reported(near, far):
        rtts = reported("eu-west-1")
        return rtts.keys() == {near, far} and 20 <= rtts[near] < rtts[far] < 1000

    try:
        delay("us-east-1", 20)
        delay("ap-southeast-1", 100)
        cluster.start()
        until(lambda: is_reported("us-east", "ap-southeast"), "the GTM has both RTTs", 90, 0.2)
        delay("us-east-1", 250)
        until(lambda: is_reported("ap-southeast", "us-east"), "the GTM has the changed RTT", 150, 0.2)
        assert reported("gtm-1") == {}
    finally:
        cluster.stop()
