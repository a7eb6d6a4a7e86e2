# SPDX-License-Identifier: Apache-2.0
"""nginx configurations: the imported edge behaves as nginx does."""
import pytest

from differential import assert_same
from origin import plain
from scenario import HERE, MODIFIED, NO_ANSWER, YARDSTICK, Case, Down, Request, basic

GZIP = {"Accept-Encoding": "gzip"}
LONG = "p { color: black }\n" * 100
OVER_1_MIB = b"x" * (1024 * 1024 + 1)
SIGNED_IN, BANNED = {"Cookie": "session=alice"}, {"Cookie": "session=mallory"}
OFFICE, ELSEWHERE, BLOCKED = "192.168.1.7", "192.168.2.7", "192.168.9.7"


def case(name, steps, **details):
    return Case(HERE / f"nginx/{name}.conf", steps, **details)


def get(site, status, *targets):
    return [Request(site + target, status) for target in targets]


def moved(location, **headers):
    return plain("", "302 Found", Location=location, **headers)


def auth_service(accepted, rejected):
    answers = {SIGNED_IN["Cookie"]: accepted, BANNED["Cookie"]: plain("", "403 Forbidden")}
    return lambda seen: answers.get(seen.header("Cookie"), rejected)


CASES = [
    Case(YARDSTICK / "nginx_site.conf", [
        Request("https://www.example.com/page?a=1", 200, {"X-Forwarded-For": "203.0.113.9"}, times=2),
        Request("https://www.example.com/page?a=2", 200, http2=True),
        Request("https://www.example.com/page?a=1", 200, {"X-Refresh": "1"}),
        Request("https://www.example.com/missing", 404, times=2),
        Request("https://www.example.com/data", 200, GZIP),
        Request("https://www.example.com/form", 200, method="POST", body=b"a=1", times=2),
        Request("https://www.example.com/static/a.css", 200, GZIP),
        *get("https://www.example.com", 200, "/health", "/static/a.css"),
        Request("https://www.example.com/static/b.css", 404),
        Request("https://other.example.com/health", 200),
        Down("app-1.internal:8080"),
        Request("https://www.example.com/form", 200, method="POST", times=3, balanced=True),
        Down("app-2.internal:8080"),
        Request("https://www.example.com/page?a=1", 200),
        Request("https://www.example.com/new", 502),
    ], answers={"/missing": plain("no", "404 Not Found"), "/data": plain(LONG, Content_Type="application/json")},
        files={"/var/www/static/a.css": LONG}, pools=[("app-1.internal:8080", "app-2.internal:8080")]),

    case("git_server", [
        Request("http://git.example.com/", 200, {"X-Forwarded-For": "203.0.113.9", "X-Real-IP": "203.0.113.9"}),
        *get("http://git.example.com", 200, "/api/projects/a%2Fb?x=%20", "/a//b/../c", "/a/b.git/info/refs?service=x",
             "/ci/builds/1?log", "/assets/app.js"),
        Request("http://git.example.com/a/b.git/git-receive-pack", 200, method="POST", body=OVER_1_MIB),
        Request("http://git.example.com/attachments", 413, method="POST", body=OVER_1_MIB),
        Request("http://git.example.com/ci?a=1", 301),
        Request("http://git.example.com/assets/none.js", 404),
        Down("/run/forge/http.sock"),
        Request("http://git.example.com/", 502),
    ], files={"/usr/share/forge/public/app.js": "start()\n"}),

    case("dashboard", [
        *get("http://tools.example.com", 200, "/dashboard/", "/dashboard/d/1?from=now", "/dashboard/a%20b/%41%2Fc",
             "/dashboard//x/./y", "/dashboard/live/poll", "/alerts", "/alerts/1", "/alertsx"),
        *get("http://tools.example.com", 301, "/dashboard", "/dashboard?a=1", "/dashboard/live"),
        Request("ws://tools.example.com/dashboard/live/ws", 101),
        Request("ws://tools.example.com/dashboard/ws", 200),  # this location does not pass Upgrade on
        Request("http://tools.example.com/dashboard/login", 302),
        *get("http://tools.example.com", 404, "/other", "/dashboard/../other"),
        Request("http://tools.example.com/alerts/slow", 504),
    ], answers={"/login": moved("http://127.0.0.1:3000/home"), "/v2/slow": NO_ANSWER}),

    case("social", [
        *get("https://social.example.com", 200, "/robots.txt", "/packs/app.js", "/"),
        Request("https://social.example.com/packs/none.js", 404),
        Request("https://social.example.com/@alice", 200, {"Proxy": "http://proxy.example"}, times=2),
        Request("https://social.example.com/@alice", 200, http2=True),
        Request("https://social.example.com/deleted", 410, times=2),
        Request("https://social.example.com/private", 200, times=2),
        Request("https://social.example.com/sign_in", 200, times=2),
        Request("https://social.example.com/inbox", 200, method="POST", body=b"{}"),
        Down("127.0.0.1:3000"),
        Request("https://social.example.com/@alice", 200),
        Request("https://social.example.com/@bob", 502),
    ], answers={"/deleted": plain("gone", "410 Gone"), "/private": plain("mine", Cache_Control="private"),
                "/sign_in": plain("hello", Set_Cookie="session=1")},
        files={"/srv/social/public/robots.txt": "User-agent: *\n", "/srv/social/public/packs/app.js": "start()\n"}),

    case("single_page", [
        *get("http://app.example.com", 200, "/", "/settings/profile?tab=1", "/assets/app.js", "/help/",
             "/api/users?p=2"),
        *get("http://app.example.com", 301, "/api", "/help"),
        *get("http://app.example.com", 403, "/.env", "/api/.git/config", "/%2eenv"),
        *get("http://app.example.com", 404, "/assets/none.js", "/api/none"),
        Request("http://app.example.com/", 200, method="HEAD"),
        Request("http://app.example.com/index.html", 405, method="POST"),
        Request("http://app.example.com/assets/app.js", 304, {"If-Modified-Since": MODIFIED}),
        Request("http://app.example.com/assets/app.js", 206, {"Range": "bytes=1-3"}),
    ], answers={"/v1/users": plain("[]", X_Powered_By="framework", X_Frame_Options="SAMEORIGIN"),
                "/v1/none": plain("{}", "404 Not Found")},
        files={"/srv/app/dist/index.html": "<p>app", "/srv/app/dist/help/index.html": "<p>help",
               "/srv/app/dist/assets/app.js": "start()\n", "/srv/app/dist/.env": "KEY=1"}),

    case("certbot", [
        *get("http://", 301, "example.com/a%20b?c=d", "WWW.example.com/", "wiki.example.com/page"),
        Request("http://other.example.com/", 404),
        *get("https://", 200, "example.com/", "www.example.com/a", "wiki.example.com/b", "other.example.com/c"),
    ]),

    case("oauth2_proxy", [
        Request("http://app.example.com/report?year=1", 302),
        Request("http://app.example.com/report", 302, {"X-User": "admin"}),
        Request("http://app.example.com/report", 200, {**SIGNED_IN, "X-User": "admin"}),
        Request("http://app.example.com/report", 200, SIGNED_IN, method="POST", body=b"a=1"),
        Request("http://app.example.com/report", 403, BANNED),
        Request("http://app.example.com/expired", 401, SIGNED_IN),  # the application's own 401 is not intercepted
        Request("http://app.example.com/api/items", 401),
        Request("http://app.example.com/oauth2/sign_in?rd=/report", 200),
        Down("127.0.0.1:4180"),
        Request("http://app.example.com/report", 500, SIGNED_IN),
    ], answers={"/expired": plain("expired", "401 Unauthorized"), "/oauth2/auth": auth_service(
        plain("", "202 Accepted", X_Auth_Request_User="alice", Set_Cookie="session=new"),
        plain("", "401 Unauthorized"))}),

    case("moved", [
        Request("http://old.example.com/file", 308, method="PUT", body=OVER_1_MIB),
        Request("http://shop.example.com/v1/file", 301, method="PUT", body=OVER_1_MIB),
        Request("http://shop.example.com/file?away=1", 307, method="PUT", body=OVER_1_MIB),
        Request("http://shop.example.com/old/file", 413, method="PUT", body=OVER_1_MIB),
        Request("http://shop.example.com/form", 413, SIGNED_IN, method="PUT", body=OVER_1_MIB),
        Request("http://shop.example.com/form", 307, method="POST", body=b"a=1"),
        Request("http://shop.example.com/api/form", 308, method="POST", body=b"a=1"),
        Request("http://shop.example.com/help/form", 303, method="POST", body=b"a=1"),
        Request("http://shop.example.com/office/", 200, client=ELSEWHERE),
    ], answers={"/check": auth_service(plain(""), plain("", "401 Unauthorized"))}),

    case("authelia", [
        Request("https://notes.example.com/n/1?edit", 302),
        Request("https://notes.example.com/n/1", 200, {**SIGNED_IN, "Remote-User": "admin", "Remote-Groups": "admins"}),
        Request("https://notes.example.com/n/1", 200, SIGNED_IN, method="PUT", body=b"text"),
        Request("https://notes.example.com/n/1", 403, BANNED),
        Request("https://notes.example.com/share/1", 200),
        *get("https://notes.example.com", 302, "/share/../n/1", "/share/%2e%2e/n/1"),
        Request("https://notes.example.com/internal/authz", 404, SIGNED_IN),
    ], answers={"/api/authz/auth-request": auth_service(
        plain("", Remote_User="alice"), plain("", "401 Unauthorized", Location="https://auth.example.com/?rd=notes"))},
        certificates={"/etc/ssl/notes.pem": ["notes.example.com"]}),

    case("registry", [
        *get("https://registry.example.com", 401, "/v2/", "/ui/", "/other"),
        Request("https://registry.example.com/v2/", 401, basic(password="wrong")),
        Request("https://registry.example.com/v2/", 200, basic()),
        Request("https://registry.example.com/v2/a/blobs/uploads/1", 200, basic(), method="PUT", body=OVER_1_MIB),
        Request("https://registry.example.com/v2/", 404, {"User-Agent": "OldClient/1.4"}),
        Request("https://registry.example.com/ui/", 200, basic()),
        Request("https://registry.example.com/status?full", 200),
    ]),

    case("matrix", [
        *get("https://matrix.example.com", 200, "/_matrix/client/v3/sync?since=1", "/_matrix/client/v3/sync/more",
             "/_matrix/client/v3/rooms/%21a%3Ab/state/m.room.name/", "/_matrix/federation/v1/event/%24a%2Fb",
             "/_synapse/client/pick", "/.well-known/matrix/server", "/.well-known/matrix/client"),
        *get("https://matrix.example.com", 404, "/_synapse/admin/v1/users", "/_matrix/../_synapse/admin/v1/users"),
        Request("https://example.com:8448/_matrix/key/v2/server", 200),
        Request("https://matrix.example.com/_matrix/media/upload", 200, method="POST", body=b"x" * 2048, http2=True),
        Request("https://matrix.example.com/_matrix/media/upload", 413, method="POST", body=b"x" * 2049),
    ]),

    case("media", [
        *get("http://home.example.com", 302, "/", "/media/own", "/media/lan", "/media/relative", "/music/own",
             "/music/lan", "/music/cdn", "/raw/own"),
        Request("http://home.example.com/media/film", 206, {"Range": "bytes=0-3"}),
    ], answers={"/own": moved("http://media.internal:8096/web/?a=1", Set_Cookie="id=1; Path=/web; Domain=media.lan"),
                "/lan": moved("http://media.lan/web/", Set_Cookie="id=1; path=/; domain=other.lan; HttpOnly"),
                "/relative": moved("/web/"), "/cdn": moved("http://cdn.lan/a/b.mp3"),
                "/film": plain("film", "206 Partial Content", Content_Range="bytes 0-3/100")}),

    case("listeners", [
        *get("http://", 200, "www.example.com/", "WWW.Example.com./", "a.b.example.com/", "a.eu.example.com/",
             "example.org/", "a.example.org/", "mail.example.net/", "mail.example.com/", "web12.example.net/",
             "www.example.com:8080/", "unknown.example:8080/", "admin.example.net:8080/"),
        *get("http://", 0, "example.com/", "admin.example.net/", "status.example.net/"),
        Request("http://admin.example.net/", 200, to="192.168.0.5"),
        Request("http://www.example.com/", 200, to="192.168.0.5"),
    ]),

    case("precedence", [
        *get("http://example.com", 200, "/", "/?a", "/other", "/docs", "/docsx", "/docs/api", "/docs/api/a",
             "/docs/a.png", "/a.PNG", "/a.jpeg", "/a.png?b", "/a%2Epng", "/logo.png", "/static/a.png", "/static/user/a",
             "/static/user/a.png", "/shop/a", "/shop/a.png", "/shop/a.jpg", "/shop/cart/", "/shop/cart/a.png",
             "/Private/", "/private/a.png"),
        Request("http://example.com/shop", 301),
        *get("http://example.com", 403, "/private/", "//private/", "/%70rivate/", "/docs/../private/", "/private%2Fa"),
        Request("http://example.com/../a", 400),
    ]),

    case("rewrites", [
        *get("http://www.example.com", 200, "/old/a?b=1", "/old/a%20b", "/new/a", "/api/v1/a?b=1", "/api/v2/a",
             "/user/7", "/user/7?tab=1", "/user/me?tab=1", "/user/other"),
        *get("http://www.example.com", 301, "/company/team", "/company/team?a=1", "/promo/winter?a=1"),
        Request("http://www.example.com/promo?a=1", 302),
        Request("http://www.example.com/promotion", 410),
        *get("http://www.example.com", 308, "/blog/2020/title", "/blog/2020/title?a=1"),
    ]),

    case("maps", [
        *get("http://", 200, "example.net/", "a.example.com/?lang=de", "staff.example.com/?lang=FR"),
        Request("http://example.net/", 200, {"X-Forwarded-Proto": "https", "X-Language": "forged"}),
        Request("http://example.net/pricing.html", 403, {"User-Agent": "Mozilla ScraperBot/2"}),
        *get("http://example.net", 301, "/pricing.html?a=1", "/kb/12"),
    ]),

    case("variables", [
        *get("http://example.com", 200, "/tag/c%2B%2B", "/tag/r%26d;x?a=1", "/tag/a+b", "/tag/a&b=1", "/t/c%2B%26",
             "/tag/%3F%23%25%20", "/values", "/values?a&A=1&a=2", "/small", "/large", "/files/a.txt"),
        Request("http://example.com/find/c%2B%26", 302),
        *get("http://example.com", 403, "/admin/users", "/small?debug&debug=1"),
        Request("https://example.com/values", 200, basic(), http2=True),
        Request("http://example.com/values", 200, {"Cookie": "id; my-id=1", "cookie": "ID = 2; my_id=3", "X-Id": "1",
                                                   "Connection": "upgrade", "Upgrade": "websocket"}),
        Request("http://example.com/values", 200, {"Cookie": "my-id=1"}, method="POST", body=b"abc"),
        Request("http://example.com/values", 200, {"X-Forwarded-Proto": "https", "X-Real-IP": "203.0.113.9",
                                                   "X-Forwarded-For": "a", "x-forwarded-for": "b"},
                client="192.168.0.9"),
        Request("http://example.com/values", 200, {"Cookie": "x=2, my_id=1"}),
        Request("http://example.com/small", 403, method="POST", body=b"more than nine bytes"),
        Request("http://example.com/small", 403, {"Cookie": "lang=en", "cookie": "role=guest"}),
        Request("http://example.com/small", 403, {"Authorization": basic("mallory", "ab")["Authorization"].strip("=")}),
        *(Request("http://example.com/cached/", 200, headers, times=2) for headers in (
            {}, {"User-Agent": "Mobile"}, {"Cookie": "PHPSESSID=ann"}, {"Cookie": "PHPSESSID=bob"}, {"api_key": "ann"},
            {"api_key": "bob"}, {"Cookie": "NoCache=1"})),
        Request("http://example.com/cached/?fresh&fresh=1", 200, times=2),
    ], answers={"/large": plain("", X_Large="a" * 40000)}, files={"/var/www/files/a.txt": "text"}),

    case("cors", [
        Request("http://api.example.com/items", 204, {"Origin": "https://app.example.com"}, method="OPTIONS"),
        Request("http://api.example.com/items", 204, {"Origin": "https://example.net"}, method="OPTIONS"),
        Request("http://api.example.com/items", 200, {"Origin": "https://admin.example.com"}),
        Request("http://api.example.com/items", 200, {"Origin": "https://example.net"}),
        Request("http://api.example.com/broken", 500, {"Origin": "https://app.example.com"}),
        Request("http://api.example.com/plain/a", 200),
        Request("http://api.example.com/plain/a", 405, method="DELETE"),
    ], answers={"/items": plain("[]", Access_Control_Allow_Origin="*"),
                "/broken": plain("", "500 Internal Server Error")}),

    case("access", [
        Request("http://example.com/login", 503, times=5),
        Request("http://example.com/login", 200, client=OFFICE),
        Request("http://example.com/api/a", 429, {"X-API-Key": "one"}, times=2),
        Request("http://example.com/api/a", 200, {"X-API-Key": "two"}),
        Request("http://example.com/api/a", 200, times=3),  # an empty key is not limited
        Request("http://example.com/", 403, client=BLOCKED),
        Request("http://example.com/open/", 200, client=BLOCKED),
        Request("http://example.com/metrics", 200, client=OFFICE),
        Request("http://example.com/metrics", 403, client="192.168.1.13"),
        Request("http://example.com/metrics", 403, {"X-Forwarded-For": OFFICE}, client=ELSEWHERE),
        *get("http://example.com", 403, "//metrics", "/%6detrics", "/open/../metrics"),
        Request("http://example.com/staff/", 200, client=OFFICE),
        Request("http://example.com/staff/", 401, client=ELSEWHERE),
        Request("http://example.com/staff/", 200, basic(), client=ELSEWHERE),
        Request("http://example.com/admin/", 401, client=OFFICE),
        Request("http://example.com/admin/", 200, basic(), client=OFFICE),
        Request("http://example.com/admin/", 403, basic(), client=ELSEWHERE),
        Request("http://example.com/upload/a", 200, method="HEAD"),
        Request("http://example.com/upload/a", 403, method="PUT"),
        Request("http://example.com/named/a", 200),
    ]),

    *(case(name, [Request(f"http://{host}.example{path}", status)
                  for host in hosts for path, status in (("/", 200), ("/d/", 403))],
           files={"/var/www/index.html": "public", "/var/www/d/index.html": "private"})
      for name, hosts in (("index_rules", ["location", "flag", "rewrite", "exact", "prefix", "outer", "guard"]),
                          ("index_map", ["map"]))),

    case("static_site", [
        *(Request(f"http://docs.example.com{target}", 200, GZIP)
          for target in ("/", "/site.css", "/small.css", "/app.js", "/downloads/page.html", "/search/data")),
        *get("http://docs.example.com", 200, "/site.css", "/guide", "/v1/", "/downloads/tool"),
        Request("http://docs.example.com/v1", 301),
        Request("http://docs.example.com/downloads/", 403),
        *get("http://docs.example.com", 404, "/none", "/none.css", "/search/none", "/comments/none"),
        Down("search.internal:7700"),
        Request("http://docs.example.com/search/data", 502),
    ], answers={"/search/data": plain(LONG, Content_Type="application/json"),
                "/search/none": plain("no results", "404 Not Found"), "/comments/none": plain("none", "404 Not Found")},
        files={"/var/www/docs/index.html": LONG, "/var/www/docs/site.css": LONG, "/var/www/docs/small.css": "p {}",
               "/var/www/docs/app.js": LONG, "/var/www/docs/guide.html": "<p>guide",
               "/var/www/docs/v1/index.html": "<p>v1",
               "/var/www/docs/404.html": "<p>not here", "/var/www/docs/50x.html": "<p>try later",
               "/srv/downloads/page.html": LONG, "/srv/downloads/tool": "binary"}),

    case("balancing", [
        Request("http://example.com/", 200, times=8, balanced=True),
        Down("app-1.internal:8080"),
        Request("http://example.com/", 200, times=4),
        Down("app-2.internal:8080"),
        Request("http://example.com/", 200, times=2),
        Down("spare.internal:8080"),
        Request("http://example.com/", 502),
        Request("http://example.com/jobs/idle", 200),
        Request("http://example.com/jobs/busy", 200),
    ], answers={"jobs-1.internal:8080 /jobs/busy": plain("busy", "503 Service Unavailable")}),

    case("stream", [
        *get("https://", 200, "mail.example.com/", "a.apps.example.com/", "www.example.com/"),
        Request("tcp://example.com:5432", body=b"select 1", client=OFFICE, times=2),
        Request("tcp://example.com:5432", body=b"select 1", client=ELSEWHERE),
        Request("tcp://example.com:2222", body=b"SSH-2.0-client\r\n", client=OFFICE),
        Down("db-1.internal:5432"),
        Request("tcp://example.com:5432", body=b"select 2", client=OFFICE),
    ]),
]


@pytest.mark.parametrize("site", CASES, ids=lambda site: site.name)
def test_the_imported_edge_equals_nginx(site):
    assert_same(site)
