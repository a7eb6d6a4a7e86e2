# SPDX-License-Identifier: Apache-2.0
"""Pools without a health check: a failed origin is left, a working one is not, and DNS follows the main pools."""
import collections
import threading

import pytest

from clients import curl
from cluster import CLIENTS, WWW, Cluster
from deaf import Deaf
from health_site import FAST, Site
from origin import Origin, plain
from wait import until

PAIRS = ("drops", "hangs", "rolling", "poison", "picky", "errors", "polls", "sticky", "required", "undone")


def drop(seen, peer):
    peer.body(seen.headers)
    peer.sock.close()


class Pools(Site):
    def __init__(self, folder):
        super().__init__(folder)
        self.program.config["workers"] = 1
        self.pairs = {name: (self.make("red"), self.make("green")) for name in PAIRS}
        for name, pair in self.pairs.items():
            self.pool(name, [origin.address for origin in pair], **({"sticky": {"cookie": "origin"}} if name == "sticky" else {}))
        self.program.config["services"].append({"name": "needy", "hosts": ["needy.test"], "required_pools": ["required"],
                                                "routes": [{"respond": {"status": 200}}]})
        self.lone, self.deaf, self.over = self.make("lone"), Deaf(), threading.Event()
        self.pool("lone", [self.lone.address])
        self.pool("deaf", [self.deaf.address, self.make("green").address], connect_timeout="500ms")
        self.pool("tls", [self.make("plain").address], tls={"verify": False}, connect_timeout="200ms")
        self.program.write_config()

    def who(self, pool: str, n: int, *options: str) -> dict:
        return collections.Counter(self.get(pool, "/", *options).body for _ in range(n))

    def is_ejected(self, pool: str) -> list[bool]:
        return [origin["ejected"] is not None for origin in self.status(pool)]

    def stop(self):
        self.over.set()
        self.deaf.close()
        super().stop()


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Pools(tmp_path_factory.mktemp("default-health")).start()
    yield site
    site.stop()


def test_origin_that_closes_every_connection_is_left_until_it_responds(site):
    red, _ = site.pairs["drops"]
    red.answers["/"] = drop
    assert site.who("drops", 4) == {"green": 4}
    until(lambda: site.is_ejected("drops") == [True, False], "red is ejected")
    assert site.who("drops", 20, "-d", "x")["green"] >= 19  # one is the trial
    assert f"Origin {red.address} in pool drops is ejected" in site.cluster.ctl("eu-west-1", "status")
    red.answers["/"] = plain("red")
    until(lambda: site.is_ejected("drops") == [False, False], "red returns without a client's request")
    until(lambda: "red" in site.who("drops", 2), "red gets requests")


@pytest.mark.parametrize("pool", ("hangs", "required"))
def test_origin_that_hangs_is_left_before_any_request_has_timed_out(site, pool):
    red, _ = site.pairs[pool]
    red.answers["/"] = lambda seen, peer: site.over.wait(120)
    until(lambda: site.get(pool, "/", "-m", "1") and site.is_ejected(pool) == [True, False], "red is ejected", 40)
    assert site.who(pool, 10, "-m", "3")["green"] >= 9


@pytest.mark.parametrize("pool", ("polls", "sticky"))
def test_long_poll_ejects_no_origin_that_ignores_the_check(site, pool):
    """nginx drops an unknown host with `return 444`. A bare Socket.IO server never responds to `/`."""
    def poll(seen, peer):
        site.over.wait(7.5 if pool == "sticky" else 4.5)
        peer.sock.sendall(plain("news"))

    for origin in site.pairs[pool]:
        origin.answers |= {"/poll": poll, "/": drop if pool == "polls" else lambda seen, peer: site.over.wait(120)}
    assert site.get(pool, "/poll", "-m", "60").body == "news"
    assert not site.log("origin.ejected", pool)


def test_verdict_does_not_outlast_a_health_check(site):
    red, _ = site.pairs["undone"]
    pool = next(pool for pool in site.program.config["pools"] if pool["name"] == "undone")
    red.stop()
    until(lambda: site.who("undone", 2) == {"green": 2} and site.health("undone")[0] == "down", "red is down")
    pool["health_check"] = {**FAST, "tcp": {}}
    site.reload()
    red.start()
    site.is_now("undone", "up", "up")
    before = site.log("origin.up", "undone")
    del pool["health_check"]
    site.reload()
    until(lambda: "red" in site.who("undone", 2), "red gets requests")
    assert site.log("origin.up", "undone") == before


def test_unreachable_origin_is_waited_for_only_until_it_is_known(site):
    until(lambda: site.who("deaf", 1) == {"green": 1} and site.health("deaf")[0] == "down", "it is down")
    before = site.metric("meridian_edge_origin_connect_failures_total")
    assert site.who("deaf", 10) == {"green": 10}
    assert site.metric("meridian_edge_origin_connect_failures_total") == before


