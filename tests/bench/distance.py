#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Time over a long round trip, beside two chained nginx servers. Needs root.

idle    the first byte of a rescued request, a forwarded write and a shield miss, after a time without requests
client  one large body, when the client is distant
origin  one large body, when the origin or the rescuing edge is distant
loss    the latency of small requests with packet loss, alone and beside large downloads"""
import argparse
import collections
import concurrent.futures
import contextlib
import functools
import http.client
import os
import pathlib
import random
import re
import socket
import statistics
import subprocess
import threading
import time
from collections.abc import Callable
from typing import TypeVar

from distance_site import SMALL_BYTES, Proxy, Site  # adds tests/e2e to the path
from cluster import WWW
from origin import Origin, plain
from paired import ratio_text, run_rounds
from relay import LIBC, enter
from rescue_site import US
from wait import until

T = TypeVar("T")
SYS_PIDFD_GETFD, SO_RCVBUFFORCE = 438, 33
IDLE_CLIENTS = 8  # at once, so that each worker probably gets one


def new_site(stack: contextlib.ExitStack, args: argparse.Namespace, workers: int = 1) -> Site:
    site = Site(stack, args.mebibytes << 20, args.rtt_ms, args.congestion)
    for edge in site.cluster.edges.values():
        edge.config["workers"] = workers
    return site


def selected(paths: dict[str, T], args: argparse.Namespace) -> dict[str, T]:
    return {name: path for name, path in paths.items() if re.search(args.paths, name)}


def print_row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def print_heading(*cells: str) -> None:
    print()
    print_row(*cells)
    print_row(*["---"] * len(cells))


def ratio_to_nginx(results: dict[str, list[float]], name: str) -> str:
    peers = [values for peer, values in results.items() if peer.startswith("nginx")]
    return ratio_text(results[name], min(peers, key=statistics.median)) if peers else ""


def connect(proxy: Proxy) -> http.client.HTTPConnection:
    conn = http.client.HTTPConnection(proxy.http, timeout=60)
    conn.connect()
    return conn


def first_byte_ms(conn: http.client.HTTPConnection, query: str, method: str = "GET") -> float:
    start = time.monotonic()
    conn.request(method, f"/small{query}", headers={"Host": WWW})
    response = conn.getresponse()
    elapsed = time.monotonic() - start
    if (response.status, len(response.read())) != (200, SMALL_BYTES):
        raise SystemExit(f"wrong response to {method} /small{query}: {response.status} {response.getheaders()}")
    return elapsed * 1000


# ---- idle ----

def start_idle_hop(site: Site, hop: str) -> Proxy:
    """Sends no request. The near origin's response has the wrong length, so that a local answer is an error."""
    if hop == "rescue":
        return site.start_edges()["rescue"]
    replica = Origin("near")
    replica.answers["/primary"] = plain("", "503 Replica")
    for edge in site.cluster.edges.values():
        service = edge.config["services"][0]
        if hop == "forwarded write":
            service["primary"] = {"pool": "app", "path": "/primary"}
        else:
            edge.config["stores"] = [{"name": "main"}]
            service["routes"][0]["cache"] = {"store": "main", "shield": "us-east"}
    return site.start_edges(replica.address)["rescue"]


def run_idle(stack: contextlib.ExitStack, args: argparse.Namespace) -> None:
    """Each of Meridian's hops has a site of its own, so that none opens a connection for another."""
    hops = {}
    for hop in "rescue", "forwarded write", "shield miss":
        site = new_site(stack, args, workers=2)
        hops[hop] = site, start_idle_hop(site, hop)

    def burst(site: Site, proxy: Proxy, method: str) -> list[float]:
        enter(site.near)
        conns = [connect(proxy) for _ in range(IDLE_CLIENTS)]
        with concurrent.futures.ThreadPoolExecutor(IDLE_CLIENTS) as threads:
            return list(threads.map(lambda i: first_byte_ms(conns[i], f"?{i}", method), range(IDLE_CLIENTS)))

    for name, proxy in selected(site.start_nginx_chains(args.nginx)[0], args).items():
        hops[name] = site, proxy
        burst(site, proxy, "GET")  # nginx connects only for a request
    time.sleep(args.idle_s)
    print_heading(f"After {args.idle_s} idle seconds", "Median first byte, ms", f"Slowest of {IDLE_CLIENTS}, ms")
    for name, (site, proxy) in hops.items():
        times = burst(site, proxy, "POST" if name == "forwarded write" else "GET")
        print_row(name, f"{statistics.median(times):.1f}", f"{max(times):.1f}")


