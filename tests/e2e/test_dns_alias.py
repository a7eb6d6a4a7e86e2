# SPDX-License-Identifier: Apache-2.0
"""ALIAS records: resolution, serve-stale, saved answers, DNSSEC, transfers and the configuration check."""
import json
import signal
import socket
import types

import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype
import dns.rrset
import pytest

from clients import metric
from name_server import NameServer
from name_site import TEXT, ZONE, NameSite
from ports import free_port
from program import BIN, Program, run_tool
from signed_site import SignedSite, ask
from wait import until

LB = "lb.cloud.test"


class Resolver(NameServer):
    """Also follows CNAME records, and returns SERVFAIL for the types in `failing`."""

    def __init__(self, ttl: int = 1):
        self.failing: set[str] = set()
        super().__init__(ttl)
        self.records = {(LB, "A"): ["192.0.2.2", "192.0.2.1"], (LB, "AAAA"): ["2001:db8::1"],
                        ("v4.cloud.test", "A"): ["192.0.2.4"], ("chain.cloud.test", "CNAME"): [f"{LB}."]}

    def _answer(self, query: dns.message.Message) -> dns.message.Message:
        answer, question = super()._answer(query), query.question[0]
        for target in self.records.get((question.name.to_text(omit_final_dot=True), "CNAME"), []):
            answer.answer = [dns.rrset.from_text(question.name, 20, "IN", "CNAME", target),
                             *self._answer(dns.message.make_query(target, question.rdtype)).answer]
        if dns.rdatatype.to_text(question.rdtype) in self.failing:
            answer.answer = []
            answer.set_rcode(dns.rcode.SERVFAIL)
        return answer


@pytest.fixture
def resolver():
    server = Resolver()
    yield server
    server.stop()


def _ask(port: int, name: str, rdtype: str = "A", subnet: str | None = None) -> dns.message.Message:
    return ask(port, f"{name}.{ZONE}".removeprefix("@."), rdtype, subnet)


def _addresses(port: int, name: str, rdtype: str = "A", subnet: str | None = None) -> list[str]:
    return sorted(record.address for rrset in _ask(port, name, rdtype, subnet).answer for record in rrset
                  if rrset.rdtype in (dns.rdatatype.A, dns.rdatatype.AAAA))


def _is_nodata(answer: dns.message.Message) -> bool:
    return answer.rcode() == dns.rcode.NOERROR and not answer.answer and bool(answer.authority)


def _site(folder, resolver: Resolver, records: str) -> NameSite:
    site = NameSite(folder, resolvers=[resolver.address])
    (folder / "zone").write_text(TEXT + records)
    (folder / "state").mkdir(exist_ok=True)
    site.gtm.config["state_directory"] = str(folder / "state")
    site.gtm.config["process"] = {"upgrade_socket": str(folder / "upgrade")}
    site.gtm.write_config()
    return site


def _state(site: NameSite, target: str, family: str = "a") -> str:
    return next(each[family]["state"] for each in site.status()["targets"] if each["name"] == f"{target}.")


def _reload(gtm: Program) -> None:
    n = gtm.log().count("config.loaded")
    gtm.signal(signal.SIGHUP)
    until(lambda: gtm.log().count("config.loaded") > n, "the reload has finished")


def test_answers(tmp_path, resolver):
    resolver.ttl = 100
    with _site(tmp_path, resolver, f"@ ALIAS {LB.upper()}.\n@ MX 5 www\nshort 7 aname {LB}.\n*.wild ALIAS v4.cloud.test.\n"
               "chain ALIAS chain.cloud.test.\nvia CNAME short\ngone ALIAS gone.cloud.test.\n") as site:
        until(lambda: all(each[family]["state"] != "pending" for each in site.status()["targets"] for family in ("a", "aaaa")),
              "all targets are resolved")
        for name, ttl in ("@", 100), ("short", 7), ("chain", 20), ("via", 7):
            answer = _ask(site.port, name)
            assert answer.flags & dns.flags.AA and answer.answer[-1].ttl == ttl
            assert _addresses(site.port, name) == ["192.0.2.1", "192.0.2.2"]
        assert _addresses(site.port, "@", "AAAA") == ["2001:db8::1"]
        assert _addresses(site.port, "a.b.wild") == _addresses(site.port, "x.wild", "ANY") == ["192.0.2.4"]
        assert _ask(site.port, "@", "MX").answer
        for name, rdtype in ("x.wild", "AAAA"), ("short", "TXT"), ("short", "TYPE65401"):
            assert _is_nodata(_ask(site.port, name, rdtype))
        assert _ask(site.port, "gone").rcode() == dns.rcode.SERVFAIL and site.gtm.says("target.nxdomain")
        assert site.metric('meridian_gtm_targets{type="A",state="ok"}') == 3
        assert site.metric("meridian_gtm_fallback_total") == 0


