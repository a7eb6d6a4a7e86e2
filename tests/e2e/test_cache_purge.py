# SPDX-License-Identifier: Apache-2.0
"""Purge: by URL, by prefix, by tag, all; hard and soft; what is stored, on its way, and by whom it may be asked."""
import http.client

import pytest

from cache_origin import Pieces, chunk, head, in_turn, ok, validated
from cache_site import CacheEdge, Site, read_response, request_bytes
from cluster import WWW
from program import run_tool
from wait import until

TOKEN = "purge-token-of-this-test"


class PurgeEdge(CacheEdge):
    def __init__(self, folder):
        super().__init__(folder, workers=2)
        self.socket = folder / "admin.sock"
        token = folder / "token"
        token.write_text(TOKEN + "\n")
        self.program.config["admin"] |= {"socket": str(self.socket), "token_file": str(token)}
        self.program.write_config()

    def purge(self, *what: str, status: int = 0) -> str:
        return run_tool("meridianctl", "purge", *what, "--admin", f"unix:{self.socket}", status=status)

    def call(self, query: str, method: str = "POST", **fields: str) -> int:
        conn = http.client.HTTPConnection(self.program.config["admin"]["listen"], timeout=20)
        conn.request(method, f"/purge?{query}", headers=fields)
        status = conn.getresponse().status
        conn.close()
        return status


@pytest.fixture(scope="module")
def cache_edge(tmp_path_factory):
    edge = PurgeEdge(tmp_path_factory.mktemp("purge"))
    try:
        yield edge.start()
        assert edge.program.stop() == 0, edge.program.log()[-4000:]
    finally:
        edge.stop()


@pytest.fixture(params=["h1", "h2", "h3"])
def site(cache_edge, request):
    return Site(cache_edge, request.param, request.node.originalname)


def stored(site, *paths: str, **fields: str) -> None:
    for path in paths:
        site.get(path, **fields)
        assert site.get(path, **fields).cache == "hit"


def url(path: str) -> str:
    return f"//{WWW}{path}"


def test_a_url_is_gone_with_all_its_variants_and_no_other(cache_edge, site):
    path = site.says(ok(Vary="X-Kind"))
    other = site.says(ok(), more="/other")
    query = site.says(ok(), more="?a=1")
    for kind in ("a", "b"):
        stored(site, path, X_Kind=kind)
    stored(site, other, query)
    cache_edge.purge(url(path))
    assert [site.get(path, X_Kind=kind).cache for kind in ("a", "b")] == ["miss", "miss"]
    assert [site.get(kept).cache for kept in (other, query)] == ["hit", "hit"]


def test_a_url_with_its_scheme_means_that_scheme(cache_edge, site):
    path = site.says(ok())
    stored(site, path)
    cache_edge.purge(f"{'http' if site.scheme == 'https' else 'https'}://{WWW}{path}")
    assert site.get(path).cache == "hit"
    cache_edge.purge(f"{site.scheme}://{WWW}{path}")
    assert site.get(path).cache == "miss"


def test_a_prefix_takes_all_below_and_nothing_beside(cache_edge, site):
    below = [site.says(ok(), more=f"/news/{n}") for n in range(3)]
    beside = site.says(ok(), more="/newspaper")
    stored(site, *below, beside)
    cache_edge.purge("--prefix", url(site.path(more="/news/")))
    assert [site.get(path).cache for path in below] == ["miss"] * 3
    assert site.get(beside).cache == "hit"


@pytest.mark.parametrize("field", ["Surrogate_Key", "Cache_Tag"])
def test_a_tag_takes_whoever_came_with_it(cache_edge, site, field):
    mark = site.name
    between = " " if field == "Surrogate_Key" else ", "
    tagged = [site.says(ok(**{field: between.join(["one", f"tag-{mark}", "two"])}), more=f"/{n}") for n in range(2)]
    longer = site.says(ok(**{field: f"tag-{mark}-longer"}), more="/longer")
    stored(site, *tagged, longer)
    cache_edge.purge("--tag", f"tag-{mark}")
    assert [site.get(path).cache for path in tagged] == ["miss", "miss"]
    assert site.get(longer).cache == "hit"


def test_all_takes_everything(cache_edge, site):
    paths = [site.says(ok(), more=f"/{n}") for n in range(3)]
    stored(site, *paths)
    cache_edge.purge("--all")
    assert [site.get(path).cache for path in paths] == ["miss"] * 3


@pytest.mark.parametrize("what", ["url", "prefix", "tag", "all"])
def test_soft_makes_it_stale_and_its_origin_is_asked_whether_it_holds(cache_edge, site, what):
    path = site.says(validated(ETag='"a"', Surrogate_Key=f"soft-{site.name}"))
    stored(site, path)
    words = {"url": [url(path)], "prefix": ["--prefix", url(path)], "tag": ["--tag", f"soft-{site.name}"],
             "all": ["--all"]}[what]
    cache_edge.purge(*words, "--soft")
    got = site.get(path)
    assert (got.cache, got.body) == ("revalidated", b"fine")
    assert site.get(path).cache == "hit"


