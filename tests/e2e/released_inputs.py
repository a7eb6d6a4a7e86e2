# SPDX-License-Identifier: Apache-2.0
"""Inputs that release 0.1.0 started with, and that are invalid or read differently now. They use only its keys.

The cases of one daemon do not affect each other, so one process can run any number of them."""
import dataclasses
import pathlib

from mmdb import write_mmdb
from ports import free_port
from program import Program

US, EU, STATIC = "127.0.9.1", "127.0.9.2", "192.0.2.1"
IRISH, BRITISH = "20.0.0.0/24", "30.0.0.0/24"
HEAD = "$TTL 60\n@ SOA ns.example.net. h.example.net. 1 60 60 60 60\n@ NS ns.example.net.\n"
SIGNED = "".join(f"@ RRSIG {rdtype} 13 2 60 20900101000000 20200101000000 1 test. AAAA\n" for rdtype in ("SOA", "NS"))
TO_A = "TYPE65401 \\# 3 016100"
TO_ITSELF = "TYPE65401 \\# 13 " + b"\1x\4loop\4test\0".hex()
PASSWORD_HASH = "$apr1$salt$VEpBc9VHGUKwI9.yg13Iu0"  # of "secret"


@dataclasses.dataclass
class Zone:
    """A zone NAME.test, in which `www` is steered to us."""
    entry: str  # what `status` says; empty: nothing
    answers: dict[str, str]  # "LABEL TYPE [SUBNET]": the data, or the status of an empty answer
    records: str = ""
    steer: dict = dataclasses.field(default_factory=dict)


def countries(*codes: str) -> dict:
    return {"overrides": [{"countries": list(codes), "regions": ["eu"]}]}


ZONES = {
    "uk": Zone("the United Kingdom is GB", {f"www A {IRISH}": EU, f"www A {BRITISH}": US}, steer=countries("UK", "IE")),
    "eu": Zone("use `continents: [EU]`", {f"www A {IRISH}": US, "www A": US}, steer=countries("EU")),
    "zz": Zone('"ZZ" is not a country code', {"www A 40.0.0.0/24": US}, steer=countries("ZZ")),
    "regions": Zone("not a region of www.regions.test", {f"www A {IRISH}": US}, steer=countries("IE") | {"regions": ["us"]}),
    "weights": Zone("not a region of www.weights.test", {f"www A {IRISH}": US},
                    steer=countries("IE") | {"policy": "weighted", "weights": {"us": 1}}),
    "cut": Zone('"www.cut.test" is delegated', {"www A": "NOERROR", "www NS": "ns.example.net."}, "www NS ns.example.net."),
    "signed": Zone('"www.signed.test" cannot be steered in a pre-signed zone', {"www A": US}, SIGNED),
    "opaque": Zone("opaque:4: type 65401", {"x A": "NOERROR", "x TXT": '"t"'}, "x TYPE65401 \\# 2 abcd\nx TXT t"),
    "empty": Zone("empty:4: type 65401", {"x A": "NXDOMAIN"}, "x TYPE65401 \\# 0"),
    "beside": Zone("beside:4: type 65401", {"x A": STATIC, "x AAAA": "NOERROR"}, f"x {TO_A}\nx A {STATIC}"),
    "steered": Zone("steered:4: type 65401", {"www A": US}, f"www {TO_A}"),
    "twice": Zone("twice:5: type 65401", {"x A": STATIC}, "".join(
        f"x TYPE65401 \\# 14 01{label}057477696365047465737400\n" for label in ("61", "62")) + f"a A {STATIC}"),
    "loop": Zone("x.loop.test. leads into a loop", {"x A": "SERVFAIL", "www A": US}, f"x {TO_ITSELF}"),
    "quoted": Zone("quoted:4: the record conflicts", {"x A": STATIC}, f'"x" CNAME www\nx A {STATIC}'),
    "label": Zone("label:4: owner", {"www A": US}, f'".x" A {STATIC}'),
    "origin": Zone("origin:5: the record conflicts", {"www A": US}, f'$ORIGIN "origin.test."\nwww A {STATIC}'),
    "owner": Zone("owner:6: the record conflicts", {"x A": STATIC}, f"x CNAME h1\n$GENERATE 1-2 h$ A {STATIC}\n TXT t"),
    "data": Zone("data:4: CNAME", {"www A": US}, '$GENERATE 1-9 h$ CNAME ".a$"'),
    "escape": Zone("escape:4: $GENERATE", {"www A": US}, r"$GENERATE 1-2 h$ TXT \\${"),
    "include": Zone("add up to more than 32 MiB", {"x.n32 A": STATIC, "x.n33 A": "NXDOMAIN", "last A": STATIC},
                    "".join(f"$INCLUDE part n{number}\n" for number in range(34)) + f"last A {STATIC}"),
    "ldns": Zone("", {"www A": US}, 'x LOC 52 N 4 E 0m\nx CAA 0 a "b"\nx MX \\# 3 000a00'),
    "spelling": Zone("", {"www A": US}, steer={"name": "WWW.Spelling.test.", "regions": ["us", "us"]}),
}


