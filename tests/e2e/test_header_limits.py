# SPDX-License-Identifier: Apache-2.0
"""Large headers on every path through an edge, and the log entries for those above a limit."""
import pytest

from large_headers import connect, filler, http1, http2, http2_many, only_filler, read_response, request, response
from one_edge import OneEdge
from origin import Origin, Peer
from ports import free_port
from wait import until
from websocket_key import KEY, accept_for

KIB = 1024
LARGE = filler(1000, 63 * KIB)
CLIENTS = pytest.mark.parametrize("get", [http1, http2])


def route(name: str, pool: str = "app", **more) -> dict:
    return {"path": {"prefix": f"/{name}"}, "proxy": {"pool": pool}} | more


def start(folder, **sections) -> OneEdge:
    """/h2/ passes the edge twice: the second time it is its own HTTP/2 origin."""
    edge = OneEdge(folder, [route(""), route("h2/", "self", rewrite={"prefix": "/"})], **sections)
    edge.program.config["pools"].append({"name": "self", "protocol": "http2", "origins": [{"address": edge.at}]})
    return edge


def logs(edge: OneEdge, *words: str) -> None:
    until(lambda: any(all(word in line for word in words) for line in edge.program.log().splitlines()), f"the log has {words}")


@pytest.fixture(scope="module")
def default(tmp_path_factory):
    edge = start(tmp_path_factory.mktemp("default"))
    edge.program.write_config()
    yield edge.start()
    edge.stop()


@pytest.fixture(scope="module")
def raised(tmp_path_factory):
    folder = tmp_path_factory.mktemp("raised")
    edge = start(folder, limits={"request_line": "64KiB", "request_header_size": "64KiB", "request_header_count": 2000,
                                 "response_header_size": "64KiB", "response_header_count": 2000},
                 forwarded={"trusted": ["127.0.0.0/8"]})
    edge.other, config = Origin("other"), edge.program.config
    both = [{"address": edge.other.address}, {"address": edge.origin.address}]
    config["pools"] += [
        {"name": "other", "origins": both[:1]},
        {"name": "retried", "balance": "first_available", "retry": {"on": ["connect_failure", "503"]},
         "origins": [{"address": f"127.0.0.1:{free_port()}"}, *both]},
        {"name": "hedged", "balance": "first_available", "hedge": {"percentile": 50}, "retry": {"budget_floor": 1000},
         "origins": both}]
    (folder / "rules.conf").write_text('SecRule REQUEST_HEADERS:X-Last "@streq evil" "id:100,phase:1,deny,status:451"\n')
    config["guards"] = [{"name": "login", "forward_auth": {"pool": "other", "path": "/verify", "timeout": "60s"}},
                        {"name": "waf", "waf": {"core_rules": False, "rules": [str(folder / "rules.conf")]}}]
    config["stores"] = [{"name": "main", "memory": "16MiB", "disk": {"path": str(folder / "disk"), "size": "256MiB"}}]
    config["access_log"]["template"] = "$path $status $header_x_f0000"
    config["services"][0]["routes"] += [
        route("cached", cache={"store": "main"}, request_headers={"set": {"X-Node": "$node"}}),
        route("retried", "retried"), route("hedged", "hedged"), route("mirrored", mirror={"pool": "other"}),
        route("login", guards=["login"]), route("waf", guards=["waf"]),
        route("edited", request_headers={"set": {"X-Copy": "$header_x_f0000"}},
              response_headers={"set": {"X-Copy": "$response_header_x_f0000"}})]
    edge.program.write_config()
    yield edge.start()
    edge.stop()
    edge.other.stop()


def passes(edge: OneEdge, get, path: str, headers=LARGE, via: str = ""):
    """The headers reach the origin, and the same number come back."""
    edge.origin.answers.setdefault(path, response(headers))
    got = get(edge.at, via + path, headers)
    assert (got.status, got.body) == (200, b"ok")
    assert only_filler(got.headers) == headers
    assert only_filler(edge.origin.requests(path)[-1].headers) == headers
    return got


def test_cookie_crumbs_are_one_field(default):
    crumbs = [f"c{i}=1" for i in range(3000)]
    assert http2(default.at, "/crumbs", [("cookie", crumb) for crumb in crumbs]).status == 200
    assert default.origin.requests("/crumbs")[0].all("Cookie") == ["; ".join(crumbs)]


@CLIENTS
def test_the_defaults_take_32_kib_and_1000_fields(default, get):
    passes(default, get, "/most", filler(999, 32 * KIB - len(request("/most", []))))
    assert get(default.at, "/" + "a" * 8170, []).status == 200


@CLIENTS
@pytest.mark.parametrize("path, headers, status, key, limit", [
    ("/" + "a" * 8192, [], 414, "request_line", 8192),
    ("/", filler(10, 33 * KIB), 431, "request_header_size", 32768),
    ("/", filler(1001, 20 * KIB), 431, "request_header_count", 1000)], ids=["line", "bytes", "fields"])
def test_a_request_above_a_limit_is_logged_with_the_key(default, get, path, headers, status, key, limit):
    entry = f"key=limits.{key} limit={limit}"
    before = default.program.log().count(entry)
    assert get(default.at, path, headers).status == status
    until(lambda: default.program.log().count(entry) > before, entry)


@pytest.mark.parametrize("headers, key", [(filler(10, 33 * KIB), "response_header_size"), (filler(1001, 20 * KIB), "response_header_count")],
                         ids=["bytes", "fields"])
def test_a_response_above_a_limit_is_logged_with_the_key(default, headers, key):
    default.origin.answers[f"/{key}"] = response(headers)
    assert http1(default.at, f"/{key}", []).status == 502
    logs(default, "origin.headers_too_large", "pool=app", f"key=limits.{key}")
    assert "reason=origin-head-large" in default.log_line(f"/{key}")


