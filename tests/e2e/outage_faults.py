# SPDX-License-Identifier: Apache-2.0
"""Real faults for an outage_site.Site. Each is a context manager that takes a Run, and repairs the fault on exit."""
import contextlib
import itertools
import os
import pathlib
import resource
import socket
import subprocess
import time

from cluster import PLACES
from error_site import AP, EU, US, RateLimit, host_of
from origin import plain
from outage_site import MAX_CONNECTIONS, N_NETWORKS, PAGE, PATHS, TIMEOUT_S, Clients
from stall import LIBC, PTRACE_DETACH, _stop_if_idle
from wait import until

EDGE, OTHER_EDGE = f"{EU}-1", f"{EU}-2"  # a fault of one edge is at the first
ERROR = plain("failed\n", "500 Internal Server Error")


@contextlib.contextmanager
def no_descriptors(run):
    """Lowers the limit to the first free descriptor. Repeats that, because requests in flight free theirs."""
    pid = run.site.edges[EDGE].pid
    limit, hard = before = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    try:
        for _ in range(5):
            used = set(map(int, os.listdir(f"/proc/{pid}/fd")))
            limit = min(limit, next(fd for fd in itertools.count() if fd not in used))
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (limit, hard))
            time.sleep(0.1)
        yield
    finally:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, before)


def _event_stream(seen, peer) -> None:
    peer.sock.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n")
    while True:
        peer.sock.sendall(b":\n\n")
        time.sleep(20)


@contextlib.contextmanager
def connections_full(run):
    """Fills limits.connections with event streams, which the edge cannot close as idle."""
    address = run.site.address[EDGE], run.site.ports.http
    request = f"GET /events HTTP/1.1\r\nHost: {host_of(run.service)}\r\nAccept: text/event-stream\r\n\r\n".encode()
    sources, held = itertools.cycle(range(250)), []

    def fill() -> bool:
        while len(held) < MAX_CONNECTIONS:
            with socket.create_connection(address, TIMEOUT_S, (f"127.254.{next(sources)}.1", 0)) as sock:
                sock.sendall(request)
                assert sock.recv(4096).startswith(b"HTTP/1.1 200"), f"refused after {len(held)} streams"
                held.append(stack.enter_context(sock.dup()))
        return True

    with answering(run, _event_stream, PLACES, ["/events"]), contextlib.ExitStack() as stack:
        until(fill, f"{EDGE} is at limits.connections", 60)
        yield


@contextlib.contextmanager
def stuck_worker(run):
    tasks = pathlib.Path(f"/proc/{run.site.edges[EDGE].pid}/task")
    thread = max(int(task.name) for task in tasks.iterdir() if (task / "comm").read_text().startswith("worker-"))
    until(lambda: _stop_if_idle(thread), f"a worker of {EDGE} stops", 60)
    try:
        yield
    finally:
        LIBC.ptrace(PTRACE_DETACH, thread, None, None)


@contextlib.contextmanager
def certificate(run, regions=(EU,), **properties):
    """With `valid_s`, the edges load a valid certificate, and the fault begins when it expires."""
    run.site.install_certificate(regions, **properties)
    try:
        time.sleep(properties.get("valid_s", 0))
        yield
    finally:
        run.site.install_certificate(regions)


@contextlib.contextmanager
def dropping(run, match: str, places=(EU,), both_ways: bool = False):
    """Drops the packets from the edges' public ports that match an nftables expression. Gossip and rescue still work.
    The rule is on input, because on output the kernel would report the drop to the sender."""
    site = run.site
    addresses = ", ".join(site.address[edge] for edge in site.edges_in(places))
    rules = "".join(f"ip {end}addr {{ {addresses} }} th {end}port {{ {site.ports.http}, {site.ports.https} }} {match} drop;"
                    for end in ("sd" if both_ways else "s"))
    subprocess.run(["nft", f"table ip outage {{ chain input {{ type filter hook input priority 0; {rules} }}; }}"], check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", "delete table ip outage"], check=True)


@contextlib.contextmanager
def answering(run, answer, places=(EU,), paths=PATHS):
    """Changes the origins' answer on `paths`. Health checks still pass."""
    before = {origin: origin.answers for origin in run.origins(places)}
    for origin in before:
        origin.answers = origin.answers | dict.fromkeys(paths, answer)
    try:
        yield
    finally:
        for origin, answers in before.items():
            origin.answers = answers


def slow_origins(run, places=(EU,), delays_s=(3, 4.5, 3.5, 5, 4, 3.2, 4.8), ramp_s: float = 0):
    began, delays = time.monotonic(), itertools.cycle(delays_s)

    def answer(seen, peer) -> None:
        time.sleep(next(delays) * (min(1, (time.monotonic() - began) / ramp_s) if ramp_s else 1))
        peer.sock.sendall(PAGE)
    return answering(run, answer, places)


@contextlib.contextmanager
def stopped_origins(run, places=(EU,)):
    with contextlib.ExitStack() as stack:
        for origin in run.origins(places):
            origin.stop()
            stack.callback(origin.start)
        yield


@contextlib.contextmanager
def crawler(run):
    """Six more networks near eu-west follow DNS, and request URLs that fail in every region."""
    paths = [f"/{word}" for word in ("archive", "calendar", "export", "feed", "print", "sitemap", "tags")]
    with answering(run, ERROR, PLACES, paths), Clients(
            run.site, run.service, networks=range(N_NETWORKS, N_NETWORKS + 6), paths=paths, keep_alive=True) as clients:
        yield
    assert any(request.outcome == "500" for request in clients.requests)


@contextlib.contextmanager
def overload(run, rps: float):
    """eu-west loses its origins. Each other region serves `rps` requests a second, and answers 503 to the rest."""
    with answering(run, RateLimit(rps), [US]), answering(run, RateLimit(rps), [AP]), stopped_origins(run):
        yield


@contextlib.contextmanager
def all_regions_down(run):
    """The regions recover a second apart, and eu-west is the last."""
    with contextlib.ExitStack() as stack:
        for region in PLACES:
            stack.enter_context(answering(run, ERROR, [region], [*PATHS, "/health"]))
            stack.callback(time.sleep, 1)
        yield
