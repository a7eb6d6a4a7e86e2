# SPDX-License-Identifier: Apache-2.0
"""meridianctl: status, explain, drain, and help with mistyped names."""
import json
import re

import pytest

from clients import curl, dig
from cluster import CLIENTS, WWW, Cluster
from program import run_tool
from wait import until


def test_status_of_a_healthy_cluster_is_one_line_and_one_table(cluster):
    for member in ("gtm-1", "eu-west-1"):
        out = until(lambda: (text := cluster.ctl(member, "status")).startswith("OK") and text, "nothing is wrong")
        verdict, table, _ = out.split("\n\n")
        assert verdict == "OK: no problems found"
        assert sorted(row.split()[:3] for row in table.splitlines()[1:]) == [[name, "up", "2/2"] for name in sorted(cluster.regions)]


def test_status_of_a_standalone_edge_shows_its_services_and_origins(tmp_path):
    site = Cluster(tmp_path)
    site.add_region("eu-west", 1, origins=2)
    edge, origin = site.edges["eu-west-1"], site.origins["eu-west-origin-2"]
    del edge.config["cluster"]
    edge.write_config()
    try:
        site.start()
        until(lambda: re.match(r"OK: no problems found\n\nSERVICE.*\nweb +up +2/2", site.ctl(edge.name, "status")), "all is up")
        assert "GTM" not in site.ctl(edge.name, "events")
        assert "needs a cluster" in site.ctl(edge.name, "drain", "region", "eu-west", status=69)
        assert "needs a cluster" in site.ctl(edge.name, "forget", "nobody", status=1)
        for command in "readiness", "zone check a.test":
            assert "needs a GTM" in site.ctl(edge.name, *command.split(), "--at", edge.name, status=1)
        assert "it is not a GTM" in site.ctl(edge.name, "zone", "retransfer", "a.test", status=1)
        origin.stop()
        until(lambda: f"! Origin {origin.address} in pool app is down: " in site.ctl(edge.name, "status"), "the origin is named")
    finally:
        site.stop()


@pytest.mark.parametrize("member, line, status, meant", [
    ("gtm-1", "drain region eu-wset", 1, "eu-west"),
    ("gtm-1", "drain service wbe --region eu-west", 1, "web"),
    ("gtm-1", "drain list --region us-est", 1, "us-east"),
    ("gtm-1", "override eu-west drian", 1, "drain"),
    ("gtm-1", "drain edge eu-wset-2", 69, "eu-west-2"),
    ("gtm-1", "status --at gmt-2", 69, "gtm-2"),
    ("gtm-1", "cluster evict none us-east1", 1, "us-east-1"),
    ("eu-west-1", f"explain {WWW[1:]} --client 192.0.2.0/24", 1, WWW),
    ("eu-west-1", "pool remove apq 127.0.0.1:1", 1, "app"),
    ("gtm-1", "drain origin apq 127.0.0.1:1 --at us-east-1", 1, "app"),
])
def test_a_mistyped_name_gets_a_suggestion(cluster, member, line, status, meant):
    assert f"did you mean '{meant}'?" in cluster.ctl(member, *line.split(), status=status)


def test_a_mistyped_server_gets_a_suggestion(cluster):
    server = cluster.origins["eu-west-origin-1"].address
    assert f"did you mean '{server}'?" in cluster.ctl("eu-west-1", "drain", "origin", "app", server.replace(":", "."), status=1)


def test_a_typo_for_a_whole_region_is_reported_once(cluster):
    server = cluster.origins["eu-west-origin-1"].address
    assert cluster.ctl("gtm-1", "drain", "origin", "ap", server, "--region", "eu-west", status=1).count("\n") == 2


def test_a_region_without_edges_is_drained_with_a_warning(cluster, tmp_path):
    site = Cluster(tmp_path)
    site.add_region("eu-west", 0, origins=0)
    site.add_gtm("gtm-1")
    try:
        out = site.start().ctl("gtm-1", "drain", "region", "eu-west")
    finally:
        site.stop()
    assert re.search(r"^eu-west +\(all\) +drain", out, re.M) and "warning: the GTM knows no edge in region 'eu-west'" in out
    assert "warning" not in cluster.override("gtm-1", "eu-west", "up")
    cluster.override("gtm-1", "eu-west", "clear", "--ramp", "0s")


