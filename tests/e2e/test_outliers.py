# SPDX-License-Identifier: Apache-2.0
"""Who fails those who use it is put out for a time, in all workers, and comes back; and who never is."""
import threading

import pytest

from health_site import Site
from origin import plain
from wait import until


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("outliers"))
    site.program.config["workers"] = 3
    for pool, keys in {
        "fails": {"max_fails": 2, "fail_timeout": "1s"},
        "errors": {"outlier_detection": {"consecutive_5xx": 3, "ejection_time": "1h", "max_ejection_time": "1h"}},
        "kept": {"max_fails": 2, "fail_timeout": "1h"},
        "slow": {"outlier_detection": {"latency": {"factor": 3, "above": "20ms", "min_requests": 5}, "window": "1s",
                              "ejection_time": "1h", "max_ejection_time": "1h"}},
        "checked": {"max_fails": 2, "fail_timeout": "1h", "health_check": {
            "http": {"path": "/health"}, "interval": "100ms", "timeout": "2s", "fall": 100}},
        "panic": {"panic_threshold": 60, "health_check": {
            "http": {"path": "/health"}, "interval": "100ms", "timeout": "2s"}},
    }.items():
        origins = [site.make(f"{pool}{i}") for i in range(3)]
        setattr(site, pool, origins)
        site.pool(pool, [origin.address for origin in origins], **keys)
    next(one for one in site.program.config["services"] if one["name"] == "errors")["down_below"] = 70
    site.program.write_config()
    site.start()
    yield site
    site.stop()


def ask(site, pool, n=12):
    """Requests on a connection each, so that all workers get some. None may fail."""
    for _ in range(n):
        answer = site.get(pool, "/")
        assert answer.status == 200, answer


def out(site, pool):
    return [bool(origin["ejected"]) for origin in site.status(pool)]


def test_max_fails_puts_out_for_fail_timeout_and_one_request_brings_back(site):
    bad = site.fails[1]
    bad.stop()

    def is_out():
        ask(site, "fails", 3)
        return out(site, "fails") == [False, True, False]
    until(is_out, "it is put out")
    line, = site.log("origin.ejected", "pool=fails ", bad.address)
    assert "without a response within 1 s" in line and "for_ms=1000" in line
    # It stays out for as long as nobody gets an answer there.
    until(lambda: (ask(site, "fails", 2), len(site.log("origin.ejected", "pool=fails ", "the trial request got")) >= 2)[1],
          "it was tried in vain, twice")
    bad.start()
    until(lambda: (ask(site, "fails", 2), not any(out(site, "fails")))[1], "it is back")
    assert len(site.log("origin.returned", "pool=fails ", "the trial request succeeded")) == 1
    until(lambda: site.get("fails").body == "fails1", "it has its share again")


def test_errors_in_a_row_count_over_all_workers(site):
    bad = site.errors[0]
    bad.answers["/"] = plain("no", "500 Internal Server Error")
    statuses = []

    def is_out():
        statuses.append(site.get("errors").status)
        return any(out(site, "errors"))
    until(is_out, "it is put out")
    assert statuses.count(500) >= 3
    ejected = site.status("errors")[0]["ejected"]
    assert "5xx or no response" in ejected["reason"] and ejected["left_s"] > 3000
    assert ejected["times"] == 1 and not ejected["on_trial"]
    n = len(bad.requests("/"))
    ask(site, "errors", 30)
    assert len(bad.requests("/")) == n
    services = {one["name"]: one for one in site.cluster.status("eu-west-1")["services"]}
    assert services["errors"]["origins_up"] == 2 and services["errors"]["share_pct"] == 66
    assert services["errors"]["health"] == "down"  # by the floor; who comes all the same was served above


def test_last_one_is_never_put_out(site):
    for origin in site.kept:
        origin.stop()

    def two_are_out():
        site.get("kept")
        return sum(out(site, "kept")) == 2
    until(two_are_out, "two are out")
    until(lambda: site.get("kept") and site.log("origin.ejection-withheld", "pool=kept "), "the third is kept")
    last = out(site, "kept").index(False)
    site.kept[last].start()
    ask(site, "kept")


def test_slow_one_is_put_out(site):
    def dawdle(seen, peer):
        threading.Event().wait(0.2)
        peer.sock.sendall(plain("slow2"))
    site.slow[2].answers["/"] = dawdle

    def is_out():
        site.get("slow", "/?[1-30]", "-Z", "-o", "/dev/null")
        return out(site, "slow") == [False, False, True]
    until(is_out, "the slow one is out")
    assert "responses take" in site.status("slow")[2]["ejected"]["reason"]


def test_passing_check_brings_back_early(site):
    bad = site.checked[0]
    bad.stop()
    until(lambda: (ask(site, "checked", 3), out(site, "checked")[0])[1], "it is put out")
    bad.start()
    until(lambda: not out(site, "checked")[0], "it is back without a request")
    assert site.log("origin.returned", "pool=checked ", "a health check passed")


def test_with_too_few_up_all_are_used(site):
    site.is_now("panic", "up", "up", "up")
    for origin in site.panic[:2]:
        origin.answers["/health"] = plain("no", "500 Internal Server Error")
    site.is_now("panic", "down", "down", "up")
    until(lambda: {site.get("panic").body for _ in range(6)} == {"panic0", "panic1", "panic2"}, "all are used")
    assert site.log("pool.panic", "pool=panic ") and site.metric("meridian_edge_pool_panics") == 1
    site.panic[0].answers["/health"] = plain("yes")
    site.is_now("panic", "up", "down", "up")
    until(lambda: {site.get("panic").body for _ in range(6)} == {"panic0", "panic2"}, "the one down is not used")
    assert site.log("pool.calm", "pool=panic")


def test_reload_keeps_who_is_out_and_lets_back_who_is_judged_no_more(site):
    assert out(site, "errors")[0] and out(site, "slow")[2]
    pools = {pool["name"]: pool for pool in site.program.config["pools"]}
    del pools["slow"]["outlier_detection"]
    site.program.write_config()
    site.program.signal(1)
    until(lambda: not any(out(site, "slow")), "it is back")
    until(lambda: {site.get("slow").body for _ in range(6)} == {"slow0", "slow1", "slow2"}, "it is used")
    assert out(site, "errors")[0]
