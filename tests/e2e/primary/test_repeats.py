# SPDX-License-Identifier: Apache-2.0
"""Reads that fail at a replica, as those of an application that writes its session on a GET."""
import base64
import concurrent.futures
import hashlib
import json
import socket
import time

import pytest

from cluster import CLIENTS, WWW
from origin import Origin, Peer, plain
from primary_site import PrimarySite
from rescue_site import AP, EU, US
from wait import until

HOME, EAST, FAR = "eu-west", "us-east", "ap-southeast"
ERROR = plain("error", "500 Internal Server Error")


class ByDirectory(dict):
    def get(self, path: str, default):
        return super().get("/" + path.split("/")[1], default)


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    site = PrimarySite(tmp_path_factory.mktemp("repeats"), {HOME: 1, EAST: 1, FAR: 1}, hold="60s", read_your_writes="60s")
    for region in site.regions:
        def write_session(seen, peer, region=region):
            answer = plain(region, Cache_Control="max-age=600") if region == site.writable else ERROR
            peer.sock.sendall(answer.partition(b"\r\n\r\n")[0] + b"\r\n\r\n" if seen.line.startswith("HEAD") else answer)

        origin = site.origin(region)
        origin.answers = ByDirectory(origin.answers | dict.fromkeys(("/session", "/cached", "/once", "/ignored"), write_session),
                                     **{"/bug": ERROR})
    site.origins["spare"] = Origin("spare")
    for name, edge in site.edges.items():
        own = {"address": edge.config["pools"][0]["origins"][0]["address"]}
        spare = [{"address": site.origins["spare"].address}] if name == US else []
        edge.config["pools"] += [
            {"name": "sticky", "origins": [own], "sticky": {"cookie": "origin"}},
            {"name": "pair", "origins": [own, *spare], "retry": {"on": ["503"]},
             "outlier_detection": {"consecutive_5xx": 2, "ejection_time": "1h", "max_ejection_time": "1h"}}]
        edge.config["stores"] = [{"name": "main"}]
        edge.config["services"][0]["routes"] = [
            {"path": "/", "proxy": "app"}, {"path": "/cached", "proxy": "app", "cache": {"store": "main"}},
            {"path": "/sticky", "proxy": "sticky"}, {"path": "/pair", "proxy": "pair"},
            {"path": "/once", "proxy": {"pool": "app", "repeat": False}}, {"path": "/ignored", "proxy": "app", "primary": "ignore"}]
    try:
        yield site.start().settle()
    finally:
        site.stop()


@pytest.fixture
def site(started):
    return started.switch(HOME)


@pytest.fixture
def later():
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        yield pool.submit


def attempts(site, path: str) -> list[int]:
    return [sum(seen.line.split()[1].startswith(path) for seen in site.origin(region).seen[:]) for region in (HOME, EAST, FAR)]


def test_it_is_repeated_at_the_primary_and_gets_a_token(site):
    for edge, method, path in (US, "GET", "/session/a"), (AP, "HEAD", "/session/b"), (AP, "GET", "/cached/c"):
        answer = site.send(edge, method, path)
        assert (answer.status, answer.headers["Cache-Control"]) == (200, "no-store")
        assert attempts(site, path) == [1, edge == US, edge == AP]
        assert site.logged(edge, path)["rescue"] == f"needs-primary:{HOME}"
        following = site.send(edge, "GET", "/x", Cookie=answer.headers["Set-Cookie"].split(";")[0])
        assert HOME in following.text and "Set-Cookie" not in following.headers
    assert site.send(US, "GET", "/once").status == 500 and attempts(site, "/once") == [0, 1, 0]
    assert "Set-Cookie" not in site.send(US, "GET", "/ignored").headers


