# SPDX-License-Identifier: Apache-2.0
"""What a service and its routes change in requests and responses, and where they send clients: fields, Host, paths and
parameters, redirects, answers with variables, one of several pools. Over HTTP/1.1 and HTTP/2, with and without a cache
between."""
import re

import pytest

from cache_site import CacheEdge
from cluster import WWW
from origin import Origin, plain

PROXY = {"pool": "app"}
CACHE = {"store": "main", "valid": {"200": "1h"}}

ROUTES = [
    {"path": {"prefix": "/"}, "proxy": PROXY},
    {"path": {"prefix": "/own/"}, "proxy": PROXY,
     "request_headers": {"set": {"X-Who": "$client_address", "X-Path": "$path", "Accept-Encoding": ""},
                         "append": {"X-List": "b"}, "add": {"X-More": "$header_x_more"}, "remove": ["X-Secret", "X-Debug-*"]},
     "response_headers": {"set": {"X-Frame-Options": "SAMEORIGIN", "X-Cache": "$cache_status", "X-Was": "$status"},
                          "remove": ["Via"], "add": {"Set-Cookie": "seen=1"}}},
    {"path": {"prefix": "/host/"}, "proxy": PROXY, "request_headers": {"set": {"Host": "$cookie_tenant"}}},
    {"path": {"prefix": "/fine/"}, "proxy": PROXY,
     "response_headers": {"set": {"X-Fine": "yes"}, "on_errors": False}},
    {"path": {"prefix": "/stored/"}, "proxy": PROXY, "cache": CACHE,
     "request_headers": {"set": {"X-Lang": "$cookie_lang"}, "remove": ["Cookie"]},
     "response_headers": {"set": {"X-Cache": "$cache_status"}}},
    {"path": {"exact": "/hello"}, "respond": {"body": '{"you": "$header_user_agent"}\n', "content_type": "application/json"}},
    {"path": {"exact": "/old"}, "redirect": {"location": "/new?from=$query_q", "status": "301"}},
    {"path": {"regex": "^/u/([^/]+)(/.*)$"}, "redirect": {"location": "https://$capture_1.example$capture_2"}},
    {"path": {"regex": "^/up(/.*)$"}, "redirect": {"location": "$capture_1"}},
    {"path": {"prefix": "/moved/"}, "redirect": {"host": "new.example", "status": "308"}},
    {"path": {"prefix": "/safe/"}, "match": {"scheme": "http"}, "redirect": {"scheme": "https", "host": "$host:8443"}},
    {"path": {"prefix": "/strip/"}, "proxy": PROXY, "rewrite": {"prefix": "/"}},
    {"path": {"regex": "^/item/([^/]+)(?:/(?<part>.*))?$"}, "proxy": PROXY,
     "rewrite": {"path": "/shop/$capture_part", "query": {"set": {"id": "$capture_1"}, "remove": ["utm_*"]}}},
    {"path": {"prefix": "/was/"}, "redirect": {}, "rewrite": {"prefix": "/is/"}},
    {"path": {"prefix": "/kept/"}, "proxy": PROXY, "cache": CACHE | {"key": {"query_except": ["utm_*"]}},
     "rewrite": {"prefix": "/$cookie_lang/", "query": {"set": {"v": "2"}}}},
    {"path": {"prefix": "/both/"}, "proxy": {"split": {"app": 7, "next": 3}, "split_by": "$header_x_user"}},
    {"path": {"prefix": "/group/"}, "proxy": {"split": {"app": 1, "next": 1}, "split_cookie": "group"}, "cache": CACHE},
    {"path": {"prefix": "/beta/"}, "match": {"headers": [{"name": "X-Beta"}]}, "proxy": {"pool": "next"}, "cache": CACHE},
    {"path": {"prefix": "/beta/"}, "proxy": PROXY, "cache": CACHE},
]


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    edge = CacheEdge(tmp_path_factory.mktemp("alter"), forwarded={"trusted": ["127.0.0.1/32"]})
    config = edge.program.config
    config["services"][0] |= {
        "routes": ROUTES,
        "request_headers": {"set": {"X-Service": "$service"}},
        "response_headers": {"set": {"X-Frame-Options": "DENY", "X-Content-Type-Options": "nosniff"}}}
    config["services"].append({"name": "secure", "hosts": ["secure.example"], "https_only": True,
                               "routes": [{"path": {"prefix": "/"}, "respond": {"body": "secret\n"}}]})
    edge.next = Origin("next")
    config["pools"].append({"name": "next", "origins": [{"address": edge.next.address}]})
    edge.program.write_config()
    yield edge.start()
    edge.stop()
    edge.next.stop()


