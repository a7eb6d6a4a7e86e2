# SPDX-License-Identifier: Apache-2.0
"""`meridianctl import route53`: its files, messages and exit status."""
import base64
import json
import re
import subprocess

import dns.zone
import pytest
import yaml

from clients import dig
from name_server import NameServer
from ports import free_port
from program import BIN, Program, run_tool
from wait import until

ZONE, LB = "example.com", "lb.example.net."


def full(name):
    return f"{ZONE}." if name == "@" else name if name.endswith(".") else f"{name}.{ZONE}."


def record(name, rdtype, *values, **fields):
    return {"Name": full(name), "Type": rdtype, "TTL": 60, "ResourceRecords": [{"Value": v} for v in values], **fields}


def alias(name, rdtype, target, evaluate=False, **fields):
    return {"Name": full(name), "Type": rdtype, **fields,
            "AliasTarget": {"HostedZoneId": "Z1", "DNSName": full(target), "EvaluateTargetHealth": evaluate}}


def failover(primary, secondary, check="tcp"):
    return [{**secondary, "SetIdentifier": "backup", "Failover": "SECONDARY"},
            {**primary, "SetIdentifier": "main", "Failover": "PRIMARY", "HealthCheckId": check}]


def pair(name, check="tcp", rdtype="A"):
    prefix = "192.0.2." if rdtype == "A" else "2001:db8::"
    return failover(record(name, rdtype, prefix + "1"), record(name, rdtype, prefix + "2"), check)


def routed(name, field, values, prefix="s"):
    return [record(name, "A", f"192.0.2.{i + 1}", SetIdentifier=f"{prefix}{i}", **{field: v}) for i, v in enumerate(values)]


APEX = [record("@", "NS", "ns-1.awsdns-01.org.", TTL=172800),
        record("@", "SOA", "ns-1.awsdns-01.org. awsdns-hostmaster.amazon.com. 1 7200 900 1209600 86400", TTL=900)]
TCP = {"Type": "TCP", "IPAddress": "192.0.2.1", "Port": 25}
CHECKS = {"HealthChecks": [{"Id": name, "HealthCheckConfig": config} for name, config in {
    "tcp": TCP,
    "http": {"Type": "HTTP", "IPAddress": "2001:db8::9", "ResourcePath": "up", "EnableSNI": False},
    "text": {"Type": "HTTPS_STR_MATCH", "FullyQualifiedDomainName": "check.example.net", "Port": 8443, "Inverted": True,
             "ResourcePath": "/h?a=1", "SearchString": '"a": ${B} # é😀', "RequestInterval": 10, "FailureThreshold": 5,
             "EnableSNI": False},
    "off": {"Type": "CLOUDWATCH_METRIC", "Disabled": True},
    "down": {**TCP, "Disabled": True, "Inverted": True},
    "not": {"Type": "CALCULATED", "ChildHealthChecks": ["tcp"], "HealthThreshold": 1, "Inverted": True},
    "both": {"Type": "CALCULATED", "ChildHealthChecks": ["tcp", "http"], "HealthThreshold": 2},
    "alarm": {"Type": "CLOUDWATCH_METRIC"},
    "future": {**TCP, "Quorum": 2},
    "self": {"Type": "HTTP", "FullyQualifiedDomainName": f"S.{ZONE}"},
    "port": {**TCP, "Port": 70000},
}.items()]}
TCP_PROBE = {"scheme": "tcp", "port": 25, "interval": "30s", "timeout": "10s", "fall": 3, "rise": 3}


def run_import(directory, *listings, options=()):
    directory.mkdir(exist_ok=True)
    for i, listing in enumerate(listings):
        (directory / f"{i}.json").write_bytes(listing if isinstance(listing, bytes) else json.dumps(listing, indent=4).encode())
    return subprocess.run([BIN.resolve() / "meridianctl", "import", "route53", *(f"{i}.json" for i in range(len(listings))), *options],
                          cwd=directory, capture_output=True, text=True, timeout=100)


class Imported:
    def __init__(self, directory, sets, *options, status=0, apex=APEX):
        done = run_import(directory, {"ResourceRecordSets": apex + sets}, CHECKS, options=options)
        assert done.returncode == status, done.stderr
        run_tool("meridian-gtm", "--check", directory / ZONE / "gtm.yaml")
        self.stderr = done.stderr
        self.zone = (directory / ZONE / f"{ZONE}.zone").read_text()
        self.lines = [" ".join(line.split(" ; ")[0].split()) for line in self.zone.splitlines() if line[0] not in ";$"]
        self.config = yaml.safe_load((directory / ZONE / "gtm.yaml").read_text())
        self.steer = {each["name"].removesuffix(f".{ZONE}"): each for each in self.config["dns"]["zones"][0].get("steer", [])}

    def main(self, name):
        return self.steer[name.removesuffix(f".{ZONE}")]["endpoints"]["main"]


