# SPDX-License-Identifier: Apache-2.0
"""A response reaches a second client only if the cache may reuse it (RFC 9111 4). Covers collapsed requests, stale
responses, revalidation, cookies, slices and the disk. test_isolation.py combines the same at random."""
import concurrent.futures
import re
import threading

import pytest

from cache_origin import PATIENCE_S, Crowd, Pieces, chunk, chunked, date, head, in_turn, ok, play
from cache_site import CacheEdge, Site, read_head, read_response, request_bytes
from origin import plain
from shield_site import ShieldedEdge
from wait import until

SLICE = 64 << 10
BROKEN = plain("broken", "500 Internal Server Error")
WAITERS = ("bob", "carol", "dave")

NEVER_FRESH = {
    "no-lifetime": {},
    "public": {"Cache_Control": "public"},
    "no-cache": {"Cache_Control": "no-cache, max-age=60"},
    "max-age-0": {"Cache_Control": "max-age=0"},
    "s-maxage-0": {"Cache_Control": "s-maxage=0, max-age=60"},
    "must-revalidate": {"Cache_Control": "must-revalidate"},
    "expired": {"Expires": date(-100)},
    "expired-after-date": {"Date": date(-200), "Expires": date(-100)},
    "invalid-expires": {"Expires": "0"},
    "targeted": {"CDN_Cache_Control": "max-age=0", "Cache_Control": "max-age=60"},
}
NOT_REUSABLE = NEVER_FRESH | {
    "too-old": {"Cache_Control": "max-age=60", "Age": "100"},
    "stale-if-error": {"Cache_Control": "max-age=0, stale-if-error=600"},
    "cookie": {"Cache_Control": "max-age=60", "Set_Cookie": "id=1"},
    "vary": {"Vary": "Accept-Language"},
    "targeted-private": {"CDN_Cache_Control": 'private="X-User", max-age=60'},
    "404": {"status": "404 Not Found"},
    "503": {"status": "503 Service Unavailable", "Cache_Control": "max-age=0"},
}
VALIDATORS = pytest.mark.parametrize("validator", [{}, {"ETag": '"1"'}], ids=["bare", "etag"])


@pytest.fixture(params=["h1", "h3"])
def site1(cache_edge, request):
    return Site(cache_edge, request.param, request.node.originalname)


def personal(**fields: str):
    """Answers each user with the user's own name."""
    def answer(seen, peer):
        play(plain(seen.header("X-Api-Key"), **fields), seen, peer)
    return answer


class Held:
    """Holds an answer until `go` is set."""

    def __init__(self, answer):
        self.answer, self.go = answer, threading.Event()

    def __call__(self, seen, peer):
        self.go.wait(PATIENCE_S)
        play(self.answer, seen, peer)


def collapse(site, path: str, first, rest, leader: dict | None = None, **fields: str) -> list:
    """Alice's request is at the origin while the WAITERS arrive. Returns her response, then theirs."""
    held, asked = Held(first), site.asked(path)
    site.origin.answers[path] = in_turn(held, rest)
    until(lambda: site.edge.metric("meridian_edge_requests_open") == 0, "the edge is idle")
    with concurrent.futures.ThreadPoolExecutor(1 + len(WAITERS)) as pool:
        try:
            futures = [pool.submit(site.get, path, X_Api_Key="alice", **(leader or {}))]
            until(lambda: site.asked(path) > asked, "the first request is at the origin")
            futures += [pool.submit(site.get, path, X_Api_Key=user, **fields) for user in WAITERS]
            until(lambda: site.edge.metric("meridian_edge_requests_open") == len(futures), "the others wait")
        finally:
            held.go.set()
        return [future.result() for future in futures]


def bodies(answers: list) -> list[str]:
    return [got.body.decode() for got in answers]


# -- collapsed requests --------------------------------------------------------------------------------

@VALIDATORS
@pytest.mark.parametrize("kind", NOT_REUSABLE)
def test_waiters_fetch_their_own_response_in_parallel(site, kind, validator):
    answer = personal(**NOT_REUSABLE[kind], **validator)
    crowd = Crowd(len(WAITERS), answer)

    def later(seen, peer):  # an edge repeats Alice's request after a 5xx from its shield
        play(answer if seen.header("X-Api-Key") == "alice" else crowd, seen, peer)

    assert bodies(collapse(site, site.path(), answer, later)) == ["alice", *WAITERS]
    assert crowd.most == len(WAITERS)


@pytest.mark.parametrize("route", ["sie", "sliced", "compress"])
def test_waiters_fetch_their_own_response_on_other_routes(site1, route):
    answer = personal(ETag='"1"')
    assert bodies(collapse(site1, site1.path(route), answer, answer)) == ["alice", *WAITERS]


