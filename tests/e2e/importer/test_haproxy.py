# SPDX-License-Identifier: Apache-2.0
"""HAProxy configurations: the imported edge behaves as HAProxy does."""
import pytest

from differential import assert_same, differences
from origin import plain
from scenario import HERE, YARDSTICK, Case, Down, Request, basic

OFFICE, ELSEWHERE, BLOCKED = "192.168.1.7", "192.168.2.7", "192.168.66.1"
PROXY = b"PROXY TCP4 192.168.1.1 192.168.1.2 1234 443\r\n"
WWW = "http://www.example.com"


def case(name, steps, **details):
    return Case(HERE / f"haproxy/{name}.cfg", steps, **details)


def get(site, status, *targets):
    return [Request(site + target, status) for target in targets]


CASES = [
    Case(YARDSTICK / "haproxy_site.cfg", [
        *get("https://www.example.com", 200, "/", "/api/users?a=1", "/apiary", "/API"),
        Request("https://www.example.com/api", 200, method="POST", body=b"a=1"),
        Down("api-1.internal:8080"),
        Request("https://www.example.com/api", 200, until="api-2.internal:8080"),
    ], pools=[("api-1.internal:8080", "api-2.internal:8080")], health_path="/health"),
    Case(YARDSTICK / "haproxy_tcp.cfg", [
        Request("tcp://db:5432", body=b"select 1", times=2),
        Request("https://mail.example.com/", 200, preamble=PROXY),
        Request("https://www.example.com/", 200, preamble=PROXY),
        Down("db-1.internal:5432"),
        Request("tcp://db:5432", body=b"select 2", until="db-2.internal:5432"),
    ]),
    case("debian", [
        Request(WWW + "/a%20b?c=d", 301),
        Request(WWW + "/.well-known/acme-challenge/token", 200),
        Request(WWW + "/.env", 403),
        Request("https://www.example.com/a?b", 200, {"X-Forwarded-Proto": "gopher"}),
        Request("https://www.example.com/a", 200, http2=True),
        Down("app.internal:8080"),
        Request("https://www.example.com/a", 503),
    ]),
    case("acls", [
        Request(WWW + "/", 503),
        *get(WWW, 200, "/css/a", "/A.PNG", "/x/media/y", "/media"),
        *get(WWW, 503, "/multimedia", "/admin/ping"),
        *get(WWW, 403, "/css/a..b", "/css/a%2fb", "/a//b", "/users/:id"),
        Request(WWW + "/css/a", 503, method="POST"),
        Request(WWW + "/old", 302),
        Request(WWW + "/old", 405, method="PUT"),
        Request(WWW + "/", 200, {"X-Track": "a, canary"}),
        Request(WWW + "/", 503, {"X-Track": "canary2"}),
        Request(WWW + "/", 200, {"X-Forwarded-Proto": "https"}),
        Request(WWW + "/", 429, {"User-Agent": "A (b, c) Spider/1"}),
        Request(WWW + "/", 0, client=BLOCKED),
        Request(WWW + "/", 200, {"Host": "Blog.Example.com"}),
        Request(WWW + "/js/a", 200, {"Host": "a.blog.example.com"}),
        Request(WWW + "/wp-login.php", 403, {"Host": "a.blog.example.com"}),
        Request(WWW + "/", 503, {"Host": "blog.example.com:8080"}),
        *get("http://www.shop.example.com", 200, "/", "/?beta=", "/?a=1&beta=2", "/?nobeta=1", "/admin/ping"),
        Request("http://shop.example/", 200, {"Cookie": "a=b; beta=1"}),
        *(Request("http://shop.example/", 403, {"Cookie": cookies}) for cookies in [
            "role=guest", "x=1, role=GUEST", "role = banned, x=1", "x,role=guest; role=admin", "plan=a-trial ,x=1",
            "x=1,lock=1", "x=1,id=x1", "x=1,tags=a-bad-b", "from=a.spam,x=1", "x=1,from=spam.b",
            'tags="a,bad"', 'plan="a,b"trial', r'tags="{\"a\":\"x,bad\"}"', r'tags="a,\bad"']),
        *(Request("http://shop.example/", 200, {"Cookie": cookies}) for cookies in [
            "Role=guest", "myrole=guest", "role=guests", "x=role=guest", "plan=a,x=trial", "lock", "id=ax",
            "tags=a; x=bad", "from=spammer", "tags=" + " " * 3000 + "a", "tags=" + "a" * 4000, f'tags="{"a" * 4000}"']),
        Request("http://myshop.example/", 503),
        Request("http://shop.example/admin/users", 403, client=ELSEWHERE),
        Request("http://shop.example/admin/users", 200, client=OFFICE),
    ]),
    case("redirects", [
        Request("http://example.com/a?b=%2F", 301),
        Request(WWW + "/docs/a%20b/c?d", 308),
        *get(WWW, 302, "/v1/a?b", "/first"),
        *get(WWW, 301, "/wikis", "/wiki/a?b"),
        *get(WWW, 200, "/wiki/a/", "/wiki/a.png", "/robots.txt", "/me", "/up", "/up?a", "/"),
        Request(WWW + "/pay?a", 307),
        Request(WWW + "/logout", 303),
        Request(WWW + "/", 204, method="OPTIONS"),
    ]),
    case("gateway", [
        *get(WWW, 200, "/users/a%20b/c%2Fd?e=f", "/me/photo", "/search?q=a%26b", "/item/42", "/other?a=1", "/framed"),
        Request(WWW + "/users/", 200, {"X-User": "root", "X-Debug-Sql": "1", "X-Tag": "mine", "X-Real-IP": "1.1.1.1"}),
        Request(WWW + "/other", 200, {"X-Version": "v2"}),
        Request(WWW + "/other", 200, {"X-Version": "3"}),
        Request(WWW + "/users/moved", 302),
        Request(WWW + "/missing", 404),
    ], answers={"/moved": plain("", "302 Found", Location="http://users.svc/new?a=b", X_Powered_By="PHP"),
                "/missing": plain("", "404 Not Found"), "/framed": plain("", X_Frame_Options="SAMEORIGIN")}),
    case("maps", [
        *get(WWW, 301, "/about.html", "/shop"),
        *get("http://API.example.com", 200, "/orders/1", "/wiki/a", "/wiki"),
        *(Request(WWW + "/", 200, {"Host": host}) for host in ("Wiki.example.com", "old.example.com", "other")),
        Request(WWW + "/", 403, client=BLOCKED),
        Request(WWW + "/", 403, {"User-Agent": "a bad bot"}),
    ]),
    case("protected", [
        *get(WWW, 401, "/admin", "/wiki"),
        Request(WWW + "/", 200),
        Request(WWW + "/admin", 200, basic()),
        Request(WWW + "/admin", 401, basic(password="wrong")),
        Request(WWW + "/admin", 401, basic("bob", "hunter2")),
        Request(WWW + "/wiki", 200, basic("bob", "hunter2")),
        Request(WWW + "/wiki", 200, basic("carol", "hunter3")),
        Request(WWW + "/wiki", 200, client=OFFICE),
        Request(WWW + "/login", 429, times=5),
        Request(WWW + "/login", 200, client=OFFICE),
    ]),
    case("balancing", [
        Request(WWW + "/", 200, times=8, balanced=True),
        *get(WWW, 200, "/secure", "/proxied", "/local", "/failover"),
        Request(WWW + "/empty", 503),
        Request("ws://www.example.com/chat", 101, body=b"hello"),
        Down("main.internal:80"),
        Request(WWW + "/failover", 200, until="spare.internal:80"),
    ], health_path="/health"),
    case("passthrough", [
        *(Request(f"https://{host}.example.com/", 200) for host in ("git", "code", "a.apps")),
        Request("https://apps.example.com/", 0),
        Request("tcp://www.example.com:443", body=b"not TLS, but long enough to tell"),
        *(Request("tcp://db:5432", body=b"select 1", client=client)
          for client in (OFFICE, ELSEWHERE, "192.168.1.66", "192.168.2.2")),
    ]),
    case("cached", [
        Request(WWW + "/static/a.js", 200, times=2),
        Request(WWW + "/page", 200, times=2),
        *(Request(WWW + "/static/" + name, 200, times=2) for name in ("personal", "private")),
        Request(WWW + "/static/a.js", 200, basic()),
        Request(WWW + "/page", 200, {"Accept-Encoding": "gzip"}),
        Request(WWW + "/other", 200, {"Accept-Encoding": "gzip"}),
    ], answers={"/static/a.js": plain("a()", Content_Type="text/javascript", Cache_Control="max-age=30"),
                "/static/private": plain("a", Cache_Control="private", CDN_Cache_Control="max-age=30"),
                "/page": plain("<p>text</p>" * 50, Content_Type="text/html")}),
    case("certificates", [
        *(Request(f"https://{host}.example.com:{port}/", 200) for host in "abc" for port in (443, 8443)),
        Request("https://a.example.com:8443/admin", 403),
        Request("https://a.example.com:9443/", 0),
    ], files={"sites.txt": "certs/b.pem\n# the first is the default\ncerts/a.pem\n"},
        certificates={"certs/a.pem": ["a.example.com"], "certs/b.pem": ["b.example.com"]}),
    case("fronted", [
        Request(WWW + "/", 200),
        Request(WWW + "/", 200, {"X-Language": "de"}),
        Request(WWW + "/", 403, {"X-Forwarded-For": BLOCKED}, client=OFFICE),
        Request(WWW + "/", 403, {"X-Forwarded-For": ELSEWHERE}, client=BLOCKED),
        Request("ws://www.example.com/", 200),
    ]),
    case("sni_map", [Request(f"https://{host}.example.com/", 200) for host in ("git", "upper", "gone", "www")],
         files={"names.map": "git.example.com git\nUPPER.example.com git\ngone.example.com gone\n"}),
]


@pytest.mark.parametrize("site", CASES, ids=lambda site: site.name)
def test_the_imported_edge_equals_haproxy(site):
    assert_same(site)


def test_a_rule_tests_the_rewritten_path_as_the_origin_receives_it(tmp_path):
    """HAProxy would send //admin, but the edge sends /admin."""
    (tmp_path / "a.cfg").write_text("listen web\nmode http\nbind :80\nhttp-request replace-path /api(.*) \\1\n"
                                    "http-request deny if { path_beg /admin }\nserver one app.internal:80\n")
    found = differences(Case(tmp_path / "a.cfg", get(WWW, 200, "/api//admin", "/api/users")))
    assert [(one.expected, one.actual) for one in found if one.part == "status"] == [(200, 403)]
