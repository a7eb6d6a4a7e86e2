# SPDX-License-Identifier: Apache-2.0
"""Who may come: by address, by files of addresses that change, by country, header and certificate; and what becomes of who
may not. Each in both directions."""
import pathlib
import socket
import time

import pytest

from clients import curl
from cluster import WWW
from http3 import H3, HandshakeError
from one_edge import HOST, OneEdge
from pki import Pki
from program import run_tool
from wait import until

COUNTRIES = pathlib.Path(__file__).parents[2] / "deploy/geo/country.mmdb"
RULES = {
    "list": [{"name": "listed", "lists": ["banned.txt"]}],
    "country": [{"name": "embargo", "countries": ["IE", "ZZ"]}],
    "header": [{"name": "bots", "headers": [{"name": "User-Agent", "regex": "(?i)scraper"}]}],
    "doubt": [{"name": "slow", "headers": [{"name": "User-Agent", "regex": "^(a+)+$"}]}],
    "sure": [{"name": "known", "action": "allow", "headers": [{"name": "User-Agent", "regex": "^(a+)+$", "not": True}]}, {"name": "rest"}],
    "alice": [{"name": "alice", "action": "allow", "certificate": {"subjects": ["CN=alice*"]}}, {"name": "rest"}],
    "ours": [{"name": "ours", "action": "allow", "certificate": {"issuers": ["CN=?"]}}, {"name": "rest"}],
    "theirs": [{"name": "theirs", "action": "allow", "certificate": {"issuers": ["CN=Others*"]}}, {"name": "rest"}],
    "none": [{"name": "anonymous", "certificate": {"missing": True}}],
    "finger": [{"name": "one", "certificate": {"fingerprints": ["?"]}}],
    "drop": [{"name": "gone", "action": "drop", "clients": ["192.0.2.0/24"]}],
    "pit": [{"name": "slow", "action": "tarpit", "clients": ["192.0.2.0/24"], "tarpit_delay": "1s", "tarpit_max_clients": 1}],
    "door": [{"name": "early", "clients": ["127.0.0.66/32", "127.0.0.77/32", "198.51.100.0/24"]}],
}


class Site(OneEdge):
    def __init__(self, folder):
        super().__init__(folder, [{"path": {"prefix": "/"}, "proxy": {"pool": "app"}}] + [
            {"path": {"prefix": f"/{name}/"}, "proxy": {"pool": "app"}, "guards": [name]} for name in RULES],
            forwarded={"trusted": ["127.0.0.1/32"]}, geography={"database": str(COUNTRIES)},
            access_log={"template": "$path $status $reason $guard"})
        pki = Pki(folder / "pki")
        self.alice, self.bob = pki.issue("alice"), pki.issue("bob")
        finger = pki.openssl("x509", "-in", self.alice["certificate"], "-noout", "-fingerprint", "-sha256")
        RULES["finger"][0]["certificate"]["fingerprints"] = [finger.strip().split("=")[1]]
        issuer = pki.openssl("x509", "-in", self.alice["certificate"], "-noout", "-issuer", "-nameopt", "RFC2253")
        RULES["ours"][0]["certificate"]["issuers"] = [issuer.strip().removeprefix("issuer=")]
        config = self.program.config
        config["guards"] = [{"name": name, "access": rules} for name, rules in RULES.items()]
        with socket.socket() as free, socket.socket() as other:
            free.bind(("127.0.0.1", 0))
            other.bind(("127.0.0.1", 0))
            self.tls_port, self.door_port = free.getsockname()[1], other.getsockname()[1]
        config["listeners"] += [
            {"name": "certificates", "address": f"127.0.0.1:{self.tls_port}", "http3": True, "guards": ["door"], "tls": {
                "certificates": [pki.issue("www", WWW)],
                "client_certificate": {"ca": str(pki.ca), "verify": "optional"}}},
            {"name": "door", "address": f"127.0.0.1:{self.door_port}", "guards": ["door"],
             "proxy_protocol": {"trusted": ["127.0.0.77/32"]}}]
        self.list = self.program.folder / "banned.txt"
        self.list.write_text("# ours\n198.51.100.0/24\n")
        self.program.write_config()

    def status(self, path, client="203.0.113.1", *options):
        return curl(f"{self.url}{path}", "-H", f"Host: {WWW}", "-H", f"X-Forwarded-For: {client}", *options).status

    def tls(self, path, files=None):
        if self.bridge:
            with H3(f"127.0.0.1:{self.tls_port}", certificate=files) as h3:
                return h3.get(path).status
        shown = ["--cert", files["certificate"], "--key", files["key"]] if files else []
        return curl(f"https://{WWW}:{self.tls_port}{path}", "-k", "--resolve", f"{WWW}:{self.tls_port}:127.0.0.1", *shown).status

    def refused(self, guard, rule):
        return self.metric(f'meridian_edge_guard_refused_total{{guard="{guard}",rule="{rule}"}}')

    def knock(self, source, first=b""):
        """What somebody gets who connects from there."""
        with socket.create_connection(("127.0.0.1", self.door_port), timeout=10, source_address=(source, 0)) as sock:
            try:
                sock.sendall(first + b"GET / HTTP/1.1\r\n" + HOST + b"Connection: close\r\n\r\n")
                return sock.recv(65536)
            except OSError:
                return b""


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    edge = Site(tmp_path_factory.mktemp("access"))
    yield edge.over(transport).start()
    edge.stop()


