#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares the CPU time per request or query of Meridian and its peers, in many short paired rounds. Run it as root.

    tests/bench/compare.py edge|dns HARNESS [--scenario NAME] [--root DEBIAN_ROOT] [--instructions]

Each ratio is that of the first build to the server of the row, with a 95% confidence interval. To measure a change, give
--build twice. BENCH_NGINX_NEW and BENCH_HAPROXY_NEW name further peers. docs/reference/performance.md has the method."""
import argparse
import collections
import contextlib
import functools
import importlib
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Protocol

import paired
from servers import HERE, edit_spec, run

WARM_UP_S = 0.4


class Load(Protocol):
    def send(self, seconds: float) -> int:
        """Loads the server, and returns the work done, in any unit."""

    def finish(self) -> float:
        """Ends the load, and returns the units of work per request."""


def cpu_us_per_unit(pids: list[int], load: Load, seconds: float) -> float:
    before = paired.cpu_ns(pids)
    units = load.send(seconds)
    after = paired.cpu_ns(pids)
    for _ in range(20):  # until the server has finished the requests in flight
        time.sleep(0.005)
        previous, after = after, paired.cpu_ns(pids)
        if after - previous < 100_000:
            break
    return (after - before) / 1000 / max(units, 1)


def syscalls_per_unit(pids: list[int], load: Load) -> float:
    """Uses a tracepoint. strace would slow the server down, so that more requests would share a call."""
    command = ["perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter", "-p", ",".join(map(str, pids)), "--", "sh", "-c", "echo; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as perf:
        perf.stdout.readline()
        units = load.send(WARM_UP_S)
        report = perf.communicate()[1]
    found = re.search(r"^(\d+),", report, re.M) or sys.exit(f"perf cannot count system calls:\n{report}")
    return int(found[1]) / units


def count_instructions(bench, spec: dict, scenario: str) -> float:
    """User-space instructions per request, by callgrind, because many virtual machines have no hardware counters."""
    with contextlib.ExitStack() as stack:
        dumps = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-")))
        if spec["name"].startswith("nginx"):  # vgdb cannot reach a worker that has changed its user
            spec = edit_spec(spec, {"worker_processes 1;": "master_process off;"})
        if spec["name"].startswith("meridian"):
            spec = edit_spec(spec, {"log:": "process: {sandbox: 'off'}\nlog:"})  # it would stop valgrind
            if "edge.yaml" in spec["files"]:  # under valgrind, the edge is slow enough to shed load
                spec = edit_spec(spec, {"pools:": "limits: {max_queue_delay: 0s}\npools:"})
        valgrind = ["valgrind", "--tool=callgrind", "--trace-children=yes", "--instr-atstart=no", f"--callgrind-out-file={dumps}/%p"]
        target = bench.start(spec | {"start": valgrind + spec["start"]}, scenario, stack)
        load = bench.load(target, scenario, stack)
        for command in ("instrumentation on", "zero"):
            load.send(1)
            time.sleep(0.3)
            for pid in target.pids():
                run("vgdb", f"--pid={pid}", command)
        units = load.send(2)
        time.sleep(0.3)
        for pid in target.pids():
            run("vgdb", f"--pid={pid}", "dump")
        total = sum(int(count) for path in dumps.glob("*.1") for count in re.findall(r"^totals: (\d+)", path.read_text(), re.M))
        return total / units * load.finish()


def measure(bench, specs: list[dict], scenario: str, args: argparse.Namespace) -> tuple[dict[str, list[float]], dict[str, float]]:
    """Returns each server's CPU time per request in each round, and its system calls per request."""
    costs, syscalls = collections.defaultdict(list), {}
    for start in range(args.starts):
        with contextlib.ExitStack() as stack:
            targets = [bench.start(spec, scenario, stack) for spec in specs]
            servers = {target.name: (target.pids(), bench.load(target, scenario, stack)) for target in targets}
            for _, load in servers.values():
                load.send(WARM_UP_S)
            rounds = paired.run_rounds({name: functools.partial(cpu_us_per_unit, *server, args.seconds)
                                        for name, server in servers.items()}, args.rounds)
            for name, (pids, load) in servers.items():
                calls = syscalls_per_unit(pids, load) if start == 0 else 0
                units_per_request = load.finish()
                costs[name] += [cost * units_per_request for cost in rounds[name]]
                syscalls.setdefault(name, calls * units_per_request)
    return costs, syscalls


