# SPDX-License-Identifier: Apache-2.0
"""A route's error pages, maps of networks, `client_header`, rerouted files, and captures in conditions."""
import json
import socket

import pytest

from bound_site import Site, check, fetch, proxies, says, service
from clients import admin_get
from origin import plain
from program import run_tool
from wait import until

SCRIPT = "$(a) ${b} $$ $status" * 3200  # just below the limit of 64 KiB
INDEX = "<p>index</p>" * 200
TRUSTED = "127.0.0.2"


def files(path: str | dict, root: str = "www", **keys) -> dict:
    """The keys of `files` begin with an underscore."""
    return {"path": path, "files": {"root": root} | {key[1:]: keys.pop(key) for key in list(keys) if key[0] == "_"}, **keys}


def page(status: int, body: str, **keys) -> dict:
    return {"status": [status], "body": body, **keys}


def when(name: str, **test) -> dict:
    return {"variables": [{"name": name, **test}]}


@pytest.fixture(scope="module")
def site(transport, tmp_path_factory):
    folder = tmp_path_factory.mktemp("options")
    site = Site(folder, [
        service("pages", ["pages"],
                proxies({"regex": "^/own/(.*)"}, cache={"store": "main"}, error_pages=[page(404, "no $capture_1", intercept=True)]),
                files("/files/", error_pages=[page(404, "route")]), files("/other/"),
                files("/literal/", error_pages=[{"status": [404], "file": "script.html", "literal": True}]),
                error_pages=[page(404, "service"), page(405, "method")]),
        service("maps", ["maps"], says("$map_net $map_word"), proxies("/origin")),
        service("spa", ["spa"],
                files({"regex": r"^/(.*)\.html$"}, "other", _cache_control="no-cache", compress=["gzip"],
                      response_headers={"set": {"X-Page": "$capture_1 $path"}}, error_pages=[page(404, "target")]),
                files("/", _fallback="/index.html", _expires="1h", _cache_control="", _reroute_index=True,
                      response_headers={"set": {"X-First": "1"}}),
                files("/lost/", _fallback="/none.html"), files("/loop/", _fallback="/loop/again"),
                files("/open/", _fallback="/private/a.txt"), files("/member/", _fallback="/private/a.txt", guards=["local"]),
                files("/private/", guards=["local"]),
                files("/to-proxy/", _fallback="/mixed/none"), files("/mixed/", proxy={"pool": "app"}),
                files("/php/", _index=["index.php"], _reroute_index=True), proxies({"regex": r"\.php$"}),
                files("/split/", _reroute_index=True, proxy={"split": {"app": 1, "next": 1}, "split_cookie": "canary"}),
                files("/to-alias/", _fallback="/alias/a.txt"), files("/alias/", rewrite={"prefix": "/private/"}),
                files("/to-timed/", _fallback="/timed/large"), files("/timed/", timeouts={"total": "50ms"}),
                files("/bare/", _strip_prefix=True, _builtin_types=False, _types={"txt": "text/plain; format=flowed"}, _charset="utf-8")),
        service("captures", ["captures"], says("large", {"regex": r"^/n/(\d+)$"}, match=when("$capture_1", regex="^...")),
                says("$capture_rest", "/chain", match={"variables": [
                    {"name": "$query_q", "regex": "^(?<word>[a-z]+)"}, {"name": "$capture_word", "regex": "^a(?<rest>.*)"}]}),
                says("space", {"regex": "^/s/(.*)"}, match=when("$capture_1", value="a%20b")),
                says("token", match=when("$header_x_token", value="hunter2")), says("other"), normalize_paths=True),
    ], transport=transport, stores=[{"name": "main", "memory": "16MiB"}], guards=[{"name": "local", "access": [{"name": "far", "clients": ["127.0.0.9"]}]}],
        forwarded={"trusted": [TRUSTED], "client_header": "True-Client-IP"}, maps=[
            {"name": "net", "from": "$client_address", "default": "none", "networks": {
                "10.0.0.0/8": "wide", "10.1.0.0/16": "narrow", "10.1.0.1": "$client_address", "2001:db8::/32": "six"}},
            {"name": "word", "from": "$query_w", "ignore_case": True, "default": "-", "exact": {"Gold": "exact"},
             "wildcard": {"*.Example": "wildcard"}, "prefix": {"PRE": "prefix"}, "regex": {"^(Re)$": "$1"}}])
    site.config["pools"].append({"name": "next", "origins": [site.origin.address]})
    site.program.write_config()
    for name, text in {"script.html": SCRIPT, "www/a.txt": "a", "www/a.css": "", "www/index.html": "first", "other/index.html": INDEX,
                       "www/private/a.txt": "private", "www/php/index.php": "source", "www/split/index.html": "first",
                       "other/split/index.html": "split", "www/timed/large": "x" * (32 << 20)}.items():
        (site.program.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (site.program.folder / name).write_text(text)
    with site:
        yield site


def get(site, host: str, target: str, **more):
    return fetch(site.at["public"], target, host, **more)


def test_a_routes_error_page_precedes_the_services(site):
    assert [get(site, "pages", path).text for path in ("/files/x", "/other/x", "/x")] == ["route", "service", "service"]
    assert get(site, "pages", "/files/x", method="POST").text == "method"


def test_a_routes_error_page_replaces_a_cached_error(site):
    site.origin.answers["/own/a"] = plain("origin", "404 Not Found", Cache_Control="max-age=600")
    assert [get(site, "pages", "/own/a").text for _ in range(3)] == ["no a"] * 3


def test_a_literal_page_keeps_its_dollar_signs(site):
    assert get(site, "pages", "/literal/x").text == SCRIPT


@pytest.mark.parametrize("client, word", [
    ("10.2.0.1", "wide"), ("10.1.0.2", "narrow"), ("10.1.0.1", "10.1.0.1"), ("::ffff:10.2.0.1", "wide"),
    ("2001:db8::1", "six"), ("11.0.0.1", "none"), ("unknown", "none")])
def test_the_longest_network_wins(site, client, word):
    assert site.get(host="maps", source=TRUSTED, true_client_ip=client, X_Forwarded_For="10.9.0.1") == f"{word} -"


def test_only_a_trusted_proxy_names_the_client(site):
    assert site.get(host="maps", True_Client_IP="10.2.0.1") == "none -"
    assert site.get(host="maps", source=TRUSTED, X_Forwarded_For="10.2.0.1") == "none -"
    for source in (TRUSTED, "127.0.0.1"):
        site.get("/origin", host="maps", source=source, True_Client_IP="10.2.0.1")
    assert [seen.header("True-Client-IP") for seen in site.origin.requests("/origin")] == ["10.2.0.1", None]


def test_ignore_case_leaves_regular_expressions_alone(site):
    assert [site.get(f"/?w={word}", host="maps").split()[1] for word in ("gOLD", "a.EXAMPLE", "preX", "Re", "re")] == [
        "exact", "wildcard", "prefix", "Re", "-"]


@pytest.mark.parametrize("path", ["/some/page", "/"])
def test_the_second_route_builds_the_response(site, path):
    response = get(site, "spa", path)
    assert (response.text, response.getheader("X-Page"), response.getheader("X-First"), response.getheader("Cache-Control")) == (
        INDEX, f"index {path}", None, "no-cache")
    assert get(site, "spa", path, Accept_Encoding="gzip").getheader("Content-Encoding") == "gzip"
    assert site.get(path, host="spa", If_None_Match=response.getheader("ETag")) == 304
    assert site.get(path, host="spa", method="POST") == 405
    assert site.get("/to-alias/x", host="spa") == "private"


def test_a_request_is_rerouted_once_and_only_to_a_file(site):
    assert get(site, "spa", "/lost/x").text == "target"
    assert [site.get(path, host="spa") for path in ("/loop/x", "/to-proxy/x", "/php/")] == [404, 404, 403]
    assert not site.origin.requests("/to-proxy/x")


def test_rerouting_skips_no_guard(site):
    assert [site.get(path, host="spa") for path in ("/open/x", "/member/x")] == [403, "private"]
    assert site.get("/member/x", host="spa", source="127.0.0.9") == 403


def test_the_second_route_sets_no_split_cookie(site):
    assert get(site, "spa", "/split/x").getheader("Set-Cookie").startswith("canary=")
    response = get(site, "spa", "/split/")
    assert (response.text, response.getheader("Set-Cookie")) == ("split", None)


def test_the_second_routes_timeouts_apply(site):
    host, port = site.at["public"].split(":")
    with socket.create_connection((host, int(port))) as client:
        client.sendall(b"GET /to-timed/x HTTP/1.1\r\nHost: spa\r\n\r\n")
        until(lambda: any("total-timeout" in line and not line.endswith(" 0")
                          for line in admin_get(site.admin, "/metrics").splitlines()), "the download times out")


def test_cache_control_and_types(site):
    assert get(site, "spa", "/a.txt").getheader("Cache-Control") == "max-age=3600"
    assert [get(site, "spa", f"/bare/a.{extension}").getheader("Content-Type") for extension in ("txt", "css")] == [
        "text/plain; format=flowed; charset=utf-8", "application/octet-stream"]


def test_a_condition_sees_earlier_captures(site):
    assert [site.get(path, host="captures") for path in ("/n/100", "/n/99", "/chain?q=abc1", "/chain?q=bc", "/s/%61%20b")] == [
        "large", "other", "bc", "other", "space"]


def test_config_show_hides_the_value_of_a_condition(site):
    shown = run_tool("meridianctl", "--admin", f"unix:{site.socket}", "config", "show", "--json")
    assert json.loads(shown) and "$header_x_token" in shown and "hunter2" not in shown


@pytest.mark.parametrize("routes, status, words", [
    *[([files("/", ".", _fallback=path)], 78, "not a valid fallback") for path in ("a", "/$path", "/../a", "//a", "/./a")],
    ([files("/", ".", _fallback="/a", proxy=":1")], 78, "both answer"),
    ([files("/a/", ".", _fallback="/b")], 0, "/b is never served"),
    ([files("/", ".", _fallback="/b"), says("b", "/b")], 0, "/b is never served"),
    ([files("/", ".", _fallback="/b"), says("b", "/b", match=when("$query_b"))], 0, ""),
    ([files("/", ".", _fallback="/b", _try=["$path", "404"])], 0, "because `fallback` answers"),
    ([files("/", ".", _reroute_index=True, _try=["$path"])], 0, "`reroute_index` has no effect"),
    ([files("/", ".", _reroute_index=True, _index=[])], 0, "`reroute_index` has no effect"),
    ([files("/", ".", _cache_control="")], 0, "no effect without `expires`"),
    ([says("a", match=when("$capture_1"))], 0, "no such group"),
    ([says("a", error_pages=[page(404, "$capture_1")])], 0, "no such group"),
    ([says("a", error_pages=[page(404, "a"), page(404, "b")])], 0, "listed already"),
    ([says("a", error_pages=[page(404, "a", literal=True)])], 78, "applies only to `file`"),
    ([says("a", error_pages=[{"status": [404], "file": "none"}])], 78, "No such file")])
def test_check_of_routes(tmp_path, routes, status, words):
    (tmp_path / "types").write_text("text/html html")
    got, said = check(tmp_path, [service("a", ["*"], *routes)])
    assert got == status and words in said and bool(words) == bool(said), said


def test_check_warns_of_a_guarded_fallback(site):
    assert run_tool("meridian-edge", "--check", site.program.path).count("is never served") == 1


@pytest.mark.parametrize("keys, status, words", [
    ({"networks": {"10.0.0.1/8": "a"}}, 78, "not a CIDR prefix"),
    ({"networks": {"10.0.0.1": "a", "10.0.0.1/32": "b"}}, 78, "listed already"),
    ({"networks": {"10.0.0.0/8": "$nope"}}, 0, "used as literal text"),
    ({"ignore_case": True, "exact": {"a": "1", "A": "2"}}, 78, "listed already"),
    ({"ignore_case": True, "regex": {"a": "1"}}, 0, "applies only to"),
    ({"ignore_case": True, "exact": {"WWW.example": "1"}}, 0, "")])
def test_check_of_maps(tmp_path, keys, status, words):
    got, said = check(tmp_path, [service("a", ["*"], says("$map_m"))], maps=[{"name": "m", "from": "$host", **keys}])
    assert got == status and words in said and bool(words) == bool(said), said


@pytest.mark.parametrize("keys, words", [
    ({}, "without `forwarded.trusted`"), ({"trusted": [TRUSTED], "client_from": "forwarded"}, "both name the header")])
def test_check_of_the_client_header(tmp_path, keys, words):
    status, said = check(tmp_path, [service("a", ["*"])], forwarded={"client_header": "X-Real-IP", **keys})
    assert status == 78 and words in said, said


def test_a_second_service_for_a_host_needs_a_name(tmp_path):
    status, said = check(tmp_path, [{"hosts": ["a"], "listeners": [name], "routes": [says(name)]} for name in (":1", ":2")],
                         listeners=[":1", ":2"])
    assert status == 78 and '"name" is missing' in said, said
