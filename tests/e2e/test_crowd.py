# SPDX-License-Identifier: Apache-2.0
"""Who holds many connections does not keep others out: limits for a client and for all, and what makes room when
places or descriptors run out."""
import contextlib
import socket

import pytest

from cluster import WWW
from load import reach
from one_edge import OneEdge
from wait import until

GREEDY, GOOD, OTHER = "127.0.0.66", "127.0.0.7", "127.0.0.8"
GET = b"GET / HTTP/1.1\r\nHost: " + WWW.encode() + b"\r\n\r\n"
ROUTES = [{"path": {"prefix": "/"}, "respond": {"status": 200, "body": "here\n"}},
          {"path": {"prefix": "/app"}, "proxy": {"pool": "app"}}]


class Visitor:
    """A client's connection, from an address of its own."""

    def __init__(self, edge: OneEdge, source: str):
        self.sock = socket.create_connection(reach(edge.at), 20, (source, 0))

    def ask(self, request: bytes = GET) -> bool:
        """Is there an answer? On a connection that was closed there is none."""
        answer = b""
        with contextlib.suppress(ConnectionError):
            self.sock.sendall(request)
            while not answer.endswith(b"here\n"):
                piece = self.sock.recv(4096)
                if not piece:
                    return False
                answer += piece
        return answer.startswith(b"HTTP/1.1 200 ")


@pytest.fixture
def visit():
    with contextlib.ExitStack() as stack:
        def enter(edge: OneEdge, source: str) -> Visitor:
            visitor = Visitor(edge, source)
            stack.enter_context(visitor.sock)
            return visitor
        yield enter


@contextlib.contextmanager
def serving(folder, descriptors: int = 0, **limits):
    edge = OneEdge(folder, routes=ROUTES, limits=limits)
    if descriptors:
        edge.program.prefix = ["prlimit", f"--nofile={descriptors}:{descriptors}"]
    try:
        yield edge.start()
    finally:
        edge.stop()


def test_a_client_has_so_many_connections_and_others_have_theirs(tmp_path, visit):
    with serving(tmp_path, client_connections=3) as edge:
        own = [visit(edge, GREEDY) for _ in range(3)]
        assert all(visitor.ask() for visitor in own)
        assert not visit(edge, GREEDY).ask(), "a fourth is closed"
        assert edge.metric("meridian_edge_connections_over_total") == 1
        assert visit(edge, GOOD).ask()
        own.pop().sock.close()
        until(lambda: visit(edge, GREEDY).ask(), "whose connection has ended has its place again")


def test_a_client_may_be_a_whole_network(tmp_path, visit):
    with serving(tmp_path, client_connections=1, client_v4_bits=26) as edge:
        held = visit(edge, GREEDY)
        assert held.ask()
        assert not visit(edge, "127.0.0.67").ask()
        assert visit(edge, GOOD).ask()


def test_behind_a_proxy_a_client_is_who_it_says(tmp_path, visit):
    with serving(tmp_path, client_connections=1) as edge:
        edge.program.config["listeners"][0]["proxy_protocol"] = {"trusted": [f"{GREEDY}/32"]}
        edge.reload()
        one, other = (b"PROXY TCP4 192.0.2.%d 192.0.2.99 1000 80\r\n" % number + GET for number in (1, 2))
        held = visit(edge, GREEDY)
        assert held.ask(one)
        assert not visit(edge, GREEDY).ask(one)
        assert visit(edge, GREEDY).ask(other)


def test_idle_connections_make_room_and_of_those_who_have_most(tmp_path, visit):
    with serving(tmp_path, connections=40) as edge:
        good = visit(edge, GOOD)
        assert good.ask()
        idle = [visit(edge, GREEDY) for _ in range(39)]
        until(lambda: edge.metric("meridian_edge_connections_open") == 40, "all places are taken")
        new = [visit(edge, OTHER) for _ in range(10)]
        assert all(visitor.ask() for visitor in new)
        assert good.ask(), "who has one connection keeps it"
        assert edge.metric('meridian_edge_ended_total{reason="client-crowded"}') == 10
        assert edge.metric("meridian_edge_connections_refused_total") == 0
        assert edge.metric("meridian_edge_connections_open") == 40
        assert sum(visitor.ask() for visitor in idle) == 29


def test_connections_at_work_are_not_closed_for_new_ones(tmp_path, visit):
    with serving(tmp_path, connections=5) as edge:
        edge.origin.answers["/app"] = lambda seen, peer: peer.sock.recv(1)  # it says nothing
        for _ in range(5):
            visit(edge, GREEDY).sock.sendall(GET.replace(b"/", b"/app", 1))
        until(lambda: edge.metric("meridian_edge_requests_open") == 5, "all are at work")
        assert not visit(edge, GOOD).ask()
        assert edge.metric("meridian_edge_connections_refused_total") == 1
        assert edge.metric("meridian_edge_requests_open") == 5
        assert edge.program.says("listener.full")


def test_when_descriptors_run_out_origins_and_the_admin_port_have_some(tmp_path, visit):
    """Idle ones go, of the client that has most; who is served is served to the end."""
    with serving(tmp_path, descriptors=400) as edge:
        good = visit(edge, GOOD)
        assert good.ask()
        for _ in range(500):
            visit(edge, GREEDY)
        assert good.ask()
        assert visit(edge, OTHER).ask()
        edge.origin.answers["/app"] = b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhere\n"
        assert visit(edge, OTHER).ask(GET.replace(b"/", b"/app", 1)), "there is a descriptor for its origin"
        assert edge.metric('meridian_edge_ended_total{reason="client-crowded"}') > 100
        assert not edge.program.says("listener.cannot-accept")
