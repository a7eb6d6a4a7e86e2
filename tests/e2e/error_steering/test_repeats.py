# SPDX-License-Identifier: Apache-2.0
"""A read that fails in its region is repeated in another. Each case has a service of its own in one cluster."""
import collections
import concurrent.futures
import itertools
import os
import random
import signal
import socket
import struct
import threading

import pytest
from hyperframe.frame import DataFrame, RstStreamFrame

from error_site import AP, EU, US, hang, host_of
from h2_origin import H2Origin
from h2_wire import H2
from origin import plain
from repeat_site import EDGE, ERROR, Service, new_site, only, pools, regions, reply, reset, route, served, steered_name
from wait import until

FAULTS = {"500": ERROR, "503": reply("503 Service Unavailable"), "reset": reset,
          "malformed": lambda seen, peer: peer.sock.sendall(b"nonsense\r\n\r\n")}
CACHES = {"cached": {}, "shared": {"share": "region"}, "shielded": {"shield": US}, "shield-here": {"shield": EU},
          "sliced": {"slice": "64KiB"}}
CACHE_FAULTS = list(itertools.product(CACHES, ("500", "reset")))
STALE = {"500": ("cached", ERROR), "reset": ("cached", reset), "shared": ("shared", ERROR)}
PAGES = {"small": (b"sorry\n", {}), "large": (os.urandom(3_000_000), {}), "close": (os.urandom(200_000), {"Connection": "close"})}
OTHER_REGIONS = {"fails": reply("502 Bad Gateway"), "resets": reset, "hangs": hang}
SERVICES = {name: {} for name in [
    *(f"all-{fault}" for fault in FAULTS), "one-route", "head", "h2-500", "h2-reset", "h2-page", "not-implemented",
    "writes-500", "writes-reset", *(f"{other}-{page}" for other in OTHER_REGIONS for page in PAGES), "declined", "edge-hangs",
    "everywhere-100", "everywhere-30", "fenced", "fenced-in", "regional", "refused-403", "refused-429", "sticky", "leaves",
    "abandoned", "reload", "upgrade", "impatient", "reset-hangs", "turns-fatal", "drained", "drained-edge", "no-origin",
    *(f"drained-{other}" for other in OTHER_REGIONS)]} | {
    **{f"{cache}-{fault}": route(f"{cache}-{fault}", cache={"store": "main"} | CACHES[cache]) for cache, fault in CACHE_FAULTS},
    **{f"collapsed-{fault}": route(f"collapsed-{fault}", cache={"store": "main"}) for fault in ("500", "reset")},
    **{f"film-{fault}": route(f"film-{fault}", cache={"store": "main", "slice": "64KiB"}) for fault in ("500", "reset")},
    "cached-reset-hangs": route("cached-reset-hangs", cache={"store": "main"}),
    "timeout": route("timeout", timeouts={"first_byte": "1s"}),
    **{f"total-{fault}": route(f"total-{fault}", timeouts={"total": "5s"}) | {"stall_timeout": "60s"} for fault in ("503", "reset")},
    **{f"stale-{name}": route(f"stale-{name}", cache={"store": "main"} | CACHES[cache]) for name, (cache, _) in STALE.items()},
    "repeat-off-dies": route("repeat-off-dies", {"repeat": False}),
    "repeat-off": route("repeat-off", {"repeat": False}), "steering-off": {"error_steering": False}}
for _name in "leaves", "reload", "upgrade":
    SERVICES[_name] = {"stall_timeout": "60s"}  # the test decides when the repeat ends


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = new_site(tmp_path_factory.mktemp("repeats"), SERVICES, edges_in_eu=2)
    for service in "h2-500", "h2-reset", "h2-page":
        site.origins[service] = origin = H2Origin()
        for edge in site.edges_of(EU):
            pools(site, service)[edge.name].update(protocol="http2", origins=[origin.address])
    for pool in pools(site, "sticky").values():
        pool["sticky"] = {"cookie": "at"}
    steered_name(site, "fenced")["overrides"] = [{"countries": ["IE"], "regions": [EU, AP], "strict": True}]
    steered_name(site, "fenced-in")["overrides"] = [{"countries": ["IE"], "regions": [EU], "strict": True}]
    steered_name(site, "regional")["regions"] = [EU, AP]
    try:
        yield site.start()
    finally:
        site.stop()


