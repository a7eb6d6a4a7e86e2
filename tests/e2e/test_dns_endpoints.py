# SPDX-License-Identifier: Apache-2.0
"""Steered names with endpoints of their own: addresses, CNAMEs and flattened host names, with a mock resolver."""
import json
import signal
import socket
import urllib.request

import dns.flags
import dns.rcode
import dns.rdatatype
import pytest

from clients import dig
from name_server import NameServer
from origin import Origin, plain
from ports import free_port
from program import run_tool
from signed_site import ZONE, SignedSite, ask
from wait import until

EAST, WEST, GONE, LOCAL = "lb-east.example.net", "lb-west.example.net", "gone.example.net", f"lb.{ZONE}"
EAST_IPS, WEST_IP, WEST_V6, LOCAL_IP, OWN_IP = {"127.1.0.1", "127.1.0.2"}, "127.2.0.1", "fd00:2::1", "127.3.0.1", "127.4.0.1"
IN_WEST = "10.7.0.0"
TEXT = f'$TTL 3600\n@ SOA ns h 1 7200 900 1209600 3600\n@ NS ns.example.net.\nlb A {LOCAL_IP}\nlb TXT "lb"\nbusy TXT "busy"\n'
BOTH = {"east": [EAST], "west": [WEST]}
TO_WEST = [{"clients": ["10.7.0.0/16"], "regions": ["west"]}]
NAMES = {
    "@": {"endpoints": BOTH, "answers": 8},
    "cname": {"endpoints": {"east": ["LB-East.Example.NET."], "west": WEST}, "overrides": TO_WEST},
    "flat": {"endpoints": BOTH, "flatten": True, "answers": 8, "overrides": TO_WEST},
    "busy": {"endpoints": BOTH, "answers": 8},
    "hints": {"endpoints": BOTH, "regions": ["west", "east"], "https": {}},
    "all": {"endpoints": {"east": [EAST, *EAST_IPS], "west": [OWN_IP]}, "policy": "all", "answers": 8},
    "split": {"endpoints": BOTH, "policy": "weighted", "weights": {"east": 1, "west": 1}},
    "near": {"endpoints": BOTH, "policy": "nearest"},
    "local": {"endpoints": {"east": [LOCAL]}},
    "*.wild": {"endpoints": {"east": [LOCAL], "west": [OWN_IP]}, "overrides": TO_WEST},
    "mixed": {"endpoints": {"east": [LOCAL], "west": [OWN_IP]}, "overrides": TO_WEST},
    "nested": {"endpoints": {"east": [f"mixed.{ZONE}"]}},
    "late": {"endpoints": {"east": [GONE], "west": [WEST]}},
    "hopeful": {"endpoints": {"east": [GONE]}},
    "spare": {"endpoints": {"east": [GONE]}},
}


def full(name: str) -> str:
    return ZONE if name == "@" else f"{name}.{ZONE}"


@pytest.fixture(scope="module")
def resolver():
    server = NameServer()
    server.records.update({(EAST, "A"): sorted(EAST_IPS), (WEST, "A"): [WEST_IP], (WEST, "AAAA"): [WEST_V6]})
    yield server
    server.stop()


def make_site(folder, resolver, names: dict, denial: str = "nsec") -> SignedSite:
    site = SignedSite(folder, denial, [("ECDSAP256SHA256", "-k")])
    site.zone.write_text(TEXT)
    config = site.gtm.config
    config["dns"]["resolvers"] = [resolver.address]
    config["dns"]["zones"][0]["steer"] = [{"name": full(name), "policy": "failover", **steer} for name, steer in names.items()]
    config["state_directory"] = str(folder)
    config["steering"] = {"default_probe": False, "health": {"failback_delay": "0s", "slow_start": "0s", "flap_half_life": "0s"}}
    config["admin"]["socket"] = str(folder / "admin.sock")
    if "spare" in names:
        config["fallback"] = {full("spare"): [OWN_IP]}
    site.gtm.write_config()
    return site


def admin(site, path: str):
    with urllib.request.urlopen(f"http://{site.gtm.config['admin']['listen']}{path}", timeout=60) as response:
        return json.load(response)