# ---- large bodies ----

def enlarge_udp_buffer(pid: int) -> None:
    """gtlsclient keeps the kernel's default of about 200 KiB, and would drop packets whenever it waits for a CPU."""
    number = until(lambda: [fd.name for fd in pathlib.Path(f"/proc/{pid}/fd").iterdir()
                            if int(fd.name) > 2 and os.readlink(fd).startswith("socket:")],
                   "gtlsclient has a socket", pause_s=0.01)[0]
    with open(os.pidfd_open(pid)) as process, \
            socket.socket(fileno=LIBC.syscall(SYS_PIDFD_GETFD, process.fileno(), int(number), 0)) as sock:
        sock.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 4 << 20)


def transfer(site: Site, at: str, version: str, query: str, direction: str) -> float:
    """Seconds for a new client process, with its handshake."""
    url, body, result = f"https://{WWW}/{direction}{query}", site.folder / "body", site.folder / direction
    if version == "3":
        command = ["gtlsclient", "-q", "--exit-on-all-streams-close", f"--download={site.folder}", f"--sni={WWW}",
                   *(["-m", "PUT", "-d", body] if direction == "upload" else []), *at.split(":"), url]
    else:
        command = ["curl", "-sSf", "--noproxy", "*", "--cacert", site.cluster.authority.ca, "--connect-to", f"::{at}",
                   f"--http{version}", "-H", "Expect:", "-o", result, *(["-T", body] if direction == "upload" else []), url]
    result.unlink(missing_ok=True)
    start = time.monotonic()
    with subprocess.Popen(list(map(str, command))) as client:
        if version == "3":
            enlarge_udp_buffer(client.pid)
    seconds = time.monotonic() - start
    if client.returncode or result.stat().st_size != (len("done") if direction == "upload" else site.size):
        raise SystemExit(f"wrong response to {command}")
    return seconds


def run_bodies(hop: str, stack: contextlib.ExitStack, args: argparse.Namespace) -> None:
    site = new_site(stack, args)
    (site.folder / "body").write_bytes(bytes(site.size))
    edges, (near, far) = site.start_edges(), site.start_nginx_chains(args.nginx)
    if hop == "client":
        paths = {f"HTTP/{version}": (site.cluster.https(US), version, "") for version in ("1.1", "2", "3")}
        paths |= {f"{name} HTTP/{version}": (proxy.https, version, "")
                  for name, proxy in far.items() for version in ("1.1", "2")}
    else:
        paths = {name: (proxy.https, "1.1", proxy.query) for name, proxy in (edges | near).items()}
    print_heading(f"Distant {hop}", "Protocol", "Median, s", "Ratio to the best nginx")
    for direction in "download", "upload":
        times = run_rounds({name: functools.partial(transfer, site, *path, direction)
                            for name, path in selected(paths, args).items()}, args.rounds)
        for name, seconds in times.items():
            print_row(direction, name, f"{statistics.median(seconds):.2f}", ratio_to_nginx(times, name))


# ---- loss ----

def small_requests(proxy: Proxy, args: argparse.Namespace, rng: random.Random) -> list[float]:
    """Poisson arrivals, which do not wait for earlier responses."""
    idle: collections.deque[http.client.HTTPConnection] = collections.deque()

    def request() -> float:
        try:
            conn = idle.pop()
        except IndexError:
            conn = connect(proxy)
        elapsed_ms = first_byte_ms(conn, proxy.query)
        idle.append(conn)
        return elapsed_ms

    with concurrent.futures.ThreadPoolExecutor(256) as threads:
        futures, due = [], time.monotonic()
        for _ in range(args.requests):
            due += rng.expovariate(args.rate)
            time.sleep(max(due - time.monotonic(), 0))
            futures.append(threads.submit(request))
    return [future.result() for future in futures]


