# SPDX-License-Identifier: Apache-2.0
"""Edges measure how far their clients are, and GTMs steer by it: with packets that really are late. The tests share
one cluster, and each has networks of its own."""
import re
import subprocess

import pytest
from hyperframe.frame import PingFrame

from clients import curl, dig
from cluster import CLIENTS, WWW
from far_cluster import NEEDS_HOSTS, FarCluster
from h2_wire import H2
from ports import free_port
from program import run_tool
from wait import until

pytestmark = NEEDS_HOSTS
SUBNETS = [f"193.1.{16 * i}.0/24" for i in range(16)]  # in Ireland, and too far apart to be taken for neighbours
PROXY, BALANCER, IDLE = SUBNETS[:3]
unused = iter(SUBNETS[3:])
AMERICAN = CLIENTS["us-east"]
EDGE, FASTEST, ENOUGH = "us-east-1", f"fastest.{WWW}", 8


class Measured(FarCluster):
    def __init__(self, folder):
        super().__init__(folder, {"eu-west": 6, "us-east": 1, "ap-southeast": 1}, subnets=[*SUBNETS, AMERICAN])
        self.tcp_port, self.unmeasured_port = free_port(), free_port()
        config = self.edges[EDGE].config
        config["forwarded"] = {"trusted": [PROXY]}
        config["listeners"][0]["proxy_protocol"] = {"trusted": [BALANCER]}
        config["listeners"] += [
            {"name": "tcp", "address": f"{self.address[EDGE]}:{self.tcp_port}", "tcp": {"pool": "app"}},
            {"name": "off", "address": f"{self.address[EDGE]}:{self.unmeasured_port}", "measure_latency": False}]
        gtm = self.gtms["gtm-1"]
        gtm.config["steering"] = {"latency": {"hold": "1s", "exploration_time": "3s"}}
        names = gtm.config["dns"]["zones"][0]["steer"]
        names[0]["ttl"] = "1s"
        names.append({**names[0], "name": FASTEST, "policy": "latency", "explore": False})
        gtm.write_config()
        for edge in self.edges.values():
            edge.config["workers"] = 1
            edge.config["timeouts"]["keep_alive"] = "10m"
            edge.config["pools"][0]["health_check"].update(interval="1s", timeout="5s")
            edge.write_config()

    def members(self, **like: str) -> list[str]:
        return [member["name"] for member in self.status("gtm-1")["view"]["members"] if like.items() <= member.items()]

    def answer(self, subnet: str, name: str = WWW) -> str:
        return dig(self.dns("gtm-1"), name, subnet=subnet).addresses[0]

    def explain(self, subnet: str) -> str:
        return run_tool("meridianctl", "explain", WWW, "--client", subnet, "--admin", self.admin("gtm-1"))

    def heard(self, subnet: str, region: str, n: int = ENOUGH) -> float:
        """The ms that the GTM knows, once it is of so many samples."""
        def row():
            found = re.search(rf"{subnet} to {region}: (\S+) ms.* (\d+) samples", self.explain(subnet))
            return found and int(found[2]) >= n and found
        return float(until(row, f"the GTM hears of {subnet} in {region}", 90, 0.2)[1])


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
    """It waits while the other tests run. One more sample of its network makes twice as many as are enough."""
    cluster.visit(IDLE, cluster.address[EDGE], 2 * ENOUGH - 2)
    with cluster.client(IDLE):
        client = H2(cluster.http(EDGE))
    with client:
        client.ask()
        yield client


def test_clients_are_measured_over_http_tls_and_tcp(cluster):
    subnet, address = next(unused), cluster.address[EDGE]
    cluster.set_rtts(subnet, {"us-east": 150})
    cluster.visit(subnet, address, ENOUGH - 2)
    cluster.visit(subnet, address, port=cluster.tcp_port)
    with cluster.client(subnet):
        assert curl(f"https://{WWW}/", "-k", "--connect-to", f"::{cluster.https(EDGE)}").status == 200
    assert 140 < cluster.heard(subnet, "us-east") < 290
    assert cluster.metric(EDGE, "meridian_edge_client_rtt_seconds_sum") >= ENOUGH * 0.150


