# SPDX-License-Identifier: Apache-2.0
"""Steering by error rate, with origins that pass their health checks. Each case has a service of its own in one
cluster. How long each decision takes is tested in virtual time: tests/unit/gtm/health/test_error_steering.c."""
import contextlib
import json
import re
import threading

import pytest

from clients import admin_get
from error_site import AP, EU, US, Clients, RateLimit, Site, hang, host_of
from origin import plain
from wait import until

ERROR = plain("broken\n", "500 Internal Server Error")
LOCAL, PATIENT = {"rescue": False}, {"rescue": False, "stall_timeout": "0s"}
SERVICES = {
    "errors": LOCAL, "hangs": LOCAL, "abandoned": LOCAL, "overloaded": PATIENT, "rescued": {},
    "cached": LOCAL | {"routes": [{"path": {"prefix": "/"}, "proxy": {"pool": "cached"}, "cache": {"store": "main"}}]},
    "everywhere": PATIENT, "network": PATIENT, "path": PATIENT, "polls": LOCAL, "most": PATIENT,
    "off": LOCAL | {"error_steering": False}, "control": LOCAL,
}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("errors"), SERVICES, rescue=True)
    for edge in site.edges.values():
        edge.config["stores"] = [{"name": "main"}]
    site.gtms["gtm-1"].config["steering"]["errors"] = {"hold": "20s", "step": "1s"}
    try:
        yield site.start()
    finally:
        site.stop()


def moves(site: Site, service: str) -> list[str]:
    return [line for line in site.gtms["gtm-1"].log().splitlines()
            if f"name={host_of(service)} " in line and "requests fail" in line]


def wait_until_moved(site: Site, service: str, region: str = EU) -> None:
    until(lambda: site.state(service, region) in ("limited", "returning"), f"clients of {service} leave {region}", 120)


def test_clients_leave_origins_that_fail_hang_or_are_overloaded(site):
    site.origin(EU, "abandoned").answers["/"] = hang  # the edge never sees this path answered
    site.origin(EU, "cached").answers["/"] = site.origin(EU, "errors").answers["/"] = ERROR
    site.origin(EU, "overloaded").answers["/"] = RateLimit(8)
    with contextlib.ExitStack() as stack:
        clients = {"errors": Clients(site, "errors"), "cached": Clients(site, "cached"),
                   "hangs": Clients(site, "hangs"), "abandoned": Clients(site, "abandoned", timeout_s=2),
                   "overloaded": Clients(site, "overloaded", networks=range(48), rps=12)}
        for each in clients.values():
            stack.enter_context(each)
        stack.callback(site.origin(EU, "hangs").stop)  # which ends the requests that hang
        clients["hangs"].wait_for_successes(8)
        site.origin(EU, "hangs").answers["/"] = hang
        until(lambda: moves(site, "hangs"), "clients of hangs are moved", 120)
        assert all(result.status == 200 for result in clients["hangs"].results), "no request had to time out first"
        for service in clients:
            until(lambda: moves(site, service), f"clients of {service} are moved", 120)
        for service, each in clients.items():
            regions = {result.region for result in each.wait_for_successes(12)}
            assert EU not in regions or service == "overloaded", service
    assert re.search(r"\d+% of requests failed or were slow \(\d+ of \d+ sampled in 3 s, from \d+ client networks?\)",
                     moves(site, "errors")[0])
    until(lambda: site.state("errors") == "returning", "the return begins", 120)


def test_the_reason_is_shown_with_its_numbers_and_clients_return(site):
    numbers = r"\d+% of requests fail at its origins, and are repeated or forwarded \(\d+ of \d+ sampled in 3 s\)"
    origin = site.origin(EU, "rescued")
    origin.answers["/"] = origin.answers["/order"] = ERROR
    with Clients(site, "rescued", region=EU):  # their resolvers never ask again
        until(lambda: not site.standing("rescued")["up"], "the region is out", 120)
        assert re.search(numbers, site.ctl("gtm-1", "explain", host_of("rescued"), "--client", "193.1.0.0/24"))
        assert re.search(numbers, site.ctl("gtm-1", "status"))
        assert re.search(numbers, site.ctl("gtm-1", "events"))
        assert re.search(numbers, json.dumps(json.loads(admin_get(site.admin("gtm-1"), "/overview"))))

        def post(body: bytes) -> tuple[int, str]:
            return site.request("rescued", site.address[f"{EU}-1"], 0, "/order", body=body)
        attempts = (f"order {number}".encode() for number in range(10000))
        until(lambda: f"origin={US}" in post(next(attempts))[1], "rescue forwards what still arrives", 120)
        bodies = [seen.body for region in (EU, US, AP) for seen in site.origin(region, "rescued").requests("/order")]
        assert len(bodies) == len(set(bodies)), "no request reached two origins"
        until(lambda: site.status(f"{EU}-1")["rescue"]["requests"]["errors"], "it is counted")
        del origin.answers["/"], origin.answers["/order"]
        until(lambda: site.standing("rescued")["admits_own_pct"] == 100 and site.standing("rescued")["up"], "clients return", 120)
        until(lambda: f"origin={EU}" in post(next(attempts))[1], "writes return", 120)


def slowly(first: bytes, rest: bytes):
    def answer(seen, peer) -> None:
        peer.sock.sendall(first)
        threading.Event().wait(8)
        peer.sock.sendall(rest)
    return answer


def test_what_moves_no_client(site):
    for region in EU, US, AP:
        site.origin(region, "everywhere").answers["/"] = site.origin(region, "path").answers["/broken"] = ERROR
    site.origin(EU, "network").answers |= {"/a": ERROR, "/b": ERROR}
    site.origin(EU, "off").answers["/"] = ERROR
    stream = slowly(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", b"0\r\n\r\n")
    site.origin(EU, "polls").answers |= {"/poll": slowly(b"", plain("news")), "/events": slowly(b"", plain("news")),
                                         "/stream": stream}
    with contextlib.ExitStack() as stack:
        polls = stack.enter_context(Clients(site, "polls", ["/poll", "/events", "/stream"], rps=6))
        stack.enter_context(Clients(site, "off"))
        stack.enter_context(Clients(site, "network", ["/a", "/b"], networks=[7], region=EU))
        for region in US, EU:
            stack.enter_context(Clients(site, "path", ["/", "/", "/broken"], region=region))
        for region in US, AP, EU:
            stack.enter_context(Clients(site, "everywhere", region=region, rps=5))
        until(lambda: site.state("network") == "one-network", "the network is named", 120)
        until(lambda: site.state("path") == "one-path", "the path is named", 120)
        until(lambda: all(site.state("everywhere", region) == "no-better-region" for region in (EU, US, AP)),
              "no region is better", 120)
        polls.wait_for_successes(12)
        # A real failure that begins now is acted on: so there was time to act on the others.
        site.origin(EU, "control").answers["/"] = ERROR
        stack.enter_context(Clients(site, "control"))
        wait_until_moved(site, "control")
        assert site.state("off") is None
    assert [line for service in ("network", "path", "polls", "off") for line in moves(site, service)] == []


def test_errors_remove_at_most_half_of_the_capacity(site):
    site.origin(EU, "most").answers["/"] = site.origin(US, "most").answers["/"] = ERROR
    with Clients(site, "most", region=EU), Clients(site, "most", region=US), Clients(site, "most", region=AP):
        until(lambda: [site.standing("most", region)["admits_own_pct"] for region in (EU, US, AP)] == [25, 25, 100],
              "the two failing regions lose half of three regions' capacity", 120)
        assert "steering.errors.max_capacity" in site.standing("most")["why_fewer"]
