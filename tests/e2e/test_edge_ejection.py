# SPDX-License-Identifier: Apache-2.0
"""One edge gets 500s from its origin, in a region so large that the GTM sees only its summary. The timing is tested in
tests/unit/gtm/health/test_error_limit.c."""
import dns.dnssec
import dns.edns
import dns.message
import dns.query
import pytest

from cluster import CLIENTS, ZONE_NAME
from error_site import AP, EU, US, Clients, Site, host_of
from origin import Origin, plain
from wait import until

SERVICE, BROKEN = "shop", f"{EU}-1"


@pytest.fixture
def site(tmp_path):
    site = Site(tmp_path, {SERVICE: {"stall_timeout": "0s"}}, edges={EU: 6, US: 1, AP: 1}, rescue=True)
    site.origins[BROKEN] = origin = Origin("broken")
    origin.answers["/health"] = plain("ok\n")
    site.edges[BROKEN].config["pools"][-1]["origins"] = [{"address": origin.address}]
    for edge in site.edges.values():
        edge.config["workers"] = 1
        edge.config["pools"][0]["health_check"] |= {"interval": "5s", "timeout": "30s"}
    config = site.gtms["gtm-1"].config
    config["steering"]["errors"] = {"hold": "15s", "step": "1s"}
    (tmp_path / "dnssec").mkdir()
    config["dns"]["zones"][0]["dnssec"] = {"keys": str(tmp_path / "dnssec"), "policy": "csk"}
    try:
        yield site.start()
    finally:
        site.stop()


def validated_ttl(site: Site) -> int:
    def ask(name: str, rdtype: str) -> list:
        query = dns.message.make_query(name, rdtype, want_dnssec=True,
                                       options=[dns.edns.ECSOption.from_text(CLIENTS[EU])])
        return dns.query.udp(query, site.address["gtm-1"], port=site.ports.dns, timeout=30).answer

    keys = ask(ZONE_NAME, "DNSKEY")[0]
    records, signatures = ask(host_of(SERVICE), "A")
    dns.dnssec.validate(records, signatures, {keys.name: keys})
    assert signatures.ttl == records.ttl
    return records.ttl


def test_an_ejected_edge_leaves_dns_forwards_within_its_region_and_returns(site):
    address = site.address[BROKEN]

    def is_ejected() -> bool:
        answers = {site.resolve(SERVICE, network)[0] for network in range(64)}
        return address not in answers and {site.region_of(answer) for answer in answers} == {EU}

    with Clients(site, SERVICE, networks=range(64), rps=12) as clients:
        clients.wait_for_successes(48)
        site.origins[BROKEN].answers["/"] = plain("broken\n", "500 Internal Server Error")
        with Clients(site, SERVICE, region=EU):  # their resolvers never ask again
            until(lambda: f"origin={EU}" in site.request(SERVICE, address, 0)[1], "a neighbour serves its requests", 120)
            until(is_ejected, "only that edge is out of DNS", 120)
            assert site.gtms["gtm-1"].says("steer.edge_ejected")
            assert f"edge {BROKEN} " in site.ctl("gtm-1", "explain", host_of(SERVICE), "--client", CLIENTS[EU])
    del site.origins[BROKEN].answers["/"]
    until(lambda: validated_ttl(site) == 1, "answers have a short TTL while the edge is tried again", 120)
    until(lambda: "origin=broken" in site.request(SERVICE, address, 0)[1], "it uses its own origin again", 120)
