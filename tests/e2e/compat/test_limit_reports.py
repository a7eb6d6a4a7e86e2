# SPDX-License-Identifier: Apache-2.0
"""Current edges share a `scope: cluster` limit, and send no reports to released members."""
from clients import admin_get
from limit_site import add_limits, use_up_a_key
from versions import CURRENT, ReleasedCluster


def test_released_members_reject_nothing(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 3}, gtms=1)
    old, one, other = cluster.edges
    try:
        for name in (one, other):
            add_limits(CURRENT.assign(cluster.edges[name]))
        cluster.start().settle()
        use_up_a_key(cluster, one, [other])
        use_up_a_key(cluster, other, [one])
        assert cluster.metric(one, "meridian_cluster_limit_peers") == 1
        for name in (old, "gtm-1"):
            assert 'meridian_cluster_rejected_total{reason="content"} 0\n' in admin_get(cluster.admin(name), "/metrics")
    finally:
        cluster.stop()
