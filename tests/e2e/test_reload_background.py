# SPDX-License-Identifier: Apache-2.0
"""A reload parses only the certificates that have changed, and a slow file does not hold up the control thread."""
import concurrent.futures
import json
import os
import pathlib
import signal
import socket
import ssl

import pytest

from clients import admin_get
from cluster import WWW
from one_edge import HOST, OneEdge
from origin import plain
from pki import Pki
from stall import slow_file
from wait import until

EDGE, DEADLINE_S = "eu-west-1", 60


class Site(OneEdge):
    def __init__(self, folder):
        super().__init__(folder)
        self.pki = Pki(folder / "pki")
        config = self.program.config
        self.tls = config["listeners"][1]["tls"]
        self.tls["certificates"] += [self.pki.bundle(name, f"{name}.test") for name in "abc"]
        self.files = {"config": self.program.path, "certificate": self.certificate("a"),
                      "guard": folder / "banned.txt", "discovery": folder / "origins.json"}
        self.files["guard"].write_text("192.0.2.0/24\n")
        self.files["discovery"].write_text(json.dumps({"origins": [{"address": self.origin.address}]}))
        config["guards"] = [{"name": "ban", "access": [{"name": "listed", "lists": [str(self.files["guard"])]}]}]
        config["stores"] = [{"name": "main", "memory": "16MiB"}]
        config["pools"] = [{"name": "app", "discover": {"file": str(self.files["discovery"])}, "health_check": {
            "http": {"path": "/health"}, "interval": "100ms", "timeout": "10s", "rise": 1, "fall": 1}}]
        config["services"][0]["routes"] += [
            {"path": {"prefix": "/page"}, "proxy": {"pool": "app"}, "cache": {"store": "main"}, "guards": ["ban"]}]
        self.origin.answers["/page"] = plain("page", Cache_Control="max-age=1000")
        self.systemd = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.systemd.bind(str(folder / "notify"))
        self.program.prefix = ["env", f"NOTIFY_SOCKET={folder}/notify", "WATCHDOG_USEC=1000000"]
        self.program.write_config()

    def certificate(self, name: str) -> pathlib.Path:
        return self.pki.folder / f"{name}.pem"

    def handshake(self, name: str) -> tuple[str, str]:
        """The serial number of the certificate, and the TLS version."""
        host, port = self.cluster.https(EDGE).rsplit(":", 1)
        with socket.create_connection((host, int(port)), DEADLINE_S) as sock, \
                ssl.create_default_context(cafile=self.pki.ca).wrap_socket(sock, server_hostname=f"{name}.test") as tls:
            return tls.getpeercert()["serialNumber"], tls.version()

    def serves(self, name: str, file: pathlib.Path) -> None:
        serial = self.pki.openssl("x509", "-in", file, "-noout", "-serial").strip().split("=")[1]
        until(lambda: self.handshake(name)[0] == serial, f"the new certificate of {name} is served", DEADLINE_S)

    def parsed_by_reload(self) -> float:
        before = self.metric("meridian_certificates_parsed_total")
        self.reload()
        return self.metric("meridian_certificates_parsed_total") - before

    def feeds_the_watchdog(self) -> None:
        self.systemd.setblocking(False)
        with pytest.raises(BlockingIOError):
            while True:
                self.systemd.recv(4096)
        self.systemd.settimeout(DEADLINE_S)
        for _ in range(2):
            while self.systemd.recv(4096) != b"WATCHDOG=1":
                pass

    def origins_up(self) -> float:
        return self.metric("meridian_edge_origins_up")

    def page_is_hit(self) -> bool:
        return b"; hit" in self.ask(b"GET /page HTTP/1.1\r\n" + HOST + b"Connection: close\r\n\r\n")


@pytest.fixture
def site(tmp_path):
    it = Site(tmp_path)
    yield it
    it.stop()
    it.systemd.close()


def test_only_changed_certificates_are_parsed(site):
    site.start()
    assert site.metric("meridian_certificates_parsed_total") == 4
    assert site.parsed_by_reload() == 1, "only the listener's first"
    site.tls["certificates"].append(site.pki.bundle("d", "d.test"))
    assert site.parsed_by_reload() == 2
    site.serves("b", site.certificate("b"))
    site.tls["max_version"] = "1.2"
    assert site.parsed_by_reload() == 5
    until(lambda: site.handshake("b")[1] == "TLSv1.2", "the new setting applies", DEADLINE_S)


@pytest.mark.parametrize("by", ["reload", "watch"])
def test_a_change_is_noticed_despite_equal_size_and_time(site, by):
    def rewrite(path: pathlib.Path, source: pathlib.Path) -> None:
        path.write_text(source.read_text().ljust(4096, "\n"))
        os.utime(path, (1, 1))

    for name in "ab":
        site.pki.bundle(f"new-{name}", f"{name}.test")
    rewrite(site.certificate("a"), site.certificate("a"))
    rewrite(site.certificate("old-b"), site.certificate("b"))
    rewrite(site.certificate("new-b"), site.certificate("new-b"))
    site.certificate("b").unlink()
    site.certificate("b").symlink_to("old-b.pem")
    site.start()
    rewrite(site.certificate("a"), site.certificate("new-a"))
    site.certificate("link").symlink_to("new-b.pem")
    site.certificate("link").rename(site.certificate("b"))
    if by == "reload":
        site.reload()
    for name in "ab":
        site.serves(name, site.certificate(f"new-{name}"))


@pytest.mark.parametrize("file", ["config", "certificate", "guard", "discovery"])
def test_health_checks_purges_and_the_watchdog_go_on_while_a_file_is_slow(site, file):
    site.start()
    until(site.page_is_hit, "the page is cached", DEADLINE_S)
    with slow_file(site.files[file]) as is_awaited:
        if file in ("guard", "discovery"):
            until(is_awaited, "the edge notices the new file", DEADLINE_S)
        site.program.signal(signal.SIGHUP)
        until(is_awaited, "the edge opens the file", DEADLINE_S)
        site.cluster.ctl(EDGE, "purge", f"http://{WWW}/page")
        assert not site.page_is_hit()
        site.origin.answers["/health"] = lambda seen, peer: peer.sock.close()
        until(lambda: site.origins_up() == 0, "the health check fails", DEADLINE_S)
        site.feeds_the_watchdog()
        assert is_awaited(), "all this happened while the file was slow"
    until(lambda: site.metric("meridian_config_reloads_total") == 1, "the reload finishes", DEADLINE_S)


def test_the_watchdog_is_fed_while_the_first_configuration_loads(site):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with slow_file(site.certificate("a")) as is_awaited:
            started = pool.submit(site.start)
            until(is_awaited, "the edge opens the certificate", DEADLINE_S)
            site.feeds_the_watchdog()
            assert is_awaited()
        started.result()


def test_a_fifo_as_configuration_file_is_refused_at_a_reload(site):
    site.start()
    site.program.path.unlink()
    os.mkfifo(site.program.path)
    site.program.signal(signal.SIGHUP)
    until(lambda: site.program.says("a reload needs a regular file"), "the reload is refused", DEADLINE_S)
    site.program.path.unlink()
    site.reload()
    assert admin_get(site.cluster.admin(EDGE), "/healthz")
