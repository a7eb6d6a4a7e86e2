# SPDX-License-Identifier: Apache-2.0
"""Two of three regions go silent at once. The GTMs must not take that for a partition of their own."""
import signal

from cluster import CLIENTS
from wait import until


def test_gtms_that_hear_each_other_answer_only_the_live_region(cluster):
    frozen = cluster.edges_of("us-east") + cluster.edges_of("ap-southeast")
    try:
        for edge in frozen:
            edge.signal(signal.SIGSTOP)
        until(lambda: {cluster.region_for(subnet, gtm) for subnet in CLIENTS.values() for gtm in cluster.gtms}
              == {"eu-west"}, "both GTMs answer only the live region", 120, 0.3)
        for gtm in cluster.gtms:
            until(lambda: cluster.metric(gtm, "meridian_gtm_fail_static") == 0, f"{gtm} does not fail static", 60)
    finally:
        for edge in frozen:
            edge.signal(signal.SIGCONT)
    cluster.settle(120)
