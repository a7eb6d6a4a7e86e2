# SPDX-License-Identifier: Apache-2.0
"""In a partition each side enforces a `scope: cluster` limit, and afterwards all edges share it again."""
from cluster import Cluster
from conductor import Conductor, allow_drills
from limit_site import add_limits, get, use_up_a_key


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
