# SPDX-License-Identifier: Apache-2.0
"""Limits of guards: requests in a time, requests at a time, bytes in a time; each in both directions, over each
version of HTTP, and counted together by two workers. Who is limited says so himself, by X-Key, so that no test
is in another's way; rates are so slow that no token comes back while one runs."""
import random
import re
import threading
import time

import pytest

from clients import curl
from cluster import WWW
from one_edge import OneEdge
from origin import plain
from program import run_tool
from wait import until

KEY = "$header_x_key"
BODY = random.Random(1).randbytes(96 << 10)  # compressed it is no shorter
LIMITS = {
    "rate": {"rate": "1/h", "burst": 5},
    "told": {"rate": "1/m", "burst": 2, "ratelimit_headers": "always", "status": 503},
    "trial": {"rate": "1/h", "dry_run": True},
    "slow": {"rate": "20/s", "burst": 1000, "delay_after": 2},
    "hand": {"concurrent": 2},
    "shared": {"bandwidth": "48KiB", "after": "24KiB"},
    "each": {"bandwidth": "64KiB", "key": None},
}


@pytest.fixture(scope="module")
def edge(tmp_path_factory):
    routes = [{"path": {"prefix": "/"}, "proxy": {"pool": "app"}},
              *({"path": {"prefix": f"/{name}/"}, "proxy": {"pool": "app"}, "guards": [name]} for name in LIMITS),
              {"path": {"prefix": "/coded/"}, "proxy": {"pool": "app"}, "guards": ["each"], 
               "compress": {"encodings": ["gzip"], "types": ["application/x-bytes"]}}]
    edge = OneEdge(tmp_path_factory.mktemp("limit"), routes,
                   access_log={"template": "$path $status $reason $guard"})
    config = edge.program.config
    config["workers"] = 2
    config["guards"] = [{"name": name, "limits": [{key: value for key, value in
                                                   {"name": "most", "key": KEY, **limit}.items() if value}]}
                        for name, limit in LIMITS.items()]
    edge.enable_http3()
    edge.start()
    yield edge
    edge.stop()


class Client:
    """Speaks one version of HTTP, and is somebody that no other test is."""

    def __init__(self, edge, version, name):
        self.edge, self.version, self.name = edge, version, name

    def __call__(self, path, *options, key=""):
        at, version = (self.edge.bridge.at, "--http1.1") if self.version == "h3" else (self.edge.at, self.version)
        return curl(f"http://{at}{path}", version, "-H", f"Host: {WWW}", "-H", f"X-Key: {self.name}{key}",
                    *options)


@pytest.fixture(params=["--http1.1", "--http2-prior-knowledge", "h3"])
def ask(edge, request):
    return Client(edge, request.param, request.node.name)


def test_as_many_pass_as_the_rate_and_its_burst_allow(edge, ask):
    answers = [ask("/rate/a", "-i") for _ in range(8)]
    assert [answer.status for answer in answers] == [200] * 6 + [429] * 2
    refused = answers[-1].body.lower()
    assert 'ratelimit-policy: "most";q=6;w=21600' in refused
    wait_s = re.search(r'ratelimit: "most";r=0;t=(\d+)', refused)[1]
    assert f"retry-after: {wait_s}" in refused and 3000 <= int(wait_s) <= 3600
    assert "ratelimit" not in answers[0].body.lower()
    assert ask("/rate/a", key="other").status == 200
    assert "guard-rate rate/most" in edge.log_line("/rate/a 429")


def test_clients_can_be_told_before_it_is_too_late(edge, ask):
    edge.origin.answers["/told/a"] = plain("told", RateLimit='"theirs";r=7;t=1')
    first = ask("/told/a", "-i")
    assert first.status == 200 and 'ratelimit: "most";r=2;t=120' in first.body.lower()
    assert 'ratelimit: "theirs";r=7;t=1' in first.body.lower()
    assert [ask("/told/a").status for _ in range(3)] == [200, 200, 503]


def test_a_dry_run_lets_all_pass_and_says_who_would_not(edge, ask):
    before = edge.metric('meridian_edge_guard_spared_total{guard="trial",rule="most"}')
    assert [ask("/trial/a").status for _ in range(3)] == [200] * 3
    assert edge.metric('meridian_edge_guard_spared_total{guard="trial",rule="most"}') == before + 2


