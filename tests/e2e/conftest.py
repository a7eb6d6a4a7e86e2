# SPDX-License-Identifier: Apache-2.0
import pytest

import crashes
from cache_site import CacheEdge, Site
from cluster import BUNDLED_DATABASE, Cluster
from program import Program, shut_down

crashes.install()


def fail_on_problems() -> None:
    problems = crashes.crashed_children()
    for program in Program.all:
        program.find_problems()
        problems += program.problems
        program.problems = []
    if problems:
        pytest.fail("\n\n".join(problems), pytrace=False)


@pytest.fixture(autouse=True)
def check_processes():
    """Fails a test during which a daemon exited unplanned, any process crashed, or a log got an error report.
    Autouse fixtures are torn down last, so this also covers the shutdown of the test's own daemons."""
    yield
    fail_on_problems()


@pytest.fixture(scope="module", autouse=True)
def check_processes_of_module():
    """The same for the shutdown of daemons that several tests share, or that a test left running."""
    yield
    try:
        shut_down(Program.all)
        fail_on_problems()
    finally:
        Program.all.clear()


@pytest.fixture
def empty_cluster(tmp_path):
    cluster = Cluster(tmp_path)
    yield cluster
    cluster.stop()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three regions of two edges and two GTMs, up and agreed: for tests that leave it as it was."""
    cluster = Cluster(tmp_path_factory.mktemp("cluster"))
    cluster.database = BUNDLED_DATABASE
    cluster.three_regions()
    try:
        yield cluster.start().settle()
    finally:
        cluster.stop()


@pytest.fixture(scope="module")
def cache_edge(tmp_path_factory):
    """One edge that stores, for tests that share it. It must end well: all that it holds is freed."""
    edge = CacheEdge(tmp_path_factory.mktemp("cache"))
    try:
        yield edge.start()
        assert edge.program.stop() == 0, edge.program.log()[-4000:]
    finally:
        edge.stop()


@pytest.fixture(scope="module", params=["tcp", "h3"])
def transport(request):
    """For OneEdge.over() and bound_site.Site: a module that uses it runs once more, over HTTP/3."""
    return request.param


@pytest.fixture(params=["h1", "h2", "h3"])
def site(cache_edge, request):
    return Site(cache_edge, request.param, request.node.originalname)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """A failure shows the end of each member's log."""
    report = (yield).get_result()
    used = getattr(item, "funcargs", {})
    cluster = used.get("cluster") or used.get("empty_cluster")
    if used.get("cache_edge"):
        cluster = used["cache_edge"].cluster
    if report.failed and cluster:
        for program in cluster.programs:
            report.sections.append((f"log of {program.name}", program.log()[-3000:]))
    elif report.failed:  # also in a fixture's set-up
        for program in Program.all[-8:]:
            if program.log_path.exists():
                report.sections.append((f"log of {program.name}", program.log()[-3000:]))
