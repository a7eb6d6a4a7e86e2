# SPDX-License-Identifier: Apache-2.0
"""Origins that break HTTP: what is refused, what `accept_invalid_responses` serves, and what the log says."""
import pytest

from h2_origin import H2Origin
from large_headers import http1
from one_edge import OneEdge
from wait import until

OK, LENGTH, CHUNKED = b"HTTP/1.1 200 OK\r\n", b"Content-Length: 2\r\n", b"Transfer-Encoding: chunked\r\n"
CHUNKS = b"\r\n2\r\nok\r\n0\r\n\r\n"
TOLERATED = {
    "ends in LF instead": b"HTTP/1.1 200 OK\nContent-Length: 2\n\nok",
    "empty line precedes": b"\r\n" + OK + LENGTH + b"\r\nok",
    "folded over": OK + b"X-A: a\r\n b\r\n" + LENGTH + b"\r\nok",
    "repeated with the same": OK + LENGTH * 2 + b"\r\nok",
    "HTTP/1.0 response has": b"HTTP/1.0 200 OK\r\n" + CHUNKED + CHUNKS,
    "chunk size is padded": OK + CHUNKED + b"\r\n2  \r\nok\r\n0\r\n\r\n",
    "chunked body ends in LF": OK + CHUNKED + b"\r\n2\nok\n0\n\n",
}
REFUSED = {
    "both Content-Length and": OK + LENGTH + CHUNKED + CHUNKS,
    "has several values": OK + LENGTH + b"Content-Length: 3\r\n\r\nok",
    "not a single `chunked`": OK + b"Transfer-Encoding: gzip\r\n\r\nok",
    "name contains a space": OK + b"Content-Length : 2\r\n\r\nok",
    "does not start with an HTTP/1": b"SSH-2.0-OpenSSH\r\n",
    "chunk extension": OK + CHUNKED + b"\r\n2;a\nok\r\n0\r\n\r\n",
    "was not requested": b"HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n",
}


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    names = ("strict", "lenient", "h2", "no-h2")
    edge = OneEdge(tmp_path_factory.mktemp("invalid"), [{"path": {"prefix": "/"}, "proxy": {"pool": "app"}}] + [
        {"path": {"prefix": f"/{name}/"}, "proxy": {"pool": name}} for name in names])
    edge.h2, origins = H2Origin(), [{"address": edge.origin.address}]
    edge.program.config["pools"] += [
        {"name": "strict", "origins": origins},
        {"name": "lenient", "origins": origins, "accept_invalid_responses": True},
        {"name": "h2", "protocol": "http2", "origins": [{"address": edge.h2.address}]},
        {"name": "no-h2", "protocol": "http2", "origins": origins}]
    edge.program.write_config()
    yield edge.start()
    edge.stop()
    edge.h2.stop()


def is_served(edge: OneEdge, pool: str, answer: bytes) -> bool:
    edge.origin.answers[f"/{pool}/"] = answer
    try:
        got = http1(edge.at, f"/{pool}/", [])
    except (EOFError, ConnectionResetError):
        return False
    assert got.status == 502 or (got.status, got.body) == (200, b"ok")
    return got.status == 200


def entry(edge: OneEdge, pool: str, text: str) -> str:
    def find():
        return [line for line in edge.program.log().splitlines()
                if "origin.malformed" in line and f"pool={pool} " in line and text in line]
    until(find, f"the log has {text} for {pool}")
    return find()[0]


@pytest.mark.parametrize("fault", TOLERATED)
def test_a_harmless_fault_is_served_only_with_the_option(edge, fault):
    assert not is_served(edge, "strict", TOLERATED[fault])
    assert "accept_invalid_responses" in entry(edge, "strict", fault)
    assert is_served(edge, "lenient", TOLERATED[fault])
    assert "accepted=true" in entry(edge, "lenient", fault)


@pytest.mark.parametrize("pool", ["strict", "lenient"])
@pytest.mark.parametrize("fault", REFUSED)
def test_an_ambiguous_response_is_always_refused(edge, fault, pool):
    assert not is_served(edge, pool, REFUSED[fault])
    assert "accept_invalid_responses" not in entry(edge, pool, fault)


@pytest.mark.parametrize("answer", [TOLERATED["ends in LF instead"], TOLERATED["chunk size is padded"]])
def test_only_a_valid_response_lets_the_connection_be_reused(edge, answer):
    valid = OK + LENGTH + b"\r\nok"
    assert is_served(edge, "lenient", valid)
    before = edge.origin.connections
    assert is_served(edge, "lenient", answer) and edge.origin.connections == before
    assert is_served(edge, "lenient", valid) and edge.origin.connections == before + 1


def test_the_log_names_the_line_and_the_header_but_not_its_value(edge):
    assert not is_served(edge, "strict", OK + LENGTH + b"Set-Cookie: secret\x01\r\n\r\nok")
    line = entry(edge, "strict", "control character; fix")
    assert "line=3 header=Set-Cookie" in line and f"origin={edge.origin.address}" in line
    assert "secret" not in edge.program.log()


@pytest.mark.parametrize("fields, text", [
    ([(":status", "200"), ("connection", "close")], "header=connection"),
    ([(":status", "200"), ("X-Upper", "a")], "header=X-Upper"),
    ([(":status", "999")], "header=:status"),
    ([(":status", "200"), ("content-length", "5")], "does not match Content-Length")])
def test_an_invalid_http2_response_is_named(edge, fields, text):
    edge.h2.answers["/h2/"] = lambda served, stream: served.say(served.head_of(stream, *fields, end=True))
    assert http1(edge.at, "/h2/", []).status == 502
    entry(edge, "h2", text)


def test_an_http1_origin_in_an_http2_pool_is_named(edge):
    edge.origin.answers["*"] = lambda seen, peer: (peer.sock.sendall(b"HTTP/1.1 400 Bad\r\n\r\n"), peer.until(b"never"))
    assert http1(edge.at, "/no-h2/", []).status == 502
    entry(edge, "no-h2", "did not start with an HTTP/2 SETTINGS")
