# SPDX-License-Identifier: Apache-2.0
"""More comes than a worker can do: some are turned away at once, those of low priority first, and nobody any more when it
is over. What is too much is set so low here that any machine gets there."""
import re
import subprocess

import pytest

from clients import curl
from cluster import WWW
from load import Load
from one_edge import OneEdge
from wait import until

ROUTES = [
    {"path": {"prefix": "/"}, "respond": {"status": 200, "body": "here\n"}, "priority": "low"},
    {"path": {"prefix": "/pay"}, "respond": {"status": 200, "body": "paid\n"}, "priority": "high"},
]


@pytest.fixture
def edge(tmp_path, request):
    edge = OneEdge(tmp_path, routes=ROUTES, limits={"max_queue_delay": request.param}).start()
    yield edge
    edge.stop()


def flood(edge: OneEdge) -> dict[str, int]:
    """By thousands at a time: answers by the first digit of their status."""
    done = subprocess.run(["h2load", "-D", "4", "-c", "50", "-m", "100", "-H", f":authority: {WWW}", f"{edge.url}/"],
                          capture_output=True, text=True, timeout=120)
    found = re.search(r"status codes: (\d+) 2xx, (\d+) 3xx, (\d+) 4xx, (\d+) 5xx", done.stdout)
    assert found, done.stdout + done.stderr
    return {"2xx": int(found[1]), "5xx": int(found[4])}


@pytest.mark.parametrize("edge", ["1ms"], indirect=True)
def test_low_priority_is_turned_away_and_high_is_served(edge):
    load = Load(edge.at, clients=2, path="/pay", want=b"paid")
    try:
        answers = flood(edge)
        assert answers["5xx"] > 0 and answers["2xx"] > 0, answers
    finally:
        done, failed = load.end()
    assert done > 10 and not failed
    assert edge.metric('meridian_edge_ended_total{reason="overloaded"}') >= answers["5xx"]
    until(lambda: curl(edge.url, "-H", f"Host: {WWW}").status == 200, "all are let in again")


@pytest.mark.parametrize("edge", ["1ms"], indirect=True)
def test_who_is_turned_away_is_told_when_to_come_again(edge):
    flooding = subprocess.Popen(["h2load", "-D", "30", "-c", "50", "-m", "100", "-H", f":authority: {WWW}", f"{edge.url}/"],
                                stdout=subprocess.DEVNULL)
    try:
        def refusal():
            answer = curl(edge.url, "-i", "-H", f"Host: {WWW}")
            return answer.status == 503 and answer.body
        answer = until(refusal, "a request is turned away")
        assert re.search(r"^Retry-After: [1-5]\r?$", answer, re.M), answer
    finally:
        flooding.terminate()
        flooding.wait()


@pytest.mark.parametrize("edge", ["0s"], indirect=True)
def test_nobody_is_turned_away_where_that_is_off(edge):
    assert flood(edge)["5xx"] == 0
