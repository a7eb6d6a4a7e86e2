# SPDX-License-Identifier: Apache-2.0
"""`top --by`, `tail` and `tail --id` answer for the whole cluster, and only to those who may see personal data."""
import collections
import contextlib
import json
import random
import signal
import socket
import subprocess
import threading

import pytest

from clients import curl, dig, raw
from cluster import CLIENTS, WWW, ZONE_NAME
from origin import plain
from rescue_site import EU, US
from top_tail_site import PRIVATE, TOKEN, Site
from wait import until


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("site")) as site:
        yield site


@contextlib.contextmanager
def following(site, *words):
    """Yields the lists of a running tail's records and warnings."""
    tail = subprocess.Popen(site.words("tail", "--json", *words), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    records, warnings = [], []
    readers = [threading.Thread(target=lambda: records.extend(map(json.loads, tail.stdout))),
               threading.Thread(target=lambda: warnings.extend(tail.stderr))]
    for reader in readers:
        reader.start()
    try:
        yield tail, records, warnings
    finally:
        tail.kill()
        tail.wait()
        for reader in readers:
            reader.join()


def pipeline(site, edge: str, requests: list[str]) -> None:
    host, port = site.http(edge).split(":")
    with socket.create_connection((host, port), timeout=60) as conn:
        text = "".join(f"GET {request}\r\n\r\n" for request in requests) + f"GET /local/ HTTP/1.0\r\nHost: {PRIVATE}\r\n\r\n"
        sender = threading.Thread(target=conn.sendall, args=(text.encode(),))
        sender.start()
        n = b"".join(iter(lambda: conn.recv(1 << 20), b"")).count(b"HTTP/1.1 ")
        sender.join()
    assert n == len(requests) + 1


def test_top_counts_each_key_over_all_edges(site):
    mine = ("--client", "127.0.1.0/24")
    site.send(EU, *(f"/users/{n}?page={n}" for n in range(7)), "/broken", source="127.0.1.1")
    site.send(US, *(f"/users/{n}?page=1" for n in range(2)), "/broken", "/admin/", source="127.0.1.2")
    site.send(US, "/local/", source="127.0.1.2", host=PRIVATE)
    until(lambda: site.top("client", *mine) == [("127.0.1.1", 8), ("127.0.1.2", 5)], "both clients are listed")
    assert site.top("path", *mine, "--limit", 2) == [("/users/*?page", 9), ("/broken", 2)]
    assert site.top("path", *mine, "--sort", "errors") == [("/broken", 2)]
    assert site.top("host", *mine) == [(WWW, 12), (PRIVATE, 1)]
    assert site.top("status", *mine) == [("200", 10), ("500", 2), ("403", 1)]
    assert site.top("origin", *mine) == [(f"app {site.origins[f'{region}-origin-1'].address}", n)
                                         for region, n in (("eu-west", 8), ("us-east", 3))]
    for words, expected in {("--region", "us-east"): 5, ("--edge", EU): 8, ("--service", "private"): 1, ("--status", "4xx,500"): 3,
                            ("--status", "failed"): 2, ("--path", "/users/*?page"): 9, ("--path", "/users/1"): 2,
                            ("--host", PRIVATE.upper()): 1}.items():
        assert sum(n for _, n in site.top("client", *mine, *words)) == expected, words
    assert "/users/*?page" in site.run("top", "--by", "path", "--since", "10m", "--count", 1, *mine).stdout


def test_the_top_ten_of_a_zipf_trace_are_right(site):
    ranks = random.Random(1).choices(range(1, 100_001), [1 / rank for rank in range(1, 100_001)], k=9000)
    paths = ["/local/zipf/" + "".join(chr(ord("a") + int(digit)) for digit in str(rank)) for rank in ranks]
    for edge, part in (EU, paths[::2]), (US, paths[1::2]):
        pipeline(site, edge, [f"{path} HTTP/1.1\r\nHost: {WWW}" for path in part])
    counts = collections.Counter(paths)
    listed = site.top("path", "--path", "/local/zipf/", "--limit", 10)
    assert [n for _, n in listed] == [n for _, n in counts.most_common(10)] == [counts[path] for path, _ in listed]


def test_status_names_the_worst_path_and_client(site):
    def slow(_, peer):
        threading.Event().wait(1.1)
        peer.sock.sendall(plain("late"))

    def worst() -> dict | None:
        site.send(US, *["/broken"] * 10, source="127.0.2.9")
        return next((problem for problem in site.json("status")["problems"] if problem["kind"] == "errors"), None)

    site.serve("/report", slow)
    site.send(US, "/report", source="127.0.2.1")
    problem = until(worst, "errors are listed", 60, 0.3)
    assert (problem["worst_path"]["key"], problem["worst_client"]["key"]) == ("/broken", "127.0.2.9")
    assert "worst client: 127.0.2.9" in until(lambda: worst() and site.run("status").stdout, "errors are listed")
    assert site.top("client", "--sort", "latency", "--client", "127.0.2.0/24")[0] == ("127.0.2.1", 1)
    assert site.top("path", "--status", "slow", "--client", "127.0.2.0/24") == [("/report", 1)]
    public = [site.run("status", "--json", scope="read").stdout] + [
        curl(f"http://{site.admin(member)}{route}").body for member in (US, "gtm-1")
        for route in ("/overview", "/status", "/metrics", "/events", "/history")]
    assert not [text for text in public if "127.0.2.9" in text or "/broken" in text]


@pytest.mark.parametrize("route", ["/top?by=client", "/tail?since=1h", "/tail?dns=1", "/tail?local=1"])
def test_it_needs_credentials(site, route):
    for member, at in (EU, ""), ("gtm-1", ""), ("gtm-1", f"&at={EU}"), (EU, "&at=gtm-1"):
        assert curl(f"http://{site.admin(member)}{route}{at}").status == 403
    token = ("-H", f"Authorization: Bearer {TOKEN}")
    assert curl(f"http://{site.admin('gtm-1')}{route}", *token).status == 200
    for at in US, "gtm-1":  # an edge's credentials reach no other member
        assert curl(f"http://{site.admin(EU)}{route}&at={at}", *token).status == 403


def test_it_needs_its_own_scope(site):
    for command in ("top", "--by", "path", "--count", 1), ("tail", "--for", "0s"):
        assert "scope requests" in site.run(*command, scope="read,traffic,rollout", status=77).stderr
        site.run(*command, scope="requests")
    assert f"not included: {US}: only a GTM can ask" in site.ctl(EU, "tail", "--for", "0s")


def test_secrets_are_left_out_and_markup_stays_text(site):
    site.send(EU, "/a;jsessionid=SECRET/b?token=SECRET&SECRET&SECRET==&q=SECRET", source="127.0.3.1",
              Cookie="session=SECRET", Authorization="Bearer SECRET", Referer="http://x/?SECRET")
    record, = until(lambda: site.recorded("--client", "127.0.3.1"), "it is recorded")
    assert record["path"] == "/a;jsessionid/b?token&*&*&q"
    for target in b"/\x1b[2J", b"http://user:SECRET@host/", b"/odd/\xc2\x9b\xff<b>":
        raw(site.http(EU), b"GET " + target + f" HTTP/1.1\r\nHost: {WWW}\r\nConnection: close\r\n\r\n".encode())
    for words in ("tail", "--for", "0s", "--edge", EU, "--status", "400"), ("top", "--by", "path", "--count", 1, "--limit", 100):
        for form in (), ("--json",):
            text = site.run(*words, "--since", "10m", *form).stdout
            assert text and "SECRET" not in text and text.isascii() and text.replace("\n", "").isprintable()


def test_an_id_finds_the_request(site):
    site.serve("/static/echo", lambda seen, peer: peer.sock.sendall(plain("ok", X_Request_Id=seen.header("X-Request-Id"))))
    miss, hit = (site.send(EU, "/static/echo") for _ in range(2))
    assert len(hit.headers.get_all("X-Request-Id")) == 1
    (first,), (second,) = site.hops(miss), site.hops(hit)
    assert (first["cache"], first["origin"], first["tries"]) == ("miss", site.origins["eu-west-origin-1"].address, 1)
    assert 0 <= first["first_byte_us"] <= first["duration_us"]
    assert (second["cache"], second["route"], second["service"], second["member"]) == ("hit", "/static/", "web", EU)

    refused = site.send(EU, "/admin/x")
    assert f"Request ID: {refused.getheader('X-Request-Id')}" in refused.body.decode()
    assert site.hops(refused)[0]["guard"].startswith("staff")
    text = site.run("tail", "--id", refused.getheader("X-Request-Id")).stdout
    assert "routes[3] /admin/" in text and "403" in text and "guard-denied" in text
    assert b"X-Request-ID: " in raw(site.http(EU), b"GET / HTTP/1.1\r\nbroken\r\n\r\n")
    assert "no edge has a record" in site.run("tail", "--id", "unknown", status=1).stderr


def test_an_id_finds_every_edge_that_the_request_passed(site):
    numbers = iter(range(1000))
    shielded = until(lambda: (response := site.send(EU, f"/shielded/{next(numbers)}")) and b"us-east" in response.body and response,
                     "the shield is used", 60, 0.2)
    assert [(hop["member"], hop["cache_peer"]) for hop in site.hops(shielded, 2)] == [(EU, US), (US, EU)]

    site.ctl(EU, "drain", "edge")
    try:
        rescued = until(lambda: (response := site.send(EU, "/moved")) and b"us-east" in response.body and response, "it is forwarded")
        front, back = site.hops(site.send(EU, "/moved", source="127.0.4.1"), 2)
        assert (front["member"], front["rescue"], front["rescue_with"]) == (EU, "drained", "us-east")
        assert (back["member"], back["rescue_with"], back["origin"]) == (US, EU, site.origins["us-east-origin-1"].address)
        assert "forwarded to us-east" in site.run("tail", "--id", rescued.getheader("X-Request-Id")).stdout
        for words in (), ("--region", "us-east"):  # once in the cluster, and also where it was served
            assert site.top("path", "--client", "127.0.4.1", *words) == [("/moved", 1)]
        until(lambda: site.send(EU, "/moved") and json.loads(site.ctl("gtm-1", "top", "--count", 1, "--json"))[
            "regions"]["us-east"]["rescued_in_rps"], "the region shows forwarded requests", 60, 0.3)
    finally:
        site.ctl(EU, "undrain", "edge")


def test_tail_follows_all_edges_and_names_a_silent_one(site):
    with following(site, "--path", "/follow/", "--status", "2xx") as (_, records, warnings):
        until(lambda: site.send(EU, "/follow/ready") and records, "tail runs", 60, 0.3)
        for n in range(10):
            site.send((EU, US)[n % 2], f"/follow/{n}", "/other")
        # Each edge is polled at its own time, so only the records of one edge are in order.
        until(lambda: {"/follow/8", "/follow/9"} <= {r["path"] for r in records}, "the last of each edge arrives")
        assert sorted((r["path"], r["member"]) for r in records if r["path"][-1].isdigit()) == [
            (f"/follow/{n}", (EU, US)[n % 2]) for n in range(10)]
        site.edges[US].signal(signal.SIGSTOP)
        try:
            until(lambda: any(f"not included: {US}" in line for line in warnings), "the silent edge is named")
            site.send(EU, "/follow/meanwhile")
            until(lambda: records[-1]["path"] == "/follow/meanwhile", "the others are still followed")
        finally:
            site.edges[US].signal(signal.SIGCONT)
    site.settle()


def test_a_stopped_reader_delays_nothing_and_a_flood_is_sampled(site):
    def says_so():
        assert "sampled: showing" in "".join(warnings) and "too fast" in "".join(warnings), warnings
        return True

    def flood():
        """A poll that times out loses its counts, so a busy machine may need a second flood."""
        tail.send_signal(signal.SIGSTOP)
        pipeline(site, EU, [f"/local/flood/{'x' * 200}?{'y' * 200} HTTP/1.1\r\nHost: {WWW}"] * 6000)
        tail.send_signal(signal.SIGCONT)
        return until(says_so, "it says so")

    failure = site.send(EU, "/broken")
    with following(site, "--path", "/local/flood", "--edge", EU) as (tail, records, warnings):
        until(lambda: site.send(EU, "/local/flood") and records, "tail runs", 60, 0.3)
        until(flood, "the flood is reported", 60)
    assert 100 < len(records) < 1000
    assert site.hops(failure)[0]["status"] == 500, "a failure outlasts the successes"


def test_long_records_of_one_edge_displace_no_others(site):
    def members() -> set[str]:
        late = threading.Timer(0.7, site.edges[US].signal, [signal.SIGCONT])  # the parts are merged in order of arrival
        site.edges[US].signal(signal.SIGSTOP)
        late.start()
        try:
            return {record["member"] for record in site.recorded("--path", "/long/")}
        finally:
            late.join()

    path, host = "/long/" + "x" * 250, ".".join(["y" * 60] * 4)
    pipeline(site, EU, [f"{path} HTTP/1.1\r\nHost: {host}"] * 199)
    site.send(US, path, host=host)
    until(lambda: members() == {EU, US}, "both edges are shown")
    site.settle()


def test_a_status_selects_a_refusal_that_is_no_4xx(site):
    assert site.send(EU, "/admin/call", **{"Content-Type": "application/grpc"}).status == 200
    record, = until(lambda: site.recorded("--path", "/admin/call", "--status", "200"), "it is found")
    assert record["result"] == "refused"


def test_tail_follows_dns_queries(site):
    def seen(records, *query, **more) -> dict:
        return until(lambda: dig(site.dns("gtm-1"), WWW, subnet="198.51.100.0/24") and dig(site.dns("gtm-1"), *query, **more) and records,
                     "a query is shown", 60, 0.3)

    site.settle()
    with following(site, "--dns", "--client", "193.1.0.7", "--service", "web") as (_, records, _warnings):
        assert {(r["member"], r["name"].rstrip("."), r["rcode"], r["subnet"], r["answer_region"]) for r in seen(
            records, WWW, subnet=CLIENTS["eu-west"])} == {("gtm-1", WWW, "NOERROR", CLIENTS["eu-west"], "eu-west")}
    with following(site, "--dns", "--status", "nxdomain") as (_, records, _warnings):
        assert {(r["name"].rstrip("."), r["type"]) for r in seen(records, f"none.{ZONE_NAME}", "MX")} == {(f"none.{ZONE_NAME}", "MX")}


@pytest.mark.parametrize("words, cause", [
    (("top", "--by", "agent"), "by: expected"), (("top", "--by", "path", "--sort", "up"), "sort: expected"),
    (("top", "--since", "8d"), "7 days"), (("top", "--by", "path", "--limit", "0"), "limit: expected"),
    (("tail", "--client", "shop"), "client: expected"), (("tail", "--status", "5x"), "status: expected"),
    (("tail", "--path", "/a?b=c"), "values are not recorded"), (("tail", "--dns", "--path", "/"), "no path"),
    (("tail", "--host", "example.com:8080"), "without a scheme or a port")])
def test_a_wrong_option_is_named(site, words, cause):
    assert cause in site.run(*words, status=64).stderr


def test_an_unknown_name_is_an_error(site):
    assert "no member is selected" in site.run("tail", "--region", "nowhere", status=1).stderr
    assert "not included: us-esat: no member" in site.run("top", "--by", "host", "--count", "1", "--region", "eu-west,us-esat").stderr
    assert "no service named nothing" in site.run("top", "--since", "1m", "--service", "nothing").stderr
    assert "no such service" in site.run("tail", "--service", "nothing", status=1).stderr


def test_a_service_can_turn_it_off_and_a_log_can_truncate_addresses(site):
    site.send(US, "/before", host=PRIVATE, source="127.0.5.1")
    until(lambda: site.recorded("--client", "127.0.5.1"), "it is recorded")
    config = site.edges[US].config
    config["services"][1]["record_requests"] = False
    config["log"]["truncate_addresses"] = True
    del config["forwarded"]["request_id_response"]
    site.reload(US)
    until(lambda: not site.recorded("--client", "127.0.5.1"), "the earlier record is gone")
    until(lambda: not site.send(US, "/local/").getheader("X-Request-Id"), "responses have no ID")
    assert site.send(US, "/after", host=PRIVATE, source="127.0.5.1").status == 200
    site.send(US, "/local/public", source="127.0.5.1")
    records = until(lambda: site.recorded("--client", "127.0.5.0/24"), "the other service is recorded")
    assert [(record["path"], record["client"]) for record in records] == [("/local/public", "127.0.5.0")]
    assert "record_requests: false" in site.run("tail", "--service", "private", "--edge", US, status=1).stderr
