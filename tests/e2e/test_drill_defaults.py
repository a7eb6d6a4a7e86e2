# SPDX-License-Identifier: Apache-2.0
"""The installed drills, unedited, each against a packaged cluster of its own with the default timings. A run takes up
to five minutes, most of it waiting."""
import concurrent.futures
import json

import pytest

from conductor import raised_priority
from packaged import SHIPPED, Packaged


def rehearse(name: str) -> dict:
    with Packaged() as site:
        site.wait_until_ready()
        return json.loads(site.ctl("drill", "run", site.drills / f"{name}.yaml", "--json", deadline_s=900))


@pytest.fixture(scope="module")
def runs(request):
    selected = [item.callspec.params["name"] for item in request.session.items if item.module is request.module]
    with raised_priority(), concurrent.futures.ThreadPoolExecutor(3) as pool:
        yield {name: pool.submit(rehearse, name) for name in selected}


@pytest.mark.parametrize("name", SHIPPED)
def test_it_passes(runs, name):
    report = runs[name].result()
    print(name, {row["measure"]: (report["measures"][row["measure"]], row["wanted"]) for row in report["objectives"]})
    assert report["outcome"] == "pass", report["reason"]
