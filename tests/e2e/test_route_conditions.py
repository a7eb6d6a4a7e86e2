# SPDX-License-Identifier: Apache-2.0
"""`route_order: file`, and conditions on variables and excluded clients in routes and access rules."""
import pytest

from bound_site import Site, check, proxies, says, service
from origin import plain

DENY = {"name": "deny", "access": [{"name": "all"}]}


def when(name: str, **test) -> dict:
    return {"variables": [{"name": name, **test}]}


def cached(word: str, **keys) -> dict:
    return proxies("/cached", cache={"store": "main"}, request_headers={"set": {"X-Route": word}}, **keys)


@pytest.fixture(scope="module")
def site(transport, tmp_path_factory):
    with Site(tmp_path_factory.mktemp("conditions"), [
        service("file", ["file"], says("post", "/a", match={"methods": ["POST"]}), says("short", "/a/b"),
                says("regex $capture_1", {"regex": "^/a/(.)"}), says("long", "/a/long"), says("umlaut", "/über"),
                says("exact", {"exact": "/e"}), says("late", {"regex": "(?i)^/%c3|^/e"}), proxies("/app/"),
                says("slow", {"regex": "^/o/(a+)+$"}),
                proxies("/o/admin", guards=["deny"]), proxies("/o"), route_order="file"),
        service("regex", ["regex"], proxies({"regex": "^/admin"}, guards=["deny"]), proxies()),
        service("variables", ["*"], says("host", match=when("$host", value="a.test")),
                says("bad", "/m", match=when("$map_bad")), says("good", "/m"),
                says("flag", "/f", match=when("$query_f")), says("no flag", "/f", match=when("$query_f", **{"not": True})),
                says("$capture_word", "/r", match=when("$method:$header_x_word", regex="^GET:(?<word>[a-z]+)$")),
                says("rest", "/c", match={"clients": ["127.0.0.0/8"], "except_clients": ["127.0.0.8/30"]}),
                says("outside", "/x", match={"except_clients": ["127.0.0.1"]}),
                cached("beta", match=when("$cookie_beta")), cached("far", match={"except_clients": ["127.0.0.1"]}),
                cached("plain"), says("guarded", "/g", guards=["rules"]), says("other")),
    ], transport=transport, stores=[{"name": "main", "memory": "16MiB"}],
        maps=[{"name": "bad", "from": "$header_user_agent", "regex": {"bot": "1"}, "default": "0"}],
        guards=[DENY, {"name": "rules", "access": [
            {"name": "writes", "methods": ["put", "DELETE"]}, {"name": "bots", **when("$map_bad")},
            {"name": "paths", **when("$normalized_path", prefix="/g/secret")}]}]) as site:
        yield site


@pytest.mark.parametrize("path, word", [
    ("/a/bc", "short"), ("/a/long", "regex l"), ("/e", "exact"), ("/ex", "late"), ("/%C3%BCber", "umlaut"),
    ("/%c3%bcber", "umlaut"), ("/%C3%A4", "late"), ("/a", 404)])
def test_the_first_route_in_the_file_wins(site, path, word):
    assert site.get(path, host="file") == word
    assert site.get("/a/bc", host="file", method="POST") == "post"


def test_a_route_at_the_step_limit_is_not_skipped(site):
    assert [site.get("/o/aaa", host="file"), site.get("/o/" + "a" * 40 + "b", host="file")] == ["slow", 400]


def test_file_order_adds_no_slash(site):
    assert site.get("/app", host="file") == 404


@pytest.mark.parametrize("host, prefix", [("file", "/o"), ("regex", "")])
def test_another_spelling_does_not_evade_a_guard(site, host, prefix):
    assert [site.get(prefix + path, host=host) for path in ("/admin", "/%61dmin", "/x/../admin")] == [403] * 3


def test_variables_select_a_route(site):
    assert [site.get(host=host) for host in ("A.test:80", "b.test")] == ["host", "other"]
    assert [site.get("/m", User_Agent=agent) for agent in ("a bot", "curl")] == ["bad", "good"]
    assert [site.get("/f" + query) for query in ("?f=1", "?f=00", "?f=0", "?f=", "")] == 2 * ["flag"] + 3 * ["no flag"]
    assert [site.get("/r", X_Word=word) for word in ("hello", "1")] == ["hello", "other"]


