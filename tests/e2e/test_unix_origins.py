# SPDX-License-Identifier: Apache-2.0
"""Origins on Unix domain sockets."""
import json
import os
import pathlib
import shutil
import socket
import ssl
import tempfile
import threading

import pytest

from clients import curl
from cluster import WWW
from h2_origin import H2Origin
from one_edge import HOST, OneEdge, rest
from origin import Origin, Peer, plain
from pki import Pki
from ports import free_port
from program import run_tool
from wait import until

CHECK = {"interval": "100ms", "rise": 1, "fall": 1}
LARGE = os.urandom(1 << 20) * 8


def listen(path: pathlib.Path, backlog: int = 128) -> socket.socket:
    sock = socket.socket(socket.AF_UNIX)
    path.unlink(missing_ok=True)
    sock.bind(str(path))
    sock.listen(backlog)
    return sock


class UnixOrigin(Origin):
    def __init__(self, path: pathlib.Path, tls: ssl.SSLContext | None = None, reads_proxy: bool = False):
        self.path, self.tls, self.reads_proxy, self.proxy_lines = path, tls, reads_proxy, []
        super().__init__(path.stem)

    def start(self) -> None:
        self._listener = listen(self.path)
        threading.Thread(target=self._accept, args=(self._listener,), daemon=True).start()

    @property
    def address(self) -> str:
        return f"unix:{self.path}"

    def _serve(self, sock: socket.socket) -> None:
        try:
            sock = self.tls.wrap_socket(sock, server_side=True) if self.tls else sock
        except OSError:
            return
        super()._serve(sock)

    def _serve_one(self, peer: Peer) -> bool:
        if self.reads_proxy:
            self.proxy_lines.append(peer.until(b"\r\n"))
        return super()._serve_one(peer)


class UnixH2Origin(H2Origin):
    def __init__(self, path: pathlib.Path):  # pylint: disable=super-init-not-called
        self.settings, self.answers, self.heads, self.bodies, self.conns = {}, {}, [], [], []
        self.listener, self.address = listen(path), f"unix:{path}"
        threading.Thread(target=self._accept, daemon=True).start()


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    edge = OneEdge(tmp_path_factory.mktemp("unix"))
    run = edge.run = pathlib.Path(tempfile.mkdtemp())  # a short path
    pki = Pki(edge.cluster.folder / "pki")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*pki.issue("local", "localhost").values())
    edge.a, edge.b, edge.flaky = (UnixOrigin(run / f"{name}.sock") for name in ("a", "b", "flaky"))
    edge.secure, edge.proxied = UnixOrigin(run / "tls.sock", tls), UnixOrigin(run / "proxy.sock", reads_proxy=True)
    edge.h2, edge.full = UnixH2Origin(run / "h2.sock"), listen(run / "full.sock", 0)
    filler = socket.socket(socket.AF_UNIX)
    filler.connect(str(run / "full.sock"))
    both, http_check = [edge.a.address, edge.b.address], {**CHECK, "http": {"path": "/health"}}
    pools = {
        "one": {"origins": [edge.a.address], "health_check": http_check},
        "hash": {"origins": both, "balance": "hash", "hash": {"key": "$path"}},
        "sticky": {"origins": both, "sticky": {"cookie": "origin", "secure": False}},
        "edit": {"origins": both},
        "tls": {"origins": [edge.secure.address], "tls": {"ca": str(pki.ca)}, "health_check": http_check},
        "proxy": {"origins": [edge.proxied.address], "proxy_protocol": "v1", "health_check": http_check},
        "h2": {"origins": [edge.h2.address], "protocol": "http2", "health_check": http_check},
        "flaky": {"origins": [edge.flaky.address], "health_check": http_check},
        "flakytcp": {"origins": [edge.flaky.address], "health_check": {**CHECK, "tcp": {}}},
        "full": {"origins": [f"unix:{run}/full.sock"]},
        "spare": {"origins": [f"unix:{run}/full.sock", edge.b.address]},
        "missing": {"origins": [f"unix:{run}/missing.sock"]},
        "found": {"discover": {"file": str(run / "list.yaml")}},
    }
    (run / "list.yaml").write_text(f"origins: ['{edge.origin.address}']")
    config = edge.program.config
    config["pools"] += [{"name": name, **pool} for name, pool in pools.items()]
    config["services"][0]["routes"] += [{"path": {"prefix": f"/{name}/"}, "proxy": {"pool": name}} for name in pools]
    config["services"][0]["routes"].append({"path": {"prefix": "/app/"}, "proxy": {"pool": "one"},
                                            "rewrite": {"prefix": "/"},
                                            "request_headers": {"set": {"Host": "localhost"}}})
    config["guards"] = [{"name": "auth", "forward_auth": {"pool": "one", "path": "/auth"}}]
    config["services"][0]["routes"].append({"path": {"prefix": "/guarded/"}, "proxy": {"pool": "one"},
                                            "guards": ["auth"], "mirror": {"pool": "h2"}})
    edge.tcp = f"127.0.0.1:{free_port()}"
    config["pools"].append({"name": "tcp", "protocol": "tcp", "origins": [f"unix:{run}/missing.sock", edge.b.address]})
    config["listeners"].append({"name": "tcp", "address": edge.tcp, "tcp": {"pool": "tcp"}})
    config["admin"]["socket"] = str(run / "admin.sock")
    config["state_directory"] = str(run)
    edge.program.write_config()
    try:
        yield edge.start()
    finally:
        edge.stop()
        filler.close()
        for origin in (edge.a, edge.b, edge.flaky, edge.secure, edge.proxied, edge.h2):
            origin.stop()
        shutil.rmtree(run)