# -- reads are served ----------------------------------------------------------------------------------

@pytest.mark.parametrize("fault", FAULTS)
def test_no_read_fails_when_all_fail_at_the_origins(site, fault):
    service = Service(site, f"all-{fault}")
    service.answer(FAULTS[fault])
    assert regions(service.send_many(f"/{page}/{n}" for n in range(20) for page in ("news", "cart", "help"))) == {US: 60}


def drained_service(site, name: str) -> Service:
    service = Service(site, name)
    site.ctl("gtm-1", "drain", "service", name, "--region", EU, "--ramp", "0s")
    until(lambda: service.send().region == US, "the drained region forwards")
    return service


def test_a_read_that_a_drained_region_has_forwarded_is_repeated(site):
    service = drained_service(site, "drained")
    service.answer(ERROR, US)
    service.origins[AP].answers["/everywhere"] = ERROR
    assert regions(service.send_many(["/everywhere"] * 10)) == {500: 10}
    until(lambda: regions(service.send_many(f"/{n}" for n in range(20))) == {AP: 20}, "failed repeats are made up for")
    until(lambda: ["/19", "200", "done", f"repeat:{AP}"] in service.log(), "the access log has the repeat")


def test_so_is_one_that_a_drained_edge_has_passed_to_its_neighbour(site):
    service = Service(site, "drained-edge")
    site.ctl(EDGE, "drain", "edge")
    try:
        until(lambda: service.send() and ["/", "200", "done", f"drained:{EU}"] in service.log(), "the drained edge forwards")
        service.answer(ERROR)
        assert regions(service.send_many(f"/{n}" for n in range(20))) == {US: 20}
    finally:
        site.ctl(EDGE, "undrain", "edge")
    service.repair()
    until(lambda: service.send("/back") and ["/back", "200", "done", "-"] in service.log(), "the edge serves again")


def test_and_one_that_has_found_no_origin(site):
    service = Service(site, "no-origin")
    service.answer(ERROR, US)
    service.origins[EU].stop()
    assert service.send().region == AP


def test_only_the_route_that_fails_leaves(site):
    service = Service(site, "one-route")
    service.warm_up("/", "/cart")
    service.origins[EU].answers["/cart"] = ERROR
    replies = service.send_many(["/cart", "/", "/", "/"] * 40)
    assert regions(replies[::4]) == {US: 40} and regions(replies) == {US: 40, EU: 120}


def test_head_and_options_are_repeated(site):
    service = Service(site, "head")
    service.answer(ERROR)
    head = service.send(method="HEAD")
    assert (head.region, head.headers["Content-Length"], head.body) == (US, "5", b"")
    assert service.send(method="OPTIONS").region == US


def test_a_timeout_is_repeated(site):
    service = Service(site, "timeout")
    service.answer(hang)
    assert service.send().region == US


@pytest.mark.parametrize("fault", ["500", "reset"])
def test_an_http2_origins_failure_is_repeated(site, fault):
    service = Service(site, f"h2-{fault}")
    site.origins[service.name].answers["/"] = lambda conn, stream: (
        conn.answer(stream, b"broken", "500") if fault == "500" else conn.say(RstStreamFrame(stream, error_code=2)))
    assert regions(service.send_many(["/"] * 30)) == {US: 30}


@pytest.mark.parametrize("cache,fault", CACHE_FAULTS)
def test_no_cache_miss_fails(site, cache, fault):
    service = Service(site, f"{cache}-{fault}")
    for region in US, AP:
        service.answer(served(region, Cache_Control="max-age=1000"), region)
    service.answer(FAULTS[fault])
    for edge in EDGE, f"{US}-1":
        assert regions(service.send_many((f"/{edge}/{n}" for n in range(25)), edge=edge)) == {US: 25}


@pytest.mark.parametrize("fault", ["500", "reset"])
def test_requests_that_waited_for_one_that_failed_are_served(site, fault):
    service, all_wait = Service(site, f"collapsed-{fault}"), threading.Event()
    service.answer(lambda seen, peer: all_wait.wait(60) and FAULTS[fault](seen, peer))
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        replies = pool.map(service.send, ["/"] * 20)
        until(lambda: site.metric(EDGE, "meridian_edge_requests_open") >= 20, "all requests wait")
        all_wait.set()
        assert regions(list(replies)) == {US: 20}


