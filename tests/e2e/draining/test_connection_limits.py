# SPDX-License-Identifier: Apache-2.0
"""A listener's maximum connection age and request count close connections without failing a request."""
import http.client
import threading

import pytest

from cluster import WWW
from h2_wire import H2
from http3 import H3
from one_edge import OneEdge
from quic_edge import QuicEdge
from wait import until


def start(edge: OneEdge, **limits: object) -> OneEdge:
    for listener in edge.program.config["listeners"]:
        listener.update(limits)
    edge.program.write_config()
    return edge.start()


def retired(edge: OneEdge, cause: str) -> float:
    return edge.metric(f'meridian_edge_connections_retired_total{{cause="{cause}"}}')


def is_last(conn: http.client.HTTPConnection) -> bool:
    conn.request("GET", "/", headers={"Host": WWW})
    response = conn.getresponse()
    assert response.status == 200 and response.read()
    return response.getheader("Connection") == "close"


def test_http1_closes_after_a_jittered_number_of_requests(tmp_path):
    edge = OneEdge(tmp_path)
    try:
        start(edge, max_connection_requests=20)
        conn = http.client.HTTPConnection(edge.at, timeout=30)
        counts = {next(n for n in range(1, 99) if is_last(conn)) for _ in range(20)}
        assert len(counts) > 1 and counts <= {18, 19, 20}
        assert retired(edge, "requests") == 20
    finally:
        edge.stop()


def test_http1_closes_at_its_age(tmp_path):
    edge = OneEdge(tmp_path)
    try:
        start(edge, max_connection_age="1s")
        conn = http.client.HTTPConnection(edge.at, timeout=30)
        until(lambda: is_last(conn), "a response closes the connection")
        assert retired(edge, "age") == 1
    finally:
        edge.stop()


@pytest.mark.parametrize("version", [2, 3])
@pytest.mark.parametrize("limit", [{"max_connection_age": "2s"}, {"max_connection_requests": 1}], ids=["age", "requests"])
def test_a_long_stream_gets_goaway_and_finishes(tmp_path, version, limit):
    edge, release = (QuicEdge if version == 3 else OneEdge)(tmp_path), threading.Event()

    def slow(_seen, peer):
        peer.sock.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\na")
        release.wait(60)
        peer.sock.sendall(b"b")

    edge.origin.answers["/slow"] = slow
    try:
        start(edge, **limit)
        with H3(edge.quic) if version == 3 else H2(edge.at) as client:
            stream = client.ask("/slow")
            client.until(lambda: len(client.goaway) == 2)
            release.set()
            assert client.result(stream).body == b"ab"
        assert retired(edge, "age") + retired(edge, "requests") == 1
    finally:
        release.set()
        edge.stop()


@pytest.mark.parametrize("version", [2, 3])
def test_concurrent_uploads_finish_after_goaway(tmp_path, version):
    edge = (QuicEdge if version == 3 else OneEdge)(tmp_path)
    try:
        start(edge, max_connection_requests=4)
        with H3(edge.quic) if version == 3 else H2(edge.at) as client:
            streams = [client.ask("/", "POST", ("content-length", "2"), end=False) for _ in range(4)]
            for stream in streams:
                client.data(stream, b"a")
            client.until(lambda: len(client.goaway) == 2)
            for stream in streams:
                client.data(stream, b"b", end=True)
            assert [client.result(stream).status for stream in streams] == [200] * 4
    finally:
        edge.stop()


def test_no_limit_by_default_and_a_reload_reaches_open_connections(tmp_path):
    edge = OneEdge(tmp_path)
    try:
        conn = http.client.HTTPConnection(edge.start().at, timeout=30)
        assert not any(is_last(conn) for _ in range(20))
        edge.program.config["listeners"][0]["max_connection_requests"] = 4
        edge.reload()
        until(lambda: is_last(conn), "a response closes the connection")
        assert not is_last(conn) and not is_last(conn)
        edge.reload()
        assert [is_last(conn), is_last(conn)] == [False, True]
    finally:
        edge.stop()