def standalone(name: str, folder: pathlib.Path, config: dict) -> Program:
    return Program(name, f"meridian-{name}", config | {
        "node": {"name": name, "region": "us"}, "process": {"takeover": "takeover"},
        "admin": {"socket": str(folder / name / "admin.sock")}}, folder)


def gtm_with(folder: pathlib.Path, *names: str, has_default_probe: bool = True) -> Program:
    gtm = standalone("gtm", folder, {
        "dns": {"listen": [f"127.0.0.1:{free_port()}"], "workers": 1, "keys": [{"name": "K.", "secret": "tsig"}], "zones": [
            {"name": f"{name}.test", "file": name, "steer": [
                {"name": f"www.{name}.test", "service": "web", "policy": "failover"} | ZONES[name].steer]} for name in names]},
        "regions": [{"name": "us", "static_addresses": [US]}, {"name": "eu", "static_addresses": [EU]}],
        "geography": {"database": "geo.mmdb"}, "steering": {"default_probe": False} if has_default_probe else {}})
    write_mmdb(gtm.folder / "geo.mmdb", {IRISH: {"country": {"iso_code": "IE"}}, BRITISH: {"country": {"iso_code": "GB"}}})
    for name in names:
        (gtm.folder / name).write_text(HEAD + ZONES[name].records + "\n")
    (gtm.folder / "part").write_text(f"x A {STATIC}\n;".ljust(2**20, "-"))
    (gtm.folder / "tsig").touch(0o600)
    (gtm.folder / "tsig").write_text(" c2Vj\r\ncmV0\n")
    return gtm


@dataclasses.dataclass
class Service:
    """A service for the host NAME.test."""
    logged: str
    status: int  # of GET /, with the password of `ana`
    guard: dict = dataclasses.field(default_factory=dict)
    keys: dict = dataclasses.field(default_factory=dict)
    file: str = ""


def respond(path: dict, status: int = 200, **more: object) -> dict:
    return {"path": path, "respond": {"status": status}} | more


SERVICES = {
    "ask": Service("the path is sent as literal text", 403, {"ask": {"pool": "self", "path": "/auth$map_x"}}),
    "dollar": Service("this path is sent as literal text", 200, {"ask": {"pool": "self", "path": "/$x/$"}}),
    "allow": Service("the United Kingdom is GB", 403, {"access": [
        {"name": "uk", "action": "allow", "countries": ["UK"]}, {"name": "rest", "action": "deny"}]}),
    "list": Service("line 2 is not valid: write an IP", 403, {"access": [{"name": "a", "action": "deny", "lists": ["list"]}]},
                    file="# one\rcomment\n127.0.0.0/8\n"),
    "users": Service("line 3 is not valid: its name is blank", 200, {"basic": {"users": "users"}},
                     file=f"# one\rcomment\n :{PASSWORD_HASH}\nana:{PASSWORD_HASH}\n"),
    "hosts": Service("", 200, keys={"hosts": ["hosts.test", ".hosts.test", "*.hosts.test", "_", "*", "a:80"]}),
    "paths": Service("", 200, keys={"routes": [
        *(respond({"prefix": prefix}) for prefix in ("/", "/*", "/a/", "/a/*", "/a/.*", "/\u00fc", "/%C3%BC")),
        respond({"exact": "/m"}, match={"methods": ["get", "GET"]})]}),
}


def edge_with(folder: pathlib.Path, *names: str) -> Program:
    """The edge is its own authentication server, which admits every path except the literal one of `ask`."""
    address = f"127.0.0.1:{free_port()}"
    services = [{"name": name, "hosts": [f"{name}.test"], "routes": [
        respond({"exact": "/"}, guards=[name]), respond({"exact": "/auth$map_x"}, 403), respond({"prefix": "/"})]}
        | SERVICES[name].keys for name in names]
    edge = standalone("edge", folder, {
        "workers": 1, "listeners": [{"name": "http", "address": address}], "timeouts": {"drain_notice": "0s"},
        "pools": [{"name": "self", "origins": [{"address": address}]}], "geography": {"database": "geo.mmdb"},
        "maps": [{"name": "m", "from": "$host", "exact": {"a": "$5", "b": "${env.UNSET}", "c": "$map_x", "d": "${", "<<": "$"}}],
        "guards": [{"name": name} | SERVICES[name].guard for name in names], "services": services})
    write_mmdb(edge.folder / "geo.mmdb", {"127.0.0.0/8": {"country": {"iso_code": "GB"}}})
    for name in names:
        (edge.folder / name).write_text(SERVICES[name].file)
    return edge


UNREPORTABLE_SERVICES = [{"name": name, "pools": ["app"]} for name in ("caf\u00e9", "x" * 129)]
