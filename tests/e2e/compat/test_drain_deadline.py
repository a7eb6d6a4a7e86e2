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


def test_the_default_ttl_is_assumed_with_an_older_gtm(tmp_path):
    site = Cluster(tmp_path)
    site.add_region("eu-west", 2)
    RELEASED.assign(site.add_gtm("gtm-1"))
    try:
        site.start().settle()
        out = CURRENT.ctl(site.edges["eu-west-1"], "drain", "edge", "--wait", "--timeout", "8s", status=1)
        assert "assuming 30 s" in out
    finally:
        site.stop()