def test_the_last_good_answer_is_served_while_the_resolver_fails(tmp_path, resolver):
    resolver.failing = {"A", "AAAA"}
    with _site(tmp_path, resolver, f"@ ALIAS {LB}.\n") as site:
        answer = _ask(site.port, "@")
        assert answer.rcode() == dns.rcode.SERVFAIL and [option.otype for option in answer.options] == [15]
        resolver.failing = {"AAAA"}
        until(lambda: _addresses(site.port, "@"), "A does not depend on AAAA")
        assert _ask(site.port, "@", "AAAA").rcode() == dns.rcode.SERVFAIL
        resolver.records[LB, "A"] = ["192.0.2.9"]
        until(lambda: _addresses(site.port, "@") == ["192.0.2.9"], "the answer follows the target")
        resolver.silent = True
        until(lambda: _state(site, LB) == "stale", "the queries time out")
        _reload(site.gtm)
        assert _addresses(site.port, "@") == ["192.0.2.9"]
        old = site.gtm.process
        site.gtm.start()
        assert old.wait(30) == 0 and _addresses(site.port, "@") == ["192.0.2.9"], "after a binary upgrade"
        site.gtm.kill()
        site.gtm.start()
        assert _addresses(site.port, "@") == ["192.0.2.9"], "after a restart"
        assert json.loads((tmp_path / "state/targets.json").read_text())["version"] == 1
        resolver.records, resolver.silent = {}, False
        until(lambda: _ask(site.port, "@").rcode() == dns.rcode.SERVFAIL, "NXDOMAIN replaces the stale answer")
        assert not site.gtm.says("sandbox.")


def test_queries_in_flight_do_not_share_a_source_port(tmp_path):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 0))
        silent.settimeout(30)
        resolver = types.SimpleNamespace(address=f"127.0.0.1:{silent.getsockname()[1]}")
        with _site(tmp_path, resolver, "".join(f"a{n} ALIAS t{n}.cloud.test.\n" for n in range(4))):
            assert len({silent.recvfrom(512)[1] for _ in range(8)}) == 8


def test_a_served_target_needs_no_resolver_and_follows_its_zone(tmp_path, resolver):
    records = "@ ALIAS hop\nhop CNAME x.old\nold DNAME new\n*.new ALIAS end\nend 9 A 192.0.2.%d\n"
    with _site(tmp_path, resolver, records % 1) as site:
        assert _addresses(site.port, "@") == ["192.0.2.1"] and _ask(site.port, "@").answer[0].ttl == 9
        assert _is_nodata(_ask(site.port, "@", "AAAA"))
        (tmp_path / "zone").write_text(TEXT + records % 2)
        _reload(site.gtm)
        until(lambda: _addresses(site.port, "@") == ["192.0.2.2"], "the new address is served")
        assert resolver.asked == 0