def get(edge, path: str, *options: str):
    return curl(edge.url + path, "-H", f"Host: {WWW}", *options)


def ctl(edge, *words: str, status: int = 0) -> str:
    return run_tool("meridianctl", *words, "--admin", f"unix:{edge.run}/admin.sock", status=status)


def origins_of(edge, pool: str) -> list[dict]:
    listed = json.loads(ctl(edge, "pool", "list", "--json"))
    return next(item for item in listed if item["name"] == pool)["origins"]


def test_http1_with_keep_alive_and_the_access_log(edge):
    before = edge.b.connections
    for _ in range(3):
        assert get(edge, "/spare/x").body == "origin=b path=/spare/x\n"
    assert edge.b.connections <= before + 1
    assert edge.b.requests("/spare/x")[0].header("Host") == WWW
    assert edge.b.address in edge.log_line("/spare/x")


def test_a_large_response_that_ends_with_the_connection(edge):
    def answer(_, peer):
        peer.sock.sendall(b"HTTP/1.0 200 OK\r\n\r\n" + LARGE)
        raise EOFError
    edge.a.answers["/one/large"] = answer
    assert edge.ask(b"GET /one/large HTTP/1.0\r\n" + HOST + b"\r\n").endswith(b"\r\n\r\n" + LARGE)


def test_a_large_upload_and_an_early_refusal(edge, tmp_path):
    def refuse(_, peer):
        peer.sock.sendall(plain("too large", "413 Content Too Large", Connection="close"))
        raise EOFError
    edge.a.answers["/one/refused"] = refuse
    (tmp_path / "body").write_bytes(LARGE)
    assert get(edge, "/one/upload", "--data-binary", f"@{tmp_path}/body").status == 200
    assert edge.a.requests("/one/upload")[0].body == LARGE
    assert get(edge, "/one/refused", "--data-binary", f"@{tmp_path}/body").status == 413


@pytest.mark.parametrize("pool", ["one", "tls", "proxy", "h2"])
def test_requests_and_health_checks(edge, pool):
    until(lambda: origins_of(edge, pool)[0]["health"] == "up", "the check passes")
    assert get(edge, f"/{pool}/x").status == 200


def test_what_a_health_check_and_the_proxy_protocol_send(edge):
    for origin in (edge.a, edge.secure, edge.proxied):
        assert until(lambda: origin.requests("/health"), "it is checked")[0].header("Host") == "localhost"
    assert get(edge, "/proxy/y").status == 200
    assert b"PROXY UNKNOWN\r\n" in edge.proxied.proxy_lines
    assert any(line.startswith(b"PROXY TCP4 127.") for line in edge.proxied.proxy_lines)


@pytest.mark.parametrize("pool", ["flaky", "flakytcp"])
def test_an_origin_that_restarts(edge, pool):
    edge.flaky.stop()
    until(lambda: "nothing listens on the socket" in json.dumps(origins_of(edge, pool)), "it is down")
    edge.flaky.start()
    until(lambda: get(edge, f"/{pool}/x").status == 200, "it is up")


