# SPDX-License-Identifier: Apache-2.0
"""HTTP/3 during reloads, binary upgrades, shutdown and drills, without root, and with socket activation."""
import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import tempfile

import pytest

from clients import curl
from cluster import WWW, Cluster
from conductor import Conductor, allow_drills
from http3 import H3, H3_NO_ERROR, H3_REQUEST_REJECTED
from pki import Pki
from program import BIN
from quic_edge import BIG, CONNECTION_REFUSED, QuicEdge, digest, endpoint, refusal_at, status_at
from test_rights import give, is_nobody
from wait import until

WINDOW = 100_000


class Transfers(H3):
    """A connection with a download and an upload that stay in flight until finish()."""

    def __init__(self, edge: QuicEdge):
        super().__init__(edge.quic, window=WINDOW)
        before = len(edge.origin.requests("/digest"))
        self.download, self.upload = self.ask("/big"), self.ask("/digest", "POST", end=False)
        self.data(self.upload, BIG[:WINDOW])
        self.until(lambda: self.streams[self.download].body)
        until(lambda: len(edge.origin.requests("/digest")) > before, "the upload has reached the origin")

    def resume(self) -> None:
        self.credit(self.download, 2 * len(BIG))
        self.data(self.upload, BIG[WINDOW:3 * WINDOW], end=True)

    def check(self) -> None:
        assert self.result(self.upload).body == digest(BIG[:3 * WINDOW])
        assert digest(self.result(self.download).body) == digest(BIG)

    def finish(self) -> None:
        self.resume()
        self.check()

    def finish_after_goaway(self, n_migrations: int = 0) -> None:
        """The final GOAWAY names the first stream that the edge will not serve (RFC 9114 5.2). Each migration sends the
        packets to the socket of a random worker."""
        self.until(lambda: self.upload + 4 in self.goaway)
        download = self.streams[self.download]
        for n in range(1, n_migrations + 1):
            self.until(lambda limit=n * WINDOW: download.received == limit)
            self.ping()
            self.migrate()
            self.credit(self.download, WINDOW)  # the edge sends this much only after it has validated the path
        self.finish()
        assert self.end() == H3_NO_ERROR


def mark_configuration(edge: QuicEdge) -> None:
    """Only an edge with this configuration answers /new with 201."""
    edge.config["services"][0]["routes"].insert(0, {"path": {"exact": "/new"}, "respond": {"status": 201}})
    edge.program.write_config()


def has_alt_svc(edge: QuicEdge) -> bool:
    response = curl(f"https://{WWW}/", "-ik", "--connect-to", f"::{edge.quic}")
    assert response.status == 200
    return "alt-svc: h3=" in response.body.lower()


def can_bind_udp(address: str) -> bool:
    with socket.socket(type=socket.SOCK_DGRAM) as sock, contextlib.suppress(OSError):
        sock.bind(endpoint(address))
        return True
    return False


@pytest.fixture
def edge(tmp_path):
    with QuicEdge(tmp_path, workers=2, timeouts={"drain": "2m"}) as edge:
        yield edge


# -- reloads -------------------------------------------------------------------------------------------------


def test_a_reload_keeps_connections_and_their_transfers(edge):
    with Transfers(edge) as client:
        mark_configuration(edge)
        edge.config["http3"] = {"max_streams": 1, "window": "64KiB"}
        edge.reload()
        client.resume()
        for _ in range(3):
            edge.reload()
        client.check()
        assert client.get("/new").status == 201
        assert not client.goaway
    with H3(edge.quic) as client:
        assert client.streams_left() == 1


def test_a_reload_changes_the_certificate_of_new_connections(edge, tmp_path):
    pki = Pki(tmp_path / "new")
    with Transfers(edge) as client:
        edge.listener["tls"] = {"certificates": [pki.issue("www", WWW, kind="rsa")]}
        edge.reload()
        assert {status_at(edge.quic, ca=pki.ca) for _ in range(6)} == {200}
        client.migrate()
        client.finish()
        assert client.get().status == 200


