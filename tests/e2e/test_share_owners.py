# SPDX-License-Identifier: Apache-2.0
"""Which edge owns a cache key: membership changes, geofences and configuration errors."""
import pytest
import yaml

from owner_site import Owning
from program import run_tool
from share_site import PEER_REQUESTS
from wait import until

EU, SHIELD = "eu-west-1", "us-east"
A, B, C = US = ["us-east-1", "us-east-2", "us-east-3"]


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    site = Owning(tmp_path_factory.mktemp("owners"), {"eu-west": 1, SHIELD: 3}, {"shield": SHIELD})
    try:
        site.start().lists(SHIELD, US)
        site.usual = site.spread(EU, US)
        yield site
    finally:
        site.stop()


@pytest.fixture
def site(started):
    started.lists(SHIELD, US)
    started.places(EU, started.usual)
    return started


def set_cache(site, edge: str, **keys: str) -> None:
    site.route(edge)["cache"] = {"store": "main"} | keys
    site.reload(edge)


def test_no_key_moves_with_a_reload_or_an_upgrade(site):
    for name in (EU, A):
        site.reload(name)
    old = site.edges[B].process
    site.edges[B].start()
    assert old.wait(60) == 0
    for asker in site.edges:
        site.places(asker, site.usual)


@pytest.mark.parametrize("leave, come_back", [
    (lambda site: site.ctl(C, "drain", "edge"), lambda site: site.ctl(C, "undrain", "edge")),
    (lambda site: site.edges[C].kill(), lambda site: site.edges[C].start()),
    (lambda site: set_cache(site, C), lambda site: set_cache(site, C, shield=SHIELD)),
], ids=["drained", "killed", "not sharing"])
def test_only_the_keys_of_an_absent_edge_move(site, leave, come_back):
    leave(site)
    site.lists(SHIELD, [A, B], EU, A, B)
    site.moves_only(EU, site.usual, C)
    come_back(site)


def test_an_unknown_shield_is_a_problem_and_the_region_shares_instead(site):
    set_cache(site, A, shield="us-esat", share="region")
    site.reports("`shield: us-esat` has no effect, because no usable edge")
    site.places(A, site.usual)
    set_cache(site, A, shield=SHIELD)


@pytest.mark.parametrize("inside", ["eu-west", SHIELD])
def test_no_fill_crosses_a_geofence(site, inside):
    site.fence(inside)
    site.lists(SHIELD, [], EU, state="geofence")
    before = sum(site.metric(edge, PEER_REQUESTS) for edge in US)
    assert set(site.placement(EU)) == {EU}
    assert sum(site.metric(edge, PEER_REQUESTS) for edge in US) == before
    site.reports("a geofence separates it", EU)
    site.fence("eu-west", SHIELD)
    site.places(EU, site.usual)


def test_a_fill_stays_in_the_regions_of_its_name(site):
    names = site.gtms["gtm-1"].config["dns"]["zones"][0]["steer"]
    host = f"eu.{names[0]['name']}"

    def fetcher() -> str:
        path = site.publish("page")
        assert site.get(EU, path, Host=host).status == 200
        return site.requests(path)[0].header("X-Edge")

    for name, edge in site.edges.items():
        edge.config["services"][0]["hosts"].append(host)
        site.reload(name)
    until(lambda: fetcher() in US, "the host uses the shield")
    names.append(names[0] | {"name": host, "regions": ["eu-west"], "overrides": []})
    site.fence()
    until(lambda: fetcher() == EU, "the edge fills from its own origins")
    assert {fetcher() for _ in range(8)} == {EU}
    site.places(EU, site.usual)
    names.pop()
    site.fence()


def test_a_parents_geofence_covers_the_service_of_its_nested_name(site):
    gtm = site.gtms["gtm-1"]
    names = gtm.config["dns"]["zones"][0]["steer"]
    www = names[0]
    gtm.config["regions"] += [{"name": name} for name in ("first", "europe", "world")]
    names += [{"name": f"eu.{www['name']}", "service": www["service"], "policy": "nearest", "regions": ["eu-west"]},
              {"name": f"middle.{www['name']}", "policy": "failover", "endpoints": {"first": [f"eu.{www['name']}"]}},
              {"name": f"top.{www['name']}", "policy": "failover",
               "endpoints": {"europe": [f"middle.{www['name']}"], "world": [www["name"]]},
               "overrides": [{"countries": ["IE"], "regions": ["europe"], "strict": True}]}]
    site.fence("eu-west", SHIELD)
    run_tool("meridian-gtm", "--check", gtm.path)
    site.lists(SHIELD, [], EU, state="geofence")
    site.knows(EU)
    del names[-3:], gtm.config["regions"][-3:]
    site.fence("eu-west", SHIELD)
    site.places(EU, site.usual)
    site.knows(EU, SHIELD)


@pytest.mark.parametrize("change, message", [
    (lambda config: config.pop("cluster"), "`shield` needs a cluster"),
    (lambda config: config["listeners"].pop(), "`shield` needs a listener with `rescue: true`"),
    (lambda config: config["services"][0].update(rescue=False), "`rescue: false` forbids"),
    (lambda config: config["services"][0]["routes"][0]["cache"].update(shield="US East"), "invalid region name"),
])
def test_check_rejects_sharing_that_cannot_work(started, tmp_path, change, message):
    run_tool("meridianctl", "config", "check", started.edges[EU].path)
    config = yaml.safe_load(started.edges[EU].path.read_text())
    change(config)
    (tmp_path / "edge.yaml").write_text(yaml.safe_dump(config))
    assert message in run_tool("meridian-edge", "--check", tmp_path / "edge.yaml", status=78)
