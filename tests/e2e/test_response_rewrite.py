# SPDX-License-Identifier: Apache-2.0
"""Rules for Location, Refresh and cookies, and `rewrite.query.replace`, compared with nginx if it is installed."""
import shutil
import socket
import subprocess

import pytest

from cache_site import CacheEdge, read_response, request_bytes
from cluster import WWW
from origin import Peer, plain
from ports import free_port
from wait import until

RULES = {
    "locations": [{"from": "http://app.internal/one/", "to": "/first/"},
                  {"from": "http://app.internal/", "to": "https://$host/app/"},
                  {"from": "http://$host:8080", "to": "https://$host"},
                  {"regex": r"/user/(\d+)", "to": "https://users.example/$1"}],
    "cookie_paths": [{"from": "/one/", "to": "/"}, {"regex": "^/u/([a-z]+)", "to": "/home/$1"}, {"from": "/flag", "to": "/; Secure"}],
    "cookie_domains": [{"from": "app.internal", "to": "$host"}, {"from": ".dot.internal", "to": ".dot.example"},
                       {"regex": r"([a-z]+)\.corp$", "to": "$1.example"}],
}
DIRECTIVES = {"locations": "proxy_redirect", "cookie_paths": "proxy_cookie_path", "cookie_domains": "proxy_cookie_domain"}
# The header, the origin's value and the client's. None: unchanged.
CASES = [
    ("Location", "http://app.internal/one/a?b#c", "/first/a?b#c"),
    ("Location", "http://app.internal/two", f"https://{WWW}/app/two"),
    ("Location", f"http://{WWW}:8080/a", f"https://{WWW}/a"),
    ("Location", "http://other/user/7/more", "https://users.example/7"),
    ("Location", "http://APP.internal/two", None),
    ("Location", "http://other/USER/7", None),
    ("Location", "relative", None),
    ("Refresh", "5; URL=http://app.internal/one/a", "5; URL=/first/a"),
    ("Refresh", "0;url=/user/7/a", "0;url=https://users.example/7"),
    ("Refresh", "5", None),
    ("Content-Location", "http://app.internal/two", None),
    ("Set-Cookie", "a=b; path=/one/two; HttpOnly", "a=b; path=/two; HttpOnly"),
    ("Set-Cookie", "a=b; Path=/u/bob/x", "a=b; Path=/home/bob"),
    ("Set-Cookie", "a=b; Path=/flag", "a=b; Path=/; Secure"),
    ("Set-Cookie", "a=b; Path=/ONE/", None),
    ("Set-Cookie", "path=/one/", None),
    ("Set-Cookie", "a=b; Domain=APP.internal; Path=/one/", f"a=b; Domain={WWW}; Path=/"),
    ("Set-Cookie", "a=b; Domain=.app.internal", f"a=b; Domain=.{WWW}"),
    ("Set-Cookie", "a=b; Domain=dot.internal", "a=b; Domain=dot.example"),
    ("Set-Cookie", "a=b; Domain=.x.shop.CORP", "a=b; Domain=shop.example"),
    ("Set-Cookie", "a=b; Domain=sub.app.internal", None),
]
QUERIES = [("/drop/a?b=c", "/drop/a"), ("/first/a?b=c", "/first/a?x=1&b=c"), ("/first/a", "/first/a?x=1")]


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    edge = CacheEdge(tmp_path_factory.mktemp("response-rewrite"))
    cache = {"store": "main", "valid": {"any": "1h"}, "set_cookie": "explicit"}
    routes = {
        "/": {"rewrite": RULES},
        "/cached/": {"rewrite": RULES, "cache": cache},
        "/shared/": {"rewrite": {"locations": [{"from": "/", "to": "/$header_x_site/"}]}, "cache": cache},
        "/both/": {"rewrite": RULES | {"redirects": True}},
        "/cookies/": {"rewrite": {"cookie_paths": RULES["cookie_paths"]}},
        "/drop/": {"rewrite": {"query": {"replace": ""}}},
        "/first/": {"rewrite": {"query": {"replace": "x=1&$query"}}},
        "/keyed/": {"rewrite": {"query": {"replace": "lang=$cookie_lang"}}, "cache": cache},
    }
    edge.program.config["services"][0]["routes"] = [{"path": {"prefix": path}, "proxy": {"pool": "app"}} | keys for path, keys in routes.items()]
    edge.program.write_config()
    for i, (name, value, _) in enumerate(CASES):
        for prefix in ("", "/cached"):
            edge.origin.answers[f"{prefix}/{i}"] = plain("", "302 Found", Cache_Control="public, max-age=600", **{name: value})
    yield edge.start()
    edge.stop()


