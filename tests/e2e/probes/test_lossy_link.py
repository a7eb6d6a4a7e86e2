# SPDX-License-Identifier: Apache-2.0
"""Clients outvote probes that a lossy link or a firewall stops."""
import contextlib
import http.client
import json
import socket
import subprocess
import threading

from clients import admin_get
from cluster import CLIENTS, WWW
from wait import until

FAR, EDGE, CLIENT = "us-east", "us-east-1", "127.251.0.1"


@contextlib.contextmanager
def dropping(cluster, percent: int, spared: str = "0.0.0.0"):
    """Drops packets to and from the far edge's public ports, except for those of one client."""
    ports = f"{{ {cluster.ports.http}, {cluster.ports.https} }}"
    rules = "".join(f"ip {end}addr {cluster.address[EDGE]} ip {other}addr != {spared} tcp {end}port {ports} "
                    f"numgen random mod 1000 <= {percent * 10 - 1} drop;" for end, other in ("sd", "ds"))
    subprocess.run(["nft", f"table ip link {{ chain input {{ type filter hook input priority 0; {rules} }}; }}"], check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", "delete table ip link"], check=True)


@contextlib.contextmanager
def users(cluster):
    stopped = threading.Event()

    def run():
        while not stopped.wait(0.1):
            with contextlib.suppress(OSError), socket.create_connection(
                    (cluster.address[EDGE], cluster.ports.http), 2, (CLIENT, 0)) as sock:
                sock.sendall(f"GET / HTTP/1.0\r\nHost: {WWW}\r\n\r\n".encode())
                sock.recv(4096)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join()


def start(cluster, gtm_region: str) -> None:
    assert not [name for _, name in socket.if_nameindex() if name.startswith(("e", "w"))], "use run_isolated"
    for region in "eu-west", FAR:
        cluster.add_region(region, 1)
    cluster.add_gtm("gtm-1", region=gtm_region)
    for edge in cluster.edges.values():
        edge.config["pools"][0]["health_check"].update(interval="2s", timeout="30s")
    for program in cluster.programs:
        program.write_config()
    cluster.start().settle()


def test_served_clients_outvote_a_firewall_that_blocks_only_probes(empty_cluster):
    cluster = empty_cluster
    start(cluster, "control")
    with users(cluster), dropping(cluster, 100, spared=CLIENT):
        until(lambda: "clients still reach it" in cluster.ctl("gtm-1", "status", "--all"), "status warns", 60, 0.5)
        goal = cluster.metric("gtm-1", "meridian_probe_address_checks_failed_total") + 30  # longer than any wait
        until(lambda: cluster.metric("gtm-1", "meridian_probe_address_checks_failed_total") >= goal, "probes fail", 120, 0.5)
        assert not cluster.gtms["gtm-1"].says("steer.address_down")
        assert cluster.region_for(CLIENTS[FAR]) == FAR


def test_old_connections_outvote_nothing(empty_cluster):
    cluster = empty_cluster
    start(cluster, "control")
    with contextlib.closing(http.client.HTTPConnection(cluster.http(EDGE), timeout=30, source_address=(CLIENT, 0))) as client:
        def region_after_a_request() -> str:
            client.request("GET", "/", headers={"Host": WWW})
            client.getresponse().read()
            return cluster.region_for(CLIENTS[FAR])

        assert region_after_a_request() == FAR
        with dropping(cluster, 100, spared=CLIENT):
            until(lambda: region_after_a_request() == "eu-west", "the address leaves DNS", 120, 0.1)


def test_served_clients_outvote_one_probing_region(empty_cluster):
    """With the GTM in one of two regions, the other is probed over a single link."""
    cluster = empty_cluster
    start(cluster, "eu-west")

    def metric(name: str) -> float:
        return cluster.metric("gtm-1", name)

    def probes_pass(n: int):
        goal = metric("meridian_probe_address_checks_total") + n
        until(lambda: metric("meridian_probe_address_checks_total") >= goal, f"{n} probes have run", 120, 0.5)

    with users(cluster):
        until(lambda: metric('meridian_gtm_addresses{state="reachable"}') == 2, "both addresses pass", 90, 0.5)
        probes_pass(30)
        with dropping(cluster, 20, spared=CLIENT):
            until(lambda: cluster.status("gtm-1")["addresses"]["failing"], "the probes fail", 120, 0.5)
            probes_pass(100)
            assert not cluster.gtms["gtm-1"].says("steer.address_down")
            until(lambda: "clients still reach it" in cluster.ctl("gtm-1", "status", "--all"), "status warns", 60, 0.5)
            problems = json.loads(admin_get(cluster.admin("gtm-1"), "/overview"))["problems"]
            assert "critical" not in {problem["severity"] for problem in problems}
        with dropping(cluster, 100):
            until(lambda: cluster.region_for(CLIENTS[FAR]) == "eu-west", "a black hole moves the clients", 120, 0.5)