def test_record_text_stays_text(tmp_path):
    result = Imported(tmp_path, [
        record("\\052.Apps", "CNAME", "other.example.net"), record("$INCLUDE a\\056b", "MX", "0 ."),
        record("_s._tcp", "SRV", "1 2 3 a\\100b.example.net"), record("@", "HTTPS", '1 cdn.example.net alpn="h3,h2"'),
        record("t", "TXT", '"\\351;(\\"\\\\\n$TTL 1""b" ""'), record("long", "TXT", '"' + "\\101" * 300 + '"'),
        record("w", "A", "192.0.2.1", SetIdentifier="a\nb: \x1b", Weight=1), *routed("w", "Weight", [2])])
    zone = dns.zone.from_text(result.zone)
    assert zone.get_rdataset("t", "TXT")[0].strings == (b'\xe9;("\\\n$TTL 1', b"b", b"")
    assert zone.get_rdataset("long", "TXT")[0].strings == (b"A" * 255, b"A" * 45)
    assert result.lines[2:6] == ["*.apps 60 IN CNAME other.example.net.", "\\036include\\032a\\046b 60 IN MX 0 .",
                                 "_s._tcp 60 IN SRV 1 2 3 a\\064b.example.net.", '@ 60 IN HTTPS 1 cdn.example.net. alpn="h3,h2"']
    assert result.steer["w"]["weights"] == {"set-1": 1, "set-2": 2}


def test_health_checks_become_probes(tmp_path):
    result = Imported(tmp_path, [each for check in ("tcp", "http", "text", "off", "down", "not") for each in pair(check, check)])
    assert result.config["steering"]["health"] == {"min_share": 1, "failback_delay": "0s", "slow_start": "0s", "flap_half_life": "0s"}
    assert result.steer["tcp"]["ttl"] == result.steer["tcp"]["failover_ttl"] == "60s"
    assert list(result.steer["tcp"]["endpoints"].items()) == [("main", [{"address": "192.0.2.1", "probe": TCP_PROBE}]),
                                                              ("backup", [{"address": "192.0.2.2", "probe": False}])]
    assert result.main("http")[0]["probe"] == {
        "scheme": "http", "target": "2001:db8::9", "host": "2001:db8::9", "path": "/up", "statuses": ["200-399"],
        "interval": "30s", "timeout": "6s", "fall": 3, "rise": 3}
    assert result.main("text")[0]["probe"] == {
        "scheme": "https", "target": "check.example.net", "host": "check.example.net", "port": 8443, "path": "/h?a=1",
        "statuses": ["200-399"], "body": '"a": ${B} # é😀', "verify": False, "invert": True, "interval": "10s",
        "timeout": "8s", "fall": 5, "rise": 5}
    assert "warning: text.example.com: EnableSNI is false" in result.stderr
    assert result.main("off")[0]["probe"] is False
    assert result.main("not")[0]["probe"] == {**TCP_PROBE, "invert": True}
    assert list(result.steer["down"]["endpoints"]) == ["backup"]


def test_routing_policies(tmp_path):
    places = [{"CountryCode": "*"}, {"ContinentCode": "NA"}, {"CountryCode": "US"}, {"CountryCode": "DE"},
              {"CountryCode": "US", "SubdivisionCode": "CA"}]
    result = Imported(tmp_path, [
        *routed("geo", "GeoLocation", places), record("geo", "A", "192.0.2.4", SetIdentifier="fr", GeoLocation={"CountryCode": "FR"}),
        *routed("near", "Region", ["eu-west-1", "us-east-1"]), *routed("many", "MultiValueAnswer", [True] * 10),
        *routed("w1", "Weight", [0, 3]), *routed("w2", "Weight", [1, 1]), *routed("one", "GeoProximityLocation", [{"Bias": 1}]),
        *[record("t", "TXT", f'"{text}"', SetIdentifier=text, MultiValueAnswer=True) for text in "ab"]])
    assert result.steer["geo"]["overrides"] == [
        {"subdivisions": ["US-CA"], "regions": ["s4", "s2", "s1", "s0"]}, {"countries": ["DE", "FR"], "regions": ["s3", "s0"]},
        {"countries": ["US"], "regions": ["s2", "s1", "s0"]}, {"continents": ["NA"], "regions": ["s1", "s0"]},
        {"clients": ["0.0.0.0/0", "::/0"], "regions": ["s0"]}]
    assert (result.steer["near"]["policy"], list(result.steer["near"]["endpoints"])) == ("nearest", ["eu-west-1", "us-east-1"])
    assert (result.steer["many"]["answers"], len(result.steer["many"]["endpoints"]["primary"])) == (8, 10)
    assert result.lines[2:] == ["one 60 IN A 192.0.2.1", 't 60 IN TXT "a"', 't 60 IN TXT "b"']
    assert "near.example.com: latency becomes distance" in result.stderr
    assert "w1.example.com, w2.example.com: weights divide client networks" in result.stderr


