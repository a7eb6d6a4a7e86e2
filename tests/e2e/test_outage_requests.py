# SPDX-License-Identifier: Apache-2.0
"""What users get, and what `status` says, when only some requests fail, or only seem to."""
import pytest

from outage_scenarios import MISLEADING_SCENARIOS, selected_names, verifying_together


@pytest.fixture(scope="module")
def outcomes(tmp_path_factory, request):
    """Probes are off, because they move users on a starved machine."""
    with verifying_together(tmp_path_factory.mktemp("requests"), selected_names(request), default_probe=False) as futures:
        yield futures


@pytest.mark.parametrize("name", MISLEADING_SCENARIOS)
def test_users_are_served(outcomes, name):
    outcomes[name].result()
