# SPDX-License-Identifier: Apache-2.0
"""The data that waits in a client's socket follows the client's rate, and the write timeout still measures that rate."""
import contextlib
import socket

import pytest

from one_edge import HOST, OneEdge
from wait import until

KIB, MIB = 1 << 10, 1 << 20


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    root = tmp_path_factory.mktemp("www")
    with open(root / "big", "wb") as file:
        file.truncate(48 * MIB)
    edge = OneEdge(tmp_path_factory.mktemp("edge"), timeouts={"client_write": "2s"},
                   routes=[{"path": "/", "proxy": {"pool": "app"}}, {"path": "/big", "files": {"root": str(root)}}],
                   access_log={"template": "$target $response_body_bytes $reason"})
    yield edge.start()
    edge.stop()


@contextlib.contextmanager
def download(edge, name: str):
    with edge.client() as client, client.sock.makefile("rb") as stream:
        client.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 * KIB)
        client.sock.sendall(b"GET /big?%s HTTP/1.1\r\n%s\r\n" % (name.encode(), HOST))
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
