# SPDX-License-Identifier: Apache-2.0
"""gRPC through the edge, judged by gRPC's own library for node: the four kinds of call, metadata at both
ends, deadlines and cancellation, and what a caller hears when the edge itself refuses."""
import json
import pathlib
import subprocess

import pytest

from cluster import WWW
from grpc_play import Server, install
from one_edge import OneEdge
from ports import free_port
from wait import until


@pytest.fixture(scope="session")
def play() -> pathlib.Path:
    return install()


@pytest.fixture(scope="module")
def edge(play, tmp_path_factory):
    server = Server(play, "serve")
    edge = OneEdge(tmp_path_factory.mktemp("grpc"))
    config = edge.program.config
    config["pools"] += [
        {"name": "grpc", "protocol": "http2", "origins": [{"address": f"127.0.0.1:{server.port}"}]},
        {"name": "dead", "protocol": "http2", "origins": [{"address": f"127.0.0.1:{free_port()}"}]},
    ]
    config["services"][0]["routes"].append({"path": {"prefix": "/meridian.Play/"}, "proxy": {"pool": "grpc"}})
    config["services"] += [
        {"name": "dead", "hosts": [f"dead.{WWW[4:]}"], "routes": [{"path": {"prefix": "/"}, "proxy": {"pool": "dead"}}]},
        {"name": "bare", "hosts": [f"bare.{WWW[4:]}"], "routes": [{"path": {"prefix": "/else"}, "proxy": {"pool": "app"}}]},
    ]
    edge.program.write_config()
    yield edge.start()
    edge.stop()
    server.stop()


@pytest.fixture(params=["h2c", "tls"])
def ask(request, edge, play):
    def run(case: str, authority: str = WWW) -> dict:
        tls = request.param == "tls"
        target = edge.cluster.https("eu-west-1") if tls else edge.at
        done = subprocess.run(["node", play, "ask", target, authority, edge.cluster.authority.ca if tls else "-", case],
                              capture_output=True, text=True, timeout=60, stdin=subprocess.DEVNULL)
        assert done.returncode == 0 and done.stdout, done.stderr
        return json.loads(done.stdout)
    return run


def test_a_unary_call_has_metadata_at_both_ends(ask):
    got = ask("unary")
    assert got["code"] == 0 and got["answer"] == "hello", got
    assert got["first"]["x-first"] == "please"
    assert got["trailers"]["x-trailer"] == "at the end"
    assert got["blob"] == [0, 1, 255]


def test_an_empty_message_and_a_large_one_come_back(ask):
    assert ask("empty") == {"code": 0, "size": 0}
    assert ask("large") == {"code": 0, "size": 3_000_000, "same": True}


def test_a_server_streams(ask):
    got = ask("server_streams")
    assert (got["code"], got["count"], got["total"]) == (0, 500, 1_500_000)


def test_a_client_streams(ask):
    assert ask("client_streams") == {"code": 0, "answer": "500 1500000"}


def test_both_stream_in_turn(ask):
    got = ask("both_stream")
    assert (got["code"], got["count"]) == (0, 200)


def test_many_calls_share_a_connection(ask):
    assert ask("many") == {"good": 300}


def test_a_servers_error_reaches_the_caller_whole(ask):
    assert ask("fail") == {"code": 5, "details": "no such thing: 100% \u00fc", "why": "because"}


def test_status_lists_calls_that_fail_in_their_trailers(ask, edge):
    def is_listed() -> bool:
        assert ask("fail_late") == {"codes": [13]}
        problems = json.loads(edge.cluster.ctl(edge.program.name, "status", "--json"))["problems"]
        return any("gRPC errors" in problem["text"] for problem in problems)
    until(is_listed, "the failures are listed", 60)


@pytest.mark.parametrize("name,code", [("dead", 14), ("bare", 12)])
def test_what_the_edge_refuses_has_a_status_of_grpc(ask, name, code):
    """gRPC's own mapping (http-grpc-status-mapping.md): 502 UNAVAILABLE, 404 UNIMPLEMENTED."""
    got = ask("refused", f"{name}.{WWW[4:]}")
    assert got["code"] == code and got["details"], got


def test_deadlines_and_cancellation_reach_the_server(play, tmp_path):
    """One server alone, for its counters."""
    server = Server(play, "serve")
    edge = OneEdge(tmp_path)
    edge.program.config["pools"].append({"name": "grpc", "protocol": "http2",
                                         "origins": [{"address": f"127.0.0.1:{server.port}"}]})
    edge.program.config["services"][0]["routes"].append(
        {"path": {"prefix": "/meridian.Play/"}, "proxy": {"pool": "grpc"}})
    edge.program.write_config()
    try:
        edge.start()
        for case, code, counts in (("deadline", 4, "1 1"), ("cancel", 1, "2 2")):
            done = subprocess.run(["node", play, "ask", edge.at, WWW, "-", case], capture_output=True, text=True,
                                  timeout=60, stdin=subprocess.DEVNULL)
            got = json.loads(done.stdout)
            assert (got["code"], got["count"], got["counts"]) == (code, 1, counts), got
        until(lambda: edge.metric("meridian_edge_requests_open") == 0, "nothing is left under way")
        assert edge.program.stop() == 0, edge.program.log()[-3000:]
    finally:
        edge.stop()
        server.stop()
