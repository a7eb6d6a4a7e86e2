# SPDX-License-Identifier: Apache-2.0
"""Standby connections: a rescue port that cannot work is reported before a request needs it."""
import concurrent.futures
import json
import signal
import socket
import subprocess

import pytest

from clients import curl
from cluster import WWW
from managed_cluster import ManagedCluster
from ports import free_port
from program import BIN
from rescue_site import AP, EU, US, Rescuing
from share_site import PEER_REQUESTS, Sharing
from wait import until


def problems(site, kind: str = "rescue_unreachable") -> list[dict]:
    return [problem for problem in json.loads(site.ctl("gtm-1", "status", "--json"))["problems"]
            if problem["kind"] == kind]


def target(site, region: str, state: str) -> dict:
    return until(lambda: next((each for each in site.web(EU)["targets"]
                               if (each["region"], each["state"]) == (region, state)), None),
                 f"{region} is {state}", 90, 0.2)


def connects(site, edge: str = EU) -> float:
    return site.metric(edge, "meridian_edge_origin_connects_total")


def test_the_first_forwarded_request_opens_no_connection(tmp_path):
    site = Rescuing(tmp_path, {"eu-west": 1, "us-east": 1})
    site.edges[EU].config["workers"] = 3
    for listener in site.edges[US].config["listeners"][:2]:
        listener["probe"] = False
    try:
        site.start().knows(EU, "us-east")
        target(site, "us-east", "reachable")
        until(lambda: len(site.connected_to(US)) == 3, "each worker has a connection")
        before = site.connected_to(US)
        site.reload(EU)
        until(lambda: len(now := site.connected_to(US)) == 3 and not now & before, "a reload replaces them")
        target(site, "us-east", "reachable")
        for name in "connections_open", "connections_total", "tls_handshakes_total", "requests_total", "ended_total":
            assert site.metric(US, f"meridian_edge_{name}") == 0, name
        site.ctl(EU, "drain", "edge")
        until(lambda: site.web(EU)["drained"], "it forwards")
        before, n_connects = site.connected_to(US), connects(site)
        assert all(site.served_by("/").startswith("us-east") for _ in range(20))
        assert (site.connected_to(US), connects(site)) == (before, n_connects)
    finally:
        site.stop()


def test_each_worker_keeps_a_connection_to_each_edge_of_a_shield(tmp_path):
    site = Sharing(tmp_path, {"eu-west": 1, "us-east": 2}, {"shield": "us-east"})
    shield = [edge.name for edge in site.edges_of("us-east")]
    site.edges[EU].config["workers"] = 3
    site.gtms["gtm-1"].config["dns"]["zones"][0]["steer"] = []  # so that there are no rescue targets

    def connections(edges: list[str]) -> set[tuple[str, str]]:
        return {pair for pair in site.rescue_connections_of(EU) if pair[1] in map(site.door, edges)}

    def replaced(old: set[tuple[str, str]], edges: list[str]) -> set[tuple[str, str]]:
        return until(lambda: len(now := connections(edges)) == 3 * len(edges) and not now & old and now,
                     "each worker has new connections", 60)

    try:
        site.start()
        before = replaced(set(), shield)
        site.reload(EU)
        before = replaced(before, shield)
        until(lambda: site.get(EU, site.publish("new")) and all(site.metric(edge, PEER_REQUESTS) for edge in shield),
              "both edges have served a miss")
        assert site.rescue_connections_of(EU) >= before  # a miss opens its own during their TLS handshakes
        site.edges[US].kill()
        site.edges[US].start()
        replaced(before, [US])
    finally:
        site.stop()


def test_an_idle_worker_connects_to_few_edges_and_a_busy_one_to_all(tmp_path):
    site = Rescuing(tmp_path, {"eu-west": 1, "us-east": 4})
    far = site.edges_of("us-east")
    site.edges[EU].config["workers"] = 4

    def peers() -> list[str]:
        return [remote for _, remote in site.rescue_connections_of(EU)]

    try:
        site.start().knows(EU, "us-east")
        until(lambda: len(set(peers())) == 4 and len(peers()) <= 4 + 3, "one per edge, and one per worker that has none")
        site.ctl(EU, "drain", "edge")
        until(lambda: site.served_by("/") and all(site.counted(edge.name, "taken") for edge in far), "the load spreads", 60, 0)
    finally:
        site.stop()


