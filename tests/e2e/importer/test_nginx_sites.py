# SPDX-License-Identifier: Apache-2.0
"""nginx's servers, files, error pages, access rules and logs: the imported edge behaves alike, or the import says so."""
import pytest

from differential import assert_same
from origin import plain
from scenario import Request, basic
from test_command import PROXY, checked, run_import, server
from test_nginx import GZIP, LONG, OFFICE, case, get

SITE = "http://example.com"


def named(*paths):
    return {path: f"the file {path}" for path in paths}


CASES = [
    case("aliases", [
        *get(SITE, 200, "/both/a.txt", "/neither/a.txt", "/start/1.txt", "/association", "/robots.txt", "/release/",
             "/release/index.html", "/users/ann/a.txt", "/nested/a.txt", "/nested/sub/b.css", "/app/", "/app/route",
             "/always/", "/hosts/a.txt", "/plain/a.css", "/forever/a.txt", "/untagged/a.txt",
             "/spa/route?a=1", "/query/route", "/retired/"),
        *get(SITE, 301, "/neither/sub", "/release"),
        *get(SITE, 404, "/slashless/a.txt", "/relative/none", "/gone/a", "/users/ann/none"),
        Request(SITE + "/gone/a.old", 410),
    ], files=named("/srv/www/index.html", "/srv/www/plain/a.css", "/srv/data/a.txt", "/srv/data/report-1.txt",
                   "/srv/data/association", "/srv/data/sub/b.css", "/srv/data/sub/index.html",
                   "/srv/app.v2/index.html", "/srv/homes/ann/public/a.txt", "/srv/example.com/hosts/a.txt",
                   "/srv/www/retired/index.html")),

    case("computed", [
        *get(SITE, 200, "/a.css", "/index.html", "/a.txt", "/v1/a.css", "/v1/api/a?b", "/api/own"),
    ], files=named("/srv/www/a.css", "/srv/www/index.html", "/srv/www/a.txt"),
        answers={"/api/own": plain("own", Cache_Control="private")}),

    case("indexes", [
        *get(SITE, 200, "/", "/docs/v1/"),
        *get(SITE, 403, "/admin/users/", "/tool/"),
        Request(SITE + "/docs/v1/index.html", 301),
        Request("http://hosted.example.com/", 403),
    ], files=named("/srv/www/index.html", "/srv/www/docs/v1/index.html", "/srv/www/admin/users/index.php",
                   "/srv/tool.v1/index.php", "/srv/hosted.example.com/index.php")),

    case("error_pages", [
        *get(SITE, 404, "/none", "/404.html", "/text", "/bare", "/empty", "/same/a", "/own", "/api/none", "/json/none"),
        *get("http://small.example.com", 404, "/none", "/text", "/own"),
        Request(SITE + "/private/", 403),
        Request(SITE + "/down", 503),
        Request(SITE + "/down", 503, method="HEAD"),
        Request(SITE + "/found/a", 200),
    ], answers=dict.fromkeys(["/api/none", "/json/none"], plain("no", "404 Not Found")),
        files=named("/srv/www/404.html", "/srv/www/other.html", "/srv/www/maintenance.html")),

    case("names", [
        *get("http://", 200, "example.com/", "www.example.com/", "dot.example.net/", "example.org/", "a.example.org/",
             "example.info/", "a.example.info/", "web1.example.net/"),
        Request("http://secure.example.net/", 301),
    ], certificates={"site.pem": ["secure.example.net"]}),

    case("logins", [
        *get(SITE, 401, "/a.txt", "/off/a.txt", "/closed/but/a", "/either/a.txt"),
        *get(SITE, 200, "/open/a.txt", "/read/a.txt", "/answer"),
        *get(SITE, 403, "/closed/a", "/closed/a.txt"),
        Request(SITE + "/a.txt", 200, client=OFFICE),
        Request(SITE + "/off/a.txt", 401, client=OFFICE),
        Request(SITE + "/either/a.txt", 200, basic()),
        Request(SITE + "/either/a.txt", 403, client=OFFICE),
        Request(SITE + "/read/a.txt", 403, method="PUT"),
    ], files=named(*(f"/srv/www/{path}a.txt" for path in ("", "open/", "off/", "closed/", "either/", "read/")))),

    case("distribution", [
        *get("https://www.example.com", 200, "/", "/robots.txt", "/50x.html"),
        Request("https://www.example.com/a.json", 200, GZIP, http2=True),
        Request("https://www.example.com/.htaccess", 403),
        Request("https://www.example.com/none.css", 404),
    ], files={**named("/var/www/html/index.default.html", "/var/www/html/robots.txt", "/var/www/html/.htaccess",
                      "/usr/share/nginx/html/50x.html"), "/var/www/html/a.json": LONG}),
]


