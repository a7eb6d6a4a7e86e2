# SPDX-License-Identifier: Apache-2.0
"""What users get, and what `status` says, when an edge is full, has a stuck worker or serves an invalid certificate."""
import pytest

from outage_scenarios import EDGE_SCENARIOS, verify_and_repair
from outage_site import running_site


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, request):
    with running_site(tmp_path_factory.mktemp("outage"), ["web"], workers=request.param, immediate_failback=True) as site:
        yield site


# Sorted, because consecutive tests with the same number of workers share a cluster.
@pytest.mark.parametrize("cluster, name", sorted((scenario.workers, name) for name, scenario in EDGE_SCENARIOS.items()),
                         indirect=["cluster"])
def test_outage(cluster, name):
    verify_and_repair(cluster, name)