@pytest.mark.parametrize("fault", ["500", "reset"])
def test_a_download_that_is_stored_in_part_is_completed(site, fault):
    def part(seen, peer) -> None:
        first, last = map(int, seen.header("Range").removeprefix("bytes=").split("-"))
        peer.sock.sendall(plain(film[first:last + 1], "206 Partial Content", ETag='"1"', Cache_Control="max-age=1000",
                                Content_Range=f"bytes {first}-{last}/{len(film)}"))
    service, film = Service(site, f"film-{fault}"), os.urandom(6 * 65536)
    service.answer(part, EU, US, AP)
    assert service.send("/film", headers={"Range": "bytes=0-99"}).body == film[:100]
    service.answer(FAULTS[fault])
    assert [service.send("/film").body == film for _ in range(3)] == [True] * 3


# -- what is never repeated ----------------------------------------------------------------------------

@pytest.mark.parametrize("fault", ["500", "reset"])
def test_no_write_reaches_two_regions(site, fault):
    service = Service(site, f"writes-{fault}")
    service.warm_up()  # which leaves keep-alive connections
    service.answer(FAULTS[fault])
    assert service.send(method="DELETE").status >= 500
    for method in ["POST", "PUT", "DELETE", "PATCH"] * 5:
        service.send_many(["/"] * 3, method=method)
    service.wait_until_served_in(US, method="POST")
    serials = [{seen.header("Serial") for seen in service.arrivals(region)} for region in (EU, US, AP)]
    assert max(collections.Counter(itertools.chain(*serials)).values()) == 1


def test_a_501_is_the_answer(site):
    service = Service(site, "not-implemented")
    service.answer(reply("501 Not Implemented"))
    assert service.send().status == 501 and not service.arrivals(US, AP)


@pytest.mark.parametrize("status", [403, 429])
def test_a_client_that_the_origin_refuses_stays_refused(site, status):
    service = Service(site, f"refused-{status}")
    service.warm_up(rps=20)
    assert regions(service.send_many(["/"] * 8, network=99)) == {EU: 8}, "it is served until it misbehaves"
    service.answer(only(lambda seen: seen.header("X-Forwarded-For") == "127.0.99.1", reply(f"{status} No"), served(EU)))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        others = pool.submit(service.send_many, ["/"] * 20, rps=5)
        assert regions(service.send_many(["/"] * 160, rps=40, network=99)) == {status: 160}
        assert regions(others.result()) == {EU: 20}


def test_a_session_stays_at_its_origin(site):
    service = Service(site, "sticky")
    cookie = {"Cookie": service.send().headers["Set-Cookie"].partition(";")[0]}
    service.origins[EU].answers["/cart"] = ERROR
    assert regions(service.send_many(["/", "/", "/cart"] * 20, headers=cookie)) == {EU: 40, 500: 20}


def test_a_route_can_turn_repeats_off(site):
    service = Service(site, "repeat-off")
    service.answer(ERROR)
    assert service.send().status == 500
    service.wait_until_served_in(US)
    assert max(collections.Counter(seen.header("Serial") for seen in service.arrivals()).values()) == 1


def crash(service: Service, *where: str) -> None:
    for region in where:
        service.answer(lambda seen, peer, origin=service.origins[region]: origin.stop(), region)


def test_so_it_can_for_a_rescued_read_whose_origin_dies(site):
    service = Service(site, "repeat-off-dies")
    service.origins[EU].stop()
    assert service.send().region == US
    crash(service, US)
    assert service.send().status == 502 and not service.arrivals(AP)


def test_a_known_read_that_has_crashed_two_regions_reaches_no_third(site):
    service = Service(site, "turns-fatal")
    service.origins[EU].stop()
    assert service.send().region == US  # both edges now know it
    service.origins[EU].start()
    service.wait_until_served_in(EU)
    crash(service, EU, US, AP)
    assert service.send().status == 502 and not service.arrivals(AP)


def test_without_error_steering_nothing_leaves(site):
    service = Service(site, "steering-off")
    service.answer(ERROR)
    assert regions(service.send_many(["/"] * 60)) == {500: 60}


@pytest.mark.parametrize("name,expected", [("fenced", AP), ("regional", AP), ("fenced-in", 500)])
def test_geofences_and_regions_apply(site, name, expected):
    service = Service(site, name, targets=() if expected == 500 else (expected,))
    service.answer(ERROR)
    assert regions(service.send_many(["/"] * 40)) == {expected: 40} and not service.arrivals(US)


