#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the CPU use of a GTM that steers 5,000 names among three regions and receives no query.

    MERIDIAN_BIN=build/release/bin tests/bench/gtm_idle.py [--services N] [--edges N] [--signed]
"""
import argparse
import http.client
import pathlib
import random
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from cluster import CLIENTS, PLACES, WWW, ZONE_NAME, Cluster  # noqa: E402
from cluster_view import isolate, thread_cpu_ms  # noqa: E402
from wait import until  # noqa: E402

N_NAMES, N_BUSY_SERVICES, WARM_UP_S, MEASURE_S = 5000, 50, 20, 20
SIGNED_WARM_UP_S = 100  # the signature cache grows as the edges join, and is then replaced once


def configure(cluster: Cluster, options: argparse.Namespace) -> None:
    for region in PLACES:
        cluster.add_region(region, options.edges)
    for edge in cluster.edges.values():
        edge.config["services"] = [{"name": f"s{number}", "hosts": [f"n{number}.{ZONE_NAME}"],
                                    "routes": [{"proxy": {"pool": "app"}}]} for number in range(options.services)]
        edge.write_config()
    gtm = cluster.add_gtm("gtm-1")
    zone = gtm.config["dns"]["zones"][0]
    zone["steer"] = [{"name": f"n{number}.{ZONE_NAME}", "service": f"s{number % options.services}"}
                     for number in range(N_NAMES)]
    zone["steer"][-1]["name"] = WWW
    if options.signed:
        zone["dnssec"] = {"keys": str(cluster.folder / "dnssec"), "policy": "csk"}
        (cluster.folder / "dnssec").mkdir(mode=0o700)
    if not options.edges:
        del gtm.config["cluster"]
        for region in gtm.config["regions"]:
            region["static_addresses"] = [region.pop("addresses")[0].replace("0/24", "1")]
    gtm.write_config()


def send_requests(cluster: Cluster, n_services: int, seconds: float) -> None:
    """Sends about 15 requests a second to each edge, so that every load report differs from the last."""
    clients = [http.client.HTTPConnection(cluster.address[edge], cluster.ports.http) for edge in cluster.edges]
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for client in clients:
            client.request("GET", "/", headers={"Host": f"n{random.randrange(n_services)}.{ZONE_NAME}"})
            client.getresponse().read()
        time.sleep(random.uniform(0, 0.1))


def measure(cluster: Cluster, options: argparse.Namespace) -> None:
    configure(cluster, options)
    cluster.start()
    pid, n_busy = cluster.gtms["gtm-1"].process.pid, min(options.services, N_BUSY_SERVICES)
    for region, client in CLIENTS.items():
        until(lambda: cluster.region_for(client, "gtm-1") == region, f"{region} is up", 180, pause_s=1)
    send_requests(cluster, n_busy, SIGNED_WARM_UP_S if options.signed and options.edges else WARM_UP_S)
    before, start = thread_cpu_ms(pid), time.monotonic()
    send_requests(cluster, n_busy, MEASURE_S)
    used, elapsed_ms = thread_cpu_ms(pid) - before, 1000 * (time.monotonic() - start)
    n_up = sum(region["up"] for name in cluster.status("gtm-1")["steering"] for region in name["regions"])
    print(f"{used.total() / elapsed_ms:.2%} of a core: control thread {used['control'] / elapsed_ms:.2%},",
          f"cluster thread {used['cluster'] / elapsed_ms:.2%}; {n_up} of {N_NAMES * len(PLACES)} sites up")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--services", type=int, default=N_NAMES, help="services that the names share")
    parser.add_argument("--edges", type=int, default=0, help="edges per region; 0: static addresses, and no cluster")
    parser.add_argument("--signed", action="store_true", help="sign the zone with DNSSEC")
    arguments = parser.parse_args()
    isolate()
    with tempfile.TemporaryDirectory() as folder:
        started = Cluster(pathlib.Path(folder))
        try:
            measure(started, arguments)
        finally:
            started.stop()
