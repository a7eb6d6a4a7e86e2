# SPDX-License-Identifier: Apache-2.0
"""Clients without header limits of their own, and header sets of a given size."""
import dataclasses
import socket

import h2.config
import h2.connection
import h2.events

from cluster import WWW
from origin import Peer

Headers = list[tuple[str, str]]


@dataclasses.dataclass
class Response:
    status: int
    headers: Headers
    body: bytes

    def all(self, name: str) -> list[str]:
        return [value for key, value in self.headers if key == name]


def filler(count: int, size: int) -> Headers:
    """`count` distinct headers that take `size` bytes in HTTP/1.1."""
    each, rest = divmod(size, count)
    return [(f"x-f{i:04}", str(i).rjust(each + (rest if i == 0 else 0) - len("x-f0000: \r\n"), "v")) for i in range(count)]


def only_filler(headers: Headers) -> Headers:
    return [(name, value) for name, value in headers if name.startswith("x-f") and name[3].isdigit()]


def lines(headers: Headers) -> bytes:
    return "".join(f"{name}: {value}\r\n" for name, value in headers).encode()


def response(headers: Headers, status: str = "200 OK") -> bytes:
    return b"HTTP/1.1 %s\r\n%sContent-Length: 2\r\n\r\nok" % (status.encode(), lines(headers))


def request(path: str, headers: Headers) -> bytes:
    return b"GET %s HTTP/1.1\r\n%s\r\n" % (path.encode(), lines([("Host", WWW), *headers]))


def connect(address: str) -> socket.socket:
    host, port = address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), timeout=60)


def read_response(peer: Peer) -> Response:
    status, *rest = peer.until(b"\r\n\r\n")[:-4].decode("latin-1").split("\r\n")
    headers = [(name.lower(), value.strip()) for name, _, value in (line.partition(":") for line in rest)]
    return Response(int(status.split()[1]), headers, peer.body(headers))


def http1(address: str, path: str, headers: Headers) -> Response:
    with connect(address) as sock:
        sock.sendall(request(path, headers))
        return read_response(Peer(sock))


def http2_many(address: str, paths: list[str], headers: Headers) -> list[Response]:
    """All requests at once on one connection."""
    conn = h2.connection.H2Connection(h2.config.H2Configuration(header_encoding="latin-1"))
    conn.decoder.max_header_list_size = 1 << 20
    encode = conn.encoder.encode
    conn.encoder.encode = lambda fields: encode(fields, huffman=False)  # far too slow in Python
    conn.initiate_connection()
    responses = {2 * i + 1: Response(0, [], b"") for i in range(len(paths))}
    for stream, path in zip(responses, paths):
        conn.send_headers(stream, [(":method", "GET"), (":scheme", "http"), (":authority", WWW), (":path", path), *headers], True)
    n_open = len(paths)
    with connect(address) as sock:
        while n_open:
            sock.sendall(conn.data_to_send())
            data = sock.recv(1 << 20)
            assert data, "the edge closed the connection"
            for event in conn.receive_data(data):
                assert not isinstance(event, h2.events.StreamReset), event
                if isinstance(event, h2.events.ResponseReceived):
                    responses[event.stream_id] = Response(int(event.headers[0][1]), event.headers[1:], b"")
                elif isinstance(event, h2.events.DataReceived):
                    responses[event.stream_id].body += event.data
                n_open -= isinstance(event, h2.events.StreamEnded)
    return list(responses.values())


def http2(address: str, path: str, headers: Headers) -> Response:
    return http2_many(address, [path], headers)[0]
