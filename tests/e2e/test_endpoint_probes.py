# SPDX-License-Identifier: Apache-2.0
"""Local probes: an endpoint's own probe or none, targets, thresholds, body matching and inversion."""
import contextlib
import itertools
import signal
import socket
import time

import pytest

from clients import dig
from cluster import WWW, ZONE_NAME, Cluster
from name_server import NameServer
from origin import Origin, plain
from ports import free_port
from program import run_tool
from wait import until

MAIN, OTHER, STANDBY, CLOSED = "127.1.0.1", "127.1.0.2", "127.2.0.1", "127.3.0.1"
UNPROBED = {"address": STANDBY, "probe": False}
GOOD, BAD = plain("ok"), plain("", "503 Service Unavailable")
AT_ONCE = {"health": {"failback_delay": "0s", "slow_start": "0s", "flap_half_life": "0s"}}


class Site(Cluster):
    """A GTM without a cluster, and one server at MAIN."""

    def __init__(self, folder):
        super().__init__(folder)
        self.port, self.resolver = free_port(), NameServer()
        self.server = self.origins[MAIN] = Origin(MAIN, MAIN, self.port)
        self.gtm = self.add_gtm("gtm-1")
        del self.gtm.config["cluster"], self.gtm.config["regions"]
        (folder / "state").mkdir()
        self.gtm.config.update(steering=AT_ONCE, state_directory=str(folder / "state"))
        self.gtm.config["dns"]["resolvers"] = [self.resolver.address]

    def probe(self, **keys) -> dict:
        return {"scheme": "http", "port": self.port, "interval": "100ms", "timeout": "20s", **keys}

    def pair(self, address=MAIN, **keys) -> dict:
        return {"endpoints": {"main": [{"address": address, "probe": self.probe(**keys)}], "sorry": [UNPROBED]}}

    def configure(self, names: dict):
        self.gtm.config["dns"]["zones"][0]["steer"] = steer_list(names)
        self.gtm.write_config()
        return self.gtm

    def answer(self, name: str) -> str:
        return answer(self, "gtm-1", name)

    def expect(self, **answers):
        for name, value in answers.items():
            until(lambda name=name, value=value: self.answer(name) == value, f"{name} is {value}", 60, 0.1)

    def await_probes(self, path: str, n: int):
        goal = len(self.server.requests(path)) + n
        until(lambda: len(self.server.requests(path)) >= goal, f"{n} probes of {path}", 60)


def steer_list(names: dict) -> list[dict]:
    return [{"name": f"{name}.{ZONE_NAME}", "policy": "failover", **keys} for name, keys in names.items()]


def answer(cluster, gtm: str, name: str) -> str:
    return " ".join(sorted(dig(cluster.dns(gtm), f"{name}.{ZONE_NAME}").addresses))


@pytest.fixture
def site(tmp_path):
    site = Site(tmp_path)
    yield site
    site.stop()
    site.resolver.stop()


@contextlib.contextmanager
def black_hole(ip: str, port: int):
    """The kernel drops SYNs while the accept queue is full."""
    with socket.create_server((ip, port), backlog=0), socket.create_connection((ip, port)):
        yield


def test_a_dead_primary_fails_over_to_an_unprobed_standby(site):
    quick = {"timeout": "200ms"}
    names = {
        "refused": site.pair(CLOSED),
        "silent": site.pair(OTHER, **quick),
        "tcp": site.pair(OTHER, scheme="tcp", **quick),
        "inherited": {"probe": site.probe(**quick), "endpoints": {"main": [OTHER], "sorry": [UNPROBED]}},
        "off": {"probe": False, "endpoints": {**site.pair(CLOSED)["endpoints"], "sorry": [STANDBY]}},
        "static": {"service": "static", "probe": site.probe(scheme="tcp", **quick), "regions": ["main", "sorry"],
                   "endpoints": {"sorry": [UNPROBED]}},
        "parent": {"endpoints": {"main": [f"pool.{ZONE_NAME}"], "sorry": [STANDBY]}},
    }
    site.gtm.config["regions"] = [{"name": "main", "static_addresses": [OTHER]}, {"name": "sorry"}]
    dead = {"probe": site.probe(**quick), "endpoints": {"main": [OTHER], "sorry": [CLOSED]}}
    with black_hole(OTHER, site.port):
        site.configure({**names, "pool": dead, "dead": dead}).start()
        site.expect(**dict.fromkeys(names, STANDBY))
        until(lambda: [each["in_dns"] for each in site.status("gtm-1")["addresses"]["failing"]
                       if each["service"] == f"dead.{ZONE_NAME}"] == [True, True], "the dead name fails open", pause_s=0.2)
        site.expect(dead=OTHER)
    assert {each["region"] for each in site.status("gtm-1")["probes"] if each["service"] == f"dead.{ZONE_NAME}"} == {"main", "sorry"}


