# SPDX-License-Identifier: Apache-2.0
"""The kinds of scenario, and how each is measured in paired rounds."""
import abc
import functools
import time
from contextlib import ExitStack
from typing import ClassVar

import paired
from driver.process import Failure, thread_states
from driver.server import Server, Spec
from driver.testbed import Testbed

Sample = dict[str, float]  # one round's figures, by the name of the measure; lower is better
Results = dict[str, list[Sample]]  # by server name

CPU_TIME = "CPU time, µs"
WARM_UP_S = 0.4


class Load(abc.ABC):
    """A load generator for one server. An invalid response raises Failure, at the latest in finish()."""

    @abc.abstractmethod
    def send(self, seconds: float) -> int:
        """Loads the server, and returns the work done: a positive number, in any unit."""

    def finish(self) -> float:
        """Ends the load, and returns the units of work per request."""
        return 1


class Scenario(abc.ABC):
    programs: ClassVar[tuple[str, ...]]  # Meridian's programs that it needs
    is_countable: ClassVar[bool] = True  # by counters.py

    @abc.abstractmethod
    def specs(self, bed: Testbed) -> list[Spec]:
        """The installed servers that support the scenario."""

    @abc.abstractmethod
    def start(self, bed: Testbed, spec: Spec, stack: ExitStack) -> Server:
        """Returns when the server responds correctly."""

    @abc.abstractmethod
    def load(self, bed: Testbed, server: Server, stack: ExitStack) -> Load:
        """Creates the load generator."""

    def measure(self, bed: Testbed, specs: list[Spec]) -> Results:
        results: Results = {spec.name: [] for spec in specs}
        for _ in range(bed.n_starts):
            with ExitStack() as stack:
                servers = {spec.name: self.start(bed, spec, stack) for spec in specs}
                for name, samples in self.rounds(bed, servers, stack).items():
                    results[name] += samples
        return results

    def rounds(self, bed: Testbed, servers: dict[str, Server], stack: ExitStack) -> Results:
        """Measures the running servers' CPU time per request."""
        loads = {name: self.load(bed, server, stack) for name, server in servers.items()}
        for name, server in servers.items():
            cpu_us_per_unit(server, loads[name], min(WARM_UP_S, 10 * bed.round_s))
        costs = paired.run_rounds({name: functools.partial(cpu_us_per_unit, server, loads[name], bed.round_s)
                                   for name, server in servers.items()}, bed.n_rounds)
        results = {}
        for name, server in servers.items():
            with server.checked():
                units_per_request = loads[name].finish()
            results[name] = [{CPU_TIME: cost * units_per_request} for cost in costs[name]]
        return results


class OncePerStart(Scenario):
    """A scenario in which each round needs a new server process. Only one server runs at a time."""

    @abc.abstractmethod
    def sample(self, bed: Testbed, server: Server, stack: ExitStack) -> Sample:
        """Measures a server that has just started."""

    def measure(self, bed: Testbed, specs: list[Spec]) -> Results:
        def start_and_sample(spec: Spec) -> Sample:
            with ExitStack() as stack:
                server = self.start(bed, spec, stack)
                with server.checked():
                    sample = self.sample(bed, server, stack)
            return sample

        return paired.run_rounds({spec.name: functools.partial(start_and_sample, spec) for spec in specs}, bed.n_starts)


def settled_cpu_ns(pids: list[int], interval_s: float = 0.005) -> int:
    """The processes' CPU time after they have finished the requests in flight: when they use under 2% of an interval."""
    cpu_ns = paired.cpu_ns(pids)
    for _ in range(20):
        time.sleep(interval_s)
        previous_ns, cpu_ns = cpu_ns, paired.cpu_ns(pids)
        if (cpu_ns - previous_ns) / 1e9 < 0.02 * interval_s and not any("R" in thread_states(pid) for pid in pids):
            break
    return cpu_ns


def cpu_us_per_unit(server: Server, load: Load, seconds: float) -> float:
    with server.checked():
        pids = server.pids()
        before_ns = paired.cpu_ns(pids)
        if not before_ns:
            raise Failure("/proc/PID/schedstat reports no CPU time; the kernel needs CONFIG_SCHED_INFO")
        units = load.send(seconds)
        while (used_ns := settled_cpu_ns(pids) - before_ns) == 0:  # a busy host has not run the server yet
            units += load.send(seconds)
        if used_ns < 0:
            raise Failure("a thread exited during a round, so its CPU time is unknown")
        return used_ns / 1000 / units
