# SPDX-License-Identifier: Apache-2.0
"""`meridianctl zone compare` against BIND, gdnsd, and a relay that misbehaves."""
import contextlib
import json
import pathlib
import socket
import socketserver
import subprocess
import threading
import time

import dns.message
import dns.query
import pytest

from mmdb import write_mmdb
from name_server import NameServer
from ports import free_port
from program import Program, run_tool
from wait import until

HEAD = "$TTL 300\n@ SOA ns.old.test. admin 1 7200 900 1209600 300\n@ NS ns.old.test.\n"
NEW_HEAD = "$TTL 300\n@ SOA ns1 admin 9 7200 900 1209600 300\n@ NS ns1\nns1 A 192.0.2.53\n"
BIG = "".join(f'big TXT "{i} {"x" * 200}"\n' for i in range(8))
COMMON = BIG + r"""@ MX 10 Mail
mail A 192.0.2.1
mail A 192.0.2.2
www CNAME mail
out CNAME gone.open.test.
*.wild TXT "any"
a.b.c SRV 1 1 443 mail
odd\.\032\(name TYPE999 \# 2 0102
svc HTTPS 1 . alpn=h2
moved DNAME elsewhere.test.
sub NS ns.sub
sub NS mail
ns.sub A 192.0.2.3
child NS ns.child
ns.child A 192.0.2.4
"""
# Each line: the old server's record | the GTM's.
CHANGED = f"""value A 192.0.2.1 | value A 192.0.2.2
value CAA 0 issue "ca.test" |
case TXT "A" | case TXT "a"
big TXT "last" |
| extra A 192.0.2.1
link CNAME target | link CNAME target
target A 192.0.2.1 |
*.value A 192.0.2.1 |
sub NS ns.sub | sub NS ns.sub
ns.sub A 192.0.2.1 | ns.sub A 192.0.2.2
sub DS 1 13 2 {"ab" * 32} |
cut NS ns.old.test. | cut A 192.0.2.1
dead A 192.0.2.1 | dead ALIAS gone.cloud.test.
hidden SSHFP 1 1 {"ab" * 20} |"""
OLD_CHANGED, NEW_CHANGED = (HEAD + BIG + "".join(line.split("|")[i].strip() + "\n" for line in CHANGED.splitlines())
                            for i in (0, 1))
FOUND = {("value", "A"), ("value", "CAA"), ("case", "TXT"), ("big", "TXT"), ("extra", "A"), ("target", "A"),
         ("meridian-compare.value", "A"), ("sub", "NS"), ("sub", "DS"), ("cut", "A"), ("dead", "A")}
A, B, C = "127.0.1.1", "127.0.1.2", "127.0.1.3"
GDNSD = """options => { listen => 127.0.0.1:%d, udp_threads => 1, tcp_threads => 1, run_dir => %s/run, state_dir => %s/state }
plugins => {
  simplefo => { service_types => up, fo => { primary => 127.0.1.1, secondary => 127.0.1.2 } }
  multifo => { service_types => up, all => [127.0.1.1, 127.0.1.2, 127.0.1.3], rotated => [127.0.1.1, 127.0.1.3] }
  weighted => { service_types => up, w => { a => [127.0.1.1, 4], b => [127.0.1.2, 1] }
                hosts => { a => [lb-a.cloud.test., 1], b => [lb-b.cloud.test., 1] } }
  geoip => {
    maps => { m => { datacenters => [a, b], nets => { 129.187.0.0/16 => [b], 5.1.0.0/16 => [b], 10.1.2.0/24 => [b] } } }
    resources => { geo => { map => m, service_types => up, dcmap => { a => 127.0.1.1, b => 127.0.1.2 } } } }
}"""


def steered(policy: str, a: str = A, b: str = B, **keys: object) -> dict:
    return {"policy": policy, "endpoints": {"a": [a], "b": [b]}, **keys}


def geo(a: str = A, b: str = B, countries: tuple = ("NZ",), clients: tuple = ("10.1.2.0/24",)) -> dict:
    rule = {"continents": ["EU"], "countries": list(countries), "clients": list(clients), "regions": ["b"]}
    return steered("failover", a, b, overrides=[rule])