def test_a_probe_sends_its_own_headers(site):
    token = site.folder / "token"
    token.write_text("\ufeffBearer SECRET-1\r\n")
    token.chmod(0o600)
    site.server.answers["/h"] = lambda seen, peer: peer.sock.sendall(GOOD if seen.header("Authorization") == "Bearer SECRET-1" else BAD)
    pairs = {name: site.pair(path="/h", host="a.test", headers={"Authorization": value, "User-Agent": name})
             for name, value in {"file": {"file": str(token)}, "right": "Bearer SECRET-1", "wrong": "Bearer SECRET-2"}.items()}
    pairs["twice"] = site.pair(path="/h", headers={"Authorization": "Bearer SECRET-2"})
    pairs["twice"]["endpoints"]["main"] += site.pair(path="/h", headers={"Authorization": "Bearer SECRET-1"})["endpoints"]["main"]
    gtm = site.configure(pairs).start()
    site.expect(wrong=STANDBY, right=MAIN, file=MAIN)
    until(lambda: {seen.header("User-Agent") for seen in site.server.requests("/h")} >= {"file", "right", "wrong"}, "none is merged")
    assert "listed twice" not in gtm.log()
    token.write_text("Bearer SECRET-3")
    gtm.signal(signal.SIGHUP)
    site.expect(file=STANDBY, right=MAIN)
    shown = run_tool("meridianctl", "config", "show", "--admin", f"unix:{gtm.folder / 'admin.sock'}")
    assert "User-Agent" in shown and "SECRET" not in shown + gtm.log() + str(site.status("gtm-1"))


@pytest.mark.parametrize("keys, error", [
    ({"headers": {"A": "SECRET\r\nB: c"}}, "invalid value for the header A"),
    ({"headers": {"A": "SECRET\0"}}, ""),
    ({"headers": {"A": None}}, ""),
    ({"headers": {"A: SECRET": "b"}}, "invalid header name"),
    ({"headers": {"host": "SECRET"}}, "the probe's `host`"),
    ({"headers": {"content-length": "1"}}, "the probe controls"),
    ({"headers": {"Meridian-Probe-Proof": "SECRET"}}, "the probe controls"),
    ({"headers": {"A": "SECRET" * 2000, "B": "SECRET" * 2000}}, "bytes of headers exceed"),
    ({"headers": {f"A{i}": "SECRET" for i in range(33)}}, "33 headers exceed"),
    ({"headers": {"A": {"file": "absent"}}}, "cannot read a header value"),
    ({"headers": {"A": "SECRET"}, "scheme": "tcp"}, "sends no request"),
])
def test_invalid_probe_headers_are_refused(site, keys, error):
    said = run_tool("meridian-gtm", "--check", site.configure({"www": site.pair(**keys)}).path, status=78)
    assert error in said and "SECRET" not in said


def test_the_default_probe_reports_a_dead_pool(site):
    port = free_port()
    with socket.create_server((OTHER, port)), socket.create_server((CLOSED, port)):
        site.configure({"pool": {"https": {"port": port}, "endpoints": {"a": [OTHER], "b": [CLOSED]}},
                        "parent": {"endpoints": {"a": [f"pool.{ZONE_NAME}"], "b": [UNPROBED]}}}).start()
        until(lambda: site.status("gtm-1")["addresses"]["reachable"] == 2, "the pool has worked", pause_s=0.2)
    site.expect(parent=STANDBY)