def test_must_revalidate_does_not_hand_waiters_an_authorized_response(site1):
    answer = personal(Cache_Control="must-revalidate", ETag='"1"')
    answers = collapse(site1, site1.path(), answer, answer, leader={"Authorization": "Bearer alice"})
    assert bodies(answers) == ["alice", *WAITERS]


@pytest.mark.parametrize("route, fields", [
    ("plain", {"Cache_Control": "max-age=600"}), ("valid", {}), ("valid", {"Age": "7200"}),
    ("valid", {"Date": date(-7200)}), ("plain", {"Cache_Control": "public", "Last_Modified": date(-100_000)}),
    ("plain", {"Cache_Control": "max-age=0, stale-while-revalidate=600"})],
    ids=["fresh", "valid", "valid-aged", "valid-slow-clock", "heuristic", "swr"])
def test_a_reusable_response_is_collapsed(site1, route, fields):
    path = site1.path(route)
    assert set(bodies(collapse(site1, path, personal(**fields), BROKEN))) == {"alice"}
    assert site1.asked(path) == 1


@pytest.mark.parametrize("route, fields, second_body", [
    ("plain", {}, "bob"), ("plain", {"Cache_Control": "must-revalidate"}, "bob"),
    ("plain", {"Cache_Control": "public"}, "alice"), ("noguess", {"Cache_Control": "public"}, "bob"),
    ("heuristic", {}, "bob"), ("heuristicmax", {}, "bob")])
def test_heuristic_freshness_needs_public(site1, route, fields, second_body):
    def answer(seen, peer):
        peer.sock.sendall(plain(seen.header("X-Api-Key"), Last_Modified=date(-100_000), **fields))

    path = site1.says(answer, route)
    assert [site1.get(path, X_Api_Key=user).body.decode() for user in ("alice", "bob")] == ["alice", second_body]


@pytest.mark.parametrize("directive", ["max-age=10", "min-fresh=1000"])
def test_a_waiters_own_directives_apply(site1, directive):
    answer = personal(Cache_Control="max-age=600", Age="20")
    assert bodies(collapse(site1, site1.path(), answer, answer, Cache_Control=directive)) == ["alice", *WAITERS]


@pytest.mark.parametrize("fields", [{"Cache_Control": "public, no-cache"}, {"Cache_Control": "max-age=60", "Age": "100"}], ids=str)
def test_later_requests_do_not_wait_for_a_response_that_needs_validation(site1, fields):
    path, answer = site1.path(), personal(ETag='"1"', **fields)
    collapse(site1, path, answer, answer)
    crowd = site1.origin.answers[path] = Crowd(len(WAITERS), answer)
    with concurrent.futures.ThreadPoolExecutor(len(WAITERS)) as pool:
        assert bodies(list(pool.map(lambda user: site1.get(path, X_Api_Key=user), WAITERS))) == list(WAITERS)
    assert crowd.most == len(WAITERS)
    assert site1.requests(path)[-1].header("If-None-Match") == '"1"'


def test_a_late_client_does_not_join_a_personal_stream(site):
    slow = Pieces(head(Transfer_Encoding="chunked", ETag='"1"') + chunk(b"alice"), b"0\r\n\r\n")
    path = site.says(in_turn(slow, personal()))
    with site.client() as peer:
        peer.sock.sendall(request_bytes(path))
        slow.let(1)
        read_head(peer)
        try:
            assert site.get(path, X_Api_Key="bob").body == b"bob"
        finally:
            slow.let(1)


# -- stale responses -----------------------------------------------------------------------------------

@VALIDATORS
@pytest.mark.parametrize("kind", NEVER_FRESH)
@pytest.mark.parametrize("route", ["plain", "sie", "swr"])
def test_a_response_that_was_never_fresh_is_not_served_stale(site1, route, kind, validator):
    path = site1.says(in_turn(personal(**NEVER_FRESH[kind], **validator), BROKEN), route)
    site1.get(path, X_Api_Key="alice")
    assert site1.get(path).status == 500
    for directive in ("max-stale", "stale-if-error=600"):
        assert site1.get(path, Cache_Control=directive).status == 500
    assert site1.get(path, Cache_Control="only-if-cached, max-stale").status == 504


@pytest.mark.parametrize("route, fields", [
    ("plain", {"Cache_Control": "max-age=0, stale-if-error=600"}),
    ("plain", {"Cache_Control": "max-age=60", "Age": "100"})], ids=["origin", "once-fresh"])
