# SPDX-License-Identifier: Apache-2.0
"""Copies of requests for another pool: whole, with their bodies, and without any harm to who asked, whatever the other
pool does with them."""
import threading

import pytest

from one_edge import HOST, OneEdge
from origin import Origin, plain
from ports import free_port
from wait import until


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    edge = OneEdge(tmp_path_factory.mktemp("mirror"))
    config = edge.program.config
    edge.shadow = Origin("shadow")
    config["pools"] += [{"name": "shadow", "origins": [{"address": edge.shadow.address}]},
                        {"name": "dead", "origins": [{"address": f"127.0.0.1:{free_port()}"}]}]
    proxy = {"pool": "app"}
    config["services"][0]["routes"] = [
        {"path": {"prefix": "/"}, "proxy": proxy},
        {"path": {"prefix": "/all/"}, "proxy": proxy, "mirror": {"pool": "shadow", "max_body": "100KiB"},
         "request_headers": {"set": {"X-Who": "$client_address"}}, "rewrite": {"prefix": "/new/"}},
        {"path": {"prefix": "/held/"}, "proxy": proxy | {"buffer_request": "1MiB"}, "mirror": {"pool": "shadow"}},
        {"path": {"prefix": "/some/"}, "proxy": proxy, "mirror": {"pool": "shadow", "percent": 25}},
        {"path": {"prefix": "/none/"}, "proxy": proxy, "mirror": {"pool": "shadow", "percent": 0}},
        {"path": {"prefix": "/dead/"}, "proxy": proxy, "mirror": {"pool": "dead"}},
    ]
    edge.program.write_config()
    yield edge.over(transport).start()
    edge.stop()
    edge.shadow.stop()


def ask(edge, path: str, body: bytes = b"") -> bytes:
    return edge.ask(b"POST %s HTTP/1.1\r\n%sConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (
        path.encode(), HOST, len(body), body))


def counted(edge) -> tuple[float, ...]:
    return tuple(edge.metric(f"meridian_edge_mirrored_{what}_total") for what in ("requests", "failures", "dropped"))


@pytest.mark.parametrize("route, seen", [("all", "new"), ("held", "held")])
@pytest.mark.parametrize("size", [0, 5, 60000])
def test_a_copy_is_what_the_origin_got(edge, route, seen, size):
    body = bytes(range(256)) * (size // 256 + 1)
    assert b"origin=eu-west-origin-1" in ask(edge, f"/{route}/{size}", body[:size])
    path = f"/{seen}/{size}"
    until(lambda: edge.shadow.requests(path), "the copy has come")
    copy, real = edge.shadow.requests(path)[0], edge.origin.requests(path)[0]
    assert copy.line == real.line and copy.body == real.body == body[:size]
    assert copy.header("X-Who") == real.header("X-Who") and copy.header("Host") == real.header("Host")


def test_a_body_in_pieces_is_copied_whole(edge):
    pieces = [b"a" * 10000, b"b", b"c" * 30000]
    with edge.client() as peer:
        peer.sock.sendall(b"POST /all/pieces HTTP/1.1\r\n" + HOST + b"Transfer-Encoding: chunked\r\n\r\n")
        for piece in pieces:
            peer.sock.sendall(b"%x\r\n%s\r\n" % (len(piece), piece))
        peer.sock.sendall(b"0\r\n\r\n")
        assert b" 200 " in peer.until(b"\r\n\r\n")
    until(lambda: edge.shadow.requests("/new/pieces"), "the copy has come")
    assert edge.shadow.requests("/new/pieces")[0].body == b"".join(pieces)


def test_what_is_too_large_is_not_copied(edge):
    before = counted(edge)
    assert b" 200 " in ask(edge, "/all/large", b"x" * (100 * 1024 + 1))
    until(lambda: counted(edge) == (before[0], before[1], before[2] + 1), "it is counted")
    assert not edge.shadow.requests("/new/large")


def test_a_share_of_the_requests_is_copied(edge):
    for _ in range(200):
        ask(edge, "/some/a")
        ask(edge, "/none/a")
    until(lambda: len(edge.shadow.requests("/some/a")) >= 20, "some have come")
    assert 20 <= len(edge.shadow.requests("/some/a")) <= 90 and not edge.shadow.requests("/none/a")


def test_nobody_waits_for_a_copy(edge):
    """The other pool takes the request and says nothing until the real ones have all been answered."""
    answered = threading.Event()

    def silent(seen, peer):
        answered.wait(30)
        peer.sock.sendall(plain("late"))
    edge.shadow.answers["/new/slow"] = silent
    for _ in range(20):
        assert b" 200 " in ask(edge, "/all/slow")
    assert not answered.is_set()
    answered.set()


def test_a_pool_that_is_down_harms_nobody(edge):
    before = counted(edge)
    for _ in range(5):
        assert b"origin=eu-west-origin-1" in ask(edge, "/dead/a", b"body")
    until(lambda: counted(edge)[1] >= before[1] + 5, "the failures are counted")


def test_a_client_that_leaves_takes_its_half_copy_along(edge):
    before = counted(edge)
    with edge.client() as peer:
        peer.sock.sendall(b"POST /all/half HTTP/1.1\r\n" + HOST + b"Content-Length: 10\r\n\r\nabc")
    until(lambda: counted(edge)[2] == before[2] + 1, "it is counted")
    assert not edge.shadow.requests("/new/half")
