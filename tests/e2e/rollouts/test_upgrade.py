# SPDX-License-Identifier: Apache-2.0
"""A rollout continues through the binary upgrade of its canary or its coordinator, and is still judged."""
import re

import pytest

from clients import dig
from cluster import ZONE_NAME
from managed_cluster import ManagedCluster
from paced_traffic import Traffic
from wait import until

CANARY, COORDINATOR = "eu-west-1", "gtm-1"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = ManagedCluster(tmp_path_factory.mktemp("upgrade"))
    try:
        cluster.add_region("eu-west", 1)
        cluster.add_region("us-east", 1)
        cluster.add_gtm(COORDINATOR)
        yield cluster.deploy()
    finally:
        cluster.stop()


def start_trial(cluster, version: str, wait: str):
    cluster.set_version(version)
    process = cluster.spawn_ctl(COORDINATOR, "rollout", "apply", cluster.write_directory(), "--wait", "--stage-wait", wait,
                                "--canary", CANARY)
    until(lambda: cluster.get(CANARY, "/version")[1] == version, "the canary runs the revision", 60)
    return process


def upgrade(*programs) -> None:
    for program in programs:
        old = program.process
        program.start()
        assert old.wait(60) == 0


def test_the_rollout_completes(cluster):
    with start_trial(cluster, "2", "4s") as process:
        upgrade(cluster.edges[CANARY], cluster.gtms[COORDINATOR])
        assert cluster.rollouts()["latest"]["state"] != "complete", "the upgrades came too late"
        output = process.communicate(timeout=120)
    assert process.returncode == 0, output
    assert cluster.versions() == {"2"}


def test_errors_after_the_upgrades_roll_it_back(cluster):
    """The canary has first served more requests than it gets afterwards, because its new counters begin at 0."""
    before = cluster.versions()
    cluster.routes.insert(0, {"path": {"exact": "/page"}, "respond": {"status": 500}})
    for _ in range(1500):
        cluster.get(CANARY, "/version")
    with start_trial(cluster, "3", "1h") as process:
        process.kill()
    upgrade(cluster.gtms[COORDINATOR])
    until(lambda: cluster.rollouts()["progress"]["waited_ms"] > 1500, "the new coordinator has polled the canary", 60, 0.2)
    upgrade(cluster.edges[CANARY])
    until(lambda: cluster.get(CANARY, "/version")[1] == "3", "the new process runs the revision", 60)
    with Traffic() as traffic:
        for edge in cluster.edges:
            traffic.add(edge, 20, lambda edge=edge: cluster.get(edge, "/page")[0])
        rollout = cluster.await_end()
    assert rollout["state"] == "rolled_back" and "5xx" in rollout["reason"], rollout
    assert traffic.n_started[CANARY] < 1500
    until(lambda: cluster.versions() == before, "the canary runs the previous revision", 60)


def test_an_upgraded_member_is_compared_with_its_health_before_the_trial(cluster):
    """The only GTM has no peer, and its new process has no history."""
    def ask(name: str = "mail") -> str:
        return dig(cluster.dns(COORDINATOR), f"{name}.{ZONE_NAME}").status

    cluster.routes[:] = [route for route in cluster.routes if route["path"] != {"exact": "/page"}]
    cluster.set_version(*cluster.versions())
    for _ in range(100):
        ask("www")
    cluster.files["zones/main.zone"] = re.sub(r"(?m)^mail .*\n", "", cluster.files["zones/main.zone"])
    cluster.rollout("apply", cluster.write_directory(), "--stage-wait", "1h")
    until(lambda: cluster.rollouts()["latest"]["state"] == "gtms" and ask() == "NXDOMAIN", "the GTM runs the revision", 60, 0.5)
    upgrade(cluster.gtms[COORDINATOR])
    with Traffic() as traffic:
        traffic.add("queries", 20, ask)
        rollout = cluster.await_end()
    assert rollout["state"] == "rolled_back" and "NXDOMAIN" in rollout["reason"], rollout
