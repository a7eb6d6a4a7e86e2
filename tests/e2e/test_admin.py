# SPDX-License-Identifier: Apache-2.0
"""The doors of the admin port: who may read, who may change, and what is written of it. The edge has a network of its
own, with addresses that are not loopback's."""
import contextlib
import json
import subprocess
import sys

import pytest

from pki import Pki
from program import BIN, Program, run_tool
from wait import until

TOKEN = "0123456789abcdef0123"
FRIEND, STRANGER = "192.0.2.1", "198.51.100.1"  # who asks one of them comes from it
TLS = "https://localhost:9443"


class Site:
    def __init__(self, folder):
        self.pki = Pki(folder / "pki")
        self.token, self.audit = folder / "token", folder / "audit.log"
        self.token.write_text(TOKEN + "\n")
        self.socket = f"unix:{folder / 'admin.sock'}"
        tls = {"listen": "0.0.0.0:9443", **self.pki.issue("admin", "localhost"), "client_ca": str(self.pki.ca),
               "client_crl": str(self.pki.write_crl())}
        self.edge = Program("edge", "meridian-edge", {
            "node": {"name": "edge", "region": "here"}, "workers": 1, "timeouts": {"drain_notice": "0s"},
            "admin": {"listen": "0.0.0.0:9101", "allow": [f"{FRIEND}/32"], "socket": self.socket[5:], "tls": tls,
                      "token_file": str(self.token), "audit_log": str(self.audit)},
            "listeners": [{"name": "http", "address": "127.0.0.1:8080"}],
            "services": [{"name": "web", "hosts": ["a.example"], "routes": [{"path": {"prefix": "/"}, "respond": {"status": 204}}]}],
        }, folder)
        self.edge.prefix = ["unshare", "--net", "sh", "-c",
                            f'ip link set lo up && ip addr add {FRIEND} dev lo && ip addr add {STRANGER} dev lo && exec "$@"', "sh"]

    def run(self, *words) -> subprocess.CompletedProcess:
        return subprocess.run(["nsenter", "-t", str(self.edge.pid), "-n", *words], capture_output=True, text=True, timeout=60)

    def status(self, url: str, *words) -> int:
        return int(self.run("curl", "-sk", "--noproxy", "*", "-o/dev/null", "-w%{http_code}", url, *words).stdout)

    def change(self, admin: str, *words) -> int:
        return self.run(BIN / "meridianctl", "undrain", "edge", "--admin", admin, "--ca", self.pki.ca, *words).returncode

    def last(self) -> dict:
        return json.loads(self.audit.read_text().splitlines()[-1])


def shown(files: dict) -> list[str]:
    return ["--certificate", files["certificate"], "--key", files["key"]]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("admin"))
    site.edge.start()
    yield site
    assert site.edge.stop() == 0, site.edge.log()


def test_other_machines_read_if_they_are_allowed(site):
    for scheme, port in (("http", 9101), ("https", 9443)):
        assert site.status(f"{scheme}://{FRIEND}:{port}/status") == 200
        assert site.status(f"{scheme}://{STRANGER}:{port}/status") == 403
    assert site.status(f"http://{FRIEND}:9101/metrics", "-HHost: edge.example") == 200
    assert site.status(f"http://{FRIEND}:9101/status", "-HHost: rebound.example") == 403


def test_the_token_holds_here_and_by_tls(site):
    for admin in ("127.0.0.1:9101", TLS):
        assert site.change(admin) == 77
        assert site.change(admin, "--token-file", site.token) == 0
    post = ["-XPOST", f"-HAuthorization: Bearer {TOKEN}"]
    assert site.status(f"https://{STRANGER}:9443/drain?on=0", *post) == 200
    assert site.status(f"http://{FRIEND}:9101/drain?on=0", *post) == 403
    assert site.last()["who"].startswith(f"token at {STRANGER}")
    assert TOKEN not in site.audit.read_text() + site.edge.log()