# -- the repeat is of no use ---------------------------------------------------------------------------

def fail_with_page(service: Service, page: str) -> None:
    body, headers = PAGES[page]

    def answer(seen, peer) -> None:
        reply("503 Maintenance", body, Retry_After="7", Set_Cookie="a=b", **headers)(seen, peer)
        if headers:
            raise EOFError
    service.answer(answer)


def assert_gets_page(service: Service, page: str, path: str = "/") -> None:
    got = service.send(path)
    assert (got.status, got.headers.get("Retry-After"), got.headers.get("Set-Cookie")) == (503, "7", "a=b")
    assert got.body == PAGES[page][0] and got.took_s < 20


@pytest.mark.parametrize("other", OTHER_REGIONS)
def test_the_client_gets_its_own_origins_error_page(site, other):
    def check(page: str) -> None:
        service = Service(site, f"{other}-{page}")
        fail_with_page(service, page)
        service.answer(OTHER_REGIONS[other], US, AP)
        assert_gets_page(service, page)
        assert (len(service.arrivals(EU)), len(service.arrivals(US)), len(service.arrivals(AP))) == (1, 1, 0)
        until(lambda: service.log() == [["/", "503", "done", f"repeat-failed:{US}"]], "the access log has the repeat")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(check, PAGES))


@pytest.mark.parametrize("other", OTHER_REGIONS)
def test_the_client_of_a_drained_region_gets_the_first_error_page(site, other):
    service = drained_service(site, f"drained-{other}")
    service.answer(reply("503 Maintenance", PAGES["large"][0], Retry_After="7", Set_Cookie="a=b"), US)
    service.answer(OTHER_REGIONS[other], AP)
    assert_gets_page(service, "large", "/page")
    assert [sum("/page" in seen.line for seen in service.arrivals(region)) for region in (EU, US, AP)] == [0, 1, 1]
    until(lambda: ["/page", "503", "done", f"drained:{US}"] in service.log(), "the access log has the first attempt")


def test_the_client_gets_an_http2_origins_error_page(site):
    def answer(conn, stream) -> None:
        conn.say(conn.head_of(stream, (":status", "503"), ("retry-after", "7")), DataFrame(stream, b"sor"),
                 DataFrame(stream, b"ry", flags=["END_STREAM"]))
    service = Service(site, "h2-page")
    site.origins[service.name].answers["/"] = answer
    service.answer(ERROR, US, AP)
    got = service.send()
    assert (got.status, got.headers["retry-after"], got.body, len(service.arrivals(US))) == (503, "7", b"sorry", 1)


@pytest.mark.parametrize("name", ["reset-hangs", "cached-reset-hangs"])
def test_after_a_reset_the_client_does_not_wait_for_a_repeat_that_hangs(site, name):
    service = Service(site, name)
    service.answer(reset)
    service.answer(hang, US, AP)
    assert service.send(timeout_s=20).status == 502
    until(lambda: service.log() == [["/", "502", "origin-closed", f"repeat-failed:{US}"]], "the access log has the repeat")


@pytest.mark.parametrize("fault,status", [("503", 503), ("reset", 502)])
def test_a_repeat_ends_before_the_total_timeout(site, fault, status):
    service = Service(site, f"total-{fault}")
    service.answer(FAULTS[fault])
    service.answer(hang, US, AP)
    assert service.send().status == status and service.arrivals(US)


@pytest.mark.parametrize("name", STALE)
def test_a_forwarded_kind_gets_a_stale_copy_if_the_other_region_fails_too(site, name):
    def is_forwarded() -> bool:
        service.send_many([f"/a/{next(numbers)}" for _ in range(10)], rps=20)
        return [line[3] for line in service.log()[-10:]].count(f"errors:{US}") >= 8
    service, numbers, fault = Service(site, f"stale-{name}"), itertools.count(2), STALE[name][1]
    service.answer(served(EU, Cache_Control="max-age=10, stale-if-error=1000", Age="8"))
    assert service.send("/a/1").region == EU
    service.answer(fault)
    until(is_forwarded, "the kind is forwarded", 120)
    until(lambda: service.send("/a/1").region == US, "the copy is stale, and a fresh response is preferred")
    service.answer(fault, US, AP)
    assert [service.send("/a/1").region for _ in range(3)] == [EU] * 3
    assert service.send("/a/0").status >= 500


