# SPDX-License-Identifier: Apache-2.0
"""Successors, reloads and stops while clients ask over HTTP/1.1 and HTTP/2, plain and over TLS: none of their
requests may fail. Beside test_life.py, which looks at a member of a cluster."""
import contextlib
import http.client
import json
import signal
import socket
import urllib.request

import pytest

from cache_origin import Pieces, head
from cluster import WWW, Cluster
from load import H2, Load, LoadH2, reach, tls_context
from one_edge import OneEdge
from origin import Origin, Peer, plain
from program import NotReady, Program, run_tool
from wait import until

REQUEST = b"GET /load HTTP/1.1\r\nHost: " + WWW.encode() + b"\r\n\r\n"
ASK_FOR_SOCKETS = b"MSCK\x01\x01"  # core/listen/sock_binary_upgrade.c


@pytest.fixture
def edge(tmp_path):
    edge = OneEdge(tmp_path, timeouts={"drain_notice": "1s", "drain": "20s"})
    edge.program.config["workers"] = 2
    edge.program.write_config()
    edge.origin.answers["/load"] = plain("loaded")
    edge.programs = [edge.program.start()]
    until(lambda: b" 200 " in edge.ask(b"GET / HTTP/1.0\r\nHost: " + WWW.encode() + b"\r\n\r\n"), "it serves")
    yield edge
    for program in edge.programs:
        program.shut_down()
    edge.stop()


class AllLoads:
    def __init__(self, edge, may_refuse=False):
        https, ca = edge.cluster.https("eu-west-1"), edge.cluster.authority.ca
        self.loads = {
            "plain": Load(edge.at, 2, may_refuse=may_refuse),
            "tls": Load(https, 2, tls_context(ca), may_refuse=may_refuse),
            "h2c": LoadH2(edge.at, 2, may_refuse=may_refuse),
            "h2": LoadH2(https, 2, tls_context(ca, "h2"), may_refuse=may_refuse),
        }

    def run(self, count=100):
        """Until each has had this many answers more."""
        before = {name: load.done for name, load in self.loads.items()}
        for name, load in self.loads.items():
            until(lambda: load.failed or load.done > before[name] + count, f"{name} is answered", 60)
            assert not load.failed, (name, load.failed)

    def end(self):
        ends = {name: load.end() for name, load in self.loads.items()}
        print({name: done for name, (done, _) in ends.items()})
        assert not any(failed for _, failed in ends.values()), {name: failed for name, (_, failed) in ends.items()}


def test_successors_take_over_again_and_again_without_a_failed_request(edge):
    loads = AllLoads(edge)
    try:
        loads.run()
        for _ in range(3):
            old = edge.programs[-1]
            edge.programs.append(Program("eu-west-1", "meridian-edge", old.config, edge.cluster.folder).start())
            loads.run()
            assert old.wait(60) == 0, old.log()[-3000:]
            loads.run()
    finally:
        loads.end()
    assert edge.programs[-1].stop() == 0


def test_a_successor_sends_nobody_to_an_origin_that_is_down(edge):
    sick, pool = Origin("sick"), edge.program.config["pools"][0]
    try:
        sick.answers["/health"] = plain("", "503 Service Unavailable")
        pool["origins"].append({"address": sick.address})
        pool["health_check"] = {"http": {"path": "/health"}, "interval": "200ms", "timeout": "60s"}
        edge.reload()
        until(lambda: edge.program.says("origin.down"), "it is down")
        sick.answers["/health"] = Pieces(head(Content_Length="0"))  # the successor's first check does not end
        edge.programs.append(Program("eu-west-1", "meridian-edge", edge.program.config, edge.cluster.folder).start())
        until(lambda: edge.program.says("to=DRAINING"), "the old one drains")
        for _ in range(8):
            assert edge.ask(REQUEST.replace(b"1.1", b"1.0")).endswith(b"loaded")
    finally:
        sick.stop()