def test_proxies_are_not_measured_nor_is_a_listener_that_says_so(cluster):
    address, behind, unmeasured, last = cluster.address[EDGE], "192.0.2.0/24", next(unused), next(unused)
    cluster.visit(PROXY, address, ENOUGH)
    cluster.visit(BALANCER, address, ENOUGH, first=b"PROXY TCP4 192.0.2.1 192.0.2.2 1 80\r\n")
    cluster.visit(unmeasured, address, ENOUGH, cluster.unmeasured_port)
    cluster.visit(last, address, ENOUGH)
    cluster.heard(last, "us-east")
    for subnet in PROXY, BALANCER, behind, unmeasured:
        assert f"{subnet} to" not in cluster.explain(subnet)


def test_a_client_whose_nearest_region_is_slow_is_moved_to_a_faster_one(cluster):
    """It goes nowhere but where DNS sends it."""
    subnet, neighbour = next(unused), "193.2.0.0/24"
    cluster.set_rtts(subnet, {"eu-west": 200, "us-east": 70, "ap-southeast": 300})
    until(lambda: cluster.region_for(subnet) == "eu-west", "geography")

    def has_moved():
        cluster.visit(subnet, cluster.answer(subnet), ENOUGH)
        return re.search("by measured latency[^:]*: us-east", cluster.explain(subnet))
    until(has_moved, "measurement goes before geography", 120)
    until(lambda: (cluster.region_for(subnet), cluster.region_for(neighbour)) == ("us-east", "eu-west"), "it alone")


def test_the_policy_latency_knows_no_geography(cluster):
    def region():
        return cluster.region_of(cluster.answer(AMERICAN, FASTEST))
    until(lambda: region() == "eu-west", "the configured order")
    cluster.set_rtts(AMERICAN, {"ap-southeast": 170})
    cluster.visit(AMERICAN, cluster.address["ap-southeast-1"], ENOUGH)
    until(lambda: region() == "ap-southeast", "the one that was measured")
    until(lambda: cluster.region_for(AMERICAN) == "us-east", "`nearest` stays with geography")


def test_a_gtm_that_was_cut_off_hears_what_it_has_missed(cluster):
    subnet = next(unused)
    cluster.cut(["gtm-1"])
    cluster.visit(subnet, cluster.address[EDGE], ENOUGH)
    until(lambda: EDGE in cluster.members(state="dead"), "the GTM has lost the edge", 120, 0.2)
    port = cluster.ports.gossip
    lines = subprocess.check_output([*cluster.gtms["gtm-1"].prefix, "ss", "-Htn", "state", "established",
                                     f"dst {cluster.address[EDGE]} and ( sport = {port} or dport = {port} )"])
    cluster.heal()
    assert not lines, "after a long cut TCP would not try them again for minutes"
    cluster.heard(subnet, "us-east")


def test_a_ward_is_heard_through_speakers_also_new_ones_by_a_gtm_that_has_lost_all(cluster):
    until(lambda: cluster.sees_all("gtm-1"), "the GTM sees all members", 120, 0.2)
    subnet, ward, gtm = next(unused), cluster.local_edges("eu-west")[0], cluster.gtms["gtm-1"]
    speakers = cluster.members(post="speaker")
    cluster.cut([ward], ["gtm-1"])
    cluster.set_rtts(subnet, {"eu-west": 40})
    cluster.visit(subnet, cluster.address[ward], ENOUGH)
    before_ms = cluster.heard(subnet, "eu-west")
    cluster.heal()
    gtm.kill()
    (gtm.folder / "identity/steering.latency").unlink(missing_ok=True)
    for speaker in speakers:
        assert cluster.edges[speaker].stop() == 0
    gtm.start()
    assert cluster.heard(subnet, "eu-west") == pytest.approx(before_ms, rel=0.3)


def test_an_idle_http2_client_is_pinged_and_measured_again(cluster, idle_client):
    cluster.heard(IDLE, "us-east", 2 * ENOUGH)
    assert PingFrame(0).serialize() in idle_client.sock.recv(65536)
