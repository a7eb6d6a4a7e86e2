#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""CPU time per DNS query with AF_XDP, as a ratio to the GTM's own socket path. Needs root.

Each GTM has one worker, behind a veth pair in network namespaces of its own. It shares one CPU with the load generator,
as a pinned worker shares one with its receive queue. The generator sends bursts of raw frames from random addresses and
ports, and the two GTMs take turns in short rounds.

A query costs the GTM's CPU time plus the receive softirq. On veth, that softirq runs inside the generator's send call.
The generator's own share of the call is measured with frames that the server's kernel discards at once, and subtracted.
The last column subtracts nothing. The kernel must charge softirqs to tasks (no CONFIG_IRQ_TIME_ACCOUNTING)."""
import argparse
import contextlib
import ctypes
import ipaddress
import os
import pathlib
import random
import statistics
import struct
import sys
import tempfile
import time

import dns.edns
import dns.message

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from clients import metric
from paired import ratio_text
from program import ROOT, Program
from veth import LIBC, SERVER, SERVER_MAC, Veth, checked, frame, inside, ip
from wait import until

N_NAMES, N_FRAMES = 100_000, 16_384
ADMIN = "127.0.0.1:9053"
# The resolvers are behind a router that does not exist, so the client's kernel discards their responses at once.
RESOLVERS = {4: ipaddress.ip_network("198.18.0.0/15"), 6: ipaddress.ip_network("2001:db8:1::/48")}
ROUTER, ROUTER_MAC = {4: "192.0.2.3", 6: "2001:db8::3"}, "02:00:00:00:00:03"
SCENARIOS = {"static": (4, False), "steered": (4, True), "static-ipv6": (6, False)}
IOVEC, MMSGHDR = struct.Struct("PN"), struct.Struct("PIPNPNi4xI4x")


class Frames:
    """Queries, as the array that sendmmsg() takes."""

    def __init__(self, queries: list[bytes], version: int, to_mac: str):
        rng, resolvers = random.Random(1), RESOLVERS[version]
        frames = [frame(query, (resolvers[rng.randrange(resolvers.num_addresses)], rng.randrange(1024, 65536)),
                        (SERVER[version], 53), ROUTER_MAC, to_mac) for query in queries]
        self.buffers = [ctypes.create_string_buffer(data, len(data)) for data in frames]
        self.iovecs = ctypes.create_string_buffer(b"".join(IOVEC.pack(ctypes.addressof(data), len(data)) for data in self.buffers))
        self.messages = ctypes.create_string_buffer(b"".join(
            MMSGHDR.pack(0, 0, ctypes.addressof(self.iovecs) + i * IOVEC.size, 1, 0, 0, 0, 0) for i in range(N_FRAMES)))


def make_query(rng: random.Random, is_steered: bool) -> bytes:
    if not is_steered:
        return dns.message.make_query(f"n{rng.randrange(N_NAMES)}.example.test", "A").to_wire()
    subnet = dns.edns.ECSOption(str(ipaddress.ip_address(rng.randrange(1 << 24, 224 << 24))), 24)
    return dns.message.make_query("www.example.test", "A", options=[subnet]).to_wire()


class Server:
    def __init__(self, stack: contextlib.ExitStack, zone: pathlib.Path, uses_xdp: bool):
        self.net = stack.enter_context(Veth())
        self.gtm = Program("xdp" if uses_xdp else "sockets", "meridian-gtm", {
            "node": {"name": "bench", "region": "west"}, "admin": {"listen": ADMIN},
            "dns": {"listen": [f"{SERVER[4]}:53", f"[{SERVER[6]}]:53"], "workers": 1,
                    "zones": [{"name": "example.test", "file": str(zone), "steer": [{"name": "www.example.test", "service": "web"}]}],
                    **({"xdp": {"interfaces": ["eth0"]}} if uses_xdp else {})},
            "regions": [{"name": name, "location": {"latitude": 40, "longitude": longitude}, "static_addresses": [address]}
                        for name, longitude, address in (("west", -90, "127.0.0.2"), ("east", 75, "127.0.0.3"))],
            "geography": {"database": str(ROOT / "deploy/geo/country.mmdb")}}, zone.parent)
        self.gtm.prefix = ["chrt", "--batch", "0"]  # so that the worker does not interrupt a burst
        stack.callback(self.gtm.shut_down)
        with inside(self.net.server):
            for version, router in ROUTER.items():
                ip(f"neigh add {router} lladdr {ROUTER_MAC} dev eth0\nroute add {RESOLVERS[version]} via {router}")
            self.gtm.start()
            until(lambda: not uses_xdp or metric(ADMIN, "meridian_gtm_xdp_up"), "AF_XDP serves")
        self.raw, self.udp = self.net.raw_socket(), {version: self.net.udp_socket(version) for version in SERVER}
        self.clock = ctypes.c_int()
        LIBC.clock_getcpuclockid(self.gtm.pid, ctypes.byref(self.clock))

    def n_transmitted(self) -> int:
        return int(pathlib.Path(f"/proc/{self.gtm.pid}/net/dev").read_text().split("eth0:")[1].split()[9])

    def measure(self, frames: Frames, burst: int, version: int, last_query: bytes, is_answered: bool = True) -> tuple[float, float]:
        """Nanoseconds per query in the GTM and in the send calls. The response to `last_query` ends each burst."""
        bursts, send_ns = range(0, N_FRAMES - burst + 1, burst), 0
        transmitted, gtm_ns = self.n_transmitted(), time.clock_gettime_ns(self.clock.value)
        for at in bursts:
            began = time.thread_time_ns()
            checked(LIBC.sendmmsg(self.raw.fileno(), ctypes.byref(frames.messages, at * MMSGHDR.size), burst - 1, 0))
            send_ns += time.thread_time_ns() - began
            self.udp[version].sendto(last_query, (SERVER[version], 53))
            response = self.udp[version].recv(2000)
        gtm_ns = time.clock_gettime_ns(self.clock.value) - gtm_ns
        assert dns.message.from_wire(response).answer, "the response has no answer"
        assert not is_answered or self.n_transmitted() - transmitted >= len(bursts) * burst, "queries were lost"
        return gtm_ns / len(bursts) / burst, send_ns / len(bursts) / (burst - 1)


def run_scenario(name: str, xdp: Server, sockets: Server, n_rounds: int, burst: int) -> None:
    (version, is_steered), rng = SCENARIOS[name], random.Random(1)
    queries = [make_query(rng, is_steered) for _ in range(N_FRAMES)]
    load, discarded = Frames(queries, version, SERVER_MAC), Frames(queries, version, ROUTER_MAC)
    rounds: dict[Server, list[tuple[float, float, float]]] = {xdp: [], sockets: []}
    for _ in range(n_rounds):
        generator_ns = sockets.measure(discarded, burst, version, queries[0], is_answered=False)[1]
        for server in rng.sample(list(rounds), 2):
            gtm_ns, send_ns = server.measure(load, burst, version, queries[0])
            rounds[server].append((gtm_ns, send_ns - generator_ns, generator_ns))
    costs = ["{:.0f} + {:.0f}".format(*map(statistics.median, zip(*rows))) for rows in rounds.values()]
    ratios = [ratio_text(*([sum(row[:n_parts]) for row in rows] for rows in rounds.values()))
              for n_parts in (2, 3)]
    print("|", " | ".join([name, *costs, *ratios]), "|", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog="MERIDIAN_BIN selects the programs' directory (default: build/release/bin).")
    parser.add_argument("--scenario", choices=SCENARIOS, action="append")
    parser.add_argument("--rounds", type=int, default=60)
    parser.add_argument("--burst", type=int, default=128, help="queries in a burst, at least 2 (default: 128)")
    args = parser.parse_args()
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    with contextlib.ExitStack() as stack:
        zone = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory())) / "zone"
        zone.write_text("$TTL 300\n@ SOA n0 hostmaster 1 7200 900 1209600 60\n@ NS n0\n" +
                        "".join(f"n{i} A 10.{i >> 16}.{i >> 8 & 255}.{i & 255}\n" for i in range(N_NAMES)))
        xdp, sockets = Server(stack, zone, True), Server(stack, zone, False)
        print("| Scenario | AF_XDP: GTM + softirq, ns | Sockets: GTM + softirq, ns | Ratio (95% CI) | With the generator |\n" +
              "| --- " * 5 + "|")
        for name in args.scenario or SCENARIOS:
            run_scenario(name, xdp, sockets, args.rounds, args.burst)


if __name__ == "__main__":
    main()
