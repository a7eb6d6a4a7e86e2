# SPDX-License-Identifier: Apache-2.0
"""Per-address probes, with ports that are really black-holed by routing rules in the test's network namespace."""
import contextlib
import signal
import socket
import subprocess

import dns.message
import dns.query
import pytest

from clients import admin_get
from cluster import CLIENTS, WWW, Cluster
from origin import Origin, plain
from ports import free_port
from program import run_tool
from wait import until

FAR = "ap-southeast"
EVERYWHERE = f"all.{WWW}"
REACHABLE = 'meridian_gtm_addresses{state="reachable"}'


def ip(*words):
    subprocess.run(["ip", *map(str, words)], check=True)


@pytest.fixture(scope="module", autouse=True)
def routing():
    """Lets rules precede the lookup of local addresses."""
    assert [name for _, name in socket.if_nameindex() if name.startswith(("e", "w"))] == [], "use run_isolated"
    for family in "-4", "-6":
        ip(family, "rule", "add", "pref", 100, "lookup", "local")
        ip(family, "rule", "del", "pref", 0)


@contextlib.contextmanager
def black_hole(port, *addresses):
    """Drops the replies, so that a connect times out as it does behind a broken router."""
    def change(verb):
        for address in addresses:
            ip("-6" if ":" in address else "-4", "rule", verb, "pref", 10, "from", address, "ipproto", "tcp",
               "sport", port, "blackhole")

    change("add")
    try:
        yield
    finally:
        change("del")


def steered(gtm):
    return gtm.config["dns"]["zones"][0]["steer"]


def reload(*programs):
    for program in programs:
        program.write_config()
        program.signal(signal.SIGHUP)


def records(cluster, gtm, name, rtype="A"):
    query = dns.message.make_query(name, rtype)
    response = dns.query.udp(query, cluster.address[gtm], port=cluster.ports.dns, timeout=30)
    return {record.to_text() for rrset in response.answer for record in rrset}


def wait_for(cluster, addresses, rtype="A"):
    """Until every GTM answers with exactly these for the name that has all regions."""
    until(lambda: all(records(cluster, gtm, EVERYWHERE, rtype) == set(addresses) for gtm in cluster.gtms),
          f"the answer is {sorted(addresses)}", 90, pause_s=0.2)


def add_names(gtm):
    """One name prefers the last region, and one has the addresses of all regions."""
    del gtm.config["geography"]
    gtm.config["dns"]["workers"] = 1
    steered(gtm)[0].update(policy="failover", answers=2, https={"alpn": ["h2"]},
                           regions=[region["name"] for region in reversed(gtm.config["regions"])])
    steered(gtm).append({"name": EVERYWHERE, "service": "web", "policy": "all", "answers": 8})


@pytest.fixture
def static(empty_cluster):
    """One GTM without a cluster, and one region with two static addresses."""
    cluster = empty_cluster
    cluster.static = [f"127.{cluster.octet}.9.{number}" for number in (1, 2)]
    gtm = cluster.add_gtm("gtm-1")
    del gtm.config["cluster"]
    gtm.config["regions"] = [{"name": "control", "static_addresses": cluster.static}]
    add_names(gtm)
    return cluster


@pytest.mark.parametrize("scheme", ["http", "tcp"])
def test_an_explicit_probe_removes_a_static_address_that_never_worked(static, scheme):
    gtm, (first, second) = static.gtms["gtm-1"], static.static
    static.origins[first] = Origin(first, first, static.ports.http)
    steered(gtm)[0]["probe"] = {"scheme": scheme, "port": static.ports.http, "interval": "100ms", "timeout": "30s"}
    gtm.write_config()
    gtm.start()
    wait_for(static, [first])
    static.origins[second] = Origin(second, second, static.ports.http)
    wait_for(static, [first, second])
    if scheme == "http":
        static.origins[first].answers["/"] = plain("", "503 Service Unavailable")
        wait_for(static, [second])


def test_the_default_probe_removes_an_address_that_never_worked_and_can_be_turned_off(static):
    gtm, (first, second) = static.gtms["gtm-1"], static.static
    gtm.write_config()
    with socket.create_server((first, 443)):
        gtm.start()
        wait_for(static, [first])
        with socket.create_server((second, 443)):
            wait_for(static, [first, second])
            until(lambda: not static.status("gtm-1")["addresses"]["failing"], "the unused port 80 is no failure")
        wait_for(static, [first])
        gtm.config["steering"]["default_probe"] = False
        reload(gtm)
        wait_for(static, [first, second])
        until(lambda: static.metric("gtm-1", "meridian_probe_address_targets") == 0, "nothing is probed", 90)


