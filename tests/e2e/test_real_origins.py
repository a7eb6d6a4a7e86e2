# SPDX-License-Identifier: Apache-2.0
"""What ordinary origins and clients do: idle timeouts, disconnects, redirects to an internal address, new addresses
for a name, and absolute names."""
import collections
import contextlib
import http.server
import socket
import ssl
import threading

import pytest
from hyperframe.frame import GoAwayFrame

from h2_origin import H2Origin
from health_site import FAST, Site
from name_server import NameServer
from one_edge import rest
from origin import Origin, Peer, plain
from pki import Pki
from ports import free_port
from wait import until

WAIT_S = 60
QUEUED = "meridian_edge_queue_waiting"


class CountingNames(NameServer):
    def __init__(self):
        self.queries = collections.Counter()
        super().__init__(ttl=600)

    def _answer(self, query):
        self.queries[query.question[0].name.to_text()] += 1
        return super()._answer(query)


class TlsOrigin(http.server.ThreadingHTTPServer):
    """Records the SNI and the headers of what it receives."""

    def __init__(self, files: dict, max_version=ssl.TLSVersion.TLSv1_3):
        names, requests = self.names, self.requests = set(), {}

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                requests[self.path] = self.headers
                self.wfile.write(plain("secure", Connection="close"))

        super().__init__(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(files["certificate"], files["key"])
        context.maximum_version = max_version
        context.sni_callback = lambda _sock, name, _context: names.add(name)
        self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def stop(self):
        self.shutdown()
        self.server_close()


class RealOrigins(Site):
    def __init__(self, folder):
        super().__init__(folder)
        config, pki = self.program.config, Pki(folder / "pki")
        self.names, self.app, self.h2 = CountingNames(), self.make("app"), H2Origin()
        self.port = int(self.app.address.split(":")[1])
        self.tls_port = free_port()
        self.names.records = {(f"{name}.test", "A"): ["127.0.0.1"] for name in ("app", "checked", "unchecked", "tls")}
        config.update(workers=1, resolver={"servers": [self.names.address]},
                      stores=[{"name": "main", "memory": "16MiB"}])
        config["listeners"].append({"name": "tls", "address": f"127.0.0.1:{self.tls_port}",
                                    "tls": {"certificates": [pki.issue("edge", "*.meridian.example")]}})

        self.pool("stale", [self.app.address], retries=0)
        self.route("/buffered", proxy={"pool": "stale", "buffer_request": "1MiB"})
        self.pool("h2", [self.h2.address], protocol="http2")
        self.pool("hint", [self.app.address], idle_timeout="1h")
        self.pool("one", [{"address": self.app.address, "max_connections": 1}], queue={"timeout": "1h"},
                  first_byte_timeout="1h", read_timeout="1h")
        self.route("/cached", cache={"store": "main"})
        self.pool("half", [self.app.address])
        config["services"][-1]["ignore_client_abort"] = True
        self.pool("named", [f"app.test:{self.port}"], sticky={"cookie": "where", "ttl": "500ms"})
        self.route("/app/", rewrite={"prefix": "/"})
        self.route("/raw/", rewrite={"prefix": "/", "redirects": False})
        self.route("/cached", cache={"store": "main"})

        self.moving = {name: self.make("old") for name in ("checked", "unchecked")}
        self.pool("checked", [self.moving["checked"].address.replace("127.0.0.1", "checked.test")],
                  health_check={"tcp": {}, **FAST})
        self.pool("unchecked", [self.moving["unchecked"].address.replace("127.0.0.1", "unchecked.test")])

        files, tls = pki.issue("origin", "tls.test"), {"ca": str(pki.ca)}
        self.tls, old_tls = TlsOrigin(files), TlsOrigin(files, ssl.TLSVersion.TLSv1_2)
        self.servers += [self.h2, self.tls, old_tls]  # not the name server, which is queried until the edge exits
        check = {"path": "/health", "headers": {"User-Agent": "mine"}}
        self.pool("dot", [f"tls.test.:{self.tls.server_port}"], tls=tls, health_check={"http": check, "interval": "1h"})
        self.pool("dot-name", [f"127.0.0.1:{self.tls.server_port}"], tls={**tls, "server_name": "tls.test."},
                  health_check={"tls": {}, "interval": "1h"})
        self.pool("old-tls", [f"tls.test:{old_tls.server_port}"], tls={**tls, "min_version": "1.3"},
                  health_check={"http": {}, "interval": "1h"})
        for pool in config["pools"][-3:]:
            pool["health_check"]["timeout"] = pool["connect_timeout"] = "60s"
        self.program.write_config()

    def route(self, prefix: str, **keys) -> None:
        service = self.program.config["services"][-1]
        service["routes"].append({"path": {"prefix": prefix}, "proxy": {"pool": service["name"]}, **keys})

    @contextlib.contextmanager
    def request(self, pool: str, line: str = "GET /", body: bytes = b"", *, chunked=False, tls=False):
        """A client that has sent one request."""
        framing = "Transfer-Encoding: chunked" if chunked else f"Content-Length: {len(body)}"
        head = f"{line} HTTP/1.1\r\nHost: {pool}.meridian.example\r\nConnection: close\r\n{framing}\r\n\r\n"
        host, port = self.at.split(":")
        sock = socket.create_connection(("127.0.0.1", self.tls_port) if tls else (host, int(port)), WAIT_S)
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            sock = context.wrap_socket(sock)
        with sock:
            sock.sendall(head.encode() + (b"%x\r\n%s\r\n0\r\n\r\n" % (len(body), body) if chunked else body))
            yield Peer(sock)

    def response(self, *args, **keys) -> bytes:
        with self.request(*args, **keys) as client:
            return rest(client)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = RealOrigins(tmp_path_factory.mktemp("real")).start()
    yield site
    site.stop()


class Waits:
    """An origin's answer: sends `first`, then waits for the edge to close the connection."""

    def __init__(self, first: bytes = b""):
        self.first, self.began, self.closed = first, threading.Event(), threading.Event()

    def __call__(self, _seen, peer):
        peer.sock.sendall(self.first)
        self.began.set()
        with contextlib.suppress(OSError):
            rest(peer)
        self.closed.set()


# -- idle connections ------------------------------------------------------------------------------

def once_per_connection(seen, peer):
    """An idle timeout that loses the race every time: the connection closes when the next request arrives."""
    peer.sock.sendall(plain(peer.body(seen.headers)))
    peer.sock.recv(1)
    raise EOFError


@pytest.mark.parametrize("line, size, chunked", [
    ("PUT /once", 5, False), ("DELETE /once", 60_000, False), ("PUT /once", 5, True), ("PUT /once", 300_000, False),
    ("PUT /once", 300_000, True), ("PUT /buffered", 100_000, False)])
def test_an_idempotent_request_survives_a_closed_idle_connection(site, line, size, chunked):
    site.app.answers["/once"] = site.app.answers["/buffered"] = once_per_connection
    assert site.response("stale", "GET /once").startswith(b"HTTP/1.1 200 ")
    assert site.response("stale", line, b"x" * size, chunked=chunked).endswith(b"\r\n\r\n" + b"x" * size)


def test_a_post_that_the_origin_may_have_processed_is_not_repeated(site):
    def dies(seen, peer):
        peer.body(seen.headers)
        raise EOFError
    site.app.answers["/dies"] = dies
    assert site.response("half").startswith(b"HTTP/1.1 200 ")
    assert site.response("half", "POST /dies", b"pay").startswith(b"HTTP/1.1 502 ")
    assert len(site.app.requests("/dies")) == 1


def test_a_post_that_crosses_a_goaway_is_repeated(site):
    def goaway(conn, stream):
        del site.h2.answers["/late"]
        conn.say(GoAwayFrame(0, last_stream_id=stream - 2))
    site.h2.answers["/late"] = goaway
    assert site.response("h2").startswith(b"HTTP/1.1 200 ")
    assert site.response("h2", "POST /late", b"pay").startswith(b"HTTP/1.1 200 ")
    assert site.h2.bodies[-2:] == [b"pay", b"pay"]


def test_the_keep_alive_header_shortens_the_idle_timeout(site):
    waits = site.app.answers["/hint"] = Waits(plain("ok", Keep_Alive="timeout=1, max=100"))
    assert site.response("hint", "GET /hint").endswith(b"ok")
    assert waits.closed.wait(WAIT_S)


# -- client disconnects ----------------------------------------------------------------------------

def pass_the_grace_period(site):
    """A FIN right after a request counts as a half-close. That time is over when a later client is probed."""
    site.app.answers["/clock"] = Waits()
    with site.request("hint", "GET /clock") as client:
        client.sock.shutdown(socket.SHUT_WR)
        assert client.exactly(1) == b"H"


@pytest.mark.parametrize("tls", [False, True])
@pytest.mark.parametrize("line, body, first", [
    ("GET", b"", b""), ("POST", b"data", b""), ("GET", b"", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf")])
def test_a_disconnect_cancels_the_origin_request(site, tls, line, body, first):
    path = f"/gone-{tls}-{line}-{len(first)}"
    waits = site.app.answers[path] = Waits(first)
    with site.request("one", f"{line} {path}", body, tls=tls) as client:
        assert waits.began.wait(WAIT_S)
        if first:
            client.until(b"half")
            pass_the_grace_period(site)
        if tls:  # close_notify, without waiting for the edge's
            client.sock.setblocking(False)
            with contextlib.suppress(ssl.SSLError):
                client.sock.unwrap()
    assert waits.closed.wait(WAIT_S)
    assert "client-gone" in site.log_line(path)


@pytest.mark.parametrize("size, tls", [(0, False), (5, False), (30_000, False), (30_000, True)])
def test_a_disconnect_leaves_the_queue_even_behind_an_unread_body(site, size, tls):
    waits = site.app.answers["/busy"] = Waits()
    with site.request("one", "GET /busy"):
        assert waits.began.wait(WAIT_S)
        until(lambda: site.metric(QUEUED) == 0, "the queue is empty", WAIT_S)
        with site.request("one", "POST /queued", b"x" * size, tls=tls):
            until(lambda: site.metric(QUEUED) == 1, "the request is queued", WAIT_S)
        until(lambda: site.metric(QUEUED) == 0, "the request has left the queue", WAIT_S)
    assert site.response("one").endswith(b"app")
    assert not site.app.requests("/queued")


def test_a_cache_fill_outlives_the_client_that_began_it(site):
    release = threading.Event()

    def slow(_seen, peer):
        release.wait(WAIT_S)
        peer.sock.sendall(plain("filled", Cache_Control="max-age=600"))
    site.app.answers["/cached/fill"] = slow
    with contextlib.ExitStack() as stack:
        with site.request("one", "GET /cached/fill"):
            until(lambda: site.app.requests("/cached/fill"), "the fill has begun", WAIT_S)
            waiter = stack.enter_context(site.request("one", "GET /cached/fill"))
        assert "client-gone" in site.log_line("/cached/fill")
        release.set()
        assert rest(waiter).endswith(b"filled")
    with site.request("one", "GET /cached/fill") as client:  # a hit needs no origin
        client.sock.shutdown(socket.SHUT_WR)
        assert rest(client).endswith(b"filled")
    assert len(site.app.requests("/cached/fill")) == 1


@pytest.mark.parametrize("body, interim", [(b"", b""), (b"data", b"HTTP/1.1 103 Early Hints\r\n\r\n")])
def test_a_half_closed_client_gets_a_slow_response(site, body, interim):
    release = threading.Event()

    def slow(seen, peer):
        peer.body(seen.headers)
        release.wait(WAIT_S)
        peer.sock.sendall(interim + plain("served"))
    site.app.answers["/half"] = slow
    with site.request("one", "POST /half", body) as client:
        client.sock.shutdown(socket.SHUT_WR)
        first = client.exactly(1)  # the probe
        release.set()
        response = first + rest(client)
    assert response.startswith(interim + b"HTTP/1.1 200 ") and response.endswith(b"served")


def test_a_half_closed_client_keeps_its_place_in_the_queue(site):
    waits = site.app.answers["/busy"] = Waits()
    with contextlib.ExitStack() as stack:
        with site.request("one", "GET /busy"):
            assert waits.began.wait(WAIT_S)
            client = stack.enter_context(site.request("one", "POST /", b"x" * 30_000))
            client.sock.shutdown(socket.SHUT_WR)
            first = client.exactly(1)
        response = first + rest(client)
    assert response.startswith(b"HTTP/1.1 200 ") and response.endswith(b"app")


def test_ignore_client_abort_keeps_the_request(site):
    release, waits = threading.Event(), Waits()
    site.app.answers["/kept"] = lambda _seen, peer: release.wait(WAIT_S) and peer.sock.sendall(plain(""))
    site.app.answers["/cancelled"] = waits
    with site.request("half", "GET /kept"):
        until(lambda: site.app.requests("/kept"), "the origin has the request", WAIT_S)
    with site.request("one", "GET /cancelled"):
        assert waits.began.wait(WAIT_S)
    assert waits.closed.wait(WAIT_S), "a later disconnect has been noticed by now"
    release.set()
    assert "reason=done" in site.log_line("/kept")


# -- redirects -------------------------------------------------------------------------------------

@pytest.mark.parametrize("path, header, sent, seen", [
    ("/app/to", "Location", "http://127.0.0.1:PORT/login?a#b", "http://PUBLIC/app/login?a#b"),
    ("/to", "Location", "http://127.0.0.1:PORT", "http://PUBLIC/"),
    ("/to", "Location", "HTTP://App.Test.:PORT/login", "http://PUBLIC/login"),
    ("/to", "Location", "http://PUBLIC:PORT/dir/", "http://PUBLIC/dir/"),
    ("/app/to", "Refresh", "5; URL='http://app.test:PORT/next'", "5; URL='http://PUBLIC/app/next'"),
    ("/app/to", "Refresh", "0;url=/next", "0;url=/app/next"),
    ("/app/to", "Location", "https://PUBLIC/secure", "https://PUBLIC/app/secure"),
    ("/app/to", "Location", "//127.0.0.1:PORT/login", "http://PUBLIC/app/login"),
    ("/app/to", "Location", "//other.example/login", None),
    ("/app/to", "Refresh", "5", None),
    ("/to", "Location", "https://PUBLIC/secure", None),
    ("/to", "Location", "https://PUBLIC:PORT/secure", None),
    ("/to", "Location", "http://app.test/other-port", None),
    ("/to", "Location", "http://127.0.0.2:PORT/other-host", None),
    ("/to", "Location", "http://app.test:PORT@other.example/", None),
    ("/raw/to", "Location", "http://127.0.0.1:PORT/login", None)])
def test_redirects_do_not_leak_the_origin(site, path, header, sent, seen):
    def filled(text: str) -> str:
        return text.replace("PORT", str(site.port)).replace("PUBLIC", "named.meridian.example")
    site.app.answers["/to"] = plain("", "302 Found", **{header: filled(sent)})
    assert f"\r\n{header}: {filled(seen or sent)}\r\n" in site.response("named", f"GET {path}").decode()


def test_a_cached_redirect_is_rewritten_too(site):
    site.app.answers["/cached"] = plain("", "301 Moved", Location=f"http://{site.app.address}/new",
                                        Cache_Control="max-age=600")
    for _ in range(2):
        assert b"Location: http://named.meridian.example/new\r\n" in site.response("named", "GET /cached")
    assert len(site.app.requests("/cached")) == 1


def test_a_sticky_ttl_below_a_second_does_not_delete_the_cookie(site):
    assert b"; Max-Age=1;" in site.response("named")


# -- names -----------------------------------------------------------------------------------------

def test_a_name_whose_addresses_all_fail_is_resolved_again(site):
    for name, old in site.moving.items():
        until(lambda: site.response(name).endswith(b"old"), "the old address serves", WAIT_S)
        old.stop()
        site.servers.append(Origin("new", "127.0.0.2", int(old.address.split(":")[1])))
        site.names.records[f"{name}.test", "A"] = ["127.0.0.2"]
    before = site.names.queries["app.test."]
    for name in site.moving:
        until(lambda: b"origin=new" in site.response(name), "the new address serves", WAIT_S, pause_s=0.2)
    assert site.names.queries["app.test."] == before, "a name that works waits for its TTL"


def test_a_final_dot_is_for_the_resolver_only(site):
    for pool in ("dot", "dot-name"):
        site.is_now(pool, "up")
        assert site.response(pool).endswith(b"secure")
    assert site.tls.names == {"tls.test"}
    assert site.tls.requests["/health"]["Host"] == f"tls.test:{site.tls.server_port}"


def test_health_checks_follow_their_headers_and_the_tls_versions(site):
    site.is_now("old-tls", "down")
    site.is_now("dot", "up")
    assert site.tls.requests["/health"].get_all("User-Agent") == ["mine"]
