# SPDX-License-Identifier: Apache-2.0
"""An invalid entry is an error in a file that can be corrected. A stored revision loads with it, and guards fail closed.
A revision that no member of the role has checked stands in for one of an earlier release."""
import pathlib

import pytest

from clients import curl, dig
from cluster import WWW
from managed_cluster import ManagedCluster
from mmdb import write_mmdb
from ports import free_port
from program import Program, run_tool
from wait import until

EX_CONFIG = 78
STATIC = "192.0.2.1"
HEAD = "$TTL 60\n@ SOA ns.example.net. h.example.net. 1 60 60 60 60\n@ NS ns.example.net.\n"
SIGNED = "".join(f"@ RRSIG {rdtype} 13 2 60 20900101000000 20200101000000 1 test. AAAA\n" for rdtype in ("SOA", "NS"))
TO_A = "TYPE65401 \\# 3 016100"
PASSWORD_HASH = "$apr1$salt$VEpBc9VHGUKwI9.yg13Iu0"  # of "secret"
# A guard's keys, the text of the file that has the guard's name, and the error.
GUARDS = {
    "ask": ({"forward_auth": {"pool": "app", "path": "/auth$map_x"}}, "", 'there is no map "x"'),
    "list": ({"access": [{"name": "a", "action": "deny", "lists": ["list"]}]}, "# one\rcomment\n192.0.2.0/24\n",
             'list: line 2: "comment" is not an IP address'),
    "users": ({"basic": {"users": "users"}}, f"# one\rcomment\nana:{PASSWORD_HASH}\n", "users: line 2: expected NAME:SECRET"),
    "blank": ({"basic": {"users": "blank"}}, f" :{PASSWORD_HASH}\nana:{PASSWORD_HASH}\n", "blank: line 1: the name is blank"),
}


def standalone(name: str, folder: pathlib.Path, config: dict) -> Program:
    return Program(name, f"meridian-{name}", config | {
        "node": {"name": name, "region": "us"}, "admin": {"socket": str(folder / name / "admin.sock")}}, folder)


def edge_with(folder: pathlib.Path, name: str, text: str) -> Program:
    address = f"127.0.0.1:{free_port()}"
    edge = standalone("edge", folder, {
        "workers": 1, "listeners": [{"name": "http", "address": address}], "timeouts": {"drain_notice": "0s"},
        "pools": [{"name": "app", "origins": [{"address": address}]}], "guards": [{"name": name} | GUARDS[name][0]],
        "services": [{"name": "web", "guards": [name], "routes": [{"respond": {"status": 200}}]}]})
    (edge.folder / name).write_text(text)
    return edge


def countries(*codes: str) -> dict:
    return {"overrides": [{"countries": list(codes), "regions": ["eu"]}]}


@pytest.mark.parametrize("records, steer, error", [
    ("", countries("UK", "IE"), "the United Kingdom is GB"),
    ("", countries("EU"), "use `continents: [EU]`"),
    ("", countries("IE") | {"regions": ["us"]}, "not a region of www.x.test"),
    ("www NS ns.example.net.", {}, '"www.x.test" is delegated'),
    (SIGNED, {}, '"www.x.test" cannot be steered in a pre-signed zone'),
    ("x TYPE65401 \\# 2 abcd", {}, "has data that is not a domain name"),
    (f"x {TO_A}\nx A {STATIC}", {}, "has A or AAAA records beside it"),
    ("x TYPE65401 \\# 10 " + b"\1x\1x\4test\0".hex(), {}, "leads into a loop"),
    (f'"x" CNAME www\nx A {STATIC}', {}, "zone:4: x.x.test. has a CNAME and other records"),
    (f'".x" A {STATIC}', {}, "zone:4: owner"),
    ('$GENERATE 1-9 h$ CNAME ".a$"', {}, "zone:4: CNAME"),
    (r"$GENERATE 1-2 h$ TXT \\${", {}, "zone:4: $GENERATE")])
