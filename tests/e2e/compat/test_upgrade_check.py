# SPDX-License-Identifier: Apache-2.0
"""A cluster of the release runs a revision that the current version would refuse. The package's check and a plan say
so before anything stops. The tests share the cluster and run in order."""
import base64
import json

import dns.query
import dns.rcode
import dns.tsig
import dns.update
import pytest

from clients import curl
from mmdb import write_mmdb
from program import ROOT, run_tool
from test_stored_rollouts import ADDRESS, Site, members_at, page
from versions import CURRENT, EDGE, GTM, RELEASED, stop
from wait import until

CONFIG = 78
EMPTY_RULE = {"name": "nobody", "action": "allow", "clients": []}
SERVICES = """guards: [{name: office, access: [{name: staff, action: allow, clients: [%s]}, {name: others, action: deny}]}]
services: [{name: web, request_headers: {set: {X-Key: "${secret.api}"}},
            routes: [{path: /admin/, guards: [office], respond: {body: private}}, {respond: {body: first}}]}]
access_log: {file: "${state_directory}/data/access.log"}
timeouts: {drain_notice: 0s}
forwarded: {trusted: [192.0.2.0/24], client_from: any} # the default in only one version
"""
SHARED_KEY = """dns:
  listen: "${node.address}:5353"
  keys: [{name: client, secret: client.key}, {name: gtms, secret: gtms.key}]
  zones:
    - {name: example.test, file: zones/main, allow_transfer: [{key: gtms}],
       steer: [{name: www.example.test, service: web, policy: nearest}],
       update: {allow: [{key: client}], replication_key: gtms, gtms: [{name: gtm-1, address: "127.0.53.1:5353"}]}}
regions: [{name: eu-west, location: {latitude: 53, longitude: -6}, addresses: [127.1.0.0/24]}]
geography: {database: countries.mmdb} # loading it writes a log line, which is no finding
"""


def roll_out(site: Site, version, command: str, clients: str, *options: str, status: int = 0) -> str:
    directory = site.directory("first")
    (directory / "regions/eu-west/edge.yaml").write_text(SERVICES % clients)
    return site.ctl(version, "rollout", command, directory, *options, status=status)


def check(site: Site, name: str, status: int) -> str:
    return run_tool(ROOT / "deploy/debian/check-upgrade", CURRENT.bin / EDGE, site.members[name].pid, status=status)


def private_status(name: str) -> int:
    return curl(f"http://{ADDRESS[name]}:8080/admin/").status


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("check"))
    site.add(RELEASED, "gtm-1", f"@{site.ca}/bootstrap.token")
    site.ctl(RELEASED, "rollout", "apply", site.directory("first"), "--wait")
    for name in ("edge-1", "edge-2"):
        site.add(RELEASED, name, site.token(RELEASED, "edge"))
    site.await_revision("first")
    (site.folder / "api").write_text("token")
    site.ctl(RELEASED, "secret", "set", "api", site.folder / "api", "--role", "edge", "--wait")
    roll_out(site, RELEASED, "apply", "", "--wait")
    return site


def test_a_plan_names_the_rule_before_any_member_is_upgraded(site):
    findings = json.loads(roll_out(site, CURRENT, "plan", "", "--json").splitlines()[0])["upgrade_findings"]
    assert [finding["text"].split(":")[:2] for finding in findings] == [["regions/eu-west/edge.yaml", "1"]]
    assert "correct them before you upgrade" in roll_out(site, CURRENT, "plan", "")


def test_the_check_names_a_rule_that_would_fail_closed(site):
    finding, = check(site, "edge-1", 1).splitlines()
    assert finding.startswith("regions/eu-west/edge.yaml:1:") and "invalid entry" in finding
    assert private_status("edge-1") == 200


@pytest.mark.parametrize("local, finding", [({"timeouts": {"drain_notice": "1s"}}, "`timeouts.drain_notice` has no effect"),
                                            ({"guards": [{"name": "own", "access": [EMPTY_RULE]}]}, "empty"),
                                            ({"guards": [{"name": "own", "basic": {"users": "users"}}]}, "the name is blank")])
