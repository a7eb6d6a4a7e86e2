# SPDX-License-Identifier: Apache-2.0
"""An origin that records what it receives. It detects the PROXY protocol, TLS, HTTP and WebSocket, and echoes anything
else, so a case does not have to describe its origins."""
import contextlib
import pathlib
import re
import socket
import ssl
import threading
from dataclasses import dataclass, field

from origin import Origin, Peer, Seen, plain
from placement import Placement
from scenario import NO_ANSWER
from websocket_key import accept_for

Headers = dict[str, list[str]]  # by lower-case name
PROXY_V2 = b"\r\n\r\n\0\r\nQUIT\n"


def by_name(pairs: list[tuple[str, str]]) -> Headers:
    headers: Headers = {}
    for name, value in pairs:
        headers.setdefault(name.lower(), []).append(value)
    return headers


def read_head(peer: Peer) -> tuple[str, list[tuple[str, str]]]:
    line, *lines = peer.until(b"\r\n\r\n")[:-4].decode("latin-1").split("\r\n")
    return line, [(name, value.strip()) for name, _, value in (text.partition(":") for text in lines)]


@dataclass
class Received:
    origin: str
    transport: str  # the PROXY protocol header and the TLS server name
    method: str = ""
    target: str = ""
    version: str = ""
    headers: Headers = field(default_factory=dict)
    body: bytes = b""


def read_proxy_header(sock: socket.socket) -> str:
    """Reads nothing beyond the header, because a TLS handshake may follow."""
    start = sock.recv(16, socket.MSG_PEEK)
    if start.startswith(b"PROXY "):
        words = sock.recv(sock.recv(108, socket.MSG_PEEK).index(b"\n") + 1).decode().split()
        return f"PROXY v1 from {words[2]} to {words[3]}:{words[5]} " if len(words) == 6 else "PROXY v1 "
    if start.startswith(PROXY_V2):
        rest = sock.recv(16 + int.from_bytes(start[14:], "big"), socket.MSG_WAITALL)[16:]
        if start[12:14] == b"\x21\x11":
            source, destination = socket.inet_ntoa(rest[:4]), socket.inet_ntoa(rest[4:8])
            return f"PROXY v2 from {source} to {destination}:{int.from_bytes(rest[10:12], 'big')} "
        return "PROXY v2 "
    return ""


class Recorder(Origin):
    def __init__(self, name: str, placement: Placement, log: list[Received]):
        self._placement, self._log = placement, log
        self._place = placement.origins[name]
        super().__init__(name, port=0 if self._place.startswith("/") else int(self._place.split(":")[1]))

    def start(self) -> None:
        if not self._place.startswith("/"):
            super().start()
            return
        pathlib.Path(self._place).unlink(missing_ok=True)
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(self._place)
        self._listener.listen(128)
        threading.Thread(target=self._accept, args=(self._listener,), daemon=True).start()

    def _serve(self, sock: socket.socket) -> None:
        with sock, contextlib.suppress(EOFError, OSError, ValueError):
            transport = read_proxy_header(sock)
            if sock.recv(1, socket.MSG_PEEK) != b"\x16":
                self._converse(Peer(sock), transport)
                return
            names: list[str | None] = []
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*self._placement.origin_certificate.values())
            context.sni_callback = lambda _sock, name, _context: names.append(name)
            with context.wrap_socket(sock.dup(), server_side=True) as secure:
                self._converse(Peer(secure), f"{transport}TLS for {names[-1]}")

    def _converse(self, peer: Peer, transport: str) -> None:
        peer.left = peer.sock.recv(65536)
        if peer.left and not re.match(rb"[A-Z]+ [/*h]", peer.left):
            self._log.append(Received(self.name, transport))
            self._echo(peer, self._log[-1])
            return
        while self._answer(peer, transport):
            pass

    def _echo(self, peer: Peer, received: Received) -> None:
        piece = peer.left or peer.sock.recv(65536)
        while piece:
            received.body += piece
            peer.sock.sendall(piece)
            piece = peer.sock.recv(65536)

    def _answer(self, peer: Peer, transport: str) -> bool:
        """Whether the connection stays open."""
        case = self._placement.case
        line, pairs = read_head(peer)
        seen = Seen(line, pairs, peer.body(pairs), b"")
        method, _, rest = line.partition(" ")
        target, _, version = rest.rpartition(" ")
        path = target.split("?")[0]
        received = Received(self.name, transport, method, target, version, by_name(pairs), seen.body)
        if path != case.health_path:
            self._log.append(received)
        connection = (seen.header("Connection") or "").lower()
        if seen.header("Upgrade") == "websocket" and "upgrade" in connection:
            accept = accept_for((seen.header("Sec-WebSocket-Key") or "").encode())
            peer.sock.sendall(b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
                              b"Sec-WebSocket-Accept: %s\r\n\r\n" % accept)
            self._echo(peer, received)
            return False
        answer = case.answers.get(f"{self.name} {path}") or case.answers.get(path) \
            or plain("from the origin\n", Content_Type="text/plain")
        if answer is NO_ANSWER:
            return True
        head, _, body = (answer(seen) if callable(answer) else answer).partition(b"\r\n\r\n")
        stays_open = version == "HTTP/1.1" and "close" not in connection
        head = self._placement.place_origins(head.decode()).encode() + (b"" if stays_open else b"\r\nConnection: close")
        peer.sock.sendall(head + b"\r\n\r\n" + (b"" if method == "HEAD" else body))
        return stays_open
