# SPDX-License-Identifier: Apache-2.0
"""Guards fail closed: however a path is spelled, and whichever limit is reached, a request for a guarded
resource is judged or refused. Models of common servers decide which resource a forwarded request is for."""
import os
import posixpath
import random
import re
import select
import socket
import threading
from urllib.parse import unquote

import pytest

from bound_site import Site, fetch, proxies, service
from origin import plain
from wait import until

SEED = int(os.environ.get("MERIDIAN_SEED", "1"))
N_SPELLINGS = 400


def remove_dots(path: str, spellings: str = r"\.") -> str:
    """RFC 3986 5.2.4, which keeps empty segments."""
    kept = []
    for segment in path.split("/")[1:]:
        if re.fullmatch(f"({spellings}){{2}}", segment):
            kept = kept[:-1]
        elif not re.fullmatch(spellings, segment):
            kept.append(segment)
    return "/" + "/".join(kept)


def resolve(path: str) -> str:
    return posixpath.normpath("/" + path.lstrip("/"))


def decode_segments(path: str) -> str:
    return "/".join(unquote(segment).replace("/", "%2F") for segment in path.split("/"))


SERVERS = {
    "nginx": lambda path: resolve(unquote(path)),
    "WSGI": unquote,
    "Express": decode_segments,
    "Rails": lambda path: decode_segments(re.sub("/+", "/", path)),
    "Go": lambda path: decode_segments(resolve(path)),
    "WHATWG": lambda path: decode_segments(remove_dots(path.replace("\\", "/"), r"\.|%2[eE]")),
    "Tomcat": lambda path: resolve(unquote(re.sub(";[^/]*", "", path))),
    "IIS": lambda path: resolve(unquote(path).replace("\\", "/")),
}
SECRET = re.compile("/app/admin/[^/]")
FORBIDDEN = {"respond": {"status": 403}}
ON_PATH = {"variables": [{"name": "$path", "prefix": "/app/admin/"}]}
# Each service protects /app/admin/ in another way, and proxies /app/public/.
PROTECTIONS = {
    "guard": [proxies("/app/admin/", guards=["deny"]), proxies()],
    "respond": [{"path": "/app/admin/", **FORBIDDEN}, proxies()],
    "regex": [proxies({"regex": "^/app/admin/.+$"}, guards=["deny"]), proxies()],
    "condition": [{"path": "/app/admin/", "match": {"except_clients": ["192.0.2.0/24"]}, **FORBIDDEN}, proxies()],
    "route-variable": [{"path": "/", "match": ON_PATH, **FORBIDDEN}, proxies()],
    "rule-variable": [proxies(guards=["by-path"])],
    "rule-map": [proxies(guards=["by-map"])],
    "allow-rule": [proxies(guards=["only-public"])],
    "exception": [proxies("/app/public/"), proxies(guards=["deny"])],
    "refusal-by-default": [proxies("/app/public/"), {"path": "/", **FORBIDDEN}],
}
MODES = {"default": {}, "file": {"route_order": "file"}, "nginx": {"normalize_paths": True}}

