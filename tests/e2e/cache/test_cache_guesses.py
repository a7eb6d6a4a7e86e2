# SPDX-License-Identifier: Apache-2.0
"""The cache revises its guesses: a fetch that hangs, a URL that becomes cacheable, a range that the shield has."""
import contextlib
import os
import re
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from cache_origin import Crowd, chunked, in_turn, ok, play
from cache_site import CacheEdge, Site, read_head, read_response, request_bytes
from origin import plain
from rescue_site import US
from shield_site import FILLS, ShieldedEdge, add_shield
from test_cache_collapse import All, asking, go
from test_share_responses import at_owner
from wait import until

SLICE = 1 << 20
FILE = os.urandom(3 * SLICE)
ROUTES = {"brief": {"lock_timeout": "1s"}, "brief-sliced": {"lock_timeout": "1s", "slice": "1MiB"},
          "long": {"lock_timeout": "15s"}, "patient": {"lock_timeout": "1h"}, "unlocked": {"lock_timeout": "0s"},
          "marked": {"lock_timeout": "1h", "hit_for_pass": "1h"}, "marked-sliced": {"hit_for_pass": "1h", "slice": "1MiB"},
          "tiny": {"store": "tiny"}}
EARLY = {"404": plain("no", "404 Not Found"), "503": plain("no", "503 Service Unavailable"),
         "private": ok("no", Cache_Control="private"), "no-store": ok("no", Cache_Control="no-store"),
         "cookie": ok("no", Set_Cookie="a=1")}
shielded = pytest.mark.parametrize("cache_edge", ["shield"], indirect=True)


@pytest.fixture(scope="module", params=["alone", "shield"])
def cache_edge(tmp_path_factory, request):
    edge = (ShieldedEdge if request.param == "shield" else CacheEdge)(tmp_path_factory.mktemp("edge"), workers=2)
    config = edge.program.config
    config["stores"] = [{"name": "main", "memory": "256MiB"}, {"name": "tiny", "memory": "1MiB"}]
    config["services"][0]["routes"] += [{"path": {"prefix": f"/{name}/"}, "proxy": "app", "cache": {"store": "main"} | cache}
                                        for name, cache in ROUTES.items()]
    if request.param == "shield":
        add_shield(edge.cluster)
        edge.cluster.edges[US].config["stores"][1]["memory"] = "64MiB"
        edge.cluster.edges[US].write_config()
    edge.program.write_config()
    try:
        yield edge.start()
    finally:
        edge.stop()


@pytest.fixture
def site(cache_edge, request):
    return Site(cache_edge, "h1", request.node.originalname)


def file(data: bytes = FILE, **fields: str):
    """Supports one range."""
    fields = {"ETag": f'"{data[:4].hex()}"', "Accept_Ranges": "bytes", "Cache_Control": "max-age=3600"} | fields

    def answer(seen, peer):
        if not (part := re.fullmatch(r"bytes=(\d+)-(\d*)", seen.header("Range") or "")):
            return play(ok(data, **fields), seen, peer)
        first, last = int(part[1]), min(int(part[2] or len(data)), len(data) - 1)
        play(ok(data[first:last + 1], "206 Partial Content", Content_Range=f"bytes {first}-{last}/{len(data)}", **fields),
             seen, peer)
    return answer


class Held:
    """An answer that stops after `start` until it is released."""

    def __init__(self, rest, start: bytes = b""):
        self.start, self.rest, self.arrived, self.release = start, rest, threading.Event(), threading.Event()

    def __call__(self, seen, peer) -> None:
        peer.sock.sendall(self.start)
        self.arrived.set()
        self.release.wait(120)
        play(self.rest, seen, peer)


@contextlib.contextmanager
def hanging(site, path: str, held: Held):
    """A client whose fetch the origin holds."""
    with asking(site, path) as client:
        try:
            assert held.arrived.wait(20)
            yield client
        finally:
            held.release.set()


# -- a fetch that hangs --------------------------------------------------------------------------------