def test_who_comes_before_his_time_waits_for_it(ask):
    began = time.monotonic()
    assert [ask("/slow/a").status for _ in range(6)] == [200] * 6
    assert time.monotonic() - began >= 3 / 20  # two of the burst did not wait


def test_as_many_are_in_hand_as_may_be(edge, ask):
    begun, go_on = [], threading.Event()

    def hold(_seen, peer):
        begun.append(peer)
        go_on.wait(20)
        peer.sock.sendall(plain("held"))

    edge.origin.answers["/hand/held"] = hold
    held = []
    threads = [threading.Thread(target=lambda: held.append(ask("/hand/held").status)) for _ in range(2)]
    for thread in threads:
        thread.start()
    until(lambda: len(begun) == 2, "two are in hand")
    refused = ask("/hand/a", "-i")
    assert refused.status == 429 and 'q=2;qu="concurrent-requests"' in refused.body
    assert ask("/hand/a", key="other").status == 200
    go_on.set()
    for thread in threads:
        thread.join()
    assert held == [200, 200]
    until(lambda: ask("/hand/a").status == 200, "they are no longer in hand")


def test_who_goes_is_no_longer_in_hand(edge, ask):
    over = threading.Event()

    def late(_seen, peer):
        over.wait(20)
        peer.sock.sendall(plain("late"))

    edge.origin.answers["/hand/late"] = late
    for _ in range(2):
        assert ask("/hand/late", "--max-time", "0.3").exit == 28
    if ask.version != "--http1.1":  # who closes a connection of HTTP/1.1 may still read
        until(lambda: ask("/hand/a").status == 200, "nobody is in hand")
    over.set()
    until(lambda: ask("/hand/a").status == 200, "nobody is in hand")


@pytest.mark.parametrize("path", ["/each/a", "/coded/a", "/shared/a"])
def test_a_body_leaves_as_slowly_as_it_should_and_whole(edge, ask, tmp_path, path):
    edge.origin.answers[path] = plain(BODY, Content_Type="application/x-bytes")
    began = time.monotonic()
    assert ask(path, "--compressed", "-o", str(tmp_path / "body")).status == 200
    assert time.monotonic() - began >= 0.4  # 96 KiB, of which 72 or 64 may leave in the first moment
    assert (tmp_path / "body").read_bytes() == BODY


def test_responses_of_one_key_share_the_bandwidth(edge, ask):
    edge.origin.answers["/shared/b"] = plain(BODY[:60 << 10])
    began = time.monotonic()
    threads = [threading.Thread(target=ask, args=("/shared/b", "-o", "/dev/null")) for _ in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert time.monotonic() - began >= 0.4  # 2 * 36 KiB behind what is free, of which 48 leave at once


def test_a_reload_forgets_nothing(edge):
    ask = Client(edge, "--http1.1", "reload")
    assert [ask("/rate/b").status for _ in range(7)] == [200] * 6 + [429]
    edge.program.config["guards"][0]["limits"][0]["burst"] = 6
    edge.reload()
    until(lambda: ask("/rate/b").status == 200, "the new burst holds")
    until(lambda: ask("/rate/b").status == 429, "the new burst is used up")


@pytest.mark.parametrize("limit, fault", [
    ({"rate": "1/s"}, "expected a \"key\""),
    ({"rate": "1/s", "concurrent": 1, "key": "a"}, "expected exactly one of"),
    ({"rate": "1/s", "key": "$client_adress"}, "client_address"),
    ({"concurrent": 1, "key": "a", "burst": 2}, "\"burst\" requires \"rate\""),
    ({"rate": "1/h", "key": "a", "burst": 1000}, "more than 31 days"),
])
def test_what_is_no_limit_is_an_error(edge, tmp_path, limit, fault):
    path = tmp_path / "edge.yaml"
    path.write_text("guards: [{name: a, limits: [{name: b, %s}]}]\n" % ", ".join(
        f"{key}: {value}" for key, value in limit.items()))
    assert fault in run_tool("meridian-edge", "--check", str(path), status=78)
