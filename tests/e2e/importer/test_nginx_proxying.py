# SPDX-License-Identifier: Apache-2.0
"""nginx's proxy_pass, rewrite rules, variables, caches and streams: the imported edge behaves as nginx does."""
import pytest

from differential import assert_same
from origin import plain
from scenario import Case, Request
from test_command import checked, run_import, server

APP = "http://app.internal:80"
PASS = f"proxy_pass {APP};"
LOCAL = "proxy_pass http://127.0.0.1:8000;"
ZONE = "proxy_cache_path /var/cache/pages keys_zone=pages:1m;"


def get(targets, host="example.com", **options):
    return [Request(f"http://{host}{target}", **options) for target in targets.split()]


# Each has the text before the server block, the text inside it, and the requests.
SITES = {
    "uri_part": ("", f"""
        location /api/ {{ proxy_pass {APP}/api/; }}
        location /v/ {{ proxy_pass {APP}/v1; }}
        location = /exact {{ proxy_pass {APP}/exact; }}
        location /find/ {{ proxy_pass {APP}/search?q=; }}
        location /fixed/ {{ proxy_pass {APP}/a?b=/; }}
        location /strip/ {{ rewrite ^/strip/(.*)$ /$1 break; {PASS} }}
        location /closed/ {{ rewrite ^/closed/(.*)$ /$1; return 403; }}
        location /socket/ {{ proxy_pass http://unix:/run/app.sock:/s/; }}
        location / {{ {PASS} }}""",
        get("/secret/../api/a%2Fb /v/a%0Ab //exact /find/a /find/a?b=1 /fixed/c /strip/a%20b?c /closed/a%0Ab /socket/a?b")),

    "raw_uri": ("", f"""
        location /a/ {{ if ($request_uri ~ ^/a/(.*)) {{ proxy_pass {APP}/$1; }} }}
        location /b/ {{ rewrite ^ $request_uri; rewrite ^/b(/.*) $1 break; return 400; proxy_pass {APP}$uri; }}
        location ~ ^/c/(?<rest>.*) {{ proxy_pass {APP}/$rest$is_args$args; }}""",
        get("/a/x%2Fy?q=1%20&b /a/x /b/x%2Fy?q=1 /b/x /c/x?q=1")),

    "break": ("", f"""
        rewrite ^/old/(.*) /api/$1 break;
        rewrite ^/new/(.*) /api/$1 last;
        location /api/ {{ if ($arg_stop) {{ break; }} proxy_pass {APP}/v1/; }}
        location /own/ {{ rewrite ^/own/(.*) /api/$1; break; proxy_pass {APP}/v2/; }}""",
        get("/old/a /new/a /new/a?stop=1 /api/a?stop=1 /own/a")),

    "encoded_path": ("map $uri $moved { /é /e; '/a b' /ab; }", f"""
        if ($moved) {{ return 301 $moved; }}
        location ~ \\.html$ {{ if ($uri = "/b c.html") {{ return 410; }} {PASS} }}
        location /r/ {{ rewrite ^/r/(.*) /z/$1 last; }}
        location /z/ü {{ return 403; }}
        location /z/ {{ {PASS} }}""",
        get("/%C3%A9 /a%20b /b%20c.html /c.html /r/%C3%BC /r/a /z/%C3%BC")),

    "extensions": ("", f"""
        location / {{ rewrite ^/(\\w+)\\.htm$ /$1.html last; {PASS} }}
        location ~ \\.php$ {{ return 403; }}""", get("/a.htm /a.html /a.php")),

    "rewritten_query": ("", f"""
        location /user/ {{ rewrite ^/user/(\\d+) /show?id=$1 last; return 404; }}
        location /clear {{ rewrite ^ /show? last; }}
        location /same {{ rewrite ^ /show?$args? last; }}
        location = /show {{ proxy_set_header X-Seen "$arg_id,$arg_tab,$is_args"; {PASS} }}""",
        get("/user/7?id=1&tab=2 /clear?id=1 /same /same?id=3 /show?ID=4")),

    "groups": ("", """
        server_name ~^(?<shop>\\w+)\\.example\\.net$ ~^(?<shop>\\w+)\\.example\\.org$ www.example.net;
        location /host { return 200 "$1 $shop"; }
        location ~ ^/lost/(.*) { if ($http_user_agent ~ bot) { return 403; } return 200 "[$1]"; }
        location ~ ^/kept/(.*) { set $id $1; if ($arg_a ~ ^(x+)) { return 200 "$id $1"; } return 200 $id; }""",
        [*get("/host /lost/a /kept/a /kept/a?a=xx"), *get("/host", "a.example.net"), *get("/host", "b.example.org"),
         *get("/host", "www.example.net")]),

    "maps": ("""
        map $arg_a $any { ~.* some; "" none; }
        map $arg_a $copy { default nothing; ~^(.*)$ first-$1; ~^(.*)$ second; }
        map $uri $section { ~^/new/ new; default other; }
        map $uri $first { ~^/old/ old; default other; }
        map $tier $label { gold "$tier $uri"; default plain; }""", """
        if ($first = none) { return 403; }
        location / { return 200 "$any $copy"; }
        location /old/ { set $tier gold; rewrite ^/old/(.*) /new/$1 last; }
        location /new/ { return 200 "$section $first $label"; }""",
        get("/ /?a=1 /old/a /new/a")),

    "origin_by_value": ("""
        upstream blue { server blue.internal:80; }
        upstream green { server green.internal:80; }
        map $arg_pool $pool { default blue; g green; none ""; }
        geo $office { default blue; 192.168.1.0/24 green; }""", """
        location / { set $target $pool; proxy_pass http://$target; }
        location /geo { proxy_pass http://$office/x$request_uri; }
        location /scheme { proxy_pass $scheme://green; }""",
        [*get("/ /?pool=g /?pool=none /geo?a /scheme"), *get("/geo", client="192.168.1.7")]),

    "internal_redirect": ("", f"""
        if ($http_user_agent ~* bot) {{ return 403; }}
        rewrite ^/entry$ /app/entry last;
        location / {{ error_page 418 = /entry; return 418; }}
        location /app/ {{ {PASS} }}""",
        [*get("/page /entry"), *get("/page", headers={"User-Agent": "Bot"})]),

    "headers": ("", f"""
        location / {{
            set $early $upstream_http_content_type;
            add_header X-Early "[$early]";
            add_header X-Late $upstream_http_content_type;
            if ($http_x_name ~ ^(.+)$) {{ set $name $1; }}
            if ($name = "a b") {{ return 403; }}
            proxy_set_header X-Port $proxy_port;
            proxy_set_header X-Twice one;
            proxy_set_header X-Twice "";
            {PASS}
        }}""", [*get("/"), *get("/", headers={"X-Name": "a b"})]),

    "cache": (ZONE, f"""
        proxy_cache pages;
        proxy_cache_methods GET HEAD;
        location / {{ proxy_cache_valid 200 1m; {PASS} }}
        location /unbuffered {{ proxy_cache_valid 200 1m; proxy_buffering off; {PASS} }}
        location /any {{ proxy_cache_valid any 0; proxy_cache_valid 200 1m; {PASS} }}
        location /mine {{ proxy_cache_use_stale updating; {PASS} }}
        location /key {{
            set $key $host$request_uri$cookie_user;
            proxy_cache_key $key;
            proxy_cache_valid 200 1m;
            {PASS}
        }}""",
        [*get("/ /unbuffered /any /cdn /mine /accel-0 /mine-accel /aged", times=2), *get("/key", headers={"Cookie": "user=a"}, times=2),
         *get("/key", headers={"Cookie": "user=b"})]),
}
ANSWERS = {"/cdn": plain("mine", Cache_Control="private", CDN_Cache_Control="max-age=60"),
           "/mine": plain("mine", Cache_Control="max-age=0"), "/accel-0": plain("mine", X_Accel_Expires="0"),
           "/mine-accel": plain("ours", X_Accel_Expires="60"), "/aged": plain("ours", Age="600")}


