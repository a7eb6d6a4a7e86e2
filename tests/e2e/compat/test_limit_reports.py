# SPDX-License-Identifier: Apache-2.0
"""Current edges share a `scope: cluster` limit, with released ones too if those can. Older members get no reports."""
from clients import admin_get
from limit_site import add_limits, use_up_a_key
from versions import CURRENT, ReleasedCluster, since


def test_released_members_reject_nothing(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 3}, gtms=1)
    old, one, other = cluster.edges
    try:
        for name in (one, other):
            add_limits(CURRENT.assign(cluster.edges[name]))
        sharing = [one, other]
        if since("0.3.0"):
            add_limits(cluster.edges[old])
            sharing.append(old)
        cluster.start().settle()
        for name in sharing:
            use_up_a_key(cluster, name, [peer for peer in sharing if peer != name])
        assert cluster.metric(one, "meridian_cluster_limit_peers") == len(sharing) - 1
        for name in (old, "gtm-1"):
            assert 'meridian_cluster_rejected_total{reason="content"} 0\n' in admin_get(cluster.admin(name), "/metrics")
    finally:
        cluster.stop()