def test_a_gtm_does_not_start(tmp_path, records, steer, error):
    gtm = standalone("gtm", tmp_path, {
        "dns": {"listen": [f"127.0.0.1:{free_port()}"], "zones": [{"name": "x.test", "file": "zone", "steer": [
            {"name": "www.x.test", "service": "web", "policy": "failover"} | steer]}]},
        "regions": [{"name": "us", "static_addresses": ["127.0.9.1"]}, {"name": "eu", "static_addresses": ["127.0.9.2"]}],
        "geography": {"database": "geo.mmdb"}})
    write_mmdb(gtm.folder / "geo.mmdb", {"20.0.0.0/24": {"country": {"iso_code": "IE"}}})
    (gtm.folder / "zone").write_text(HEAD + records + "\n")
    assert error in run_tool(gtm.program, gtm.path, status=EX_CONFIG)


@pytest.mark.parametrize("name", GUARDS)
def test_an_edge_does_not_start(tmp_path, name):
    _, text, error = GUARDS[name]
    edge = edge_with(tmp_path, name, text)
    assert error in run_tool(edge.program, edge.path, status=EX_CONFIG)


def test_a_running_edge_keeps_the_last_valid_list(tmp_path):
    edge = edge_with(tmp_path, "list", "127.0.0.0/8\n").start()
    (edge.folder / "typo").write_text("# one\r127.0.0.0/8x\r")
    (edge.folder / "typo").rename(edge.folder / "list")
    until(lambda: "guard.file-kept" in edge.log(), "the refresh fails")
    assert "list: line 2" in run_tool(edge.program, "--reload", edge.path, status=EX_CONFIG)
    assert curl(f"http://{edge.config['listeners'][0]['address']}/").status == 403
    edge.shut_down()


@pytest.fixture
def cluster(tmp_path):
    cluster = ManagedCluster(tmp_path)
    cluster.add_region("eu-west", 1)
    cluster.add_gtm("gtm-1")
    try:
        yield cluster.deploy()
    finally:
        cluster.stop()


def apply_unchecked(cluster: ManagedCluster, member: Program, at: str) -> None:
    """Stores a revision while the only member that would refuse it is stopped."""
    member.shut_down()
    cluster.await_members([at])
    cluster.apply("--stage-wait", "0s", "--force", at=at)
    member.start()
    until(lambda: cluster.status(member.name)["invalid_entries"], "it loads the stored revision", pause_s=0.3)


def test_the_invalid_guards_of_a_stored_revision_refuse_every_request(cluster):
    edge, file = cluster.edges["eu-west-1"], cluster.files["edge.yaml"]
    own_list = cluster.authority.folder / "own.list"
    own_list.write_text("192.0.2.0/24\n")
    guards = {name: keys for name, (keys, _, _) in GUARDS.items()}
    guards["own"] = {"access": [{"name": "a", "action": "deny", "lists": [str(own_list)]}]}
    file["guards"] = [{"name": name} | keys for name, keys in guards.items()]
    cluster.routes[:0] = [{"path": {"exact": f"/{name}"}, "guards": [name], "respond": {"status": 200}} for name in guards]
    cluster.files |= {name: text for name, (_, text, _) in GUARDS.items() if text}

    def statuses() -> dict[str, int]:
        return {name: curl(f"http://{cluster.http(edge.name)}/{name}", "-H", f"Host: {WWW}", "-u", "ana:secret").status
                for name in guards}

    closed = dict.fromkeys(GUARDS, 403) | {"own": 200}
    cluster.apply(status=EX_CONFIG)
    apply_unchecked(cluster, edge, at="gtm-1")
    assert statuses() == closed
    edge.shut_down()
    edge.start()
    run_tool(edge.program, "--reload", edge.path)
    assert statuses() == closed
    assert cluster.metric(edge.name, "meridian_config_invalid_entries") == len(GUARDS)
    for report in (edge.log(), cluster.ctl(edge.name, "status", "--all"), run_tool(edge.program, "--check", "--list-invalid", edge.path)):
        assert all(error in report.replace('\\"', '"') for _, _, error in GUARDS.values())
    assert "fix the invalid entries" in run_tool(edge.program, "--check", edge.path)
    run_tool(edge.program, "--check", "--strict", edge.path, status=EX_CONFIG)

    own_list.write_text("typo\n")  # a host's file can be corrected
    run_tool(edge.program, "--check", edge.path, status=EX_CONFIG)
    run_tool(edge.program, "--reload", edge.path, status=EX_CONFIG)
    assert statuses() == closed


