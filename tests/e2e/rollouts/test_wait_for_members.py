# SPDX-License-Identifier: Apache-2.0
"""With --wait, a rollout command returns only when no live member can serve anything but the result."""
import contextlib
import pathlib
import signal
import subprocess
import types

import pytest

from managed_cluster import COMMAND_S, ManagedCluster
from stall import slow_file, stalled
from wait import until

CANARY, OTHER = "eu-west-1", "eu-west-2"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = ManagedCluster(tmp_path_factory.mktemp("wait"))
    try:
        cluster.add_region("eu-west", 2)
        cluster.add_gtm("gtm-1")
        cluster.edges[CANARY].config["process"]["core_dumps"] = True  # allows ptrace
        cluster.edges[CANARY].write_config()
        yield cluster.deploy()
    finally:
        cluster.stop()


@pytest.fixture
def spawn(cluster):
    with contextlib.ExitStack() as stack:
        def start(*words) -> subprocess.Popen:
            process = stack.enter_context(cluster.spawn_ctl("gtm-1", "rollout", *words, "--wait"))
            stack.callback(process.kill)
            return process
        yield start


def report_of(cluster, name: str) -> dict:
    return next(member for member in cluster.rollouts()["members"] if member["name"] == name)


def has_checked(cluster, name: str) -> bool:
    active, report = cluster.rollouts()["active"], report_of(cluster, name)
    return bool(active) and (report["attempt"], report["result"]) == (active["id"], "checked")


def assert_waiting(*commands: subprocess.Popen) -> None:
    with pytest.raises(subprocess.TimeoutExpired):
        commands[0].wait(2)
    assert all(command.poll() is None for command in commands)


def test_a_rollback_waits_for_a_member_that_is_still_loading_the_revision(cluster, spawn):
    canary = cluster.edges[CANARY]
    n_loads = canary.log().count("config.loaded")
    cluster.set_version("stopped")
    with contextlib.ExitStack() as held_load:
        with slow_file(cluster.edges[OTHER].path):  # holds the rollout between the canary's check and its load
            apply = spawn("apply", cluster.write_directory(), "--canary", CANARY, "--stage-wait", "1h")
            until(lambda: has_checked(cluster, CANARY), "the canary has checked the revision", 40)
            is_loading = held_load.enter_context(slow_file(canary.path))
        until(is_loading, "the canary loads the revision", 40)
        undo = spawn("undo")
        assert cluster.await_end(CANARY)["state"] == "rolled_back"
        assert_waiting(undo, apply)
    assert undo.wait(COMMAND_S) == 0
    assert cluster.versions() == {"1"}
    assert apply.wait(COMMAND_S) == 2
    until(lambda: canary.log().count("config.loaded") == n_loads + 2, "the canary has loaded the revision and left it")


@pytest.mark.parametrize("returns", [True, False])
def test_an_undo_waits_for_a_canary_that_has_gone_silent(cluster, spawn, returns):
    canary = cluster.edges[CANARY]
    cluster.set_version("stopped")
    cluster.rollout("apply", cluster.write_directory(), "--canary", CANARY, "--stage-wait", "1h")
    until(lambda: report_of(cluster, CANARY)["revision_id"] == cluster.rollouts()["active"]["id"], "the canary runs it", 60)
    canary.signal(signal.SIGSTOP)
    try:
        undo = spawn("undo")
        until(lambda: report_of(cluster, CANARY)["state"] == "dead", "the canary counts as dead", 90)
        if not returns:
            assert f"{CANARY} does not respond" in undo.communicate(timeout=COMMAND_S)[1] and undo.returncode == 1
    finally:
        canary.signal(signal.SIGCONT)
    if returns:
        assert undo.wait(COMMAND_S) == 0 and cluster.versions() == {"1"}
    cluster.await_members(cluster.managed)
    until(lambda: cluster.versions() == {"1"}, "the canary has gone back")
    cluster.settle(120)


def test_a_complete_rollout_waits_for_a_worker_that_has_not_switched(cluster, spawn):
    threads = pathlib.Path(f"/proc/{cluster.edges[CANARY].pid}/task").iterdir()
    worker, = (int(thread.name) for thread in threads if "worker-0" in (thread / "comm").read_text())
    cluster.set_version("2")
    with stalled(types.SimpleNamespace(pid=worker, name="a worker")):
        before = cluster.rollouts()["head"]["id"]
        apply = spawn("apply", cluster.write_directory(), "--force", "--stage-wait", "0s")
        for name in cluster.managed:
            until(lambda: cluster.rollouts(name)["head"]["id"] != before, f"{name} knows that the rollout is complete", 90)
        assert_waiting(apply)
    assert apply.wait(COMMAND_S) == 0
    assert cluster.versions() == {"2"}
