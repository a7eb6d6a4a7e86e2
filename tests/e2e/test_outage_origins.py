# SPDX-License-Identifier: Apache-2.0
"""What users get, and what `status` says, when origins are slow, fail or are overloaded."""
import pytest

from outage_scenarios import ORIGIN_SCENARIOS, names_to_test, selected_names, verifying_together


@pytest.fixture(scope="module")
def outcomes(tmp_path_factory, request):
    with verifying_together(tmp_path_factory.mktemp("outage"), selected_names(request)) as futures:
        yield futures


@pytest.mark.parametrize("name", names_to_test(ORIGIN_SCENARIOS))
def test_outage(outcomes, name):
    outcomes[name].result()