def test_status_names_each_kind_of_broken_path(tmp_path):
    site = Rescuing(tmp_path, {"eu-west": 1, "us-east": 3, "ap-southeast": 1})
    with socket.create_server(("127.0.0.1", 0)) as silent:
        broken = {AP: (f"{site.address[AP]}:{free_port()}", "refused"),
                  US: (f"127.0.0.1:{silent.getsockname()[1]}", "times out"),
                  "us-east-2": (site.https("us-east-2"), "TLS handshake"),
                  "us-east-3": (site.door(EU), "TLS handshake")}
        for edge, (address, _) in broken.items():
            site.edges[edge].config["listeners"][-1]["advertise"] = address
        try:
            site.start()
            until(lambda: len(target(site, "us-east", "unreachable")["unreachable"]) == 3, "all have failed")
            reasons = {each["address"]: each["reason"] for region in ("us-east", "ap-southeast")
                       for each in target(site, region, "unreachable")["unreachable"]}
            assert all(reason in reasons[address] for address, reason in broken.values()), reasons

            def of_ap() -> list[dict]:
                return [problem for problem in problems(site) if "in region ap-southeast" in problem["text"]]

            problem, = until(of_ap, "the port is reported", 120, 1)
            assert problem["severity"] == "warning" and broken[AP][0] in problem["text"]
            site.edges[AP].kill()
            until(lambda: not of_ap(), "a dead edge's port is not reported", 90, 1)
            assert site.edges[EU].log().count("rescue.unreachable") <= len(broken)
            assert not site.edges[EU].says("origin.connect")
        finally:
            site.stop()


def test_requests_avoid_a_path_that_breaks_later(tmp_path):
    site = Rescuing(tmp_path, {"eu-west": 1, "us-east": 1, "ap-southeast": 1})
    try:
        site.start().knows(EU, "us-east", "ap-southeast")
        target(site, "us-east", "reachable")
        subprocess.run(["nft", "add table ip wall { chain in { type filter hook input priority 0; "
                        f"ip daddr {site.address[US]} tcp dport {site.port} drop; }}; }}"], check=True)
        target(site, "us-east", "unreachable")
        site.ctl(EU, "drain", "edge")
        until(lambda: site.web(EU)["drained"], "it forwards")
        assert site.served_by("/").startswith("ap-southeast")
        assert site.metric(EU, "meridian_edge_origin_connect_failures_total") == 0
        subprocess.run(["nft", "delete table ip wall"], check=True)
        target(site, "us-east", "reachable")
        until(lambda: site.served_by("/").startswith("us-east"), "it is used again")
        site.edges[US].signal(signal.SIGTERM)
        assert site.edges[US].wait() == 0 and not site.edges[US].says("edge.drain-timeout")
    finally:
        site.stop()


def test_a_read_that_is_lost_between_edges_is_served_locally_but_no_write(tmp_path):
    site = Rescuing(tmp_path, {"eu-west": 1, "us-east": 1})
    try:
        site.start().knows(EU, "us-east")
        site.ctl(EU, "drain", "edge")
        until(lambda: site.served_by("/").startswith("us-east"), "it forwards")
        remote, = (origin for name, origin in site.origins.items() if name.startswith("us-east"))
        remote.answers["/hang"] = lambda _seen, peer: peer.sock.recv(1)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            read, write = (pool.submit(curl, f"http://{site.http(EU)}/hang", "-H", f"Host: {WWW}", "-X", method)
                           for method in ("GET", "POST"))
            until(lambda: len(remote.requests("/hang")) == 2, "both are in flight")
            site.edges[US].kill()
            assert "origin=eu-west" in read.result().body and write.result().status == 502
    finally:
        site.stop()


@pytest.mark.parametrize("advertise", [None, "listener", "cluster"])
def test_check_refuses_a_rescue_listener_on_the_gossip_port(tmp_path, advertise):
    site = Rescuing(tmp_path, {"eu-west": 1})
    edge = site.edges[EU]
    edge.config["listeners"][-1]["address"] = f":{site.ports.gossip}"
    if advertise:
        (edge.config["cluster"] if advertise == "cluster" else edge.config["listeners"][-1])["advertise"] = "192.0.2.1:17946"
    edge.write_config()
    site.stop()
    checked = subprocess.run([BIN / "meridian-edge", "--check", edge.path], capture_output=True, text=True)
    assert checked.returncode == 78 and f"port {site.ports.gossip} is the gossip port" in checked.stderr


def test_a_rollout_refuses_a_rescue_listener_on_the_gossip_port(tmp_path):
    site = ManagedCluster(tmp_path)
    try:
        site.add_region("eu-west", 1)
        site.add_gtm("gtm-1")
        site.deploy()
        site.files["edge.yaml"]["listeners"].append({
            "name": "rescue", "address": f"${{node.address}}:{free_port()}", "rescue": True,
            "advertise": site.edges[EU].config["cluster"]["listen"]})
        assert "is the gossip port, so rescue cannot work" in site.apply(status=78)
    finally:
        site.stop()