def test_origin_whose_handshake_fails_is_down(site):
    assert site.get("tls").status in (502, 504)
    site.is_now("tls", "down")


def test_lone_origin_is_down_across_a_reload_and_an_upgrade_and_serves_at_once(site):
    site.lone.stop()
    assert site.get("lone").status == 502
    site.is_now("lone", "down")
    site.reload()
    assert site.health("lone") == ["down"]
    old = site.program.process
    site.program.start()
    old.wait(30)
    assert site.health("lone") == ["down"]
    site.lone.start()
    assert site.get("lone").body == "lone"
    site.is_now("lone", "unknown")


def test_rolling_restart_fails_no_request(site):
    red, green = site.pairs["rolling"]
    red.stop()
    until(lambda: site.who("rolling", 2, "-d", "x") == {"green": 2} and site.status("rolling")[0]["reason"], "red is avoided")
    red.start()
    green.stop()
    assert site.who("rolling", 1) == {"red": 1}
    assert site.who("rolling", 4, "-d", "x") == {"red": 4}


@pytest.mark.parametrize("options", ((), ("-d", "x")))
def test_poison_request_ejects_no_origin(site, options):
    pair = site.pairs["poison"]

    def n_checks():
        return [sum(seen.header("User-Agent") == "meridian-probe" for seen in origin.requests("/")) for origin in pair]

    for origin in pair:
        origin.answers["/poison"] = drop
    before = n_checks()
    until(lambda: site.get("poison", "/poison", *options).status == 502
          and all(now >= then + 2 for now, then in zip(n_checks(), before)), "both were checked twice")
    assert not site.log("origin.ejected", "poison")
    assert site.who("poison", 10) == {"red": 5, "green": 5}


def test_origins_that_drop_only_the_check_return_with_their_next_response(site):
    for origin in site.pairs["picky"]:
        origin.answers["/"] = drop
    until(lambda: site.get("picky").status == 502 and site.is_ejected("picky") == [True, True], "both are ejected")
    assert site.health("picky") == ["unknown", "unknown"]

    def have_returned():
        assert [site.get("picky", "/page").status for _ in range(2)] == [200, 200]
        return site.is_ejected("picky") == [False, False]

    until(have_returned, "both return", 60)


def test_error_statuses_cause_no_check(site):
    red, _ = site.pairs["errors"]
    red.answers["/"] = plain("sorry", "503 Service Unavailable")
    assert site.who("errors", 80) == {"sorry": 40, "green": 40}
    assert len(red.seen) == 40


def test_dns_follows_the_main_pools(tmp_path):
    cluster = Cluster(tmp_path)
    for region in "eu-west", "us-east":
        cluster.add_region(region, 1)
    cluster.add_gtm("gtm-1")
    app, bucket, database = cluster.origins["eu-west-origin-1"], Origin("bucket"), Origin("database")
    edge = cluster.edges["eu-west-1"]
    del edge.config["pools"][0]["health_check"]
    edge.config["pools"] += [{"name": "bucket", "origins": [bucket.address]},
                             {"name": "database", "origins": [database.address]},
                             {"name": "api", "origins": [app.address], "health_check": {"tcp": {}, "interval": "200ms"}}]
    assets = {"path": "/assets/", "proxy": "bucket"}
    edge.config["services"][0]["routes"].append(assets)
    edge.config["services"] += [
        {"name": "tcp", "pools": ["app"]},
        {"name": "api", "hosts": ["api.test"], "routes": [assets, {"path": "/api/", "proxy": "api"}]},
        {"name": "needy", "hosts": ["needy.test"], "required_pools": ["database"], "routes": [{"respond": {"status": 200}}]}]
    edge.write_config()

    def get(path):
        return curl(f"http://{cluster.http('eu-west-1')}{path}", "-H", f"Host: {WWW}").status

    def not_up():
        member = next(one for one in cluster.status("gtm-1")["view"]["members"] if one["name"] == "eu-west-1")
        return {one["name"] for one in member["services"] if one["share_pct"] < 100}

    try:
        cluster.start().settle()
        bucket.stop()
        database.stop()
        assert get("/assets/a") == 502
        until(lambda: edge.log().count(" origin.down ") == 2 and not_up() == {"needy"}, "only the required pool counts")
        assert cluster.region_for(CLIENTS["eu-west"]) == "eu-west"
        bucket.start()
        database.start()
        app.stop()
        assert get("/") == 502
        until(lambda: not_up() == {"web", "tcp", "api"}, "the bucket keeps no service up")
        until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "us-east", "the region leaves DNS")
        app.start()
        until(lambda: cluster.region_for(CLIENTS["eu-west"]) == "eu-west", "it returns without a request")
    finally:
        cluster.stop()
        bucket.stop()
        database.stop()
