# SPDX-License-Identifier: Apache-2.0
"""Timeouts of services and routes. The `lowered` edge has LONG timeouts elsewhere, and the `raised` edge SHORT ones, so a
request ends as expected only if the override applies."""
import copy
import socket

import pytest
import yaml

from deaf import Deaf
from h2_origin import H2Origin
from h2_wire import H2, window_update
from http3 import H3
from http3_bridge import tcp_only
from mix import pause
from one_edge import HOST, OneEdge, rest
from origin import plain
from program import run_tool
from rescue_site import EU, Rescuing
from wait import until
from websocket_key import KEY, accept_for

SHORT, LONG, PAUSE_S = "300ms", "10m", 1.0
POOL_KEYS = ["connect", "send", "first_byte", "read"]
TOP_KEYS = ["total", "tunnel_idle", "client_body", "client_write"]
LARGE = b"x" * (32 << 20)
UPGRADE = b"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: " + KEY


def route(prefix: str, pool: str, timeouts: dict, **more) -> dict:
    return {"path": {"prefix": prefix}, "proxy": {"pool": pool}, "timeouts": timeouts, **more}


def make_edge(folder, usual: str, own: str):
    """Everything has the timeout `usual`, except that /KEY has `own` for that key."""
    edge = OneEdge(folder, timeouts=dict.fromkeys(TOP_KEYS, usual))
    edge.h2, edge.deaf, config = H2Origin({8: 1}), Deaf(), edge.program.config  # with RFC 8441
    edge.sink, edge.shut = socket.create_server(("127.0.0.1", 0)), H2Origin({4: 0})  # a window of 0
    limits = {f"{key}_timeout": usual for key in POOL_KEYS}
    config["stores"] = [{"name": "main", "memory": "8MiB"}]
    config["pools"] += [
        {"name": "h1", "origins": [edge.origin.address], **limits},
        {"name": "h2", "origins": [edge.h2.address], "protocol": "http2", **limits},
        {"name": "shut", "origins": [edge.shut.address], "protocol": "http2", **limits},
        {"name": "deaf", "origins": [edge.deaf.address], **limits},
        {"name": "retry", "origins": [edge.deaf.address, edge.origin.address], "balance": "first_available", **limits},
        {"name": "sink", "origins": ["127.0.0.1:%d" % edge.sink.getsockname()[1]], **limits}]
    config["services"][0]["routes"] += [
        *(route(f"/{key}", "h1", {key: own}) for key in ["first_byte", "read", *TOP_KEYS]),
        route("/connect", "deaf", {"connect": own}), route("/send", "sink", {"send": own}),
        route("/h2/send", "shut", {"send": own}), route("/h2/first_byte", "h2", {"first_byte": own}),
        route("/h2/read", "h2", {"read": own}), route("/retry", "retry", {"connect": own, "first_byte": own}),
        route("/h2/tunnel_idle", "h2", {"tunnel_idle": own}),
        route("/cached", "h1", {"first_byte": own}, cache={"store": "main"})]
    return edge


def serve(edge):
    edge.program.write_config()
    try:
        yield edge.start()
    finally:
        edge.stop()
        for mock in (edge.h2, edge.shut):
            mock.stop()
        edge.deaf.close()
        edge.sink.close()


@pytest.fixture(scope="module")
def lowered(transport, tmp_path_factory):
    yield from serve(make_edge(tmp_path_factory.mktemp("lowered"), LONG, SHORT).over(transport))


@pytest.fixture(scope="module")
def raised(transport, tmp_path_factory):
    edge = make_edge(tmp_path_factory.mktemp("raised"), SHORT, LONG)
    service = edge.program.config["services"][0]
    service["timeouts"] = {"total": "0s", "first_byte": LONG}
    service["routes"] += [route("/inherits", "h1", {"read": LONG}), route("/overrides", "h1", {"first_byte": SHORT})]
    yield from serve(edge.over(transport))


def request(path: str, *lines: bytes, method: str = "GET") -> bytes:
    return f"{method} {path} HTTP/1.1\r\n".encode() + HOST + b"".join(line + b"\r\n" for line in lines) + b"\r\n"


