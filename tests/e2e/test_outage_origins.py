# SPDX-License-Identifier: Apache-2.0
"""What users get, and what `status` says, when origins are slow, fail or are overloaded."""
import concurrent.futures
import contextlib

import pytest

from error_site import EU
from outage_scenarios import ORIGIN_SCENARIOS, Run, names_to_test, wait_until_ok
from outage_site import running_site


def verify(run: Run) -> None:
    with contextlib.closing(run):
        run.verify()


@pytest.fixture(scope="module")
def outcomes(tmp_path_factory, request):
    """Runs the selected scenarios at the same time, in one cluster."""
    names = [item.callspec.params["name"] for item in request.session.items if item.module is request.module]
    with running_site(tmp_path_factory.mktemp("outage"), names) as site, contextlib.ExitStack() as stack:
        runs = [stack.enter_context(Run(site, name)) for name in names]
        with concurrent.futures.ThreadPoolExecutor(len(runs)) as pool:
            list(pool.map(lambda run: run.wait_until_served([EU], rounds=4), runs))  # edges learn the normal latency
            wait_until_ok(site)
            yield {run.service: pool.submit(verify, run) for run in runs}


@pytest.mark.parametrize("name", names_to_test(ORIGIN_SCENARIOS))
def test_outage(outcomes, name):
    outcomes[name].result()