def test_body_invert_host_and_target(site):
    def in_pieces(_, peer):
        peer.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for piece in b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nre", b"a\r\n2\r\nd", b"y\r\n0\r\n\r\n":
            peer.sock.sendall(piece)

    site.server.answers.update({"/pieces": in_pieces, "/edge": plain("." * 5115 + "ready" + "." * 99),
                                "/late": plain("." * 5116 + "ready"), "/empty": plain(""), "/bad": BAD})
    site.resolver.records["check.example.net", "A"] = [MAIN, CLOSED]
    up = {"pieces": site.pair(path="/pieces", body="ready"), "edge": site.pair(path="/edge", body="ready"),
          "not-refused": site.pair(target=CLOSED, invert=True), "not-silent": site.pair(target=OTHER, invert=True, timeout="200ms"),
          "not-gone": site.pair(target="gone.example.net", invert=True), "named": site.pair(target="Check.example.net.", path="/host"),
          "*.wild": site.pair(path="/host"), "v4": site.pair(path="/host", host="192.0.2.1"), "v6": site.pair(path="/host", host="fd00::1")}
    down = {"late": site.pair(path="/late", body="ready"), "empty": site.pair(path="/empty", body="ready"), "inverted": site.pair(invert=True),
            "gone": site.pair(target="gone.example.net"), "aimed": site.pair(target=CLOSED),
            "not-named": site.pair(target="check.example.net", invert=True)}
    up["twice"] = {"endpoints": {"main": site.pair(path="/bad")["endpoints"]["main"] + site.pair()["endpoints"]["main"], "sorry": [UNPROBED]}}
    with black_hole(OTHER, site.port):
        site.configure({**up, **down, "cname": site.pair("gone.example.net", target=MAIN)}).start()
        site.expect(**dict.fromkeys(down, STANDBY))
        site.await_probes("/pieces", 10)
        assert {name: site.answer(name) for name in up} == dict.fromkeys(up, MAIN)
    assert {seen.header("Host").lower() for seen in site.server.requests("/host")} == {
        f"{host}:{site.port}" for host in ("check.example.net", f"probe.wild.{ZONE_NAME}", "192.0.2.1", "[fd00::1]")}
    for name, text in ("aimed", f"{CLOSED}:{site.port} (probe target of endpoint {MAIN} in main) fails"), ("gone", "does not resolve"), (
            "late", "lacks the expected text"), ("cname", "CNAME gone.example.net"):
        assert text in run_tool("meridianctl", "explain", f"{name}.{ZONE_NAME}", "--client", "10.0.0.1", "--admin", site.gtm.config["admin"]["listen"])


def test_thresholds_hold_across_a_reload_and_a_restart(site):
    def play(*responses):
        cycle = itertools.cycle(responses)
        site.server.answers["/"] = lambda _, peer: peer.sock.sendall(next(cycle))

    def stays(value, n_probes):
        for _ in range(n_probes):
            assert site.answer("app") == value
            site.await_probes("/", 1)

    play(*[BAD] * 7, GOOD, GOOD)
    site.configure({"app": site.pair(fall=10, rise=10)}).start()
    stays(MAIN, 18)
    play(BAD)
    site.expect(app=STANDBY)
    play(*[GOOD] * 6, BAD, BAD)
    site.configure({"new": site.pair(path="/new"), "app": site.pair(fall=9, rise=10)}).signal(signal.SIGHUP)
    stays(STANDBY, 12)
    assert site.gtm.stop() == 0
    site.gtm.start()
    stays(STANDBY, 12)
    play(GOOD)
    site.expect(app=MAIN)


def test_a_stall_of_the_gtm_is_no_failure(site):
    def stall(_, peer):
        site.server.answers["/"] = GOOD
        site.gtm.signal(signal.SIGSTOP)
        end = time.monotonic() + 3.2
        until(lambda: time.monotonic() > end, "the probe's timeout has passed")
        peer.sock.sendall(GOOD)
        site.gtm.signal(signal.SIGCONT)

    site.configure({"app": site.pair(fall=1, timeout="3s")}).start()
    site.server.answers["/"] = stall
    site.await_probes("/", 3)
    assert site.metric("gtm-1", "meridian_probe_address_checks_failed_total") == 0