def test_stale_if_error_applies_when_explicit_or_once_fresh(site1, route, fields):
    path = site1.says(plain("old", **fields), route)
    site1.get(path)
    assert set(bodies(collapse(site1, path, BROKEN, BROKEN))) == {"old"}


def test_a_probe_without_a_proof_gets_fresh_responses_but_no_stale_ones(site1):
    fresh, stale = site1.says(ok("old")), site1.says(ok("old", Age="100"), more="-stale")
    for path in fresh, stale:
        site1.get(path)
        site1.origin.answers[path] = BROKEN
    assert [site1.get(path, Meridian_Probe="1").status for path in (fresh, stale)] == [200, 500]
    assert site1.get(stale).status == 200


def test_the_leaders_stale_if_error_does_not_apply_to_waiters(site1):
    path = site1.says(ok("old", ETag='"1"', Age="100"), "nosie")
    site1.get(path)
    answers = collapse(site1, path, BROKEN, BROKEN, leader={"Cache_Control": "stale-if-error=600"})
    assert [got.status for got in answers] == [200, 500, 500, 500]


# -- revalidation --------------------------------------------------------------------------------------

@pytest.mark.parametrize("news, leader", [
    ({"Cache_Control": "no-cache"}, {}), ({"Cache_Control": "max-age=0"}, {}),
    ({"Cache_Control": "private, max-age=60"}, {}), ({"Cache_Control": "no-store, max-age=60"}, {}),
    ({"Cache_Control": "max-age=60", "Set_Cookie": "id=alice"}, {}),
    ({"Cache_Control": "max-age=60"}, {"Authorization": "Bearer alice"})], ids=str)
def test_a_personal_304_goes_to_its_client_only(site, news, leader):
    path = site.says(ok("old", ETag='"1"', Age="100"))
    site.get(path)
    first, *others = collapse(site, path, head("304 Not Modified", ETag='"1"', X_User="alice", **news),
                              personal(Cache_Control="no-store"), leader)
    assert (first.body, first.field("X-User"), first.field("Set-Cookie")) == (b"old", "alice", news.get("Set_Cookie"))
    assert bodies(others) == list(WAITERS)
    assert not any("alice" in str(got.fields) for got in others)


@pytest.mark.parametrize("kind", [kind for kind in NEVER_FRESH if kind != "public"])
def test_an_etag_does_not_validate_another_users_page(site1, kind):
    """The ETag is the version of each user's record."""
    def answer(seen, peer):
        play(head("304 Not Modified") if seen.header("If-None-Match") else personal(ETag='"1"', **NEVER_FRESH[kind]), seen, peer)
    path = site1.says(answer)
    assert [site1.get(path, X_Api_Key=user).body for user in ("alice", "bob")] == [b"alice", b"bob"]


def test_the_headers_of_a_304_without_a_lifetime_go_to_its_client_only(site1):
    path = site1.says(in_turn(ok("page", ETag='"1"', Age="100", X_Token="none"), head("304 Not Modified", X_Token="alice")))
    answers = [site1.get(path) for _ in range(3)]
    own = "none" if isinstance(site1.edge, ShieldedEdge) else "alice"  # an owner sends only what may be stored
    assert [got.field("X-Token") for got in answers] == ["none", own, "none"] and answers[2].cache == "hit"


@pytest.mark.parametrize("etag", [{}, {"ETag": '"alice"'}], ids=["bare", "etag"])
def test_a_date_does_not_validate_another_users_body(site1, etag):
    def by_date(seen, peer):
        play(head("304 Not Modified") if seen.header("If-Modified-Since") else personal(), seen, peer)
    path = site1.says(in_turn(plain("alice", Cache_Control="public, no-cache", Last_Modified=date(-100), **etag), by_date))
    site1.get(path)
    assert site1.get(path, X_Api_Key="bob").body == b"bob"


def test_a_304_with_another_etag_does_not_validate_another_users_body(site1):
    path = site1.says(in_turn(plain("alice", ETag='W/"alice"', Cache_Control="public"),
                              head("304 Not Modified", ETag='W/"bob"'), personal()))
    site1.get(path)
    assert site1.get(path, X_Api_Key="bob").body == b"bob"


# -- headers -------------------------------------------------------------------------------------------

@pytest.mark.parametrize("name", ["X-Forwarded-For", "accept, x-real-ip", "Client-Cert", "X-SSL-Client-Subject"])
def test_a_response_that_varies_by_a_header_of_the_edge_is_not_shared(site1, name):
    path = site1.says(personal(Cache_Control="max-age=60", Vary=name))
    assert [site1.get(path, X_Api_Key=user).body for user in ("alice", "bob")] == [b"alice", b"bob"]