def test_the_check_names_a_local_key(site, local, finding):
    edge = site.members["edge-1"]
    (edge.folder / "users").write_text(" :x\n")
    config, edge.config = edge.config, edge.config | local
    edge.write_config()
    said = check(site, "edge-1", 1)
    edge.config = config
    edge.write_config()
    assert any(line.startswith(f"{edge.path}:") and finding in line for line in said.splitlines())


def test_an_upgraded_edge_fails_closed_without_drift(site):
    edge = site.members["edge-1"]
    old = edge.process
    CURRENT.start(edge)
    assert old.wait(60) == 0
    assert private_status("edge-1") == 403
    until(lambda: "edge-1 runs with an invalid entry" in site.ctl(CURRENT, "status", "--at", "edge-1"), "status names it", 60, 0.3)
    for viewer in site.running:
        until(lambda: len({member["config_hash"] for member in members_at(viewer).values()} - {None, ""}) == 3, "the hashes differ", 60, 0.3)
        assert not any(member.get("drift") for member in members_at(viewer).values())


def test_a_plan_names_the_fixes_and_one_revision_suits_both_versions(site):
    said = roll_out(site, CURRENT, "plan", "", status=CONFIG)
    assert "regions/eu-west/edge.yaml:1:" in said
    roll_out(site, CURRENT, "apply", "127.0.0.0/8", "--wait")
    assert private_status("edge-1") == private_status("edge-2") == 200
    assert check(site, "edge-2", 0) == ""
    until(lambda: any(site.folder.glob("edge-2/rollout/current/.sealed/*")), "the release's secret has a copy")


def test_a_stored_list_with_a_line_that_the_release_skips_closes_its_guard(site):
    edge, directory = site.members["edge-2"], site.directory("first")
    stop(site.members["edge-1"], edge)
    until(lambda: sum(member["live"] for member in page("gtm-1", "/rollout")["members"]) == 1, "no edge can check", 60, 0.3)
    (directory / "regions/eu-west/edge.yaml").write_text(SERVICES.replace("clients: [%s]", "lists: [staff]"))
    (directory / "regions/eu-west/staff").write_text("# one\rcomment\n127.0.0.0/8\n")
    site.ctl(RELEASED, "rollout", "apply", directory, "--wait", "--force")
    RELEASED.start(edge)
    until(lambda: page("edge-2", "/status")["invalid_entries"], "the release loads the revision", 60, 0.3)
    assert private_status("edge-2") == 200
    finding, = check(site, "edge-2", 1).splitlines()
    assert "staff: line 2" in finding and finding.endswith("the guard refuses every request")
    stop(edge)
    CURRENT.start(edge)
    assert private_status("edge-2") == 403
    assert curl(f"http://{ADDRESS['edge-2']}:8080/").body == "first"
    (directory / "regions/eu-west/staff").unlink()


def test_a_replication_key_that_a_secondary_has_loses_its_permission(site):
    def update(key: str) -> str:
        message = dns.update.UpdateMessage("example.test", keyring=dns.tsig.Key(key, key.encode() * 8))
        message.add(key, 60, "A", "192.0.2.1")
        return dns.rcode.to_text(dns.query.tcp(message, ADDRESS["gtm-1"], 20, 5353).rcode())

    gtm, directory = site.members["gtm-1"], site.directory("first")
    (directory / "gtm.yaml").write_text(SHARED_KEY)
    write_mmdb(directory / "countries.mmdb", {"192.0.2.0/24": {"country": {"iso_code": "IE"}}})
    for key in ("client", "gtms"):
        (directory / f"{key}.key").write_bytes(base64.b64encode(key.encode() * 8))
    site.ctl(RELEASED, "rollout", "apply", directory, "--wait")
    until(lambda: update("gtms") == "NOERROR", "the release accepts the key")
    finding, = run_tool(ROOT / "deploy/debian/check-upgrade", CURRENT.bin / GTM, gtm.pid, status=1).splitlines()
    assert "a key of its own" in finding
    old = gtm.process
    CURRENT.start(gtm)
    assert old.wait(60) == 0
    until(lambda: update("client") == "NOERROR", "the new process accepts updates")
    assert update("gtms") == "REFUSED"