def compare(bench, scenario: str, args: argparse.Namespace) -> None:
    specs = {spec["name"]: spec for spec in bench.specs(scenario)
             if scenario in spec.get("only", [scenario]) and scenario not in spec.get("skip", [])
             and re.match(f"meridian|{args.peers}", spec["name"])}
    costs, syscalls = measure(bench, list(specs.values()), scenario, args)
    peers = [name for name in specs if not name.startswith(("meridian", "floor"))]
    best = max(peers, key=lambda name: paired.ratio_interval(costs["meridian"], costs[name]), default=None)
    for name, spec in specs.items():
        is_counted = args.instructions and (name == best or name.startswith("meridian"))
        cells = [scenario, f"{name} (best peer)" if name == best else name, f"{statistics.median(costs[name]):.2f}",
                 "" if name == "meridian" else paired.ratio_text(costs["meridian"], costs[name]), f"{syscalls[name]:.2f}",
                 f"{count_instructions(bench, spec, scenario):,.0f}" if is_counted else ""]
        print(f"| {' | '.join(cells)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("subject", choices=("edge", "dns"))
    parser.add_argument("harness", type=pathlib.Path)
    parser.add_argument("--build", action="append", metavar="DIRECTORY[:ROOT]",
                        help="a release build, and the Debian root with its libraries; default: build/release")
    parser.add_argument("--root", action="append", default=[], type=lambda text: pathlib.Path(text).resolve(),
                        help="a Debian root with a newer nginx and HAProxy")
    parser.add_argument("--peers", default="", metavar="REGEX", help="only the peers whose names start with a match")
    parser.add_argument("--scenario", action="append", help="default: all")
    parser.add_argument("--starts", type=int, default=3, help="how often the servers start, since memory layout affects speed")
    parser.add_argument("--rounds", type=int, default=15, help="after each start")
    parser.add_argument("--seconds", type=float, default=0.1, help="of load on one server in one round")
    parser.add_argument("--instructions", action="store_true", help="also count those of Meridian and the best peer")
    parser.add_argument("--isolated", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.starts * args.rounds < paired.MIN_ROUNDS:
        parser.error(f"a confidence interval needs at least {paired.MIN_ROUNDS} rounds")
    if not args.isolated:
        isolate = HERE.parent / "e2e/run_isolated"
        os.execv(isolate, [isolate, sys.executable, "-B", *sys.argv, "--isolated"])
    if not os.path.ismount("/sys/kernel/tracing"):
        run("mount", "-t", "tracefs", "tracefs", "/sys/kernel/tracing")  # only in this mount namespace
    release = str(HERE.parents[1] / "build/release")
    args.build = args.build or [release]
    args.host_build = os.path.abspath(next((build for build in args.build if ":" not in build), release))
    sys.path.append(str(args.harness / args.subject))
    bench_type = importlib.import_module(f"compare_{args.subject}").Bench
    if not set(args.scenario or []) <= set(bench_type.scenarios):
        parser.error(f"the scenarios are: {', '.join(bench_type.scenarios)}")
    with tempfile.TemporaryDirectory(prefix="bench-") as work, contextlib.ExitStack() as stack:
        os.chmod(work, 0o755)
        bench = bench_type(args, pathlib.Path(work), stack)
        print("| Scenario | Server | CPU time, µs | Meridian's ratio | System calls | Instructions |\n" + "| --- " * 6 + "|")
        for scenario in args.scenario or bench.scenarios:
            compare(bench, scenario, args)


if __name__ == "__main__":
    main()