def endpoints(site) -> dict[tuple[str, str], dict]:
    return {(name["name"], endpoint["endpoint"]): endpoint for name in admin(site, "/status")["steering"]
            for region in name["regions"] for endpoint in region.get("endpoints", [])}


def start_resolved(site) -> SignedSite:
    site.start()
    until(lambda: all(each["state"] != "pending" for each in endpoints(site).values()), "the host names are resolved")
    return site


@pytest.fixture(scope="module")
def site(tmp_path_factory, resolver):
    site = start_resolved(make_site(tmp_path_factory.mktemp("endpoints"), resolver, NAMES))
    yield site
    site.stop()


def values(response) -> set[str]:
    return {record.to_text().rstrip(".") for rrset in response.answer if rrset.rdtype != dns.rdatatype.RRSIG for record in rrset}


def answer(site, name: str, rdtype: str = "A", subnet: str | None = None) -> set[str]:
    return values(ask(site.port, full(name), rdtype, subnet))


@pytest.mark.parametrize("name, rdtype, subnet, expected", [
    *[("cname", rdtype, None, {EAST}) for rdtype in ("A", "AAAA", "TXT", "HTTPS", "CNAME", "DS", "ANY")],
    ("cname", "MX", IN_WEST, {WEST}),
    ("@", "A", None, EAST_IPS),
    ("flat", "A", None, EAST_IPS),
    ("flat", "AAAA", None, set()),
    ("flat", "AAAA", IN_WEST, {WEST_V6}),
    ("flat", "CNAME", None, set()),
    ("busy", "A", None, EAST_IPS),
    ("busy", "TXT", None, {'"busy"'}),
    ("hints", "HTTPS", None, {f'1 . ipv4hint="{WEST_IP}" ipv6hint="{WEST_V6}"'}),
    ("all", "A", None, {*EAST_IPS, OWN_IP}),
    ("near", "AAAA", None, {EAST}),
    ("local", "A", None, {LOCAL, LOCAL_IP}),
    ("local", "TXT", None, {LOCAL, '"lb"'}),
    ("local", "CNAME", None, {LOCAL}),
    ("a.b.wild", "A", None, {LOCAL, LOCAL_IP}),
    ("mixed", "A", IN_WEST, {OWN_IP}),
    ("mixed", "TXT", IN_WEST, set()),
    ("nested", "A", None, {full("mixed"), LOCAL, LOCAL_IP}),
    ("nested", "A", IN_WEST, {full("mixed"), OWN_IP}),
    ("late", "A", None, {WEST}),
    ("hopeful", "A", None, {GONE}),
    ("spare", "A", None, {OWN_IP}),
    ("spare", "TXT", None, set()),
])
def test_answers(site, name, rdtype, subnet, expected):
    response = ask(site.port, full(name), rdtype, subnet)
    assert (response.rcode(), values(response)) == (dns.rcode.NOERROR, expected)


@pytest.mark.parametrize("name, rdtype", [("cname", "A"), ("cname", "TXT"), ("mixed", "TXT"), ("nested", "A")])
def test_the_ecs_scope_covers_the_choice_of_region(site, name, rdtype):
    assert ask(site.port, full(name), rdtype, IN_WEST).options[0].scopelen == 16


def test_weights_split_clients_alike_for_all_types(site):
    answers = {frozenset(answer(site, "split", "A", f"83.0.{i}.0") | answer(site, "split", "TXT", f"83.0.{i}.0")) for i in range(24)}
    assert answers == {frozenset([EAST]), frozenset([WEST])}


def test_explain_and_status(site):
    said = run_tool("meridianctl", "explain", full("late"), "--client", "10.0.0.1", "--admin", site.gtm.config["admin"]["listen"])
    assert f"{GONE} in east (cname) is unresolved" in said and f"Answer:  CNAME {WEST} (TTL" in said
    assert set(admin(site, f"/explain?name={full('flat')}&client=10.0.0.1")["answer"]["addresses"]) == EAST_IPS
    assert endpoints(site)[ZONE, WEST] == {"endpoint": WEST, "answered_as": "flattened", "state": "up", "addresses": [WEST_IP, WEST_V6]}


