# SPDX-License-Identifier: Apache-2.0
"""A region that is full, in each of the ways, with clients that go where DNS sends them."""
import signal

import pytest

from cluster import Cluster
from steered_clients import SteeredClients, addresses_for
from wait import until

HOME, NEXT = "eu-west", "us-east"
NETWORKS = [f"193.1.{number}.0" for number in range(100)]  # in Ireland
LIMIT = 70  # of them


class Busy(Cluster):
    def __init__(self, folder):
        super().__init__(folder)
        self.three_regions(edges=1)
        for edge in self.edges.values():
            edge.config.update(workers=1, pools=[])
            edge.config["services"][0]["routes"] = [{"path": {"prefix": "/"}, "respond": {"status": 200}}]
        for gtm in self.gtms.values():
            gtm.config["dns"]["zones"][0]["steer"][0]["ttl"] = "1s"
            gtm.config["steering"] = {"spillover": {"period": "1s", "hold": "1s", "step": 20, "lag": 3},
                                      "latency": {"exploration_share": 0}}
        for program in self.programs:
            program.write_config()
        self.home = self.edges[f"{HOME}-1"]

    def where(self, gtm: str = "gtm-1") -> list[str]:
        return [self.region_of(address) for address in addresses_for(self, gtm, NETWORKS)]

    def limit(self, node: dict, service: dict) -> None:
        self.home.config["node"]["capacity"] = {"requests_per_second": 1000, **node}
        self.home.config["services"][0]["capacity"] = service
        self.home.write_config()
        self.home.signal(signal.SIGHUP)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Busy(tmp_path_factory.mktemp("busy"))
    try:
        cluster.start().settle()
        with SteeredClients(cluster, NETWORKS) as cluster.clients:
            yield cluster
    finally:
        cluster.stop()


@pytest.mark.parametrize("node, service", [
    pytest.param({}, {"requests_per_second": LIMIT}, id="requests"),
    pytest.param({"connections": LIMIT}, {}, id="connections"),
    pytest.param({"metric": {"name": "meridian_edge_requests_total", "limit": LIMIT}}, {}, id="metric")])
def test_a_full_region_hands_a_share_to_the_next_and_takes_it_back(cluster, node, service):
    def is_shared_alike():
        regions = cluster.where()
        assert LIMIT / 2 < regions.count(HOME) <= LIMIT and set(regions) == {HOME, NEXT}
        return regions == cluster.where("gtm-2")

    cluster.limit(node, service)
    until(is_shared_alike, "both GTMs leave it the same clients, and those fit", 60, 0.5)
    cluster.limit({}, {})
    until(lambda: {*cluster.where(), *cluster.where("gtm-2")} == {HOME}, "all are back", 60, 0.5)


def test_what_workers_compute_reaches_the_gtm(cluster):
    cluster.limit({"cpu": 1}, {})
    until(lambda: cluster.status(cluster.home.name)["busy_permille"]["cpu"] > 0, "the edge measures its CPU time")
    until(lambda: any(member.get("busy_permille", 0) > 1 for member in cluster.status("gtm-1")["view"]["members"]),
          "it is busy")


def test_connections_that_ask_nothing_fill_a_region_too(cluster):
    cluster.limit({}, {})
    until(lambda: len(cluster.clients.kept) == len(NETWORKS), "all have come")
    cluster.clients.is_idle = True
    until(lambda: set(cluster.where()) == {HOME} and not any(
        member["load_rps"] for member in cluster.status("gtm-1")["view"]["members"]), "all is quiet", 60, 0.5)
    cluster.limit({"connections": LIMIT}, {})
    until(lambda: 0 < cluster.where().count(HOME) <= LIMIT, "some go elsewhere", pause_s=0.5)