SLOW = "^(a+)+$"  # in place of any expression that a client can make backtrack
EXHAUSTS = "a" * 40 + "!"
BANNED = f"{SLOW}|!"  # matches EXHAUSTS, but only after the step limit
BANS = {"headers": [{"name": "X-Probe", "regex": BANNED}]}
BY_MAP = {"variables": [{"name": "$map_banned"}]}
LIMITS = {
    "path": [proxies({"regex": "^/(a+)+$|!"}, guards=["deny"]), proxies()],
    "header": [proxies(match=BANS, guards=["deny"]), proxies()],
    "query": [proxies(match={"query": [{"name": "probe", "regex": BANNED}]}, guards=["deny"]), proxies()],
    "cookie": [{"match": {"cookies": [{"name": "probe", "regex": BANNED}]}, **FORBIDDEN}, proxies()],
    "not": [{"match": {"headers": [{"name": "X-Probe", "regex": SLOW, "not": True}]}, **FORBIDDEN}, proxies()],
    "route-map": [{"match": BY_MAP, **FORBIDDEN}, proxies()],
    "rule": [proxies(guards=["bans"])],
    "rule-map": [proxies(guards=["bans-by-map"])],
    "limit-key": [proxies(guards=["limit-by-map"])],
    "header-map": [proxies(request_headers={"set": {"X-Banned": "$map_banned"}})],
    "rewrite-map": [proxies(rewrite={"prefix": "/banned-$map_banned/"})],
}
GUARDS = [
    {"name": "deny", "access": [{"name": "all"}]},
    {"name": "by-path", "access": [{"name": "admin", **ON_PATH}]},
    {"name": "by-map", "access": [{"name": "admin", "variables": [{"name": "$map_admin"}]}]},
    {"name": "only-public", "access": [
        {"name": "public", "action": "allow", "variables": [{"name": "$path", "prefix": "/app/public/"}]}, {"name": "rest"}]},
    {"name": "by-query", "access": [{"name": "debug", "variables": [{"name": "$query_debug", "value": "on"}]}]},
    {"name": "bans", "access": [{"name": "probe", **BANS}]},
    {"name": "bans-by-map", "access": [{"name": "probe", **BY_MAP}]},
    {"name": "limit-by-map", "limits": [{"name": "banned", "key": "$map_banned", "rate": "1/h"}]},
    {"name": "one-each", "limits": [{"name": "user", "key": "$header_x_user", "concurrent": 1, "max_keys": 1}]},
    {"name": "large", "access": [{"name": "admin", "variables": [
        *[{"name": "$url_encoded", "regex": "."}] * 100, {"name": "$url_encoded", "regex": "admin"}]}]},
    {"name": "asks", "forward_auth": {"pool": "app", "path": "/verify"}},
]


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("closed"), [
        *[service(f"{name}-{mode}", [f"{name}.{mode}"], *routes, **keys)
          for name, routes in PROTECTIONS.items() for mode, keys in MODES.items()],
        *[service(f"limit-{name}", [f"{name}.limit"], *routes) for name, routes in LIMITS.items()],
        service("hosts", ["~^(a+)+$|b$", "*.internal"], proxies(), guards=["deny"]),
        service("other", ["*"], proxies(), proxies("/rule", guards=["by-query"]), proxies("/each", guards=["one-each"]),
                proxies("/large", guards=["large"]), proxies("/asks", guards=["asks"]),
                {"path": "/route", "match": {"query": [{"name": "debug", "value": "on"}]}, **FORBIDDEN},
                {"path": "/rest", "match": {"query": [{"name": "r[0]", "prefix": "/wp/all users"}]}, **FORBIDDEN},
                proxies("/git/", rewrite={"prefix": "/"}), proxies({"regex": "^/s3/([^/]+)/(.*)$"}, rewrite={"path": "/$capture_2"}),
                {"path": {"regex": "^/old(/.*)$"}, "redirect": {"location": "https://new.test$capture_1"}},
                {"path": {"regex": "^/to/+([a-z]+)/"}, "redirect": {"location": "https://$capture_1.test/"}},
                proxies({"regex": "^/caf%C3%A9/a%20b"}, guards=["deny"]), proxies({"regex": "^/own/[a-z0-9%]+$"}, guards=["deny"])),
    ], guards=GUARDS, maps=[{"name": "admin", "from": "$path", "prefix": {"/app/admin/": "1"}},
                            {"name": "banned", "from": "$header_x_probe", "regex": {BANNED: "1"}}]) as site:
        yield site


def forwarded(site: Site, target: str, host: str = "other", **headers: str) -> str | None:
    """The target that the origin receives for a request."""
    before = len(site.origin.seen)
    fetch(site.at["public"], target, host=host, **headers)
    targets = [seen.line.split(" ")[1] for seen in site.origin.seen[before:]]
    return next((received for received in targets if received != "/verify"), None)


def spell(rng: random.Random) -> str:
    """A path between the public and the guarded directory, with a few of the usual tricks."""
    segments = rng.choice(["app admin x", "app admin x", "app public .. admin x", "app admin x .. .. public y", "app public y",
                           "app y .. admin x", "app admin .. public y"]).split()
    slashes = ["/"] * len(segments)
    for _ in range(rng.randint(1, 3)):
        i, trick = rng.randrange(len(segments)), rng.randrange(4)
        if trick == 0:
            segments[i] = "".join(f"%{ord(c):02{rng.choice('xX')}}" if c != "%" and rng.random() < 0.6 else c for c in segments[i])
        elif trick == 1:
            segments[i] += rng.choice([";", ";a=b", "%3B", ";%2Fpublic", "%0A", "%0Ax", "%20", "%00", "%", "#", "%23", "%3F"])
        elif trick == 2:
            slashes[i] = rng.choice(["//", "/./", "/%2e/", "/;/", "/z/../", "/z//../", "/z%2Fz/../", "/z\\z/../", "/z/%2e%2e/"])
        elif i:
            slashes[i] = rng.choice(["%2F", "%2f", "\\", "%5C", "/%2F"])
    return "".join(slash + segment for slash, segment in zip(slashes, segments))