def test_a_drain_moves_one_name(site):
    where = ["--service", full("cname"), "--admin", f"unix:{site.gtm.config['admin']['socket']}"]
    run_tool("meridianctl", "override", "east", "drain", *where)
    until(lambda: answer(site, "cname") == {WEST}, "the region is drained")
    assert answer(site, "flat") == EAST_IPS
    run_tool("meridianctl", "override", "east", "clear", *where)
    until(lambda: answer(site, "cname") == {EAST}, "the region is back")


def nsec_types(site, name: str) -> set[str]:
    return set(answer(site, name, "NSEC").pop().split()[1:]) - {"RRSIG", "NSEC"}


def test_the_nsec_chain_lists_what_a_name_can_have(site):
    assert [nsec_types(site, name) for name in ("cname", "mixed", "flat", "busy")] == [
        {"CNAME"}, {"CNAME", "A", "AAAA"}, {"A", "AAAA"}, {"A", "AAAA", "TXT"}]


@pytest.mark.parametrize("denial", ["nsec", "nsec3", "minimal", "compact"])
def test_unbound_validates_answers_and_denials(tmp_path, resolver, denial):
    site = start_resolved(make_site(tmp_path, resolver, NAMES, denial))
    try:
        port = site.resolver()
        for name in "@", "flat", "busy", "local", "mixed", "nested", "x.wild", "spare", "mixed0", "x.mixed":
            for subnet in "10.1.0.0", IN_WEST:
                for rdtype in "A", "AAAA", "TXT", "MX":
                    response = ask(port, full(name), rdtype, subnet)
                    assert response.flags & dns.flags.AD, (name, rdtype, subnet, response)
                    if name != "nested":  # unbound follows a CNAME with queries of its own
                        assert values(response) == answer(site, name, rdtype, subnet), (name, rdtype, subnet)
        assert "fully validated" in site.delv(full("cname"), "CNAME")
    finally:
        site.stop()


def test_a_new_record_flattens_the_name_and_addresses_follow_the_resolver(tmp_path, resolver):
    host = "moving.example.net"
    resolver.records[host, "A"] = ["127.5.0.1"]
    site = start_resolved(make_site(tmp_path, resolver, {"app": {"endpoints": {"east": [host]}}}))
    try:
        assert answer(site, "app") == {host}
        site.zone.write_text(TEXT + 'app TXT "new"\n')
        site.gtm.signal(signal.SIGHUP)
        until(lambda: answer(site, "app") == {"127.5.0.1"}, "the name is flattened")
        assert nsec_types(site, "app") == {"A", "AAAA", "TXT"}
        resolver.records[host, "A"] = ["127.5.0.2"]
        until(lambda: answer(site, "app") == {"127.5.0.2"}, "the new address is answered")
        assert "fully validated" in site.delv(full("app"), "A")
    finally:
        site.stop()


def test_a_reload_to_another_host_name_costs_no_failback_delay(tmp_path, resolver):
    resolver.records["green.example.net", "A"] = ["127.6.0.1"]
    site = make_site(tmp_path, resolver, {"app": {"endpoints": dict(BOTH)}})
    site.gtm.config["steering"]["health"]["failback_delay"] = "1h"
    site.gtm.write_config()
    start_resolved(site)
    try:
        site.gtm.config["dns"]["zones"][0]["steer"][0]["endpoints"]["east"] = ["green.example.net"]
        site.gtm.write_config()
        site.gtm.signal(signal.SIGHUP)
        until(lambda: answer(site, "app") == {"green.example.net"}, "the new host name is answered")
    finally:
        site.stop()