@pytest.mark.parametrize("name", SITES)
def test_the_imported_site_equals_nginx(tmp_path, name):
    before, inside, requests = SITES[name]
    file = tmp_path / f"{name}.conf"
    file.write_text(f"{before}\n{server(inside).replace('8080', '80')}")
    assert_same(Case(file, requests, answers=ANSWERS))


@pytest.mark.parametrize("preread", ["on", "off"])
def test_a_stream_has_a_server_name_only_with_ssl_preread(tmp_path, preread):
    file = tmp_path / "names.conf"
    file.write_text(f"""events {{}}\nstream {{
        map $ssl_preread_server_name $origin {{ hostnames; .example.net admin.internal:443; default www.internal:443; }}
        server {{
            listen 443;
            ssl_preread {preread};
            proxy_pass $origin;
        }}\n}}""")
    assert_same(Case(file, [Request(f"https://{host}/", 200) for host in ("example.net", "a.example.net", "example.com")]))


def test_grpc_and_proxy_settings_stay_apart(tmp_path):
    config = checked(tmp_path, run_import(tmp_path, server("""
        proxy_read_timeout 5s; proxy_ssl_verify off; grpc_connect_timeout 7s;
        location /rpc { grpc_read_timeout 1h; grpc_ssl_verify on; grpc_ssl_name rpc.example; grpc_pass grpcs://127.0.0.1:9; }
        location /web { proxy_pass http://127.0.0.1:8000; }""")))
    timeouts = {route["path"]["prefix"]: route.get("timeouts") for route in config["services"][0]["routes"]}
    assert timeouts["/rpc"] == {"connect": "7s", "first_byte": "1h", "read": "1h"}
    assert timeouts["/web"] == {"first_byte": "5s", "read": "5s"}
    assert config["pools"][0]["tls"] == {"verify": True, "server_name": "rpc.example"}