def test_a_list_holds_as_soon_as_it_has_changed(edge):
    assert edge.status("/list/", "198.51.100.9") == 403 and edge.status("/list/", "192.0.2.9") == 200
    edge.list.write_text("192.0.2.0/24 ; SBL1\r\n2001:db8::/32\r\n")
    until(lambda: edge.status("/list/", "192.0.2.9") == 403, "the new list holds")
    assert edge.status("/list/", "198.51.100.9") == 200 and edge.status("/list/", "2001:db8::7") == 403


def test_a_list_that_is_wrong_leaves_what_was_there(edge):
    edge.list.write_text("192.0.2.0/24\n")
    until(lambda: edge.status("/list/", "192.0.2.9") == 403, "the list holds")
    edge.list.write_text("198.51.100.0/24\n192.0.2.0/99\n")
    until(lambda: "guard.file-kept" in edge.program.log() and "line 2:" in edge.program.log(), "the log names the line")
    assert edge.status("/list/", "192.0.2.9") == 403 and edge.status("/list/", "198.51.100.9") == 200
    said = run_tool("meridian-edge", "--check", edge.program.path, status=78)
    assert 'banned.txt: line 2: "192.0.2.0/99" is not an IP address or CIDR prefix' in said
    edge.list.write_text("")
    until(lambda: edge.status("/list/", "192.0.2.9") == 200, "an empty list has nobody")


def test_clients_are_known_by_their_country(edge):
    assert edge.status("/country/", "193.1.0.1") == 403 and edge.status("/country/", "2001:770::1") == 403
    assert edge.status("/country/", "165.21.0.1") == 200
    assert edge.status("/country/", "10.0.0.1") == 403


def test_who_forges_hops_is_who_he_is(edge):
    """Left of the first hop that nobody trusts, anyone may have written."""
    assert edge.status("/country/", "165.21.0.1, 193.1.0.1") == 403
    assert edge.status("/country/", "193.1.0.1, 165.21.0.1") == 200
    assert edge.status("/country/", "193.1.0.1, 165.21.0.1, 127.0.0.1") == 200
    assert edge.status("/country/", "165.21.0.1", "-H", "X-Forwarded-For: 193.1.0.1") == 403
    # Not by a proxy: what it says of others is worth nothing.
    assert edge.status("/country/", "165.21.0.1", "--interface", "127.0.0.5") == 403


