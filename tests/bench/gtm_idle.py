#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the CPU use of a GTM that steers names among three regions and receives no query.

    MERIDIAN_BIN=build/release/bin tests/bench/gtm_idle.py [--against OTHER/bin] [--names N] [--services N] [--edges N]

Each `--against` adds a GTM of another build. All run at the same time, each in its own cluster, because the GTMs of one
cluster would share the probes unevenly. The edges are always those of MERIDIAN_BIN.
"""
import argparse
import contextlib
import http.client
import pathlib
import random
import statistics
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from cluster import CLIENTS, PLACES, WWW, ZONE_NAME, Cluster  # noqa: E402
from cluster_view import isolate, thread_cpu_ms  # noqa: E402
from paired import ratio_text  # noqa: E402
from program import BIN  # noqa: E402
from wait import until  # noqa: E402

GTM, N_BUSY_SERVICES, WARM_UP_S = "gtm-1", 50, 20
ROUND_S = 10  # a multiple of the periods of the frequent timers
SIGNED_WARM_UP_S = 100  # the signature cache grows as the edges join, and is then replaced once


def configure(cluster: Cluster, build: pathlib.Path, options: argparse.Namespace) -> None:
    for region in PLACES:
        cluster.add_region(region, options.edges)
    for edge in cluster.edges.values():
        edge.config["services"] = [{"name": f"s{number}", "hosts": [f"n{number}.{ZONE_NAME}"],
                                    "routes": [{"proxy": {"pool": "app"}}]} for number in range(options.services)]
        edge.write_config()
    gtm = cluster.add_gtm(GTM)
    gtm.program = str(build.absolute() / gtm.program)
    zone = gtm.config["dns"]["zones"][0]
    zone["steer"] = [{"name": f"n{number}.{ZONE_NAME}", "service": f"s{number % options.services}"}
                     for number in range(options.names)]
    zone["steer"][-1]["name"] = WWW
    if options.signed:
        zone["dnssec"] = {"keys": str(gtm.folder / "dnssec"), "policy": "csk"}
        (gtm.folder / "dnssec").mkdir(mode=0o700)
    if not options.edges:
        del gtm.config["cluster"]
        for region in gtm.config["regions"]:
            region["static_addresses"] = [region.pop("addresses")[0].replace("0/24", "1")]
    gtm.write_config()


def send_requests(clusters: list[Cluster], n_services: int, seconds: float) -> None:
    """Sends about 15 requests a second to each edge, so that every load report differs from the last."""
    clients = [http.client.HTTPConnection(cluster.address[edge], cluster.ports.http)
               for cluster in clusters for edge in cluster.edges]
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for client in clients:
            client.request("GET", "/", headers={"Host": f"n{random.randrange(n_services)}.{ZONE_NAME}"})
            client.getresponse().read()
        time.sleep(random.uniform(0, 0.1))


def measure_round(clusters: list[Cluster], n_busy: int) -> list[dict[str, float]]:
    """The share of a core that each thread of each cluster's GTM uses."""
    pids = [cluster.gtms[GTM].pid for cluster in clusters]
    before, start = [thread_cpu_ms(pid) for pid in pids], time.monotonic()
    send_requests(clusters, n_busy, ROUND_S)
    used, elapsed_ms = [thread_cpu_ms(pid) - earlier for pid, earlier in zip(pids, before)], 1000 * (time.monotonic() - start)
    return [{thread: ms / elapsed_ms for thread, ms in threads.items()} for threads in used]


def measure(clusters: list[Cluster], options: argparse.Namespace) -> None:
    n_busy = min(options.services, N_BUSY_SERVICES)
    for cluster in clusters:
        for region, client in CLIENTS.items():
            until(lambda: cluster.region_for(client, GTM) == region, f"{region} is up", 180, pause_s=1)
    send_requests(clusters, n_busy, SIGNED_WARM_UP_S if options.signed and options.edges else WARM_UP_S)
    by_cluster = list(zip(*(measure_round(clusters, n_busy) for _ in range(options.rounds))))
    totals = [[sum(threads.values()) for threads in rounds] for rounds in by_cluster]
    for cluster, rounds, total in zip(clusters, by_cluster, totals):
        control, gossip = (statistics.median(threads.get(name, 0) for threads in rounds) for name in ("control", "cluster"))
        n_up = sum(region["up"] for name in cluster.status(GTM)["steering"] for region in name["regions"])
        print(f"{cluster.gtms[GTM].program}: {statistics.median(total):.3%} of a core: control thread {control:.3%},",
              f"cluster thread {gossip:.3%}; {n_up} of {options.names * len(PLACES)} sites up")
        if cluster is not clusters[0]:
            print(f"  ratio of the first GTM to this one: {ratio_text(totals[0], total)}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--against", type=pathlib.Path, action="append", default=[], metavar="BIN",
                        help="directory with the meridian-gtm of another build")
    parser.add_argument("--rounds", type=int, default=6, help=f"rounds of {ROUND_S} s; a ratio needs at least 6")
    parser.add_argument("--names", type=int, default=5000, help="steered names")
    parser.add_argument("--services", type=int, help="services that the names share; default: one for each name")
    parser.add_argument("--edges", type=int, default=0, help="edges per region; 0: static addresses, and no cluster")
    parser.add_argument("--signed", action="store_true", help="sign the zone with DNSSEC")
    arguments = parser.parse_args()
    arguments.services = arguments.services or arguments.names
    isolate()
    with contextlib.ExitStack() as stack:
        started = []
        for directory in [BIN, *arguments.against]:
            started.append(Cluster(pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))))
            stack.callback(started[-1].stop)
            configure(started[-1], directory, arguments)
            started[-1].start()
        measure(started, arguments)
