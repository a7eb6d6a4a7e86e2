# SPDX-License-Identifier: Apache-2.0
"""Edges with `scope: cluster` limits. The request header that carries the key selects the limit."""
import contextlib
import http.client
import itertools

from cluster import WWW, Cluster
from program import Program
from wait import until

RATE = 20
ROWS = "meridian_cluster_limit_rows_received_total"
_keys = itertools.count()


def add_limits(edge: Program) -> None:
    edge.config["guards"] = [{"name": "api", "limits": [
        {"name": "fast", "key": "$header_fast", "rate": f"{RATE}/s", "scope": "cluster", "max_keys": 1000},
        {"name": "slow", "key": "$header_slow", "rate": "1/h", "scope": "cluster", "max_keys": 1000}]}]
    edge.config["services"][0]["guards"] = ["api"]
    edge.config["services"][0]["routes"].append({"path": {"prefix": "/api"}, "respond": {"status": 200}})
    edge.write_config()


def get(cluster: Cluster, edge: str, path: str = "/api", **keys: str) -> http.client.HTTPResponse:
    with contextlib.closing(http.client.HTTPConnection(cluster.http(edge), timeout=30)) as client:
        client.request("GET", path, headers={"Host": WWW, **keys})
        response = client.getresponse()
        response.read()
        return response


def use_up_a_key(cluster: Cluster, first: str, others: list[str]) -> str:
    """Returns a key whose one request at `first` made the others refuse it. A report may be lost, so it retries."""
    def attempt() -> str:
        key, before = f"key-{next(_keys)}", {edge: cluster.metric(edge, ROWS) for edge in others}
        assert get(cluster, first, slow=key).status == 200
        for edge in others:
            until(lambda: cluster.metric(edge, ROWS) > before[edge], f"{edge} receives the report", 3, 0.2)
            assert get(cluster, edge, slow=key).status == 429
        return key
    return until(attempt, f"a request at {first} counts at {others}", 90)
