# SPDX-License-Identifier: Apache-2.0
"""What clients and origins see when a response goes through the edge that owns its key."""
import gzip
import inspect
import os
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

import test_cache_poison
import test_cache_sharing
from cache_origin import Pieces, chunked, in_turn, ok, play, validated
from cache_site import Got, Site, read_head, read_response, request_bytes
from cluster import WWW
from origin import plain
from probe_proof import probe_headers
from rescue_site import EU, US
from shield_site import FILLS, ShieldedEdge, add_shield
from wait import until

SLICE = 64 << 10
DATA = os.urandom(3 * SLICE + 100)
ROUTES = {
    "filters": {"compress": ["gzip"], "guards": ["once"], "rewrite": {"prefix": "/inner/filters/"},
                "request_headers": {"add": {"X-In": "1"}}, "response_headers": {"add": {"X-Out": "$node"}}},
    "own": {"proxy": "own"},
    "sticky": {"proxy": "sticky"},
    "regional": {"request_headers": {"set": {"X-Region": "$region"}}},
    "split": {"proxy": {"split": {"app": 1, "own": 0}}},
    "brief": {"cache": {"store": "main", "valid": {"200": "3s"}}},
    "disk": {"cache": {"store": "disk"}},
    "loop": {},
    "login": {"guards": ["login"], "request_headers": {"set": {"X-User": "$user"}}},
}

# The tests of isolation and poisoning run once more.
shown = test_cache_poison.shown
globals().update({name: test for module in (test_cache_poison, test_cache_sharing) for name, test in vars(module).items()
                  if name.startswith("test_") and {"site", "site1"} & set(inspect.signature(test).parameters)})
del globals()["test_a_probe_without_a_proof_gets_fresh_responses_but_no_stale_ones"]  # only a standalone edge takes it for one


@pytest.fixture(scope="module")
def cache_edge(tmp_path_factory):
    edge = ShieldedEdge(tmp_path_factory.mktemp("shield"))
    config = edge.program.config
    config["access_log"]["template"] = "$path $cache_status $cache_peer"
    config["stores"].append({"name": "disk", "memory": "1MiB", "disk": {"path": "disk", "size": "128MiB"}})
    config["guards"] = [{"name": "once", "limits": [{"name": "once", "key": "$path", "rate": "1/m", "burst": 0}]},
                        {"name": "login", "forward_auth": {"pool": "app", "path": "/verify", "user": "X-User"}}]
    config["pools"] += [{"name": "own", "origins": [edge.origin.address]},
                        {"name": "sticky", "origins": [edge.origin.address], "sticky": {"cookie": "at"}}]
    config["services"][0]["routes"] += [{"path": {"prefix": f"/{name}/"}, "proxy": "app", "cache": {"store": "main"}} | route
                                        for name, route in ROUTES.items()]
    add_shield(edge.cluster)
    shield, edge.remote = edge.cluster.edges[US], edge.cluster.origins["us-east-origin-1"]
    routes = {route["path"].get("prefix"): route for route in shield.config["services"][0]["routes"]}
    shield.config["pools"][1]["origins"] = [edge.remote.address]
    routes["/split/"]["proxy"]["split"] = {"app": 0, "own": 1}
    routes["/loop/"]["cache"]["shield"] = "eu-west"
    shield.write_config()
    try:
        yield edge.start()
    finally:
        edge.stop()


@pytest.fixture
def site(cache_edge, request):
    return Site(cache_edge, "h1", request.node.originalname)


@pytest.fixture
def site1(site):
    return site


def at_owner(site: Site, path: str, **headers: str) -> Got:
    with site.edge.client(at=site.edge.cluster.http(US)) as peer:
        peer.sock.sendall(request_bytes(path, fields=headers))
        return read_response(peer)


def ranged(data: bytes, etag: str = '"1"'):
    def answer(seen, peer):
        first, last = map(int, re.findall(r"\d+", seen.header("Range")))
        last = min(last, len(data) - 1)
        play(ok(data[first:last + 1], "206 Partial Content", ETag=etag, Content_Range=f"bytes {first}-{last}/{len(data)}"),
             seen, peer)
    return answer


