# SPDX-License-Identifier: Apache-2.0
"""Forward auth with a sign-in page: the redirect, the subrequest's headers and path, and the service's cookies."""
from urllib.parse import parse_qs, urlsplit

import pytest

from cache_site import CacheEdge
from cluster import WWW
from origin import Origin, plain

COOKIES = ["session=; Max-Age=0", "session=new; Path=/", "session_1=more; Path=/"]
PORTAL = "https://auth.example/?rd=https%3A%2F%2Fwww%2Fa&rm=GET"
GUARDS = {
    "proxy": {"sign_in": "/oauth2/start?rd=$url_encoded"},
    "portal": {"sign_in": "$claim_location", "claims": {"location": "Location"},
               "request_headers": [{"set": {"Host": "auth.internal", "X-Original-URL": "https://$authority$target"}},
                                   {"remove": ["X-Forwarded-Uri"]}]},
    "echo": {"sign_in": "$header_x_next"},
    "trial": {"sign_in": "/login", "claims": {"role": "X-Role"}, "dry_run": True},
    "path": {"path": "/verify$header_x_path?url=$url_encoded"},
    "literal": {"path": "/verify?$metadata"},
    "claim": {"claims": {"cookie": "Set-Cookie"}},
}


def verify(seen, peer):
    status = {"good": "202 Accepted", "banned": "403 Forbidden"}.get(seen.header("Cookie"), "401 Unauthorized")
    headers = {} if seen.header("Cookie") == "basic" else {"Location": PORTAL}
    head = plain("", status, WWW_Authenticate="Basic", X_Role="admin", **headers)[:-2]
    peer.sock.sendall(head + "".join(f"Set-Cookie: {cookie}\r\n" for cookie in COOKIES).encode() + b"\r\n")


@pytest.fixture(scope="module")
def edge(transport, tmp_path_factory):
    edge = CacheEdge(tmp_path_factory.mktemp("sign-in"), forwarded={"trusted": ["127.0.0.1/32"]})
    edge.login = Origin("login")
    edge.login.answers["/verify"] = verify
    config = edge.program.config
    config["access_log"]["template"] = "$path $status $reason $url_encoded"
    config["pools"].append({"name": "login", "origins": [edge.login.address]})
    config["guards"] = [{"name": name, "forward_auth": {"pool": "login", "path": "/verify"} | keys} for name, keys in GUARDS.items()]
    config["services"][0]["routes"] = [{"path": {"exact": "/"}, "proxy": {"pool": "app"}}] + [
        {"path": {"prefix": f"/{name}/"}, "proxy": {"pool": "app"}, "guards": [name], "cache": {"store": "main", "valid": {"any": "1h"}},
         "rewrite": {"cookie_paths": [{"from": "/", "to": "/app/"}]},
         "request_headers": {"set": {"X-Role": "$claim_role"}},
         "response_headers": {"set": {"Cache-Control": "max-age=600", "CDN-Cache-Control": "max-age=600"},
                              "add": {"Set-Cookie": "$claim_cookie"}}}
        for name in GUARDS]
    edge.program.write_config()
    yield edge.over(transport).start()
    edge.stop()
    edge.login.stop()


@pytest.mark.parametrize("version", ["h1", "h2"])
def test_a_401_redirects_with_the_return_url(edge, transport, version):
    target = "/proxy/a%20b%0d%0aX:y?c=d+e&rd=f%26"
    got = getattr(edge, "ask_h3" if transport == "h3" else f"ask_{version}")(target)
    location = urlsplit(got.field("Location"))
    assert got.status == 302 and not got.all("WWW-Authenticate")
    assert location.path == "/oauth2/start" and parse_qs(location.query) == {"rd": [f"{edge.scheme}://{WWW}{target}"]}


def test_the_return_url_has_the_scheme_of_a_trusted_proxy(edge):
    assert "rd=https%3A" in edge.ask_h1("/proxy/a", fields={"X-Forwarded-Proto": "https"}).field("Location")


def test_the_logged_url_is_redacted(edge):
    edge.ask_h1("/proxy/logged?token=hunter2")
    line = edge.log_line("/proxy/logged ")
    assert f"302 guard-asked {edge.scheme}%3A" in line and "hunter2" not in line


def test_the_redirect_is_never_cached(edge):
    got = edge.ask_h1("/proxy/page")
    assert got.all("Cache-Control") == ["no-store"] and not got.all("CDN-Cache-Control")
    got = edge.ask_h1("/proxy/page", fields={"Cookie": "good"})
    assert got.status == 200 and got.all("Cache-Control") == ["max-age=600"]
    assert edge.ask_h1("/proxy/page").status == 302


@pytest.mark.parametrize("cookie, status", [("good", 200), ("expired", 302), ("banned", 403)])
def test_the_cookies_of_the_service_arrive_unchanged_and_in_order(edge, cookie, status):
    got = edge.ask_h1("/proxy/cookies", fields={"Cookie": cookie})
    assert got.status == status and got.all("Set-Cookie") == COOKIES


def test_a_claim_can_hold_a_cookie(edge):
    assert edge.ask_h1("/claim/a", fields={"Cookie": "good"}).all("Set-Cookie") == COOKIES + COOKIES[:1]


def test_the_service_supplies_the_url(edge):
    got = edge.ask_h1("/portal/a?b", fields={"X-Original-URL": "https://public.example/"})
    assert got.status == 302 and got.all("Location") == [PORTAL]
    seen = edge.login.requests("/verify")[-1]
    assert seen.all("X-Original-URL") == [f"https://{WWW}/portal/a?b"]
    assert seen.all("Host") == ["auth.internal"] and not seen.all("X-Forwarded-Uri")


def test_an_empty_url_keeps_the_401(edge):
    got = edge.ask_h1("/portal/a", fields={"Cookie": "basic"})
    assert got.status == 401 and got.all("WWW-Authenticate") == ["Basic"]


@pytest.mark.parametrize("value, location", [("//other.example", "/other.example"), ("/\\a\tb c", "/%5Ca%09b%20c")])
def test_variables_are_encoded(edge, value, location):
    assert edge.ask_h1("/echo/a", fields={"X-Next": value}).all("Location") == [location]


def test_a_dry_run_takes_no_claims_from_a_401(edge):
    got = edge.ask_h1("/trial/a")
    assert got.status == 200 and not got.all("Location") and not edge.origin.requests("/trial/a")[0].all("X-Role")


def test_the_path_takes_variables(edge):
    assert edge.ask_h1("/path/a?b").status == 401
    assert edge.login.seen[-1].line == f"GET /verify?url={edge.scheme}%3A%2F%2F{WWW}%2Fpath%2Fa%3Fb HTTP/1.1"
    for dots in ("/../health", "/%2e%2e/health"):
        assert edge.ask_h1("/path/a", fields={"X-Path": dots}).status == 400


def test_a_literal_dollar_sign_is_kept(edge):
    assert edge.ask_h1("/literal/a").status == 401
    assert edge.login.seen[-1].line == "GET /verify?$metadata HTTP/1.1"
