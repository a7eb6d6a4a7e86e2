# SPDX-License-Identifier: Apache-2.0
"""A current GTM reports readiness for a cluster of released members, also through one of them."""
from conductor import Conductor
from versions import CURRENT, ReleasedCluster
from wait import until


def test_a_current_gtm_reports_on_released_members(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1, "us-east": 1}, 2)
    new, old = CURRENT.assign(cluster.gtms["gtm-1"]), cluster.gtms["gtm-2"]
    try:
        cluster.start().settle()
        text = until(lambda: CURRENT.ctl(cluster.edges["eu-west-1"], "readiness", "--at", "gtm-1"), "all could be lost")
        assert "Region us-east could be lost" in text and "GTM gtm-2 could be lost" in text
        assert "needs a GTM of release 0.4.0" in CURRENT.ctl(old, "readiness", status=1)
        with Conductor(cluster) as drill:
            drill.do("release", outcome="pass", regions="us-east")
        until(lambda: "last drill passed" in CURRENT.ctl(new, "readiness"), "the pass is shown")
        until(lambda: "pass" in CURRENT.ctl(old, "drill", "list"), "the released GTM reads the record")
    finally:
        cluster.stop()
