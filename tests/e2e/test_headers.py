# SPDX-License-Identifier: Apache-2.0
"""Fields that protect who reads responses: sets by name, CORS, cookies, no Server. Over each version of HTTP."""
import pytest

from cache_site import CacheEdge
from cluster import WWW
from origin import plain
from program import run_tool

PROXY = {"pool": "app"}
APP, SHOP, EVIL = "https://app.example.com", "https://a.shop.example", "https://evil.example"
CORS = {"origins": [APP, "https://*.shop.example"], "methods": ["PUT"], "headers": ["X-Trace"], "expose": ["X-Total"],
        "credentials": True}
ROUTES = [
    {"path": {"prefix": "/"}, "proxy": PROXY},
    {"path": {"prefix": "/strict/"}, "proxy": PROXY, "security_headers": "strict",
     "response_headers": {"set": {"X-Frame-Options": "SAMEORIGIN"}, "remove": ["Referrer-Policy"]}},
    {"path": {"prefix": "/bare/"}, "proxy": PROXY, "security_headers": "none",
     "cookies": {"same_site": "strict", "except": ["xsrf"]}},
    {"path": {"prefix": "/api/"}, "proxy": PROXY, "cors": CORS, "guards": ["nobody"]},
    {"path": {"prefix": "/data/"}, "proxy": PROXY, "cors": CORS, "cache": {"store": "main", "valid": {"200": "1h"}}},
    {"path": {"prefix": "/open/"}, "proxy": PROXY, "cors": {"origins": ["*"]}},
]


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    edge = CacheEdge(tmp_path_factory.mktemp("headers"), forwarded={"trusted": ["127.0.0.1/32"]})
    config = edge.program.config
    config["guards"] = [{"name": "nobody", "access": [{"name": "all"}]}]
    config["services"][0] |= {"routes": ROUTES, "security_headers": "basic", "hide_server": True,
                              "cookies": {"secure": True, "http_only": True}}
    edge.program.write_config()
    yield edge.start()
    edge.stop()


@pytest.fixture(params=["h1", "h2", "h3"])
def get(request, edge):
    ask = getattr(edge, f"ask_{request.param}")

    def get(path, method="GET", **fields):
        return ask(path, method, {name.replace("_", "-"): value for name, value in fields.items()}, host=WWW)
    get.scheme = "https" if request.param == "h3" else "http"
    return get


def test_a_set_holds_for_answers_and_errors_alike(edge, get):
    edge.origin.answers |= {"/500": plain("no", "500 Broken"), "/own": plain("own", Referrer_Policy="origin")}
    for path, status in ("/", 200), ("/500", 500), ("/api/a", 403):
        got = get(path)
        assert got.status == status and got.all("X-Content-Type-Options") == ["nosniff"]
        assert got.all("X-Frame-Options") == ["SAMEORIGIN"]
    assert get("/own").all("Referrer-Policy") == ["origin"]


def test_a_route_has_another_set_and_each_field_can_be_changed(get):
    strict, bare = get("/strict/a"), get("/bare/a")
    assert "default-src 'self'" in strict.field("Content-Security-Policy")
    assert strict.all("X-Frame-Options") == ["SAMEORIGIN"] and not strict.all("Referrer-Policy")
    assert not bare.all("X-Frame-Options") and not bare.all("X-Content-Type-Options")


def test_the_server_does_not_show(edge, get):
    edge.origin.answers["/server"] = plain("a", Server="old/1.0", X_Powered_By="older", X_Other="b")
    got = get("/server")
    assert got.field("X-Other") == "b" and not got.all("Server") and not got.all("X-Powered-By")


def test_cookies_have_what_their_origin_forgot(edge, get):
    edge.origin.answers |= {path: plain("a", Set_Cookie="a=1; Path=/; SameSite=Lax") for path in ("/cookie", "/bare/cookie")}
    edge.origin.answers["/bare/xsrf"] = plain("a", Set_Cookie="xsrf=1")
    secure = "; Secure" * (get.scheme == "https")
    assert get("/cookie").all("Set-Cookie") == [f"a=1; Path=/; SameSite=Lax{secure}; HttpOnly"]
    assert get("/cookie", X_Forwarded_Proto="https").all("Set-Cookie") == ["a=1; Path=/; SameSite=Lax; Secure; HttpOnly"]
    assert get("/bare/cookie").all("Set-Cookie") == ["a=1; Path=/; SameSite=Strict"]
    assert get("/bare/xsrf").all("Set-Cookie") == ["xsrf=1"]


def test_a_stored_response_is_right_for_each_who_asks(edge, get):
    edge.origin.answers["/data/a"] = plain("data", Access_Control_Allow_Origin="*", X_Total="7")
    for origin in APP, SHOP, EVIL, APP:
        got = get("/data/a", Origin=origin)
        assert got.body == b"data" and got.all("Vary") == ["Origin"]
        assert got.all("Access-Control-Allow-Origin") == ([] if origin == EVIL else [origin])
        assert got.all("Access-Control-Allow-Credentials") == ([] if origin == EVIL else ["true"])
    assert get("/data/a").all("Vary") == ["Origin"] and get("/data/a").cache == "hit"
    assert [seen.header("X-Forwarded-Proto") for seen in edge.origin.requests("/data/a")].count(get.scheme) == 1
    assert get("/open/a", Origin=EVIL).all("Access-Control-Allow-Origin") == ["*"]


def test_the_edge_answers_who_asks_for_leave(edge, get):
    asked = {"Access_Control_Request_Method": "PUT", "Access_Control_Request_Headers": "x-trace"}
    got = get("/api/b", "OPTIONS", Origin=SHOP, **asked)
    assert got.status == 204 and got.field("Access-Control-Allow-Origin") == SHOP
    assert got.field("Access-Control-Allow-Methods") == "PUT" and got.field("Access-Control-Max-Age") == "600"
    assert got.field("Access-Control-Allow-Headers") == "X-Trace"
    got = get("/api/b", "OPTIONS", Origin=EVIL, **asked)
    assert got.status == 204 and not [name for name, _ in got.fields if name.lower().startswith("access-control")]
    assert not edge.origin.requests("/api/b")
    # Who may not come can read why, from a page that may.
    got = get("/api/b", Origin=APP)
    assert got.status == 403 and got.field("Access-Control-Allow-Origin") == APP
    # Any other OPTIONS is the origin's to answer.
    get("/data/options", "OPTIONS", Origin=APP)
    assert edge.origin.requests("/data/options")


def test_what_opens_too_much_is_an_error(edge):
    config = edge.program.config
    cors = {"origins": ["*", "https://*shop.example"], "credentials": True}
    config["services"][0] |= {"cors": cors, "cookies": {"same_site": "none"}}
    edge.program.write_config()
    said = run_tool("meridian-edge", "--check", edge.program.path, status=78)
    assert 'with "credentials" would let any site read' in said and "is not a valid CORS origin" in said and '"secure: true"' in said
