# SPDX-License-Identifier: Apache-2.0
"""Released and current edges, GTMs and meridianctl work in one cluster. Most tests run once in each direction."""
import dataclasses
import re

import pytest

from cluster import CLIENTS, WWW
from origin import plain
from ports import free_port
from program import Program
from versions import CURRENT, EDGE, RELEASED, ReleasedCluster, Version, admin_json, is_hit
from wait import until


@dataclasses.dataclass
class Side:
    """The members that run one version."""
    version: Version
    region: str
    edge: Program
    gtm: Program


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = ReleasedCluster(tmp_path_factory.mktemp("mixed"), {"eu-west": 1, "us-east": 1}, gtms=2)
    try:
        cluster.sides = [Side(RELEASED, "eu-west", cluster.edges["eu-west-1"], cluster.gtms["gtm-1"]),
                         Side(CURRENT, "us-east", cluster.edges["us-east-1"], cluster.gtms["gtm-2"])]
        # Each edge runs with a certificate from the other version's meridianctl.
        cluster.admit("eu-west-1", "eu-west", "edge", CURRENT)
        for side in cluster.sides:
            side.version.assign(side.edge)
            side.version.assign(side.gtm)
            side.edge.config["listeners"].append(
                {"name": "rescue", "address": f"{cluster.address[side.edge.name]}:{free_port()}", "rescue": True})
        yield cluster.start()
    finally:
        cluster.stop()


@pytest.fixture(params=[1, -1], ids=["released-to-current", "current-to-released"])
def sides(cluster, request):
    return cluster.settle().sides[::request.param]


def wait_for_steering(cluster, home: Side, target: Side) -> None:
    for gtm in cluster.gtms:
        until(lambda: cluster.region_for(CLIENTS[home.region], gtm) == target.region,
              f"{gtm} sends the clients of {home.region} to {target.region}")


def test_all_members_see_each_other_and_steer_alike(cluster):
    cluster.settle()
    for member in cluster.programs:
        assert set(cluster.members_seen_by(member)) == {each.name for each in cluster.programs}


def test_released_members_can_be_told_from_current_ones(cluster):
    old, new = cluster.settle().sides
    builds = {member.name: side.version.run(EDGE, "--version").stdout.split()[1]
              for side in (old, new) for member in (side.edge, side.gtm)}
    assert builds[old.edge.name] != builds[new.edge.name]
    for side in (old, new):
        table = CURRENT.ctl(side.gtm, "status", "--all")
        for name, build in builds.items():
            assert re.search(rf"^{name} .* {re.escape(build)}( |$)", table, re.M), table
    seen = cluster.members_seen_by(new.gtm)
    assert {name for name in seen if "commit" in seen[name]} == set(builds)


def test_both_versions_measure_and_share_the_latency_between_regions(cluster):
    for side in cluster.settle().sides:
        until(lambda: all(cluster.members_seen_by(side.gtm)[name]["region_rtt_ms"] for name in cluster.edges),
              f"{side.gtm.name} has the measurements of both edges", 90, 0.3)


def test_a_signed_change_passes_through_the_other_edge(cluster, sides):
    """Without an operator key, only a GTM forwards a drain."""
    one, other = sides
    key, command = cluster.folder / f"{one.version}.key", ["undrain", "edge", other.edge.name]
    one.version.ctl(one.edge, "cluster", "operator", cluster.keys, "--name", "alice", "--out", key)
    other.version.ctl(one.edge, *command, status=77)
    other.version.ctl(one.edge, *command, "--operator-key", key)
    assert "operator alice" in one.version.json(other.edge, "audit")["changes"][-1]["who"]


def test_failed_origins_cause_failover_and_rescue(cluster, sides):
    one, other = sides
    origin, rescuer = (cluster.origins[f"{side.region}-origin-1"] for side in sides)
    origin.stop()
    try:
        wait_for_steering(cluster, one, other)
        until(lambda: other.region.encode() in cluster.get(one.edge, "/rescued", "127.0.0.9", Marker="kept").body,
              "the other edge serves the request")
        seen = rescuer.requests("/rescued")[-1]
        assert (seen.header("Marker"), seen.header("X-Forwarded-For")) == ("kept", "127.0.0.9")
    finally:
        origin.start()
    wait_for_steering(cluster, one, one)


def test_the_released_edge_serves_a_repeat(cluster):
    old, new = cluster.settle().sides
    cluster.origins[f"{new.region}-origin-1"].answers["/repeated"] = plain("broken\n", "500 Internal Server Error")
    until(lambda: old.region.encode() in cluster.get(new.edge, "/repeated", "127.0.0.9").body, "the released edge serves it")
    assert cluster.metric(new.edge.name, 'meridian_edge_rescued_total{cause="repeat"}') == 1


