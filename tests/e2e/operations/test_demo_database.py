# SPDX-License-Identifier: Apache-2.0
"""The demo origin's mock database, without an edge. test_docs.py runs its switchover on the quickstart."""
import concurrent.futures
import http.client
import subprocess

import pytest

from ports import free_port
from program import BIN, STOP_S, run_tool
from wait import until


def request(port: int, method: str, path: str) -> dict:
    """The fields of the response's line, its status, and its Meridian-Read-Only header."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.request(method, path)
        response = connection.getresponse()
        fields = dict(word.split("=") for word in response.read().decode().split() if "=" in word)
        return {**fields, "status": response.status, "read_only": response.getheader("Meridian-Read-Only")}
    finally:
        connection.close()


@pytest.fixture
def origins(tmp_path):
    """The ports of an origin in the first primary's region, and of one in another region."""
    ports = {"eu": free_port(), "us": free_port()}
    processes = [subprocess.Popen([BIN / "meridian-origin", "--listen", f"127.0.0.1:{port}", "--region", region,
                                   "--server", "app", "--database", tmp_path / "database", "--first-primary", "eu"])
                 for region, port in ports.items()]
    try:
        until(lambda: all(request(port, "GET", "/") for port in ports.values()), "the origins listen")
        yield ports.values()
    finally:
        for process in processes:
            process.terminate()
        statuses = [process.wait(STOP_S) for process in processes]
    assert statuses == [0, 0]


def test_a_replica_refuses_writes_and_follows_the_primary(origins):
    eu, us = origins
    assert [request(port, "GET", "/primary")["status"] for port in (eu, us)] == [200, 503]
    refused = request(us, "POST", "/counter")
    assert (refused["status"], refused["read_only"]) == (503, "true")
    assert request(us, "POST", "/other")["status"] == 200
    assert request(eu, "POST", "/counter")["counter"] == "1"
    until(lambda: request(us, "GET", "/counter?query")["counter"] == "1", "the replica has the write")


def test_a_switchover_loses_no_write(origins):
    eu, us = origins

    def write(_number: int) -> int:
        def accepted() -> dict | None:
            responses = (request(port, "POST", "/counter") for port in (eu, us))
            return next((response for response in responses if not response["read_only"]), None)
        return int(until(accepted, "an origin accepts the write")["counter"])

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        counters = pool.map(write, range(200))
        assert request(us, "POST", "/promote")["status"] == 200
        assert request(eu, "GET", "/primary")["status"] == 503
        assert sorted(counters) == list(range(1, 201))
    until(lambda: request(us, "GET", "/primary")["status"] == 200, "us is the primary")
    assert request(us, "GET", "/counter")["counter"] == "200"


def test_a_damaged_file_fails_only_the_database_paths(origins, tmp_path):
    eu, _ = origins
    (tmp_path / "database").write_text("damaged")
    assert [request(eu, "GET", path)["status"] for path in ("/primary", "/counter", "/")] == [500, 500, 200]


def test_the_database_needs_a_first_primary(tmp_path):
    assert "--first-primary" in run_tool("meridian-origin", "--listen", f"127.0.0.1:{free_port()}", "--region", "eu",
                                         "--server", "app", "--database", tmp_path / "database", status=64)