@contextlib.contextmanager
def a_successor_begins(edge):
    """He has the sockets, and never comes to serve."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as heir:
        heir.connect(edge.program.config["process"]["upgrade_socket"])
        heir.send(ASK_FOR_SOCKETS)
        assert heir.recv(65536)
        yield


def test_no_drain_is_promised_that_a_successor_would_not_know(edge):
    with a_successor_begins(edge):
        assert "a binary upgrade is in progress" in edge.cluster.ctl("eu-west-1", "drain", "edge", status=1)
    until(lambda: edge.cluster.ctl("eu-west-1", "drain", "edge"), "it is taken when he has gone")


def test_who_stops_shuts_no_socket_that_a_successor_has_and_hands_over_none_that_he_shuts(edge):
    edge.origin.answers["/slow"] = slow = Pieces(head(Content_Length="4"), b"slow")
    edge.program.config["timeouts"].update(drain_notice="0s", drain="10m")
    edge.reload()
    with edge.client() as peer:
        peer.sock.sendall(REQUEST.replace(b"/load", b"/slow"))
        slow.let(1)
        peer.until(b"\r\n\r\n")
        with a_successor_begins(edge):
            edge.program.signal(signal.SIGTERM)
            until(lambda: edge.metric("meridian_edge_draining"), "it has heard the signal")
            assert edge.ask(REQUEST.replace(b"1.1", b"1.0")).endswith(b"loaded")
            assert not edge.program.says("to=DRAINING")
        until(lambda: edge.program.says("to=DRAINING"), "it goes on when he has gone")
        edge.programs.append(Program("eu-west-1", "meridian-edge", edge.program.config, edge.cluster.folder))
        with pytest.raises(NotReady, match="in use"):
            edge.programs[-1].start()
        slow.let(1)
    assert edge.program.wait(60) == 0


def test_a_changed_capacity_needs_no_restart(edge):
    config = edge.program.config
    config["node"]["capacity"] = {"requests_per_second": 7, "connections": 7, "cpu": 7}
    edge.program.write_config()
    assert "restart" not in run_tool("meridianctl", "config", "apply", "--admin", f"unix:{config['admin']['socket']}")


def test_an_address_that_is_not_there_yet_is_no_wrong_configuration(tmp_path):
    """A supervisor may treat 78 as final."""
    cluster = Cluster(tmp_path)
    try:
        cluster.add_region("eu-west", 1)
        for member in (cluster.edges["eu-west-1"], cluster.add_gtm("gtm-1")):
            member.config["cluster"]["listen"] = "203.0.113.10:7946"
            member.write_config()
            with pytest.raises(NotReady):
                member.start()
            assert member.process.returncode == 1 and member.says("listen.failed")
    finally:
        cluster.stop()


def test_the_operator_speaks_to_the_successor_alone(edge):
    slow = Pieces(head(Content_Length="4"), b"slow")
    edge.origin.answers["/slow"] = slow
    admin = edge.program.config["admin"]["listen"]
    kept = http.client.HTTPConnection(admin, timeout=20)
    kept.request("GET", "/healthz")
    kept.getresponse().read()
    with edge.client(timeout_s=20) as peer:
        peer.sock.sendall(REQUEST.replace(b"/load", b"/slow"))
        slow.let(1)
        peer.until(b"\r\n\r\n")
        config = dict(edge.program.config)
        config["pools"] = config["pools"] + [{"name": "news", "origins": [{"address": "127.0.0.1:1"}]}]
        edge.programs.append(Program("eu-west-1", "meridian-edge", config, edge.cluster.folder).start())
        until(lambda: "to=DRAINING" in edge.program.log(), "the old one drains")
        assert kept.sock.recv(1) == b"", "who spoke to the old one asks anew"
        for _ in range(20):
            with urllib.request.urlopen(f"http://{admin}/status", timeout=20) as answer:
                assert "news" in [pool["name"] for pool in json.load(answer)["pools"]]
        assert edge.program.alive()
        slow.let(1)
        assert peer.exactly(4) == b"slow"
    assert edge.program.wait(60) == 0


def test_a_successor_that_fails_to_start_leaves_the_old_one_serving(edge):
    loads = AllLoads(edge)
    try:
        loads.run()
        config = dict(edge.program.config, nonsense=1)
        broken = Program("eu-west-1", "meridian-edge", config, edge.cluster.folder)
        edge.programs.append(broken)
        with pytest.raises(NotReady):
            broken.start()
        assert broken.process.returncode == 78
        config.pop("nonsense")
        # One that takes the sockets and then finds a listener's address taken by someone else.
        with socket.socket() as holder:
            holder.bind(("127.0.0.1", 0))
            holder.listen()
            config["listeners"] = config["listeners"] + [
                {"name": "taken", "address": "127.0.0.1:%d" % holder.getsockname()[1]}]
            broken = Program("eu-west-1", "meridian-edge", config, edge.cluster.folder)
            edge.programs.append(broken)
            with pytest.raises(NotReady):
                broken.start()
        loads.run()
        assert edge.program.alive()
    finally:
        loads.end()


def test_sigterm_ends_all_protocols_without_a_failed_request(edge):
    loads = AllLoads(edge, may_refuse=True)
    try:
        loads.run()
        edge.program.signal(signal.SIGTERM)
        assert edge.program.wait(60) == 0, edge.program.log()[-3000:]
    finally:
        loads.end()


def test_reloads_under_load_fail_no_request(edge):
    loads = AllLoads(edge)
    stem = edge.cluster.certificate
    try:
        loads.run()
        for number in range(5):
            if number % 2:
                assert edge.cluster.authority.issue(WWW, "*.meridian.example") == stem, "the same files, new contents"
            edge.program.config["services"][0]["hosts"].append(f"number-{number}.example")
            edge.program.write_config()
            edge.program.signal(signal.SIGHUP)
            until(lambda: edge.metric("meridian_config_reloads_total") >= number + 1, "it is taken")
            loads.run(30)
    finally:
        loads.end()
    run_tool("meridian-edge", "--check", edge.program.path)


def test_reloads_close_no_idle_connection(edge):
    """nginx loses 30 of 64 at each."""
    context = tls_context(edge.cluster.authority.ca)
    at, https = reach(edge.at), edge.cluster.https("eu-west-1")
    plain_ones = [Peer(socket.create_connection(at, timeout=20)) for _ in range(64)]
    tls_ones = [Peer(context.wrap_socket(socket.create_connection(reach(https), timeout=20), server_hostname=WWW))
                for _ in range(64)]
    h2_ones = [H2(https, tls_context(edge.cluster.authority.ca, "h2")) for _ in range(16)]

    def use_all():
        for peer in plain_ones + tls_ones:
            peer.sock.sendall(REQUEST)
        for peer in plain_ones + tls_ones:
            assert peer.until(b"\r\n\r\n").startswith(b"HTTP/1.1 200 ") and peer.exactly(6) == b"loaded"
        for conn in h2_ones:
            stream = conn.finish(conn.ask("/load"))
            assert stream.fields[":status"] == "200" and conn.goaway is None
    try:
        use_all()
        for number in range(5):
            edge.program.config["services"][0]["hosts"].append(f"number-{number}.example")
            edge.program.write_config()
            edge.program.signal(signal.SIGHUP)
            until(lambda: edge.metric("meridian_config_reloads_total") >= number + 1, "it is taken")
            if number == 2:
                use_all()
        use_all()
    finally:
        for peer in plain_ones + tls_ones:
            peer.sock.close()
        for conn in h2_ones:
            conn.close()