LB = ("lb-a.cloud.test", "lb-b.cloud.test")
# By zone and label: gdnsd's record, and the GTM's steered name or record.
STEERED: dict = {"right.test": {
    "fo": ("DYNA simplefo!fo", steered("failover")),
    "geo": ("DYNA geoip!geo", geo(countries=("NZ", "FJ"))),
    "alias": ("DYNA weighted!w", "ALIAS any.w"),
    "*.w": ("DYNA weighted!w", steered("weighted", weights={"a": 4, "b": 1})),
    "hosts": ("DYNC weighted!hosts", steered("weighted", *LB, weights={"a": 1, "b": 1})),
    "tree": ("DYNC weighted!hosts", steered("failover", "_r53-tree.right.test", LB[1])),
    "_r53-tree": (None, steered("weighted", *LB, weights={"a": 1, "b": 1})),
    "all": ("DYNA multifo!all", {"policy": "all", "answers": 2, "endpoints": {"a": [A, B, C]}}),
    "rotated": ("DYNA multifo!rotated", steered("failover", *LB, flatten=True)),
}, "wrong.test": {
    "standby": ("DYNA simplefo!fo", steered("failover", B, A)),
    "standby-lb": ("DYNA simplefo!fo", steered("failover", *LB[::-1], flatten=True)),
    "target": (f"A {C}", steered("failover", *LB, flatten=True)),
    "both": ("DYNA simplefo!fo", steered("all")),
    "swapped": ("DYNA geoip!geo", geo(B, A)),
    "country": ("DYNA geoip!geo", geo(countries=("NZ", "CL"))),
    "state": (f"A {A}", steered("failover", overrides=[{"subdivisions": ["US-TX"], "asns": [64500], "regions": ["b"]}])),
    "network": ("DYNA geoip!geo", geo(clients=("10.9.9.0/24",))),
    "static": ("DYNA geoip!geo", f"A {A}"),
    "weights": ("DYNA weighted!w", steered("weighted", weights={"a": 1, "b": 9})),
    "member": ("DYNA weighted!w", steered("weighted", C, B, weights={"a": 4, "b": 1})),
    "unweighted": ("DYNA weighted!w", steered("failover")),
}}


class Site:
    def __init__(self, folder: pathlib.Path, stack: contextlib.ExitStack):
        self.folder, self.stack = folder, stack
        self.port, self.admin = free_port(), f"127.0.0.1:{free_port()}"

    def write(self, name: str, text: str) -> str:
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text)
        return str(self.folder / name)

    def zone(self, name: str, text: str, **keys: object) -> dict:
        return {"name": name, "file": self.write(f"new/{name}", text), **keys}

    def start_gtm(self, zones: list[dict]) -> None:
        self.resolver = NameServer(300)
        self.stack.callback(self.resolver.stop)
        self.resolver.records = {(LB[0], "A"): [A], (LB[1], "A"): [B]}
        write_mmdb(self.folder / "geo.mmdb", {net: {"country_code": code} for net, code in
                                              {"129.187.0.0/16": "DE", "5.1.0.0/16": "NZ", "5.2.0.0/16": "CL"}.items()} | {
            "5.3.0.0/16": {"country_code": "US", "region_code": "TX"}, "5.4.0.0/16": {"asn": "AS64500"}})
        gtm = Program("gtm", "meridian-gtm", {
            "node": {"name": "gtm", "region": "here"}, "admin": {"listen": self.admin, "socket": str(self.folder / "admin")},
            "state_directory": str(self.folder / "gtm"), "steering": {"default_probe": False},
            "geography": {"database": str(self.folder / "geo.mmdb")},
            "dns": {"listen": [f":{self.port}"], "workers": 1, "resolvers": [self.resolver.address], "zones": zones}}, self.folder)
        self.stack.callback(gtm.start().shut_down)

    def start_peer(self, port: int, zones: dict, *command: object) -> str:
        process = self.stack.enter_context(subprocess.Popen(list(map(str, command))))
        self.stack.callback(process.kill)
        until(lambda: all(answers(port, zone, "SOA") for zone in zones), f"{command[0]} serves its zones")
        return f"127.0.0.1:{port}"

    def start_bind(self, zones: dict[str, str]) -> None:
        """Only open.test can be transferred."""
        self.bind_port = free_port()
        conf = f"""controls {{}}; options {{ directory "{self.folder}"; pid-file none; session-keyfile none; recursion no;
            notify no; listen-on port {self.bind_port} {{ 127.0.0.1; }}; listen-on-v6 {{ none; }}; dnssec-validation no; }};"""
        for name, text in zones.items():
            conf += f"""zone {name} {{ type primary; file "{self.write(f'old/{name}', text)}";
                allow-transfer {{ {'any' if name == 'open.test' else 'none'}; }}; }};"""
        self.bind = self.start_peer(self.bind_port, zones, "named", "-g", "-n1", "-c", self.write("named.conf", conf))

    def text(self, zone: str, old: str, *words: object, status: int) -> str:
        return run_tool("meridianctl", "--admin", self.admin, "zone", "compare", zone, "--with", old, *words,
                        status=status, deadline_s=300)

    def compare(self, zone: str, old: str, *words: object, status: int) -> dict:
        return json.loads(self.text(zone, old, "--json", "--rate", 50000, *words, status=status))


