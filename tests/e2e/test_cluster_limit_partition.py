# SPDX-License-Identifier: Apache-2.0
"""In a partition each side enforces a `scope: cluster` limit, and afterwards all edges share it again."""
import subprocess

from cluster import Cluster
from conductor import Conductor, allow_drills
from limit_site import add_limits, get, use_up_a_key
from wait import until


def test_each_side_enforces_the_limit_until_the_partition_heals(tmp_path):
    site = Cluster(tmp_path)
    try:
        for region in ("eu-west", "us-east"):
            site.add_region(region, 2)
        site.add_gtm("gtm-1")
        for edge in site.edges.values():
            del edge.config["pools"][0]["health_check"]
            add_limits(edge)
        allow_drills(site).start().settle()
        use_up_a_key(site, "eu-west-1", ["us-east-1"])

        with Conductor(site) as drill:
            for edge in ("eu-west-1", "eu-west-2"):
                drill.inject(edge, "partition", regions="control,us-east")
            west = use_up_a_key(site, "eu-west-1", ["eu-west-2"])
            east = use_up_a_key(site, "us-east-1", ["us-east-2"])
            assert [get(site, "eu-west-1", slow=east).status for _ in range(2)] == [200, 429]

        site.settle(120)
        use_up_a_key(site, "eu-west-1", ["eu-west-2", "us-east-1", "us-east-2"])
        use_up_a_key(site, "us-east-1", ["us-east-2", "eu-west-1", "eu-west-2"])
        assert get(site, "us-east-1", slow=west).status == 200, "nothing is repaid"
    finally:
        site.stop()


def test_status_names_silent_peers_but_not_edges_without_limits(tmp_path):
    site = Cluster(tmp_path)
    try:
        for region in ("eu-west", "us-east"):
            site.add_region(region, 1)
        site.add_gtm("gtm-1")
        add_limits(site.edges["eu-west-1"])
        site.start().settle()
        until(lambda: (site.metric("eu-west-1", "meridian_cluster_limit_peers"),
                       site.metric("eu-west-1", "meridian_cluster_limit_peers_silent")) == (1, 0), "the other edge replies")
        subprocess.run(["nft", "add table ip wall { chain in { type filter hook input priority 0; "
                        f"ip daddr {site.address['us-east-1']} tcp dport {site.ports.gossip} drop; "
                        f"ip saddr {site.address['us-east-1']} tcp sport {site.ports.gossip} drop; "
                        f"ip daddr {site.address['eu-west-1']} tcp dport {site.ports.gossip} drop; }}; }}"], check=True)
        until(lambda: "us-east-1 sends no rate limit reports" in site.ctl("eu-west-1", "status"), "status names the peer", 60, 0.5)
        assert site.edges["eu-west-1"].says("cluster.limit_peer_silent peer=us-east-1")
        subprocess.run(["nft", "delete table ip wall"], check=True)
        until(lambda: "rate limit" not in site.ctl("eu-west-1", "status"), "the problem ends", 60, 0.5)
    finally:
        site.stop()