def test_a_peer_hit_equals_the_owners_hit_and_is_reported(site):
    path = site.says(ok(X_oDD_Case="1", Meridian_Cache="the origin's", Surrogate_Key="a b", Age="20"))
    counters = [(EU, "meridian_edge_cache_peer_hits_total"), (EU, FILLS + '{result="hit"}'),
                (US, 'meridian_edge_cache_peer_requests_total{result="hit"}'), (US, "meridian_edge_cache_hits_total")]
    before = [site.edge.cluster.metric(*counter) for counter in counters]
    responses = [at_owner(site, path), site.get(path, Meridian_Cache="the client's"), site.get(path)]
    assert [got.field("Cache-Status") for got in responses[1:]] == ["meridian; hit, meridian; fwd=miss; stored", "meridian; hit"]
    assert len({tuple(field for field in got.fields if field[0] not in ("Age", "Cache-Status", "Date", "Connection"))
                for got in responses}) == 1
    assert all(20 <= got.age < 40 for got in responses) and site.asked(path) == 1
    assert site.edge.log_line(path) == f"{path} peer {US}"
    until(lambda: f"{path} hit {EU}" in (site.edge.cluster.edges[US].folder / "access.log").read_text(), "the owner logs it")
    assert [site.edge.cluster.metric(*counter) - n for counter, n in zip(counters, before)] == [1, 1, 1, 0]


@pytest.mark.parametrize("control", ["max-age=60", "private"])
def test_filters_and_guards_apply_once(site, control):
    path = site.path("filters")
    site.origin.answers["/inner" + path] = ok("text" * 500, Cache_Control=control, Content_Type="text/plain")
    got = site.get(path, Accept_Encoding="gzip")
    assert gzip.decompress(got.body) == b"text" * 500 and got.field("Cache-Status").count("meridian") == 2
    assert (got.field("X-Out"), got.field("Via")) == (EU, "1.1 meridian")
    seen, = site.requests("/inner" + path)
    assert [seen.all(name) for name in ("X-In", "Via", "X-Forwarded-For")] == [["1"], ["1.1 meridian"], ["127.0.0.1"]]
    assert not any(name.lower().startswith("meridian") for name, _ in seen.headers)
    assert [at_owner(site, path).status for _ in range(2)] == [200, 429]


def test_each_user_is_authenticated_once_and_has_a_separate_object(site):
    site.origin.answers["/verify"] = lambda seen, peer: play(
        plain("", X_User=seen.header("Cookie")) if seen.header("Cookie") else plain("", "401 Unauthorized"), seen, peer)
    path = site.says(lambda seen, peer: play(ok(seen.header("X-User")), seen, peer), "login")
    at_owner(site, path, Cookie="ann")
    responses = [site.get(path, Cookie=user, X_User="ann") for user in ("bob", "ann")] + [at_owner(site, path, Cookie="bob")]
    assert [(got.cache, got.body) for got in responses] == [("miss", b"bob"), ("peer", b"ann"), ("hit", b"bob")]
    assert site.get(path).status == 401 and site.asked("/verify") == 5


def test_a_forged_header_does_not_make_a_private_response_a_hit(site):
    path = site.says(ok(Cache_Control="private", meridian_cache="A" * 88))  # a valid encoding of a hit
    got = site.get(path, meridian_cache="AQ" + "A" * 22, Cookie="a=b")  # and of only-if-cached
    assert got.field("Cache-Status") == "meridian; fwd=miss, meridian; fwd=miss"
    assert [seen.header("Cookie") for seen in site.requests(path)] == ["a=b"]


def test_an_error_page_is_not_stored_as_the_response(site):
    path = site.says(ok("theirs", "410 Gone"))
    assert [site.get(path).body for _ in range(2)] == [b"ours\n"] * 2 and site.asked(path) == 1


@pytest.mark.parametrize("control", ["max-age=60", "no-store"])
def test_a_redirect_does_not_reveal_the_shields_origin(site, control):
    path, remote = site.path("own"), site.edge.remote
    remote.answers[path] = ok("", "301 Moved", Location=f"http://{remote.address}/next", Cache_Control=control)
    assert site.get(path).field("Location") == f"http://{WWW}/next"


