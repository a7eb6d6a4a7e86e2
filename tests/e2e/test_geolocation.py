# SPDX-License-Identifier: Apache-2.0
"""Overrides by ASN and subdivision, geofences, and the record of their decisions in the query log and `explain`."""
import json
import signal
import socket

import pytest

from clients import dig
from mmdb import Unsigned, write_mmdb
from name_site import ZONE, NameSite
from program import run_tool
from wait import until

APP = f"app.{ZONE}"
EU, US, FALLBACK = "203.0.113.1", "203.0.113.2", "203.0.113.9"
BIG_ASN = 4_200_000_000
INVALID = 78  # EX_CONFIG


def maxmind(country: str, *subdivisions: str, asn: int = 0) -> dict:
    return {"country": {"iso_code": country}, "subdivisions": [{"iso_code": code} for code in subdivisions],
            "traits": {"autonomous_system_number": Unsigned(asn, 32)}}


def ipinfo(country: str, *subdivisions: str, asn: int = 0) -> dict:
    return {"country": "Its name", "country_code": country, "region_code": "".join(subdivisions[-1:]), "asn": f"AS{asn}"}


def networks(layout=maxmind) -> dict:
    return {"20.0.0.0/16": layout("US", "CA", asn=1), "20.1.0.0/16": layout("US", "NY", asn=64500),
            "20.2.0.0/16": layout("US", "TX", asn=2), "20.3.0.0/16": layout("US", "WA", asn=3),
            "30.0.0.0/16": layout("ES", "CA", asn=4), "40.0.0.0/16": layout("FR", "IDF", "75", asn=5),
            "50.0.0.0/20": layout("DE", asn=BIG_ASN), "127.0.0.2/32": layout("DE")}


def geo_site(folder, *overrides: dict, layout=maxmind, steer: dict | None = None, **dns: object) -> NameSite:
    """The name prefers us. The region `empty` has no edge, so it is never up."""
    site = NameSite(folder, **dns)
    write_mmdb(folder / "geo.mmdb", networks(layout))
    site.gtm.config |= {
        "regions": [{"name": "us", "static_addresses": [US, "2001:db8::2"]}, {"name": "eu", "static_addresses": [EU]},
                    {"name": "empty", "addresses": ["198.51.100.0/24"]}],
        "geography": {"database": str(folder / "geo.mmdb")}, "fallback": {APP: [FALLBACK]},
        "steering": {"default_probe": False}, "state_directory": str(folder)}
    site.gtm.config["dns"]["zones"][0]["steer"] = [
        {"name": APP, "service": "web", "policy": "failover", "overrides": list(overrides)} | (steer or {})]
    site.gtm.write_config()
    return site


def check(site: NameSite, status: int) -> str:
    site.gtm.write_config()
    return run_tool("meridian-gtm", "--check", site.gtm.path, status=status)


def where(site: NameSite, subnet: str) -> tuple[str, int]:
    answer = dig(site.server, APP, subnet=subnet)
    return " ".join(answer.addresses) or answer.status, answer.scope


def lines(site: NameSite, n: int) -> list[str]:
    def logged() -> list[str]:
        return [line.split(" weight=")[1] for line in site.gtm.log().splitlines() if " dns.query " in line]
    until(lambda: len(logged()) >= n, f"{n} queries are logged")
    return logged()


@pytest.mark.parametrize("layout", [maxmind, ipinfo])
def test_rules_match_by_subdivision_and_asn_with_the_widest_scope(tmp_path, layout):
    rules = {"subdivisions": ["us-ca", "FR-75"], "regions": ["eu"]}, {"asns": [64500, f"as{BIG_ASN}"], "regions": ["eu"]}
    with geo_site(tmp_path, *rules, layout=layout) as site:
        assert where(site, "20.0.9.0/24") == where(site, "20.1.9.0/24") == where(site, "40.0.0.0/24") == (EU, 16)
        assert where(site, "50.0.1.0/24") == (EU, 20)
        assert where(site, "20.2.0.0/24") == (US, 15), "Texas and Washington share a scope"
        assert where(site, "30.0.0.0/24")[0] == US, "ES-CA is not US-CA"
        assert where(site, "2a00::/48")[0] == US


def test_the_first_rule_wins_at_either_level_of_subdivision(tmp_path):
    with geo_site(tmp_path, {"subdivisions": ["FR-IDF"], "regions": ["eu"]}, {"subdivisions": ["FR-75"], "regions": ["us"]}) as site:
        assert where(site, "40.0.0.0/24")[0] == EU


