# SPDX-License-Identifier: Apache-2.0
"""Sends one request of a case, and records the response."""
import contextlib
import gzip
import hashlib
import socket
import ssl
import urllib.parse
from dataclasses import dataclass, field

import h2.connection
import h2.events

from origin import Peer
from placement import Placement, loopback
from recorder import Headers, Received, by_name, read_head
from scenario import Request
from websocket_key import KEY

TIMEOUT_S = 20
WEBSOCKET = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
             "Sec-WebSocket-Key": KEY.decode()}


@dataclass
class Exchange:
    request: Request
    authority: str  # the URL's host, with the listener's real port
    certificate: str = ""  # a fingerprint
    protocol: str = ""
    status: int = 0  # 0 without an HTTP response
    headers: Headers = field(default_factory=dict)
    body: bytes = b""  # decompressed
    received: list[Received] = field(default_factory=list)  # by all origins, in order

    def header(self, name: str) -> str:
        return ", ".join(self.headers.get(name, []))


def send(request: Request, placement: Placement) -> Exchange:
    url = urllib.parse.urlsplit(request.url)
    is_tls = url.scheme in ("https", "wss")
    port = placement.ports[url.port or (443 if is_tls else 80)]
    host = url.netloc.split(":")[0]
    exchange = Exchange(request, f"{host}:{port}")
    target = request.url.split(url.netloc, 1)[1]
    headers = {"Host": exchange.authority, **(WEBSOCKET if url.scheme in ("ws", "wss") else {}),
               **{name: loopback(value) for name, value in request.headers.items()}}
    if url.scheme.startswith("http") and (request.body or request.method in ("POST", "PUT", "PATCH")):
        headers["Content-Length"] = str(len(request.body))
    with contextlib.ExitStack() as stack:
        stack.enter_context(contextlib.suppress(ConnectionResetError))  # HAProxy can reset before connect() returns
        sock = stack.enter_context(
            socket.create_connection((loopback(request.to), port), TIMEOUT_S, (loopback(request.client), 0)))
        stack.enter_context(contextlib.suppress(EOFError, ConnectionError, ssl.SSLError))
        sock.sendall(loopback(request.preamble.decode("latin-1")).encode("latin-1"))
        if is_tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            context.set_alpn_protocols(["h2", "http/1.1"] if request.http2 else ["http/1.1"])
            sock = secure = stack.enter_context(context.wrap_socket(sock, server_hostname=host))
            exchange.certificate = hashlib.sha256(secure.getpeercert(True) or b"").hexdigest()[:12]
            exchange.protocol = secure.selected_alpn_protocol() or "http/1.1"
        if url.scheme == "tcp":
            exchange.body = echo(Peer(sock), request.body)
        elif exchange.protocol == "h2":
            send_http2(sock, exchange, target, headers)
        else:
            send_http1(Peer(sock), exchange, target, headers)
    if exchange.header("content-encoding") == "gzip":
        exchange.body = gzip.decompress(exchange.body)
    return exchange


def echo(peer: Peer, data: bytes) -> bytes:
    peer.sock.sendall(data)
    return peer.exactly(len(data))


def send_http1(peer: Peer, exchange: Exchange, target: str, headers: dict[str, str]) -> None:
    request = exchange.request
    is_websocket = request.url.startswith("ws")
    lines = [f"{request.method} {target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items())]
    with contextlib.suppress(ConnectionError, ssl.SSLError):  # the proxy may reject the body before it has all of it
        peer.sock.sendall("\r\n".join([*lines, "", ""]).encode() + (b"" if is_websocket else request.body))
    line, pairs = read_head(peer)
    exchange.status, exchange.headers = int(line.split()[1]), by_name(pairs)
    if exchange.status == 101:
        text = request.body or b"hello"
        exchange.body = echo(peer, bytes([0x81, 0x80 | len(text), 0, 0, 0, 0]) + text)
    elif request.method == "HEAD" or exchange.status in (204, 304):
        pass
    elif exchange.headers.keys() & {"content-length", "transfer-encoding"}:
        exchange.body = peer.body(pairs)
    else:
        exchange.body = peer.left + b"".join(iter(lambda: peer.sock.recv(65536), b""))


def send_http2(sock: socket.socket, exchange: Exchange, target: str, headers: dict[str, str]) -> None:
    request, connection = exchange.request, h2.connection.H2Connection()
    connection.initiate_connection()
    pseudo = {":method": request.method, ":scheme": "https", ":authority": headers.pop("Host"), ":path": target}
    connection.send_headers(1, list((pseudo | headers).items()), end_stream=not request.body)
    if request.body:
        connection.send_data(1, request.body, end_stream=True)
    while True:
        sock.sendall(connection.data_to_send())
        data = sock.recv(65536)
        if not data:
            return
        for event in connection.receive_data(data):
            if isinstance(event, h2.events.ResponseReceived):
                exchange.headers = by_name([(name.decode(), value.decode()) for name, value in event.headers])
                exchange.status = int(exchange.headers.pop(":status")[0])
            elif isinstance(event, h2.events.DataReceived):
                exchange.body += event.data
                connection.acknowledge_received_data(event.flow_controlled_length, 1)
            elif isinstance(event, (h2.events.StreamEnded, h2.events.StreamReset)):
                return
