# SPDX-License-Identifier: Apache-2.0
"""Twenty crashes of the primary GTM under load lose no acknowledged update."""
import pytest

from update_site import UpdateSite, crash_and_promote


@pytest.mark.parametrize("n_gtms", [2, 3])
def test_twenty_promotions(tmp_path, n_gtms):
    with UpdateSite(tmp_path, n_gtms) as site:
        crash_and_promote(site.sign().start(), 20)