def answers(port: int, name: str, rdtype: str) -> list:
    return dns.query.tcp(dns.message.make_query(name, rdtype), "127.0.0.1", 30, port).answer


def label(entry: dict) -> str:
    return ".".join(entry["name"].split(".")[:-3])


def pairs(entries: list[dict]) -> set:
    return {(label(entry), rdtype) for entry in entries for rdtype in entry["types"]}


def kinds(entries: list[dict]) -> set:
    return {(label(entry), entry["kind"]) for entry in entries}


@contextlib.contextmanager
def relay(port: int, change=lambda response: response):
    """A UDP proxy. change() returns the response to send, or None."""
    def handle(request, client, _):
        with socket.socket(type=socket.SOCK_DGRAM) as upstream:
            upstream.settimeout(30)
            upstream.sendto(request[0], ("127.0.0.1", port))
            if response := change(upstream.recv(4096)):
                request[1].sendto(response, client)

    with socketserver.UDPServer(("127.0.0.1", free_port()), handle) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def with_flags(flags: int):
    return lambda response: response[:2] + flags.to_bytes(2, "big") + response[4:]


OWNER = "heritage=external-dns,external-dns/owner=a"
# Long names fill several pages of the inventory. Nothing fits below them, which saves queries.
PAGED = HEAD + f"$GENERATE 1000-1399 ${'x' * 46}{('.' + 'y' * 60) * 3} CNAME a.test.\n"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        made = Site(tmp_path_factory.mktemp("compare"), stack)
        small = HEAD + "www A 192.0.2.1\n"
        made.start_bind({"same.test": HEAD + COMMON + f"ttl 60 A {A}\n@ A {A}\n@ A {C}\n", "open.test": OLD_CHANGED,
                         "child.same.test": HEAD.replace("ns.old.test.", "ns") + "ns A 192.0.2.4\n",
                         "cdn.test": HEAD + "".join(f"{name} A {C}\n" for name in ("@", "*", "two", "lost")) + f"lost A {A}\n",
                         "imported.test": HEAD + f'cdn A {C}\nwrong A {C}\na-cdn TXT "{OWNER}"\nplain TXT "{OWNER}"\nspf TXT x\n',
                         "closed.test": OLD_CHANGED, "small.test": small, "dynamic.test": HEAD, "paged.test": PAGED})
        reordered = "\n".join(COMMON.replace("Mail", "mAIL").splitlines()[::-1])
        zones = [made.zone("same.test", f"{NEW_HEAD}{reordered}\nttl A {A}\n@ ALIAS {LB[0]}.\n",
                           dnssec={"policy": "csk", "denial": "nsec3"}),
                 made.zone("cdn.test", HEAD + f"@ ALIAS {LB[0]}.\n* ALIAS cdn.test.\nlost ALIAS {LB[0]}.\n",
                           steer=[{"name": "two.cdn.test", **steered("failover", *LB, flatten=True)}]),
                 made.zone("open.test", NEW_CHANGED), made.zone("closed.test", NEW_CHANGED), made.zone("small.test", small),
                 made.zone("imported.test", HEAD + f"cdn CNAME {LB[0]}.\nwrong CNAME {LB[1]}.\n"),
                 made.zone("dynamic.test", HEAD, update={}), made.zone("paged.test", PAGED + "zzz TXT last\n")]
        for zone, names in STEERED.items():
            made.write(f"zones/{zone}", HEAD + "".join(f"{name} 30 {old}\n" for name, (old, _) in names.items() if old))
            zones.append(made.zone(
                zone, HEAD + "".join(f"{name} 30 {new}\n" for name, (_, new) in names.items() if isinstance(new, str)),
                steer=[{"name": f"{name}.{zone}", **new} for name, (_, new) in names.items() if isinstance(new, dict)]))
        port = free_port()
        made.write("config", GDNSD % (port, made.folder, made.folder))
        made.gdnsd = made.start_peer(port, STEERED, "gdnsd", "-c", made.folder, "start")
        made.start_gtm(json.loads(json.dumps(zones)))
        until(lambda: answers(made.port, "same.test", "A") and answers(made.port, "standby-lb.wrong.test", "A")[0][0].address == B,
              "the targets are resolved")
        yield made


