# SPDX-License-Identifier: Apache-2.0
"""Accepts HTTP/1.1 and repeats each request over HTTP/3, so that tests written for curl, http.client or a raw socket
run over HTTP/3 too. Debian 12's curl has no HTTP/3.

Each TCP connection gets one QUIC connection from the same source address. Bodies stream in both directions, and a
client that stops reading withholds flow-control credit. A reset stream becomes a TCP reset. A malformed response fails
the test."""
import contextlib
import http.client
import select
import socket
import struct
import threading

import pytest

from cluster import WWW
from http3 import H3, Stream
from origin import Peer

SPELLINGS = {name.lower(): name for name in ("ETag", "WWW-Authenticate")}
CONNECTION_HEADERS = (b"connection", b"keep-alive", b"transfer-encoding")
tcp_only = pytest.mark.parametrize("transport", ["tcp"], indirect=True)


def connect(at: str, host: str, **options) -> H3:
    """Sends no SNI for a host that the test certificate may not cover, because the edge would answer 421."""
    return H3(at, sni=WWW if host == WWW else None, **options)


def check_response(response: Stream, method: str, body_bytes: int) -> None:
    """The rules of RFC 9114, sections 4.1 and 4.2, that a translation to HTTP/1.1 would hide."""
    names = [name for headers in response.header_lists for name, _ in headers]
    assert all(name == name.lower() and name.encode() not in CONNECTION_HEADERS for name in names), response
    if response.ended:
        assert response.status >= 200, response
        if method == "HEAD" or response.status in (204, 304):
            assert body_bytes == 0, response
        else:
            assert int(response.head.get("content-length", body_bytes)) == body_bytes, response


def read_headers(peer: Peer) -> list[tuple[bytes, bytes]]:
    lines = iter(lambda: peer.until(b"\r\n"), b"\r\n")
    return [(name.lower(), value.strip(b" \t\r\n")) for name, _, value in (line.partition(b":") for line in lines)]


def header_lines(headers: list[tuple[str, str]]) -> bytes:
    lines = (f"{SPELLINGS.get(name, name.title())}: {value}\r\n" for name, value in headers if name != ":status")
    return "".join(lines).encode(errors="surrogateescape")


def upload(peer: Peer, h3: H3, stream: int, length: int | None) -> None:
    """`length` is None for a chunked body."""
    with contextlib.suppress(EOFError, OSError):
        if length is None:
            while size := int(peer.until(b"\r\n"), 16):
                h3.data(stream, peer.exactly(size))
                peer.until(b"\r\n")
            if trailers := read_headers(peer):
                h3.headers(stream, *trailers, end=False)
            h3.send(stream, end=True)
        while length:
            piece = peer.exactly(min(length, len(peer.left) or 1))
            length -= len(piece)
            h3.data(stream, piece, end=not length)


def download(sock: socket.socket, h3: H3, stream: int, method: str) -> bool:
    """Returns whether the response is complete."""
    response, n_heads, body_bytes, chunked = h3.streams[stream], 0, 0, False
    client = select.poll()
    client.register(sock, select.POLLRDHUP)
    while not (response.over or h3.closed):
        if client.poll(0):
            with contextlib.suppress(AssertionError):  # the edge may close first
                h3.ping()  # the request arrives before the cancellation, as over TCP
            return False
        with contextlib.suppress(TimeoutError):
            h3.hear(0.05)
        body, response.body = response.body, b""
        body_bytes += len(body)
        check_response(response, method, body_bytes)
        for headers in response.header_lists[n_heads:]:
            n_heads += 1
            if status := int(dict(headers).get(":status", 0)):
                has_body = status >= 200 and status not in (204, 304) and method != "HEAD"
                chunked = has_body and "content-length" not in dict(headers)
                sock.sendall(f"HTTP/1.1 {status} {http.client.responses.get(status, '')}\r\n".encode() +
                             header_lines(headers) + b"Transfer-Encoding: chunked\r\n" * chunked + b"\r\n")
        if body:
            sock.sendall(b"%x\r\n%s\r\n" % (len(body), body) if chunked else body)
    if response.ended and chunked:
        sock.sendall(b"0\r\n" + header_lines(response.header_lists[-1] if response.trailers else []) + b"\r\n")
    return response.ended


class Bridge:
    """Listens at `at`, and connects to `target`."""

    def __init__(self, target: str):
        self.target, self.listener = target, socket.create_server(("127.0.0.1", 0), backlog=1024)
        self.at = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def stop(self) -> None:
        with contextlib.suppress(OSError), self.listener:
            self.listener.shutdown(socket.SHUT_RDWR)

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                sock, (source, _) = self.listener.accept()
                threading.Thread(target=self._serve, args=(sock, source), daemon=True).start()

    def _serve(self, sock: socket.socket, source: str) -> None:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        peer, h3, headers = Peer(sock), None, {}
        with sock, contextlib.suppress(EOFError, OSError), contextlib.ExitStack() as stack:
            while headers.get(b"connection") != b"close":
                method, target, _ = peer.until(b"\r\n").split(b" ")
                lines = read_headers(peer)
                headers = dict(lines)
                h3 = h3 or stack.enter_context(connect(self.target, headers[b"host"].decode(), source=source))
                length = None if b"transfer-encoding" in headers else int(headers.get(b"content-length", 0))
                stream = h3.ask_raw(
                    (":method", method), (":scheme", "https"), (":authority", headers[b"host"]), (":path", target),
                    *(line for line in lines if line[0] not in (b"host", *CONNECTION_HEADERS)), end=length == 0)
                uploader = threading.Thread(target=upload, args=(peer, h3, stream, length), daemon=True)
                if length != 0:
                    uploader.start()
                if not download(sock, h3, stream, method.decode()):
                    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    sock.shutdown(socket.SHUT_RD)  # wakes the uploader
                    return
                if length != 0:
                    if headers.get(b"connection") == b"close":
                        sock.shutdown(socket.SHUT_WR)
                    uploader.join()
