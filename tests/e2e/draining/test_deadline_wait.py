# SPDX-License-Identifier: Apache-2.0
"""`drain --deadline` ends streams, `--wait` returns when the traffic has left, and `status` shows what still arrives."""
import contextlib
import json
import re
import select
import signal
import socket
import struct
import threading
import time

import pytest

from clients import admin_get
from cluster import WWW, Cluster
from grpc_play import Server as GrpcServer, install
from h2_wire import H2
from one_edge import HOST, OneEdge
from operator_keys import OperatorKey
from origin import Peer
from ports import free_port
from program import run_tool
from tcp_site import Server, echo
from wait import until
from websocket_key import KEY, accept_for

EDGE, GTM, OTHER = "eu-west-1", "gtm-1", "other.meridian.example"
TARGETS = {"region": ("region", "eu-west", "--ramp", "0s"), "edge": ("edge", EDGE),
           "service": ("service", "web", "--region", "eu-west", "--ramp", "0s")}


def answers_then_waits(head: bytes):
    def answer(_seen, peer):
        peer.sock.sendall(head)
        peer.until(b"the end")
    return answer


class Site(Cluster):
    def __init__(self, folder, n_edges: int = 1, ttl: str = "2s"):
        super().__init__(folder)
        self.add_region("eu-west", n_edges)
        self.add_region("us-east", 1)
        self.add_gtm(GTM).config["dns"]["zones"][0]["steer"][0]["ttl"] = ttl
        self.gtms[GTM].config["steering"]["spillover"] = {"period": "10m"}  # a deadline must not wait for it
        self.echo, self.tcp_port = Server(echo), free_port()
        for name, edge in self.edges.items():
            edge.config["pools"].append({"name": "echo", "origins": [{"address": self.echo.address}]})
            edge.config["listeners"].append({"name": "tcp", "address": f"{self.address[name]}:{self.tcp_port}", "tcp": {"pool": "echo"}})
            edge.config["services"].append({**edge.config["services"][0], "name": "other", "hosts": [OTHER]})
        for program in self.programs:
            program.write_config()
        for origin in self.origins.values():
            origin.answers["/events"] = answers_then_waits(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n")
            origin.answers["/socket"] = answers_then_waits(
                b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
                b"Sec-WebSocket-Accept: " + accept_for(KEY) + b"\r\n\r\nhi")

    def open(self, kind: str, host: str = WWW, edge: str = EDGE) -> socket.socket:
        head = b"HTTP/1.1\r\nHost: %s\r\n" % host.encode()
        request, reply = {
            "tcp": (b"hi", b"hi"),
            "idle": (b"GET / " + head + b"\r\n", b"origin-1\n"),
            "stream": (b"GET /events " + head + b"\r\n", b"hi\r\n"),
            "websocket": (b"GET /socket " + head + b"Connection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                          b"Sec-WebSocket-Key: " + KEY + b"\r\n\r\n", b"\r\n\r\nhi")}[kind]
        sock = socket.create_connection((self.address[edge], self.tcp_port if kind == "tcp" else self.ports.http), timeout=30)
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # a half-closed stream would stay open
        self.stack.enter_context(sock).sendall(request)
        Peer(sock).until(reply)
        return sock

    def drain(self, what: str, *words: object, status: int = 0) -> str:
        return run_tool("meridianctl", "drain", *TARGETS[what], *words, "--admin", f"unix:{self.folder / GTM / 'admin.sock'}",
                        status=status, deadline_s=120)

    def undrain(self, what: str) -> None:
        self.ctl(GTM, "undrain", *TARGETS[what])

    @contextlib.contextmanager
    def busy_client(self):
        stop = threading.Event()

        def run():
            while not stop.wait(0.1):
                self.open("idle").close()

        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()


def has_ended(sock: socket.socket, within_s: float = 0) -> bool:
    return bool(select.select([sock], [], [], within_s)[0])


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("draining"))
    try:
        yield site.start().settle()
        assert site.edges[EDGE].stop() == 0
    finally:
        site.stop()
        site.echo.stop()


@pytest.fixture
def site(started):
    with contextlib.ExitStack() as started.stack:
        yield started
    started.undrain("region")
    started.undrain("edge")


@pytest.mark.parametrize("what", TARGETS)
def test_the_deadline_ends_streams_and_wait_returns(site, what):
    streams = [site.open("stream"), site.open("websocket")]
    others, idle = [site.open("stream", OTHER), site.open("tcp")], site.open("idle")
    out = site.drain(what, "--deadline", "2s", "--wait", "--timeout", "90s")
    assert "requests/s" in out and out.endswith("the traffic has left\n")
    assert all(map(has_ended, streams)) and not has_ended(idle)
    assert [has_ended(sock) for sock in others] == [what != "service"] * 2
    assert "deadline passed" in site.ctl(GTM, "drain", "list", "--region", "eu-west")


def test_an_undrain_or_the_end_of_the_drain_cancels_the_deadline(site):
    stream = site.open("websocket")
    for what in "region", "edge":
        site.drain(what, "--deadline", "5s")
        site.undrain(what)
    assert "before its --deadline" in site.drain("edge", "--deadline", "5s", "--for", "2s", status=64)
    site.drain("region")
    assert not has_ended(stream, 9)


def test_the_deadline_survives_a_restart_of_the_gtm(site):
    stream = site.open("stream")
    site.drain("region", "--deadline", "4s")
    assert site.gtms[GTM].stop() == 0
    site.gtms[GTM].start()
    assert has_ended(stream, 60)
    until(lambda: site.sees_all(GTM), "the GTM is back")


def test_an_edges_deadline_survives_its_restart(site):
    site.drain("edge", "--deadline", "1s")
    assert site.edges[EDGE].stop() == 0
    site.edges[EDGE].start()
    assert has_ended(until(lambda: site.open("tcp"), "the edge serves"), 60)
    until(lambda: site.sees_all(GTM), "the edge is back")


def test_an_edge_that_sees_only_its_region(tmp_path):
    site = Site(tmp_path, 6, ttl="1h")
    with contextlib.ExitStack() as site.stack:
        site.stack.callback(site.echo.stop)
        site.stack.callback(site.stop)
        local, = site.start().local_edges("eu-west")
        stream, elsewhere = site.open("stream", edge=local), site.open("stream", edge="us-east-1")
        until(lambda: re.search("expire in (1h|59m)", site.ctl(local, "drain", "edge", "--wait", "--timeout", "2s", status=1)),
              "the wait at the edge's own socket knows the TTL", 90)
        site.ctl(local, "undrain", "edge")
        assert f"{local}: 0 requests/s, 1 open" in site.drain("region", "--wait", "--timeout", "1s", status=1)
        site.drain("region", "--deadline", "1s")
        assert has_ended(stream, 60) and not has_ended(elsewhere)


def test_wait_does_not_return_while_dns_fails_open(site):
    site.ctl(GTM, "drain", "edge", "us-east-1")
    try:
        for what in "edge", "region":
            until(lambda: f"the time limit is reached, and DNS fails open for {WWW}"
                  in site.drain(what, "--wait", "--timeout", "2s", status=1), "the wait names the cause")
    finally:
        site.undrain("edge"), site.undrain("region")
        site.ctl(GTM, "undrain", "edge", "us-east-1")


def test_wait_sees_fail_open_beside_an_edge_of_other_services(tmp_path):
    site = Site(tmp_path, n_edges=2)
    del site.edges["eu-west-2"].config["services"][0]
    site.edges["eu-west-2"].write_config()
    site.gtms[GTM].config["dns"]["zones"][0]["steer"][0]["regions"] = ["eu-west"]
    site.gtms[GTM].write_config()
    try:
        site.start()
        until(lambda: len(site.status(GTM)["view"]["members"]) == 4, "all members have joined")
        until(lambda: f"DNS fails open for {WWW}" in site.drain("edge", "--wait", "--timeout", "2s", status=1),
              "the wait names the cause")
    finally:
        site.stop()
        site.echo.stop()


@pytest.mark.parametrize("what", ["region", "edge"])
def test_the_time_limit_and_status_name_the_remaining_traffic(site, what):
    site.open("websocket"), site.open("tcp")
    with site.busy_client():
        out = site.drain(what, "--wait", "--timeout", "2s", status=1)
        assert f"websocket from 127.0.0.1 to {WWW}" in out and "tcp from 127.0.0.1" in out
        assert "client 127.0.0.1: " in out and f"host {WWW}: " in out
        until(lambda: "traffic still arriving: " in site.ctl(GTM, "status"), "status shows the traffic")


def test_json_with_a_key_that_may_not_see_clients(site):
    site.open("stream")
    key = OperatorKey(site.keys, "traffic", scopes="traffic").path
    out = site.ctl("us-east-1", "drain", *TARGETS["region"], "--wait", "--timeout", "1s", "--json", "--operator-key", key, status=1)
    result = json.loads(out.splitlines()[0])
    assert result["overrides"] and not result["wait"]["done"] and result["wait"]["edges"][EDGE]["open"] == 1
    assert "from 127.0.0.1" not in out and "clients" not in result["wait"]["edges"][EDGE]
    with pytest.raises(AssertionError, match=" 403 "):
        admin_get(site.admin(GTM), f"/drain?traffic=clients&at={EDGE}")


def test_a_quiet_region_is_waited_for_until_the_ramp_and_the_ttl_are_over(site):
    began = time.monotonic()
    out = site.drain("region", "--ramp", "6s", "--wait")
    assert "DNS still sends" in out and time.monotonic() - began >= 6 + 2


def test_wait_fails_when_the_drain_ends(site):
    site.open("stream")
    assert "the drain ended" in site.drain("region", "--for", "1s", "--wait", status=1)


def test_a_partial_drain_is_refused(site):
    for words in ("--wait",), ("--deadline", "5m"):
        assert "remove --share" in site.drain("region", "--share", 50, *words, status=64)
    assert "no overrides" in site.override(GTM)


def test_a_hung_edge_is_named(site):
    site.edges[EDGE].signal(signal.SIGSTOP)
    try:
        assert f"{EDGE} does not answer" in site.drain("region", "--wait", "--timeout", "1s", status=1)
    finally:
        site.edges[EDGE].signal(signal.SIGCONT)
    until(lambda: site.sees_all(GTM), "the edge is back", 90)


def test_a_grpc_stream_ends_with_goaway_and_unavailable(tmp_path):
    server = GrpcServer(install(), "serve")
    edge = OneEdge(tmp_path)
    edge.program.config["pools"].append({"name": "grpc", "protocol": "http2", "origins": [{"address": server.address}]})
    edge.program.config["services"][0]["routes"].append({"path": {"prefix": "/meridian.Play/"}, "proxy": {"pool": "grpc"}})
    edge.program.write_config()
    edge.origin.answers["/poll"] = answers_then_waits(b"")
    try:
        with H2(edge.start().at) as client, edge.client() as poll:
            poll.sock.sendall(b"GET /poll HTTP/1.1\r\n" + HOST + b"\r\n")
            stream = client.ask("/meridian.Play/Hang", "POST", ("content-type", "application/grpc"), ("te", "trailers"), end=False)
            client.data(stream, b"\0\0\0\0\1x", end=True)
            client.until(lambda: stream in client.streams and client.streams[stream].body)
            edge.cluster.ctl(EDGE, "drain", "edge", "--deadline", "1s")
            assert client.result(stream).trailers["grpc-status"] == "14" and client.goaway
            assert b" 503 " in poll.until(b"\r\n\r\n")
        assert "drain-deadline" in edge.log_line("Hang")
    finally:
        edge.stop()
        server.stop()
