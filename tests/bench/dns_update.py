#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures single-record dynamic updates per second in a signed zone, for meridian-gtm and Knot.

    tests/bench/dns_update.py --build build/release [--rounds 3] [--seconds 3] [--sizes 1000 10000]

Each update adds a new name, is signed with TSIG, and goes over TCP on loopback. Both servers sign with ECDSA P-256 and
NSEC, and flush their journal before they respond. Meridian runs both alone and with a follower that must flush its
journal too; Knot runs alone. Each round measures every zone size in turn, and the result is the median of the rounds.
The CPU time is that of all threads of the GTM that runs alone."""
import argparse
import base64
import collections.abc
import contextlib
import functools
import json
import os
import pathlib
import selectors
import socket
import statistics
import subprocess
import tempfile
import time
import typing

import dns.exception
import dns.message
import dns.query
import dns.tsig
import dns.update

ZONE = "example.test"
SIZES = (1_000, 10_000, 100_000)
CLIENTS = (1, 16)
SERVERS = (("Meridian", 1), ("Meridian", 2), ("Knot", 1))  # with the number of processes
MAX_UPDATES = 5000  # per round
START_S = 300
SECRET = base64.b64encode(os.urandom(32)).decode()
KNOT = """server:
  listen: 127.0.0.1@{port}
  rundir: {work}
database:
  storage: {work}
key:
  - id: bench
    algorithm: hmac-sha256
    secret: {secret}
acl:
  - id: bench
    key: bench
    action: update
policy:
  - id: bench
    algorithm: ecdsap256sha256
    single-type-signing: on
zone:
  - domain: {zone}
    file: {work}/zone
    zonefile-sync: -1
    acl: bench
    dnssec-signing: on
    dnssec-policy: bench
