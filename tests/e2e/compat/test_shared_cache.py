# SPDX-License-Identifier: Apache-2.0
"""A released edge owns no cache keys, and a released GTM may have geofences that it does not publish."""
from owner_site import Owning
from versions import CURRENT, RELEASED, stop

EU, NEW, OLD, SHIELD = "eu-west-1", "us-east-1", "us-east-2", "us-east"


def test_sharing_begins_as_members_are_upgraded(tmp_path):
    site = Owning(tmp_path, {"eu-west": 1, SHIELD: 2}, {"shield": SHIELD})
    gtm, old = RELEASED.assign(site.gtms["gtm-1"]), RELEASED.assign(site.edges[OLD])
    del site.route(OLD)["cache"]["shield"]
    try:
        site.start().settle()
        site.lists(SHIELD, [NEW], NEW)
        site.reports("the geofences are not known", EU)
        assert set(site.placement(EU)) == {EU}

        stop(gtm)
        assert set(site.placement(EU)) == {EU}
        CURRENT.start(gtm)
        site.lists(SHIELD, [NEW], EU)
        site.spread(EU, [NEW])

        stop(old)
        site.route(OLD)["cache"]["shield"] = SHIELD
        CURRENT.start(old)
        site.spread(EU, [NEW, OLD])
    finally:
        site.stop()
