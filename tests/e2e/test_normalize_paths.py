# SPDX-License-Identifier: Apache-2.0
"""`normalize_paths` and `$normalized_path`. Where nginx is installed, it must give the same results."""
import shutil
import socket
import subprocess

import pytest

from bound_site import Site, check, fetch, proxies, says, service
from origin import plain
from ports import free_port
from wait import until

NGINX = shutil.which("nginx", path="/usr/sbin:/usr/bin")
NGINX_CONF = """
daemon off; master_process off; pid pid; error_log error.log; events {}
http {
    access_log off; absolute_redirect off;
    client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
    server {
        listen LISTEN;
        location /admin { return 200 admin; }
        location = /a/b { return 200 exact; }
        location "/s p/" { proxy_pass http://ORIGIN/space/; }
        location /100%/ { proxy_pass http://ORIGIN/percent/; }
        location ~ ^/ü.$ { return 200 umlaut; }
        location /raw/ { proxy_pass http://ORIGIN; }
        location /uri/ { proxy_pass http://ORIGIN/new/; }
        location ~ ^/cap/ { rewrite ^/cap/(.*)$ /to/$1 break; proxy_pass http://ORIGIN; }
        location ~ ^/arg/ { rewrite ^/arg/(.*)$ /to?q=$1 break; proxy_pass http://ORIGIN; }
        location ~ ^/go/ { rewrite ^/go/(.*)$ /to/$1 redirect; }
        location /files/ { alias FILES/; }
    }
}"""

# The target, and the body, the origin's request target, the Location or the status.
SAME_AS_NGINX = [
    ("/%61dmin", "admin"), ("//admin", "admin"), ("/x/../admin", "admin"), ("/x/%2e%2E/admin", "admin"),
    ("/./admin", "admin"), ("/x%2F..%2Fadmin", "admin"), ("/%2561dmin", 404), ("/x\\..\\admin", 404),
    ("/a%2Fb", "exact"), ("/a//b", "exact"), ("/a/c//../b", "exact"), ("/a/b/.", 404), ("/a/b%3F", 404),
    ("/../admin", 400), ("/admin/%00", 400), ("/admin/%zz", 400), ("/admin/%4", 400),
    ("/%C3%BCx", "umlaut"), ("/%c3%bc%20", "umlaut"),
    ("/s%20p/x", "/space/x"), ("/100%25/%2541", "/percent/%2541"), ("/s%20p?q", "/s%20p/?q"),
    *[(target, target) for target in ("/raw/%61", "//raw//a", "/x/../raw/b", "/raw/a%2Fb%20%25%3F%c3%bc?%61")],
    *[(f"/{route}/{sent}", f"/{to}/{received}") for route, to in (("uri", "new"), ("cap", "to")) for sent, received in (
        ("%61", "a"), ("/a//b", "a/b"), ("a/../b", "b"), ("a%2Fb", "a/b"), ("a%20b", "a%20b"), ("%25", "%25"),
        ("%2561", "%2561"), ("%252e%252e/a", "%252e%252e/a"), ("a%3Fb?c=%3F", "a%3Fb?c=%3F"), ("%23", "%23"),
        ("%c3%bc", "%C3%BC"), ("%2B%26%3B%5B%5D%22", "+&;[]%22"))],
    ("/%75ri/a%0D%0Ab", "/new/a%0D%0Ab"),
    ("/go/%61//b", "/to/a/b"), ("/go/a%2Fb", "/to/a/b"), ("/go/a/../b", "/to/b"),
    *[(f"/go/{text}", f"/to/{text}") for text in ("a%20b", "%25", "%2561", "%C3%BC", "%0D")],
    ("/files/a%20b", "space"), ("/x/../files%2Fd//../%2541", "percent"), ("/files/%41", 404),
    ("/files/../files/d", "/files/d/"),
]
# The target, the edge's result and nginx's.
UNLIKE_NGINX = [("/go/a%3Fb", "/to/a%3Fb", "/to/a?b"), ("/arg/a%2Bb%26c", "/to?q=a+b%26c", "/to?q=a%2Bb%26c"),
                ("/admin%0a", 400, "admin")]