def test_what_is_softly_purged_serves_when_its_origin_does_not(cache_edge, site):
    path = site.says(in_turn(ok(ETag='"a"'), ok("broken", "503 Service Unavailable", Cache_Control="no-store")))
    stored(site, path)
    cache_edge.purge(url(path), "--soft")
    got = site.get(path)
    assert (got.status, got.body, got.cache) == (200, b"fine", "stale")


def test_what_is_on_its_way_when_it_is_purged_is_not_stored(cache_edge):
    site = Site(cache_edge, "h1", "on-its-way")
    answer = Pieces(head(Transfer_Encoding="chunked", Cache_Control="max-age=60"), chunk(b"old"), b"0\r\n\r\n")
    path = site.says(answer)
    with cache_edge.client(timeout_s=20) as peer:
        peer.sock.sendall(request_bytes(path))
        answer.let(2)
        until(lambda: answer.n_sent == 2, "the body is on its way")
        cache_edge.purge(url(path))
        site.origin.answers[path] = ok("new")
        answer.let()
        assert read_response(peer).body == b"old", "who asked before the purge gets what it asked for"
    assert site.get(path).body == b"new"


def test_a_purge_of_what_is_not_stored_is_no_error_and_done_twice_is_once(cache_edge, site):
    path = site.says(ok())
    cache_edge.purge(url(path))
    stored(site, path)
    for _ in range(2):
        cache_edge.purge(url(path))
    assert site.get(path).cache == "miss"
    assert site.asked(path) == 2


@pytest.mark.parametrize("what", [[""], ["http://"], ["ftp://host/x"], ["/only-a-path"], ["--prefix", "/"], ["--tag", ""]])
def test_what_names_nothing_is_refused_with_a_word_and_purges_nothing(cache_edge, site, what):
    path = site.says(ok())
    stored(site, path)
    assert "expected" in cache_edge.purge(*what, status=1) or "host" in cache_edge.purge(*what, status=1)
    assert site.get(path).cache == "hit"


def test_over_the_port_it_needs_the_token_and_a_post(cache_edge):
    site = Site(cache_edge, "h1", "token")
    path = site.says(ok())
    stored(site, path)
    assert cache_edge.call("all=1") == 403
    assert cache_edge.call("all=1", Authorization="Bearer wrong-token-of-this-test") == 403
    assert cache_edge.call("all=1", "GET", Authorization=f"Bearer {TOKEN}") == 400, "a GET purges nothing"
    assert site.get(path).cache == "hit"
    assert cache_edge.call("all=1", Authorization=f"Bearer {TOKEN}") == 200
    assert site.get(path).cache == "miss"


def test_the_log_says_what_was_purged(cache_edge):
    def asked_and_logged() -> bool:
        cache_edge.purge("--tag", "seen-in-the-log", "--soft")
        return "cache.purge kind=tag what=seen-in-the-log soft=true" in cache_edge.program.log()

    # Of more than ten a second the log only says how many (core/log/log.h): the tests before may have used them up.
    until(asked_and_logged, "it is logged", pause_s=0.2)


def test_a_trailing_star_purges_the_prefix(cache_edge, site):
    below, beside = site.says(ok(), more="/static/css/a.css"), site.says(ok(), more="/statistics")
    stored(site, below, beside)
    cache_edge.purge(url(site.path(more="/static/*")))
    assert [site.get(path).cache for path in (below, beside)] == ["miss", "hit"]


@pytest.mark.parametrize("query, status", [
    ("tag=a&tag=b", 400), ("tag=a,b", 400), ("all=0", 400), (f"url=//{WWW}/*.css", 400), (f"url=//{WWW}/a+b", 400),
    (f"url=//{WWW}/a?b=1&c=2", 400), (f"url=//{WWW}/a%3Fb=1%26c=2&soft=1", 200),
    (f"url=//{WWW}/a%3Fb=1&unknown=1", 200), (f"url=//{WWW}/a?b=1&at=%40edge", 200)])
def test_the_api_refuses_a_purge_that_it_would_misread(cache_edge, query, status):
    assert cache_edge.call(query, Authorization=f"Bearer {TOKEN}") == status


@pytest.mark.parametrize("options", [[], ["--here"]])
def test_meridianctl_purges_a_url_with_a_query(cache_edge, site, options):
    path = site.says(ok(), more=f"/{len(options)}") + "?b=c&d=e"
    stored(site, path)
    cache_edge.purge(url(path), *options)
    assert site.get(path).cache == "miss"