def test_both_gtms_read_the_traffic_of_both_edges(cluster):
    old, new = cluster.settle().sides

    def regions(side: Side) -> dict | None:
        for each in (old, new):
            cluster.origins[f"{each.region}-origin-1"].answers["/cached/offload"] = plain("page", Cache_Control="max-age=3600")
            cluster.get(each.edge, "/cached/offload")
        found = admin_json(side.gtm, "/overview")["regions"]
        return found if all(found[each.region]["hit_ratio"] for each in (old, new)) else None

    until(lambda: regions(old), "the released GTM reads both reports")
    found = until(lambda: regions(new), "the current GTM reads both reports")
    assert found[old.region]["offload_ratio"] > 0 and found[new.region]["offload_ratio"] > 0


def test_a_purge_reaches_the_other_edge(cluster, sides):
    one, other = sides
    path = f"/cached/{one.version}"
    cluster.origins[f"{other.region}-origin-1"].answers[path] = plain(
        "page", Cache_Control="max-age=3600", Surrogate_Key="tag")
    cluster.get(other.edge, path)
    for words in ([f"//{WWW}{path}"], ["--prefix", f"//{WWW}/cached/"], ["--tag", "tag"], ["--all"]):
        until(lambda: is_hit(cluster.get(other.edge, path)), "the page is cached")
        other.version.ctl(one.edge, "purge", *words, "--wait")
        assert not is_hit(cluster.get(other.edge, path)), words


def test_a_region_drain_reaches_the_other_gtm(cluster, sides):
    one, other = sides
    other.version.ctl(one.gtm, "drain", "region", one.region, "--ramp", "0s", "--for", "1h", "--reason", "routers")
    wait_for_steering(cluster, one, other)
    assert "routers" in one.version.ctl(other.gtm, "override")
    one.version.ctl(other.gtm, "undrain", "region", one.region, "--ramp", "0s")
    wait_for_steering(cluster, one, one)


def test_a_gtm_drains_the_other_edge(cluster, sides):
    one, other = sides
    other.version.ctl(one.gtm, "drain", "edge", other.edge.name, "--reason", "kernel")
    wait_for_steering(cluster, other, one)
    assert "kernel" in one.version.ctl(other.edge, "drain", "list")
    one.version.ctl(other.edge, "undrain", "edge")
    wait_for_steering(cluster, other, other)


def test_meridianctl_operates_the_other_daemons(cluster, sides):
    one, other = sides
    common = [("status", other.region), ("status --all", other.edge.name),
              ("top --count 1", other.region), ("events --all", other.gtm.name),
              (f"explain {WWW} --client {CLIENTS[one.region]}", one.region), ("config show", "keyring"),
              ("config check", ""), ("config diff", ""), ("config apply", ""), ("audit", "/config/apply"),
              ("keyring list", "1"), ("override", ""), ("drill list", ""), ("dnssec", "")]
    server = cluster.origins[f"{one.region}-origin-1"].address
    edge_only = [(f"pool add app {server} --backup", ""), ("pool list", server),
                 (f"pool remove app {server}", ""), ("certificates", WWW), ("drain list", "")]
    for member, commands in ((other.gtm, common), (other.edge, common + edge_only)):
        for line, expected in commands:
            assert expected in one.version.ctl(member, *line.split()), (member.name, line)


def test_a_new_secret_reaches_all_members(cluster, sides):
    one, other = sides

    def secrets(member: Program) -> list[tuple[int, int, bool]]:
        return [(secret["id"], secret["members"], secret["in_use"])
                for secret in one.version.json(member, "keyring", "list")["secrets"]]
    old, everyone = secrets(one.gtm)[-1][0], len(cluster.programs)
    for words, expected in ((["install"], [(old, everyone, True), (old + 1, everyone, False)]),
                            (["use", old + 1], [(old, everyone, False), (old + 1, everyone, True)]),
                            (["remove", old], [(old + 1, everyone, True)])):
        other.version.ctl(one.gtm, "keyring", *words)
        for member in cluster.programs:
            until(lambda: secrets(member) == expected, f"{member.name} has the secrets {expected}")


def test_a_killed_edge_is_detected_and_rejoins(cluster, sides):
    one, other = sides
    one.edge.kill()
    wait_for_steering(cluster, one, other)
    until(lambda: cluster.members_seen_by(other.edge)[one.edge.name]["state"] == "dead", "the other edge sees it")
    one.edge.start()
    wait_for_steering(cluster, one, one)
