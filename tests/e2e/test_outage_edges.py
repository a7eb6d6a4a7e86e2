# SPDX-License-Identifier: Apache-2.0
"""What users get, and what `status` says, when an edge is full, has a stuck worker or serves an invalid certificate."""
import pytest

from outage_scenarios import EDGE_SCENARIOS, names_to_test, verify_and_repair
from outage_site import running_site

NAMES = names_to_test(EDGE_SCENARIOS)
OWN_CLUSTER = [name for name in NAMES if EDGE_SCENARIOS[name].workers != 2 or EDGE_SCENARIOS[name].max_files]


@pytest.mark.parametrize("name", OWN_CLUSTER)
def test_outage_with_other_limits(tmp_path, name):
    scenario = EDGE_SCENARIOS[name]
    with running_site(tmp_path, ["web"], workers=scenario.workers, max_files=scenario.max_files, immediate_failback=True) as site:
        verify_and_repair(site, name)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with running_site(tmp_path_factory.mktemp("outage"), ["web"], immediate_failback=True) as site:
        yield site


@pytest.mark.parametrize("name", [name for name in NAMES if name not in OWN_CLUSTER])
def test_outage(cluster, name):
    verify_and_repair(cluster, name)
