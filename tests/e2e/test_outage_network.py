# SPDX-License-Identifier: Apache-2.0
"""What users get, and what `status` says, when the network drops packets between edges and clients."""
import pytest

from outage_scenarios import NETWORK_SCENARIOS, names_to_test, verify_and_repair
from outage_site import running_site


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """An overload can lengthen spillover's `hold` 32-fold, which the next scenario has to wait for."""
    with running_site(tmp_path_factory.mktemp("outage"), ["web"], immediate_failback=True, hold="5s") as site:
        yield site


@pytest.mark.parametrize("name", names_to_test(NETWORK_SCENARIOS))
def test_outage(cluster, name):
    verify_and_repair(cluster, name)
