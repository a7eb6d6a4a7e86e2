# SPDX-License-Identifier: Apache-2.0
"""nginx answers each case the same way twice, so a difference in test_nginx.py comes from the edge."""
import pytest

from differential import differences, reference
from test_nginx import CASES
from tolerated import is_clock


@pytest.mark.parametrize("site", CASES, ids=lambda site: site.name)
def test_nginx_equals_itself(site):
    assert [str(difference) for difference in differences(site, reference) if not is_clock(difference)] == []
