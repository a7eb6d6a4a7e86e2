# SPDX-License-Identifier: Apache-2.0
"""What the WAF does with the attacks and the innocent requests of tests/e2e/waf/, as it comes: the core rules and no
settings. docs/guides/proxy/waf.md gives the sums."""
import http.client

import pytest

from cluster import WWW
from need import need_waf
from one_edge import OneEdge
from waf_list import read, status


@pytest.fixture(scope="module")
def connection(tmp_path_factory):
    edge = OneEdge(tmp_path_factory.mktemp("waf_list"))
    edge.program.config["guards"] = [{"name": "site", "waf": {}}]
    edge.program.config["services"][0]["guards"] = ["site"]
    edge.program.write_config()
    need_waf(edge)
    edge.start()
    host, port = edge.at.rsplit(":", 1)
    yield http.client.HTTPConnection(host, int(port), timeout=60)
    edge.stop()


@pytest.mark.parametrize("name", ["before", "after"])
def test_each_is_refused_or_passes_as_the_list_says(connection, name):
    requests = read(name)
    assert len([request for request in requests if request["kind"] == "attacks"]) == 32 == len(requests) / 2
    wrong = []
    for request in requests:
        outcome = "passes" if status(connection, WWW, request) == 200 else "refused"
        if outcome != request.get("but", "refused" if request["kind"] == "attacks" else "passes"):
            wrong.append((request["is"], outcome))
    assert not wrong