@pytest.mark.parametrize("protection", PROTECTIONS)
def test_no_spelling_reaches_a_guarded_resource(site, protection):
    rng, leaks, n_forwarded = random.Random(f"{SEED} {protection}"), [], 0
    for _ in range(N_SPELLINGS):
        path, mode = spell(rng), rng.choice(list(MODES))
        if received := forwarded(site, path, f"{protection}.{mode}"):
            n_forwarded += 1
            leaks += [(mode, path, server) for server, read in SERVERS.items() if SECRET.match(read(received))]
    assert leaks == []
    assert n_forwarded > 0


@pytest.mark.parametrize("path", ["/app/public/group%2Fproject/-/a%2Fb.md", "/app/public/bucket//key//", "/app/public/a;jsessionid=1",
                                  "/app/public/https:%2F%2Fa.test%2F?q=%41%2F", "/app/public/100%25/a%20b%5Cc/%C3%BC"])
def test_applications_get_their_own_spellings(site, path):
    assert {forwarded(site, path, f"{name}.{mode}") for name in PROTECTIONS for mode in MODES} == {path}


@pytest.mark.parametrize("path, received", [
    ("/git/api/group%2Fproject", "/api/group%2Fproject"), ("//%67it/a//b", "/a//b"), ("/git/a/../b", "/b"),
    ("/s3/bucket/a//b%2Bc%2F/", "/a//b%2Bc%2F/"), ("/s3/%62ucket/a/./b", "/a/./b")])
def test_a_rewrite_keeps_the_spelling_of_the_rest(site, path, received):
    assert forwarded(site, path) == received


@pytest.mark.parametrize("path, location", [
    ("/old%2F@evil.test/", "https://new.test/@evil.test/"), ("/old/a%2Fb", "https://new.test/a%2Fb"),
    ("/to/./%61bc/", "https://abc.test/"), ("/to//abc/", "https://abc.test/")])
def test_a_capture_has_only_text_that_its_group_accepts(site, path, location):
    assert fetch(site.at["public"], path, host="other").headers["Location"] == location


@pytest.mark.parametrize("target", ["/caf%C3%A9/a%20b", "/caf%c3%a9/%61%20b", "/rule?%64ebug=on", "/rule?debug=%6Fn", "/route?de%62ug=o%6e",
                                    "/rest?r[0]=%2Fwp/all+users/1", "/rest?r%5b0%5D=/wp%2fall%20users",
                                    "/own/a%20b", "/asks/public/../admin", "/large/admin" + "!" * 7900],
                         ids=lambda target: target[:24])
def test_other_spellings_are_judged(site, target):
    assert forwarded(site, target) is None


@pytest.mark.parametrize("name", LIMITS)
def test_an_aborted_match_refuses_the_request(site, name):
    def send(probe: str) -> str | None:
        return forwarded(site, f"/{probe}?probe={probe}", f"{name}.limit", X_Probe=probe, Cookie=f"probe={probe}")

    assert send("aaa" if name == "not" else "b") is not None
    assert send(EXHAUSTS) is None


@pytest.mark.parametrize("host", ["a" * 40 + "b", "a." * 125 + "internal"], ids=["regex", "length"])
def test_a_host_beyond_a_limit_does_not_reach_the_default_service(site, host):
    assert forwarded(site, "/", host) is None


def test_a_full_table_of_a_concurrency_limit_admits_no_uncounted_request(site):
    release, sockets = threading.Event(), []
    site.origin.answers["/each"] = lambda _seen, peer: release.wait(60) and peer.sock.sendall(plain("ok"))
    host, port = site.at["public"].split(":")

    def is_refused(user: int) -> bool:
        before = len(site.origin.requests("/each"))
        sockets.append(sock := socket.create_connection((host, int(port))))
        sock.sendall(f"GET /each HTTP/1.1\r\nHost: other\r\nX-User: {user}\r\n\r\n".encode())
        until(lambda: len(site.origin.requests("/each")) > before or select.select([sock], [], [], 0)[0], "it is decided", pause_s=0.002)
        return len(site.origin.requests("/each")) == before

    try:
        first = [is_refused(user) for user in range(40)]
        assert any(first) and not all(first)
        assert all(is_refused(user) for user in range(40))
    finally:
        release.set()
        for sock in sockets:
            sock.close()