@pytest.mark.parametrize("pool, cause", [("full", "listen backlog is full"), ("missing", "does not exist")])
def test_a_failed_connection_is_explained(edge, pool, cause):
    assert get(edge, f"/{pool}/x").status == 502
    assert "reason=origin-connect" in edge.log_line(f"/{pool}/x")
    until(lambda: cause in edge.program.log(), "the cause is logged")


def test_hashing_and_sticky_sessions_tell_sockets_apart(edge, tmp_path):
    first = [get(edge, f"/hash/{i}").body for i in range(24)]
    assert {body.split()[0] for body in first} == {"origin=a", "origin=b"}
    assert first[:6] == [get(edge, f"/hash/{i}").body for i in range(6)]
    jar = str(tmp_path / "jar")
    assert len({get(edge, "/sticky/x", "-b", jar, "-c", jar).body for _ in range(4)}) == 1


def test_a_redirect_to_the_host_that_was_sent_is_rewritten(edge):
    edge.a.answers["/old"] = plain("", "302 Found", Location="http://localhost/new")
    assert f"http://{WWW}/app/new" in get(edge, "/app/old", "-i").body


def test_forward_auth_and_mirrors(edge):
    assert get(edge, "/guarded/x").status == 200 and edge.a.requests("/auth")
    until(lambda: edge.h2.count("/guarded/x"), "the mirror has its copy")


def test_tcp(edge):
    edge.b.answers["/large"] = plain(LARGE)
    host, port = edge.tcp.split(":")
    for _ in range(2):
        with socket.create_connection((host, int(port)), timeout=20) as sock:
            sock.sendall(b"POST /large HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % len(LARGE) + LARGE)
            sock.shutdown(socket.SHUT_WR)
            assert rest(Peer(sock)).endswith(LARGE)


def test_meridianctl_changes_a_socket_but_cannot_add_one(edge):
    assert edge.a.address in ctl(edge, "pool", "list")
    ctl(edge, "pool", "set", "edit", edge.a.address, "--weight", "3")
    ctl(edge, "pool", "remove", "edit", edge.b.address)
    assert edge.program.stop() == 0
    edge.start()
    assert [(item["address"], item["weight"]) for item in origins_of(edge, "edit")] == [(edge.a.address, 3)]
    assert "cannot be added at runtime" in ctl(edge, "pool", "add", "edit", edge.flaky.address, status=1)
    ctl(edge, "pool", "reset", "edit", edge.b.address)
    until(lambda: len(origins_of(edge, "edit")) == 2, "it is back")


def test_discovery_cannot_name_a_socket(edge):
    (edge.run / "list.yaml").write_text(f"origins: ['{edge.a.address}']")
    until(lambda: "only the configuration file can name" in edge.program.log(), "the list is refused")
    assert [item["address"] for item in origins_of(edge, "found")] == [edge.origin.address]


def check(directory: pathlib.Path, pool: dict, status: int) -> str:
    (directory / "edge.yaml").write_text(json.dumps({
        "node": {"name": "a", "region": "r"}, "listeners": [{"name": "http", "address": "127.0.0.1:8080"}],
        "pools": [{"name": "app", **pool}],
        "services": [{"name": "web", "hosts": ["*"], "routes": [{"path": {"prefix": "/"}, "proxy": {"pool": "app"}}]}]}))
    return run_tool("meridian-edge", "--check", directory / "edge.yaml", status=status)


@pytest.mark.parametrize("address", ["unix:", "unix:8080", "unix:@abstract", "unix:/" + "x" * 107, "unix:" + "x" * 105])
def test_invalid_paths(tmp_path, address):
    assert "at most 107 bytes" in check(tmp_path, {"origins": [address]}, 78)


def test_check(edge):
    assert "warning" not in check(edge.run, {"origins": ["unix:/" + "x" * 106]}, 0)
    assert f"{edge.a.address} is listed twice" in check(edge.run, {"origins": [edge.a.address, "unix:./a.sock"]}, 0)
    pool = {"origins": [edge.a.address], "health_check": {"tcp": {}, "port": 81}}
    assert "set both `address` and `port`" in check(edge.run, pool, 78)
    pool["health_check"]["address"] = "127.0.0.1"
    check(edge.run, pool, 0)