def test_excluded_clients(site):
    assert [site.get("/c", source=source) for source in ("127.0.0.1", "127.0.0.9")] == ["rest", "other"]
    assert [site.get("/x", source=source) for source in ("127.0.0.1", "127.0.0.9")] == ["other", "outside"]


def test_the_cache_key_follows_the_conditions(site):
    site.origin.answers["/cached"] = lambda seen, peer: peer.sock.sendall(
        plain(seen.header("X-Route"), Cache_Control="max-age=600"))
    for _ in range(2):
        assert [site.get("/cached", **more) for more in ({"Cookie": "beta=1"}, {"source": "127.0.0.9"}, {})] == \
            ["beta", "far", "plain"]
    assert len(site.origin.requests("/cached")) == 3
    site.get("/cached", method="DELETE", Cookie="beta=1")
    assert site.get("/cached", Cookie="beta=1") == "beta" and len(site.origin.requests("/cached")) == 5


def test_access_rules_take_methods_and_variables(site):
    assert [site.get("/g", method=method) for method in ("GET", "PUT", "DELETE")] == ["guarded", 403, 403]
    assert site.get("/g", User_Agent="bot") == 403
    assert [site.get(path) for path in ("/g/%73ecret", "/g//secret/%zz", "/g/../g/secret")] == [403, 400, 403]


@pytest.mark.parametrize("routes, words", [
    ([says("a", "/a"), says("b", "/a/b")], "takes precedence"),
    ([says("a", {"regex": r"\.php$"}), says("b", {"exact": "/a.php"})], "takes precedence"),
    ([says("a"), says("b", {"regex": "b"}, match=when("$query_b"))], "takes precedence"),
    ([says("a", {"prefix": "/a", "before_regex": True})], "no effect with `route_order: file`"),
    ([says("a", match={"clients": ["10.1.0.0/16"], "except_clients": ["10.0.0.0/8"]})], "contradict"),
    ([says("a", "/a/b"), says("b", "/a"), says("c", {"regex": ".*"})], ""),
    ([says("a", match=when("$query_a")), says("b", match=when("$query_a", value="0")), says("c")], ""),
    ([says("a", match={"except_clients": ["10.0.0.0/8"]}), says("b")], "")])
def test_check_warns_of_unreachable_routes(tmp_path, routes, words):
    status, said = check(tmp_path, [service("a", ["*"], *routes, route_order="file")])
    assert status == 0 and words in said and bool(words) == bool(said), said


@pytest.mark.parametrize("name, words", [
    *[(name, f"{name} has no value yet") for name in (
        "$status", "$user", "$claim_a",  "$pool", "$response_header_a", "$duration_ms")],
    ("$map_outer", "$user in the map inner has no value yet"), ("host", "has no variable"),
    ("$map_none", 'there is no map "none"'), ("$uri", "use $normalized_path")])
def test_check_refuses_a_variable_without_a_value(tmp_path, name, words):
    maps = [{"name": "inner", "from": "$host", "regex": {"(a)": "$1$user"}}, {"name": "outer", "from": "$map_inner"}]
    status, said = check(tmp_path, [service("a", ["*"], says("a", match=when(name)))], maps=maps)
    assert status == 78 and words in said, said


@pytest.mark.parametrize("rule, on_listener, words", [
    (when("$user"), False, "no value yet when access rules"), ({"methods": ["GET|PUT"]}, False, "not a valid method"),
    (when("$host"), True, "need an HTTP request"), ({"methods": ["PUT"]}, True, "need an HTTP request")])
def test_check_of_access_rules(tmp_path, rule, on_listener, words):
    status, said = check(tmp_path, [service("a", ["*"], guards=["g"])],
                         guards=[{"name": "g", "access": [{"name": "r", **rule}]}],
                         listeners=[{"name": "a", "address": "127.0.0.1:8080", "guards": ["g"] * on_listener}])
    assert status == 78 and words in said, said
