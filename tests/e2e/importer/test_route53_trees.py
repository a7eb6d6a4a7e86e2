# SPDX-License-Identifier: Apache-2.0
"""Random policy trees are imported, and the GTM answers as route53_model does while their health checks change.

MERIDIAN_SEEDS="3 4 5" runs other seeds. Zones of odd seeds are signed.
"""
import collections
import itertools
import json
import math
import os
import random

import dns.flags
import dns.rcode
import dns.rdatatype
import pytest
import yaml

from mmdb import write_mmdb
from name_server import NameServer
from origin import Origin, plain
from program import run_tool
from route53_model import Client, Route53
from seeds import seeds
from signed_site import ZONE, SignedSite, ask
from wait import until

SEEDS = seeds(range(1, 21 if os.environ.get("MERIDIAN_LONG") else 3))
N_NAMES, N_CHECKS, N_SAMPLES, MAX_DEPTH = 24, 8, 100, 5
EU, US, AP = "eu-central-1", "us-east-1", "ap-northeast-1"
CLIENTS = [Client("20.0", "NA", "US", "NY", (US, EU, AP)), Client("20.1", "NA", "US", "FL", (US, EU, AP)),
           Client("30.0", "EU", "DE", None, (EU, US, AP)), Client("40.0", "EU", "FR", None, (EU, US, AP)),
           Client("50.0", "AS", "JP", None, (AP, EU, US))]
LOCATIONS = [{"CountryCode": "US", "SubdivisionCode": "NY"}, {"CountryCode": "US"}, {"CountryCode": "DE"},
             {"ContinentCode": "NA"}, {"ContinentCode": "EU"}, {"CountryCode": "*"}]
BALANCER = "lb.example.net"
OUTSIDE = {(BALANCER, "A"): ["127.9.0.1", "127.9.0.2"], (BALANCER, "AAAA"): ["fd09::1"]}


class RandomZone:
    """A name's aliases point to earlier names. The apex comes last."""

    def __init__(self, rng: random.Random, port: int):
        self.rng, self.numbers, self.depths = rng, itertools.count(1), {}
        self.checks = [self.check(f"check-{i}", port) for i in range(N_CHECKS)]
        self.names = [f"n{i}.{ZONE}." for i in range(N_NAMES)] + [f"{ZONE}."]
        self.records = [{"Name": f"{ZONE}.", "Type": rdtype, "TTL": 900, "ResourceRecords": [{"Value": value}]}
                        for rdtype, value in (("SOA", "ns.example.net. h.example.net. 1 7200 900 1209600 86400"),
                                              ("NS", "ns.example.net."))]
        for name in self.names:
            kinds = [["A"], ["A"], ["A"], ["A", "AAAA"], ["AAAA"]] + [["CNAME"]] * (name != self.names[-1])
            for rdtype in rng.choice(kinds):
                self.add_group(name, rdtype)

    def check(self, name: str, port: int) -> dict:
        kind = self.rng.choice([{"Type": "HTTP"}, {"Type": "HTTP_STR_MATCH", "SearchString": "all good"}])
        is_disabled = self.rng.random() < 0.1
        return {"Id": name, "HealthCheckConfig": {
            **kind, "IPAddress": "127.0.0.1", "Port": port, "ResourcePath": f"/{name}", "RequestInterval": 10,
            "FailureThreshold": self.rng.randint(1, 3), "Disabled": is_disabled,
            "Inverted": not is_disabled and self.rng.random() < 0.25}}

    def policy(self, rdtype: str) -> list[dict]:
        rng, n = self.rng, self.rng.randint(1, 3)
        return rng.choice([
            [{}],
            [{"Failover": role} for role in rng.sample(["PRIMARY", "SECONDARY"], 2)],
            [{"Weight": rng.choice([0, 1, 1, 3])} for _ in range(n + 1)],
            [{"Region": region} for region in rng.sample([EU, US, AP], n)],
            [{"GeoLocation": place} for place in rng.sample(LOCATIONS, n + 1)],
        ] + [[{"MultiValueAnswer": True}] * (n + 1)] * (rdtype != "CNAME"))

    def value(self, rdtype: str) -> dict:
        n = next(self.numbers)
        return {"Value": {"A": f"127.1.{n // 200}.{n % 200 + 1}", "AAAA": f"fd01::{n}", "CNAME": f"h{n}.example.net."}[rdtype]}

    def add_group(self, name: str, rdtype: str) -> None:
        rng, depth = self.rng, 1
        targets = [other for (other, its_type), its_depth in self.depths.items()
                   if its_type == rdtype != "CNAME" and its_depth < MAX_DEPTH]
        sets = self.policy(rdtype)
        for i, policy in enumerate(sets):
            record = {"Name": name, "Type": rdtype, **policy}
            is_single = rdtype == "CNAME" or "MultiValueAnswer" in policy
            if policy:
                record["SetIdentifier"] = f"set {i}"
            if not is_single and targets and rng.random() < 0.55:
                target = rng.choice(targets)
                record["AliasTarget"] = {"HostedZoneId": "Z1", "DNSName": target, "EvaluateTargetHealth": rng.random() < 0.8}
                depth = max(depth, self.depths[target, rdtype] + 1)
            elif not is_single and len(sets) > 1 and rng.random() < 0.15:  # alone, it is an ALIAS for both families
                record["AliasTarget"] = {"HostedZoneId": "Z2", "DNSName": f"{BALANCER}.", "EvaluateTargetHealth": False}
            else:
                record |= {"TTL": 60, "ResourceRecords": [self.value(rdtype) for _ in range(1 if is_single else rng.randint(1, 3))]}
            if policy and rng.random() < (0.3 if "AliasTarget" in record else 0.85):
                record["HealthCheckId"] = rng.choice(self.checks)["Id"]
            self.records.append(record)
        self.depths[name, rdtype] = depth