"""


class Server(typing.NamedTuple):
    ports: list[int]  # the primary's is first
    pid: int

    def cpu_s(self) -> float:
        tasks = pathlib.Path(f"/proc/{self.pid}/task").glob("*/schedstat")
        return sum(int(task.read_text().split()[0]) for task in tasks) / 1e9


def configure_meridian(build: pathlib.Path, work: pathlib.Path, port: int, ports: list[int]) -> list[str]:
    update: dict[str, object] = {"allow": [{"key": "bench"}]}
    if len(ports) > 1:
        update.update(replication_key="gtms", gtms=[{"name": f"gtm-{p}", "address": f"127.0.0.1:{p}"} for p in ports])
    (work / "keys").mkdir()
    (work / "secret").touch(0o600)
    (work / "secret").write_text(SECRET)
    (work / "gtm.yaml").write_text(json.dumps({
        "node": {"name": f"gtm-{port}", "region": "bench"}, "state_directory": str(work),
        "dns": {"listen": [f"127.0.0.1:{port}"], "delegation_check_interval": "0s",
                "keys": [{"name": key, "secret": "secret"} for key in ("bench", "gtms")],
                "zones": [{"name": ZONE, "file": "zone", "dnssec": {"keys": "keys", "policy": "csk"}, "update": update}]}}))
    return [str(build / "bin/meridian-gtm"), str(work / "gtm.yaml")]


def configure_knot(work: pathlib.Path, port: int) -> list[str]:
    (work / "knot.conf").write_text(KNOT.format(port=port, work=work, secret=SECRET, zone=ZONE))
    return ["knotd", "-c", str(work / "knot.conf")]


def is_signed_answer(port: int, name: str) -> bool:
    query = dns.message.make_query(f"{name}.{ZONE}", "A", want_dnssec=True)
    with contextlib.suppress(OSError, dns.exception.DNSException):
        return len(dns.query.udp(query, "127.0.0.1", port=port, timeout=0.5).answer) == 2
    return False


@contextlib.contextmanager
def run_process(server: str, build: pathlib.Path, n_names: int, port: int, ports: list[int]) -> collections.abc.Iterator[int]:
    with tempfile.TemporaryDirectory(prefix="dns-update-") as directory:
        work = pathlib.Path(directory)
        (work / "zone").write_text("$TTL 300\n@ SOA ns1 hostmaster 1 7200 900 1209600 300\n@ NS ns1\nns1 A 192.0.2.1\n"
                                   + "".join(f"n{i} A 192.0.2.2\n" for i in range(n_names)))
        command = configure_knot(work, port) if server == "Knot" else configure_meridian(build, work, port, ports)
        with open(work / "log", "wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
            try:
                deadline = time.monotonic() + START_S
                while not is_signed_answer(port, "n0"):
                    with contextlib.suppress(subprocess.TimeoutExpired):
                        process.wait(0.1)
                    if process.poll() is not None or time.monotonic() > deadline:
                        raise SystemExit(f"{server} did not start:\n{(work / 'log').read_text()}")
                yield process.pid
            finally:
                process.terminate()


def serve(stack: contextlib.ExitStack, server: str, n_processes: int, build: pathlib.Path, n_names: int) -> Server:
    with contextlib.ExitStack() as probes:
        ports = [probes.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(n_processes)]
    pids = [stack.enter_context(run_process(server, build, n_names, port, ports)) for port in ports]
    return Server(ports, pids[0])


@functools.cache
def make_update(name: str) -> bytes:
    message = dns.update.UpdateMessage(ZONE, keyring=dns.tsig.Key("bench", SECRET))
    message.add(name, 300, "A", "192.0.2.3")
    wire = message.to_wire()
    return len(wire).to_bytes(2, "big") + wire


def measure(server: Server, label: str, n_clients: int, seconds: float) -> tuple[float, float]:
    """Returns updates per second and CPU microseconds per update.

    Each client has one update in flight. The new names are spread over the zone."""
    port, cpu_s = server.ports[0], server.cpu_s()
    names = [f"n{i * 7919 % 100_000}-{label}" for i in range(MAX_UPDATES)]
    updates = [make_update(name) for name in names]
    with contextlib.ExitStack() as stack:
        selector = stack.enter_context(selectors.DefaultSelector())
        clients = [stack.enter_context(socket.create_connection(("127.0.0.1", port), 60)) for _ in range(n_clients)]
        began, n_sent, n_done = time.monotonic(), n_clients, 0
        for client, update in zip(clients, updates, strict=False):
            selector.register(client, selectors.EVENT_READ, client)
            client.sendall(update)
        while n_done < n_sent:
            ready = selector.select(60)
            if not ready:
                raise SystemExit("no response within 60 s")
            for key, _ in ready:
                response = key.data.recv(int.from_bytes(key.data.recv(2, socket.MSG_WAITALL), "big"), socket.MSG_WAITALL)
                if response[3] & 15:
                    raise SystemExit(f"an update got rcode {response[3] & 15}")
                n_done += 1
                if n_sent < len(updates) and time.monotonic() < began + seconds:
                    key.data.sendall(updates[n_sent])
                    n_sent += 1
        rate = n_done / (time.monotonic() - began)
    if not all(is_signed_answer(each, names[n_done - 1]) for each in server.ports):
        raise SystemExit("the last update is not served with a signature")
    return rate, (server.cpu_s() - cpu_s) / n_done * 1e6


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--sizes", type=int, nargs="+", default=SIZES)
    args = parser.parse_args()

    results: dict[tuple[int, int], list[tuple[float, ...]]] = {(size, n): [] for size in args.sizes for n in CLIENTS}
    with contextlib.ExitStack() as stack:
        servers = {size: [serve(stack, name, n, args.build.resolve(), size) for name, n in SERVERS] for size in args.sizes}
        for i in range(args.rounds):
            for (size, n_clients), rounds in results.items():
                ours, pair, theirs = (measure(server, f"{n_clients}-{i}", n_clients, args.seconds) for server in servers[size])
                rounds.append((*ours, pair[0], theirs[0]))
    print("| Names | Clients | Meridian alone | With a follower | Knot | Ratio with a follower | CPU time per update, alone |")
    print("| --- " * 7 + "|")
    for (size, n_clients), rounds in results.items():
        alone, cpu_us, replicated, knot = (statistics.median(column) for column in zip(*rounds, strict=True))
        print(f"| {size:,} | {n_clients} | {alone:,.0f} | {replicated:,.0f} | {knot:,.0f} | {replicated / knot:.1f} "
              f"| {cpu_us:.0f} µs |")


if __name__ == "__main__":
    main()
