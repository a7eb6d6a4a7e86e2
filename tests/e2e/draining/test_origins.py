# SPDX-License-Identifier: Apache-2.0
"""An origin that is drained or removed gets no requests after an upgrade, a new pool name, or on a new edge."""
import json

import pytest

from clients import curl
from cluster import WWW, Cluster
from one_edge import OneEdge
from origin import Origin, plain
from wait import until

TAKE_OUT = {"drain": (("drain", "origin"), ("undrain", "origin")), "remove": (("pool", "remove"), ("pool", "reset"))}


def reached(at: str, origins: list[Origin], path: str = "/") -> list[Origin]:
    before = [len(origin.requests(path)) for origin in origins]
    for _ in range(8):
        assert curl(f"http://{at}{path}", "-H", f"Host: {WWW}").status == 200
    return [origin for origin, n in zip(origins, before) if len(origin.requests(path)) > n]


class Site(OneEdge):
    def __init__(self, folder):
        super().__init__(folder)
        self.origins = [self.origin, Origin("b"), Origin("c")]
        for origin in self.origins:
            origin.answers["/"] = origin.answers["/other"] = plain("ok")
            self.cluster.origins[origin.name] = origin
        self.config = self.program.config
        addresses = [origin.address for origin in self.origins[:2]]
        self.config["pools"] = [{"name": name, "origins": list(addresses)} for name in ("app", "other")]
        self.routes = self.config["services"][0]["routes"] = [{"path": "/", "proxy": "app"}, {"path": "/other", "proxy": "other"}]
        self.program.write_config()

    def ctl(self, *words):
        return self.cluster.ctl(self.program.name, *words)

    def serves(self, *origins, path="/"):
        until(lambda: reached(self.at, self.origins, path) == list(origins), f"{path} reaches {len(origins)} origins")

    def upgrade(self):
        old = self.program.process
        self.program.start()
        assert old.wait(60) == 0


@pytest.fixture
def site(tmp_path):
    it = Site(tmp_path)
    try:
        yield it.start()
    finally:
        it.stop()


@pytest.mark.parametrize("how", TAKE_OUT)
def test_it_outlasts_upgrades_and_a_new_pool_name(site, how):
    (a, b, _), (take_out, put_back) = site.origins, TAKE_OUT[how]
    assert "restart will undo" not in site.ctl(*take_out, "app", b.address)
    site.upgrade()
    assert reached(site.at, site.origins) == [a]
    site.config["pools"][0]["name"] = site.routes[0]["proxy"] = "renamed"
    site.reload()
    site.serves(a)
    site.upgrade()
    assert reached(site.at, site.origins) == [a]
    site.serves(a, b, path="/other")
    site.ctl(*put_back, "renamed", b.address)
    site.serves(a, b)
    site.config["pools"][0]["name"] = site.routes[0]["proxy"] = "app"
    site.program.write_config()
    site.upgrade()
    site.serves(a, b)


@pytest.mark.parametrize("how", TAKE_OUT)
def test_it_outlasts_a_change_of_the_origins_of_a_route(site, how):
    a, b, c = site.origins
    del site.config["pools"]
    for route in site.routes:
        route["proxy"] = [a.address, b.address]
    site.reload()
    site.ctl(*TAKE_OUT[how][0], ",".join(sorted([a.address, b.address])), b.address)
    site.routes[0]["proxy"].append(c.address)
    site.reload()
    site.serves(a, c)


@pytest.mark.parametrize("how", TAKE_OUT)
def test_it_does_not_reach_a_later_pool_that_reuses_the_address(site, how, tmp_path):
    a, b, _ = site.origins
    site.config["pools"][1]["origins"] = [a.address]
    site.reload()
    site.ctl(*TAKE_OUT[how][0], "app", b.address)
    (saved,) = tmp_path.rglob("*drains.json" if how == "drain" else "*origins.json")
    site.config["pools"][0]["origins"] = [a.address]
    site.reload()
    until(lambda: "shared_with" not in saved.read_text(), "the address is retired")
    site.config["pools"][0] = {"name": "shop", "origins": [b.address]}
    site.routes[0]["proxy"] = "shop"
    site.reload()
    site.serves(b)


def test_the_drain_of_a_region_reaches_edges_that_start_later(tmp_path):
    cluster = Cluster(tmp_path)
    cluster.add_region("eu-west", 3, origins=2)
    gtm = cluster.add_gtm("gtm-1")
    first, second, third = cluster.edges.values()
    origins = a, b = list(cluster.origins.values())
    words = ("origin", "app", b.address, "--region", "eu-west")

    def serves(edge, *expected):
        until(lambda: reached(cluster.http(edge.name), origins) == list(expected), f"{edge.name} uses {len(expected)} origins")

    def gtm_sees(edge, state):
        until(lambda: any((member["name"], member["state"]) == (edge.name, state)
                          for member in cluster.status(gtm.name)["view"]["members"]), f"{edge.name} is {state}")

    try:
        gtm.start(), first.start()
        gtm_sees(first, "alive")
        assert "in the whole region" in cluster.ctl(gtm.name, "drain", *words)
        second.start()
        serves(second, a)
        cluster.ctl(second.name, "undrain", *words[:3])
        serves(second, a, b)
        serves(first, a)
        for edge in first, second:
            assert edge.stop() == 0
            gtm_sees(edge, "left")
        third.start()
        serves(third, a)
        gtm_sees(third, "alive")
        cluster.ctl(gtm.name, "undrain", *words)
        first.start()  # with the saved drain, which must not spread
        serves(first, a, b)
        serves(third, a, b)
    finally:
        cluster.stop()


def test_an_undrain_on_one_edge_still_overrides_the_region_after_a_week(tmp_path):
    cluster = Cluster(tmp_path)
    cluster.add_region("eu-west", 1, origins=2)
    gtm = cluster.add_gtm("gtm-1")
    (edge,), origins = cluster.edges.values(), list(cluster.origins.values())
    words = ("origin", "app", origins[1].address)
    try:
        cluster.start()
        until(lambda: cluster.sees_all(gtm.name), "the GTM sees the edge")
        cluster.ctl(gtm.name, "drain", *words, "--region", "eu-west")
        cluster.ctl(edge.name, "undrain", *words)
        assert edge.stop() == 0
        (path,) = tmp_path.rglob("drains.json")
        (undrain,) = json.loads(path.read_text())
        undrain["at_us"] -= 8 * 86400 * 10**6
        path.write_text(json.dumps([undrain]))
        gtm.stop()  # its copy of the drain has not been aged
        edge.start()
        assert json.loads(path.read_text()) == [undrain], "without it, gossip brings the drain back"
    finally:
        cluster.stop()