def test_conditions_that_set_one_flag_give_one_route_each(tmp_path):
    chain = "".join(f"if ($query_string ~ word{i}) {{ set $block 1; }}\n" for i in range(8))
    done = run_import(tmp_path, server(f"set $block 0; {chain} if ($block = 1) {{ return 403; }} location / {{ {LOCAL} }}"))
    assert len(checked(tmp_path, done)["services"][0]["routes"]) == 9


def test_many_constant_conditions_need_no_stack(tmp_path):
    assert run_import(tmp_path, server("set $a 1;" + "if ($a) {}\n" * 50000 + "return 204;")).returncode == 0


@pytest.mark.parametrize("body, message", [
    ('location ~ \\.html$ { if ($uri ~ "[<> ]") { return 403; } }', "the edge tests the percent-encoded path"),
    ("location ~ ^/(?<id>.+) { if ($arg_a ~ (?<id>a+)) { return 200 $id; } }", 'also has the group "id"'),
    (f"location / {{ {LOCAL} proxy_hide_header X-A; add_header X-B $upstream_http_x_a; }}", "hides that header first"),
    (f"location / {{ {LOCAL} proxy_cache pages; proxy_no_cache $is_html; }}", "$is_html depends on the response"),
    (f"location / {{ {LOCAL} proxy_cache pages; proxy_cache_key $uri$remote_addr; }}", "cannot be part of `cache.key`"),
    (f"location / {{ {LOCAL} proxy_cache pages; proxy_cache_methods POST; }}", '"POST" is not supported'),
])
def test_what_the_edge_would_do_differently_is_an_error(tmp_path, body, message):
    done = run_import(tmp_path, ZONE + "map $upstream_http_content_type $is_html { ~html 1; }" + server(body))
    assert done.returncode == 78 and message in done.stderr