def test_a_region_follows_the_share_of_its_addresses(static):
    gtm, standby = static.gtms["gtm-1"], static.static[0]
    servers = [f"127.{static.octet}.8.{number}" for number in range(1, 11)]
    static.origins |= {ip: Origin(ip, ip, static.ports.http) for ip in (*servers[:3], standby)}
    gtm.config["regions"] = [{"name": "main", "static_addresses": servers}, {"name": "control", "static_addresses": [standby]}]
    steered(gtm)[0].update(regions=["main", "control"], answers=8,
                           probe={"scheme": "http", "port": static.ports.http, "interval": "100ms", "timeout": "30s"})
    gtm.write_config()
    gtm.start()
    until(lambda: records(static, "gtm-1", WWW) == set(servers[:3]), "three of ten keep the region up")
    static.origins.pop(servers[0]).stop()
    until(lambda: records(static, "gtm-1", WWW) == {standby}, "two of ten do not")


def test_a_port_counts_only_for_the_names_that_serve_it(static):
    gtm, (first, second) = static.gtms["gtm-1"], static.static
    gtm.config["regions"] = [{"name": "control"}]
    steered(gtm)[:] = [{"name": name, "endpoints": {"control": [ip]}} for name, ip in ((WWW, first), (EVERYWHERE, second))]
    gtm.write_config()
    with socket.create_server((first, 443)), socket.create_server((first, 80)), socket.create_server((second, 443)):
        gtm.start()
        until(lambda: static.metric("gtm-1", "meridian_probe_address_checks_failed_total") >= 5, "port 80 has failed")
        assert static.status("gtm-1")["addresses"]["failing"] == []


def test_an_address_that_never_worked_is_compared_with_those_of_its_name(static):
    gtm, (shared, dead) = static.gtms["gtm-1"], static.static
    other = f"127.{static.octet}.9.3"
    gtm.config["regions"] = [{"name": "control"}]
    steered(gtm)[:] = [{"name": name, "answers": 8, "endpoints": {"control": ips}} for name, ips in (
        (WWW, [shared]), (EVERYWHERE, [shared, dead]), (f"db.{WWW}", [other]))]
    gtm.write_config()
    with socket.create_server((shared, 443)):
        gtm.start()
        until(lambda: {(entry["address"].split(":")[0], entry["in_dns"]) for entry in static.status("gtm-1")["addresses"]["failing"]}
              == {(dead, False), (other, True)}, "only the name with a working address loses one")


def test_a_tcp_probe_needs_a_port_and_has_no_request(static):
    gtm = static.gtms["gtm-1"]
    steered(gtm)[0]["probe"] = {"scheme": "tcp", "path": "/health"}
    gtm.write_config()
    said = run_tool("meridian-gtm", "--check", gtm.path, status=78)
    assert "needs a `port`" in said and "sends no request" in said


class DualStack(Cluster):
    """Three regions of two edges with IPv4 and IPv6, and no probe configuration."""

    def __init__(self, folder):
        super().__init__(folder)
        self.three_regions()
        self.v4 = {name: self.address[name] for name in self.edges}
        self.v6 = {name: "fd00:{}::{}".format(*address.split(".")[2:]) for name, address in self.v4.items()}
        for name, edge in self.edges.items():
            ip("-6", "addr", "add", f"{self.v6[name]}/128", "dev", "lo", "nodad")
            edge.config["workers"] = 1
            edge.config["pools"][0]["health_check"].update(interval="2s", timeout="30s")
            edge.config["node"]["addresses"].append(self.v6[name])
            edge.config["listeners"].append({**edge.config["listeners"][1], "name": "https6",
                                             "address": f"[{self.v6[name]}]:{self.ports.https}"})
        self.database = self.origins["database"] = Origin("database")
        config = self.edges["eu-west-1"].config
        config["pools"].append({"name": "database", "origins": [{"address": self.database.address}]})
        config["listeners"] += [
            {"name": "tcp", "address": f"{self.v4['eu-west-1']}:{free_port()}", "tcp": {"pool": "database"}},
            {"name": "proxied", "address": f"{self.v4['eu-west-1']}:{free_port()}",
             "proxy_protocol": {"trusted": ["127.0.0.0/8"]}}]
        for gtm in self.gtms.values():
            add_names(gtm)
            for number, region in enumerate(gtm.config["regions"], 1):
                region["addresses"].append(f"fd00:{number}::/32")
        for program in self.programs:
            program.write_config()

    def of(self, addresses, region):
        return {address for name, address in addresses.items() if name.startswith(region)}

    def failing(self, gtm="gtm-1"):
        return {entry["address"]: entry for entry in self.status(gtm)["addresses"]["failing"]}


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    cluster = DualStack(tmp_path_factory.mktemp("reachability"))
    try:
        cluster.start()
        for member in cluster.programs:
            until(lambda: cluster.sees_all(member.name), f"{member.name} sees all members", 90, pause_s=0.2)
        yield cluster
    finally:
        cluster.stop()