def test_a_header_tells(edge):
    assert edge.status("/header/", "192.0.2.1", "-A", "BigScraper/2") == 403
    assert edge.status("/header/", "192.0.2.1", "-A", "Browser") == 200


def test_in_doubt_nobody_is_let_in(edge):
    """Some texts take an expression more steps than it has; a client chooses its own."""
    before = edge.metric("meridian_edge_regex_limits_total")
    assert edge.status("/doubt/", "192.0.2.1", "-A", 60 * "a" + "!") == 403
    assert edge.status("/sure/", "192.0.2.1", "-A", 60 * "a" + "!") == 403
    assert edge.metric("meridian_edge_regex_limits_total") == before + 2
    assert edge.status("/doubt/", "192.0.2.1", "-A", "b") == 200 and edge.status("/sure/", "192.0.2.1", "-A", "b") == 200


def test_a_certificate_tells(edge):
    assert [edge.tls("/alice/", who) for who in (edge.alice, edge.bob, None)] == [200, 403, 403]
    assert [edge.tls("/ours/", who) for who in (edge.alice, None)] == [200, 403]
    assert edge.tls("/theirs/", edge.alice) == 403
    assert [edge.tls("/none/", who) for who in (edge.alice, None)] == [200, 403]
    assert [edge.tls("/finger/", who) for who in (edge.alice, edge.bob)] == [403, 200]
    assert edge.status("/none/") == 403


def test_who_is_dropped_hears_nothing(edge):
    got = curl(f"{edge.url}/drop/a", "-H", f"Host: {WWW}", "-H", "X-Forwarded-For: 192.0.2.1")
    assert got.status == 0 and got.exit in (52, 56)
    assert "guard-denied drop/gone" in edge.log_line("/drop/a")
    assert edge.status("/drop/b") == 200


def test_a_tarpit_takes_its_time(edge):
    with edge.client() as held:
        began = time.monotonic()
        held.sock.sendall(b"GET /pit/a HTTP/1.1\r\nX-Forwarded-For: 192.0.2.1\r\n" + HOST + b"\r\n")
        until(lambda: edge.refused("pit", "slow") == 1, "it is in the pit")
        assert edge.status("/pit/b", "192.0.2.1") == 403  # there is room for one
        assert b" 403 " in held.until(b"\r\n") and time.monotonic() - began >= 1
    assert edge.status("/pit/c") == 200


def test_a_listener_refuses_before_anything_is_said(edge):
    introduced = b"PROXY TCP4 %s 127.0.0.1 1 2\r\n"
    assert b" 200 " in edge.knock("127.0.0.5") and edge.knock("127.0.0.66") == b""
    assert b" 200 " in edge.knock("127.0.0.77", introduced % b"192.0.2.1")
    assert edge.knock("127.0.0.77", introduced % b"198.51.100.1") == b""
    assert edge.refused("door", "early") == 2
    with pytest.raises((HandshakeError, TimeoutError)):
        H3(f"127.0.0.1:{edge.tls_port}", source="127.0.0.66", timeout_s=0.5)
    until(lambda: edge.refused("door", "early") > 2, "the QUIC connection is refused")
    # What a proxy says for itself, such as whether we are up, is not for the guards.
    assert b" 200 " in edge.knock("127.0.0.77", b"PROXY UNKNOWN\r\n")


def test_a_listener_knows_no_request(edge):
    config = edge.program.config
    config["listeners"][-1]["guards"] = ["door", "header"]
    config["guards"][1]["access"][0]["countries"].append("Ireland")
    edge.program.write_config()
    assert '"Ireland" is not a country code' in run_tool("meridian-edge", "--check", edge.program.path, status=78)
    config["guards"][1]["access"][0]["countries"].pop()
    edge.program.write_config()
    edge.list.write_text("")
    said = run_tool("meridian-edge", "--check", edge.program.path, status=78)
    assert '"header" has "access" rules that need an HTTP request' in said
