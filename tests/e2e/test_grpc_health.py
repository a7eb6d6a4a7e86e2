# SPDX-License-Identifier: Apache-2.0
"""Checks by gRPC's health protocol, answered by gRPC's own library, with and without TLS."""
import pytest

import grpc_play
from h2_origin import H2Origin
from health_site import FAST, Site
from hyperframe.frame import DataFrame
from wait import until

SERVING = b"\x00\x00\x00\x00\x02\x08\x01"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("grpc-health"))
    authority = site.cluster.authority
    files = authority.issue("origin.example")
    script = grpc_play.install().with_name("health.js")
    site.plain, site.tls = grpc_play.Server(script), grpc_play.Server(script, files["certificate"], files["key"])
    site.odd, site.http1 = H2Origin(), site.talker(greeting=b"HTTP/1.1 400 Bad Request\r\n\r\n")
    site.servers += [site.plain, site.tls, site.odd]
    tls = {"ca": str(authority.ca), "server_name": "origin.example"}
    for name, server, service, keys in (
            ("whole", site.plain, None, {}), ("named", site.plain, "my.Service", {}),
            ("tls", site.tls, "my.Service", {"tls": tls}), ("odd", site.odd, "x", {}), ("http1", site.http1, "x", {})):
        site.pool(name, [server.address], protocol="http2", **keys, health_check={
            **FAST, "grpc": {"service": service} if service else {}})
    site.ill, well = H2Origin(), H2Origin()
    site.servers += [site.ill, well]
    site.pool("errors", [site.ill.address, well.address], protocol="http2", outlier_detection={
        "consecutive_gateway_errors": 3, "ejection_time": "1m"})
    site.program.write_config()
    site.start()
    yield site
    site.stop()


def reason(site, pool):
    return site.status(pool)[0]["reason"]


def test_whole_server_is_asked_for(site):
    site.is_now("whole", "up")
    site.plain.tell("- NOT_SERVING")
    site.is_now("whole", "down")
    assert reason(site, "whole") == "the service is NOT_SERVING"
    site.plain.tell("- SERVING")
    site.is_now("whole", "up")


@pytest.mark.parametrize("pool,server", [("named", "plain"), ("tls", "tls")])
def test_service_is_asked_for_by_its_name(site, pool, server):
    site.is_now(pool, "down")
    assert reason(site, pool) == "grpc-status 5: unknown service"
    getattr(site, server).tell("my.Service SERVING")
    site.is_now(pool, "up")


def test_who_speaks_no_grpc_is_down(site):
    site.is_now("http1", "down")
    site.is_now("odd", "down")
    assert reason(site, "odd") == "the response has no grpc-status"
    head = site.odd.heads[-1]
    assert (head[":method"], head[":path"]) == ("POST", "/grpc.health.v1.Health/Check")
    assert (head["content-type"], head["te"]) == ("application/grpc", "trailers")
    assert site.odd.bodies[-1] == b"\x00\x00\x00\x00\x03\x0a\x01x"


def test_message_and_status_must_both_be_right(site):
    def play(status, message):
        def answer(conn, stream):
            conn.say(conn.head_of(stream, (":status", "200"), ("content-type", "application/grpc")),
                     DataFrame(stream, message), conn.head_of(stream, ("grpc-status", status), end=True))
        site.odd.answers["/grpc.health.v1.Health/Check"] = answer
    play("0", SERVING)
    site.is_now("odd", "up")
    for status, message, why in (("12", SERVING, "grpc-status 12: the gRPC health service is not implemented"),
                                 ("0", SERVING + SERVING, "invalid gRPC health response"),
                                 ("0", b"", "invalid gRPC health response"),
                                 ("-1", SERVING, "the response has no grpc-status")):
        play(status, message)
        site.is_now("odd", "down")
        assert reason(site, "odd") == why
        play("0", SERVING)
        site.is_now("odd", "up")


def test_errors_of_grpc_put_out_like_those_of_http(site):
    def unavailable(conn, stream):
        conn.say(conn.head_of(stream, (":status", "200"), ("content-type", "application/grpc"), ("grpc-status", "14"),
                              end=True))
    site.ill.answers["/"] = unavailable

    def is_out():
        assert site.get("errors").status == 200
        return [bool(origin["ejected"]) for origin in site.status("errors")] == [True, False]
    until(is_out, "it is put out")
    assert "502, 503, 504" in site.status("errors")[0]["ejected"]["reason"]