def test_thresholds_count_across_the_changing_addresses_of_a_host(site):
    def rotate(here, there, response):
        def serve(_, peer):
            peer.sock.sendall(response)
            site.resolver.records["lb.example.net", "A"] = [there]
        site.origins[here].answers["/"] = serve

    site.origins[OTHER] = Origin(OTHER, OTHER, site.port)
    site.resolver.records["lb.example.net", "A"] = [MAIN]
    rotate(MAIN, OTHER, BAD)
    rotate(OTHER, MAIN, BAD)
    site.configure({"app": site.pair(target="lb.example.net", interval="60s")}).start()
    site.expect(app=STANDBY)
    rotate(MAIN, OTHER, GOOD)
    rotate(OTHER, MAIN, GOOD)
    site.expect(app=MAIN)


def test_many_names_share_one_probe(site):
    site.configure({f"n{i}": site.pair(f"127.4.{i // 200}.{i % 200 + 1}", target=MAIN, host="a.test") for i in range(300)}).start()
    site.server.answers["/"] = BAD
    site.expect(n0=STANDBY, n299=STANDBY)
    assert site.metric("gtm-1", "meridian_probe_address_targets") == 1


def test_check(site):
    def check(names, status=78):
        return run_tool("meridian-gtm", "--check", site.configure(names).path, status=status)

    said = check({"a": site.pair(target="a.test:80"), "b": site.pair(scheme="tcp", body="ok"), "c": site.pair(body="x" * 5121),
                  "d": {**site.pair(), "probe": {"target": MAIN}}})
    for text in "invalid `target`", "sends no request", "1 to 5120 bytes", "the same health":
        assert text in said
    assert "leads to a steered name" in check({"a": site.pair(target=f"a.{ZONE_NAME}")})
    assert "add a `target`" in check({"a": site.pair(f"b.{ZONE_NAME}"), "b": site.pair()})
    assert "has no effect" in check({"a": {**site.pair(), "probe": {}}}, 0)
    assert "differ" in check({name: {**site.pair(path=f"/{name}"), "service": "s"} for name in "ab"})
    shared = {"service": "s", "endpoints": {"main": [MAIN]}}
    assert "on all of them" in check({"a": shared, "b": {**shared, "probe": False}})
    assert "grow about 2.4 times" in check({f"n{i}": site.pair(f"lb{i}.example.net", scheme="https") for i in range(60)}, 0)


def test_gtms_vote_on_local_probes(empty_cluster):
    """The first 600 names exceed the results that a GTM publishes unasked. Only gtm-1 cannot complete a TLS handshake."""
    cluster = empty_cluster
    cluster.add_region("eu-west", 1)
    edge, origin = cluster.address["eu-west-1"], cluster.origins["eu-west-origin-1"]
    origin.answers["/probe"] = GOOD
    names = {f"n{i}": {"endpoints": {"sorry": [f"127.4.{i // 200}.{i % 200 + 1}"]},
                       "probe": {"scheme": "tcp", "port": cluster.ports.http, "invert": True, "interval": "60s"}} for i in range(600)}
    probe = {"port": cluster.ports.https, "host": WWW, "verify": False, "path": "/probe", "body": "ok", "interval": "300ms", "timeout": "20s"}
    names["app"] = {"service": "web", "endpoints": {"sorry": [UNPROBED]}, "probe": probe}
    for name in "gtm-1", "gtm-2":
        gtm = cluster.add_gtm(name)
        gtm.config["regions"].append({"name": "sorry"})
        gtm.config["dns"]["zones"][0]["steer"] = steer_list(names)
        gtm.config["steering"] = AT_ONCE
    (cluster.folder / "openssl.cnf").write_text(
        "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nSignatureAlgorithms = RSA-PSS+SHA256\n")
    cluster.gtms["gtm-1"].prefix = ["env", f"OPENSSL_CONF={cluster.folder}/openssl.cnf"]
    for program in cluster.programs:
        program.write_config()
        program.start()

    def expect(value):
        until(lambda: all(answer(cluster, gtm, "app") == value for gtm in cluster.gtms), f"both answer {value}", 90, 0.2)

    expect(edge)
    origin.answers["/probe"] = plain("error")
    expect(STANDBY)
    origin.answers["/probe"] = GOOD
    expect(edge)
    assert cluster.gtms["gtm-2"].stop() == 0
    until(lambda: answer(cluster, "gtm-1", "app") == STANDBY, "gtm-1 decides alone", 90, 0.2)