def get(edge, path: str) -> bytes:
    return edge.ask(request(path, b"Connection: close"))


def reason(edge, path: str) -> str:
    return next(word[7:] for word in edge.log_line(f" {path} ").split() if word.startswith("reason="))


def pausing(before: bytes, after: bytes):
    def answer(_, peer):
        peer.sock.sendall(before)
        pause(PAUSE_S)
        peer.sock.sendall(after)
    return answer


def silent_after(before: bytes):
    def answer(_, peer):
        peer.sock.sendall(before)
        while peer.sock.recv(65536):
            pass
        raise EOFError
    return answer


SWITCH = (b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
          b"Sec-WebSocket-Accept: %s\r\n\r\n" % accept_for(KEY))


@pytest.mark.parametrize("path, sent, word", [
    ("/connect", b"", "origin-connect-timeout"), ("/first_byte", b"", "origin-first-byte"),
    ("/cached", b"", "origin-first-byte"), ("/retry", b"", "origin-first-byte"),
    ("/read", plain("ab")[:-1], "origin-read-timeout"), ("/total", b"", "total-timeout"),
    ("/h2/first_byte", b"", "origin-first-byte"), ("/h2/read", b"", "origin-read-timeout")])
def test_a_shorter_wait_for_the_origin(lowered, path, sent, word):
    lowered.origin.answers[path] = silent_after(sent)
    lowered.h2.answers["/h2/first_byte"] = lambda conn, stream: None
    lowered.h2.answers["/h2/read"] = lambda conn, stream: conn.say(conn.head_of(stream, (":status", "200")))
    with lowered.client() as client:
        client.sock.sendall(request(path))
        assert reason(lowered, path) == word


@pytest.mark.parametrize("path", ["/send", "/h2/send"])
def test_a_shorter_send_timeout(lowered, path):
    with lowered.client() as client:
        try:
            client.sock.sendall(request(path, b"Content-Length: %d" % len(LARGE), method="POST") + LARGE)
        except ConnectionError:
            pass
        assert reason(lowered, path) == "origin-send-timeout"


@tcp_only
def test_shorter_waits_for_an_http1_client(lowered):
    lowered.origin.answers.update({"/client_write": plain(LARGE), "/tunnel_idle": silent_after(SWITCH)})
    for path, data, word in [
            ("/client_body", request("/client_body", b"Content-Length: 9", method="POST"), "client-body-timeout"),
            ("/client_write", request("/client_write"), "client-write-timeout"),
            ("/tunnel_idle", request("/tunnel_idle", UPGRADE), "tunnel-idle")]:
        with lowered.client() as client:
            client.sock.sendall(data)
            assert reason(lowered, path) == word


@tcp_only
def test_shorter_waits_apply_to_their_own_http2_streams(lowered):
    lowered.origin.answers["/client_write/stream"] = plain("body")
    with H2(lowered.at, window=0) as client:
        other = client.ask("/")
        assert client.result(client.ask("/client_write/stream")).reset is not None
        upload = client.ask("/client_body/stream", "POST", end=False)
        client.until(lambda: client.streams[upload].status)
        assert client.streams[upload].status == 408
        client.say(window_update(other, 1000))
        assert client.result(other).ended


@pytest.mark.parametrize("transport", ["h3"], indirect=True)
def test_shorter_waits_apply_to_their_own_http3_streams(lowered):
    lowered.origin.answers.update(dict.fromkeys(["/other", "/client_write/stream"], plain(LARGE[:10_000])))
    with H3(lowered.bridge.target, window=2000) as client:
        other = client.ask("/other")
        assert client.result(client.ask("/client_write/stream")).reset is not None
        assert client.result(client.ask("/client_body/stream", "POST", end=False)).status == 408
        client.credit(other, 10_000)
        assert client.result(other).ended


def open_windows(client: H2) -> H2:
    client.say(window_update(0, 1 << 30))
    return client


