# SPDX-License-Identifier: Apache-2.0
"""Requests whose origin refuses, resets, stalls or answers with an error: which of them another origin gets, with what
body, and how many; over HTTP/1.1 and HTTP/2. `red` fails in each way, and is asked first; `green` does well."""
import threading

import pytest

from clients import curl
from cluster import WWW
from deaf import Deaf
from h2_origin import H2Origin
from h2_wire import INTERNAL_ERROR
from h2_wire import reset as reset_stream
from one_edge import HOST, OneEdge, rest
from origin import Origin, plain
from ports import free_port
from wait import until

WAYS = {"http1": ("--http1.1",), "http2": ("--http2-prior-knowledge",)}
ALL = ["connect_failure", "refused_stream", "reset", "timeout", "502-504"]
POOLS = {
    "all": {"retry": {"on": ALL, "try_timeout": "300ms", "budget": 100, "budget_floor": 1000}},
    "usual": {},
    "once": {"retries": 0, "retry": {"on": ALL}},
    "posts": {"retry": {"on": ["503"], "methods": ["POST"]}},
    "hedged": {"hedge": {"percentile": 95}, "retry": {"budget": 50, "budget_floor": 1000}},
    "thrifty": {"retry": {"on": ["503"], "budget": 0, "budget_floor": 3}},
    "spent": {"retry": {"on": ["reset"], "budget": 1, "budget_floor": 0}},
}


def reset(seen, peer):
    """The request is read whole, and nothing is said."""
    peer.body(seen.headers)
    peer.sock.close()


def half(seen, peer):
    peer.sock.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nhalf")
    peer.sock.close()


def hinted(seen, peer):
    peer.sock.sendall(b"HTTP/1.1 103 Early Hints\r\nLink: </a.css>; rel=preload\r\n\r\n" + plain("no", "503 Busy"))


class Site(OneEdge):
    def __init__(self, folder):
        super().__init__(folder)
        self.red, self.green = Origin("red"), Origin("green")
        self.over, self.cancelled = threading.Event(), 0
        config = self.program.config
        routes = config["services"][0]["routes"]
        for pool, keys in POOLS.items():
            self.add(config, pool, self.red.address, keys)
            for path, answer in {"busy": plain("red is busy", "503 Service Unavailable", Retry_After="7"),
                                 "broken": plain("red is broken", "500 Internal Server Error"),
                                 "reset": reset, "stall": self.stall, "half": half, "hinted": hinted}.items():
                self.red.answers[f"/{pool}/{path}"] = answer
            self.green.answers[f"/{pool}/both"] = plain("green is busy", "503 Service Unavailable")
            self.red.answers[f"/{pool}/both"] = plain("red is busy", "503 Service Unavailable")
        self.red.answers["/hedged/slow"] = self.slow
        self.deaf = Deaf()
        for limit in ("connections", "requests"):
            self.add(config, limit, self.red.address, {"circuit_breaker": {limit: 1}})
            self.red.answers[f"/{limit}/stall"] = self.green.answers[f"/{limit}/stall"] = self.stall
        self.add(config, "connecting", self.deaf.address, {"circuit_breaker": {"connecting": 1}, "connect_timeout": "60s"})
        self.add(config, "retries", self.red.address, {"circuit_breaker": {"retries": 1}})
        self.red.answers["/retries/stall"] = self.red.answers["/retries/two"] = reset
        self.green.answers["/retries/stall"] = self.stall
        self.many = [H2Origin(), H2Origin()]  # connections that many requests share
        config["pools"].append({"name": "many", "balance": "first_available", "protocol": "http2",
                                "retry": {"on": ALL}, "origins": [{"address": one.address} for one in self.many]})
        routes.append({"path": {"prefix": "/many"}, "proxy": {"pool": "many"}})
        self.many[0].answers["/many/busy"] = lambda conn, number: conn.answer(number, b"busy", "503")
        self.many[0].answers["/many/reset"] = lambda conn, number: conn.say(reset_stream(number, INTERNAL_ERROR))
        self.add(config, "refused", f"127.0.0.1:{free_port()}", {})
        routes.append({"path": {"prefix": "/all/buffered"}, "proxy": {"pool": "all", "buffer_request": "4MiB"}})
        self.red.answers["/all/buffered"] = self.red.answers["/all/busy"]
        self.program.write_config()

    def add(self, config, pool, first, keys):
        config["pools"].append({"name": pool, "balance": "first_available", **keys, "origins": [
            {"address": first}, {"address": self.green.address}]})
        config["services"][0]["routes"].append({"path": {"prefix": f"/{pool}"}, "proxy": {"pool": pool}})

    def stall(self, seen, peer):
        self.over.wait(60)

    def slow(self, seen, peer):
        """Says nothing until the other side has lost patience, or another has asked for the same."""
        peer.sock.settimeout(0.5)
        try:
            self.cancelled += peer.sock.recv(1) == b""
        except TimeoutError:
            peer.sock.settimeout(None)
            peer.sock.sendall(plain("red, at last"))

    def get(self, path, *options):
        return curl(self.url + path, "-H", f"Host: {WWW}", *options)

    def stop(self):
        self.over.set()
        self.deaf.close()
        for one in self.many:
            one.stop()
        self.red.stop()
        self.green.stop()
        super().stop()


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("retry")).start()
    yield site
    site.stop()


