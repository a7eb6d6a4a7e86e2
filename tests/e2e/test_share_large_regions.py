# SPDX-License-Identifier: Apache-2.0
"""A shield between two large regions, whose local members see only their own region."""
from owner_site import Owning
from wait import until

HOME, SHIELD = "eu-west", "us-east"


def test_local_members_agree_with_gateways_and_obey_geofences(tmp_path):
    site = Owning(tmp_path, {HOME: 7, SHIELD: 18}, {"shield": SHIELD, "share": "region"})
    home, shield = ({edge.name for edge in site.edges_of(region)} for region in (HOME, SHIELD))
    try:
        site.start()
        asker, owner = site.local_edges(HOME)[-1], site.local_edges(SHIELD)[-1]
        site.lists(SHIELD, shield)
        used = set()
        until(lambda: used.add(site.fetcher(asker)) or used >= shield, "every edge of the shield owns keys", 60, 0)
        usual = site.placement(asker)
        assert set(usual) <= shield
        for edge in site.edges:
            site.places(edge, usual)
        n_standby = len(home) + 2  # for rescue: from the other region, and from its neighbours by ID
        assert len(site.connected_to(owner)) < len(site.edges) + n_standby

        reporters = {member["name"] for member in site.status("gtm-1")["view"]["members"] if member.get("post") == "speaker"}
        gone = {owner, min(reporters & home), min(reporters & shield)}
        for edge in gone:
            site.edges[edge].kill()
        site.lists(SHIELD, shield - gone)
        until(lambda: all(now == before for now, before in zip(site.placement(asker), usual) if before not in gone),
              "only the dead edges' keys move")

        site.fence(HOME)
        site.lists(SHIELD, [], *(home - gone), state="geofence")
        site.lists(HOME, home - gone, *(home - gone))
        regional = site.placement(asker)
        assert {asker} < set(regional) | {asker} <= home
        site.places(min(home - gone - {asker}), regional)

        site.fence()
        site.lists(SHIELD, shield - gone)
        site.ctl("gtm-1", "drain", "region", SHIELD, "--ramp", "0s")
        site.lists(SHIELD, [], *(home - gone), state="no-owner")
        site.places(asker, regional)
    finally:
        site.stop()