@pytest.mark.parametrize("route, headers", [
    ("plain", {"Authorization": "Bearer x"}), ("plain", {"Cache_Control": "no-cache"}),
    ("bypass", {"X_Refresh": "1"}), ("nostore", {"X_Secret": "1"}), ("sticky", {"Cookie": "at=0123456789abcdef"})])
def test_requests_that_go_directly(site, route, headers):
    before = site.edge.metric(FILLS)
    assert site.get(site.says(ok(), route), **headers).status == 200
    assert site.edge.metric(FILLS) == before
    site.get(site.says(ok(), route, "-other"))
    assert site.edge.metric(FILLS) == before + 1


def test_a_probe_goes_directly_but_a_client_with_its_header_does_not(site):
    path, before = site.says(ok()), site.edge.metric(FILLS)
    assert site.get(path, **probe_headers(site.edge.cluster, path)).status == 200
    assert site.edge.metric(FILLS) == before
    site.get(site.says(ok(), "plain", "-other"), Meridian_Probe="1")
    assert site.edge.metric(FILLS) == before + 1


def test_a_private_response_is_fetched_once_and_the_next_request_goes_directly(site):
    path, before = site.says(in_turn(*(plain(name, Cache_Control="private") for name in "abc"))), site.edge.metric(FILLS)
    assert [site.get(path).body, site.get(path).body, at_owner(site, path).body] == [b"a", b"b", b"c"]
    assert site.edge.metric(FILLS) == before + 1


def test_a_url_that_the_owner_knows_as_private_is_no_declined_fill(site):
    """`meridianctl status` reports declined fills as a difference in configuration."""
    path, declined = site.says(in_turn(*(plain(name, Cache_Control="private") for name in "ab"))), FILLS + '{result="declined"}'
    before = site.edge.metric(FILLS), site.edge.metric(declined)
    assert [at_owner(site, path).body, site.get(path).body] == [b"a", b"b"]
    assert (site.edge.metric(FILLS), site.edge.metric(declined)) == (before[0] + 1, before[1])


def test_a_sticky_session_begins_in_the_clients_region(site):
    got = site.get(site.says(ok(Cache_Control="private"), "sticky"))
    assert len(got.all("Set-Cookie")) == 1 and got.field("Cache-Status") == "meridian; fwd=miss"


def test_a_probe_does_not_join_a_fill_from_a_peer(site):
    path = site.says(ok("local"), "own")
    held = site.edge.remote.answers[path] = Pieces(ok("remote"))
    with ThreadPoolExecutor() as pool:
        client = pool.submit(site.get, path)
        until(lambda: site.edge.remote.requests(path), "the shield fetches it")
        assert site.get(path, **probe_headers(site.edge.cluster, path)).body == b"local"
        held.let()
        assert client.result().body == b"remote"


def test_edges_that_take_each_other_for_the_owner_do_not_deadlock(site):
    until(lambda: "," in at_owner(site, f"/loop/{os.urandom(4).hex()}").field("Cache-Status"), "the shield asks back")
    for n in range(30):
        request = request_bytes(site.says(ok(), "loop", f"-{n}"))
        with site.edge.client(10) as one, site.edge.client(10, site.edge.cluster.http(US)) as other:
            one.sock.sendall(request)
            other.sock.sendall(request)
            assert read_response(one).body == read_response(other).body == b"fine"


def test_another_key_or_variant_at_the_owner_is_not_used(site):
    assert site.get(site.says(ok("app"), "split")).body == b"app" and not site.edge.remote.requests(site.path("split"))
    path = site.says(lambda seen, peer: play(ok(seen.header("X-Region"), Vary="X-Region"), seen, peer), "regional")
    assert (at_owner(site, path).body, site.get(path).body) == (b"us-east", b"eu-west")


@pytest.mark.parametrize("answer", [ok("", "500 Error"), plain("busy", "503 Busy"), b"nonsense\r\n\r\n"])
def test_a_failure_in_the_shield_region_falls_back_to_the_local_origins(site, answer):
    path = site.says(ok(), "own")
    site.edge.remote.answers[path] = answer
    assert site.get(path).body == b"fine" and site.edge.remote.requests(path)