def n_probes(cluster):
    return [cluster.metric(member.name, "meridian_probe_address_checks_total") for member in cluster.programs]


@pytest.fixture
def cluster(started):
    """Every address is answered, and every vantage point has seen its share working."""
    for gtm in started.gtms:
        until(lambda: started.metric(gtm, REACHABLE) == 12, "all addresses pass", 90, pause_s=0.2)
    goal = sum(n_probes(started)) + 120
    until(lambda: sum(n_probes(started)) >= goal, "two rounds of probes have run", 90, pause_s=1)
    wait_for(started, started.v4.values())
    return started


def test_probes_reach_no_tcp_listener_and_no_origin(cluster):
    # Without the half-open connect, one probe in 30 would be a connection to the database. Those in flight slip
    # through when a vantage point stalls for 200 ms, so the test waits until they are a small share.
    until(lambda: 200 * cluster.database.connections < sum(n_probes(cluster)),
          "probes open no connections", 120, pause_s=1)
    assert sum(cluster.metric(edge, "meridian_edge_requests_total") for edge in cluster.edges) == 0
    assert cluster.failing() == {}


def test_a_black_holed_edge_leaves_dns_and_returns(cluster):
    address = cluster.v4[f"{FAR}-1"]
    with black_hole(cluster.ports.https, address, cluster.v6[f"{FAR}-1"]):
        wait_for(cluster, set(cluster.v4.values()) - {address})
        wait_for(cluster, set(cluster.v6.values()) - {cluster.v6[f"{FAR}-1"]}, "AAAA")
        assert records(cluster, "gtm-1", WWW) == {cluster.v4[f"{FAR}-2"]}
        entry = cluster.failing()[f"{address}:{cluster.ports.https}"]
        assert (entry["edge"], entry["in_dns"], entry["reason"]) == (f"{FAR}-1", False, "timeout")
        assert cluster.metric("gtm-1", f'meridian_gtm_site_edges_up{{region="{FAR}"}}') == 1
        assert f'address="{address}:{cluster.ports.https}"' in admin_get(cluster.admin("gtm-1"), "/metrics")
        assert f"{address}:{cluster.ports.https} ({FAR}-1 in {FAR}) fails the default probe" in cluster.ctl(
            "gtm-1", "explain", WWW, "--client", CLIENTS[FAR])
        assert "steer.address_down" in cluster.ctl("gtm-1", "events")
    wait_for(cluster, cluster.v4.values())


def test_broken_ipv6_removes_only_aaaa_and_then_a_black_holed_region_leaves(cluster):
    v4, v6 = cluster.of(cluster.v4, FAR), cluster.of(cluster.v6, FAR)
    with black_hole(cluster.ports.https, *v6):
        wait_for(cluster, set(cluster.v6.values()) - v6, "AAAA")
        assert records(cluster, "gtm-1", WWW) == v4
        assert records(cluster, "gtm-1", WWW, "AAAA") == set(), "the primary keeps its dual-stack clients"
        hints, = records(cluster, "gtm-1", WWW, "HTTPS")
        assert "ipv4hint" in hints and not any(address in hints for address in v6)

        with black_hole(cluster.ports.https, *v4):
            wait_for(cluster, set(cluster.v4.values()) - v4)
            site = cluster.status("gtm-1")["steering"][0]["regions"][0]
            assert (site["up"], site["why"]) == (False, "its addresses fail their probes")

            assert cluster.gtms["gtm-2"].stop() == 0
            cluster.gtms["gtm-2"].start()
            assert not until(lambda: records(cluster, "gtm-2", EVERYWHERE), "the new GTM answers", 90) & v4
            wait_for(cluster, set(cluster.v4.values()) - v4)
    wait_for(cluster, cluster.v4.values())
    wait_for(cluster, cluster.v6.values(), "AAAA")


def test_an_edge_whose_public_port_never_worked_stays_out(cluster):
    edge, address, port = cluster.edges["us-east-1"], cluster.v4["us-east-1"], free_port()
    edge.config["listeners"][0]["probe"] = False
    edge.config["listeners"][1]["public_port"] = port
    reload(edge)
    wait_for(cluster, set(cluster.v4.values()) - {address})
    assert cluster.failing()[f"{address}:{port}"]["reason"] == "connection refused"
