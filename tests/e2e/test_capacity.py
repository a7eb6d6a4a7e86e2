# SPDX-License-Identifier: Apache-2.0
"""A region that is full, in each of the ways, with clients that go where DNS sends them."""
import functools
import http.client
import itertools
import signal
import socket
import threading

import dns.edns
import dns.message
import pytest

from cluster import WWW, Cluster
from program import now_s
from wait import until

HOME, NEXT = "eu-west", "us-east"
NETWORKS = [f"193.1.{number}.0" for number in range(100)]  # in Ireland
LIMIT = 70  # of them


# Cached, because dnspython is too slow for 100 clients a second on a busy machine.
@functools.cache
def query_from(network: str) -> bytes:
    return dns.message.make_query(WWW, "A", options=[dns.edns.ECSOption(network, 24)]).to_wire()


@functools.cache
def address_in(response: bytes) -> str:
    return dns.message.from_wire(response).answer[0][0].address


class Busy(Cluster):
    """Once a second each network asks DNS, and then the edge, over a connection that it keeps."""

    def __init__(self, folder):
        super().__init__(folder)
        self.three_regions(edges=1)
        for edge in self.edges.values():
            edge.config.update(workers=1, pools=[])
            edge.config["services"][0]["routes"] = [{"path": {"prefix": "/"}, "respond": {"status": 200}}]
        for gtm in self.gtms.values():
            gtm.config["dns"]["zones"][0]["steer"][0]["ttl"] = "1s"
            gtm.config["steering"] = {"room": {"period": "1s", "hold": "1s", "step": 20, "lag": 3},
                                      "latency": {"trial_share": 0}}
        for program in self.programs:
            program.write_config()
        self.home = self.edges[f"{HOME}-1"]
        self.kept: dict[str, http.client.HTTPConnection] = {}
        self.is_idle = False  # they ask the edge once, and stay
        self.over = threading.Event()

    def answer(self, network: str, gtm: str) -> str:
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.settimeout(30)
            sock.connect((self.address[gtm], self.ports.dns))
            sock.send(query_from(network))
            return address_in(sock.recv(4096))

    def where(self, gtm: str = "gtm-1") -> list[str]:
        return [self.region_of(self.answer(network, gtm)) for network in NETWORKS]

    def visit(self, network: str) -> None:
        address = self.answer(network, "gtm-1")
        if network in self.kept and self.kept[network].host != address:
            self.kept.pop(network).close()
        if self.is_idle and network in self.kept:
            return
        client = self.kept.setdefault(network, http.client.HTTPConnection(address, self.ports.http, 30))
        client.request("GET", "/", headers={"Host": WWW})
        client.getresponse().read()
        if not client.sock:  # The edge closes it after a move. A gap would outlast `hold`, and pass for spare capacity.
            client.connect()

    def run_client(self, network: str) -> None:
        """One thread for each network, so that slow round trips do not lower the total rate."""
        began_s = now_s() + NETWORKS.index(network) / len(NETWORKS)
        for number in itertools.count():
            if self.over.wait(began_s + number - now_s()):
                return
            self.visit(network)

    def limit(self, node: dict, service: dict) -> None:
        self.home.config["node"]["capacity"] = {"requests_per_second": 1000, **node}
        self.home.config["services"][0]["capacity"] = service
        self.home.write_config()
        self.home.signal(signal.SIGHUP)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Busy(tmp_path_factory.mktemp("busy"))
    clients = [threading.Thread(target=cluster.run_client, args=(network,), daemon=True) for network in NETWORKS]
    try:
        cluster.start().settle()
        for client in clients:
            client.start()
        yield cluster
        cluster.over.set()
        for client in clients:
            client.join()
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
    until(lambda: len(cluster.kept) == len(NETWORKS), "all have come")
    cluster.is_idle = True
    until(lambda: set(cluster.where()) == {HOME} and not any(
        member["load_rps"] for member in cluster.status("gtm-1")["view"]["members"]), "all is quiet", 60, 0.5)
    cluster.limit({"connections": LIMIT}, {})
    until(lambda: 0 < cluster.where().count(HOME) <= LIMIT, "some go elsewhere", pause_s=0.5)