@CLIENTS
@pytest.mark.parametrize("via", ["", "/h2"])
@pytest.mark.parametrize("count", [1, 1980])
def test_raised_limits_apply_to_both_protocols_on_both_sides(raised, get, via, count):
    passes(raised, get, f"/both{count}", filler(count, 63 * KIB), via)


def test_the_limit_is_exact_and_what_follows_the_headers_is_kept(raised):
    def post(size: int) -> bytes:
        fixed = [("Content-Length", "40000")]
        return request("/exact", fixed + filler(5, size - len(request("/exact", fixed)))) + b"b" * 40000
    sizes = [16 * KIB - 1, 16 * KIB, 16 * KIB + 1, 32 * KIB, 32 * KIB + 1, 64 * KIB]
    with connect(raised.at) as sock:
        sock.sendall(b"".join(map(post, sizes + [64 * KIB + 1])))
        peer = Peer(sock)
        assert [read_response(peer).status for _ in range(len(sizes) + 1)] == [200] * len(sizes) + [431]
    assert [seen.body for seen in raised.origin.requests("/exact")] == [b"b" * 40000] * len(sizes)


def test_many_large_responses_share_an_http2_connection(raised):
    headers = filler(1, 63 * KIB)
    raised.origin.answers["/edited"] = response(headers)
    for got in http2_many(raised.at, ["/edited"] * 12, headers):
        assert got.all("x-copy") == got.all("x-f0000") == [headers[0][1]]
    assert raised.origin.requests("/edited")[-1].header("X-Copy") == headers[0][1]
    assert raised.log_line("/edited").startswith("/edited 200 vvv")


def test_forwarded_for_lines_of_a_trusted_proxy_are_joined(raised):
    hops = [f"10.0.{i // 250}.{i % 250}" for i in range(1900)]
    assert http1(raised.at, "/hops", [("X-Forwarded-For", hop) for hop in hops]).status == 200
    assert raised.origin.requests("/hops")[0].header("X-Forwarded-For").split(", ")[:-1] == hops


def test_retry(raised):
    raised.other.answers["/retried"] = response(LARGE, "503 Busy")
    passes(raised, http1, "/retried")
    assert raised.other.requests("/retried")


def test_hedge(raised):
    raised.other.answers["/hedged"] = lambda seen, peer: peer.until(b"never")
    with connect(raised.at) as sock:
        peer = Peer(sock)
        for _ in range(150):  # hedging needs a latency estimate
            sock.sendall(request("/hedged/quick", []))
            read_response(peer)
    passes(raised, http1, "/hedged")  # the first origin never answers it


def test_mirror(raised):
    passes(raised, http1, "/mirrored")
    until(lambda: raised.other.requests("/mirrored"), "the copy arrives")
    assert only_filler(raised.other.requests("/mirrored")[0].headers) == LARGE


def test_forward_authentication(raised):
    cookies = [("set-cookie", f"c{i}={'v' * 4000}") for i in range(15)]
    raised.other.answers["/verify"] = response(cookies)
    got = passes(raised, http2, "/login")
    assert sorted(got.all("set-cookie")) == sorted(value for _, value in cookies)
    assert only_filler(raised.other.requests("/verify")[0].headers) == LARGE


def test_the_waf_sees_the_last_header(raised):
    passes(raised, http1, "/waf")
    assert http1(raised.at, "/waf", LARGE + [("X-Last", "evil")]).status == 451


def test_websocket(raised):
    upgrade = [("Connection", "Upgrade"), ("Upgrade", "websocket")]

    def accept(seen, peer):
        accepted = [("Sec-WebSocket-Accept", accept_for(KEY).decode())]
        peer.sock.sendall(response(upgrade + accepted + LARGE, "101 Switching Protocols").replace(b"Content-Length: 2\r\n", b""))
        peer.sock.sendall(peer.exactly(4))
    raised.origin.answers["/ws"] = accept
    with connect(raised.at) as sock:
        peer = Peer(sock)
        sock.sendall(request("/ws", upgrade + [("Sec-WebSocket-Key", KEY.decode()), ("Sec-WebSocket-Version", "13")] + LARGE))
        got = read_response(peer)
        assert (got.status, only_filler(got.headers)) == (101, LARGE)
        sock.sendall(b"ping")
        assert peer.exactly(6) == b"okping"


def test_revalidation_replaces_the_stored_headers(raised):
    control = [("Cache-Control", "public, no-cache"), ("ETag", '"1"')]
    raised.origin.answers["/cached/stale"] = response(control + LARGE)
    passes(raised, http1, "/cached/stale")
    newer = [(name.upper(), "new") for name, _ in LARGE[1:]]
    raised.origin.answers["/cached/stale"] = response(control + newer, "304 Not Modified")[:-2]
    got = http1(raised.at, "/cached/stale", LARGE)
    assert got.body == b"ok" and [value for _, value in only_filler(got.headers)] == [LARGE[0][1]] + ["new"] * 999


def test_the_cache_in_memory_and_on_disk(raised):
    until(lambda: raised.metric("meridian_cache_disk_on") == 1, "the disk is on")
    raised.origin.answers["/cached/kept"] = response([("Cache-Control", "max-age=3600")] + LARGE)
    passes(raised, http1, "/cached/kept")
    passes(raised, http2, "/cached/kept")
    until(lambda: raised.metric("meridian_cache_disk_records") >= 1, "a record is on disk")
    raised.program.shut_down()
    raised.start()
    until(lambda: raised.metric("meridian_cache_disk_on") == 1, "the disk is on")
    passes(raised, http1, "/cached/kept")
    assert len(raised.origin.requests("/cached/kept")) == 1
