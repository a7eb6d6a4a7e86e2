# SPDX-License-Identifier: Apache-2.0
"""The load generators for HTTP/1.1 and HTTP/2. They check each response's status, and the total size of the responses."""
import ctypes
import re
import signal
import time
from contextlib import ExitStack
from dataclasses import dataclass

from driver.process import Failure, final_io_bytes, io_bytes, number_in, run, spawn_generator, thread_states, wait_until
from driver.scenario import Load

MAX_OVERHEAD_BYTES = 4096  # of a TLS handshake and a response's headers


class Wrk(Load):
    """Keeps one wrk process and pauses it between rounds, so that no round includes the opening of its connections.
    wrk reports only a total, so a round's share of the requests is its share of the bytes that wrk has read."""

    def __init__(self, url: str, body_bytes: int, n_connections: int, options: list[str], stack: ExitStack) -> None:
        self.body_bytes = body_bytes
        self.min_round_bytes = n_connections * (body_bytes + MAX_OVERHEAD_BYTES)  # more than the sockets held at the pause
        self.process = spawn_generator(["wrk", "-t1", f"-c{n_connections}", "-d24h", "--timeout", "10s", *options, url], stack)
        self.process.send_signal(signal.SIGSTOP)

    def bytes_read(self) -> int:
        return io_bytes(self.process.pid, "rchar")

    def send(self, seconds: float) -> int:
        before = self.bytes_read()
        self.process.send_signal(signal.SIGCONT)
        time.sleep(seconds)
        wait_until(lambda: self.bytes_read() - before > self.min_round_bytes, "wrk receives responses")
        self.process.send_signal(signal.SIGSTOP)
        return self.bytes_read() - before

    def finish(self) -> float:
        # wrk exits only if SIGINT interrupts its main thread's sleep. The worker could take a signal for the process.
        self.process.send_signal(signal.SIGCONT)
        wait_until(lambda: thread_states(self.process.pid).startswith("S"), "wrk continues")
        ctypes.CDLL(None).tgkill(self.process.pid, self.process.pid, signal.SIGINT)
        total_bytes = final_io_bytes(self.process, "rchar")
        report = self.process.communicate()[0]
        n_responses = number_in(report, r"(\d+) requests in")
        if re.search(r"Non-2xx|(connect|read|write) [1-9]", report):
            raise Failure(f"requests failed:\n{report}")
        check_size(n_responses, total_bytes, self.body_bytes)
        return total_bytes / n_responses


def check_size(n_responses: int, total_bytes: int, body_bytes: int) -> None:
    if not n_responses:
        raise Failure("no response was complete; raise --seconds")
    if total_bytes < n_responses * body_bytes:
        raise Failure(f"{n_responses} responses had {total_bytes} bytes in total, but each body must have {body_bytes}")


def h2load(url: str, body_bytes: int, *options: str) -> int:
    """Returns the number of responses."""
    report = run("h2load", "-t1", "--groups=X25519:P-256", *options, url)
    if " 0 failed, 0 errored" not in report or " 0 3xx, 0 4xx, 0 5xx" not in report:
        raise Failure(f"requests failed:\n{report}")
    n_responses = number_in(report, r"(\d+) succeeded")
    check_size(n_responses, number_in(report, r"\((\d+)\) data"), body_bytes)
    return n_responses


@dataclass
class Http2Streams(Load):
    url: str
    body_bytes: int

    def send(self, seconds: float) -> int:
        # Three times as long, because each run opens its connections again.
        return h2load(self.url, self.body_bytes, "-c8", "-m32", f"-D{seconds * 3000:.0f}ms")


@dataclass
class FullHandshakes(Load):
    """Uses h2load, because wrk resumes TLS sessions."""
    url: str
    body_bytes: int

    def send(self, seconds: float) -> int:
        deadline, n_responses = time.monotonic() + seconds, 0
        while not n_responses or time.monotonic() < deadline:
            n_responses += h2load(self.url, self.body_bytes, "--h1", "-c32", "-n32", "-Hconnection: close")
        return n_responses
