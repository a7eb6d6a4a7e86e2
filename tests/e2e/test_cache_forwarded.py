# SPDX-License-Identifier: Apache-2.0
"""The cache behind a trusted load balancer that terminates TLS."""
import pytest

from cache_origin import ok
from cache_site import CacheEdge, Site
from cluster import WWW

HTTPS = {"X-Forwarded-Proto": "https"}


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    edge = CacheEdge(tmp_path_factory.mktemp("forwarded"), forwarded={"trusted": ["127.0.0.0/8"], "client_from": "any"})
    edge.program.config["services"][0] |= {"hsts": {}, "response_headers": {"set": {"X-Scheme": "$scheme"}}}
    edge.program.config["services"][0]["request_headers"] = {
        "remove": ["X-Url-Scheme", "X-Forwarded-Server"], "set": {"X-Script-Name": "/"}, "append": {"X-Forwarded-Path": "/a"}}
    edge.program.write_config()
    try:
        yield edge.start()
    finally:
        edge.stop()


@pytest.fixture
def page(edge, request):
    """Shows the request that fetched it."""
    site = Site(edge, "h1", request.node.originalname)
    return site.says(lambda seen, peer: peer.sock.sendall(ok(seen.raw_head)))


@pytest.mark.parametrize("fields", [HTTPS, {"X-Forwarded-Proto": "https, https"},
                                    {"Forwarded": "for=192.0.2.1;proto=https", "X-Forwarded-For": "192.0.2.1"}])
def test_the_forwarded_scheme_is_cached_and_purged_separately(edge, page, fields):
    plain, secure = edge.ask_h1(page), edge.ask_h1(page, fields=fields)
    assert (plain.field("X-Scheme"), plain.field("Strict-Transport-Security")) == ("http", None)
    assert (secure.field("X-Scheme"), secure.cache) == ("https", "miss") and secure.field("Strict-Transport-Security")
    assert edge.ask_h1(page, fields=fields).cache == "hit"
    edge.cluster.ctl("eu-west-1", "purge", f"https://{WWW}{page}")
    assert (edge.ask_h1(page, fields=fields).cache, edge.ask_h1(page).cache) == ("miss", "hit")


@pytest.mark.parametrize("name, value", [
    ("X-Forwarded-Host", "other.example"), ("X-Forwarded-Host", f"{WWW}:4711"), ("X-Forwarded-Port", "4711"),
    ("X-Forwarded-Prefix", "/other"), ("X-Forwarded-Proto", "HTTPS"), ("X-Forwarded-Ssl", "off"),
    ("X-Forwarded-Scheme", "other"), ("X-Scheme", "other"), ("X-Forwarded-Path", "/other"),
    ("x-forwarded-proto", "https"),  # a second line
    ("Forwarded", "host=other.example"), ("Forwarded", 'for="x host=other.example"')])
def test_a_header_that_overrides_the_url_changes_only_its_own_page(edge, page, name, value):
    assert value.encode() in edge.ask_h1(page, fields=HTTPS | {name: value}).body
    assert edge.ask_h1(page, fields=HTTPS).cache == "miss"
    assert edge.ask_h1(page, fields=HTTPS | {name: value}).cache == "hit"


def test_an_appended_header_keys_each_of_its_lines(edge, page):
    assert b"/two" in edge.ask_h1(page, fields={"X-Forwarded-Path": "/one", "x-forwarded-path": "/two"}).body
    for line in "/one", "/two":
        assert edge.ask_h1(page, fields={"X-Forwarded-Path": line}).cache == "miss"


def test_addresses_and_usual_values_share_one_page(edge, page):
    edge.ask_h1(page, fields=HTTPS)
    usual = {"X-Forwarded-Host": WWW, "X-Forwarded-Port": "443", "X-Forwarded-For": "192.0.2.1",
             "Forwarded": "for=192.0.2.1;by=192.0.2.2"}
    assert edge.ask_h1(page, fields=HTTPS | usual).cache == "hit"
    assert edge.ask_h3(page).cache == "hit"


@pytest.mark.parametrize("name", ["X-Url-Scheme", "X-Forwarded-Server", "X-Script-Name"])
def test_a_removed_or_replaced_header_does_not_split_the_cache(edge, page, name):
    assert b"other" not in edge.ask_h1(page, fields={name: "other"}).body
    assert edge.ask_h1(page).cache == "hit"


def test_an_unsafe_request_with_a_forwarding_header_invalidates_the_plain_url(edge, page):
    edge.ask_h1(page)
    edge.ask_h1(page, "POST", {"X-Scheme": "other"})
    assert edge.ask_h1(page).cache == "miss"


def test_an_unsafe_request_invalidates_the_forwarded_url(edge, page):
    edge.ask_h1(page, fields=HTTPS)
    edge.ask_h1(page, "POST", HTTPS)
    assert edge.ask_h1(page, fields=HTTPS).cache == "miss"


@pytest.mark.parametrize("fields", [{"X-Forwarded-Proto": "https, http"}, HTTPS | {"x-forwarded-proto": "http"},
                                    {"Forwarded": "proto=https", "forwarded": "for=192.0.2.1;proto=http"}])
def test_a_client_cannot_prepend_its_scheme(edge, page, fields):
    assert edge.ask_h1(page, fields=fields).field("X-Scheme") == "http"