def test_probes_remove_addresses_and_fail_regions_over(tmp_path, resolver):
    port = free_port()
    origins = {ip: Origin(ip, ip, port) for ip in (*sorted(EAST_IPS), WEST_IP)}
    first, second = sorted(EAST_IPS)
    probe = {"scheme": "http", "port": port, "interval": "100ms", "timeout": "30s"}
    site = start_resolved(make_site(tmp_path, resolver, {
        "cname": {"endpoints": BOTH, "probe": probe},
        "flat": {"endpoints": BOTH, "probe": probe, "flatten": True, "answers": 8},
        "own": {"endpoints": {"east": [first, second], "west": [WEST_IP]}, "answers": 8,
                "probe": {**probe, "scheme": "tcp"}}}))
    try:
        origins[first].answers["/"] = plain("", "503 Service Unavailable")
        until(lambda: answer(site, "flat") == {second}, "the failing address is left out")
        assert (answer(site, "cname"), answer(site, "own")) == ({EAST}, EAST_IPS)
        origins.pop(second).stop()
        until(lambda: [answer(site, name) for name in ("cname", "flat", "own")] == [{WEST}, {WEST_IP}, {first}], "failover")
        until(lambda: endpoints(site)[full("cname"), EAST]["state"] == "failing", "/status shows the cause")
        origins[first].answers["/"] = plain("")
        until(lambda: [answer(site, name) for name in ("cname", "flat")] == [{EAST}, {first}], "failback")
    finally:
        site.stop()
        for origin in origins.values():
            origin.stop()


def test_a_region_whose_host_name_has_lost_ipv4_passes_ipv4_clients_on(tmp_path, resolver):
    """The IPv6 address keeps the region up."""
    with socket.create_server(("::1", 0), family=socket.AF_INET6) as v6, socket.create_server((OWN_IP, v6.getsockname()[1])):
        probe = {"scheme": "tcp", "port": v6.getsockname()[1], "interval": "200ms"}
        site = start_resolved(make_site(tmp_path, resolver, {
            "app": {"endpoints": {"east": [EAST, "::1"], "west": [OWN_IP]}, "probe": probe}}))
        try:
            until(lambda: answer(site, "app") == {OWN_IP}, "IPv4 clients get the other region", 15)
        finally:
            site.stop()


def test_in_a_cluster_edges_probe_endpoints_and_take_over(empty_cluster, resolver):
    cluster, host = empty_cluster, "cloud.example.net"
    ips = [f"127.{cluster.octet}.9.{number}" for number in (1, 2)]
    resolver.records[host, "A"] = ips
    cluster.three_regions()
    servers = [Origin(ip, ip, cluster.ports.http) for ip in ips]
    cluster.origins.update(zip(ips, servers))
    for gtm in cluster.gtms.values():
        gtm.config["dns"]["resolvers"] = [resolver.address]
        regions = [region["name"] for region in gtm.config["regions"]]
        steer = gtm.config["dns"]["zones"][0]["steer"][0]
        steer.update(policy="failover", regions=regions, endpoints={regions[0]: [host]}, flatten=True, answers=8,
                     probe={"scheme": "tcp", "port": cluster.ports.http, "interval": "100ms", "timeout": "30s"})
        gtm.write_config()
    cluster.start()

    def all_answer(expected) -> bool:
        return all(set(dig(cluster.dns(gtm), steer["name"], "A").addresses) == expected for gtm in cluster.gtms)

    until(lambda: all_answer(set(ips)), "the endpoints replace the edges")
    servers[0].stop()
    until(lambda: all_answer({ips[1]}), "the failing address is left out")
    servers[1].stop()
    until(lambda: all_answer({cluster.address[name] for name in cluster.edges if name.startswith(regions[1])}), "edges take over")


@pytest.mark.parametrize("names, records, expected", [
    ({"a": {"endpoints": {"east": [full("a")]}}}, "", "form a loop"),
    ({"a": {"endpoints": {"east": [full("c")]}}, "b": {"endpoints": {"east": [full("a")]}}}, "c CNAME b\n", "form a loop"),
    ({"a": {"endpoints": {"east": [full("c")]}}}, "c ALIAS a\n", "form a loop"),
    ({"@": {"endpoints": BOTH, "flatten": False}}, "", "it is the zone apex"),
    ({"busy": {"endpoints": BOTH, "flatten": False}}, "", "it has other records"),
])
def test_check_refuses(tmp_path, resolver, names, records, expected):
    site = make_site(tmp_path, resolver, names)
    site.zone.write_text(TEXT + records)
    assert expected in run_tool("meridian-gtm", "--check", site.gtm.path, status=78)