@tcp_only
def test_an_http2_client_that_stops_reading_its_socket(lowered, raised):
    for edge in (lowered, raised):
        edge.origin.answers["/client_write/socket"] = plain(LARGE[:8 << 20])
    with open_windows(H2(lowered.at, window=1 << 30, receive_buffer=4096)) as client:
        client.ask("/client_write/socket")
        assert reason(lowered, "/client_write/socket") == "client-write-timeout"
    with open_windows(H2(raised.at, window=1 << 30)) as client:
        stream = client.ask("/client_write/socket")
        pause(PAUSE_S)
        assert client.result(stream).ended


@pytest.mark.parametrize("path, at", [("/first_byte", 0), ("/cached", 0), ("/inherits", 0), ("/read", -1)])
def test_a_longer_wait_for_the_origin(raised, path, at):
    raised.origin.answers[path] = pausing(plain("late")[:at], plain("late")[at:])
    assert get(raised, path).endswith(b"late")


def test_a_route_overrides_its_service(raised):
    raised.origin.answers["/overrides"] = silent_after(b"")
    assert get(raised, "/overrides").startswith(b"HTTP/1.1 504 ")


@tcp_only
def test_longer_waits_for_the_client_last_for_one_request(raised):
    raised.origin.answers["/tunnel_idle"] = pausing(SWITCH, b"late")
    with raised.client() as client, raised.client() as tunnel, H2(raised.at) as h2:
        client.sock.sendall(request("/client_body", b"Content-Length: 1", method="POST"))
        stream = h2.ask("/client_body", "POST", ("content-length", "1"), end=False)
        tunnel.sock.sendall(request("/tunnel_idle", UPGRADE))
        tunnel.until(b"late")
        h2.data(stream, b"x", end=True)
        assert h2.result(stream).status == 200
        client.sock.sendall(b"x")
        assert b" 200 " in client.until(b"path=/client_body\n")
        client.sock.sendall(request("/read/next", b"Content-Length: 1", method="POST"))
        assert rest(client).startswith(b"HTTP/1.1 408 ")


@tcp_only
def test_the_read_timeout_does_not_end_a_tunnel_to_an_http2_origin(raised):
    with raised.client() as tunnel:
        tunnel.sock.sendall(request("/h2/tunnel_idle", UPGRADE))
        conn, stream = until(lambda: [(conn, number) for conn in raised.h2.conns
                                      for number, stream in list(conn.streams.items()) if stream.heads],
                             "the origin has the request")[0]
        conn.say(conn.head_of(stream, (":status", "200")))
        assert b" 101 " in tunnel.until(b"\r\n\r\n")
        pause(PAUSE_S)
        conn.data(stream, b"late")
        assert tunnel.exactly(4) == b"late"


def test_rescue_waits_as_long_as_the_route(tmp_path):
    cluster = Rescuing(tmp_path, {"eu-west": 1, "us-east": 1})
    for edge in cluster.edges.values():
        edge.config["pools"][0].update(connect_timeout="500ms", first_byte_timeout="100ms", queue={"timeout": "10ms"})
        edge.config["services"][0]["routes"][0]["timeouts"] = {"first_byte": LONG}

    def late(_, peer):
        pause(3.5)  # beyond the pool's timeouts and the 2 s that rescue adds
        peer.sock.sendall(plain("late"))
    cluster.origins["us-east-origin-1"].answers["/late"] = late
    try:
        cluster.start().knows(EU, "us-east")
        for name, origin in cluster.origins.items():
            if name.startswith("eu-west"):
                origin.stop()
        assert cluster.ask("/late").body == b"late"
    finally:
        cluster.stop()


def test_check(lowered, tmp_path):
    config = copy.deepcopy(lowered.program.config)
    routes = config["services"][0]["routes"]
    routes.append({"path": {"prefix": "/fixed"}, "respond": {"status": 204}, "timeouts": {"read": "1s", "total": "1s"}})
    (tmp_path / "edge.yaml").write_text(yaml.safe_dump(config))
    assert run_tool("meridian-edge", "--check", tmp_path / "edge.yaml").count("this timeout has no effect") == 1
    routes[-1]["timeouts"] = {"connect": "11m"}
    (tmp_path / "edge.yaml").write_text(yaml.safe_dump(config))
    assert "11m" in run_tool("meridian-edge", "--check", tmp_path / "edge.yaml", status=78)
