#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the CPU time that a change in a large cluster costs a real GTM. Simulated reporters announce regions
of 200 edges with 20 steered services, and then make one change at a time.

    MERIDIAN_BIN=build/release/bin tests/bench/cluster_view.py REGIONS [CHANGE ...]

load: one region's load changes. loads: every region's load changes. health: one service fails on one edge.
join: one edge joins. none: nothing changes, which shows the background work. The default is all five.
"""
import collections
import ctypes
import os
import pathlib
import random
import socket
import statistics
import struct
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from cluster import ZONE_NAME, Cluster  # noqa: E402
from member_peer import ROSTER, Peer, field, roster_row  # noqa: E402

N_EDGES, N_PAGES, N_WARM_UP, N_CHANGES = 200, 32, 3, 9
CHANGE_S = 2.5  # longer than two intervals between views
SERVICES = [f"service-{number:02}" for number in range(20)]
ROLE_FACT, REPORTER, TOTAL, UP, DOWN = 6, b"\3", 10, 1, 3
XXHASH = ctypes.CDLL("libxxhash.so.0")


def isolate() -> None:
    """Restarts the script in its own network namespace, because the GTM probes the addresses that it steers to."""
    if "MERIDIAN_BENCH_ISOLATED" not in os.environ:
        os.execvpe("unshare", ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable,
                               *sys.argv], {**os.environ, "MERIDIAN_BENCH_ISOLATED": "1"})


def thread_cpu_ms(pid: int) -> collections.Counter:
    used = collections.Counter()
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        name = "control" if thread.name == str(pid) else (thread / "comm").read_text().strip()
        used[name] += int((thread / "schedstat").read_text().split()[0]) / 1e6
    return used


def service_key(name: str) -> int:
    """As error_service_key()."""
    return XXHASH.XXH3_64bits(name.encode(), ctypes.c_size_t(len(name))) & 0xffffffff


class Reporter(Peer):
    def __init__(self, cluster: Cluster, region: int):
        super().__init__(cluster.admit(f"reporter-{region}", f"r{region}", "edge"), cluster.keys / "cluster.keys")
        self.listener = socket.create_server((f"127.{cluster.octet}.9.{region + 1}", 0))  # not to be refused
        self.region, self.edges, self.n_changes = region, [], 0
        for _ in range(N_EDGES):
            self.add_edge()

    def add_edge(self) -> int:
        self.edges.append((random.randbytes(8), bytearray([UP] * len(SERVICES))))
        return len(self.edges) - 1

    def page_of(self, edge: int) -> bytes:
        page = b"".join(field(1, name.encode()) for name in SERVICES)
        for number in range(edge % N_PAGES, len(self.edges), N_PAGES):
            member_id, health = self.edges[number]
            node = field(3, bytes([10, self.region, 0, number])) + field(4, 1000) + field(5, b"1.0.0")
            page += roster_row(member_id, f"r{self.region}-{number}", node, bytes(health))
        self.n_changes += 1
        return self.fact(ROSTER + edge % N_PAGES, page, self.n_changes)

    def announce(self, gtm: tuple[str, int]) -> None:
        self.dial(gtm)
        self.say(self.gossip([self.alive(1, self.listener.getsockname())],
                             [self.fact(ROLE_FACT, REPORTER), *map(self.page_of, range(N_PAGES))]))

    def change(self, kind: str) -> None:
        self.is_ended()
        if kind == "health":
            edge = random.randrange(N_EDGES)
            self.edges[edge][1][random.randrange(len(SERVICES))] ^= UP ^ DOWN
            self.say(self.gossip([], [self.page_of(edge)]))
        elif kind == "join":
            self.say(self.gossip([], [self.page_of(self.add_edge())]))
        elif kind != "none":
            loads = [random.randrange(50, 128) for _ in SERVICES]
            keys = struct.pack(f"<{len(SERVICES)}I", *map(service_key, SERVICES))
            self.say(field(1, TOTAL) +
                     field(12, field(1, sum(loads)) + field(2, 5) + field(3, keys) + field(4, bytes(loads))))


def measure(cluster: Cluster, n_regions: int, kinds: list[str]) -> None:
    gtm = cluster.add_gtm("gtm-1")
    gtm.config["cluster"]["timing"] = {"probe_period": "60s", "suspicion_min": "60s"}  # reporters answer no ping
    gtm.config["regions"] = [{"name": f"r{region}", "location": {"latitude": region, "longitude": region},
                              "addresses": [f"10.{region}.0.0/16"]} for region in range(n_regions)]
    gtm.config["dns"]["zones"][0]["steer"] = [{"name": f"{name}.{ZONE_NAME}", "service": name} for name in SERVICES]
    gtm.config["steering"]["default_probe"] = False  # in a real cluster, many members share the probes
    gtm.write_config()
    reporters = [Reporter(cluster, region) for region in range(n_regions)]
    gtm.start()
    for reporter in reporters:
        reporter.announce((cluster.address["gtm-1"], cluster.ports.gossip))
        time.sleep(0.05)  # the GTM limits concurrent handshakes

    def view_totals() -> list[float]:
        return [cluster.metric("gtm-1", f"meridian_cluster_view_cpu_seconds_{part}") for part in ("sum", "count")]

    def one_change(kind: str) -> tuple[float, float]:
        (first_s, first), before = view_totals(), thread_cpu_ms(gtm.process.pid)
        for reporter in reporters if kind == "loads" else reporters[:1]:
            reporter.change(kind)
        time.sleep(CHANGE_S)
        used, (last_s, last) = thread_cpu_ms(gtm.process.pid) - before, view_totals()
        return 1000 * (last_s - first_s) / max(last - first, 1), used["control"]

    print(f"CPU ms, as median (maximum): one view; all work of the control thread in {CHANGE_S} s", flush=True)
    time.sleep(CHANGE_S)
    for _ in range(N_WARM_UP):
        one_change("loads")
    for kind in kinds:
        one_change("loads")  # totals expire
        costs = zip(*(one_change(kind) for _ in range(N_CHANGES)))
        print(f"{kind:7}", "; ".join(f"{statistics.median(ms):.1f} ({max(ms):.1f})" for ms in costs), flush=True)
    members = cluster.status("gtm-1")["view"]["members"]
    print(sum(member["state"] == "alive" for member in members), "live members;",
          sum(service["load_rps"] for member in members for service in member.get("services", [])), "requests/s")


if __name__ == "__main__":
    changes = ["none", "load", "loads", "health", "join"]
    if len(sys.argv) < 2 or not sys.argv[1].isdigit() or set(sys.argv[2:]) - set(changes):
        sys.exit(__doc__)
    isolate()
    random.seed(1)
    with tempfile.TemporaryDirectory() as folder:
        simulated = Cluster(pathlib.Path(folder))
        try:
            measure(simulated, int(sys.argv[1]), sys.argv[2:] or changes)
        finally:
            simulated.stop()