def test_a_renewed_certificate_file_is_served_without_a_reload(edge, tmp_path):
    pki = Pki(tmp_path / "new")
    with Transfers(edge) as client:
        for kind, path in pki.issue("www", WWW).items():
            os.rename(path, edge.cluster.certificate[kind])
        until(lambda: all(status_at(edge.quic, ca=pki.ca) == 200 for _ in range(6)), "the new certificate is served")
        client.finish()


def test_reloads_turn_http3_off_and_on(edge):
    with Transfers(edge) as client:
        edge.listener["http3"] = False
        edge.reload()
        assert not has_alt_svc(edge)
        client.finish_after_goaway(n_migrations=8)
    until(lambda: can_bind_udp(edge.quic), "the UDP port is released")
    edge.listener["http3"] = True
    edge.reload()
    assert has_alt_svc(edge)
    assert {status_at(edge.quic) for _ in range(6)} == {200}


def test_http3_is_turned_on_again_while_old_connections_drain(edge):
    """Until they have drained, the kernel sends some new clients to their sockets."""
    with Transfers(edge) as client:
        for is_on in False, True:
            edge.listener["http3"] = is_on
            edge.reload()
        until(lambda: all(status_at(edge.quic) == 200 for _ in range(30)), "every new client is served")
        client.finish_after_goaway()


def test_a_reload_fails_if_the_udp_port_is_in_use(edge):
    address = edge.add_listener("second")
    edge.program.write_config()
    with Transfers(edge) as client, socket.socket(type=socket.SOCK_DGRAM) as holder:
        holder.bind(endpoint(address))
        edge.program.signal(signal.SIGHUP)
        until(lambda: edge.program.says("cannot listen on this address over UDP, for HTTP/3"), "the cause is logged")
        client.finish()
    edge.reload()
    assert status_at(address) == 200


# -- shutdown and binary upgrades ----------------------------------------------------------------------------


def test_a_drain_leaves_a_client_time_to_read_its_last_response(edge):
    """curl discards the data that it has acknowledged but not read when the connection closes."""
    edge.config["timeouts"]["linger"] = "2m"
    edge.reload()
    with Transfers(edge) as client, H3(edge.quic) as idle:
        edge.program.signal(signal.SIGTERM)
        client.until(lambda: client.upload + 4 in client.goaway)
        client.finish()
        assert idle.end() == H3_NO_ERROR
        assert client.result(client.ask("/late")).reset == H3_REQUEST_REJECTED
    assert edge.program.wait() == 0


def test_sigterm_sends_goaway_and_waits_for_requests_in_flight(edge):
    with Transfers(edge) as client, H3(edge.quic) as idle:
        edge.program.signal(signal.SIGTERM)
        assert idle.end() == H3_NO_ERROR and idle.goaway
        client.finish_after_goaway(n_migrations=8)
    assert edge.program.wait() == 0


def test_a_draining_edge_refuses_new_connections_and_closes_the_rest_when_it_exits(tmp_path):
    with QuicEdge(tmp_path, timeouts={"drain": "2m"}) as edge, Transfers(edge) as client:
        edge.program.signal(signal.SIGTERM)
        client.until(lambda: client.goaway)
        assert refusal_at(edge.quic) == CONNECTION_REFUSED
        edge.program.signal(signal.SIGTERM)  # skips the rest of the drain
        assert client.end() == H3_NO_ERROR
        assert not client.streams[client.download].ended
        assert edge.program.wait() == 0


def upgrade_during_transfers(edge: QuicEdge) -> None:
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Transfers(edge)) for _ in range(4)]
        old = edge.program.process
        mark_configuration(edge)
        edge.program.start()
        for client in clients:
            client.until(lambda: client.goaway)
        assert {status_at(edge.quic, "/new") for _ in range(8)} == {201}
        assert old.poll() is None
        for client in clients:
            client.finish_after_goaway(n_migrations=2)
    assert old.wait(60) == 0
    assert edge.metric("meridian_edge_quic_forwarded_packets_total") > 0
    assert {status_at(edge.quic, "/new") for _ in range(8)} == {201}


