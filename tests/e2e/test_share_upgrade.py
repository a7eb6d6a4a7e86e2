# SPDX-License-Identifier: Apache-2.0
"""A binary upgrade keeps the memory cache of a shared store, and undoes no purge or invalidation."""
import contextlib
import json
import os
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from cache_origin import Pieces, chunked, ok
from cluster import WWW
from rescue_site import EU
from share_site import Sharing
from test_share_responses import DATA, ranged
from wait import until

OTHER = "eu-west-2"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Sharing(tmp_path_factory.mktemp("upgrade"), {"eu-west": 2})
    for edge in site.edges.values():
        edge.config["workers"] = 2
        edge.config["timeouts"]["drain"] = "60s"
        routes = edge.config["services"][0]["routes"]
        routes.append(routes[0] | {"path": {"prefix": "/sliced/"}, "cache": site.cache | {"slice": "64KiB"}})
    try:
        yield site.start().shares()
    finally:
        site.stop()


@contextlib.contextmanager
def overlap(site, name=EU):
    old = site.edges[name].process
    site.edges[name].start()
    yield
    assert old.wait(60) == 0


def upgrade(site, name=EU):
    with overlap(site, name):
        pass


@contextlib.contextmanager
def request_in_flight(site):
    """Keeps the current process from ending its drain."""
    held = Pieces(ok(Connection="close"))
    path = site.serve(held)
    with ThreadPoolExecutor() as pool:
        pool.submit(site.ask, path, EU, b"x")
        until(lambda: site.fetches(path), "the origin has the request")
        yield
        held.let()


def cached(site, path, **headers):
    return site.get(EU, path, Cache_Control="only-if-cached", **headers)


def is_cached(site, path):
    return cached(site, path, Range="bytes=0-0").status != 504


def each_kind(site):
    """Caches a plain object, a variant and a sliced file."""
    paths = [site.publish("plain"), site.publish("variant", Vary="X-Colour"),
             site.serve(ranged(DATA), f"/sliced/{next(site.numbers)}/")]
    for path in paths:
        assert site.get(EU, path).status == 200
        until(lambda: is_cached(site, path), f"{path} is stored")
    return paths


def test_rolling_upgrades_without_traffic_keep_bodies_ages_and_tags(site):
    site.ctl(OTHER, "purge", "--all", "--wait")
    large = os.urandom(1500000)
    tagged = site.publish("tagged", Age="1000", Surrogate_Key="news")
    paths = [*each_kind(site), tagged, site.serve(chunked(large)), site.serve(ok(""))]
    bodies = [site.get(EU, path).body for path in paths]
    before = site.fetches(*paths)
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as failed:  # a new process that exits
        failed.connect(site.edges[EU].config["process"]["upgrade_socket"])
        ours, theirs = socket.socketpair()
        with ours, theirs:
            socket.send_fds(failed, [b"MSCK\1\1"], [theirs.fileno()])
            assert failed.recv(1 << 16) and ours.recv(1 << 16, socket.MSG_DONTWAIT)
    for name in (EU, OTHER, EU):
        upgrade(site, name)
    site.shares().ctl(OTHER, "purge", "--tag", "unrelated", "--wait")
    for name in site.edges:
        assert [site.get(name, path).body for path in paths] == bodies
    assert site.fetches(*paths) == before
    assert 1000 <= cached(site, tagged).age < 1600
    assert cached(site, paths[1], X_Colour="red").status == 504
    site.ctl(EU, "purge", "--tag", "news", "--wait")
    assert not is_cached(site, tagged)


def test_nothing_returns_that_either_process_has_purged_or_invalidated(site):
    kept, purged_old, purged_new, posted_old, posted_new, posted_late = (each_kind(site) for _ in range(6))

    def remove(purged, posted):
        for path in purged:
            site.ctl(EU, "purge", f"http://{WWW}{path}")
        for path in posted:
            assert site.ask(site.serve(ok(), path), EU, b"x").status == 200

    remove(purged_old, posted_old)
    held, before = Pieces(ok(Connection="close")), site.fetches(*posted_late)
    with ThreadPoolExecutor() as pool:
        posts = [pool.submit(site.ask, site.serve(held, path), EU, b"x") for path in posted_late]
        until(lambda: site.fetches(*posted_late) == before + len(posts), "the old process has sent the POSTs")
        with overlap(site):
            remove(purged_new, posted_new)
            held.let(len(posts))
            assert all(post.result().status == 200 for post in posts)
    everything = kept + purged_old + purged_new + posted_old + posted_new + posted_late
    assert [path for path in everything if is_cached(site, path)] == kept


def test_a_drain_that_expires_in_the_old_process_does_not_count_as_purged(site):
    edge = site.edges[EU]
    old = edge.process
    with request_in_flight(site):
        site.ctl(EU, "drain", "edge", "--bad-content", "--for", "2s")
        edge.start()
        site.ctl(EU, "drain", "edge", "--bad-content")
        until(lambda: edge.log().count("what=bad-content soft=false records") >= 2, "the first drain expires")
    assert old.wait(60) == 0
    stamp = json.loads(next(edge.folder.rglob("bad-content.json")).read_text())["edge"]
    site.ctl(EU, "undrain", "edge")
    site.shares()
    assert stamp % 2 == 0, "the purge at the end of the drain is still due"


def test_a_smaller_store_gets_the_most_used_objects_and_a_renamed_one_none(site):
    edge = site.edges[EU]
    paths = [site.serve(ok(b"x" * 100000)) for _ in range(30)]
    hot = paths[14:17]
    for path in paths + hot * 4:
        site.get(EU, path)
    edge.config["stores"][0]["memory"] = "1MiB"
    edge.write_config()
    upgrade(site)
    assert all(is_cached(site, path) for path in hot)
    assert sum(is_cached(site, path) for path in paths) <= 10
    edge.config["stores"][0]["name"] = "renamed"
    for route in edge.config["services"][0]["routes"]:
        if "cache" in route:
            route["cache"]["store"] = "renamed"
    edge.write_config()
    upgrade(site)
    assert not any(is_cached(site, path) for path in hot)