@pytest.fixture(params=["h1", "h2", "h3"])
def get(request, edge):
    ask = getattr(edge, f"ask_{request.param}")

    def get(path, method="GET", host=WWW, **fields):
        return ask(path, method, {name.replace("_", "-"): value for name, value in fields.items()}, host=host)
    get.scheme = "https" if request.param == "h3" else "http"
    return get


def last(edge, path):
    return edge.origin.requests(path)[-1]


def test_an_origin_gets_what_was_set_and_not_what_was_removed(edge, get):
    get("/own/a", X_Who="mallory", X_List="a", X_Secret="s", X_Debug_Level="9", X_More="m", Accept_Encoding="gzip")
    seen = last(edge, "/own/a")
    assert seen.all("X-Who") == ["127.0.0.1"] and seen.header("X-Path") == "/own/a"
    assert seen.header("X-List") == "a, b" and seen.all("X-More") == ["m", "m"] and seen.header("X-Service") == "web"
    assert not seen.all("X-Secret") and not seen.all("X-Debug-Level") and not seen.all("Accept-Encoding")


def test_a_client_gets_the_routes_words_after_the_services(edge, get):
    edge.origin.answers["/own/b"] = plain("b", X_Frame_Options="ALLOWALL", Set_Cookie="a=b")
    got = get("/own/b")
    assert got.all("X-Frame-Options") == ["SAMEORIGIN"] and got.all("X-Content-Type-Options") == ["nosniff"]
    assert got.all("X-Was") == ["200"] and not got.all("Via")
    assert edge.ask_h1("/own/b").all("Set-Cookie") == ["a=b", "seen=1"]


@pytest.mark.parametrize("path, host, status", [("/hello", WWW, 200), ("/moved/a", WWW, 308), ("/304", WWW, 304),
                                                ("/503", WWW, 503), ("/host/a", WWW, 400)])
def test_every_response_of_the_service_has_its_fields(edge, get, path, host, status):
    edge.origin.answers |= {"/304": b"HTTP/1.1 304 Not Modified\r\n\r\n", "/503": plain("no", "503 Busy")}
    got = get(path, host=host, Cookie="tenant=a/b")
    assert got.status == status and got.all("X-Frame-Options") == ["DENY"]


def test_errors_are_left_out_on_request(edge, get):
    edge.origin.answers["/fine/404"] = plain("none", "404 Not Found")
    assert get("/fine/200").field("X-Fine") == "yes" and get("/fine/404").field("X-Fine") is None


def test_host_is_what_the_route_says(edge, get):
    get("/host/b", Cookie="tenant=acme.internal:81")
    assert last(edge, "/host/b").all("Host") == ["acme.internal:81"]
    get("/host/c")
    assert last(edge, "/host/c").all("Host") == [WWW]


def test_what_a_field_takes_from_a_cookie_tells_stored_responses_apart(edge, get, request):
    path = f"/stored/{request.node.callspec.params['get']}"
    edge.origin.answers[path] = lambda seen, peer: peer.sock.sendall(plain(seen.header("X-Lang") or "none"))
    said = [get(path, Cookie=f"lang={lang}; id={number}") for number, lang in enumerate(["de", "fr", "de"])]
    assert [got.body for got in said] == [b"de", b"fr", b"de"]
    assert [got.field("X-Cache") for got in said] == ["miss", "miss", "hit"]
    assert get(path).body == b"none" and len(edge.origin.requests(path)) == 3
    assert not last(edge, path).all("Cookie")


def test_variables_in_an_answer_are_escaped_for_its_type(get):
    assert get("/hello", User_Agent='a"b\\').body == b'{"you": "a\\"b\\\\"}\n'


@pytest.mark.parametrize("path, status, location", [
    ("/old?q=a%20b&r=1", 301, "/new?from=a%20b"),
    ("/u/ann/x", 302, "https://ann.example/x"),
    ("/up//evil.example/x", 302, "/evil.example/x"),
    ("/up/\\evil.example", 302, "/%5Cevil.example"),
    ("/moved/a?b=c", 308, "{}://new.example/moved/a?b=c"),
])
def test_clients_are_sent_elsewhere(get, path, status, location):
    got = get(path)
    assert (got.status, got.all("Location"), got.body) == (status, [location.format(get.scheme)], b"")


def test_a_redirect_for_http_leaves_https_alone(get):
    got = get("/safe/a?b=c")
    assert (got.status, got.all("Location")) == (
        (302, [f"https://{WWW}:8443/safe/a?b=c"]) if get.scheme == "http" else (200, []))