def test_an_equal_zone_has_only_expected_differences(site):
    report = site.compare("Same.Test.", f"localhost:{site.bind_port}", status=0)
    assert (report["result"], report["differences"], report["errors"]) == ("same", [], [])
    assert kinds(report["expected"]) == {("", "apex"), ("ns1", "apex"), ("", "dnssec"), ("", "alias"), ("ttl", "ttl")}


def test_differences_are_found_without_a_transfer(site):
    report = site.compare("closed.test", site.bind, status=2)
    assert pairs(report["differences"]) >= FOUND
    assert not {"hidden", "link", ""} & set(map(label, report["differences"]))
    assert "--names" in report["unchecked"][0]
    text = site.text("closed.test", site.bind, "--rate", "50000/s", status=2)
    assert "  value.closed.test. A\n    old: A 192.0.2.1\n    GTM: A 192.0.2.2\n" in text and "Result: different" in text


def test_a_transfer_adds_the_old_names(site):
    report = site.compare("open.test", site.bind, status=2)
    assert pairs(report["differences"]) >= FOUND | {("hidden", "SSHFP")} and not report["unchecked"]


EXPORT = json.dumps({"ResourceRecordSets": [{"Name": "\\150idden.closed.test.", "Type": "SSHFP"}]})


@pytest.mark.parametrize("content", [b"\xef\xbb\xbf# old names\r\n\r\n@\r\nhidden sshfp\r\n", EXPORT.encode("utf-16"),
                                     "HIDDEN.closed.test A SSHFP".encode("utf-16")], ids=["list", "export", "utf-16"])
def test_a_file_adds_the_old_names(site, tmp_path, content):
    (tmp_path / "names").write_bytes(content)
    assert ("hidden", "SSHFP") in pairs(site.compare("closed.test", site.bind, "--names", tmp_path / "names", status=2)["differences"])


@pytest.mark.parametrize("content", ["", "www.other.test.", "www BOGUS", EXPORT[:-1], EXPORT.replace("closed", "other"),
                                     EXPORT[:-1] + ', "IsTruncated": true}', "{}"])
def test_an_invalid_file_is_an_error(site, content):
    assert "names.txt" in site.text("closed.test", site.bind, "--names", site.write("names.txt", content), status=1)


def test_other_addresses_of_an_alias_need_evidence_of_the_same_target(site):
    def differing(apex_target: str) -> set:
        aliases = [("", apex_target), ("\\052.", "cdn.test."), ("two.", LB[0]), ("two.", LB[1]), ("lost.", LB[0])]
        sets = [{"Name": f"{name}cdn.test.", "Type": "A", "AliasTarget": {"DNSName": target}} for name, target in aliases]
        sets.append({"Name": "lost.cdn.test.", "Type": "A", "ResourceRecords": [{"Value": C}]})
        sets.append({"Name": "cdn.test.", "Type": "AAAA", "AliasTarget": {"DNSName": LB[1]}})  # says nothing about A
        return kinds(site.compare("cdn.test", site.bind, "--names", site.write("cdn.json", json.dumps(sets)), status=2)["differences"])

    assert kinds(site.compare("cdn.test", site.bind, status=2)["differences"]) >= {("", "target"), ("two", "target")}
    assert differing(LB[0].upper()) == {("two", "target"), ("lost", "records")}
    assert differing(LB[1]) >= {("", "records"), ("*", "records")}


def test_what_the_import_changes_on_purpose_is_expected(site):
    sets = [{"Name": f"{name}.imported.test.", "Type": "A", "AliasTarget": {"DNSName": LB[0]}} for name in ("cdn", "wrong")]
    sets += [{"Name": f"{name}.imported.test.", "Type": "TXT", "SetIdentifier": "a"} for name in ("a-cdn", "spf")]
    sets += [{"Name": "plain.imported.test.", "Type": "TXT"}]
    export = site.write("imported.json", json.dumps({"ResourceRecordSets": sets}))
    report = site.compare("imported.test", site.bind, "--names", export, status=2)
    assert {("cdn", "cname"), ("a-cdn", "ownership")} <= kinds(report["expected"])
    assert set(map(label, report["differences"])) == {"wrong", "plain", "spf"}


