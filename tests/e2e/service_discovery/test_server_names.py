# SPDX-License-Identifier: Apache-2.0
"""How the control plane's HTTP client resolves the host of a URL. A registry stands for all of its users."""
import pathlib
import subprocess

import dns.rdatatype
import pytest

from discover_edge import DiscoverEdge
from etc_files import with_etc
from kubernetes import TOKEN, Kubernetes, endpoint_slice
from name_server import NameServer
from program import BIN

POD = "127.0.0.1:9001"


@pytest.fixture(scope="module")
def name_server():
    return NameServer(listen=("127.0.9.1", 53))


@pytest.fixture
def api(tmp_path, name_server):
    name_server.silent, name_server.records = False, {}
    (tmp_path / "token").write_text(TOKEN)
    api = Kubernetes()
    api.slices["a"] = endpoint_slice("a", 7, POD)
    yield api
    api.stop()


def start(folder: pathlib.Path, api: Kubernetes, *hosts: str, servers: str = "127.0.9.1") -> DiscoverEdge:
    """The pool `pN` finds the API server at host N. `resolver.servers` does not apply to these hosts."""
    edge = DiscoverEdge(folder, {f"p{i}": {"kubernetes": {
        "service": "app", "server": api.url.replace("127.0.0.1", host), "token_file": str(folder / "token")}}
        for i, host in enumerate(hosts)}, resolver={"servers": ["127.0.9.2:53"]})
    edge.program.prefix = with_etc(folder, resolv_conf=f"nameserver {servers}\nsearch corp.test\n",
                                   hosts="127.0.0.1 in-hosts\n")
    edge.program.start()
    return edge


def test_every_form_of_host_is_resolved(tmp_path, api, name_server):
    name_server.records = {("api.corp.test", "A"): ["127.0.0.1"], ("two.test", "A"): ["127.0.0.9", "127.0.0.1"],
                           ("two.test", "AAAA"): ["::1"], ("moves.test", "A"): ["127.0.0.9"]}
    hosts = ["api", "API.corp.test.", "two.test", "in-hosts", "localhost", "a.localhost", "127.1", "[::ffff:127.0.0.1]"]
    edge = start(tmp_path, api, "moves.test", "missing.test", *hosts)
    try:
        for i in range(len(hosts)):
            edge.wait_for(f"p{i + 2}", POD)
        edge.wait_for("p1", error="missing.test (no such name)")
        edge.wait_for("p0", error="connect")
        name_server.records["moves.test", "A"] = ["127.0.0.1"]
        edge.wait_for("p0", POD)
    finally:
        edge.stop()


def test_a_silent_name_server_fails_only_the_request_that_needs_it(tmp_path, api, name_server):
    name_server.silent, name_server.records = True, {("api.test", "A"): ["127.0.0.1"]}
    edge = start(tmp_path, api, "api.test", "in-hosts")
    try:
        edge.wait_for("p1", POD)
        edge.wait_for("p0", error="api.test (the name servers in /etc/resolv.conf do not answer)")
        name_server.silent = False
        edge.wait_for("p0", POD)
    finally:
        edge.stop()


def test_a_name_server_that_drops_aaaa_queries_fails_no_request(tmp_path, api):
    """With a second, silent server, the AAAA query outlasts the request's timeout."""
    class OnlyA(NameServer):
        def _datagram(self, query) -> bytes:
            return super()._datagram(query) if query.question[0].rdtype == dns.rdatatype.A else b"\0"
    first, second = OnlyA(listen=("127.0.9.4", 53)), NameServer(listen=("127.0.9.5", 53))
    first.records, second.silent = {("api.test", "A"): ["127.0.0.1"]}, True
    edge = start(tmp_path, api, "api.test", servers="127.0.9.4 127.0.9.5")
    try:
        edge.wait_for("p0", POD)
    finally:
        edge.stop()
        first.stop()
        second.stop()


def test_meridianctl_falls_back_to_the_c_library(tmp_path, api):
    """Only getaddrinfo() reads HOSTALIASES, so it stands for an NSS module."""
    edge = start(tmp_path, api)
    server = NameServer(listen=("127.0.9.3", 53))
    try:
        host, port = edge.cluster.admin("eu-west-1").rsplit(":", 1)
        server.records = {("edge.test", "A"): [host]}
        (tmp_path / "aliases").write_text("alias edge.test\n")
        prefix = with_etc(edge.program.folder, resolv_conf="nameserver 127.0.9.3\n")
        for name in ("edge.test", "alias"):
            done = subprocess.run([*prefix, "env", f"HOSTALIASES={tmp_path / 'aliases'}", BIN / "meridianctl", "pool",
                                   "list", "--admin", f"{name}:{port}"], capture_output=True, text=True, timeout=60)
            assert "no answer" not in done.stderr, done
    finally:
        server.stop()
        edge.stop()