@pytest.fixture(scope="module")
def site(transport, tmp_path_factory):
    folder = tmp_path_factory.mktemp("normalize")
    (folder / "files/d").mkdir(parents=True)
    (folder / "files/d/index.html").write_text("index")
    (folder / "files/a b").write_text("space")
    (folder / "files/%41").write_text("percent")
    with Site(folder, [
        service("nginx", ["*"], says("admin", "/admin"), says("exact", {"exact": "/a/b"}),
                proxies("/s%20p/", rewrite={"prefix": "/space/"}), proxies("/100%25/", rewrite={"prefix": "/percent/"}),
                says("umlaut", {"regex": "^/ü.$"}), proxies("/raw/"), proxies("/uri/", rewrite={"prefix": "/new/"}),
                proxies({"regex": "^/cap/(.*)$"}, rewrite={"path": "/to/$capture_1"}),
                proxies({"regex": "^/arg/(.*)$"}, rewrite={"path": "/to", "query": {"set": {"q": "$capture_1"}}}),
                {"path": {"regex": "^/go/(.*)$"}, "redirect": {"location": "/to/$capture_1"}},
                {"path": {"prefix": "/files/"}, "files": {"root": str(folder / "files"), "strip_prefix": True}},
                proxies("/query/", rewrite={"query": {"set": {"p": "$normalized_path"}}}),
                proxies("/cached/", cache={"store": "main"}), normalize_paths=True),
        service("guarded", ["guarded"], proxies("/admin/", guards=["deny"]),
                proxies({"regex": "^/private/.*$"}, guards=["deny"]), proxies("/uri/", rewrite={"prefix": "/"}),
                proxies(), normalize_paths=True),
        service("variable", ["variable"], {"path": {"prefix": "/"}, "redirect": {"location": "$normalized_path"},
                                           "response_headers": {"set": {"X-Path": "$normalized_path"}}}),
    ], transport=transport, stores=[{"name": "main", "memory": "16MiB"}], guards=[{"name": "deny", "access": [{"name": "all"}]}]) as site:
        site.files = folder / "files"
        yield site


@pytest.fixture(scope="module")
def nginx(site, tmp_path_factory):
    if not NGINX:
        pytest.skip("nginx is not installed")
    folder, port = tmp_path_factory.mktemp("nginx"), free_port()
    (folder / "nginx.conf").write_text(NGINX_CONF.replace("LISTEN", f"127.0.0.1:{port}")
                                       .replace("ORIGIN", site.origin.address).replace("FILES", str(site.files)))

    def listens() -> bool:
        with socket.socket() as sock:
            return sock.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen([NGINX, "-p", folder, "-c", "nginx.conf", "-e", "error.log"]) as process:
        try:
            until(listens, "nginx listens")
            yield f"127.0.0.1:{port}"
        finally:
            process.terminate()


def result(site: Site, at: str, target: str, **more) -> str | int:
    response = fetch(at, target, **more)
    if response.status != 200:
        return response.headers["Location"] or response.status
    return site.origin.seen[-1].line.split(" ")[1] if response.text.startswith("origin=") else response.text


@pytest.mark.parametrize("target, expected", SAME_AS_NGINX + [row[:2] for row in UNLIKE_NGINX] + [
    ("/query//%61", "/query//%61?p=/query/a")])
def test_edge(site, target, expected):
    assert result(site, site.at["public"], target) == expected


def test_nginx_agrees(site, nginx):
    expected = SAME_AS_NGINX + [row[::2] for row in UNLIKE_NGINX]
    assert [(target, result(site, nginx, target)) for target, _ in expected] == expected


@pytest.mark.parametrize("target, expected", [
    ("/%61dmin/", 403), ("//admin/", 403), ("/x/../admin/", 403), ("/admin%2Fx", 403),
    ("/admin/../x", 400), ("/%61dmin/%2e%2e/x", 400), ("/admin;x/y", 400), ("/x/..;/admin/", 400),
    ("/private/a%0Ab", 400), ("/admin/../uri/x", "/x"), ("/x/../y", "/x/../y")])
def test_no_reading_of_the_path_evades_a_guard(site, target, expected):
    assert result(site, site.at["public"], target, host="guarded") == expected


@pytest.mark.parametrize("target, path", [
    ("//a/./b/../%63?d", "/a/c"), ("/a%0D%0AX:%20y", "/a%0D%0AX:%20y"), ("/%2561%3f%c3%bc", "/%2561%3F%C3%BC"),
    ("/%2F%5Cother.test", "/%5Cother.test")])
def test_the_variable_is_safe_in_headers(site, target, path):
    response = fetch(site.at["public"], target, host="variable")
    assert response.headers["X-Path"] == response.headers["Location"] == path


def test_purges_and_invalidation_find_the_route(site):
    path = "//%63ached/x"
    site.origin.answers[path] = plain("text", Cache_Control="max-age=600")

    def n_fetches() -> int:
        assert site.get(path, host="a.test") == site.get(path, host="a.test") == "text"
        return sum(seen.line.startswith("GET") for seen in site.origin.requests(path))

    assert n_fetches() == 1
    site.purge(f"{site.scheme}://a.test{path}")
    assert n_fetches() == 2
    site.get(path, host="a.test", method="DELETE")
    assert n_fetches() == 3


@pytest.mark.parametrize("paths, status, words", [
    (["/a//b"], 78, "removes empty"), ([{"exact": "/a/%2e"}], 78, "removes empty"), (["/a%00"], 78, "gets 400"),
    (["/a", "/%61"], 0, "takes precedence"), (["/.", "/100%", {"regex": "ü"}], 0, "")])
def test_check(tmp_path, paths, status, words):
    got, said = check(tmp_path, [service("a", ["*"], *[says("a", path) for path in paths], normalize_paths=True)])
    assert got == status and words in said and bool(words) == bool(said), said