@pytest.fixture(params=WAYS)
def way(request):
    return WAYS[request.param]


@pytest.mark.parametrize("path", ("/all/busy", "/all/reset", "/all/stall", "/usual/reset", "/refused/x"))
def test_another_origin_is_asked(site, way, path):
    answer = site.get(path, *way)
    assert (answer.status, answer.body) == (200, f"origin=green path={path}\n")


@pytest.mark.parametrize("path, status", (("/all/broken", 500), ("/usual/busy", 503), ("/posts/reset", 502),
                                          ("/once/busy", 503), ("/once/reset", 502)))
def test_what_is_not_listed_reaches_the_client(site, way, path, status):
    assert site.get(path, *way).status == status
    assert not site.green.requests(path)


@pytest.mark.parametrize("path, status", (("/all/busy", 503), ("/all/reset", 502)))
def test_post_that_may_have_been_acted_on_is_sent_once(site, way, path, status):
    before = len([seen for seen in site.green.requests(path) if seen.line.startswith("POST")])
    assert site.get(path, *way, "-d", "pay=1").status == status
    assert len([seen for seen in site.green.requests(path) if seen.line.startswith("POST")]) == before


def test_post_is_sent_again_where_nobody_has_seen_it_or_the_configuration_says_so(site, way):
    assert site.get("/refused/post", *way, "-d", "pay=1").status == 200
    assert site.get("/posts/busy", *way, "-d", "pay=1").status == 200
    assert site.green.requests("/posts/busy")[-1].body == b"pay=1"


@pytest.mark.parametrize("path", ("/all/busy", "/all/reset"))
@pytest.mark.parametrize("framing", ((), ("-H", "Transfer-Encoding: chunked")), ids=("length", "chunked"))
def test_next_origin_gets_the_whole_body(site, way, path, framing, tmp_path):
    if framing and "--http1.1" not in way:
        framing = ("-H", "Content-Length:")
    body = b"".join(b"%07d\n" % n for n in range(6000))
    (tmp_path / "body").write_bytes(body)
    assert site.get(path, *way, *framing, "-T", str(tmp_path / "body")).status == 200
    assert site.green.requests(path)[-1].body == body


@pytest.mark.parametrize("path", ("/many/busy", "/many/reset"))
def test_stream_that_fails_leaves_its_connection_to_the_others(site, way, path):
    body = "x" * 50000
    assert site.get(path, *way, "-X", "PUT", "-d", body).body == "fine"
    assert site.many[1].bodies[-1] == body.encode()
    methods = [{stream.heads[0][":method"] for stream in conn.streams.values()} for conn in site.many[0].conns]
    assert sum("PUT" in each for each in methods) == 1, "only background checks have other connections"


def test_body_that_comes_in_pieces_is_sent_again(site):
    with site.client() as peer:
        peer.sock.sendall(b"PUT /all/reset HTTP/1.1\r\n" + HOST + b"Connection: close\r\nContent-Length: 9\r\n\r\none")
        peer.sock.sendall(b"two")
        peer.sock.sendall(b"end")
        assert b" 200 " in rest(peer)
    assert site.green.requests("/all/reset")[-1].body == b"onetwoend"


def test_body_past_the_limit_is_sent_once_but_for_one_that_was_read_before(site, way, tmp_path):
    body = b"x" * 1000000
    (tmp_path / "body").write_bytes(body)
    assert site.get("/all/busy", *way, "-T", str(tmp_path / "body")).status in (502, 503)
    assert site.get("/all/buffered", *way, "-T", str(tmp_path / "body")).status == 200
    assert site.green.requests("/all/buffered")[-1].body == body


def test_when_all_fail_the_client_gets_what_the_last_one_said(site, way):
    answer = site.get("/all/both", *way)
    assert (answer.status, answer.body) == (503, "green is busy")


def test_nothing_is_repeated_once_the_client_has_heard_something(site):
    assert site.get("/all/half").exit == 18  # a part of the file
    answer = site.get("/all/hinted", "-i")
    assert "103 Early Hints" in answer.body.splitlines()[0] and answer.status == 503
    assert not site.green.requests("/all/half") + site.green.requests("/all/hinted")


