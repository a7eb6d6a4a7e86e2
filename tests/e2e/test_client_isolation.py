# SPDX-License-Identifier: Apache-2.0
"""Paths outside the cache on which one client's bytes or headers could reach another client."""
import gzip

import pytest
from hyperframe.frame import SettingsFrame

from h2_origin import H2Origin
from h2_wire import H2, reset, window_update
from ntlm import Client
from one_edge import HOST, OneEdge
from origin import Origin, Peer, Seen, plain
from wait import until

BLOCK_BYTES = 16384  # of one read from an origin


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    def route(prefix: str, pool: str = "app", **more) -> dict:
        return {"path": {"prefix": prefix}, "proxy": {"pool": pool}} | more
    edge = OneEdge(tmp_path_factory.mktemp("isolation"), [
        route("/"), route("/single/", "single"), route("/h2", "h2"), route("/introduced", "introduced"),
        route("/compressed", compress={"encodings": ["gzip"]}),
        route("/mirrored", mirror={"pool": "other"}),
        route("/sticky", "sticky", cache={"store": "main"}),
        route("/guarded", guards=["login"], cache={"store": "main"}),
        {"path": {"prefix": "/echo"}, "respond": {"body": "$header_x_pad."}},
    ])
    edge.other, edge.h2, edge.introduced = Origin("other"), H2Origin(), IntroducedOrigin("introduced")
    app = {"address": edge.origin.address}
    config = edge.program.config
    config["pools"] += [
        {"name": "single", "origins": [app | {"max_connections": 1}], "queue": {"max": 10, "timeout": "30s"}},
        {"name": "sticky", "origins": [app], "sticky": {"cookie": "origin"}},
        {"name": "other", "origins": [{"address": edge.other.address}]},
        {"name": "h2", "protocol": "http2", "origins": [{"address": edge.h2.address}]},
        {"name": "introduced", "proxy_protocol": "v1", "origins": [{"address": edge.introduced.address}]}]
    config["stores"] = [{"name": "main", "memory": "16MiB"}]
    config["guards"] = [{"name": "login", "forward_auth": {"pool": "other", "path": "/verify"}}]
    edge.program.write_config()
    yield edge.start()
    edge.stop()
    for origin in (edge.other, edge.h2, edge.introduced):
        origin.stop()


class IntroducedOrigin(Origin):
    """Answers every request with the client port from the PROXY header of its connection."""

    def _serve_one(self, peer: Peer) -> bool:
        port = peer.until(b"\r\n").split()[4]
        while peer.until(b"\r\n\r\n"):
            peer.sock.sendall(plain(port))
        return False


def get(edge, path: str, *fields: tuple[str, str]):
    with Client(edge.at) as client:
        return client.get(path, *fields)


def response_of_size(size: int) -> bytes:
    return next(response for n in range(size - 60, size) if len(response := plain("x" * n)) == size)


@pytest.mark.parametrize("response", [plain("short"), response_of_size(BLOCK_BYTES), b"HTTP/1.1 204 No Content\r\n\r\n"],
                         ids=["short", "ends with a read", "no body"])
def test_surplus_bytes_of_an_origin_do_not_answer_the_next_client(edge, response):
    """The next request waits in the queue, so it takes the connection at once."""
    held = []
    edge.origin.answers["/single/surplus"] = lambda seen, peer: held.append(peer)
    with Client(edge.at) as alice, Client(edge.at) as bob:
        alice.send("/single/surplus")
        until(lambda: held, "the first request has arrived")
        bob.send("/single/next")
        until(lambda: edge.metric("meridian_edge_queue_waiting") == 1, "the second request waits")
        held[0].sock.sendall(response + plain("secret of alice"))
        assert bob.conn.getresponse().read().endswith(b"path=/single/next\n")


def test_an_unfinished_upload_is_not_completed_by_the_next_request(edge):
    swallowed = []

    def answer_early(seen: Seen, peer: Peer) -> None:
        peer.sock.sendall(plain("early"))
        try:
            peer.exactly(50)
        finally:
            swallowed.append(peer.left)
    edge.origin.answers["/single/upload"] = answer_early
    with edge.client() as alice:
        alice.sock.sendall(b"POST /single/upload HTTP/1.1\r\n" + HOST + b"Content-Length: 50\r\n\r\npart")
        alice.until(b"early")
        assert get(edge, "/single/next", ("Cookie", "bob")).text.endswith("path=/single/next\n")
    assert until(lambda: swallowed, "the upload has ended")[0] in (b"", b"part")