def test_a_certificate_holds_until_it_is_revoked_and_not_for_pages_of_the_web(site, tmp_path):
    alice = site.pki.issue("alice")
    assert site.change(TLS, *shown(alice)) == 0
    assert site.last()["who"].startswith("CN=alice at ")
    assert site.change(TLS, *shown(Pki(tmp_path).issue("alice"))) == 69
    assert site.status(f"{TLS}/drain?on=1", "-XPOST", "--cert", alice["certificate"], "--key", alice["key"],
                       "-HOrigin: https://evil.example") == 403
    site.pki.revoke("alice")
    site.pki.write_crl()
    until(lambda: site.change(TLS, *shown(alice)) == 69, "she is refused", pause_s=1)


def test_a_stream_ends_when_its_certificate_is_revoked(site):
    def follow(name: str) -> subprocess.Popen:
        files = site.pki.issue(name)
        curl = stack.enter_context(subprocess.Popen(
            ["nsenter", "-t", str(site.edge.pid), "-n", "curl", "-skN", "--noproxy", "*", "--cert", files["certificate"],
             "--key", files["key"], f"{TLS}/overview/stream"], stdout=subprocess.PIPE))
        stack.callback(curl.kill)
        assert curl.stdout.readline()
        return curl

    with contextlib.ExitStack() as stack:
        revoked, valid = follow("carol"), follow("dave")
        site.pki.revoke("carol")
        site.pki.write_crl()
        revoked.communicate(timeout=60)
        with pytest.raises(subprocess.TimeoutExpired):
            valid.communicate(timeout=1)


def test_a_crowd_at_the_port_does_not_lock_the_socket(site):
    crowd = "for i in $(seq 80); do exec {fd}<>/dev/tcp/127.0.0.1/9101; done; exec \"$@\""
    assert site.run("bash", "-c", crowd, "-", BIN / "meridianctl", "undrain", "edge", "--admin", site.socket).returncode == 0


def test_a_certificate_is_shown_anew_for_each_request(site):
    bob = site.pki.issue("bob")
    assert site.run("curl", "-sk", "--noproxy", "*", "--cert", bob["certificate"], "--key", bob["key"], "-w%{num_connects}",
                    f"{TLS}/healthz", f"{TLS}/healthz").stdout == "ok\n1" * 2


@pytest.mark.parametrize("wrap, port", [("", 9101), ("ssl._create_unverified_context().wrap_socket", 9443)])
@pytest.mark.parametrize("head, more", [(b"", b"GET / HTTP/1.1\r\n\r\n"),
                                        (b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", b"0" * 18)])
def test_a_stranger_who_talks_and_never_listens_is_cut_off(site, wrap, port, head, more):
    flood = (f"import socket, ssl\nline = {wrap}(socket.create_connection(('{STRANGER}', {port})))\n"
             f"try: line.sendall({head} + {more} * 4_000_000)\nexcept OSError: print('cut off')")
    assert site.run(sys.executable, "-c", flood).stdout == "cut off\n"
    assert site.status(f"{TLS}/healthz") == 200


def test_the_log_vouches_for_the_last_of_many_changes(site):
    site.run("curl", "-s", "--noproxy", "*", "-XPOST", "--unix-socket", site.socket[5:], "http://localhost/drain?on=0&reason=many[1-40]")
    assert site.edge.log().count("reason=many") == 40


def test_the_chain_goes_on_in_the_next_life_and_shows_a_forgery(site, tmp_path):
    assert site.change(site.socket, "--reason", "first") == 0
    assert site.edge.stop() == 0
    site.edge.start()
    assert site.change(site.socket) == 0
    proof = json.loads(run_tool("meridianctl", "audit", "verify", site.audit, "--json"))
    assert f"hash={proof['hash']}" in site.edge.log()
    text, forged = site.audit.read_text(), tmp_path / "forged"
    for forgery, line in ((text.replace("first", "worst"), proof["lines"]), (text.split("\n", 1)[1], 1)):
        forged.write_text(forgery)
        assert f"forged:{line}: " in run_tool("meridianctl", "audit", "verify", forged, status=2)


def test_the_chain_is_followed_beyond_a_power_cut(site):
    assert site.change(site.socket) == 0
    text = site.audit.read_text()
    site.audit.write_text(text + text[:30])
    assert site.change(site.socket) == 0
    done = site.run(BIN / "meridianctl", "audit", "verify", site.audit, "--json")
    site.audit.write_text(text)
    proof = json.loads(done.stdout)
    assert (done.returncode, proof["whole"], proof["torn"], proof["lines"]) == (2, True, 1, text.count("\n") + 1)
