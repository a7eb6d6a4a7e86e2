# SPDX-License-Identifier: Apache-2.0
"""A released member never takes an operator key with scopes for a full one, and no revision by such a key leaves it behind."""
import json

import pytest

from clients import admin_get
from cluster import WWW
from managed_cluster import ManagedCluster
from operator_keys import OperatorKey
from origin import plain
from program import run_tool
from versions import CURRENT, RELEASE, RELEASED, ReleasedCluster, each_direction, is_hit, only_if, since, stop
from wait import until

OLD_EDGE, OLD_GTM, EDGE, GTM = "eu-west-1", "gtm-1", "us-east-1", "gtm-2"


@only_if(not since("0.3.0"))
def test_a_released_target_or_relay_grants_nothing(tmp_path):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1, "us-east": 1}, gtms=2)
    CURRENT.assign(cluster.edges[EDGE])
    CURRENT.assign(cluster.gtms[GTM])
    purge, traffic = (["--operator-key", OperatorKey(cluster.keys, scopes[:5], scopes=scopes).path] for scopes in ("purge:web", "traffic"))
    try:
        cluster.start().settle()
        # Without a key, these sockets and roles would permit each command.
        cluster.ctl(GTM, "drain", "edge", OLD_EDGE, *purge, status=77)
        cluster.ctl(GTM, "drain", "edge", OLD_EDGE, *traffic, status=77)
        cluster.ctl(GTM, "audit", "--at", OLD_EDGE, *traffic, status=77)
        cluster.ctl(EDGE, "purge", "--all", "--at", OLD_EDGE, *purge, status=77)
        for entry, edge in (OLD_EDGE, OLD_EDGE), (OLD_GTM, EDGE):
            run_tool("meridianctl", "drain", "edge", edge, "--admin", cluster.admin(entry), *purge, status=77)
            assert not json.loads(admin_get(cluster.admin(edge), "/drain"))["drains"]
        assert OLD_EDGE in cluster.ctl(EDGE, "purge", "--all", *purge, status=77)
        assert "confirmed 2/2" in cluster.ctl(EDGE, "purge", f"//{WWW}/cached/a", "--wait", *purge)
        assert "event_unknown" not in admin_get(cluster.admin(OLD_EDGE), "/events")
    finally:
        cluster.stop()


@only_if(since("0.3.0"))
@each_direction
def test_a_scope_holds_through_the_other_version(tmp_path, one, other):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1}, gtms=1)
    gtm, edge = one.assign(cluster.gtms[OLD_GTM]), other.assign(cluster.edges[OLD_EDGE])
    purge, traffic = (["--operator-key", OperatorKey(cluster.keys, scopes[:5], scopes=scopes).path] for scopes in ("purge:web", "traffic"))
    try:
        cluster.start().settle()
        one.ctl(gtm, "drain", "edge", edge.name, *purge, status=77)
        assert not other.json(edge, "drain", "list")["drains"]
        one.ctl(gtm, "drain", "edge", edge.name, *traffic)
        assert other.json(edge, "drain", "list")["drains"]
    finally:
        cluster.stop()


@pytest.mark.parametrize("words", [[], ["--here"]], ids=["cluster", "here"])  # the journal cannot repeat --here
def test_a_purge_for_one_service_survives_a_restart_and_a_downgrade(tmp_path, words):
    cluster = ReleasedCluster(tmp_path, {"eu-west": 1}, gtms=0)
    edge, origin = cluster.edges[OLD_EDGE], cluster.origins["eu-west-origin-1"]
    key = OperatorKey(cluster.keys, "cms", scopes="purge:web").path
    del edge.config["cluster"]["join"]  # with unreachable seeds, it would revalidate its disk after a restart
    edge.write_config()
    try:
        CURRENT.start(edge)
        cluster.wait_for_disk(edge)
        for name, tag in ("restart", "news"), ("downgrade", "news"), ("kept", "other"):
            origin.answers[f"/cached/{name}"] = plain("old", Cache_Control="max-age=3600", Surrogate_Key=tag)
            cluster.get(edge, f"/cached/{name}")
            origin.answers[f"/cached/{name}"] = plain("new")
        cluster.wait_for_disk(edge, 3)
        CURRENT.ctl(edge, "purge", "--tag", "news", "--operator-key", key, *words)
        for version, name in (CURRENT, "restart"), (RELEASED, "downgrade"):
            stop(edge)
            version.start(edge)
            if version is CURRENT or since("0.3.0"):
                edge.await_purges()
            cluster.wait_for_disk(edge)
            assert cluster.get(edge, f"/cached/{name}").body == b"new", name
            assert is_hit(cluster.get(edge, "/cached/kept")) == (version is CURRENT or since("0.3.0"))
    finally:
        cluster.stop()


@pytest.fixture
def managed(tmp_path):
    cluster = ManagedCluster(tmp_path)
    cluster.add_region("eu-west", 1)
    cluster.add_gtm("gtm-1")
    cluster.files["rollout.yaml"] = {"wait": "0s"}
    try:
        cluster.gtms["gtm-1"].start()
        yield cluster
    finally:
        cluster.stop()


@only_if(RELEASE == "0.2.0")
def test_a_revision_by_a_scoped_key_waits_for_the_last_upgrade(managed):
    key, edge = OperatorKey(managed.keys, "ci", scopes="rollout").path, managed.edges[OLD_EDGE]
    managed.apply()
    managed.set_version("2")
    managed.rollout("plan", managed.write_directory(), key=key)
    RELEASED.start(edge)
    until(lambda: managed.versions() == {"1"}, "the plan does not hide the head from a member that joins", 90, 0.2)
    managed.await_members(managed.managed)
    assert f"{OLD_EDGE} runs an older release" in managed.apply("--force", key=key, status=77)
    managed.apply()
    assert managed.versions() == {"2"}
    managed.set_version("3")
    stop(edge)
    managed.await_members(["gtm-1"])
    assert f"{OLD_EDGE} runs an older release" in managed.apply("--force", key=key, status=77)
    CURRENT.start(edge)
    managed.await_members(managed.managed)
    until(lambda: managed.apply(key=key), "the GTM has the upgraded edge's record", 90, 0.5)
    assert managed.versions() == {"3"}

    # After a downgrade, the member keeps serving, and a forced rollout with an admin key reaches it.
    stop(edge)
    RELEASED.start(edge)
    until(lambda: managed.versions() == {"3"}, "the edge serves its saved revision", 90, 0.2)
    managed.set_version("4")
    managed.files["rollout.yaml"]["timeout"] = "5s"
    managed.apply("--force")
    until(lambda: managed.versions() == {"4"}, "the edge catches up", 90, 0.2)
    managed.settle()
