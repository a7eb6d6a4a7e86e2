# SPDX-License-Identifier: Apache-2.0
"""The HTTP method PURGE, as MediaWiki and WordPress plugins send it."""
import contextlib
import gzip
import http.client
import random

import pytest

from cache_origin import ok
from cache_site import CacheEdge, Site, read_response, request_bytes
from cluster import WWW
from h2_wire import H2
from ports import free_port
from share_site import Sharing
from stall import stalled
from test_cache_slices import File
from wait import until

ALLOW = {"allow": ["127.0.0.0/8"]}
OUTSIDER = "203.0.113.9"
SECURE = "secure.meridian.example"


@pytest.fixture(scope="module")
def cache_edge(tmp_path_factory):
    edge = CacheEdge(tmp_path_factory.mktemp("purge"), workers=2, purge=ALLOW, forwarded={"trusted": ["127.0.0.0/8"]})
    config = edge.program.config
    config["process"]["core_dumps"] = True  # allows ptrace
    config["guards"] = [{"name": "closed", "access": [{"name": "visitor", "action": "allow", "clients": [OUTSIDER]},
                                                      {"name": "rest", "action": "deny"}]}]
    config["services"].append({"name": "secure", "hosts": [SECURE], "https_only": True, "routes": [
        {"path": {"prefix": "/"}, "match": {"methods": ["GET"]}, "guards": ["closed"], "proxy": {"pool": "app"},
         "cache": {"store": "main"}}]})
    edge.proxied = f"{edge.at.rsplit(':', 1)[0]}:{free_port()}"
    config["listeners"].append({"name": "proxied", "address": edge.proxied, "proxy_protocol": {"trusted": ["127.0.0.0/8"]}})
    edge.program.write_config()
    try:
        yield edge.start()
        assert edge.program.stop() == 0, edge.program.log()[-4000:]
    finally:
        edge.stop()


@pytest.fixture
def h1(cache_edge, request):
    return Site(cache_edge, "h1", request.node.originalname)


def stored(site, path: str, **fields: str) -> str:
    site.get(path, **fields)
    assert site.get(path, **fields).cache == "hit"
    return path


def test_every_variant_of_the_url_is_purged(site):
    path, other = site.says(ok(Vary="Accept-Language"), "cookies"), stored(site, site.says(ok(), "cookies", "x"))
    variants = [{"Accept_Language": "de"}, {"Cookie": "lang=fr"}, {"X_Forwarded_Proto": "https"}, {"X_Forwarded_Proto": "http"}]
    for fields in variants:
        stored(site, path, **fields)
    got = site.get(path, "PURGE")
    assert (got.status, got.body) == (200, f"purged //{WWW}{path}\n".encode())
    assert [site.get(path, **fields).cache for fields in variants] == ["miss"] * len(variants)
    assert site.get(other).cache == "hit"
    assert all(seen.line.startswith("GET ") for seen in site.requests(path))
    assert f"//{WWW}{path}" in site.edge.program.log()


def test_an_unlisted_client_is_refused(site):
    path = stored(site, site.says(ok()))
    assert site.get(path, "PURGE", X_Forwarded_For=OUTSIDER).status == 405
    assert site.get(path, "PURGE", X_Forwarded_For=f"127.0.0.1, {OUTSIDER}").status == 405
    assert site.get(path).cache == "hit" and site.asked(path) == 1


def test_the_proxy_protocol_names_the_client(h1):
    path = stored(h1, h1.says(ok()))
    for client, status, cache in ((OUTSIDER, 405, "hit"), ("127.0.0.9", 200, "miss")):
        with h1.edge.client(20, h1.edge.proxied) as peer:
            peer.sock.sendall(f"PROXY TCP4 {client} 127.0.0.1 4000 80\r\n".encode() + request_bytes(path, "PURGE"))
            assert (read_response(peer).status, h1.get(path).cache) == (status, cache)


