# SPDX-License-Identifier: Apache-2.0
"""Who is up: checks by HTTP, TCP and TLS, and what an operator sees of them."""
import threading
import time

import pytest

from h2_origin import H2Origin
from health_site import FAST, Site
from origin import plain
from wait import until

SLOW_CHECK_MS = 250


def answer_slowly(_seen, peer):
    threading.Event().wait(SLOW_CHECK_MS / 1000)
    peer.sock.sendall(plain("all is well\n"))


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("health"))
    authority = site.cluster.authority
    certificate = authority.issue("origin.example")
    tls = {"ca": str(authority.ca), "server_name": "origin.example"}
    site.tcp = site.talker(answers={b"PING\r\n": b"+PONG\r\n"})
    site.greeter = site.talker(greeting=b"220 hello\r\n")
    site.mute = site.talker()
    site.pool("tcp", [site.tcp.address, site.mute.address], health_check={
        **FAST, "timeout": "300ms", "tcp": {"send": "PING\r\n", "expect": "+PONG"}})
    site.pool("greeting", [site.greeter.address], health_check={**FAST, "tcp": {"expect": "220 "}})
    site.pool("connect", [site.mute.address, "127.0.0.1:1"], health_check={**FAST, "tcp": {}})
    site.tls = site.talker(certificate=certificate)
    site.other = site.talker(certificate=authority.issue("other.example"))
    site.pool("tls", [site.tls.address, site.other.address, site.mute.address], tls=tls, health_check={
        **FAST, "timeout": "300ms", "tls": {}, "certificate_warn": "60d"})
    site.asked = site.make("asked")
    site.served = site.make("served")
    site.pool("port", [site.served.address], health_check={
        **FAST, "http": {"path": "/health"}, "port": int(site.asked.address.rsplit(":", 1)[1])})
    site.pool("own-port", [{"address": "127.0.0.1:1", "check_port": int(site.asked.address.rsplit(":", 1)[1])},
                           {"address": site.served.address, "check_port": 1}], health_check={**FAST, "tcp": {}})
    site.h2 = H2Origin()
    site.servers.append(site.h2)
    site.pool("h2", [site.h2.address], protocol="http2", health_check={**FAST, "http": {"path": "/health"}})
    site.slow = site.make("slow")
    site.slow.answers["/health"] = answer_slowly
    site.pool("pace", [site.slow.address], health_check={
        "interval": "1h", "fast_interval": "100ms", "timeout": "10s", "rise": 3, "fall": 3,
        "http": {"path": "/health"}})
    site.program.write_config()
    site.started_s = int(time.time())
    site.start()
    yield site
    site.stop()


def test_http_check_asks_and_judges_as_configured(tmp_path, request):
    """Has its own edge, because the log takes only ten origin.up lines a second."""
    site = Site(tmp_path)
    request.addfinalizer(site.stop)
    site.http = site.make("http")
    site.pool("http", [site.http.address], health_check={**FAST, "http": {
        "method": "OPTIONS", "path": "/health?from=edge", "host": "check.example", "headers": {"X-Probe": "1"},
        "expect": ["200-299", 404], "body": "is well"}})
    site.program.write_config()
    site.start()
    site.is_now("http", "up")
    seen = site.http.requests("/health")[-1]
    assert seen.line == "OPTIONS /health?from=edge HTTP/1.1"
    assert (seen.header("host"), seen.header("x-probe")) == ("check.example", "1")
    site.http.answers["/health"] = plain("all is ill\n")
    site.is_now("http", "down")
    assert site.get("http").status == 503
    assert site.status("http")[0]["reason"] == "status 200, but the body lacks the expected text"
    site.http.answers["/health"] = plain("still, it is well", "404 Not Found")
    site.is_now("http", "up")
    site.http.answers["/health"] = plain("it is well", "302 Found", Location="/")
    site.is_now("http", "down")
    assert site.status("http")[0]["reason"] == "status 302"
    site.http.answers["/health"] = plain("it is well")
    site.is_now("http", "up")
    assert site.get("http").body == "http"
    # Each change once, with its reason.
    assert len(site.log("origin.down", "pool=http ", "reason=\"status 302\"")) == 1
    assert len(site.log("origin.up", "pool=http ")) == 3


def test_tcp_check_sends_and_expects(site):
    site.is_now("tcp", "up", "down")
    assert site.status("tcp")[1]["reason"] == "timeout while waiting for the reply"
    site.tcp.answers[b"PING\r\n"] = b"-LOADING\r\n"
    site.is_now("tcp", "down", "down")
    assert site.status("tcp")[0]["reason"] == "timeout: the reply lacks the expected text"
    site.tcp.answers[b"PING\r\n"] = b"+PONG\r\n"
    site.is_now("tcp", "up", "down")


def test_tcp_check_hears_who_speaks_first_or_is_content_with_a_connection(site):
    site.is_now("greeting", "up")
    site.is_now("connect", "up", "down")
    assert "refused" in site.status("connect")[1]["reason"].lower()


def test_tls_check_verifies_and_warns_of_a_certificate_that_expires(site):
    site.is_now("tls", "up", "down", "down")
    good, other, mute = site.status("tls")
    assert site.tls.names and set(site.tls.names) == {"origin.example"}
    assert other["reason"] == "hostname mismatch"
    assert mute["reason"] == "timeout while connecting"
    left_s = good["check"]["certificate_until_s"] - time.time()
    assert 29 * 86400 < left_s < 31 * 86400
    n = site.tls.n_clients
    until(lambda: site.tls.n_clients > n + 3, "more checks are made")
    assert len(site.log("origin.certificate-expires", "pool=tls ", site.tls.address)) == 1


def test_another_port_may_be_asked(site):
    site.is_now("port", "up")
    assert site.asked.requests("/health") and not site.served.requests("/health")
    assert site.get("port").body == "served"


def test_each_origin_may_have_its_own_check_port(site):
    site.is_now("own-port", "up", "down")


def test_origins_of_http2_are_asked_by_http2(site):
    site.is_now("h2", "up")


def test_doubt_is_cleared_up_by_the_fast_interval(site):
    site.is_now("pace", "up")
    check = site.status("pace")[0]["check"]
    assert check["passed"] and check["reason"] == "" and site.started_s - 1 <= check["at_s"] <= time.time()
    assert SLOW_CHECK_MS <= check["took_ms"] < 10_000, "the origin's delay at least, and less than the timeout"
    assert len(site.slow.requests("/health")) == 1  # the next one comes in an hour
