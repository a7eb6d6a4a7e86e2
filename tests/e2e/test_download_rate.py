# SPDX-License-Identifier: Apache-2.0
"""The data that waits in a client's socket follows the client's rate, and the write timeout still measures that rate."""
import contextlib
import signal
import socket
import ssl
import subprocess

import pytest

from cluster import WWW
from one_edge import HOST, OneEdge
from wait import until

KIB, MIB = 1 << 10, 1 << 20


@contextlib.contextmanager
def file_server(tmp_path_factory, n_bytes: int, **timeouts: str):
    root = tmp_path_factory.mktemp("www")
    with open(root / "big", "wb") as file:
        file.truncate(n_bytes)
    edge = OneEdge(tmp_path_factory.mktemp("edge"), timeouts=timeouts,
                   routes=[{"path": "/", "proxy": {"pool": "app"}}, {"path": "/big", "files": {"root": str(root)}}],
                   access_log={"template": "$target $response_body_bytes $reason"})
    try:
        yield edge.start()
    finally:
        edge.stop()


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    with file_server(tmp_path_factory, 48 * MIB, client_write="2s") as edge:
        yield edge


@contextlib.contextmanager
def download(edge, name: str, tls: bool = False, headers: bytes = b""):
    with edge.client(at=edge.cluster.https("eu-west-1") if tls else None) as client:
        client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 * KIB)
        sock = ssl._create_unverified_context().wrap_socket(client.sock, server_hostname=WWW) if tls else client.sock
        with sock, sock.makefile("rb") as stream:
            sock.sendall(b"GET /big?%s HTTP/1.1\r\n%s\r\n" % (name.encode(), HOST + headers))
            while stream.readline().strip():
                pass
            yield stream


def test_stalled_clients_hold_bounded_data_and_time_out(edge):
    with download(edge, "never"), download(edge, "later") as stream:
        stream.read(32 * MIB)
        for name, max_bytes in (("never", 512 * KIB), ("later", 37 * MIB)):
            _, n_bytes, reason = edge.log_line(name).split()
            assert reason == "client-write-timeout" and int(n_bytes) < max_bytes


def test_fast_client_that_slows_down_does_not_time_out(edge):
    with download(edge, "slows") as stream:
        stream.read(32 * MIB)
        pieces = []  # 1 MiB in 3 s does not make the socket writable
        until(lambda: pieces.append(stream.read(32 * KIB)) or len(pieces) == 32, "1 MiB is read slowly", pause_s=0.1)
        assert len(stream.read(15 * MIB)) == 15 * MIB
    assert edge.log_line("slows").endswith(f" {48 * MIB} done")


def test_tls_response_that_is_logged_as_done_survives_an_exit(tmp_path_factory):
    size = 2 * MIB - 10 * KIB  # the last write is large
    with file_server(tmp_path_factory, size, drain_notice="0s") as edge, contextlib.ExitStack() as stack:
        streams = {}
        for left in range(64 * KIB, 640 * KIB, 24 * KIB):  # for some, the socket refuses the last records
            streams[left] = stack.enter_context(download(edge, str(left), True, b"Connection: close\r\n"))
            streams[left].read(size - left)
        edge.program.signal(signal.SIGTERM)
        until(lambda: edge.program.says("to=DRAINING"), "it drains")
        assert edge.program.stop() == 0  # the second signal ends it at once
        done = [left for left in streams if f"/big?{left} {size} done" in edge.access_log()]
        assert done and not [left for left in done if len(streams[left].read(left)) < left]


def test_drain_waits_for_a_response_that_is_still_in_the_socket(tmp_path_factory):
    with file_server(tmp_path_factory, 32 * MIB, drain="30s", drain_notice="0s", keep_alive="100ms") as edge:
        with download(edge, "pauses") as stream:
            stream.read(32 * MIB - 256 * KIB)
            edge.program.signal(signal.SIGTERM)
            with pytest.raises(subprocess.TimeoutExpired):
                edge.program.process.wait(1.5)
            assert len(stream.read()) == 256 * KIB
        assert edge.program.wait() == 0