def test_countries_keep_the_continent_that_route53_gives_them(tmp_path):
    asia, europe, default = {"ContinentCode": "AS"}, {"ContinentCode": "EU"}, {"CountryCode": "*"}
    result = Imported(tmp_path, routed("a", "GeoLocation", [asia, europe, default])
                      + routed("b", "GeoLocation", [asia, europe, {"CountryCode": "TR"}]))
    assert result.steer["a"]["overrides"][:2] == [{"countries": ["TR"], "regions": ["s1", "s2"]},
                                                  {"countries": ["TL"], "regions": ["s2"]}]
    assert result.steer["b"]["overrides"] == [{"countries": ["TR"], "regions": ["s2", "s1"]},
                                              {"continents": ["AS"], "regions": ["s0"]}, {"continents": ["EU"], "regions": ["s1"]}]
    assert "match" not in result.stderr


def test_names_share_regions_when_the_identifiers_do_not_fit(tmp_path):
    result = Imported(tmp_path, [each for name in "ab" for each in routed(name, "Weight", [1] * 40, name)])
    assert result.steer["a"]["weights"] == result.steer["b"]["weights"] == {f"set-{i + 1}": 1 for i in range(40)}


def test_simple_aliases(tmp_path):
    result = Imported(tmp_path, [
        alias("@", "A", LB), alias("dual", "A", LB), alias("dual", "AAAA", LB),
        record("\\052.w", "MX", "1 mx.example.net", TTL=7), alias("m1", "MX", "a.b.w"), alias("m2", "MX", "m1"),
        record("host", "A", "192.0.2.1", TTL=9), record("host", "AAAA", "2001:db8::1", TTL=9), alias("v4", "A", "host"),
        alias("all", "A", "host"), alias("all", "AAAA", "host"), alias("www", "A", "@")])
    assert {f"@ 60 IN ALIAS {LB}", f"dual 60 IN ALIAS {LB}", "m2 7 IN MX 1 mx.example.net.", "v4 9 IN A 192.0.2.1",
            "all 9 IN ALIAS host.example.com.", "www 60 IN ALIAS example.com."} <= set(result.lines)
    assert "warning: example.com, www.example.com: an ALIAS answers both" in result.stderr


TREES = [*pair("same"), *pair("same", rdtype="AAAA"), *pair("split"), *pair("split", "not", "AAAA"), *pair("\\052.w"),
         *failover(alias("@", "A", "split", True), alias("@", "A", LB, True), None),
         *failover(alias("own", "A", "x.w"), alias("own", "A", "same")),
         *failover(record("c", "CNAME", full("same")), record("c", "CNAME", LB)), alias("copy", "CNAME", "c"),
         record("hop", "CNAME", full("to")), alias("to", "A", "own"), record("host", "A", "192.0.2.1"),
         *[each for to in ("hop", "host") for each in failover(record(f"c-{to}", "CNAME", full(to)), record(f"c-{to}", "CNAME", LB))]]


def test_trees_and_address_families(tmp_path):
    result = Imported(tmp_path, TREES)
    targeted = {**TCP_PROBE, "target": "192.0.2.1"}
    assert result.main("same") == [{"address": "192.0.2.1", "probe": TCP_PROBE}, {"address": "2001:db8::1", "probe": targeted}]
    helpers = {each["family"]: each["address"] for each in result.steer["split"]["endpoints"]["primary"]}
    assert result.main(helpers["ipv6"]) == [{"address": "2001:db8::1", "probe": {**targeted, "invert": True}}]
    assert result.main(ZONE) == [{"address": helpers["ipv4"], "family": "ipv4"}]
    assert result.main(result.main("own")[0]["address"]) == [{"address": "192.0.2.1", "probe": TCP_PROBE}]
    assert result.main("c") == result.main("copy") == [{"address": full("same"), "probe": targeted, "evaluate_target_health": False}]
    assert [result.main(name)[0].get("evaluate_target_health") for name in ("c-hop", "c-host")] == [False, None]
    assert "warning: example.com: EvaluateTargetHealth" in result.stderr
    assert result.stderr.count("warning") == 2, result.stderr