@pytest.mark.parametrize("denial", ["nsec", "nsec3", "minimal", "compact"])
def test_a_validating_resolver_accepts_all_answers(tmp_path, resolver, denial):
    resolver.ttl = 300
    site = SignedSite(tmp_path, denial, [("ECDSAP256SHA256", "-k")])
    site.zone.write_text(site.zone.read_text() + f"@ ALIAS {LB}.\nv4 ALIAS v4.cloud.test.\n*.star ALIAS v4.cloud.test.\n"
                         "via CNAME v4\ngeo 5 ALIAS app\n")
    site.gtm.config["dns"]["resolvers"] = [resolver.address]
    site.steer(f"app.{ZONE}", {"eu-west": ["192.0.2.11", "192.0.2.12", "192.0.2.13"], "us-east": ["192.0.2.21"]},
               answers=2 if denial.startswith("nsec") else 1)
    admin = site.gtm.config["admin"]["listen"]
    try:
        unbound = site.start().resolver()
        until(lambda: metric(admin, 'meridian_gtm_targets{state="ok"}') == 4, "the targets are resolved")
        for name in "@", "v4", "a.b.star", "via", "geo":
            for rdtype in "A", "AAAA", "TLSA":
                assert _ask(unbound, name, rdtype).flags & dns.flags.AD, f"{name} {rdtype}"
                assert bool(_addresses(unbound, name, rdtype)) == (rdtype == "A" or (name, rdtype) == ("@", "AAAA"))
        assert _ask(unbound, "v4", "TYPE65401").flags & dns.flags.AD
        assert "fully validated" in site.delv(f"x.star.{ZONE}", "AAAA")
        proof = _ask(site.port, "v4", "TXT").to_text()
        assert " A AAAA RRSIG" in proof and "65401" not in proof
        seen = set()
        for subnet in "8.8.8.0", "81.2.69.0", "81.2.70.0", "193.0.6.0":
            assert _addresses(unbound, "geo", "A", subnet) and _ask(site.port, "geo", "A", subnet).answer[0].ttl == 5
            assert _addresses(site.port, "geo", "A", subnet) == _addresses(site.port, "app", "A", subnet)
            seen.update(_addresses(site.port, "geo", "A", subnet))
        assert "192.0.2.21" in seen and len(seen) > 1
        n_signed = metric(admin, "meridian_gtm_alias_signed_total")
        _reload(site.gtm)
        assert metric(admin, "meridian_gtm_alias_signed_total") == n_signed
    finally:
        site.stop()


def test_an_alias_follows_the_cname_of_a_steered_name(tmp_path, resolver):
    resolver.ttl = 9
    site = SignedSite(tmp_path, "nsec", [("ECDSAP256SHA256", "-k")])
    site.zone.write_text(site.zone.read_text() + "@ ALIAS outer\n")
    config = site.gtm.config
    config["dns"] |= {"resolvers": [resolver.address], "query_log": {"queries": "steered"}}
    config["steering"] = {"default_probe": False}
    config["dns"]["zones"][0]["steer"] = [
        {"name": f"outer.{ZONE}", "policy": "failover", "endpoints": {"east": [LB], "west": [f"inner.{ZONE}"]},
         "overrides": [{"clients": ["20.0.0.0/8"], "regions": ["west"]}]},
        {"name": f"inner.{ZONE}", "policy": "failover",
         "endpoints": {"one": ["v4.cloud.test"], "two": ["192.0.2.8"], "gone": ["gone.cloud.test"]},
         "overrides": [{"clients": ["20.2.0.0/16"], "regions": ["two"]},
                       {"clients": ["20.3.0.0/16"], "regions": ["gone"], "strict": True}]}]
    site.gtm.write_config()
    admin = config["admin"]["listen"]
    try:
        unbound = site.start().resolver()
        until(lambda: metric(admin, 'meridian_gtm_targets{state="pending"}') == 0, "the targets are resolved")
        until(lambda: _addresses(site.port, "@", "A", "20.1.0.0") == ["192.0.2.4"], "the endpoints are up")
        for subnet, v4, v6 in (("30.0.0.0", ["192.0.2.1", "192.0.2.2"], ["2001:db8::1"]),
                               ("20.1.0.0", ["192.0.2.4"], []), ("20.2.0.0", ["192.0.2.8"], [])):
            for rdtype, expected in ("A", v4), ("AAAA", v6):
                assert _addresses(site.port, "@", rdtype, subnet) == expected
                assert _ask(unbound, "@", rdtype, subnet).flags & dns.flags.AD
        answer = _ask(site.port, "@", "A", "20.1.0.0")
        assert (answer.answer[0].ttl, answer.options[0].scopelen) == (9, 15)
        assert "geofence" in _ask(site.port, "@", "A", "20.3.0.0").to_text()
        _ask(site.port, "outer", "A", "20.2.7.0")
        until(lambda: all(site.gtm.says(f"subnet={subnet}/24 region=west reason=override") for subnet in ("20.1.0.0", "20.2.7.0")),
              "the log has the decision of the first steered name")
        said = run_tool("meridianctl", "explain", ZONE, "--client", "30.0.0.0/24", "--admin", admin)
        assert f"Name:    outer.{ZONE}" in said and f"cname CNAME {LB}" in " ".join(said.split())
        assert f"Alias:   {ZONE} leads to this steered name" in said
    finally:
        site.stop()