def test_budget_bounds_what_is_sent_again(site):
    before = site.metric("meridian_edge_retries_over_budget_total")
    got = [site.get("/thrifty/busy").status for _ in range(12)]
    assert got[:3] == [200] * 3
    assert got.count(503) >= 3  # a new window may have begun once or twice
    assert site.metric("meridian_edge_retries_over_budget_total") == before + got.count(503)


def test_log_names_the_failed_origin_after_a_retry_over_budget(site):
    assert site.get("/spent/reset").status == 502
    assert f" origin={site.red.address} " in site.log_line("/spent/reset")


def test_log_says_how_many_were_asked(site):
    assert site.get("/all/busy?logged").status == 200
    assert " tries=2 " in site.log_line("/all/busy?logged")


def test_second_origin_is_asked_beside_one_that_is_slow(site, way):
    with site.client() as peer:  # what is usual must be known
        for _ in range(150):
            peer.sock.sendall(b"GET /hedged/quick HTTP/1.1\r\n" + HOST + b"\r\n")
            peer.exactly(int(peer.until(b"\r\n\r\n").lower().split(b"content-length: ")[1].split(b"\r\n")[0]))
    before, won = site.cancelled, site.metric("meridian_edge_hedges_won_total")
    assert site.get("/hedged/slow", *way).body == "origin=green path=/hedged/slow\n"
    until(lambda: site.cancelled == before + 1, "the slow one is not waited for")
    assert site.metric("meridian_edge_hedges_won_total") == won + 1
    assert site.get("/hedged/slow", *way, "-X", "POST").body == "red, at last"


@pytest.mark.parametrize("limit", ("connections", "requests"))
def test_origin_at_a_limit_of_the_breaker_is_passed_over(site, limit):
    get = b"GET /%s/stall HTTP/1.1\r\n%s\r\n" % (limit.encode(), HOST)
    before = site.metric(f"meridian_edge_breaker_{limit}_total")
    with site.client() as one, site.client() as two:
        one.sock.sendall(get)
        until(lambda: site.red.requests(f"/{limit}/stall"), "the first has one in hand")
        two.sock.sendall(get)
        until(lambda: site.green.requests(f"/{limit}/stall"), "the second has the next")
        assert site.get(f"/{limit}/third").status == 503
        assert "reason=breaker-open" in site.log_line(f"/{limit}/third")
    assert site.metric(f"meridian_edge_breaker_{limit}_total") == before + 3


def test_origin_to_which_no_connection_stands_gets_no_more_of_them(site):
    with site.client() as peer:
        before = site.metric("meridian_edge_origin_connects_total")
        peer.sock.sendall(b"GET /connecting/one HTTP/1.1\r\n" + HOST + b"\r\n")
        until(lambda: site.metric("meridian_edge_origin_connects_total") == before + 1, "it is being made")
        assert site.get("/connecting/two").body == "origin=green path=/connecting/two\n"


def test_retries_of_an_origin_are_limited(site):
    with site.client() as peer:
        peer.sock.sendall(b"GET /retries/stall HTTP/1.1\r\n" + HOST + b"\r\n")
        until(lambda: site.green.requests("/retries/stall"), "one retry is in hand")
        assert site.get("/retries/two").status == 502
    assert site.metric("meridian_edge_breaker_retries_total") == 1


def test_a_body_that_comes_between_two_tries_is_not_lost(tmp_path):
    """It was asked for when the first origin had the head, and comes while the second does not accept."""
    red, deaf, edge = Origin("red"), Deaf(), OneEdge(tmp_path)
    red.answers["/late"] = lambda seen, peer: red.stop()
    edge.program.config["pools"][0] = {
        "name": "app", "balance": "first_available", "retries": 2, "connect_timeout": "1s",
        "origins": [{"address": origin.address} for origin in (red, deaf, edge.origin)]}
    edge.program.write_config()
    try:
        with edge.start().client() as peer:
            peer.sock.sendall(b"GET /kept HTTP/1.1\r\n" + HOST + b"\r\n")
            peer.until(b"path=/kept\n")
            peer.sock.sendall(b"POST /late HTTP/1.1\r\n" + HOST + b"Content-Length: 4\r\nConnection: close\r\n\r\n")
            until(lambda: edge.program.says("origin.connect"), "the first is given up")
            peer.sock.sendall(b"late")
            assert rest(peer).startswith(b"HTTP/1.1 200 ")
        assert edge.origin.requests("/late")[0].body == b"late"
    finally:
        edge.stop()
        deaf.close()
