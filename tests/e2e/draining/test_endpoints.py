# SPDX-License-Identifier: Apache-2.0
"""`drain endpoint` and `min_share` on a standalone GTM with a signed zone, and `--wait` in a cluster."""
import json
import signal
import socket

import dns.rdatatype
import pytest

from cluster import Cluster
from name_server import NameServer
from origin import Origin, plain
from ports import free_port
from program import run_tool
from signed_site import ZONE, SignedSite, ask
from wait import until

ONE, TWO, V6, STANDBY = "127.1.0.1", "127.1.0.2", "fd00:1::1", "127.2.0.1"
STATIC = ["127.3.0.1", "127.3.0.2", "127.3.0.3"]
HOST, OTHER_HOST = "lb.example.net", "lb2.example.net"


class Site(SignedSite):
    def ctl(self, *words: object, status: int = 0) -> str:
        return run_tool("meridianctl", *words, "--admin", f"unix:{self.folder / 'admin.sock'}", status=status)

    def answer(self, name: str, rdtype: str = "A") -> set[str]:
        return {record.to_text().rstrip(".") for rrset in ask(self.port, f"{name}.{ZONE}", rdtype).answer
                if rrset.rdtype != dns.rdatatype.RRSIG for record in rrset}

    def expect(self, name: str, *values: str, rdtype: str = "A") -> None:
        until(lambda: self.answer(name, rdtype) == set(values), f"{name} has {values}")


@pytest.fixture
def site(tmp_path):
    resolver = NameServer()
    resolver.records.update({(HOST, "A"): ["127.4.0.1"], (OTHER_HOST, "A"): ["127.4.0.2"]})
    site = Site(tmp_path, "nsec", [("ECDSAP256SHA256", "-k")])
    names = {"a": {"endpoints": {"east": [ONE, TWO, V6], "west": [STANDBY]}, "https": {}, "answers": 8},
             "b": {"endpoints": {"east": [ONE], "west": [STANDBY]}},
             "c": {"endpoints": {"east": [HOST], "west": [OTHER_HOST]}},
             "s": {"service": "web", "answers": 8}}
    config = site.gtm.config
    config["dns"]["resolvers"] = [resolver.address]
    config["dns"]["zones"][0]["steer"] = [
        {"name": f"{name}.{ZONE}", "policy": "failover", "ttl": "1s", **steer} for name, steer in names.items()]
    config["regions"] = [{"name": "east", "static_addresses": STATIC}, {"name": "west", "static_addresses": [STANDBY]}]
    config["steering"] = {"default_probe": False, "health": {"failback_delay": "0s", "slow_start": "0s"}}
    config["admin"].update(socket=str(tmp_path / "admin.sock"), audit_log=str(tmp_path / "audit.log"))
    config["state_directory"] = str(tmp_path)
    site.gtm.write_config()
    yield site.start()
    site.stop()
    resolver.stop()


def test_a_drain_applies_to_every_name_and_survives_a_restart(site):
    assert f"Endpoint {ONE} is drained; reason: disk" in site.ctl("drain", "endpoint", ONE, "--reason", "disk")
    assert f"Endpoint {V6} is drained" in site.ctl("drain", "endpoint", "[FD00:1:0::0001]")
    site.ctl("drain", "endpoint", "LB.Example.NET.")
    site.ctl("drain", "endpoint", STATIC[0])
    site.gtm.signal(signal.SIGHUP)
    site.gtm.stop()
    site.start()
    assert (site.answer("a"), site.answer("b"), site.answer("s")) == ({TWO}, {STANDBY}, set(STATIC[1:]))
    assert site.answer("a", "HTTPS") == {f'1 . ipv4hint="{TWO}"'}
    site.expect("c", OTHER_HOST)
    assert "fully validated" in site.delv(f"a.{ZONE}", "HTTPS")
    for words in ["status"], ["override"], ["drain", "list"]:
        assert f"Endpoint {ONE} is drained; reason: disk" in site.ctl(*words)
    assert f"{ONE} in east (address) is drained" in site.ctl("explain", f"b.{ZONE}", "--client", "10.0.0.1")
    assert f"{STATIC[0]} in east (static address) is drained" in site.ctl("explain", f"s.{ZONE}", "--client", "10.0.0.1")
    assert f"endpoint={ONE}" in (site.folder / "audit.log").read_text()

    assert f"undrained endpoint {HOST}" in site.ctl("undrain", "endpoint", HOST)
    site.expect("c", HOST)
    assert "found no active drain" in site.ctl("undrain", "endpoint", HOST)
    site.ctl("drain", "endpoint", ONE, "--for", "1s")
    site.expect("b", ONE)
    assert "fully validated" in site.delv(f"a.{ZONE}", "A")


def test_a_drained_endpoint_is_the_last_choice_in_a_drained_region(site):
    for endpoint in ONE, HOST, STATIC[0]:
        site.ctl("drain", "endpoint", endpoint)
    for region in "east", "west":
        site.ctl("drain", "region", region, "--ramp", "0s")
    site.expect("a", TWO)
    site.expect("b", STANDBY)
    site.expect("c", OTHER_HOST)
    site.expect("s", *STATIC[1:])
    site.ctl("drain", "endpoint", STANDBY)
    site.expect("b", ONE)