def test_a_host_name_whose_ipv4_lookup_fails_takes_no_ipv4_clients(tmp_path, resolver):
    resolver.failing = {"A"}
    site = _site(tmp_path, resolver, "")
    site.gtm.config["steering"] = {"default_probe": False}
    site.gtm.config["dns"]["zones"][0]["steer"] = [
        {"name": ZONE, "policy": "failover", "endpoints": {"east": [LB], "west": ["192.0.2.8"]}}]
    site.gtm.write_config()
    with site:
        until(lambda: (_state(site, LB), _state(site, LB, "aaaa")) == ("failed", "ok"), "both lookups have ended")
        assert _addresses(site.port, "@") == ["192.0.2.8"]


def test_a_secondary_resolves_transferred_records_and_survives_a_loop(tmp_path, resolver):
    """The loop passes through a zone that only the secondary serves."""
    (tmp_path / "other").write_text(TEXT + f"back CNAME loop.{ZONE}.\n")
    port = free_port()
    site = _site(tmp_path, resolver, f"@ ALIAS {LB}.\nloop ALIAS back.other.test.\n")
    site.gtm.config["dns"]["zones"][0]["allow_transfer"] = [{"clients": ["127.0.0.0/8"], "fallback": False}]
    site.gtm.write_config()
    secondary = Program("secondary", "meridian-gtm", {
        "node": {"name": "secondary", "region": "here"}, "admin": {"listen": f"127.0.0.1:{free_port()}"},
        "dns": {"listen": [f"127.0.0.1:{port}"], "workers": 1, "resolvers": [resolver.address], "zones": [
            {"name": ZONE, "file": str(tmp_path / "copy"), "primaries": [{"address": site.server}]},
            {"name": "other.test", "file": str(tmp_path / "other")}]}}, tmp_path)
    with site:
        try:
            secondary.start()
            until(lambda: _addresses(port, "@"), "the secondary answers")
            assert _ask(port, "loop").rcode() == dns.rcode.SERVFAIL and secondary.says("target.loop")
            until((tmp_path / "copy").exists, "the zone is saved")
            secondary.stop()
            secondary.start()
            until(lambda: _addresses(port, "@"), "the loop does not prevent a start")
        finally:
            secondary.shut_down()


@pytest.mark.parametrize("records, status, message", [
    ("www ALIAS n1", 78, "has A or AAAA records beside it"),
    ("x ALIAS n1\nx CNAME n2", 78, "has a CNAME and other records"),
    ("x ALIAS n1\nx ANAME n2", 78, "more than one target"),
    ("app ALIAS n1", 78, "is at a steered name"),
    ("x ALIAS y\ny CNAME x", 78, f"x.{ZONE}. -> y.{ZONE}. -> x.{ZONE}."),
    ("*.w ALIAS a.w", 78, "leads into a loop"),
    ("x ALIAS n1\n@ RRSIG SOA 13 2 60 20990101000000 20200101000000 1 example.test. AAAA", 78, "cannot be signed"),
    ("x TYPE65401 \\# 1 05", 78, "is not a domain name"),
    ("x ALIAS lb.cloud.test", 0, "end an absolute target with a dot"),
    ("sub NS ns1\nx.sub ALIAS n1", 0, "is never used"),
])
def test_check(tmp_path, resolver, records, status, message):
    site = _site(tmp_path, resolver, records + "\n")
    if records.startswith("app"):
        site.gtm.config["dns"]["zones"][0]["steer"] = [{"name": f"app.{ZONE}", "service": "web"}]
        site.gtm.config["regions"] = [{"name": "here", "static_addresses": ["192.0.2.1"]}]
        site.gtm.write_config()
    assert message in run_tool(BIN / "meridian-gtm", "--check", "--strict", site.gtm.path, status=status)
    assert resolver.asked == 0