@pytest.mark.parametrize("workers", [1, 3])
def test_a_binary_upgrade_finishes_requests_in_the_old_process(edge, workers):
    edge.config["workers"] = workers
    upgrade_during_transfers(edge)


def test_a_binary_upgrade_that_turns_http3_off_finishes_requests(edge):
    with Transfers(edge) as client:
        old = edge.program.process
        edge.listener["http3"] = False
        edge.program.write_config()
        edge.program.start()
        client.finish_after_goaway(n_migrations=8)
    assert old.wait(60) == 0
    assert can_bind_udp(edge.quic)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")
def test_an_unprivileged_edge_in_the_sandbox_is_reloaded_and_upgraded():
    with tempfile.TemporaryDirectory(prefix="meridian-http3-") as name:  # only root may enter pytest's directory
        edge = QuicEdge(pathlib.Path(name), workers=2, process={"user": "nobody"}, timeouts={"drain": "2m"})
        edge.listener["http3"] = False
        give(pathlib.Path(name))
        with edge:
            assert is_nobody(edge.program)
            edge.listener["http3"] = True
            edge.reload()
            upgrade_during_transfers(edge)
            assert is_nobody(edge.program)


def test_an_activated_udp_socket_outlives_an_upgrade_and_a_restart(tmp_path):
    def activate():
        with open(edge.program.log_path, "ab") as log:
            edge.program.process = subprocess.Popen(
                ["sh", "-c", 'LISTEN_PID=$$ LISTEN_FDS=2 exec "$@" 3<&0 4<&1 </dev/null >&2', "sh", BIN / "meridian-edge",
                 edge.program.path], stdin=tcp, stdout=udp, stderr=log)
        assert {status_at(edge.quic, timeout_s=60) for _ in range(6)} == {200}

    edge = QuicEdge(tmp_path, workers=2, timeouts={"drain": "2m"})
    edge.program.write_config()
    with socket.create_server(endpoint(edge.quic)) as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
        udp.bind(endpoint(edge.quic))
        try:
            activate()
            upgrade_during_transfers(edge)
            assert edge.program.stop() == 0
            activate()
            assert not edge.program.says("listen.unused")
        finally:
            edge.stop()


# -- drills --------------------------------------------------------------------------------------------------

EDGE = "eu-west-1"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("drills"))
    try:
        cluster.add_region("eu-west", 1)
        cluster.add_gtm("gtm-1")
        cluster.edges[EDGE].config["listeners"][1]["http3"] = True
        yield allow_drills(cluster).start()
    finally:
        cluster.stop()


@pytest.mark.parametrize("fault", ["kill", "port-blackhole"])
def test_a_drill_fault_silences_the_udp_port_until_it_ends(cluster, fault):
    address = cluster.settle().https(EDGE)
    with H3(address) as established, Conductor(cluster) as drill:
        assert established.get().status == 200
        drill.inject(EDGE, fault)
        established.ask(f"/during-{fault}")
        with pytest.raises(TimeoutError):
            H3(address, timeout_s=0.5).close()
        assert not cluster.origins["eu-west-origin-1"].requests(f"/during-{fault}")
    assert {status_at(address) for _ in range(6)} == {200}


def test_a_brownout_fails_requests_over_http3(cluster):
    with H3(cluster.settle().https(EDGE)) as client:
        with Conductor(cluster) as drill:
            drill.inject(EDGE, "brownout", latency_ms=50, error_pct=50)
            streams = [client.ask() for _ in range(40)]
            assert {client.result(stream).status for stream in streams} == {200, 503}
        assert {client.get().status for _ in range(20)} == {200}
