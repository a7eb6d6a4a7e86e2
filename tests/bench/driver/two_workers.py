# SPDX-License-Identifier: Apache-2.0
"""The `two-workers-hit` scenario: what it costs that workers share one cached object.

An edge with two workers is compared with two edges of one worker each, which share nothing. In both cases one worker has
the server's CPU, and the other shares the load generator's CPU. Requests are pipelined, which makes the generator so
cheap that both workers run at once even on two CPUs."""
import os
import socket
import statistics
import time
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path

from driver.process import Failure, wait_until
from driver.proxy import Proxy, edge_specs
from driver.scenario import Load
from driver.server import Server, Spec
from driver.testbed import Testbed

REFERENCE = "one-worker"
MIN_BUSY_CPUS = 1.2  # Above 1, the workers must have run at the same time.
PIPELINE_DEPTH = 64
POLL_S = 0.001  # Polling saves the workers from waking the generator for each response.


def worker_threads(server: Server) -> list[Path]:
    return [task for pid in server.pids() for task in Path(f"/proc/{pid}/task").iterdir()
            if (task / "comm").read_text().startswith("worker-")]


class Pipeline:
    """A connection that checks the status and the body of each response."""

    def __init__(self, port: int, path: str, body: str, stack: ExitStack) -> None:
        self.sock = stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.request = f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\n\r\n".encode()
        self.ending = f"\r\n\r\n{body}".encode()
        self.unparsed, self.n_pending = b"", 0

    def receive(self) -> int:
        """Returns the number of requests that still have no response."""
        data, at = self.unparsed, 0
        with suppress(BlockingIOError):
            data += self.sock.recv(100_000, socket.MSG_DONTWAIT)
        while 0 <= (head_end := data.find(b"\r\n\r\n", at)) <= len(data) - len(self.ending):
            if not data.startswith(b"HTTP/1.1 200 ", at) or not data.startswith(self.ending, head_end):
                raise Failure("a response has an unexpected status or body")
            at = head_end + len(self.ending)
            self.n_pending -= 1
        self.unparsed = data[at:]
        return self.n_pending

    def refill(self) -> int:
        n_requests = PIPELINE_DEPTH - self.receive()
        self.sock.sendall(self.request * n_requests)
        self.n_pending += n_requests
        return n_requests


class ParallelLoad(Load):
    def __init__(self, pipelines: list[Pipeline], workers: list[Path]) -> None:
        self.pipelines, self.workers = pipelines, workers
        self.busy_cpus: list[float] = []

    def workers_s(self) -> float:
        return sum(int((task / "schedstat").read_text().split()[0]) for task in self.workers) / 1e9

    def send(self, seconds: float) -> int:
        began, before_s, n_requests = time.monotonic(), self.workers_s(), 0
        while not n_requests or time.monotonic() - began < seconds:
            n_requests += sum(pipeline.refill() for pipeline in self.pipelines)
            time.sleep(POLL_S)
        self.busy_cpus.append((self.workers_s() - before_s) / (time.monotonic() - began))
        wait_until(lambda: not sum(pipeline.receive() for pipeline in self.pipelines), "all responses have arrived")
        return n_requests

    def finish(self) -> float:
        if (busy_cpus := statistics.median(self.busy_cpus)) < MIN_BUSY_CPUS:
            raise Failure(f"the workers kept {busy_cpus:.2f} CPUs busy, which does not show that they ran in parallel; "
                          "the scenario needs two idle CPUs")
        return 1


class TwoWorkers(Proxy):
    is_countable = False  # Valgrind runs one thread at a time.

    def specs(self, bed: Testbed) -> list[Spec]:
        edges = edge_specs(bed)
        return [spec.edited({"workers: 1": "workers: 2"}) for spec in edges] + [replace(edges[0], name=REFERENCE)]

    def start(self, bed: Testbed, spec: Spec, stack: ExitStack) -> Server:
        edge = replace(spec, name="meridian") if spec.name == REFERENCE else spec  # so that --managed applies to it
        server = super().start(bed, edge, stack)
        if spec.name == REFERENCE:
            server.partner = super().start(bed, edge, stack)
        server.wait_until(lambda: len(worker_threads(server)) == 2, "has two workers")
        os.sched_setaffinity(int(worker_threads(server)[1].name), os.sched_getaffinity(0))
        return server

    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        edges = [server, server.partner or server] * (self.n_connections // 2)
        return ParallelLoad([Pipeline(edge.ports["HTTP"], self.path, self.body, stack) for edge in edges], worker_threads(server))