@pytest.mark.parametrize("route", ["plain", "brief-sliced", "unlocked"])
def test_a_request_passes_a_hung_fetch_whose_late_response_is_not_stored(site, route):
    held = Held(file(b"old"))
    path = site.says(in_turn(held, file(b"new")), route)
    with hanging(site, path, held) as first:
        assert site.get(path).body == b"new"
        assert site.get(path).cache == "hit"
        held.release.set()
        assert read_response(first).body == b"old"
    assert (site.get(path).body, site.asked(path)) == (b"new", 2)


@shielded
def test_waiters_share_the_fetch_that_replaces_a_hung_one(site):
    held = Held(ok("old"))
    path = site.says(in_turn(held, ok("new")), "long")
    with hanging(site, path, held):
        assert {got.body for got in All(site, path, 5, None).answers()} == {b"new"}
    assert site.asked(path) == 2


def test_a_revalidation_that_hangs_is_passed(site):
    held = Held(ok("old"))
    path = site.says(in_turn(ok("stale", ETag='"1"', Age="100"), held, ok("new")), "brief")
    site.get(path)
    with hanging(site, path, held):
        assert site.get(path).body == b"new"


def test_a_later_slice_that_hangs_is_passed(site):
    held = Held(file())
    path = site.says(in_turn(file(), held, file()), "brief-sliced")
    with hanging(site, path, held):
        assert site.get(path).body == FILE


def test_waiters_do_not_queue_behind_each_other(site):
    """Long polls: the origin answers only when it has all of them. One timeout after another would take 30 s."""
    polls = Crowd(30, plain("message", Cache_Control="no-store"), patience_s=15)
    All(site, site.says(polls, "brief"), 30, None).answers()
    assert polls.most == 30


def test_a_slow_fetch_is_shared(site):
    held = Held(ok("playlist"))
    path = site.says(held, "patient")
    crowd = All(site, path, 5).wait_for()
    held.release.set()
    assert {got.body for got in crowd.answers()} == {b"playlist"} and site.asked(path) == 1


def test_a_body_that_hangs_is_passed(site):
    held = Held(b"d", ok("old")[:-1])
    path = site.says(in_turn(held, ok("new")), "brief")

    def is_answered() -> bool:
        """A request that arrives as the body stops shares its fate."""
        with site.client(2) as client, contextlib.suppress(TimeoutError):
            client.sock.sendall(request_bytes(path))
            return read_response(client).body == b"new"
        return False

    with hanging(site, path, held) as first:
        read_head(first)
        until(is_answered, "a later request gets another fetch", 30)
        assert site.get(path).cache == "hit"


@pytest.mark.parametrize("ends_first", ["old", "new"])
def test_a_page_that_pauses_after_its_headers_is_stored(site, ends_first):
    """Under steady traffic, another fetch always begins before such a page is complete."""
    held = {name: Held(chunked(name.encode())[-5:], chunked(name.encode())[:-5]) for name in ("old", "new")}
    path = site.says(in_turn(held["old"], held["new"], ok("third")), "brief")

    def begins_another_fetch() -> bool:
        clients["new"] = stack.enter_context(asking(site, path))
        read_head(clients["new"])
        return held["new"].arrived.is_set()

    with contextlib.ExitStack() as stack:
        clients = {"old": stack.enter_context(hanging(site, path, held["old"]))}
        stack.callback(held["new"].release.set)
        until(begins_another_fetch, "the first fetch is overdue", 30)
        for name, stored in zip(sorted(held, key=lambda name: name != ends_first), (ends_first, "new")):
            held[name].release.set()
            clients[name].until(b"\r\n0\r\n\r\n")
            until(lambda: site.get(path, "HEAD").cache == "hit" and site.get(path).body == stored.encode(), f"{stored} is stored")


def test_an_invalidation_beats_both_fetches(site):
    first, second = Held(ok("first")), Held(ok("second"))
    path = site.says(in_turn(first, second, plain("changed"), ok("new")), "brief")
    with hanging(site, path, first) as one, hanging(site, path, second) as two:
        site.get(path, "POST", b"")
        for held, client in ((second, two), (first, one)):
            held.release.set()
            read_response(client)
    assert site.get(path).body == b"new"


# -- hit-for-pass --------------------------------------------------------------------------------------