def test_the_client_gets_its_error_page_if_the_other_regions_decline(site):
    service = Service(site, "declined")
    fail_with_page(service, "large")
    for region in US, AP:
        service.origins[region].stop()
    assert_gets_page(service, "large")


@pytest.mark.parametrize("percent", [100, 30])
def test_a_fault_that_is_everywhere_adds_at_most_a_tenth_to_the_load(site, percent):
    service, dice = Service(site, f"everywhere-{percent}"), random.Random(1)
    paths = ("/", "/cart", "/news", "/help")
    service.warm_up(*paths, rps=200)
    for region in EU, US, AP:
        service.answer(only(lambda seen: dice.randrange(100) < percent, ERROR, served(region)), region)
    before = len(service.arrivals())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        sent = pool.map(lambda region: service.send_many(paths * 100, rps=40, edge=f"{region}-1"), (EU, US, AP))
        n_requests = sum(map(len, sent))
    assert len(service.arrivals()) - before <= 1.1 * n_requests


def test_so_it_does_if_the_clients_leave_during_the_repeats(site):
    service = Service(site, "impatient")
    service.warm_up()
    service.answer(lambda seen, peer: (threading.Event().wait(0.35), ERROR(seen, peer)), EU, US, AP)
    service.send_many(["/"] * 200, rps=25, timeout_s=0.6)
    assert len(service.arrivals(US, AP)) <= 50


# -- while a repeat is under way -----------------------------------------------------------------------

def hold_repeats(service: Service) -> threading.Event:
    """us-east answers once the event is set: it serves /good, and fails the rest."""
    release = threading.Event()
    fail_with_page(service, "close")
    answer = only(lambda seen: " /good " in seen.line, served(US), ERROR)
    service.answer(lambda seen, peer: release.wait(60) and answer(seen, peer), US)
    return release


def test_a_client_that_leaves_ends_both_attempts(site):
    def wait_for_close(seen, peer) -> None:
        try:
            hang(seen, peer)
        finally:
            closed.release()
    service, closed = Service(site, "leaves"), threading.Semaphore(0)
    service.answer(lambda seen, peer: (peer.sock.sendall(plain("sorry", "500 No")[:-1]), wait_for_close(seen, peer)))
    service.answer(wait_for_close, US)
    conn = service.connect()
    conn.request("GET", "/", headers={"Host": host_of(service.name), "Serial": "0"})
    until(lambda: service.arrivals(US), "the repeat arrives")
    conn.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    conn.close()
    assert closed.acquire(timeout=30) and closed.acquire(timeout=30)


def test_an_http2_client_may_give_up_waiting(site):
    service = Service(site, "abandoned")
    service.answer(hang)
    with H2(site.http(EDGE)) as h2:
        h2.ask_raw((":method", "GET"), (":scheme", "http"), (":authority", host_of(service.name)), (":path", "/"))
        until(lambda: site.metric(EDGE, "meridian_edge_requests_overdue"), "the request is overdue")
    until(lambda: [line[2] for line in service.log()] == ["client-gone"], "the request ends")


@pytest.mark.parametrize("change", ["reload", "upgrade"])
def test_repeats_outlast_a_change_of_the_edge(site, change):
    service, edge = Service(site, change), site.edges[EDGE]
    release, old = hold_repeats(service), edge.process
    with concurrent.futures.ThreadPoolExecutor() as pool:
        good, bad = pool.submit(service.send, "/good"), pool.submit(assert_gets_page, service, "close", "/bad")
        until(lambda: len(service.arrivals(US)) == 2, "both repeats arrive")
        if change == "reload":
            edge.signal(signal.SIGHUP)
            until(lambda: site.metric(EDGE, "meridian_config_reloads_total"), "the edge reloads")
        else:
            edge.start()
        release.set()
        assert good.result().region == US
        bad.result()
    if change == "upgrade":
        assert old.wait(60) == 0
        old.status_is_checked = True
    assert service.send("/good").region == US


def test_the_client_gets_its_error_page_if_the_other_edge_hangs(site):
    """It is the last, because gossip may declare that edge dead after it has resumed."""
    service = Service(site, "edge-hangs")
    fail_with_page(service, "close")
    assert service.send("/first").region == US  # the connection between the edges exists
    with site.edges[f"{US}-1"].paused():
        assert_gets_page(service, "close")