def test_a_separate_asn_database_is_read_again_by_a_reload(tmp_path):
    site = geo_site(tmp_path, {"asns": ["AS64500"], "regions": ["eu"]})
    site.gtm.config["geography"]["asn_database"] = str(tmp_path / "asn.mmdb")
    assert "asn.mmdb cannot be used" in check(site, INVALID)
    write_mmdb(tmp_path / "asn.mmdb", {"60.0.0.0/8": {"autonomous_system_number": Unsigned(64500, 32)}})
    with site:
        assert where(site, "60.1.0.0/24") == (EU, 8) and where(site, "20.1.0.0/24")[0] == US
        write_mmdb(tmp_path / "asn.mmdb", {"61.0.0.0/8": {"autonomous_system_number": Unsigned(64500, 16)}})
        site.gtm.signal(signal.SIGHUP)
        until(lambda: where(site, "61.1.0.0/24")[0] == EU, "the new database applies")


@pytest.mark.parametrize("rule, status, message", [
    ({"asns": ["AS-FOO"]}, INVALID, 'such as 64500 or AS64500, found "AS-FOO"'),
    ({"asns": [0]}, INVALID, 'found "0"'),
    ({"asns": [2**32]}, INVALID, 'found "4294967296"'),
    ({"subdivisions": ["CA"]}, INVALID, 'such as US-CA, found "CA"'),
    ({"subdivisions": ["US-California"]}, INVALID, 'found "US-California"'),
    ({"asns": [64999]}, 0, "64999 matches no client"),
    ({"subdivisions": ["UK-ENG"]}, 0, "UK-ENG matches no client"),
    ({"countries": ["JP"]}, 0, "JP matches no client"),
    ({"continents": ["OC"]}, 0, "`continents` matches no client"),
    ({"subdivisions": ["FR-75"]}, 0, "FR-75 never matches, because an earlier override"),
    ({"asns": ["AS1"]}, 0, "AS1 never matches, because an earlier override"),
])
def test_check_reports_a_rule_that_cannot_match(tmp_path, rule, status, message):
    site = geo_site(tmp_path, {"countries": ["FR"], "asns": [1], "regions": ["us"]}, rule | {"regions": ["eu"]})
    assert message in check(site, status)


@pytest.mark.parametrize("match", [{"asns": [1]}, {"subdivisions": ["US-CA"]}, {"countries": ["DE"]}, {"continents": ["eu"]}])
def test_a_geofence_needs_a_database_with_its_data(tmp_path, match):
    site = geo_site(tmp_path, match | {"regions": ["eu"], "strict": True})
    assert "no client" not in check(site, 0)
    write_mmdb(tmp_path / "geo.mmdb", {"20.0.0.0/8": {"latitude": 1.0, "longitude": 1.0}})
    assert "the geofence would not apply" in check(site, INVALID)
    (tmp_path / "geo.mmdb").write_text("damaged")
    assert "the geofence would not apply" in check(site, INVALID)
    site.gtm.config["dns"]["zones"][0]["steer"][0]["overrides"][0]["strict"] = False
    assert "no client" in check(site, 0)


def test_a_geofence_keeps_its_region_for_every_type_while_that_is_out(tmp_path):
    steer = {"policy": "all", "answers": 8, "https": {"alpn": ["h2"]}}
    site = geo_site(tmp_path, {"countries": ["DE"], "regions": ["eu"], "strict": True}, steer=steer)
    site.gtm.config["admin"]["socket"] = str(tmp_path / "admin.sock")
    site.gtm.write_config()
    with site:
        assert where(site, "50.0.0.0/24") == (EU, 20)
        assert f"ipv4hint={EU}\n" in dig(site.server, APP, "HTTPS", subnet="50.0.0.0/24").text
        nodata = dig(site.server, APP, "AAAA", subnet="50.0.0.0/24")
        assert (nodata.status, nodata.addresses) == ("NOERROR", [])
        run_tool("meridianctl", "override", "eu", "down", "--admin", f"unix:{tmp_path}/admin.sock")
        until(lambda: "fail open" in run_tool("meridianctl", "explain", APP, "--client", "50.0.0.0/24", "--admin", site.admin),
              "the geofence fails open")
        before = site.metric("meridian_gtm_geofence_refused_total")
        for rtype in ("A", "AAAA", "HTTPS", "ANY"):
            answer = dig(site.server, APP, rtype, subnet="50.0.0.0/24")
            assert (answer.status, answer.scope, EU in answer.text) == ("NOERROR", 20, rtype != "AAAA")
            assert US not in answer.text and "2001:db8::2" not in answer.text
        assert site.metric("meridian_gtm_geofence_refused_total") == before + 4
        assert where(site, "20.0.0.0/24")[0] == US