def owner(name, cluster="a", *others, **fields):
    return record(name, "TXT", f'"heritage=external-dns,external-dns/owner={cluster},external-dns/resource=ingress/n/i"', *others, **fields)


POLICIES = {"Weight": [1, 0], "Region": ["us-east-1", "eu-west-1"], "Failover": ["PRIMARY", "SECONDARY"],
            "GeoLocation": [{"CountryCode": "DE"}, {"CountryCode": "US"}], "MultiValueAnswer": [True, True]}


def test_ownership_records_of_external_dns(tmp_path):
    sets, encrypted = [], ['"' + base64.b64encode(bytes([i]) * 200).decode() + '"' for i in range(2)]
    for i, (field, values) in enumerate(POLICIES.items()):
        for k, each in enumerate(routed(f"n{i}" if i else "\\052", field, values)):
            policy = {"SetIdentifier": f"s{k}", field: values[k], "HealthCheckId": "alarm"}
            label = each["Name"].split(".")[0]
            sets += [each, owner(label, k, '"v=spf1 -all"', **policy), record(f"x-{label}", "TXT", encrypted[k], **policy),
                     *(owner(name % label, k, **policy) for name in ("a-%s", "txt.a-%s", "%s-a-own"))]
    result = Imported(tmp_path, [*sets, record("db", "A", "192.0.2.9"), owner("a-db"), owner("a-\\052.w"),
                                 record("db", "TXT", '"see heritage=external-dns,"')])
    texts = [line.split(" ", 4)[::4] for line in result.lines if " TXT " in line]
    assert [name for name, text in texts if text.startswith('"heritage')] == ["a-db", "a-*.w"]
    assert [name for name, text in texts if text == '"v=spf1 -all"'] == list(result.steer) == ["*", "n1", "n2", "n3", "n4"]
    assert sorted(text.replace('" "', "") for name, text in texts if name == "x-n1") == encrypted
    assert len(texts) == 18
    assert result.stderr.count("external-dns no longer manages") == 1 and "different values" not in result.stderr


def test_other_values_beside_ownership_records_are_kept(tmp_path):
    result = Imported(tmp_path, failover(owner("t", "a", '"one"'), owner("t", "b", '"two"')))
    assert result.lines[2:] == ['t 60 IN TXT "one"', 't 60 IN TXT "two"']
    assert "t.example.com TXT: its sets have different values" in result.stderr


CDN = "d1.cloudfront.net."


def dual(name, target, types=("A", "AAAA")):
    return [alias(name, rdtype, target) for rdtype in types]


def dual_failover(name, primary, secondary, types=("A", "AAAA")):
    return [each for rdtype in types for each in failover(alias(name, rdtype, primary), alias(name, rdtype, secondary), None)]


