# SPDX-License-Identifier: Apache-2.0
"""Edges measure how far their clients are, and GTMs hear of it: with packets that really are late. The tests share
one cluster, and each has networks of its own."""
import pathlib

import pytest

from clients import curl
from cluster import WWW
from far_cluster import NEEDS_HOSTS, FarCluster
from h2_wire import H2
from ports import free_port
from wait import until

pytestmark = NEEDS_HOSTS
SUBNETS = [f"193.1.{16 * i}.0/24" for i in range(16)]
PROXY, BALANCER = SUBNETS[:2]
unused = iter(SUBNETS[2:])
EDGE = "us-east-1"


class Measured(FarCluster):
    def __init__(self, folder):
        super().__init__(folder, {"eu-west": 6, "us-east": 1, "ap-southeast": 1}, subnets=SUBNETS)
        self.tcp_port, self.unmeasured_port = free_port(), free_port()
        config = self.edges[EDGE].config
        config["forwarded"] = {"trusted": [PROXY]}
        config["listeners"][0]["proxy_protocol"] = {"trusted": [BALANCER]}
        config["listeners"] += [
            {"name": "tcp", "address": f"{self.address[EDGE]}:{self.tcp_port}", "tcp": {"pool": "app"}},
            {"name": "off", "address": f"{self.address[EDGE]}:{self.unmeasured_port}", "measure_latency": False}]
        for edge in self.edges.values():
            edge.config["workers"] = 1
            edge.config["timeouts"]["keep_alive"] = "10m"
            edge.config["pools"][0]["health_check"].update(interval="1s", timeout="5s")
            edge.write_config()

    def members(self, **like: str) -> list[str]:
        return [member["name"] for member in self.status("gtm-1")["view"]["members"] if like.items() <= member.items()]

    def n_samples(self, edge: str) -> float:
        return self.metric(edge, "meridian_edge_client_rtt_seconds_count")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Measured(tmp_path_factory.mktemp("far"))
    try:
        cluster.start()
        until(lambda: cluster.sees_all("gtm-1"), "the GTM sees all", 120, 0.2)
        yield cluster
    finally:
        cluster.stop()


@pytest.fixture(scope="module", autouse=True)
def idle_client(cluster):
    """It waits while the other tests run."""
    with H2(cluster.http("ap-southeast-1")) as client:
        client.ask()
        yield client


def test_clients_are_measured_over_http_tls_and_tcp(cluster):
    subnet, address, before = next(unused), cluster.address[EDGE], cluster.n_samples(EDGE)
    cluster.set_rtts(subnet, {"us-east": 50})
    cluster.visit(subnet, address, 4)
    cluster.visit(subnet, address, 3, cluster.tcp_port)
    with cluster.client(subnet):
        assert curl(f"https://{WWW}/", "-k", "--connect-to", f"::{cluster.https(EDGE)}").status == 200
    assert cluster.n_samples(EDGE) == before + 8
    assert cluster.metric(EDGE, "meridian_edge_client_rtt_seconds_sum") >= 8 * 0.050
    until(lambda: cluster.metric(EDGE, "meridian_cluster_latency_networks") == 1, "they are of one network")


def test_proxies_are_not_measured_nor_is_a_listener_that_says_so(cluster):
    address, before = cluster.address[EDGE], cluster.n_samples(EDGE)
    cluster.visit(PROXY, address)
    cluster.visit(BALANCER, address, first=b"PROXY TCP4 192.0.2.1 192.0.2.2 1 80\r\n")
    cluster.visit(next(unused), address, port=cluster.unmeasured_port)
    assert cluster.n_samples(EDGE) == before


def test_an_idle_http2_client_is_pinged_and_measured_again(cluster, idle_client):
    until(lambda: cluster.n_samples("ap-southeast-1") >= 2, "a second sample", 90, 0.5)
    idle_client.sock.settimeout(30)
    assert bytes([0, 0, 8, 6, 0, 0, 0, 0, 0]) in idle_client.sock.recv(65536)