def test_the_response_after_early_hints_does_not_reach_the_next_client(edge):
    held = []

    def hint(seen: Seen, peer: Peer) -> None:
        held.append(peer)
        peer.sock.sendall(b"HTTP/1.1 103 Early Hints\r\nLink: </alice>\r\n\r\n")
    edge.origin.answers["/single/hinted"] = hint
    with H2(edge.at) as alice:
        stream = alice.ask("/single/hinted")
        alice.until(lambda: alice.streams[stream].heads)
    until(lambda: held[0].sock.fileno() < 0, "the origin connection is closed, not pooled")
    assert get(edge, "/single/next").headers["Link"] is None


def test_a_proxy_header_names_the_client_of_each_request(edge):
    with Client(edge.at) as alice, Client(edge.at) as bob:
        for fields in ([], [("Authorization", "NTLM hello")], []):
            for client in (alice, bob):
                assert int(client.get("/introduced", *fields).text) == client.conn.sock.getsockname()[1]


def test_headers_stay_out_of_the_hpack_table_of_a_shared_connection(edge):
    for user in ("alice", "bob"):
        assert get(edge, "/h2", ("Cookie", user), ("X-Api-Key", user)).status == 200
    assert len(edge.h2.conns) == 1 and [head["x-api-key"] for head in edge.h2.heads] == ["alice", "bob"]
    assert not edge.h2.conns[0].decoder.header_table.dynamic_entries


def test_frames_of_a_reset_stream_do_not_show_the_next_request(edge):
    """The frames wait behind a full socket while the memory of their streams serves another client."""
    n_streams = 80
    with H2(edge.at, receive_buffer=4096) as reader, H2(edge.at) as alice:
        reader.say(SettingsFrame(0, settings={4: 1 << 20}), window_update(0, 1 << 24))
        before = edge.metric("meridian_edge_requests_total")
        streams = [reader.ask("/echo", "GET", ("x-pad", "r" * 3000)) for _ in range(n_streams)]
        until(lambda: edge.metric("meridian_edge_requests_total") == before + n_streams, "all have been read")
        assert edge.metric("meridian_edge_requests_open") > 0, "the socket is full"
        reader.say(*map(reset, streams))
        until(lambda: edge.metric("meridian_edge_requests_open") == 0, "all have been reset")
        for stream in [alice.ask("/echo", "GET", ("x-pad", "A" * 3000)) for _ in range(n_streams)]:
            assert alice.result(stream).status == 200
        reader.ping()
        assert set(b"".join(reader.streams[stream].body for stream in streams)) == set(b"r.")


def test_a_compressor_keeps_nothing_of_an_abandoned_response(edge):
    edge.origin.answers["/compressed/alice"] = b"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\n" \
        b"Content-Length: 99999\r\n\r\n" + b"secret of alice " * 500
    edge.origin.answers["/compressed/bob"] = plain(b"page of bob " * 500, Content_Type="text/plain")
    with H2(edge.at) as alice:
        stream = alice.ask("/compressed/alice", "GET", ("accept-encoding", "gzip"))
        alice.until(lambda: alice.streams[stream].body)
    until(lambda: edge.metric("meridian_edge_requests_open") == 0, "the first response is abandoned")
    with H2(edge.at) as bob:
        assert gzip.decompress(bob.get("/compressed/bob", "GET", ("accept-encoding", "gzip")).body) == b"page of bob " * 500


def test_the_response_to_a_mirrored_request_reaches_nobody(edge):
    held = []
    edge.other.answers["/mirrored"] = plain("from the mirror", Set_Cookie="mirror=1")
    edge.origin.answers["/mirrored"] = lambda seen, peer: held.append(peer)
    with Client(edge.at) as alice:
        alice.send("/mirrored")
        until(lambda: held and edge.other.requests("/mirrored"), "both have the request")
        held[0].sock.sendall(plain("from the origin"))
        response = alice.conn.getresponse()
        assert response.read() == b"from the origin" and response.headers["Set-Cookie"] is None


def test_a_sticky_cookie_is_not_stored_with_a_response(edge):
    edge.origin.answers["/sticky"] = plain("page", Cache_Control="max-age=600")
    get(edge, "/sticky")
    assert get(edge, "/sticky").headers["Set-Cookie"] is None
    assert len(edge.origin.requests("/sticky")) == 1


def test_a_cookie_of_the_auth_service_is_not_stored_with_a_response(edge):
    edge.other.answers["/verify"] = lambda seen, peer: peer.sock.sendall(plain("", Set_Cookie=f"of={seen.header('X-Name')}"))
    edge.origin.answers["/guarded"] = plain("page", Cache_Control="max-age=600")
    for user in ("alice", "bob"):
        assert get(edge, "/guarded", ("X-Name", user)).headers.get_all("Set-Cookie") == [f"of={user}"]
    assert len(edge.origin.requests("/guarded")) == 1