def test_a_service_for_https_alone_sends_clients_there(get):
    got = get("/a?b", host="secure.example")
    if get.scheme == "https":
        assert got.body == b"secret\n"
        return
    assert (got.status, got.field("Location")) == (308, "https://secure.example/a?b")
    assert get("/a", host="secure.example", X_Forwarded_Proto="https").body == b"secret\n"
    assert get("/.well-known/acme-challenge/xY-0_", host="secure.example").status == 200
    for way_out in ("../../a", "%2e%2e/%2e%2e/a", "..%2f..%2fa", "..;/..;/a"):
        assert get(f"/.well-known/acme-challenge/{way_out}", host="secure.example").status == 308


@pytest.mark.parametrize("path, target", [
    ("/strip/a%20b?c=%2F&&d", "/a%20b?c=%2F&&d"),
    ("/strip//evil.example/", "/evil.example/"),
    ("/item/7/left?a=1&utm_id=2&id=3", "/shop/left?a=1&id=7"),
    ("/item/a&b=c", "/shop/?id=a%26b=c"),
])
def test_an_origin_is_asked_for_what_the_route_says(edge, get, path, target):
    assert get(path).status == 200
    assert edge.origin.seen[-1].line == f"GET {target} HTTP/1.1"


def test_a_rewritten_path_does_not_climb(edge):
    before = len(edge.origin.seen)
    assert edge.ask_h1("/item/1/..;/x").status == 400 and len(edge.origin.seen) == before


@pytest.mark.parametrize("path, received", [
    ("/strip/a/%2e%2e/b", "/b"), ("/strip/../secret", "/strip/../secret"), ("/strip/..%2Fsecret", "/strip/..%2Fsecret")])
def test_a_path_is_rewritten_only_if_it_stays_below_the_prefix(edge, path, received):
    assert edge.ask_h1(path).body.endswith(f" path={received}\n".encode())


def test_a_redirect_takes_the_rewritten_path(get):
    assert get("/was/a?b").field("Location") == f"{get.scheme}://{WWW}/is/a?b"


def test_what_a_path_takes_from_a_cookie_tells_stored_responses_apart(edge, get, request):
    path = f"/kept/{request.node.callspec.params['get']}"
    said = [get(f"{path}?a=1&utm_x={number}", Cookie=f"lang={lang}").body.decode()
            for number, lang in enumerate(["de", "fr", "de", "fr"])]
    assert [re.search("path=(/..)/", text)[1] for text in said] == ["/de", "/fr", "/de", "/fr"]
    asked = [seen.line.split()[1] for seen in edge.origin.seen if seen.line.split("?")[0].endswith(path[5:])]
    assert asked == [f"/{lang}{path[5:]}?a=1&v=2" for lang in ("de", "fr")]


def test_an_origin_sends_clients_to_what_they_know_it_by(edge, get):
    edge.origin.answers |= {
        "/turn": plain("", "302 Found", Location="/login"), "/away": plain("", "302 Found", Location="http://a.example/b"),
        "/host/turn": plain("", "302 Found", Location="http://acme.internal/host/x")}
    assert get("/strip/turn").all("Location") == ["/strip/login"]
    assert get("/strip/away").all("Location") == ["http://a.example/b"]
    assert get("/host/turn", Cookie="tenant=acme.internal").all("Location") == [f"{get.scheme}://{WWW}/host/x"]


def pool_of(got):
    return "next" if b"origin=next" in got.body else "app"


def test_users_are_split_by_weight_and_stay(edge, get):
    pools = [pool_of(get(f"/both/{user}", X_User=str(user))) for user in range(200)]
    assert 30 <= pools.count("next") <= 90
    assert pools == [pool_of(get("/both/again", X_User=str(user))) for user in range(200)]
    # Without a name the address decides: one client, one pool.
    assert len({pool_of(get(f"/both/{number}")) for number in range(20)}) == 1


def test_a_cookie_remembers_the_pool_and_a_cache_knows_it(get, request):
    path = f"/group/{request.node.callspec.params['get']}"
    new = get(path)
    secure = "; Secure" * (get.scheme == "https")
    point = re.fullmatch(rf"group=(\d{{6}}); Path=/; Max-Age=2592000; SameSite=Lax{secure}; HttpOnly", new.field("Set-Cookie"))[1]
    assert pool_of(new) == ("app" if int(point) < 500000 else "next")
    for point, pool in [("000000", "app"), ("999999", "next"), ("499999", "app"), ("500000", "next")]:
        got = get(path, Cookie=f"group={point}")
        assert pool_of(got) == pool and not got.all("Set-Cookie")
    assert get(path, Cookie="group=x").all("Set-Cookie")


def test_routes_that_one_url_may_take_do_not_share_what_is_stored(get, request):
    path = f"/beta/{request.node.callspec.params['get']}"
    assert [pool_of(get(path)), pool_of(get(path, X_Beta="1")), pool_of(get(path))] == ["app", "next", "app"]