def shorten_intervals(node) -> None:
    if isinstance(node, dict) and "interval" in node:
        node["interval"] = "200ms"
    for child in node.values() if isinstance(node, dict) else node if isinstance(node, list) else ():
        shorten_intervals(child)


def imported_site(folder, zone: RandomZone, resolver: NameServer, is_signed: bool) -> SignedSite:
    """Only the GTM's own addresses, its GeoIP database and the probe interval differ from the import."""
    (folder / "records.json").write_text(json.dumps({"ResourceRecordSets": zone.records}))
    (folder / "checks.json").write_text(json.dumps({"HealthChecks": zone.checks}))
    run_tool("meridianctl", "import", "route53", folder / "records.json", folder / "checks.json", "--out", folder / "out")
    config = yaml.load((folder / "out/gtm.yaml").read_text(), yaml.CSafeLoader)
    shorten_intervals(config)
    write_mmdb(folder / "geo.mmdb", {f"{client.network}.0.0/16": {
        "country": {"iso_code": client.country}, "subdivisions": [{"iso_code": client.state}] if client.state else []}
        for client in CLIENTS})
    site = SignedSite(folder, "nsec", [("ECDSAP256SHA256", "-k")])
    site.gtm.config |= {key: config[key] for key in ("regions", "steering", "fallback") if key in config}
    site.gtm.config["geography"] = {"database": str(folder / "geo.mmdb")}
    site.gtm.config["dns"]["resolvers"] = [resolver.address]
    served = site.gtm.config["dns"]["zones"][0]
    served |= config["dns"]["zones"][0] | {"file": str(folder / "out" / f"{ZONE}.zone")}
    if not is_signed:
        del served["dnssec"]
    site.gtm.write_config()
    return site


def answer(port: int, name: str, rdtype: str, client: Client, subnet: int) -> frozenset[str]:
    response = ask(port, name, rdtype, f"{client.network}.{subnet}.0")
    assert response.rcode() == dns.rcode.NOERROR, (name, rdtype, client)
    return frozenset(record.to_text() for rrset in response.answer if rrset.rdtype != dns.rdatatype.RRSIG for record in rrset)


def check_answers(site: SignedSite, model: Route53, questions: list[tuple], subnet: int) -> bool:
    """A question that fails moves to the front, which makes waiting cheap."""
    for i, question in enumerate(questions):
        got, possible = answer(site.port, *question, subnet), model.answers(*question)
        if got not in possible:
            questions.insert(0, questions.pop(i))
            raise AssertionError(f"{question}: {set(got)} is not one of {[*map(set, possible)]}")
    return True


def check_shares(site: SignedSite, model: Route53, question: tuple) -> bool:
    possible = model.answers(*question)
    counts = collections.Counter(answer(site.port, *question, subnet) for subnet in range(N_SAMPLES))
    assert set(counts) <= set(possible), question
    for each, share in possible.items():
        deviation = math.sqrt(N_SAMPLES * share * (1 - share))
        assert abs(counts[each] - N_SAMPLES * share) <= 4.5 * deviation + 1, (question, counts, possible)
    return True


def check_validation(site: SignedSite, model: Route53, questions: list[tuple]) -> None:
    port = site.resolver()
    for name, rdtype, client in questions:
        if (name, "CNAME") not in model.groups:  # whose target the resolver cannot reach
            assert ask(port, name, rdtype, f"{client.network}.0.0").flags & dns.flags.AD, (name, rdtype, client)


def set_health(origin: Origin, model: Route53, responding: set[str]) -> None:
    model.responding = responding
    for name, check in model.checks.items():
        failure = plain("all bad") if "SearchString" in check else plain("all good", "404 Not Found")
        origin.answers[f"/{name}"] = plain("it is all good") if name in responding else failure


@pytest.mark.parametrize("seed", SEEDS)
def test_answers_match_the_model(seed, tmp_path, request):
    rng, origin, resolver = random.Random(seed), Origin("checks"), NameServer(ttl=60)
    request.addfinalizer(origin.stop)
    request.addfinalizer(resolver.stop)
    resolver.records.update(OUTSIDE)
    zone = RandomZone(rng, int(origin.address.split(":")[1]))
    model = Route53(zone.records, zone.checks, OUTSIDE)
    questions = list(itertools.product(zone.names, ("A", "AAAA"), CLIENTS))
    site = imported_site(tmp_path, zone, resolver, is_signed=seed % 2 == 1).start()
    request.addfinalizer(site.stop)

    for subnet, healthy_share in enumerate((0.5, 1, 0.3, 0, 0.2, 0.7)):
        set_health(origin, model, {name for name, check in model.checks.items()
                                   if (rng.random() < healthy_share) != check["Inverted"]})
        until(lambda: check_answers(site, model, questions, subnet), f"the answers with {sorted(model.responding)} responding")
        widest = max(sorted(questions, key=str), key=lambda question: len(model.answers(*question)))
        if len(model.answers(*widest)) > 1:
            until(lambda: check_shares(site, model, widest), "the weights apply")
    if seed % 2 == 1:
        check_validation(site, model, questions)