def test_slices_and_compressed_copies_are_purged(h1):
    old, new = (random.Random(seed).randbytes(200_000) for seed in (1, 2))
    sliced = stored(h1, h1.says(File(old), "sliced"))
    text = stored(h1, h1.says(ok("old " * 2000, Content_Type="text/plain"), "compress"))
    until(lambda: h1.get(text, Accept_Encoding="gzip").field("Content-Length"), "the compressed copy is stored")
    h1.says(File(new, '"v2"'), "sliced")
    h1.says(ok("new " * 2000, Content_Type="text/plain"), "compress")
    assert h1.get(sliced, "PURGE").status == h1.get(text, "PURGE").status == 200
    assert h1.get(sliced, Range="bytes=150000-").body == new[150000:]
    assert gzip.decompress(h1.get(text, Accept_Encoding="gzip").body) == b"new " * 2000


def test_a_tracing_header_is_not_a_cache_tag(h1):
    path = stored(h1, h1.says(ok()))
    assert h1.get(path, "PURGE", x_datadog_tags="_dd.p.dm=-0").status == 200
    assert h1.get(path).cache == "miss"


def test_a_client_need_not_wait_for_the_response(h1):
    path = stored(h1, h1.says(ok()))
    with h1.client() as peer:
        peer.sock.sendall(request_bytes(path, "PURGE"))
    until(lambda: h1.get(path).cache == "miss", "it is purged")


def test_redirects_methods_and_guards_do_not_apply(h1):
    visitor = {"host": SECURE, "X_Forwarded_Proto": "https", "X_Forwarded_For": OUTSIDER}
    path = stored(h1, h1.says(ok()), **visitor)
    assert h1.get(path, "PURGE", host=SECURE).status == 200
    assert h1.get(path, **visitor).cache == "miss"


def test_the_port_of_a_listener_stands_for_the_site(h1):
    ports, path = h1.edge.cluster.ports, h1.says(ok())
    hosts = [WWW, f"{WWW}:{ports.https}", f"{WWW}:{ports.http}"]
    for host in hosts:
        stored(h1, path, host=host)
    assert h1.get(path, "PURGE", host=hosts[-1]).status == 200
    assert [h1.get(path, host=host).cache for host in hosts] == ["miss"] * 3


@pytest.mark.parametrize("ending", ["", "*"])
def test_a_url_without_a_port_covers_the_listeners(h1, ending):
    ports, path = h1.edge.cluster.ports, h1.says(ok())
    hosts = [f"{WWW}:{ports.https}", f"{WWW}:{ports.http}", f"{WWW}:81"]
    for host in hosts:
        stored(h1, path, host=host)
    h1.edge.cluster.ctl(EU, "purge", f"//{WWW}{path}{ending}")
    assert [h1.get(path, host=host).cache for host in hosts] == ["miss", "miss", "hit"]


def test_the_case_of_an_escape_does_not_matter(h1):
    spellings = [stored(h1, h1.says(ok(), more=more) + query)
                 for more in ("/caf%C3%A9", "/caf%c3%a9") for query in ("?%2F", "?%2f")]
    assert h1.get(spellings[0].replace("%C3", "%c3"), "PURGE").status == 200
    assert [h1.get(path).cache for path in spellings] == ["miss"] * 4


def test_an_unknown_header_does_not_lose_the_purge_of_the_url(h1):
    path = stored(h1, h1.says(ok()))
    assert h1.get(path, "PURGE", X_Purge_Key="secret").status == 400
    assert h1.get(path).cache == "miss"