def test_a_websocket_handshake_is_repeated(site):
    def upgrade(seen, peer):
        key = seen.header("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
        peer.sock.sendall(b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                          b"Sec-WebSocket-Accept: " + base64.b64encode(hashlib.sha1(key.encode()).digest()) + b"\r\n\r\n")
        peer.sock.sendall(peer.exactly(4).upper())

    site.origin(HOME).answers["/socket"], site.origin(EAST).answers["/socket"] = upgrade, ERROR
    with socket.create_connection((site.address[US], site.ports.http), 60) as sock:
        sock.sendall(f"GET /socket HTTP/1.1\r\nHost: {WWW}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                     "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n".encode())
        peer = Peer(sock)
        assert peer.until(b"\r\n\r\n").startswith(b"HTTP/1.1 101")
        sock.sendall(b"ping")
        assert peer.exactly(4) == b"PING"


def test_top_and_a_metric_name_the_paths(site):
    for number in range(3):
        assert site.send(US, "GET", f"/session/issues/{number}").text == site.send(EU, "GET", f"/session/issues/{number}").text
        assert site.served_by("/x", US) == EAST
    until(lambda: site.metric(US, 'meridian_edge_needs_primary_total{path="/session/issues/*"}') == 3, "a metric")
    top = json.loads(site.ctl("gtm-1", "top", "--status", "needs-primary", "--since", "10m", "--count", "1", "--json"))
    rows = {row["key"]: row["requests"] for row in top["rows"]}
    assert rows["/session/issues/*"] == 3 and "/x" not in rows


def test_only_the_failed_reads_go_to_the_primary(site):
    """Even those of a kind that has failed many times in a row."""
    fails = iter([True] * 60 + [number % 5 == 0 for number in range(100)])
    site.origin(FAR).answers["/flaky"] = lambda _, peer: peer.sock.sendall(ERROR if next(fails) else plain(FAR))
    assert {site.served_by("/flaky", AP) for _ in range(60)} == {HOME}
    until(lambda: f"Most reads fail at the origins in {FAR}" in site.ctl(AP, "status"), "status warns", 60, 0.3)
    assert [FAR in site.send(AP, "GET", "/flaky").text for _ in range(100)] == [number % 5 != 0 for number in range(100)]
    until(lambda: "Most reads fail" not in site.ctl(AP, "status"), "the warning ends", 60, 0.3)
    assert site.region_for(CLIENTS[FAR]) == FAR


def test_a_read_that_rescue_takes_to_a_replica_is_repeated(site):
    site.ctl("gtm-1", "drain", "region", HOME, "--ramp", "0s")
    try:
        until(lambda: site.served_by("/x", EU) != HOME, "the region forwards its reads")
        assert [site.send(edge, "GET", "/session/drained").text for edge in (EU, US)] == [HOME] * 2
    finally:
        site.ctl("gtm-1", "undrain", "region", HOME)
    until(lambda: site.served_by("/x", EU) == HOME, "it serves again")


def test_a_read_that_a_drain_takes_to_a_failing_primary_is_repeated(site):
    site.origin(HOME).answers["/primary-bug"] = ERROR
    site.ctl("gtm-1", "drain", "region", EAST, "--ramp", "0s")
    try:
        until(lambda: site.served_by("/x", US) == HOME, "the region forwards its reads")
        assert site.served_by("/primary-bug", US) == FAR
        assert attempts(site, "/primary-bug") == [1, 0, 1]
    finally:
        site.ctl("gtm-1", "undrain", "region", EAST)
    until(lambda: site.served_by("/x", US) == EAST, "it serves again")


def test_a_repeat_that_a_replica_refuses_returns_to_the_primary(site):
    site.origin(HOME).answers["/refused"] = ERROR
    for region in EAST, FAR:
        site.origin(region).answers["/refused"] = plain("read-only", "503 Service Unavailable", Meridian_Read_Only="true")
    assert site.send(EU, "GET", "/refused").status == 500
    assert attempts(site, "/refused") in ([2, 1, 0], [2, 0, 1])


def test_a_fault_everywhere_adds_little_load_and_starves_no_repeat(site):
    first = site.send(US, "GET", "/bug")
    assert (first.status, first.text) == (500, "error") and "Set-Cookie" not in first.headers
    assert attempts(site, "/bug") == [1, 1, 0]
    began = time.monotonic()
    for number in range(300):
        assert site.send(US, "GET", "/bug").status == 500
        if number % 100 == 99:
            assert site.send(US, "GET", "/session/" + "new" * (number // 99)).text == HOME
    assert sum(attempts(site, "/bug")) - 302 <= 30 + (time.monotonic() - began)


def test_a_broken_url_or_client_costs_no_other_its_repeat(site, later):
    def touch(seen, peer):
        peer.sock.sendall(plain(HOME) if int(seen.line.split()[1].split("/")[2]) >= 100 else ERROR)

    site.origin(HOME).answers["/touch"], site.origin(EAST).answers["/touch"] = touch, ERROR
    for broken in [(7, f"127.9.{number}.1") for number in range(20)], [(number, "127.9.99.1") for number in range(10, 30)]:
        reads = [later(site.send, US, "GET", f"/touch/{number}", client=client) for number, client in broken]
        assert {read.result().status for read in reads} == {500}
        assert {site.send(US, "GET", f"/touch/{number}", client=client).status for number, client in broken[:8]} == {500}
        assert [site.send(US, "GET", f"/touch/{number}", client="127.8.0.1").text for number in range(100, 105)] == [HOME] * 5


def test_only_another_origin_of_the_pool_shows_that_an_origin_fails(site):
    own, spare = site.origin(EAST), site.origins["spare"]
    own.answers["/pair"] = spare.answers["/pair"] = ERROR
    before = site.origin_failures(US, "app")
    assert {site.served_by("/pair", US) for _ in range(8)} == {HOME}
    assert site.send(US, "GET", "/cached/blameless").text == HOME
    assert (site.origin_failures(US, "pair"), site.origin_failures(US, "app")) == ([0, 0], before)
    own.answers["/pair"], spare.answers["/pair"] = plain(EAST), plain("", "503 Service Unavailable")
    until(lambda: site.send(US, "GET", "/pair").text == EAST and site.edges[US].says("origin.ejected"), "an ejection")
    assert site.origin_failures(US, "pair")[0] == 0


def test_a_switchover_fails_no_read(site, later):
    """As with Patroni, the old primary's claim outlasts its database, and the new one's precedes the promotion."""
    token = site.send(US, "POST", "/x", b"x").headers["Meridian-Last-Write"]
    site.writable = None
    reads = [later(site.send, edge, "GET", f"/session/switchover/{edge}", **headers)
             for edge in (EU, US, AP) for headers in ({}, {"Meridian_Last_Write": token})]
    until(lambda: attempts(site, "/session/switchover")[0] >= len(reads), "they have failed at the primary", pause_s=0.01)
    site.claims = set()
    site.agree("none")
    reads += [later(site.send, edge, "GET", "/session/between") for edge in (EU, US, AP)]
    assert site.served_by("/x", US) == EAST
    before = len(site.origin(FAR).requests(f"/session/switchover/{US}"))
    site.claims = {FAR}
    until(lambda: len(site.origin(FAR).requests(f"/session/switchover/{US}")) > before, "one has failed there", pause_s=0.01)
    site.writable = FAR
    assert [read.result().text for read in reads] == [FAR] * len(reads)


def test_without_a_primary_another_replica_serves_it_or_the_hold_ends(site):
    site.edges[US].config["services"][0]["primary"]["hold"] = "300ms"
    site.reload(US)
    token = site.send(US, "POST", "/x", b"x").headers["Meridian-Last-Write"]
    site.switch(None)
    site.origin(FAR).answers["/regional"] = site.origin(FAR).answers["/sticky"] = site.origin(EAST).answers["/token"] = ERROR
    assert site.served_by("/regional", AP) in (HOME, EAST)
    assert site.served_by("/sticky", AP) in (HOME, EAST)
    assert site.send(US, "GET", "/token", Meridian_Last_Write=token).status == 200
    assert site.send(US, "GET", "/session/late").status == 500


def test_without_a_primary_a_broken_url_costs_no_other_its_repeat(site):
    site.edges[AP].config["services"][0]["primary"]["hold"] = "0s"
    site.reload(AP)
    site.switch(None)
    for region in HOME, EAST:
        site.origin(region).answers["/page"] = lambda seen, peer: peer.sock.sendall(ERROR if "/page/7 " in seen.line else plain("ok"))
    site.origin(FAR).answers["/page"] = ERROR
    began = time.monotonic()
    for number in range(100, 110):
        assert {site.send(AP, "GET", "/page/7").status for _ in range(10)} == {500}
        assert site.send(AP, "GET", f"/page/{number}").text == "ok"
    n_repeats = sum(attempts(site, "/page/7")) - 100  # an experiment forwards some, which adds no attempt
    assert n_repeats <= 15 + (time.monotonic() - began)


def test_a_waiting_error_gives_its_connection_to_other_requests(site, later):
    site.edges[AP].config["pools"][0]["origins"][0]["max_connections"] = 1
    site.edges[AP].config["services"][0]["primary"] |= {"hold": "60s", "interval": "30s"}  # the error may wait this long
    site.reload(AP)
    site.origin(FAR).answers["/large"] = plain("x" * 1_000_000, "500 Internal Server Error")
    site.origin(HOME).answers["/large"] = ERROR
    waiting = later(site.send, AP, "GET", "/large")
    until(lambda: attempts(site, "/large")[0], "it has failed at the primary")
    assert site.served_by("/x", AP) == FAR and not waiting.done()
    site.origin(EAST).answers["/large"] = plain(EAST)
    site.promote(EAST)
    assert waiting.result().text == EAST


def test_a_failure_at_the_owner_in_the_primarys_region_is_repeated_in_another(tmp_path):
    site = PrimarySite(tmp_path, {HOME: 2, EAST: 1})
    site.origin(HOME).answers = ByDirectory(site.origin(HOME).answers | {"/shared": ERROR})
    for edge in site.edges.values():
        edge.config["stores"] = [{"name": "main"}]
        edge.config["services"][0]["routes"] = [{"path": "/", "proxy": "app", "cache": {"store": "main", "share": "region"}}]
    try:
        site.start().settle().switch(HOME)
        until(lambda: site.served_by(f"/warm/{time.monotonic()}", EU) and site.metric(EU, "meridian_edge_cache_peer_fills_total"),
              "the edges share their caches")
        until(lambda: site.status(EU)["rescue"]["services"][0]["targets"], "the edge has a rescue target")
        assert {site.send(EU, "GET", f"/shared/{letter}").status for letter in "abcdefghijkl"} == {200}
    finally:
        site.stop()
