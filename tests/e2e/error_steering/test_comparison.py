# SPDX-License-Identifier: Apache-2.0
"""Users move if the requests that fail do better in another region, and stay otherwise."""
import concurrent.futures
import contextlib

import pytest

from error_site import EU
from outage_faults import OTHER_EDGE
from outage_scenarios import REQUEST_SCENARIOS, Run, names_to_test, selected_names, wait, without_rescue
from outage_site import running_site


def warm_up(run: Run) -> None:
    """Edges learn what is usual. One that is killed knows only what it has saved."""
    run.wait_until_served([EU], rounds=3)
    saved = run.site.edges[OTHER_EDGE].folder / "identity/usual.json"
    wait(lambda: saved.exists() and run.service in saved.read_text(), f"{OTHER_EDGE} saves what is usual")


def verify(run: Run, others: list[concurrent.futures.Future]) -> None:
    with contextlib.closing(run):
        run.verify()
        if run.scenario.disruption:
            concurrent.futures.wait(others)
            run.disrupt()
            run.verify()


@pytest.fixture(scope="module")
def outcomes(tmp_path_factory, request):
    """Runs the selected scenarios at the same time, in one cluster. A disruption waits for those before it. Probes are off,
    because they move users on a starved machine."""
    names = selected_names(request)
    names.sort(key=lambda name: bool(REQUEST_SCENARIOS[name].disruption))
    with running_site(tmp_path_factory.mktemp("comparison"), names, workers=1, immediate_failback=True, default_probe=False,
                      without_rescue=without_rescue(names)) as site, contextlib.ExitStack() as stack:
        runs = [stack.enter_context(Run(site, name)) for name in names]
        with concurrent.futures.ThreadPoolExecutor(len(runs)) as pool:
            list(pool.map(warm_up, runs))
            futures: dict[str, concurrent.futures.Future] = {}
            for run in runs:
                futures[run.service] = pool.submit(verify, run, list(futures.values()))
            yield futures


@pytest.mark.parametrize("name", names_to_test(REQUEST_SCENARIOS))
def test_scenario(outcomes, name):
    outcomes[name].result()