def test_a_copy_expires_with_the_original(site):
    path = site.says(in_turn(plain("old"), plain("new")), "brief")
    until(lambda: at_owner(site, path).age >= 1, "the object ages")
    site.get(path)
    until(lambda: at_owner(site, path).body == b"new", "it expires at the owner")
    assert site.get(path).body == b"new"


def test_a_stale_copy_is_revalidated_by_the_owner(site):
    path = site.says(validated(news={"Cache_Control": "max-age=600", "Content_Language": "en"}, ETag='"1"', Age="100"))
    assert [site.get(path).cache, at_owner(site, path).cache] == ["miss", "revalidated"]
    got = site.get(path)
    assert got.field("Cache-Status") == "meridian; hit, meridian; fwd=stale; fwd-status=304"
    assert (got.body, got.field("Content-Language"), site.get(path).cache, site.asked(path)) == (b"fine", "en", "hit", 2)


def test_a_stale_response_stays_stale_until_one_refresh_reaches_both_edges(site):
    refresh = Pieces(ok("new"))
    path = site.says(in_turn(ok("old", Age="61"), refresh), "swr")
    at_owner(site, path)
    assert [(got.cache, got.body) for got in (site.get(path), site.get(path))] == [("stale", b"old")] * 2
    before = site.edge.metric(FILLS)
    refresh.let()
    until(lambda: site.edge.metric(FILLS) > before, "the background fill has waited for a fresh response")
    until(lambda: site.get(path).body == b"new", "it is stored")
    assert site.asked(path) == 2


def test_the_owner_counts_min_uses_for_all_edges(site):
    path = site.says(ok(), "uses")
    assert [site.get(path).cache, at_owner(site, path).cache, at_owner(site, path).cache, site.get(path).cache] == [
        "bypass", "bypass", "miss", "peer"]


def test_a_copy_has_trailers_that_its_first_client_did_not_accept(site):
    path = site.says(chunked(b"body", trailers=b"x-sum: 1\r\n"))
    at_owner(site, path)
    assert site.get(path).cache == "peer" and site.get(path, TE="trailers").trailers == {"x-sum": "1"}


@pytest.mark.parametrize("route", ["plain", "disk"])
def test_a_large_object_and_its_ranges(site, route):
    for name in (EU, US):
        until(lambda: site.edge.cluster.metric(name, "meridian_cache_disk_on"), "the disk is in use")
    path = site.says(ok(DATA * 16, ETag='"1"'), route)
    at_owner(site, path)
    part = site.get(path, Range="bytes=10-19")
    assert (part.cache, part.body) == ("peer", DATA[10:20])
    assert site.get(path).body == DATA * 16 and site.asked(path) == 1


def test_each_slice_is_fetched_once(site):
    path = site.says(ranged(DATA), "sliced")
    assert at_owner(site, path, Range=f"bytes={SLICE}-{SLICE}").status == 206
    assert site.get(path).body == at_owner(site, path).body == DATA and site.asked(path) == 4


def test_the_owners_slice_of_an_old_version_is_replaced(site):
    path = site.says(ranged(DATA), "sliced")
    at_owner(site, path, Range=f"bytes={SLICE}-{SLICE}")
    site.says(ranged(DATA[::-1], '"2"'), "sliced")
    site.get(path, Range="bytes=0-0", Cache_Control="no-cache")
    assert site.get(path).body == DATA[::-1]


def test_a_sliced_response_outlasts_its_owner(site):
    start = Pieces(ok(DATA[:SLICE], "206 Partial Content", ETag='"1"', Content_Range=f"bytes 0-{SLICE - 1}/{len(DATA)}")[:-9], b"")
    path = site.says(in_turn(start, ranged(DATA)), "sliced")
    start.let(1)
    with site.client() as peer:
        peer.sock.sendall(request_bytes(path))
        assert read_head(peer).field("Cache-Status").count("meridian") == 2
        site.edge.cluster.edges[US].kill()  # so this test comes last
        assert peer.exactly(len(DATA)) == DATA
    start.let()
