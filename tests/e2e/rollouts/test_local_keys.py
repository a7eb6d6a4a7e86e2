# SPDX-License-Identifier: Apache-2.0
"""A rollout that succeeds is in effect on a member whose local file has the same keys. The tests share one cluster,
and run in order."""
import copy

import pytest

from managed_cluster import ManagedCluster
from wait import until

EDGE, CONFIG = "eu-west-1", 78


def local_version(cluster: ManagedCluster) -> dict:
    return cluster.edges[EDGE].config["services"][0]["routes"][0]["respond"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """The edge is opted in, and keeps its complete file."""
    cluster = ManagedCluster(tmp_path_factory.mktemp("local"))
    cluster.add_region("eu-west", 1)
    cluster.add_gtm("gtm-1")
    cluster.files["rollout.yaml"] = {"wait": "0s"}
    cluster.files["edge.yaml"]["services"].append({"name": "old", "hosts": ["old.test"], "routes": [{"respond": {"body": "old"}}]})
    edge = cluster.edges[EDGE]
    edge.config |= copy.deepcopy(cluster.files["edge.yaml"] | cluster.files["regions/eu-west/edge.yaml"])
    edge.write_config()
    try:
        yield cluster.deploy()
    finally:
        cluster.stop()


def test_a_rollout_and_its_undo_override_the_local_file(cluster):
    cluster.set_version("2")
    said = cluster.apply()
    assert cluster.versions() == {"2"}
    assert f"{cluster.edges[EDGE].path}:" in said and "`services[web].routes` has no effect" in said
    cluster.set_version("3")
    cluster.apply()
    cluster.rollout("undo", "--wait")
    assert cluster.versions() == {"2"}


def test_a_reload_refuses_only_an_edit_without_effect(cluster):
    edge = cluster.edges[EDGE]
    cluster.ctl(EDGE, "config", "apply")
    local_version(cluster)["body"] = "urgent"
    edge.write_config()
    assert "the edit of `services[web].routes` would have no effect" in cluster.ctl(EDGE, "config", "apply", status=CONFIG)
    assert cluster.versions() == {"2"}


def test_a_member_that_was_down_catches_up(cluster):
    edge = cluster.edges[EDGE]
    edge.shut_down()
    cluster.await_members(["gtm-1"])
    cluster.set_version("4")
    cluster.apply("--force")
    edge.start()
    until(lambda: cluster.versions() == {"4"}, "the edge runs the new revision", 60, 0.2)
    cluster.await_members(cluster.managed)


def test_a_removal_is_refused_while_the_local_file_would_keep_the_key(cluster):
    edge = cluster.edges[EDGE]
    cluster.files["edge.yaml"]["services"].pop()
    for said in (cluster.rollout("plan", cluster.write_directory(), status=CONFIG), cluster.apply(status=CONFIG)):
        assert f"{edge.path}:" in said and "the revision removes `services[old].name`" in said and f"[{EDGE}]" in said
    cluster.rollout("plan", cluster.directory, "--force", "--out", cluster.folder / "plan")
    del edge.config["services"]
    edge.write_config()
    cluster.apply()
    assert "old.test" not in cluster.ctl(EDGE, "config", "show")


def test_a_member_without_its_link_starts_and_loads_the_revision(cluster):
    edge = cluster.edges[EDGE]
    edge.shut_down()
    (edge.folder / "state/rollout/current").unlink()
    edge.start()
    until(lambda: cluster.versions() == {"4"}, "the edge runs the revision", 60, 0.2)
