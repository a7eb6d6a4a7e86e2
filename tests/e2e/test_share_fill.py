# SPDX-License-Identifier: Apache-2.0
"""Fills from the edge that owns a key: origin load, failing owners, restarts and rollouts."""
import contextlib
import http.client
import itertools
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from cache_origin import ok, play
from cache_site import request_bytes
from clients import raw
from cluster import WWW
from ports import free_port
from rescue_site import EU, US
from share_site import Sharing
from wait import until
from watch_site import OLD, small_cluster

FAILED = 'meridian_edge_cache_peer_fills_total{result="failed"}'


@pytest.fixture(scope="module")
def six(tmp_path_factory):
    """/shield/ uses us-east as its shield, and other paths are shared within each region."""
    site = Sharing(tmp_path_factory.mktemp("six"), {"eu-west": 2, "us-east": 2, "ap-southeast": 2})
    for name, edge in site.edges.items():
        pool = edge.config["pools"][0]["name"] = f"app-{name}"
        edge.config |= {"workers": 2, "access_log": {"file": "access.log"}}
        edge.config["services"][0]["request_headers"] = {"set": {"X-Edge": "$node in $region", "X-Name": name}}
        edge.config["services"][0]["routes"] = [
            {"path": {"prefix": "/"}, "proxy": {"pool": pool, "repeat": False}, "cache": site.cache},
            {"path": {"prefix": "/shield/"}, "proxy": pool, "cache": {"store": "main", "shield": "us-east", "lock_timeout": "20s"}}]
    try:
        site.start().shares()
        until(lambda: site.fetches(*request_everywhere(site, objects(site, 12, "shield"))) == 12, "the shield is known", 60, 0.3)
        yield site
    finally:
        site.stop()


def objects(site: Sharing, n: int, prefix: str = "object") -> list[str]:
    paths = [f"/{prefix}/{next(site.numbers)}/" for _ in range(n)]
    return [site.serve(ok(path, Cache_Control="max-age=3600"), path) for path in paths]


def request(site: Sharing, edge: str, paths: list[str], before=lambda: None) -> None:
    with contextlib.closing(http.client.HTTPConnection(site.http(edge), timeout=30)) as conn:
        for path in paths:
            before()
            conn.request("GET", path, headers={"Host": WWW})
            assert conn.getresponse().read() == path.encode()


def request_everywhere(site: Sharing, paths: list[str]) -> list[str]:
    for edge in site.running():
        request(site, edge, paths)
    return paths


def test_the_default_access_log_shows_peer_hits(six):
    paths, log = objects(six, 1, "shield"), six.edges[EU].folder / "access.log"
    request(six, US, paths)
    request(six, EU, paths * 2)
    until(lambda: log.read_text().count(paths[0]) == 2, "both requests are logged")
    first, second = (line for line in log.read_text().splitlines() if paths[0] in line)
    assert first[:-1].endswith(" reason=done cache=peer cache_peer=us-east-") and second.endswith(" reason=done")


def remembers_its_peers(site: Sharing, edge: str) -> bool:
    """A new process finds the owners in this file, which is first saved a few seconds after the edges meet."""
    file = site.folder / edge / "identity/remembered"
    saved = file.read_bytes() if file.exists() else b""
    return all(name.encode() in saved for name in site.edges if name != edge) and saved.count(b"web") >= len(site.edges) - 1


def check_rolling_restarts(folder, n_edges: int) -> None:
    site = Sharing(folder, {"eu-west": n_edges})
    try:
        hot = request_everywhere(site.start().shares(), objects(site, 40))
        for is_upgrade in (True, False):
            before = site.fetches(*hot)
            for name, edge in site.edges.items():
                until(lambda: remembers_its_peers(site, name), "the members are saved", 60)
                old = edge.process
                assert is_upgrade or edge.stop() == 0
                edge.start()
                if not is_upgrade:  # clients return once DNS has the edge again
                    until(lambda: site.sees_all(name) and site.sees_all("gtm-1"), "the edge has joined")
                request(site, name, hot)
                assert old.wait(60) == 0
                request_everywhere(site, hot)
            assert site.fetches(*hot) - before <= len(hot) // 10, f"is_upgrade={is_upgrade}"
    finally:
        site.stop()


def test_hot_objects_survive_a_rolling_upgrade_and_restart_of_two_edges(tmp_path):
    check_rolling_restarts(tmp_path, 2)


