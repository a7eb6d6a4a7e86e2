# SPDX-License-Identifier: Apache-2.0
"""Spillover moves the excess of keep-alive clients, and no more."""
import pytest

from cluster import Cluster
from keep_alive import TTL_S, Client, Crowd, short_ttl
from wait import until

CAPACITY_RPS = 10
NETWORKS = [f"193.1.{number}.0/24" for number in range(2 * CAPACITY_RPS)]  # in Ireland


@pytest.fixture
def cluster(tmp_path):
    cluster = Cluster(tmp_path)
    cluster.add_region("eu-west", 1)
    cluster.add_region("us-east", 1)
    cluster.add_gtm("gtm-1").config["steering"]["spillover"] = {"period": "2s"}
    cluster.edges["eu-west-1"].config["node"]["capacity"] = {"requests_per_second": CAPACITY_RPS}
    try:
        yield short_ttl(cluster).start().settle()
    finally:
        cluster.stop()


def test_twice_the_capacity_settles_near_the_target(cluster):
    clients = [Client(cluster, "127.0.0.1", network) for network in NETWORKS]
    fewest = len(clients)

    def has_settled() -> bool:
        nonlocal fewest
        at_home = sum(client.address == cluster.address["eu-west-1"] for client in clients)
        fewest = min(fewest, at_home)
        members = cluster.status("gtm-1")["view"]["members"]
        load_rps = next(member["load_rps"] for member in members if member["name"] == "eu-west-1")
        return at_home < len(clients) and load_rps < CAPACITY_RPS and all(
            client.address == client.answer() for client in clients)

    with Crowd(clients, interval_s=1) as crowd:
        until(has_settled, "the excess connections have moved", 120, 0.5)
        crowd.run_for(2 * TTL_S + 5)
        until(has_settled, "the load stays below the capacity", 120, 0.5)
    assert fewest >= 7  # the target is 82%
    assert not crowd.failures()
