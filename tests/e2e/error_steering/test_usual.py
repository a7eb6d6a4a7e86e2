# SPDX-License-Identifier: Apache-2.0
"""An edge replaces a damaged usual.json."""
import contextlib
import http.client
import json

import pytest

from cluster import WWW
from one_edge import OneEdge
from wait import until


@pytest.fixture
def edge(tmp_path):
    edge = OneEdge(tmp_path)
    edge.program.config["state_directory"] = str(tmp_path / "state")
    edge.program.write_config()
    (tmp_path / "state").mkdir()
    yield edge
    edge.stop()


def lists_4xx(edge: OneEdge, status: int) -> bool:
    """Sends a request from each of 20 networks, which must get this status."""
    for network in range(20):
        source = f"127.250.{network}.1", 0
        with contextlib.closing(http.client.HTTPConnection(edge.at, timeout=30, source_address=source)) as connection:
            connection.request("GET", "/", headers={"Host": WWW})
            assert connection.getresponse().status == status
    problems = json.loads(edge.cluster.ctl(edge.program.name, "status", "--json"))["problems"]
    return any("4xx" in problem["text"] for problem in problems)


@pytest.mark.parametrize("content", [
    "", '{"services": {"web": [[0, 5', '{"services": []}', '{"services": {"web": {"a": 1}}}',
    '{"later": 1, "services": {"gone": [[0, 9, 9, 0]], "web": [null, [], ["a"], [-1, -1, -1, -1], [1e30, 1e30, 1e30, 1e30, 1]]}}'])
def test_a_damaged_file_is_replaced(edge, tmp_path, content):
    path = tmp_path / "state/usual.json"
    path.write_text(content)
    edge.start()

    def is_replaced() -> bool:
        assert not lists_4xx(edge, 200)
        assert edge.program.stop() == 0
        edge.program.start()
        return path.read_text() != content
    until(is_replaced, "the file is saved again", 60)
    assert list(json.loads(path.read_text())["services"]) == ["web"]