def test_a_canary_neither_spreads_its_responses_nor_hides_behind_others(tmp_path):
    numbers = itertools.count()

    def prepare(cluster):
        cluster.files["edge.yaml"]["listeners"].append(
            {"name": "rescue", "address": f"${{node.address}}:{free_port()}", "rescue": True})
        cluster.routes.append({"path": {"exact": "/page"}, "proxy": "app", "cache": {"store": "main", "share": "region"}})
        cluster.origins[OLD].answers["/page"] = ok("1")
        cluster.origins["new"].answers["/page"] = ok("2")

    def is_shared():
        path, before = f"/page?{next(numbers)}", len(cluster.origins[OLD].requests("/page"))
        for edge in cluster.edges:
            cluster.get(edge, path)
        return len(cluster.origins[OLD].requests("/page")) == before + 1

    with small_cluster(tmp_path, prepare, n_edges=2) as cluster:
        until(is_shared, "the edges share their cache", 60, 0.2)
        cluster.routes[-1]["proxy"] = "new"
        cluster.set_version("2")
        cluster.rollout("apply", cluster.write_directory(), "--stage-wait", "10m")
        until(lambda: cluster.versions() == {"1", "2"}, "the canary has the revision", 60, 0.2)
        for query, edge in itertools.product(range(20), cluster.edges):
            assert cluster.get(edge, f"/page?canary{query}") == cluster.get(edge, "/version")
        cluster.rollout("undo", "--wait")
        until(is_shared, "they share it again", 60, 0.2)
        assert {cluster.get(edge, f"/page?canary{query}")[1] for query in range(20) for edge in cluster.edges} == {"1"}


@pytest.mark.parametrize("prefix, expected", [("object", 600), ("shield", 200)])
def test_origin_fetches_for_200_objects_at_six_edges(six, prefix, expected):
    in_turn, at_once = request_everywhere(six, objects(six, 100, prefix)), objects(six, 100, prefix)
    clients = [*six.edges] * 2
    barrier = threading.Barrier(len(clients), timeout=30)
    with ThreadPoolExecutor(len(clients)) as pool:
        list(pool.map(lambda edge: request(six, edge, at_once, barrier.wait), clients))
    assert six.fetches(*in_turn, *at_once) == expected
    assert not any(six.counted(edge, "taken") for edge in six.edges)


def test_all_variants_have_one_owner(six):
    path = six.serve(lambda seen, peer: play(ok(seen.header("X-Kind"), Vary="X-Kind"), seen, peer), "/shield/vary")
    for edge in six.edges:
        for kind in "abcdefgh":
            assert six.get(edge, path, X_Kind=kind).body == kind.encode()
    assert six.fetches(path) == 8 and len({seen.header("X-Edge") for seen in six.requests(path)}) == 1


def test_a_slow_origin_behind_a_live_owner_is_asked_once(six):
    def slow(seen, peer):
        threading.Event().wait(4)  # longer than an owner may be silent
        overdue.extend(six.metric(edge, "meridian_edge_requests_overdue") for edge in six.edges if "us-east" not in edge)
        play(ok(), seen, peer)

    path, overdue = six.serve(slow, "/shield/slow"), []
    with ThreadPoolExecutor(6) as pool:
        assert {got.status for got in pool.map(lambda edge: six.get(edge, path), six.edges)} == {200}
    assert not any(overdue), "the other regions' origins are not to blame"
    assert six.fetches(path) == 1 and not any(six.metric(edge, FAILED) for edge in six.edges)


def test_a_region_does_not_repeat_a_request_that_its_origin_has_failed(six):
    def malformed_end(_, peer):
        peer.sock.sendall(b"HTTP/1.1 200")
        raise EOFError

    for answer, status in ((ok("", "500 Error", Cache_Control="no-store"), 500), (malformed_end, 502)):
        path = six.serve(answer)
        assert [six.get(edge, path).status for edge in (EU, "eu-west-2")] == [status] * 2
        assert six.fetches(path) == 2


@pytest.mark.parametrize("how, owner, asker", [("frozen", "ap-southeast-2", "ap-southeast-1"), ("killed", "us-east-2", US)])
def test_a_lost_owner_fails_no_request(six, how, owner, asker):
    lost = threading.Event()

    def held(seen, peer):
        peer.sock.sendall(b"HTTP/1.1 102 Processing\r\n\r\n")
        lost.wait(30)
        play(ok(), seen, peer)

    paths = [six.serve(held) for _ in range(20)]
    try:
        with ThreadPoolExecutor(len(paths)) as pool:
            waiting = pool.map(lambda path: raw(six.http(asker), request_bytes(path, fields={"Connection": "close"})), paths)
            until(lambda: six.fetches(*paths) == len(paths), "the origin has all requests")
            if how == "frozen":
                six.edges[owner].signal(signal.SIGSTOP)
            else:
                six.edges[owner].kill()
            lost.set()
            request(six, asker, objects(six, 20))
            assert all(response.endswith(b"\r\n\r\nfine") for response in waiting)
    finally:
        if how == "frozen":
            six.edges[owner].signal(signal.SIGCONT)
    assert six.metric(asker, FAILED) and not six.edges[asker].says("origin.ejected")