@pytest.mark.parametrize("program", ["meridian-edge", "meridian-gtm"])
def test_the_daemons_have_help_and_suggest_options(program):
    assert "Validate FILE" in run_tool(program, "-h")
    assert "did you mean --check?" in run_tool(program, "--chekc", "file", status=64)


@pytest.mark.parametrize("option, status", [("-h", 0), ("--help", 0), ("--lost", 64)])
def test_the_demo_origin_prints_its_usage(option, status):
    assert "--listen ADDRESS:PORT" in run_tool("meridian-origin", option, status=status)


def test_status_shows_members_regions_services_health_and_load(cluster):
    out = run_tool("meridianctl", "status", "--all", "--admin", cluster.admin("gtm-1"))
    for name in [*cluster.edges, *cluster.gtms]:
        assert name in out
    for word in ("MEMBER", "REGION", "STATE", "alive", "web", "up", "us-east"):
        assert word in out, out
    assert all(len(line) <= 140 for line in out.splitlines()), "a terminal's width"


def test_status_is_json_on_request(cluster):
    status = json.loads(run_tool("meridianctl", "status", "--json", "--admin", cluster.admin("eu-west-1")))
    assert status["overview"]["regions"] and "edge_list" not in json.dumps(status)
    assert {member["name"] for member in status["view"]["members"]} == {*cluster.edges, *cluster.gtms}


def test_explain_says_which_region_and_why(cluster):
    for region, subnet in CLIENTS.items():
        out = run_tool("meridianctl", "explain", WWW, "--client", subnet, "--admin", cluster.admin("gtm-1"))
        address = dig(cluster.dns("gtm-1"), WWW, subnet=subnet).addresses[0]
        assert region in out and address in out and "km" in out, out


def test_explain_of_an_unknown_name_fails_with_the_known_ones(cluster):
    out = run_tool("meridianctl", "explain", "nowhere.example", "--client", "192.0.2.0/24", "--admin",
                   cluster.admin("gtm-1"), status=1)
    assert WWW in out


def test_drain_takes_an_edge_out_and_back(cluster):
    socket_path = cluster.folder / "ap-southeast-1" / "admin.sock"
    subnets = [f"165.21.{number}.0/24" for number in range(24)]

    def chosen():
        return {dig(cluster.dns("gtm-1"), WWW, subnet=subnet).addresses[0] for subnet in subnets}
    both = {cluster.address["ap-southeast-1"], cluster.address["ap-southeast-2"]}
    assert chosen() == both
    run_tool("meridianctl", "drain", "edge", "--admin", f"unix:{socket_path}")
    until(lambda: chosen() == {cluster.address["ap-southeast-2"]}, "the drained edge leaves the answers")
    assert curl(f"http://{cluster.http('ap-southeast-1')}/", "-H", f"Host: {WWW}").status == 200, "it still serves"
    run_tool("meridianctl", "undrain", "edge", "--admin", f"unix:{socket_path}")
    until(lambda: chosen() == both, "it is used again")


def test_a_member_that_cannot_be_reached_is_said(tmp_path):
    out = run_tool("meridianctl", "status", "--admin", "127.0.0.1:1", status=69)
    assert "127.0.0.1:1" in out


def test_metrics_are_prometheus_text(cluster):
    for member in ("gtm-1", "eu-west-1"):
        answer = curl(f"http://{cluster.admin(member)}/metrics")
        assert answer.status == 200
        names = [line.split()[2] for line in answer.body.splitlines() if line.startswith("# TYPE ")]
        assert names and len(names) == len(set(names)) and all(name.startswith(("meridian_", "process_")) for name in names)
    assert curl(f"http://{cluster.admin('gtm-1')}/healthz").body.strip() == "ok"
