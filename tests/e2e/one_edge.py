# SPDX-License-Identifier: Apache-2.0
"""One edge alone, without a cluster, before one scripted origin: for what happens on a single wire."""
import contextlib
import pathlib
import signal
import socket

from cluster import WWW, Cluster
from origin import Origin, Peer
from wait import until

HOST = b"Host: " + WWW.encode() + b"\r\n"


class OneEdge:
    def __init__(self, folder: pathlib.Path, routes: list[dict] | None = None, **sections: dict):
        self.cluster = Cluster(folder)
        self.cluster.add_region("eu-west", 1)
        self.program = self.cluster.edges["eu-west-1"]
        config = self.program.config
        del config["cluster"]
        config["workers"] = 1
        config["pools"][0].pop("health_check")
        config["access_log"] = {"file": str(self.program.folder / "access.log")}
        if routes:
            config["services"][0]["routes"] = routes
        for name, values in sections.items():
            config.setdefault(name, {}).update(values)
        self.program.write_config()
        self.origin: Origin = next(iter(self.cluster.origins.values()))
        self.at = self.cluster.http("eu-west-1")
        self.url = f"http://{self.at}"
        self.scheme, self.bridge = "http", None

    def enable_http3(self):
        from http3_bridge import Bridge  # the benchmarks use this module without pytest and hpack
        if not self.bridge:
            self.program.config["listeners"][1]["http3"] = True
            self.program.write_config()
            self.bridge = Bridge(self.cluster.https("eu-west-1"))
        return self.bridge

    def over(self, transport: str) -> "OneEdge":
        """With "h3", all that is sent to `at` or `url` reaches the edge over HTTP/3."""
        if transport == "h3":
            self.at, self.scheme = self.enable_http3().at, "https"
            self.url = f"http://{self.at}"
        return self

    def start(self) -> "OneEdge":
        self.program.start()
        until(lambda: b" 200 " in self.ask(b"GET / HTTP/1.1\r\n" + HOST + b"Connection: close\r\n\r\n"),
              "the origin is known")
        return self

    def stop(self) -> None:
        self.cluster.stop()
        if self.bridge:
            self.bridge.stop()

    def reload(self) -> None:
        before = self.metric("meridian_config_reloads_total")
        self.program.write_config()
        self.program.signal(signal.SIGHUP)
        until(lambda: self.metric("meridian_config_reloads_total") > before, "the configuration is loaded")

    @contextlib.contextmanager
    def client(self, timeout_s: float = 30, at: str | None = None):
        host, port = (at or self.at).rsplit(":", 1)
        with socket.create_connection((host, int(port)), timeout=timeout_s) as sock:
            yield Peer(sock)

    def ask(self, data: bytes) -> bytes:
        """Sends bytes; all that comes until the edge closes."""
        with self.client() as peer:
            peer.sock.sendall(data)
            return rest(peer)

    def ask_many(self, path: str, n: int) -> None:
        """So many requests on one connection, for path0, path1, …; each is answered with 200 and no body."""
        with self.client() as peer:
            for i in range(n):
                peer.sock.sendall(b"GET %s%d HTTP/1.1\r\n%s\r\n" % (path.encode(), i, HOST))
                assert b" 200 " in peer.until(b"\r\n\r\n")

    def metric(self, name: str) -> float:
        return self.cluster.metric("eu-west-1", name)

    def access_log(self) -> list[str]:
        return (self.program.folder / "access.log").read_text().splitlines()

    def log_line(self, word: str) -> str:
        until(lambda: any(word in line for line in self.access_log()), f"the line of {word} is written")
        return next(line for line in self.access_log() if word in line)


def rest(peer: Peer) -> bytes:
    """All that comes until the end; a reset is an end that shows as such."""
    out, peer.left = peer.left, b""
    while piece := peer.sock.recv(65536):
        out += piece
    return out


def was_reset(peer: Peer) -> bool:
    try:
        rest(peer)
    except ConnectionResetError:
        return True
    return False
