# SPDX-License-Identifier: Apache-2.0
"""A registry stops responding on its open connections, while new ones work.

One edge watches all registries from the start, so that the tests wait for their timeouts together."""
import contextlib
import json
import select
import socket
import ssl
import threading
import types
import urllib.parse

import pytest
from hyperframe.frame import DataFrame

from discover_edge import DEADLINE_S, DiscoverEdge
from etcd import Etcd
from h2_origin import Served
from kubernetes import endpoint_slice
from pki import Pki
from tcp_site import Server, pieces
from wait import until

OLD, NEW = "127.0.0.1:9001", "127.0.0.1:9002"


class Hanging(Server):
    n_hung = 0

    def hang(self) -> None:
        self.n_hung = self.connections


class ApiServer(Hanging):
    """Kubernetes over HTTP/2. A watch ends with a bookmark after its timeoutSeconds."""

    def __init__(self, files: dict[str, str]):
        self.pod, self.n_lists, self.watched_from, self.watches = OLD, 0, [], []
        self.numbers = iter(range(1, 1000))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(files["certificate"], files["key"])
        context.set_alpn_protocols(["h2"])
        super().__init__(self.handle, context)

    def handle(self, sock) -> None:
        conn, number = Served(sock, {}), next(self.numbers)
        while conn.hear():
            for stream in sorted(conn.streams.keys() - conn.answered):
                conn.answered.add(stream)
                if number > self.n_hung:
                    self.respond(conn, stream, number)

    def respond(self, conn: Served, stream: int, number: int) -> None:
        query = dict(urllib.parse.parse_qsl(conn.streams[stream].heads[0][":path"]))
        if "watch" not in query:
            self.n_lists += 1
            listed = {"metadata": {"resourceVersion": "1"}, "items": [endpoint_slice("a", 1, self.pod)]}
            conn.answer(stream, json.dumps(listed).encode())
            return

        def end() -> None:
            bookmark = {"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "7"}}}
            with contextlib.suppress(OSError):
                conn.say(DataFrame(stream, json.dumps(bookmark).encode() + b"\n", flags=["END_STREAM"]))
        conn.say(conn.head_of(stream, (":status", "200")))
        timer = threading.Timer(int(query["timeoutSeconds"]), lambda: number > self.n_hung and end())
        timer.daemon = True
        timer.start()
        self.watches.append(end)
        self.watched_from.append(query["resourceVersion"])


class Balancer(Hanging):
    def __init__(self, url: str):
        self.sent, self.received, self.numbers = b"", b"", iter(range(1, 1000))
        self.backend = ("127.0.0.1", urllib.parse.urlsplit(url).port)
        super().__init__(self.handle)

    def handle(self, client) -> None:
        number = next(self.numbers)
        with socket.create_connection(self.backend) as server:
            while data := (source := select.select([client, server], [], [])[0][0]).recv(65536):
                if number <= self.n_hung:
                    list(pieces(client))
                    return
                if source is client:
                    self.sent += data
                else:
                    self.received += data
                (server if source is client else client).sendall(data)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("hung")
    pki, etcd = Pki(folder / "pki"), Etcd(folder / "etcd").start()
    files, balancer = pki.issue("api", "localhost"), Balancer(etcd.url)
    apis = {name: ApiServer(files) for name in ("ended", "silent", "quiet")}
    sources = {name: {"kubernetes": {"service": "app", "server": f"https://localhost:{api.port}",
                                     "token_file": "/dev/null", "tls": {"ca": str(pki.ca)}}}
               for name, api in apis.items()}
    etcd.ctl("put", "/app/1", OLD)
    edge = DiscoverEdge(folder, {**sources, "beside": sources["ended"],
                                 "etcd": {"etcd": {"endpoints": [f"http://{balancer.address}"], "prefix": "/app/"}}})
    try:
        edge.program.start()
        until(lambda: [len(api.watches) for api in apis.values()] == [2, 1, 1] and b"created" in balancer.received,
              "all watches are open")
        for server in (apis["ended"], apis["silent"], balancer):
            server.hang()
            server.pod = NEW
        etcd.ctl("put", "/app/1", NEW)
        apis["ended"].watches[0]()
        yield types.SimpleNamespace(edge=edge, balancer=balancer, **apis)
    finally:
        edge.stop()
        etcd.kill()


def test_a_request_after_a_timeout_uses_a_new_connection(site):
    site.edge.wait_for("ended", NEW)
    site.edge.wait_for("beside", NEW)


def test_a_silent_kubernetes_watch_fails(site):
    site.edge.wait_for("silent", NEW)
    assert site.edge.program.says("the server has sent nothing")


def test_a_quiet_kubernetes_watch_is_renewed_without_a_list(site):
    until(lambda: len(site.quiet.watched_from) > 1, "the watch is renewed", DEADLINE_S)
    assert (site.quiet.watched_from[:2], site.quiet.n_lists) == (["1", "7"], 1)


def test_a_silent_etcd_watch_is_renewed_without_a_list(site):
    site.edge.wait_for("etcd", NEW)
    assert site.balancer.sent.count(b"/v3/kv/range") == 1


def test_each_of_many_watches_keeps_its_connection(tmp_path):
    pki, n_pools = Pki(tmp_path / "pki"), 60
    api = ApiServer(pki.issue("api", "localhost"))
    source = {"kubernetes": {"service": "app", "server": f"https://localhost:{api.port}", "token_file": "/dev/null",
                             "tls": {"ca": str(pki.ca)}}}
    edge = DiscoverEdge(tmp_path, {f"p{i}": source for i in range(n_pools)})
    try:
        edge.program.start()
        until(lambda: len(api.watches) >= n_pools, "all watches are open", DEADLINE_S)
        before = api.connections
        for end in api.watches[:10]:
            end()
        until(lambda: len(api.watches) >= n_pools + 10, "the ended watches are open again", DEADLINE_S)
        assert api.connections == before
    finally:
        edge.stop()
