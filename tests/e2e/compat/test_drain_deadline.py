# SPDX-License-Identifier: Apache-2.0
"""`drain --deadline` names an older edge, and `--wait` reads its metrics."""
from cluster import Cluster
from versions import CURRENT, RELEASED


def test_an_older_edge_is_named_and_waited_for(tmp_path):
    site = Cluster(tmp_path)
    site.add_region("eu-west", 2)
    site.add_region("us-east", 1)
    gtm = site.add_gtm("gtm-1")
    RELEASED.assign(site.edges["eu-west-2"])
    try:
        site.start().settle()
        for target in ("edge", "eu-west-2"), ("region", "eu-west"):
            assert "eu-west-2 runs release" in CURRENT.ctl(gtm, "drain", *target, "--deadline", "1h", status=1)
        assert "the traffic has left" in site.ctl("gtm-1", "drain", "region", "eu-west", "--ramp", "0s", "--wait")
    finally:
        site.stop()