def test_dynamic_records_are_compared(site):
    run_tool("meridianctl", "--admin", f"unix:{site.folder}/admin", "record", "add", "new.dynamic.test", "TXT", "hello")
    assert pairs(site.compare("dynamic.test", site.bind, status=2)["differences"]) == {("new", "TXT")}


def test_every_page_of_names_is_compared(site):
    report = site.compare("paged.test", site.bind, status=2)
    assert (report["names"], pairs(report["differences"])) == (405, {("zzz", "TXT")})


def test_the_admin_socket_is_enough_to_find_the_gtm(site):
    assert site.compare("small.test", site.bind, "--admin", f"unix:{site.folder}/admin", status=0)["gtm"] == f"127.0.0.1:{site.port}"


def test_equal_steering_is_no_difference(site):
    report = site.compare("right.test", site.gdnsd, "--client", "10.1.2.0/24", status=0)
    assert kinds(report["expected"]) >= {("rotated", "alias"), ("all", "sticky"), ("_r53-tree", "helper")}
    assert "rules for FJ" in report["unchecked"][-1]


def test_different_steering_is_found(site):
    found = site.compare("wrong.test", site.gdnsd, "--client", "5.1.7.7", status=2)["differences"]
    assert set(map(label, found)) == set(STEERED["wrong.test"]) and ("weights", "shares") in kinds(found)
    clients = {label(entry): entry["clients"] for entry in found}
    assert (clients["country"], clients["network"]) == (["5.2.0.0/16"], ["10.9.9.0/24"])
    assert clients["state"] == ["5.4.0.0/16", "5.3.0.0/16"]
    assert clients["static"] == ["129.187.0.0/16", "5.1.7.7/32"]


def test_the_default_rate_is_bounded_and_lost_responses_are_retried(site):
    times = []

    def lose_some(response):
        times.append(time.monotonic())
        return None if len(times) == 10 else response

    began = time.monotonic()
    with relay(site.bind_port, lose_some) as old:
        assert "Result: same" in site.text("small.test", old, status=0)
    assert len(times) > 40 and all(at - began >= i / 200 for i, at in enumerate(times))


@pytest.mark.parametrize("change,cause", [
    (lambda _: None, "timeout"), (with_flags(0x8005), "REFUSED"), (with_flags(0x8002), "SERVFAIL"), (with_flags(0x8000), "lame"),
    (with_flags(0x8080), "recursive"), (lambda response: response[:20], "invalid"), (with_flags(0x8600), "refused")])
def test_a_failing_server_is_never_the_same(site, change, cause):
    with relay(site.bind_port, change) as old:
        text = site.text("small.test", old, status=1)
    assert cause in text and "nothing was compared" in text


def test_failures_after_the_start_make_the_result_incomplete(site):
    with relay(site.bind_port, lambda response: with_flags(0x8005)(response) if b"xxx" in response or b"www" in response else response) as old:
        report = site.compare("small.test", old, status=1)
        assert (report["result"], report["errors"][0]["old"]) == ("incomplete", {"error": "REFUSED"})
        report = site.compare("paged.test", old, status=1)
        assert report["queries"] < 400 and "remaining names" in report["unchecked"][0]


def test_the_gtm_is_not_compared_with_itself(site):
    with relay(site.port) as proxy:
        for old in (f"127.0.0.1:{site.port}", f"127.0.0.9:{site.port}", f"[::1]:{site.port}", proxy):
            assert "the GTM itself" in site.text("small.test", old, status=1)
        assert site.compare("small.test", site.bind, "--gtm", proxy, status=0)["gtm"] == proxy


def test_invalid_arguments_are_named(site):
    for option, value in (("--rate", "0"), ("--rate", "fast"), ("--client", "10.0.0.1/8"), ("--gtm", "127.0.0.1:99999")):
        assert f"{option}: expected" in site.text("small.test", site.bind, option, value, status=64)
    assert "has no zone" in site.text("other.test", site.bind, status=1)
    assert "refused" in site.text("small.test", f"127.0.0.1:{free_port()}", status=1)
