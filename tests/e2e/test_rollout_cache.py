# SPDX-License-Identifier: Apache-2.0
"""A rollback or an undo purges what the undone revision has cached, and other rollouts purge nothing."""
import copy
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from clients import curl
from cluster import WWW
from origin import plain
from wait import until
from watch_site import EDGE, OLD, ROLLED_BACK, small_cluster

OTHER = "other.test"
SERIAL = itertools.count()


def numbered(name):
    return lambda _, peer: peer.sock.sendall(plain(f"{name} {next(SERIAL)}", cache_control="max-age=3600"))


@pytest.fixture(scope="module")
def deployed(tmp_path_factory):
    def prepare(cluster):
        edge = cluster.files["edge.yaml"]
        cluster.files["rollout.yaml"] = {"wait": "0s"}
        cluster.files["regions/eu-west/edge.yaml"]["pools"].append({"name": "pages", "origins": [cluster.origins[OLD].address]})
        cluster.routes.insert(0, {"path": {"exact": "/page"}, "proxy": "pages", "cache": {"store": "main"}, "guards": ["login"]})
        edge["guards"] = [{"name": "login", "forward_auth": {"pool": "new", "path": "/auth"}}]
        edge["services"][0]["hosts"] = [WWW, "second.test"]
        edge["services"].append({"name": "other", "hosts": ["*"], "routes": [{"proxy": "new", "cache": {"store": "main"}}]})
        cluster.origins[OLD].answers |= {"/page": numbered("old"), "/typo": numbered("typo")}
        cluster.origins["new"].answers["/page"] = numbered("new")

    with small_cluster(tmp_path_factory.mktemp("cache"), prepare) as cluster:
        yield cluster


@pytest.fixture
def cluster(deployed):
    files = copy.deepcopy(deployed.files)
    yield deployed
    deployed.files = files


def page(cluster, query, host=WWW):
    return curl(f"http://{cluster.http(EDGE)}/page?{query}", "-H", f"Host: {host}").body


def move_origin(cluster):
    cluster.files["regions/eu-west/edge.yaml"]["pools"][-1]["origins"] = [cluster.origins["new"].address]


def test_a_rollback_purges_only_the_changed_service(cluster):
    other = page(cluster, "rollback", OTHER)
    move_origin(cluster)
    cached = []

    def failing_check(_, peer):
        cached.append(page(cluster, "rollback"))
        peer.sock.sendall(plain("", "404 Not Found"))

    cluster.origins[OLD].answers["/check"] = failing_check
    cluster.files["rollout.yaml"]["requests"] = [f"http://{WWW}:{cluster.ports.http}/check"]
    cluster.apply(status=ROLLED_BACK)
    assert "new" in cached[0]
    until(lambda: "old" in page(cluster, "rollback"), "the wrong page is purged")
    assert page(cluster, "rollback", OTHER) == other


def test_a_forced_change_keeps_the_cache_and_its_undo_purges(cluster):
    kept = page(cluster, "kept")
    move_origin(cluster)
    cluster.apply("--force")
    assert page(cluster, "kept") == kept and "new" in page(cluster, "undo")
    cluster.rollout("undo", "--wait")
    assert "old" in page(cluster, "undo")


def test_an_undo_of_an_uncached_route_keeps_the_cache(cluster):
    kept = page(cluster, "kept")
    cluster.set_version("2")
    cluster.apply()
    cluster.rollout("undo", "--wait")
    assert page(cluster, "kept") == kept


def test_an_undo_purges_the_default_service_that_got_a_lost_host(cluster):
    cluster.files["edge.yaml"]["services"][0]["hosts"] = [WWW]
    cluster.apply("--force")
    assert "new" in page(cluster, "host", "second.test")
    cluster.rollout("undo", "--wait")
    assert "old" in page(cluster, "host", "second.test")


def test_a_request_from_before_the_undo_stores_nothing_after_it(cluster):
    arrived, undone = threading.Event(), threading.Event()

    def slow_login(_, peer):
        arrived.set()
        undone.wait(60)
        peer.sock.sendall(plain(""))

    cluster.routes[0]["rewrite"] = {"path": "/typo"}
    cluster.files["edge.yaml"]["guards"][0]["forward_auth"]["timeout"] = "60s"
    cluster.apply()
    cluster.origins["new"].answers["/auth"] = slow_login
    with ThreadPoolExecutor() as pool:
        late = pool.submit(page, cluster, "late")
        assert arrived.wait(20)
        cluster.rollout("undo", "--wait")
        undone.set()
        assert "typo" in late.result()
    assert "old" in page(cluster, "late")