@pytest.fixture(scope="module")
def nginx(edge, tmp_path_factory):
    """A function that requests a path from nginx, which has the same rules and the same origin."""
    program = shutil.which("nginx") or shutil.which("/usr/sbin/nginx")
    if not program:
        pytest.skip("nginx is not installed")
    directory, port = tmp_path_factory.mktemp("nginx"), free_port()
    rules = "".join(f'{DIRECTIVES[key]} "{rule.get("from") or "~" + rule["regex"]}" "{rule["to"]}";\n' for key in RULES for rule in RULES[key])
    temp_paths = "".join(f"{kind}_temp_path {directory};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    proxy = f"proxy_pass http://{edge.origin.address};"
    (directory / "nginx.conf").write_text(f"""daemon off; master_process off; pid nginx.pid; events {{}}
        http {{ access_log off; absolute_redirect off; {temp_paths} server {{ listen 127.0.0.1:{port};
            location / {{ {proxy} {rules} }}
            location /drop/ {{ rewrite (.*) $1? break; {proxy} }}
            location /first/ {{ rewrite (.*) $1?x=1 break; {proxy} }} }} }}""")

    def get(path):
        with socket.create_connection(("127.0.0.1", port), timeout=20) as sock:
            sock.sendall(request_bytes(path))
            return read_response(Peer(sock))

    def is_listening():
        with socket.socket() as sock:
            return sock.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen([program, "-p", directory, "-c", "nginx.conf", "-e", "stderr"]) as process:
        try:
            until(is_listening, "nginx listens")
            yield get
        finally:
            process.terminate()


def assert_cases(get, prefix=""):
    assert [get(f"{prefix}/{i}").all(name) for i, (name, _, _) in enumerate(CASES)] == [[after or before] for _, before, after in CASES]


def assert_queries(edge, get):
    for target, expected in QUERIES:
        assert get(target).status == 200
        assert edge.origin.seen[-1].line.split()[1] == expected


@pytest.mark.parametrize("version", ["h1", "h2", "h3"])
def test_rules_rewrite_the_headers(edge, version):
    assert_cases(getattr(edge, f"ask_{version}"))


def test_the_query_is_replaced(edge):
    assert_queries(edge, edge.ask_h1)


def test_nginx_does_the_same(edge, nginx):
    assert_cases(nginx)
    assert_queries(edge, nginx)


def test_cached_responses_are_rewritten_once(edge):
    for _ in range(3):
        assert_cases(edge.ask_h1, "/cached")
    assert all(len(edge.origin.requests(f"/cached/{i}")) == 1 for i in range(len(CASES)))


def test_a_cached_response_gets_the_variables_of_each_request(edge):
    edge.origin.answers["/shared/a"] = plain("", "301 Moved", Location="/b")
    assert [edge.ask_h1("/shared/a", fields={"X-Site": site}).field("Location") for site in "xy"] == ["/x/b", "/y/b"]
    assert len(edge.origin.requests("/shared/a")) == 1


@pytest.mark.parametrize("path, is_automatic", [("/a", False), ("/both/a", True), ("/cookies/a", True)])
def test_locations_turn_the_automatic_rewriting_off(edge, path, is_automatic):
    edge.origin.answers[path] = plain("", "302 Found", Location=f"http://{edge.origin.address}/b")
    assert edge.ask_h1(path).field("Location") == f"http://{WWW if is_automatic else edge.origin.address}/b"


def test_variables_of_a_replaced_query_join_the_cache_key(edge):
    for lang in ("de", "fr", "de"):
        edge.ask_h1("/keyed/a", fields={"Cookie": f"lang={lang}"})
    assert [seen.line.split()[1] for seen in edge.origin.requests("/keyed/a")] == ["/keyed/a?lang=de", "/keyed/a?lang=fr"]
