# SPDX-License-Identifier: Apache-2.0
"""A whole cluster keeps the guarantees of docs/reference/guarantees.md during random operations and faults.

MERIDIAN_SEEDS selects the seeds, as `7` or `100-199`. docs/internals/testing.md describes the method."""
import concurrent.futures
import contextlib
import os
import random
import time

import pytest

import checker
import faults
import operations
import snapshot
from deployment import Deployment, retry
from program import BIN
from schedule import FAULTS, Plan, Step
from workload import Workload

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="network interfaces and mounts need root")


def seeds() -> range:
    first, _, last = os.environ.get("MERIDIAN_SEEDS", "1").partition("-")
    return range(int(first), int(last or first) + 1)


def run_step(site: Deployment, step: Step) -> None:
    time.sleep(step.at_s)
    with contextlib.suppress(AssertionError), site.history.record("step", step=str(step)):
        if step.name in FAULTS:
            getattr(faults, step.name)(site, **step.arguments | {"hosts": [site.hosts[name] for name in step.arguments["hosts"]]})
        else:
            getattr(operations, step.name)(site, random.Random(step.at_s), **step.arguments)


def settle(site: Deployment, workload: Workload) -> None:
    state = snapshot.take(site, workload)
    if not state.error and state.problems:
        with contextlib.suppress(AssertionError), site.history.record("step", step="repair"):
            snapshot.repair(site, state.problems)
            snapshot.take(site, workload, repaired=True)


def run(site: Deployment) -> None:
    site.start()
    with Workload(site) as workload:
        retry(lambda: workload.set_record(site.gtms[0], "dynamic", "added"), "the first update")
        settle(site, workload)
        workload.start()
        for name, steps in site.plan.phases.items():
            if any(checker.convergence(site.history)):
                break
            if name == "no faults" and site.plan.from_release:
                site.enable_all_features()
            workload.updating.set()
            with site.history.record("phase", name=name), concurrent.futures.ThreadPoolExecutor(len(steps)) as pool:
                list(pool.map(lambda step: run_step(site, step), steps))
            workload.updating.clear()
            settle(site, workload)


@pytest.mark.parametrize("seed", seeds())
def test_the_cluster_keeps_its_guarantees(seed, tmp_path_factory):
    plan, folder = Plan(seed), tmp_path_factory.mktemp(f"{seed}-")
    print(f"{plan}\nhistory and logs: {folder}\nto repeat: MERIDIAN_SEEDS={seed} MERIDIAN_BIN={BIN} "
          "tests/e2e/run_isolated tests/run-pytest tests/e2e/robustness/test_robustness.py")
    with Deployment(folder, plan) as site:
        history = site.history
        try:
            run(site)
        finally:
            (folder / "history").write_text(str(history))
    if found := checker.violations(history):
        pytest.fail("\n".join([
            *(f"violation of {check} ({len(lines)}):\n  " + "\n  ".join(lines[:4]) for check, lines in found.items()),
            "start and end of each step:", *(str(event)[:200] for event in history.of("phase", "step", "fault"))]), pytrace=False)
    for kind in ("request", "direct_request", "lookup", "update", "purge", "revision", "status"):
        assert history.succeeded(kind), f"no {kind} succeeded, so the checks had nothing to judge"
    assert any("hit, " in (event.cache or "") for event in history.succeeded("request", "direct_request")), "no peer hit"