@pytest.mark.parametrize("route", ["marked", "marked-sliced"])
@pytest.mark.parametrize("early", EARLY)
def test_the_first_cacheable_response_is_stored(site, route, early):
    path = site.says(EARLY[early], route)
    assert site.get(path).body == b"no"
    before = site.asked(site.says(file(b"segment"), route))
    assert [site.get(path).cache for _ in range(3)] == ["miss", "hit", "hit"]
    assert site.asked(path) == before + 1


@pytest.mark.parametrize("route", ["marked", "marked-sliced"])
def test_a_cacheable_range_ends_hit_for_pass(site, route):
    path = site.says(in_turn(EARLY["404"], file(b"segment")), route)
    site.get(path)
    assert {site.get(path, Range="bytes=3-").body for _ in range(5)} == {b"ment"}
    assert site.asked(path) == 3


@shielded
def test_an_early_404_at_both_edges_costs_one_more_fetch(site):
    path = site.says(EARLY["404"], "marked")
    assert (site.get(path).status, at_owner(site, path).status) == (404, 404)
    site.says(ok("segment"), "marked")
    assert (site.get(path).body, at_owner(site, path).body, site.asked(path)) == (b"segment", b"segment", 3)


@pytest.mark.parametrize("status", ["200 OK", "404 Not Found"])
def test_requests_for_an_uncacheable_url_neither_wait_nor_share(site, status):
    def personal(seen, peer):
        play(plain(seen.header("Cookie"), status, Cache_Control="private"), seen, peer)

    crowd, users = Crowd(5, personal), [f"user={name}" for name in "abcde"]
    path = site.says(personal, "marked")
    site.get(path, Cookie="user=first")
    site.get(site.says(EARLY["503"], "marked"))  # it does not end hit-for-pass
    site.says(crowd, "marked")
    with ThreadPoolExecutor(5) as pool:
        assert list(pool.map(lambda user: site.get(path, Cookie=user).body.decode(), users)) == users
    assert crowd.most == 5


def test_a_client_that_leaves_cancels_its_request_for_an_uncacheable_url(site):
    closed = threading.Event()

    def poll(_, peer):
        with contextlib.suppress(OSError):
            peer.sock.settimeout(40)
            peer.sock.recv(1)
        closed.set()

    path = site.says(in_turn(EARLY["no-store"], poll), "marked")
    site.get(path)
    with asking(site, path) as client:
        until(lambda: site.asked(path) == 2, "the origin has the request")
        go(client)
    assert closed.wait(20)


# -- ranges --------------------------------------------------------------------------------------------


@shielded
@pytest.mark.parametrize("route", ["plain", "bigslices", "tiny"])
@pytest.mark.parametrize("ranges, condition, parts", [
    ("2500000-", None, [FILE[2500000:]]), ("-99", None, [FILE[-99:]]),
    ("2500000-2500099,0-99", None, [FILE[2500000:2500100], FILE[:100]]),
    ("2500000-", f'"{FILE[:4].hex()}"', [FILE[2500000:]]), ("2500000-", '"other"', [FILE])],
    ids=["open", "suffix", "multiple", "if-range", "if-range-fails"])
def test_the_shield_supplies_a_range_while_the_origin_fails(site, route, ranges, condition, parts):
    path = site.says(file(), route)
    at_owner(site, path)
    before = site.asked(site.says(EARLY["503"], route))
    declined = site.edge.metric(FILLS + '{result="declined"}')
    got = site.get(path, Range=f"bytes={ranges}", **({"If_Range": condition} if condition else {}))
    assert got.status == (200 if parts == [FILE] else 206) and site.asked(path) == before
    assert [got.body] == parts if len(parts) == 1 else all(part in got.body for part in parts) and len(got.body) < 1000
    assert got.cache == "peer" and site.edge.metric(FILLS + '{result="declined"}') == declined


@shielded
def test_a_seek_does_not_wait_for_a_file_that_the_shield_lacks(site):
    whole = ok(FILE, ETag=f'"{FILE[:4].hex()}"', Accept_Ranges="bytes")
    held = Held(whole[1000:], whole[:1000])
    path = site.says(in_turn(held, file()))
    try:
        assert site.get(path, Range="bytes=2500000-").body == FILE[2500000:]
    finally:
        held.release.set()
    assert site.get(path).body == FILE