def test_private_trailers_and_interim_cookies_are_not_stored(site):
    path = site.says(head("103 Early Hints", Set_Cookie="id=alice") +
                     chunked(b"page", trailers=b"X-User: alice\r\nX-Sum: 1\r\n",
                             Cache_Control='max-age=60, private="X-User"'))
    site.get(path)
    hit = site.get(path, TE="trailers")
    assert (hit.cache, hit.field("Set-Cookie")) == ("hit", None)
    assert {name.lower(): value for name, value in hit.trailers.items()} == {"x-sum": "1"}


def test_a_cookie_in_a_trailer_is_not_replayed(site):
    path = site.says(in_turn(chunked(b"page", trailers=b"Set-Cookie: id=alice\r\n"), ok("page")))
    site.get(path, TE="trailers")
    got = site.get(path, TE="trailers")
    assert got.body == b"page" and "alice" not in str(got)


def test_a_stripped_cookie_goes_to_the_leader_only(site):
    answers = collapse(site, site.path("strip"), ok("page", Set_Cookie="id=alice"), BROKEN)
    assert [(got.body, got.field("Set-Cookie")) for got in answers] == [(b"page", "id=alice")] + [(b"page", None)] * 3


# -- slices --------------------------------------------------------------------------------------------

def ranged(n_slices: int, fields_of):
    """A file filled with the first letter of the user's name. `fields_of(user, offset)` gives the headers."""
    def answer(seen, peer):
        user = seen.header("X-Api-Key")
        data = user[:1].encode() * (n_slices * SLICE)
        if not seen.header("Range"):
            peer.sock.sendall(plain(data, ETag='"1"', **fields_of(user, 0)))
            return
        first, last = map(int, re.fullmatch(r"bytes=(\d+)-(\d+)", seen.header("Range")).groups())
        peer.sock.sendall(plain(data[first:last + 1], "206 Partial Content", ETag='"1"',
                                Content_Range=f"bytes {first}-{last}/{len(data)}", **fields_of(user, first)))
    return answer


@pytest.mark.parametrize("fields", [{}, {"Cache_Control": "public"}], ids=["unmarked", "public"])
def test_slices_without_a_lifetime_are_not_shared(site, fields):
    answer = ranged(4, lambda user, offset: fields)
    answers = collapse(site, site.path("sliced"), answer, answer)
    assert [(set(got.body.decode()), len(got.body)) for got in answers] == [({c}, 4 * SLICE) for c in "abcd"]


def test_a_cookie_on_a_later_slice_neither_leaks_nor_breaks_the_response(site1):
    def fields_of(user, offset):
        return {"Cache_Control": "max-age=60"} | ({"Set_Cookie": f"id={user}"} if offset else {})
    path = site1.says(ranged(3, fields_of), "sliced")
    got = site1.get(path, X_Api_Key="alice")
    assert got.whole and got.body == b"a" * (3 * SLICE)
    got = site1.get(path, X_Api_Key="bob", Range=f"bytes={SLICE}-{SLICE + 2}")
    assert (got.body, got.field("Set-Cookie")) == (b"bbb", "id=bob")


# -- objects stored under other settings ---------------------------------------------------------------

@pytest.mark.parametrize("where", ["memory", "disk"])
def test_a_stored_cookie_is_not_replayed_once_explicit_is_removed(tmp_path, where):
    edge = CacheEdge(tmp_path, stores=[{"name": "main", "disk": {"path": str(tmp_path / "disk"), "size": "64MiB"}}])
    try:
        site = Site(edge.start(), "h1", where)
        until(lambda: edge.metric("meridian_cache_disk_on") == 1, "the disk is in use")
        path = site.says(in_turn(ok("page", Set_Cookie="id=alice"), ok("page")), "explicit")
        other = site.says(ok("other"), "explicit", "/other")
        assert [site.get(each).cache for each in (path, other, path)] == ["miss", "miss", "hit"]
        for route in edge.program.config["services"][0]["routes"]:
            route.get("cache", {}).pop("set_cookie", None)
        if where == "memory":
            edge.reload()
        else:
            until(lambda: edge.metric("meridian_cache_disk_records") >= 2, "both are on disk")
            assert edge.program.stop() == 0
            edge.program.write_config()
            edge.start()
            until(lambda: edge.metric("meridian_cache_disk_on") == 1, "the disk is in use")
        with edge.client() as peer:
            peer.sock.sendall(request_bytes(other) + request_bytes(path))
            assert read_response(peer).cache == "hit"
            got = read_response(peer)
        assert (got.body, got.field("Set-Cookie")) == (b"page", None)
    finally:
        edge.stop()