def test_an_alias_to_a_cdn_keeps_the_location_or_gets_a_warning(tmp_path):
    every = ("A", "AAAA", "HTTPS")
    kept = {"www": dual("www", CDN, every), "*.w": dual("\\052.w", CDN), "v4": dual("v4", CDN, ["A"]),
            "via": dual("via", "mail", every), "owned": [*dual("owned", CDN), owner("owned")],
            "routed": [*dual_failover("routed", CDN, LB), *dual_failover("routed", CDN, CDN, ["HTTPS"])],
            "routed4": [*dual_failover("routed4", CDN, LB, ["A"]), owner("routed4")], "*.r": dual_failover("\\052.r", CDN, LB),
            "to-apex": dual("to-apex", "@"), "to-apex4": dual("to-apex4", "@", ["A"]), "to-wild": dual("to-wild", "x.r"),
            "tree": dual_failover("tree", "@", LB),
            "mixed": failover(alias("mixed", "A", CDN), record("mixed", "A", "192.0.2.1", "192.0.2.2"), None)}
    lost = {"@": dual_failover("@", CDN, LB), "mail": [*dual("mail", CDN, every), record("mail", "MX", "0 .")],
            "mx": [*dual("mx", CDN), record("domain", "MX", f"0 MX.{ZONE}.")],
            "spf": [*dual("spf", "www"), owner("spf", "a", '"v=spf1 -all"')],
            "split": [alias("split", "A", LB), alias("split", "AAAA", CDN)], "to-split": dual("to-split", "split")}
    others = dual("anycast", "a1.awsglobalaccelerator.com.")
    result = Imported(tmp_path, [each for sets in (*kept.values(), *lost.values(), others) for each in sets])
    warned = [line.split()[2] for line in result.stderr.splitlines() if "nearest to the GTM" in line]
    assert sorted(warned) == sorted(full(name)[:-1] for name in lost)
    assert [line.split()[2] for line in result.stderr.splitlines() if " HTTPS" in line] == [f"mail.{ZONE}"]
    assert "no effect" not in result.stderr and 'spf 60 IN TXT "v=spf1 -all"' in result.lines

    resolver, address = NameServer(), f"127.0.0.1:{free_port()}"
    resolver.records.update({(host[:-1], "A"): ["127.1.0.1"] for host in (CDN, LB)})
    config = {key: result.config[key] for key in ("node", "steering", "dns")}
    config["dns"].update(listen=[address], workers=1, resolvers=[resolver.address])
    config["dns"]["zones"][0]["file"] = str(tmp_path / ZONE / f"{ZONE}.zone")
    gtm = Program("gtm", "meridian-gtm", config, tmp_path)
    try:
        gtm.write_config()
        gtm.start()
        for name in kept:
            until(lambda: re.search(rf"CNAME\s+{CDN}", dig(address, full(name.replace("*", "any"))).text), f"{name} is a CNAME")
        for name in lost:
            until(lambda: dig(address, full(name)).addresses == ["127.1.0.1"], f"{name} has the address")
    finally:
        gtm.stop()
        resolver.stop()
    assert "anycast 60 IN ALIAS a1.awsglobalaccelerator.com." in result.lines


ERRORS = {
    "aws route53 list-health-checks": pair("kept", "absent"),
    "CALCULATED": pair("a", "both"),
    "CLOUDWATCH_METRIC": pair("b", "alarm"),
    'unknown field "Quorum"': pair("c", "future"),
    'unknown field "New?[0m"': [record("d", "A", "192.0.2.1", **{"New\x1b[0m": 1})],
    "`policy: nearest` with a `location`": routed("e", "GeoProximityLocation", [{}, {}]),
    "list-cidr-blocks": routed("f", "CidrRoutingConfig", [{"LocationName": "office"}]),
    "only A, AAAA and CNAME": failover(record("g", "TXT", '"a"'), record("g", "TXT", '"b"')),
    "get-traffic-policy": [record("h", "A", "192.0.2.1", TrafficPolicyInstanceId="1")],
    "in a loop": [alias("i", "A", "i")],
    "has no record of this type": [alias("j", "A", "nowhere")],
    "refuses the translation: MX": [record("k", "MX", "high mx.example.net")],
    "e.example.com is not translated": [alias("l", "A", "e")],
    "65535": pair("m", "port"),
    "invalid Value": [record("n", "TXT", '"open')],
    "outside the zone": [record("example.org.", "A", "192.0.2.1")],
    "more than 64 regions": routed("o", "Weight", [1] * 65),
    '"moon-1" is unknown': routed("p", "Region", ["moon-1", "eu-west-1"]),
    "listed twice": [record("q", "A", "192.0.2.1")] * 2,
    "Weight must be a JSON integer": routed("r", "Weight", [1, "2"]),
    "monitors a routed name": pair("s", "self"),
    "nested name's endpoints": failover(alias("s2", "A", "s"), alias("s2", "A", LB), "self"),
    "not a country code": routed("t", "GeoLocation", [{"CountryCode": "ZZ"}]),
    "delegates this name": [*pair("u.sub"), record("sub", "NS", LB)],
    "hides the alias target": [alias("v", "A", "u.sub")],
}


def test_errors_name_their_records_and_partial_writes_the_rest(tmp_path):
    sets = [each for group in ERRORS.values() for each in group] + [record("good", "A", "192.0.2.1")]
    assert run_import(tmp_path, APEX + sets, CHECKS).returncode == 78
    assert not (tmp_path / ZONE).exists()
    result = Imported(tmp_path, sets, "--partial", status=78)
    source = (tmp_path / "0.json").read_text().splitlines()
    for text, (first, *_) in ERRORS.items():
        [line] = [line for line in result.stderr.splitlines() if f"error: {first['Name'][:-1]} {first['Type']}" in line]
        assert text in line and line in result.zone
        assert first["Name"] in source[int(line.split(":")[1])]
    assert result.lines[2:] == [f"sub 60 IN NS {LB}", "good 60 IN A 192.0.2.1"]
    assert list(result.steer) == ["kept", "a", "b", "c", "s", "s2"]
    assert result.main("kept") == [{"address": "192.0.2.1"}]


