# SPDX-License-Identifier: Apache-2.0
"""Real faults for an outage_site.Site. Each is a context manager that takes a Run, and repairs the fault on exit."""
import collections
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import resource
import socket
import string
import subprocess
import threading
import time

from cluster import PLACES
from error_site import AP, EU, US, RateLimit, hang, host_of
from origin import Peer, plain
from outage_site import MAX_CONNECTIONS, N_NETWORKS, PAGE, PATHS, RPS, Clients
from stall import LIBC, PTRACE_DETACH, _stop_if_idle
from wait import until

EDGE, OTHER_EDGE = f"{EU}-1", f"{EU}-2"  # a fault of one edge is at the first
ERROR = plain("failed\n", "500 Internal Server Error")
NOT_FOUND = plain("missing\n", "404 Not Found")


def grpc_answer(status: int) -> bytes:
    """An empty message, and the status in the trailers."""
    return (b"HTTP/1.1 200 OK\r\nContent-Type: application/grpc\r\nTransfer-Encoding: chunked\r\n\r\n"
            b"5\r\n\0\0\0\0\0\r\n0\r\ngrpc-status: %d\r\n\r\n" % status)


@contextlib.contextmanager
def descriptor_leak(run):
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


@contextlib.contextmanager
def stalled_uploads(run):
    """Starts uploads until the edge is full. It buffers them, so origins and health checks are unaffected."""
    request = f"POST /upload HTTP/1.1\r\nHost: {host_of(run.service)}\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n"
    sources = (f"127.254.{n % 256}.{n // 256 + 1}" for n in itertools.count())

    def is_accepted() -> bool:
        try:
            sock = socket.create_connection((run.site.address[EDGE], run.site.ports.http), 60, (next(sources), 0))
            stack.enter_context(sock).sendall(request.encode())
            return bool(Peer(sock).until(b"100 Continue"))
        except (ConnectionError, EOFError):
            return False

    def top_up() -> None:
        """Takes the slots that other requests were using."""
        for _ in range(40):
            if not is_accepted():
                time.sleep(0.1)

    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(1) as pool:
        assert not all(is_accepted() for _ in range(2 * MAX_CONNECTIONS)), f"{EDGE} still accepts connections"
        topping_up = pool.submit(top_up)
        yield
        topping_up.result()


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
def _drop(run, matches: list[str]):
    """The nftables rules are on input, because on output the kernel would report the drop to the sender."""
    table, rules = f"table ip {run.service}", "".join(f"{match} drop;" for match in matches)
    subprocess.run(["nft", f"{table} {{ chain input {{ type filter hook input priority 0; {rules} }}; }}"], check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", f"delete {table}"], check=True)


def dropping(run, match: str, places=(EU,), both_ways: bool = True):
    """Drops the matching packets from the edges' public ports, or also to them. Gossip and rescue still work."""
    site = run.site
    return _drop(run, [f"ip {end}addr {site.address[edge]} th {end}port {{ {site.ports.http}, {site.ports.https} }} {match}"
                       for edge in site.edges_in(places) for end in ("sd" if both_ways else "s")])


def unreachable_origins(run):
    return _drop(run, ["ip daddr {} tcp dport {}".format(*origin.address.split(":")) for origin in run.origins([EDGE])])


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


def deployment(run, seconds: float = 3):
    ends_at = time.monotonic() + seconds

    def answer(seen, peer) -> None:
        peer.sock.sendall(plain("starting\n", "503 Service Unavailable") if time.monotonic() < ends_at else PAGE)
    return answering(run, answer)


def load_shedding(run, share: float):
    return answering(run, RateLimit(RPS * (1 - share)))


def shedding_by_interval(run):
    """The origins serve the first four fifths of the requests of each 2 s. Users come at a fixed interval, so the same
    ones are refused each time."""
    counts, lock = collections.Counter(), threading.Lock()

    def answer(seen, peer) -> None:
        with lock:
            counts[interval := time.monotonic() // 2] += 1
            is_served = counts[interval] <= round(2 * RPS * 0.8)
        peer.sock.sendall(PAGE if is_served else plain("busy\n", "503 Service Unavailable"))
    return answering(run, answer)


def hang_soon(run, after_s: float = 3):
    begins_at = time.monotonic() + after_s
    return answering(run, lambda seen, peer: peer.sock.sendall(PAGE) if time.monotonic() < begins_at else hang(seen, peer))


def _client_of(seen) -> tuple[str, int]:
    """Its home and its network."""
    _, place, network, _ = map(int, seen.header("X-Forwarded-For").split("."))
    return list(PLACES)[place - 251], network


def night(run):
    """No event arrives for the users near eu-west, so their polls wait 20 s in any region."""
    def answer(seen, peer) -> None:
        time.sleep(20 if _client_of(seen)[0] == EU else 0)
        peer.sock.sendall(PAGE)
    return answering(run, answer, PLACES, ["/poll"])


def is_unlucky(network: int) -> bool:
    return network % 3 == 0


def failing_networks(run):
    return answering(run, lambda seen, peer: peer.sock.sendall(ERROR if is_unlucky(_client_of(seen)[1]) else PAGE))


def restart_edges(run) -> None:
    """One edge of eu-west stops by SIGTERM, and the other by SIGKILL."""
    stopped, killed = run.site.edges[EDGE], run.site.edges[OTHER_EDGE]
    stopped.shut_down()
    killed.kill()
    stopped.start()
    killed.start()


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
def scanner(run):
    """32 more networks near eu-west request URLs that no user does. Every region answers 404 or 500."""
    paths = [f"/{first}{second}.php" for first in string.ascii_lowercase[:13] for second in "vwxyz"]
    with answering(run, NOT_FOUND, PLACES, paths), answering(run, ERROR, PLACES, paths[::2]), Clients(
            run.site, run.service, networks=range(N_NETWORKS, N_NETWORKS + 32), paths=paths, keep_alive=True) as clients:
        yield
    assert {"404", "500"} <= {request.outcome for request in clients.requests}


@contextlib.contextmanager
def long_polls(run):
    """Users near eu-west also poll. Half of the polls find an event waiting, and their clients end the others."""
    has_event = itertools.cycle((True, False))

    def answer(seen, peer) -> None:
        peer.sock.sendall(PAGE) if next(has_event) else hang(seen, peer)
    with answering(run, answer, PLACES, ["/poll"]), Clients(
            run.site, run.service, rps=RPS * 2 / 3, paths=["/poll"], keep_alive=True) as clients:
        yield
    assert {"200", "TimeoutError"} <= {request.outcome for request in clients.requests}


@contextlib.contextmanager
def overload(run, rps: float):
    """eu-west loses its origins. Each other region serves `rps` requests a second, and answers 503 to the rest."""
    with answering(run, RateLimit(rps), [US]), answering(run, RateLimit(rps), [AP]), stopped_origins(run):
        yield


@contextlib.contextmanager
def loss_and_overload(run, rps: float):
    """eu-west loses packets. Each other region serves `rps` requests a second, and answers 503 to the rest."""
    with answering(run, RateLimit(rps), [US]), answering(run, RateLimit(rps), [AP]), dropping(run, "numgen random mod 100 < 20"):
        yield


@contextlib.contextmanager
def all_regions_down(run):
    """The regions recover a second apart, and eu-west is the last."""
    with contextlib.ExitStack() as stack:
        for region in PLACES:
            stack.enter_context(answering(run, ERROR, [region], [*PATHS, "/health"]))
            stack.callback(time.sleep, 1)
        yield