def test_a_geofence_fails_open_when_its_address_fails_the_probe(tmp_path):
    with socket.create_server(("127.0.0.11", 0)) as server:
        probe = {"scheme": "tcp", "port": server.getsockname()[1], "interval": "200ms"}
        site = geo_site(tmp_path, {"countries": ["DE"], "regions": ["eu"], "strict": True}, steer={"probe": probe})
        site.gtm.config["regions"] = [{"name": "us", "static_addresses": ["127.0.0.11"]}, {"name": "eu", "static_addresses": ["127.0.0.12"]}]
        site.gtm.write_config()
        with site:
            until(lambda: where(site, "50.0.0.0/24") and site.metric("meridian_gtm_geofence_refused_total"), "the geofence fails")
            assert where(site, "50.0.0.0/24")[0] == "127.0.0.12"
            assert where(site, "20.0.0.0/24")[0] == "127.0.0.11"


def test_the_fallback_reaches_no_fenced_client_even_through_a_cache(tmp_path):
    steer = {"regions": ["empty"], "https": {"alpn": ["h2"]}}
    with geo_site(tmp_path, {"countries": ["DE"], "regions": ["empty"], "strict": True}, steer=steer, query_log={}) as site:
        assert where(site, "50.0.0.0/24") == ("192.0.2.0", 20)
        assert where(site, "50.0.16.0/24") == (FALLBACK, 20)
        assert dig(site.server, APP, "HTTPS", subnet="50.0.16.0/24").scope == 20
        assert lines(site, 3)[:2] == ["1 subnet=50.0.0.0/24 region=- reason=geofence-refused rule=1",
                                      "1 subnet=50.0.16.0/24 region=- reason=fallback"]
        assert "EDE: 18 (Prohibited): (geofence: no allowed region is available)" in dig(site.server, APP, subnet="50.0.0.0/24").text


def test_explain_agrees_with_the_answer_and_the_log_for_each_resolver_and_subnet(tmp_path):
    cases = [("127.0.0.2", None, "eu"), ("127.0.0.2", "0.0.0.0/0", "eu"), ("127.0.0.2", "10.1.2.0/24", "eu"),
             ("127.0.0.2", "20.0.0.0/24", "us"), ("127.0.0.1", None, "us"), ("127.0.0.1", "10.1.2.0/24", "us"),
             ("127.0.0.1", "50.0.0.7/32", "eu"), ("127.0.0.2", "fd00::/56", "eu")]
    with geo_site(tmp_path, {"countries": ["DE"], "regions": ["eu"], "strict": True}, query_log={}) as site:
        for i, (resolver, subnet, region) in enumerate(cases):
            answer = dig(site.server, APP, "A", "-b", resolver, subnet=subnet)
            words = ["meridianctl", "explain", APP, "--resolver", resolver, "--admin", site.admin] + ["--client", subnet] * bool(subnet)
            explained = json.loads(run_tool(*words, "--json"))["answer"]
            assert (explained["region"], explained["addresses"][:1]) == (region, answer.addresses)
            assert answer.scope in (None, explained["scope"])
            assert f"region={region} reason={explained['reason']}" in lines(site, i + 1)[i]
        assert "the subnet is not routable, so the resolver's address decides" in run_tool(*words)
        assert "--resolver expects an IP address" in run_tool("meridianctl", "explain", APP, "--resolver", "10.0.0.0/8", status=1)


def test_the_log_selects_diverted_queries_and_listed_clients(tmp_path):
    log = {"queries": "diverted", "one_in": 2, "always": ["20.2.7.9"]}
    site = geo_site(tmp_path, {"countries": ["DE"], "regions": ["eu"]}, query_log=log)
    site.gtm.config["admin"]["socket"] = str(tmp_path / "admin.sock")
    site.gtm.write_config()
    with site:
        dig(site.server, ZONE, "SOA")
        where(site, "50.0.0.0/24")
        run_tool("meridianctl", "override", "eu", "down", "--admin", f"unix:{tmp_path}/admin.sock")
        until(lambda: where(site, "50.0.0.0/24")[0] == US, "eu is out")
        for subnet in ("20.2.6.0/24", "50.0.1.0/24", "50.0.2.0/24", "20.2.7.0/24"):
            where(site, subnet)
        assert lines(site, 3) == ["2 subnet=50.0.0.0/24 region=us reason=drain skipped=eu rule=1",
                                  "2 subnet=50.0.2.0/24 region=us reason=drain skipped=eu rule=1",
                                  "1 subnet=20.2.7.0/24 region=us reason=order"]


def test_the_log_follows_a_cname_and_anonymizes_the_subnet(tmp_path):
    site = geo_site(tmp_path, query_log={"queries": "steered"})
    (tmp_path / "zone").write_text((tmp_path / "zone").read_text() + "to CNAME app\n")
    site.gtm.config["log"] = {"truncate_addresses": True}
    site.gtm.write_config()
    with site:
        dig(site.server, ZONE, "SOA")
        dig(site.server, f"to.{ZONE}", subnet="20.0.0.77/32")
        where(site, "2a00:1:2:300::/56")
        assert lines(site, 2) == ["1 subnet=20.0.0.0/24 region=us reason=order", "1 subnet=2a00:1:2::/48 region=us reason=order"]
