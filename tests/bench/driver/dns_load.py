# SPDX-License-Identifier: Apache-2.0
"""The load generators for DNS."""
import json
import math
from dataclasses import dataclass

from driver.process import Failure, number_in, run
from driver.scenario import Load
from driver.server import Server
from driver.testbed import Testbed
from driver.zone import ZONE


def read_counts(report: str) -> dict[str, int]:
    """Reads the output of tools/dns_load.c."""
    if not report.startswith("{"):
        raise Failure(f"dns_load failed:\n{report}")
    counts: dict[str, int] = json.loads(report)
    if counts["invalid"] or not counts["valid"]:
        raise Failure(f"responses were invalid or missing: {report}")
    return counts


@dataclass
class UdpQueries(Load):
    bed: Testbed
    server: Server
    pattern: str
    options: list[str]
    n_answered: int = 0
    n_lost: int = 0

    def command(self, seconds: float) -> list[object]:
        return [self.bed.tools / "dns_load", *self.options, self.server.ports["PORT"], math.ceil(seconds * 1000), self.pattern]

    def send(self, seconds: float) -> int:
        counts = read_counts(run(*self.command(seconds)))
        self.n_answered += counts["valid"]
        self.n_lost += counts["lost"]
        return counts["valid"]

    def finish(self) -> float:
        if self.n_lost:
            self.bed.notes.add(f"{self.server.spec.name} lost {self.n_lost:,} of {self.n_lost + self.n_answered:,} queries "
                               f"(dns_load {' '.join(self.options)} {self.pattern}). Only answered queries count.")
        return 1


class TcpQueries(Load):
    """dnsperf, which checks only the response codes."""
    N_QUERIES, STRIDE = 50_000, 7919  # a prime stride scatters the queries over the zone

    def __init__(self, server: Server, n_names: int) -> None:
        self.port, self.queries = server.ports["PORT"], server.directory / "queries"
        self.queries.write_text("".join(f"n{i * self.STRIDE % n_names}.{ZONE} A\n" for i in range(self.N_QUERIES)))

    def send(self, seconds: float) -> int:
        report = run("dnsperf", "-s", "127.0.0.1", "-p", self.port, "-d", self.queries, "-l", f"{seconds:.3f}",
                     "-m", "tcp", "-c", 16, "-T", 1, "-q", 200, "-t", 1)
        n_valid = number_in(report, r"NOERROR (\d+)")
        if n_valid != number_in(report, r"Queries completed:\s+(\d+)"):
            raise Failure(f"queries failed:\n{report}")
        return n_valid