def test_a_stored_zone_is_served_without_its_invalid_lines(cluster):
    gtm, edge = cluster.gtms["gtm-1"], "eu-west-1"
    zone = cluster.files["gtm.yaml"]["dns"]["zones"][0]
    valid = cluster.files["zones/main.zone"]
    cluster.files["part"] = f"x A {STATIC}\n;".ljust(2**19, "-")
    cluster.files["zones/main.zone"] += "\n".join([
        f"\nfirst A {STATIC}", f'".x" A {STATIC}', " A 192.0.2.2", '"both" CNAME first', f"both A {STATIC}",
        '$GENERATE 1-9 h$ CNAME ".a$"', f"beside {TO_A}", f"beside A {STATIC}", "opaque TYPE65401 \\# 2 abcd",
        *(f"$INCLUDE ../part n{number}" for number in range(66)), f"last A {STATIC}\n"])
    zone["steer"][0]["overrides"].append({"countries": ["UK"], "regions": ["eu-west"]})

    def check_answers() -> None:
        served = dict.fromkeys(("first", "both", "beside", "x.n64", "last"), [STATIC]) | {"h1": [], "x.n65": [], "opaque": []}
        assert {name: dig(cluster.dns(gtm.name), f"{name}.{zone['name']}").addresses for name in served} == served
        report = "\n".join(cluster.status(gtm.name)["invalid_entries"])
        for entry in ("is GB", ": owner", "has no name", "has a CNAME and other", ": CNAME", "records beside it", "not a domain name", "32 MiB"):
            assert report.count(entry) == 1, report
        cluster.settle()

    assert "32 MiB" in cluster.apply(status=EX_CONFIG)
    apply_unchecked(cluster, gtm, at=edge)
    check_answers()
    run_tool(gtm.program, "--reload", gtm.path)
    cluster.await_members(cluster.managed)
    cluster.set_version("2")
    assert "32 MiB" in cluster.apply(status=EX_CONFIG)

    zone["steer"][0]["overrides"].pop()
    cluster.files["zones/main.zone"] = valid
    cluster.apply("--stage-wait", "0s", "--force")
    assert cluster.status(gtm.name)["invalid_entries"] == []
    cluster.rollout("undo", "--wait")
    gtm.shut_down()
    gtm.start()
    check_answers()


def test_a_reload_adds_no_entry_to_a_stored_revision(cluster):
    edge, gtm = cluster.edges["eu-west-1"], cluster.gtms["gtm-1"]
    file = cluster.folder / "zones" / "own.zone"
    file.parent.mkdir()
    file.write_text(HEAD + f"x {TO_A}\nx A {STATIC}\n")
    gtm.config["rollout"]["directories"] = [str(file.parent)]
    gtm.write_config()
    cluster.files["gtm.yaml"]["dns"]["zones"].append({"name": "own.test", "file": str(file)})
    apply_unchecked(cluster, gtm, at=edge.name)
    with open(file, "a") as zone:
        zone.write(f"new A {STATIC}\n")
    run_tool(gtm.program, "--reload", gtm.path)
    with open(file, "a") as zone:
        zone.write(f"new {TO_A}\n")
    assert "records beside it" in run_tool(gtm.program, "--reload", gtm.path, status=EX_CONFIG)
    assert dig(cluster.dns(gtm.name), "new.own.test").addresses == [STATIC]