def download_until(stop: threading.Event, proxy: Proxy) -> int:
    """Returns the number of bytes."""
    n_bytes, space = 0, bytearray(1 << 16)
    with contextlib.closing(connect(proxy)) as conn:
        while not stop.is_set():
            conn.request("GET", f"/download{proxy.query}", headers={"Host": WWW})
            response = conn.getresponse()
            while not stop.is_set() and (n := response.readinto(space)):
                n_bytes += n
            if response.status != 200 or (response.length and not stop.is_set()):
                raise SystemExit(f"a download failed: {response.status}")
    return n_bytes


def beside_downloads(proxy: Proxy, args: argparse.Namespace, rng: random.Random) -> tuple[list[float], float]:
    """The latencies, and the downloads' bytes per second."""
    stop, start = threading.Event(), time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(args.downloads) as threads:
        downloads = [threads.submit(download_until, stop, proxy) for _ in range(args.downloads)]
        try:
            times = small_requests(proxy, args, rng)
        finally:
            stop.set()
        seconds = time.monotonic() - start
    return times, sum(download.result() for download in downloads) / seconds


def percentile(values: list[float], percent: int) -> float:
    return statistics.quantiles(values, n=100)[percent - 1]


def run_loss(stack: contextlib.ExitStack, args: argparse.Namespace) -> None:
    site, rng = new_site(stack, args), random.Random(1)
    paths = selected(site.start_edges() | site.start_nginx_chains(args.nginx)[0], args)
    site.loss.value = args.loss / 100

    def all_alone() -> dict[str, list[float]]:
        with concurrent.futures.ThreadPoolExecutor(len(paths)) as threads:
            return dict(zip(paths, threads.map(lambda proxy: small_requests(proxy, args, rng), paths.values())))

    all_alone()  # opens the connections
    alone = [all_alone() for _ in range(args.rounds)]
    shared = run_rounds({name: functools.partial(beside_downloads, proxy, args, rng) for name, proxy in paths.items()},
                        args.rounds)
    p99s = {name: [percentile(times, 99) for times, _ in rounds] for name, rounds in shared.items()}
    print_heading(f"At {args.loss}% loss", "p99 alone, ms", "p50 with downloads, ms", "p99 with downloads, ms",
                  "Ratio to alone", "Ratio to the best nginx", "Downloads, MB/s")
    for name, rounds in shared.items():
        p99s_alone = [percentile(each[name], 99) for each in alone]
        print_row(name, f"{statistics.median(p99s_alone):.0f}",
                  f"{statistics.median(percentile(times, 50) for times, _ in rounds):.0f}",
                  f"{statistics.median(p99s[name]):.0f}", ratio_text(p99s[name], p99s_alone), ratio_to_nginx(p99s, name),
                  f"{statistics.median(rate for _, rate in rounds) / 1e6:.1f}")


SCENARIOS: dict[str, Callable[[contextlib.ExitStack, argparse.Namespace], None]] = {
    "idle": run_idle, "client": functools.partial(run_bodies, "client"),
    "origin": functools.partial(run_bodies, "origin"), "loss": run_loss}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="+", choices=SCENARIOS)
    parser.add_argument("--nginx", action="append", default=["/usr/sbin/nginx"], help="a further nginx binary")
    parser.add_argument("--paths", default="", help="a regular expression that selects rows by name")
    parser.add_argument("--rtt-ms", type=int, default=100)
    parser.add_argument("--congestion", help="TCP congestion control on the link; default: the host's")
    parser.add_argument("--mebibytes", type=int, default=20)
    parser.add_argument("--rounds", type=int, default=7, help="at least 6")
    parser.add_argument("--idle-s", type=int, default=600)
    parser.add_argument("--loss", type=float, default=1, help="percent of the packets in each direction")
    parser.add_argument("--rate", type=float, default=50, help="small requests per second")
    parser.add_argument("--requests", type=int, default=500, help="small requests per round")
    parser.add_argument("--downloads", type=int, default=2, help="clients that download one body after another")
    args = parser.parse_args()
    for scenario in args.scenarios:
        with contextlib.ExitStack() as stack:
            SCENARIOS[scenario](stack, args)


if __name__ == "__main__":
    main()
