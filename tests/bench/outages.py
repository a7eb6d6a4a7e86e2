#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Measures what users get during the outages of tests/e2e/outage_scenarios.py. Needs nftables, and root or
tests/e2e/run_isolated.

    tests/bench/outages.py --bin build/release/bin                     all scenarios
    tests/bench/outages.py --bin build/release/bin --seconds 90 mtu 'slow-*'

The origin, request and misleading scenarios share one cluster for each group. Every other scenario, and one that
restarts edges, gets its own, in its own network namespace. DNS moves users; an edge forwards or repeats requests.
A request is bad if it fails or, unless it is a long poll, takes over 2.5 s. Its time is when it was sent, counted from the start of the fault."""
import argparse
import collections
import concurrent.futures
import contextlib
import fnmatch
import os
import pathlib
import sys
import tempfile
import time
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

import program
from error_site import EU
from outage_faults import EDGE, stuck_worker
from outage_scenarios import MISLEADING_SCENARIOS, OBSERVERS, ORIGIN_SCENARIOS, REQUEST_SCENARIOS, SCENARIOS, SERVICE_SCENARIOS
from outage_scenarios import Run, count_swings, share, wait, without_rescue
from outage_site import Request, running_site

SLOW_S = 2.5
POLL_S = 5
OUTAGE_BEFORE_RECOVERY_S = 15
OUTAGE_BEFORE_DISRUPTION_S = 25


def is_bad(request: Request) -> bool:
    return not request.served or (request.took_s > SLOW_S and request.path != "/poll")


def figures(run: Run) -> list[str]:
    def row(requests: list[Request], condition: Callable[[Request], bool]) -> str:
        times = [r.sent_at - run.began for r in requests if condition(r)]
        if not times:
            return f"none of {len(requests)}"
        later = {s: [r for r in requests if r.sent_at >= run.began + s] for s in (20, 30)}
        return (f"{share(requests, condition):.1%} of {len(requests)}"
                + "".join(f", {share(part, condition):.1%} after {s} s" for s, part in later.items() if part)
                + f"; first at {min(times):.1f} s, last at {max(times):.1f} s")

    near, everyone = run.requests([EU]), run.requests()
    causes = collections.Counter("slow" if r.served else r.outcome for r in near if is_bad(r))
    return [f"{EU} users, bad: {row(near, is_bad)} {dict(causes) or ''}",
            f"{EU} users, moved: {row(near, lambda r: r.moved)}",
            f"{EU} users, forwarded: {row(near, lambda r: r.left and not r.moved)}",
            f"{EU} users, at {EDGE}: {row(near, lambda r: r.edge == EDGE)}",
            f"other users, moved: {row([r for r in everyone if r.home != EU], lambda r: r.moved)}",
            f"all users, served: {row(everyone, lambda r: r.served).partition(';')[0]}; swings: {count_swings(everyone)}"]


def verdict(problems: list[str]) -> str:
    if any(problem.startswith("critical") for problem in problems):
        return "critical"
    return "not OK" if problems else "OK"


def observe(run: Run) -> dict[str, tuple[str, list[str]]]:
    """The state of each subject, and its details."""
    problems = {member: run.problems(member) for member in OBSERVERS}
    states = {f"status at {member}": (verdict(found), found) for member, found in problems.items()}
    states["h3"] = "offered" if any(run.offers_h3()) else "withdrawn", []
    if run.scenario.fault is stuck_worker:
        states["liveness"] = str(run.liveness()), []
    return states


def measure(run: Run, before: dict[str, tuple[str, list[str]]], seconds: float) -> list[str]:
    with contextlib.closing(run):
        run.inject()
        if run.scenario.recovery:
            time.sleep(OUTAGE_BEFORE_RECOVERY_S)
            run.repair()
        if run.scenario.disruption:
            time.sleep(OUTAGE_BEFORE_DISRUPTION_S)
            run.disrupt()
        samples, end = [("before", before)], time.monotonic() + seconds
        while (left_s := end - time.monotonic()) > 0:
            time.sleep(min(POLL_S - time.monotonic() % POLL_S, left_s))  # in step, so that runs share one `status`
            samples.append((f"at {time.monotonic() - run.began:.0f} s", observe(run)))
        run.stop_users()
        wait(lambda: all(r.outcome for r in run.requests()), "the requests end")
        lines = ["times count from the recovery"] * bool(run.scenario.recovery)
        lines += ["times count from the disruption"] * bool(run.scenario.disruption) + figures(run)
    for subject in before:
        changes, previous, details = [], "", before[subject][1]
        for when, sample in samples:
            state, found = sample[subject]
            if state != previous:
                changes.append(f"{state} {when}")
            previous, details = state, found or details
        lines += [f"{subject}: {', '.join(changes)}", *(f"  ! {problem}" for problem in details[:3])]
    return lines


def measure_cluster(names: list[str], args: argparse.Namespace) -> str:
    program.BIN = args.bin.absolute()
    with contextlib.ExitStack() as stack:
        directory = tempfile.mkdtemp(prefix="outage-") if args.keep else stack.enter_context(tempfile.TemporaryDirectory())
        services = names if names[0] in SERVICE_SCENARIOS else ["web"]
        first = SCENARIOS[names[0]]
        site = stack.enter_context(running_site(pathlib.Path(directory), services, workers=first.workers, max_files=first.max_files,
                                                check_timeout="2s", without_rescue=without_rescue(names),
                                                older=args.older and args.older.absolute()))
        runs = [stack.enter_context(Run(site, name)) for name in names]
        time.sleep(args.warm_up)
        with concurrent.futures.ThreadPoolExecutor(len(runs)) as pool:
            reports = pool.map(measure, runs, [observe(run) for run in runs], [args.seconds] * len(runs))
            parts = ["\n  ".join([name, *lines]) for name, lines in zip(names, reports)]
    crashes = [problem for member in site.programs for problem in member.problems]
    return "\n".join(parts + crashes + [f"  logs: {directory}"] * args.keep)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", default=["*"], help=f"names or patterns: {', '.join(SCENARIOS)}")
    parser.add_argument("--bin", type=pathlib.Path, default=program.BIN, help="the directory of the programs")
    parser.add_argument("--older", type=pathlib.Path, help="the directory of another release's programs, for half of the members")
    parser.add_argument("--seconds", type=float, default=60, help="the duration of each fault (default: 60)")
    parser.add_argument("--warm-up", type=float, default=30, help="seconds of traffic before the fault (default: 30)")
    parser.add_argument("--jobs", type=int, default=1 + (os.cpu_count() or 1), help="clusters at a time (default: CPUs + 1)")
    parser.add_argument("--keep", action="store_true", help="keep the configurations and logs")
    args = parser.parse_args()
    for pattern in args.scenarios:
        if not fnmatch.filter(SCENARIOS, pattern):
            parser.error(f"no scenario matches {pattern}; --help lists them")
    names = [name for name in SCENARIOS if any(fnmatch.fnmatch(name, pattern) for pattern in args.scenarios)]
    shared = [[name for name in names if name in scenarios and not scenarios[name].disruption]
              for scenarios in (ORIGIN_SCENARIOS, REQUEST_SCENARIOS, MISLEADING_SCENARIOS)]
    groups = [[name] for name in names if not any(name in group for group in shared)] + [group for group in shared if group]
    with concurrent.futures.ProcessPoolExecutor(min(args.jobs, len(groups))) as pool:
        futures = [pool.submit(measure_cluster, group, args) for group in groups]
        for group, future in zip(groups, futures):
            error = future.exception()
            print(f"{', '.join(group)}: not measured: {error.__cause__ or error}" if error else future.result(), flush=True)
    return any(future.exception() for future in futures)


if __name__ == "__main__":
    sys.exit(main())
