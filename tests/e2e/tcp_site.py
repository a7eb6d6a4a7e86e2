# SPDX-License-Identifier: Apache-2.0
"""One edge that passes connections on as they are, and servers of any protocol behind it."""
import contextlib
import pathlib
import socket
import ssl
import threading
from typing import Callable

from clients import metric
from ports import free_port
from program import Program
from wait import until


class Server:
    """Listens on loopback; `serve` has each connection, in a thread of its own, closed when it returns."""

    def __init__(self, serve: Callable[[socket.socket], None], tls: ssl.SSLContext | None = None, port: int = 0):
        self.serve, self.tls = serve, tls
        self.connections = 0
        self._open: set[socket.socket] = set()
        self._sock = socket.create_server(("127.0.0.1", port), backlog=128)
        self.port = self._sock.getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            try:
                sock, _ = self._sock.accept()
            except OSError:
                return
            self.connections += 1
            threading.Thread(target=self._one, args=(sock,), daemon=True).start()

    def _one(self, sock: socket.socket) -> None:
        self._open.add(sock)
        with contextlib.suppress(OSError, EOFError):
            if self.tls:
                plain, sock = sock, self.tls.wrap_socket(sock, server_side=True)
                self._open.discard(plain)
                self._open.add(sock)
            self.serve(sock)
        self._open.discard(sock)
        sock.close()

    def stop(self) -> None:
        """Refuses who comes, and lets go of those who are there."""
        with contextlib.suppress(OSError):
            self._sock.shutdown(socket.SHUT_RDWR)
        self._sock.close()
        for sock in list(self._open):
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)


def pieces(sock: socket.socket):
    """What comes, until the end."""
    while piece := sock.recv(65536):
        yield piece


def everything(sock: socket.socket) -> bytes:
    return b"".join(pieces(sock))


def echo(sock: socket.socket) -> None:
    for piece in pieces(sock):
        sock.sendall(piece)


def says(word: str) -> Callable[[socket.socket], None]:
    """Answers each piece with a word."""
    def serve(sock: socket.socket) -> None:
        for _ in pieces(sock):
            sock.sendall(word.encode() + b"\n")
    return serve


class TcpEdge:
    """`listeners` maps a name to the listener's section `tcp` (and others, in a pair)."""

    def __init__(self, folder: pathlib.Path, pools: list[dict], listeners: dict[str, dict], timeouts: dict = {},
                 **sections: dict):
        self.folder = folder
        self.at = {name: ("127.0.0.1", free_port()) for name in listeners}
        self.admin = f"127.0.0.1:{free_port()}"
        self.config = {
            "node": {"name": "edge", "region": "here"}, "workers": 1,
            "admin": {"listen": self.admin}, "process": {"upgrade_socket": str(folder / "takeover.sock")},
            "access_log": {"file": str(folder / "access.log")},
            "listeners": [{"name": name, "address": "%s:%d" % self.at[name],
                           **(section if "tcp" in section else {"tcp": section})}
                          for name, section in listeners.items()],
            "pools": pools, "timeouts": {"drain_notice": "0s", **timeouts}, **sections}
        self.program = Program("edge", "meridian-edge", self.config, folder)

    def start(self) -> "TcpEdge":
        self.program.start()
        return self

    def dial(self, name: str, timeout_s: float = 20) -> socket.socket:
        return socket.create_connection(self.at[name], timeout=timeout_s)

    def dial_tls(self, name: str, server_name: str | None, context: ssl.SSLContext) -> ssl.SSLSocket:
        return context.wrap_socket(self.dial(name), server_hostname=server_name)

    def metric(self, name: str) -> float:
        return metric(self.admin, name)

    def log_lines(self) -> list[str]:
        path = self.folder / "access.log"
        return path.read_text().splitlines() if path.exists() else []

    def logged(self, word: str) -> str:
        """The first line of the access log that has this word in it."""
        until(lambda: any(word in line for line in self.log_lines()), f"the log has {word}")
        return next(line for line in self.log_lines() if word in line)