def test_a_drain_that_a_restart_would_undo_is_refused(site):
    site.gtm.stop()
    del site.gtm.config["state_directory"]
    site.gtm.write_config()
    site.start()
    for words in ["drain", "endpoint", ONE], ["drain", "region", "east"], ["override", "east", "down"]:
        assert "set `state_directory`" in site.ctl(*words, status=1)
    assert site.answer("b") == {ONE}
    site.ctl("override", "east", "clear")


def test_errors_the_last_endpoint_and_wait(site):
    assert "no drains are active" in site.ctl("drain", "list")
    assert "127.9.9.9: no steered name" in site.ctl("drain", "endpoint", "127.9.9.9", status=1)
    assert "without a port" in site.ctl("drain", "endpoint", f"{ONE}:80", status=1)
    assert "takes only" in site.ctl("drain", "endpoint", ONE, "--share", "50", status=64)
    assert json.loads(site.ctl("drain", "endpoint", ONE, "--wait", "--json"))["wait"] == {"done": True}
    out = site.ctl("drain", "endpoint", STANDBY, "--wait", "--timeout", "1s", status=1)
    assert f"warning: clients of b.{ZONE} have no other" in out and "time limit" in out
    assert site.answer("b") == {ONE}
    site.ctl("drain", "region", "west")
    assert "west" in site.ctl("drain", "list")
    assert len(json.loads(site.ctl("drain", "list", "--json"))["endpoint_drains"]) == 2


@pytest.mark.parametrize("target", [("endpoint", ONE), ("region", "east", "--ramp", "0s")])
def test_wait_needs_every_gtm_where_no_edge_sees_the_traffic(tmp_path, target):
    cluster = Cluster(tmp_path)
    for gtm in map(cluster.add_gtm, ("gtm-1", "gtm-2")):
        gtm.config["regions"] = [{"name": "east", "static_addresses": [ONE]}, {"name": "west", "static_addresses": [STANDBY]}]
        gtm.config["dns"]["zones"][0]["steer"][0].update(policy="failover", ttl="1s")
        gtm.config["steering"]["default_probe"] = False
        gtm.write_config()
    try:
        cluster.start().settle()
        gtm.signal(signal.SIGSTOP)
        out = cluster.ctl("gtm-1", "drain", *target, "--wait", "--timeout", "8s", status=1)
        assert "GTM gtm-2 has not confirmed the drain" in out
        gtm.signal(signal.SIGCONT)
        cluster.ctl("gtm-1", "drain", *target, "--wait")
        assert "is drained" in cluster.ctl("gtm-2", "drain", "list")
    finally:
        gtm.signal(signal.SIGCONT)
        cluster.stop()


def test_the_limit_of_drains_is_named(site):
    addresses = [f"127.6.0.{i}" for i in range(1, 66)]
    site.gtm.config["dns"]["zones"][0]["steer"][1]["endpoints"] = {"east": addresses}
    site.gtm.write_config()
    site.gtm.signal(signal.SIGHUP)
    until(lambda: site.answer("b") <= set(addresses), "the reload")
    for address in addresses[:-1]:
        site.ctl("drain", "endpoint", address)
    assert "at most 64 endpoints" in site.ctl("drain", "endpoint", addresses[-1], status=1)


@pytest.mark.parametrize("min_share", [None, 10])
def test_servers_that_are_drained_or_allowed_to_fail_take_no_region_down(site, min_share):
    """Only one of eight servers runs. The others are drained, or allowed to fail. Then its application fails."""
    port, addresses = free_port(), [f"127.5.0.{i}" for i in range(1, 9)]
    servers = [Origin(ip, ip, port) for ip in (addresses[0], STANDBY)]
    try:
        site.gtm.config["dns"]["zones"][0]["steer"][1].update(
            endpoints={"east": addresses, "west": [STANDBY]}, probe={"scheme": "http", "port": port, "interval": "100ms", "timeout": "30s"})
        site.gtm.config["steering"]["health"].update({"min_share": min_share} if min_share else {}, flap_half_life="0s")
        site.gtm.write_config()
        site.gtm.signal(signal.SIGHUP)
        until(lambda: "127.5.0.8" in site.ctl("status", "--all"), "the stopped servers fail")
        for address in [] if min_share else addresses[1:]:
            site.ctl("drain", "endpoint", address)
        site.expect("b", addresses[0])
        verdict = "east passes the probe from 1 of 1"
        until(lambda: verdict in site.ctl("explain", f"b.{ZONE}", "--client", "10.0.0.1"), verdict)
        servers[0].answers["/"] = plain("", "503 Service Unavailable")
        site.expect("b", STANDBY)
    finally:
        for server in servers:
            server.stop()


def test_min_share_applies_to_static_addresses(site):
    with socket.create_server((STANDBY, 0)) as standby, socket.create_server((STATIC[0], standby.getsockname()[1])):
        probe = {"scheme": "tcp", "port": standby.getsockname()[1], "interval": "200ms"}
        site.gtm.config["dns"]["zones"][0]["steer"][-1]["probe"] = probe
        site.gtm.write_config()
        site.gtm.signal(signal.SIGHUP)
        site.expect("s", STATIC[0])
        site.gtm.config["steering"]["health"]["min_share"] = 50
        site.gtm.write_config()
        site.gtm.signal(signal.SIGHUP)
        site.expect("s", STANDBY)
        assert "33% of the static addresses in east are up" in site.ctl("explain", f"s.{ZONE}", "--client", "10.0.0.1")
        site.ctl("drain", "endpoint", STATIC[1])
        site.expect("s", STATIC[0])