def test_mediawiki_pipelines_its_purges(h1):
    secure = {"X_Forwarded_Proto": "https"}
    titles = ["/A*_(search)", "/*", "/C%2B%2B", "/Main"]
    paths = [stored(h1, h1.says(ok(), more=title) + "?action=history" * ("%" in title), **secure) for title in titles]
    other = stored(h1, h1.says(ok(), more="/Other"), **secure)
    fields = "Connection: Keep-Alive\r\nProxy-Connection: Keep-Alive\r\nUser-Agent: MediaWiki/1.39.3 CdnCacheUpdate\r\n\r\n"
    lines = [f"PURGE {paths[0]} HTTP/1.1\r\nHost: {WWW}", f"PURGE http://{WWW}{paths[1]} HTTP/1.1\r\nHost: {WWW}",
             f"PURGE https://{WWW}{paths[2]} HTTP/1.1\r\nHost: {WWW}", f"PURGE https://{WWW}{paths[3]} HTTP/1.0"] * 50
    with h1.client() as peer:
        peer.sock.sendall("".join(f"{line}\r\n{fields}" for line in lines).encode())
        assert {read_response(peer).status for _ in lines} == {200}
    assert [h1.get(path, **secure).cache for path in (*paths, other)] == ["miss"] * 4 + ["hit"]


@pytest.mark.parametrize("ending, fields", [("/.*", {"X_Purge_Method": "regex"}), ("/.*", {}), ("/*", {})])
def test_a_final_wildcard_purges_a_prefix(h1, ending, fields):
    inside, outside = (stored(h1, h1.says(ok(), more=more) + "?c") for more in ("/a/b", "x"))
    assert h1.get(h1.path(more=ending), "PURGE", **fields).status == 200
    assert (h1.get(inside).cache, h1.get(outside).cache) == ("miss", "hit")


def test_wordpress_flushes_one_host(h1):
    visitor = {"host": SECURE, "X_Forwarded_Proto": "https", "X_Forwarded_For": OUTSIDER}
    path = stored(h1, stored(h1, h1.says(ok())), **visitor)
    assert h1.get("/.*", "PURGE", X_Purge_Method="regex").status == 200
    assert (h1.get(path).cache, h1.get(path, **visitor).cache) == ("miss", "hit")


@pytest.mark.parametrize("path, fields, cause", [
    ("/a/.*/b", {"X_Purge_Method": "regex"}, "pattern"),
    ("/(a|b)/.*", {"X_Purge_Method": "regex"}, "pattern"),
    ("/a", {"X_Purge_Method": "regex"}, "pattern"),
    ("/", {"X_Purge_Method": "page"}, "X-Purge-Method"),
    ("/", {"X_Purge_Method": "tags", "X_Cache_Tags_Pattern": "p-1|p-2"}, "tags"),
    ("/", {"X_Magento_Tags_Pattern": ".*"}, "tags"),
    ("/", {"xkey": "a"}, "tags"),
    ("/", {"X_Pool": "default"}, "X-Pool"),
    ("/", {"key": "content-17"}, "ignored key"),
    ("/", {"body": b'{"tags": ["a"]}'}, "body"),
    ("/", {"CF_Cache_Tag": "a"}, "tags"),
    ("/a?.*", {}, "pattern"),
    ("/p[0-9]+", {}, "pattern"),
    ("/(a)?", {}, "pattern"),
    ("/a/.*/b", {}, "pattern"),
    ("/" + "a" * 4096, {}, "too long"),
    ("/", {"host": "unknown.example"}, "no service"),
], ids=range(17))
def test_an_unsupported_purge_is_refused(h1, path, fields, cause):
    got = h1.get(path, "PURGE", **fields)
    assert got.status == 400 and cause in got.body.decode()


def test_the_headers_of_a_proxy_select_nothing(h1):
    assert h1.get("/", "PURGE", CF_Ray="1", CF_Region="Leinster", Cf_Access_Jwt_Assertion="a.b.c").status == 200


def test_a_burst_succeeds_and_clients_may_leave(h1):
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(H2(h1.edge.at)) for _ in range(8)]
        streams = [(h2, h2.ask(f"/plain/{n}", "PURGE")) for h2 in connections for n in range(90)]
        assert {h2.result(stream).status for h2, stream in streams} == {200}
        for h2, stream in streams[::4]:
            h2.ask(f"/plain/{stream}", "PURGE")
    assert h1.get("/plain/last", "PURGE").status == 200