@pytest.mark.parametrize("site", CASES, ids=lambda site: site.name)
def test_the_imported_edge_equals_nginx(site):
    assert_same(site)


def partial_routes(tmp_path, text):
    done = run_import(tmp_path, text, "--partial")
    assert done.returncode == 78
    return checked(tmp_path, done)["services"][0]["routes"]


@pytest.mark.parametrize("line", ["sendfile on", "access_log off", "gzip on", "autoindex off", "index a.html"])
def test_a_missing_semicolon_does_not_hide_the_next_rule(tmp_path, line):
    done = run_import(tmp_path, server(f"root /srv; {line} # comment\ndeny all;"), "--partial")
    assert (done.returncode, done.stdout) == (78, "")
    assert 'expected ";" before deny' in done.stderr


@pytest.mark.parametrize("text", [
    server(f"location / {{ root /srv deny all; {PROXY} }}"),
    server(f"location / {{ more_clear_input_headers X-User; {PROXY} }}"),
    "geo $bad { include missing.conf; }\n" + server(f"if ($bad) {{ return 403; }} location / {{ {PROXY} }}"),
    server(f"listen 8081 proxy_protocol; location / {{ {PROXY} }}"),
])
def test_a_partial_result_denies_what_may_have_been_refused(tmp_path, text):
    assert {route["respond"]["status"] for route in partial_routes(tmp_path, text)} == {403}


@pytest.mark.parametrize("rule", ["rewrite ^/old/(.*) /new/$1 break;", "try_files $uri /;"])
def test_a_partial_result_serves_no_script_as_an_index_file(tmp_path, rule):
    routes = partial_routes(tmp_path, server(
        f"root /srv; index index.php; location / {{ {rule} }} location ~ \\.php$ {{ fastcgi_pass 127.0.0.1:9000; }}"))
    for route in (route for route in routes if "files" in route):
        files = route["files"]
        assert files.get("try") == ["$path", 403] or (files["reroute_index"] and "rewrite" not in route)


@pytest.mark.parametrize("body, status, message", [
    ("root /srv; error_page 403 404 =404 /404.html;", 78, "the page for 403 must be"),
    (f"root /srv; error_page 502 = /down.html; location /a {{ {PROXY} }}", 78, "the page for 502 must be"),
    ("root /srv/$host; try_files $uri /index.html =404;", 78, '"/index.html" must start with $uri'),
    ("root /srv; try_files $uri /app/ =404;", 78, "the only directory that the edge can try"),
    ("location /a/ { alias /srv/; try_files $uri /a/index.html?$args; }", 78, "must be a fixed file"),
    ("root /srv; index index.$arg_lang.html;", 78, "error: index:"),
    (f"root /srv; index index.php; location ~ \\.php$ {{ {PROXY} }}", 0, "if the index file /index.php exists"),
    (f"location /files/ {{ internal; {PROXY} }}", 0, "warning: internal: X-Accel-Redirect"),
    ("server_name_in_redirect on;", 0, "warning: server_name_in_redirect"),
    ("if_modified_since off;", 0, "warning: if_modified_since"),
])
def test_a_difference_is_reported(tmp_path, body, status, message):
    done = run_import(tmp_path, server(body))
    assert done.returncode == status and message in done.stderr


@pytest.mark.parametrize("page_rule, statuses", [("", [404]), ("allow all;", [403, 404])])
def test_a_refused_client_gets_no_page_that_is_protected_too(tmp_path, page_rule, statuses):
    (tmp_path / "index.html").write_text("private")
    done = run_import(tmp_path, server(f"root {tmp_path}; allow 10.0.0.0/8; deny all; error_page 403 404 /index.html;"
                                       f"location = /index.html {{ {page_rule} }}"))
    assert [page["status"] for page in checked(tmp_path, done)["services"][0]["error_pages"]] == [statuses]


def test_ipv6only_applies_to_every_server_on_the_port(tmp_path):
    done = run_import(tmp_path, "server { listen [::]:8080; server_name a; } server { listen [::]:8080 ipv6only=off; }")
    assert [listener["address"] for listener in checked(tmp_path, done)["listeners"]] == [":8080"]


def test_access_log_off_disables_the_other_logs_of_its_block(tmp_path):
    assert "access_log" not in checked(tmp_path, run_import(tmp_path, server("access_log a.log; access_log off;")))