@pytest.mark.parametrize("listings", [
    [{"ResourceRecordSets": APEX, "IsTruncated": True}], [{"ResourceRecordSets": APEX, "NextToken": "x"}],
    [{"ResourceRecordSets": APEX, "NextRecordName": "x"}], [APEX, {**CHECKS, "NextMarker": "x"}], [json.dumps(APEX).encode()[:-1]]])
def test_a_truncated_listing_is_an_error(tmp_path, listings):
    done = run_import(tmp_path, *listings)
    assert done.returncode == 78 and "truncated" in done.stderr and not (tmp_path / ZONE).exists()


def test_the_encoding_and_order_of_the_files_change_nothing(tmp_path):
    def files(name, *listings):
        assert run_import(tmp_path / name, *listings).returncode == 0
        return {path.name: path.read_bytes() for path in (tmp_path / name / ZONE).iterdir()}

    sets = APEX + pair("www", "text")
    clean = files("clean", {"ResourceRecordSets": sets, "IsTruncated": False, "NextToken": None}, CHECKS)
    texts = ["\ufeff" + json.dumps(each, indent=1, ensure_ascii=False).replace("\n", "\r\n") for each in (CHECKS["HealthChecks"], sets)]
    for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
        assert files(encoding, *(text.encode(encoding) for text in texts)) == clean


def test_name_servers_replace_those_of_amazon(tmp_path):
    result = Imported(tmp_path, [], "--name-servers", f"ns.{ZONE}=192.0.2.53,ns.{ZONE}=2001:db8::53", "--name-servers", "b.example.net")
    assert result.lines == ["@ 900 IN SOA ns.example.com. hostmaster 1 7200 900 1209600 86400", "@ 172800 IN NS ns.example.com.",
                            "@ 172800 IN NS b.example.net.", "ns 3600 IN A 192.0.2.53", "ns 3600 IN AAAA 2001:db8::53"]
    assert result.stderr == ""
    assert "write NAME=IP" in run_import(tmp_path, APEX, options=["--name-servers", f"ns.{ZONE}"]).stderr


def test_a_warning_about_the_zone_file_names_its_record(tmp_path):
    sets = [record("m", "TXT", f'"{ttl}"', TTL=ttl, SetIdentifier=str(ttl), MultiValueAnswer=True) for ttl in (1, 2)]
    assert "warning: m.example.com: another record" in Imported(tmp_path, sets).stderr


def test_a_private_zone_needs_confirmation(tmp_path):
    listing = [record("@", "NS", "ns-512.awsdns-00.net.", "ns-0.awsdns-00.com.")]
    refused = run_import(tmp_path, listing, options=["--zone", ZONE, "--partial"])
    assert refused.returncode == 78 and "private hosted zone" in refused.stderr and not (tmp_path / ZONE).exists()
    assert run_import(tmp_path, listing, options=["--zone", ZONE, "--private"]).returncode == 0
    assert (tmp_path / ZONE / "gtm.yaml").exists()


def test_a_listing_without_an_soa(tmp_path):
    sets = [record(name, "A", "192.0.2.1") for name in ("a", "b", "@")]
    assert "one is made up for example.com" in Imported(tmp_path / "inferred", sets, apex=[]).stderr
    assert "name the zone with --zone" in run_import(tmp_path, sets[:2]).stderr
    assert len(Imported(tmp_path, sets[:2], "--zone", "Example.COM.", apex=[]).lines) == 4


def test_a_zone_name_is_no_path_and_nothing_is_overwritten(tmp_path):
    sets, out = [{**each, "Name": "0\\05725.2.0.192.in-addr.arpa."} for each in APEX], tmp_path / "0_25.2.0.192.in-addr.arpa"
    assert run_import(tmp_path, sets).returncode == 0
    (out / f"{out.name}.zone").unlink()
    (out / "gtm.yaml").write_text("mine")
    assert run_import(tmp_path, sets).returncode == 78
    assert [path.read_text() for path in out.iterdir()] == ["mine"]
