# SPDX-License-Identifier: Apache-2.0
"""Which CAs the TLS clients trust, and what the edge reports about a client certificate that is rejected."""
import json
import os
import shutil
import ssl
import subprocess

import pytest

from clients import curl
from discover_edge import DiscoverEdge
from hung_disk import HungDisk
from kubernetes import endpoint_slice
from origin import Peer, plain
from pki import Pki
from program import BIN
from tcp_site import Server
from wait import until

POD = "127.0.0.1:9001"


class Https(Server):
    """Answers every request with a list of EndpointSlices, so a watch ends at once and its connection is reused."""

    def __init__(self, files: dict[str, str], client_ca: object = None):
        self.paths: set[str] = set()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(files["certificate"], files["key"])
        if client_ca:
            context.verify_mode = ssl.CERT_REQUIRED
            context.load_verify_locations(client_ca)
        super().__init__(self.handle, context)
        self.url = f"https://localhost:{self.port}"

    def handle(self, sock) -> None:
        peer, listed = Peer(sock), {"metadata": {"resourceVersion": "1"}, "items": [endpoint_slice("a", 1, POD)]}
        while (request := peer.until(b"\r\n\r\n")).startswith(b"GET "):
            path = request.split()[1].decode()
            self.paths.add(path)
            sock.sendall(plain(b"" if "watch=" in path else json.dumps(listed).encode()))

    def source(self, **tls: str) -> dict:
        return {"kubernetes": {"service": "app", "server": self.url, "token_file": "/dev/null", "tls": tls}}


def test_a_configured_ca_replaces_those_of_the_system(tmp_path):
    public, private, system = Pki(tmp_path / "public", "Public"), Pki(tmp_path / "private"), tmp_path / "system"
    system.mkdir()
    shutil.copy(public.ca, system / "ca-certificates.crt")
    public.openssl("rehash", system)
    prefix = ["unshare", "--mount", "env", f"SSL_CERT_DIR={system}", f"SSL_CERT_FILE={public.ca}", "sh", "-c",
              f'mount --bind {system} /etc/ssl/certs && exec "$@"', "sh"]
    files, ca = public.issue("server", "localhost"), str(private.ca)
    trusted, refused = Https(files), Https(files)
    edge = DiscoverEdge(tmp_path, {"system": trusted.source(), "same-server": trusted.source(ca=ca),
                                   "private": refused.source(ca=ca)})
    edge.program.config["pools"].append({"name": "checked", "origins": [refused.address], "health_check": {"http": {}},
                                         "tls": {"ca": ca, "server_name": "localhost"}})
    edge.program.config["guards"] = [{"name": "login", "jwt": {"keys_url": refused.url + "/jwks", "keys_ca": ca}}]
    edge.program.config["services"][0]["guards"] = ["login"]
    edge.program.write_config()
    edge.program.prefix = prefix
    try:
        edge.program.start()
        edge.wait_for("system", POD)
        for pool in ("same-server", "private"):
            edge.wait_for(pool, error="certificate")
        for user in ("checked", "/jwks"):
            until(lambda: any(user in line and "certificate" in line for line in edge.program.log().splitlines()),
                  f"the server of {user} is refused")
        done = subprocess.run([*prefix, BIN / "meridianctl", "status", "--admin", refused.url, "--ca", ca],
                              capture_output=True, text=True, timeout=60)
        assert "certificate" in done.stderr and not refused.paths
    finally:
        edge.stop()


def test_a_replaced_ca_file_applies_to_the_next_request(tmp_path):
    right, wrong, ca = Pki(tmp_path / "right"), Pki(tmp_path / "wrong", "Wrong"), tmp_path / "ca.pem"
    shutil.copy(right.ca, ca)
    edge = DiscoverEdge(tmp_path, {"pods": Https(right.issue("server", "localhost")).source(ca=str(ca))})
    try:
        edge.program.start()
        edge.wait_for("pods", POD)
        for pki, error in ((wrong, "certificate"), (right, "")):
            shutil.copy(pki.ca, tmp_path / "new.pem")
            (tmp_path / "new.pem").rename(ca)
            edge.wait_for("pods", POD, error=error)
    finally:
        edge.stop()


@pytest.mark.parametrize("protocol", ["http1", "http2"])
def test_a_client_certificate_without_client_auth_is_reported(tmp_path, protocol):
    pki = Pki(tmp_path / "pki")
    origin = Https(pki.issue("server", "localhost"), pki.ca)
    origin.tls.set_alpn_protocols(["h2", "http/1.1"])

    def tls(name: str, usage: str) -> dict[str, str]:
        pki.openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=edge", "-CA", pki.ca, "-CAkey",
                    pki.ca_key, "-addext", f"extendedKeyUsage={usage}", "-out", name, "-keyout", name + ".key")
        return {"ca": str(pki.ca), "certificate": str(pki.folder / name), "key": str(pki.folder / name) + ".key"}
    good, bad = tls("good", "serverAuth,clientAuth"), tls("bad", "serverAuth")
    edge = DiscoverEdge(tmp_path, {"good": origin.source(**good), "plain": origin.source(ca=good["ca"], **pki.issue("client"))})
    config = edge.program.config
    try:
        edge.program.start()
        assert not edge.program.says("clientAuth")
        config["pools"] += [{"name": "bad", "discover": origin.source(**bad)},
                            {"name": "mtls", "origins": [origin.address], "protocol": protocol,
                             "tls": {**bad, "server_name": "localhost"}}]
        config["services"][0].update(hosts=["*"], routes=[{"proxy": {"pool": "mtls"}}])
        edge.reload()
        until(lambda: edge.program.says("lacks clientAuth"), "the reload warns")
        done = subprocess.run([BIN / "meridian-edge", "--check", edge.program.path], capture_output=True, text=True,
                              timeout=60)
        assert (done.returncode, (done.stdout + done.stderr).count("lacks clientAuth")) == (0, 2), done
        until(lambda: curl(edge.url).status == 502, "the origin rejects the edge")
        until(lambda: any("tls.alert" in line and "unsupported certificate" in line and origin.address in line
                          for line in edge.program.log().splitlines()), "the alert is logged")
    finally:
        edge.stop()


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting a FUSE file system needs root")
@pytest.mark.parametrize("name, mode", [("ca", "hang"), ("certificate", "refuse"), ("key", "hang")])
def test_a_tls_file_on_a_broken_disk_fails_no_health_check(tmp_path, name, mode):
    pki = Pki(tmp_path / "pki")
    origin, tls = Https(pki.issue("server", "localhost"), pki.ca), {"ca": str(pki.ca), **pki.issue("client")}
    with HungDisk(tmp_path / "disk") as disk:
        tls[name] = str(shutil.copy(tls[name], disk.path / "file.pem"))
        edge = DiscoverEdge(tmp_path, {"pods": origin.source(**tls)})
        edge.program.config["pools"].append({
            "name": "checked", "origins": [origin.address], "tls": {**tls, "server_name": "localhost"},
            "health_check": {"http": {"path": "/health"}, "interval": "200ms", "timeout": "30s", "fall": 1}})
        edge.program.write_config()
        try:
            edge.program.start()
            edge.wait_for("pods", POD)
            until(lambda: "/health" in origin.paths, "the origin is checked")
            disk.set(mode)
            until(lambda: edge.program.says("probe.failed"), "a check is skipped")
            edge.wait_for("pods", POD, error="disk" if mode == "hang" else "error")
            disk.set("ok")
            edge.wait_for("pods", POD)
            assert not edge.program.says("origin.down")
        finally:
            disk.set("ok")
            edge.stop()