def test_a_stalled_control_thread_bounds_the_queue_and_the_wait(h1):
    path = stored(h1, h1.says(ok()))
    with stalled(h1.edge.program), contextlib.ExitStack() as stack:
        connections = [stack.enter_context(H2(h1.edge.at)) for _ in range(42)]
        streams = [(h2, h2.ask("/uncached", "PURGE")) for h2 in connections for _ in range(100)]
        assert h1.get(path).cache == "hit"
        results = [h2.result(stream) for h2, stream in streams]
    assert all(result.status == 503 and result.head["retry-after"] for result in results)
    assert {result.body for result in results} == {b"too many purges are waiting\n", b"the purge was not confirmed in time\n"}
    until(lambda: h1.get(path, "PURGE").status == 200, "the queue has emptied", 60)


def test_a_reload_turns_it_off_and_on(h1):
    edge, path = h1.edge, h1.says(ok())
    del edge.program.config["purge"]
    edge.reload()
    try:
        until(lambda: h1.get(path, "PURGE").body == b"fine", "PURGE reaches the origin")
        assert h1.ask_http1(request_bytes(f"https://{WWW}{path}", "PURGE", {"Connection": "close"})).endswith(b"fine")
        seen = h1.requests(path)[-1]
        assert (seen.line, seen.header("X-Forwarded-Proto")) == (f"PURGE {path} HTTP/1.1", "http")
        assert edge.metric("meridian_config_restart_needed") == 0
        edge.program.config["purge"] = ALLOW | {"retention": "2h", "strict": "10s"}
        edge.reload()
        until(lambda: edge.metric("meridian_config_restart_needed") == 2, "the other keys need a restart")
    finally:
        edge.program.config["purge"] = ALLOW
        edge.reload()
    until(lambda: h1.get(path, "PURGE").body.startswith(b"purged"), "PURGE is accepted again")


EU, US = "eu-west-1", "us-east-1"


def purge(site, edge: str, path: str, source: str = "127.0.0.1") -> int:
    with contextlib.closing(http.client.HTTPConnection(site.http(edge), timeout=30, source_address=(source, 0))) as conn:
        conn.request("PURGE", path, headers={"Host": WWW})
        return conn.getresponse().status


def test_a_purge_reaches_the_whole_cluster(tmp_path):
    site = Sharing(tmp_path, {"eu-west": 1, "us-east": 1}, cache={"shield": "us-east"}, disk="64MiB")

    def outdated() -> str:
        path = site.publish("old")
        assert site.get(EU, path).body == site.get(US, path).body == b"old"
        return site.publish("new", path)

    def purges(edge: str) -> None:
        path = outdated()
        assert purge(site, edge, path) == 200
        until(lambda: site.get(US, path).body == site.get(EU, path).body == b"new", "both edges have purged")

    site.edges[EU].config["purge"] = {"allow": ["127.0.0.1/32"]}
    site.edges[US].config["purge"] = {"allow": ["127.0.0.1/32", f"{site.address[EU]}/32"]}
    try:
        site.start().shares()
        path = outdated()
        assert purge(site, EU, path) == 200
        assert site.get(EU, path).body == b"new"
        purges(US)

        path = outdated()
        site.ctl(EU, "drain", "edge")
        site.knows(EU, "us-east")
        assert purge(site, EU, path) == 200
        until(lambda: site.get(US, path).body == b"new", "a drained edge purges")

        del site.edges[EU].config["purge"]  # it forwards PURGE, like any other request
        site.reload(EU)
        # A worker that still has the previous configuration answers 405 itself.
        until(lambda: purge(site, EU, path) == 200 and site.counted(US, "taken"), "PURGE is forwarded")
        until(lambda: purge(site, EU, path, source="127.0.0.2") == 405, "the client's address counts")
    finally:
        site.stop()
