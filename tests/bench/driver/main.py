# SPDX-License-Identifier: Apache-2.0
"""Builds Meridian, and compares it with other proxies and name servers in a network namespace of its own.

A ratio is the first build's cost divided by the other server's. With at least 6 rounds, its 95% confidence interval
follows in parentheses. The exit status is 1 if a measurement failed. docs/reference/performance.md has the method."""
import argparse
import http.client
import os
import re
import resource
import subprocess
import sys
import tempfile
import textwrap
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

from driver import ROOT, report
from driver.catalog import GROUPS, SCENARIOS
from driver.counters import Counter, count_allocations, count_instructions, count_syscalls
from driver.process import Failure
from driver.scenario import CPU_TIME, Results, Scenario
from driver.testbed import Build, Testbed, loader, openssl_loader

RELEASE = (ROOT / "build/release").resolve()


def build_argument(text: str) -> Build:
    directory, _, root = text.partition(":")
    prefix = (loader(Path(root).resolve()) or openssl_loader(Path(root).resolve())) if root else []
    if root and not prefix:
        raise argparse.ArgumentTypeError(f"{root} is neither a Debian root nor an installation prefix with OpenSSL 3")
    return Build(Path(directory).resolve(), prefix)


def directory_argument(text: str) -> Path:
    if not os.path.isdir(text):
        raise argparse.ArgumentTypeError(f"{text} is not a directory")
    return Path(text).resolve()


def parse_arguments() -> argparse.Namespace:
    groups = [textwrap.fill(f"{group}: {' '.join(names)}", 100, subsequent_indent="  ", break_on_hyphens=False)
              for group, names in GROUPS.items()]
    parser = argparse.ArgumentParser(prog="tests/bench/run", description=__doc__, epilog="\n".join(groups),
                                     formatter_class=argparse.RawDescriptionHelpFormatter, allow_abbrev=False)
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help="a scenario or a group, as listed below (default: all)")
    add("--quick", action="store_true", help="change the defaults to: headline --starts 1 --rounds 25 --seconds 0.06")
    add("--starts", type=int, default=3, help="how often each server starts, since memory layout affects speed (default: 3)")
    add("--rounds", type=int, default=15, help="rounds after each start (default: 15)")
    add("--seconds", type=float, default=0.1, help="duration of one server's load in one round (default: 0.1)")
    add("--build", action="append", type=build_argument, metavar="DIR[:ROOT]",
        help="measure the programs in DIR/bin, with the libraries of the Debian root ROOT, or the OpenSSL of the installation "
             "prefix ROOT; repeat it to compare builds (default: build/release, the only one that is built automatically)")
    add("--tools", type=directory_argument, metavar="DIR", help="use the bench-tools target of this build (default: build/release)")
    add("--root", action="append", type=directory_argument, metavar="DIR",
        help="a Debian root or an installation prefix with another nginx or HAProxy (default: build/peers/*)")
    add("--peers", default="", metavar="REGEX", help="only the peers whose names start with a match")
    for option, counter, what in (("--instructions", count_instructions, "user-space instructions, with Valgrind"),
                                  ("--syscalls", count_syscalls, "system calls, with perf; needs root"),
                                  ("--allocations", count_allocations, "heap allocations")):
        add(option, action="append_const", dest="counters", const=counter, default=[], help=f"also count {what}")
    add("--managed", action="store_true", help="run Meridian as a member that takes rollouts, and so samples its traffic")
    add("--isolated", action="store_true", help=argparse.SUPPRESS)
    if "--quick" in sys.argv:
        parser.set_defaults(starts=1, rounds=25, seconds=0.06)
    args = parser.parse_intermixed_args()

    words = args.names or (["headline"] if args.quick else SCENARIOS)
    args.names = list(dict.fromkeys(name for word in words for name in GROUPS.get(word, [word])))
    args.build = args.build or [Build(RELEASE)]
    if unknown := [name for name in args.names if name not in SCENARIOS]:
        parser.error(f"there is no scenario '{unknown[0]}'; --help lists them")
    if not (args.starts >= 1 and args.rounds >= 1 and 0.001 <= args.seconds <= 10):
        parser.error("--starts and --rounds must be at least 1, and --seconds between 0.001 and 10")
    if count_syscalls in args.counters and os.geteuid() != 0:
        parser.error("--syscalls needs root, to use a kernel tracepoint")
    try:
        re.compile(args.peers)
    except re.error as error:
        parser.error(f"--peers is not a regular expression: {error}")
    return args


def build_release(args: argparse.Namespace) -> None:
    targets = [] if args.tools else ["bench-tools"]
    if any(build.directory == RELEASE for build in args.build):
        targets += sorted({program for name in args.names for program in SCENARIOS[name].programs})
    if not targets:
        return
    print(f"Building {', '.join(targets)} in build/release", file=sys.stderr)
    n_jobs = len(os.sched_getaffinity(0))
    for arguments in (["--preset", "release"], ["--build", "--preset", "release", f"-j{n_jobs}", "--target", *targets]):
        done = subprocess.run(["cmake", *arguments], cwd=ROOT, stdout=subprocess.PIPE, text=True)
        if done.returncode:
            sys.exit(f"{done.stdout[-5000:]}\nThe build failed.")


def measure(bed: Testbed, scenario: Scenario, counters: list[Counter]) -> Iterator[tuple[str, report.Series]]:
    """Yields each measure. The counts cover only the builds and the peer with the least CPU time."""
    specs = [spec for spec in scenario.specs(bed) if bed.selects(spec.name)]
    measures = report.by_measure(scenario.measure(bed, specs))
    yield from measures.items()
    if CPU_TIME not in measures or not scenario.is_countable:
        return
    counted = [spec for spec in specs if spec.name in (*bed.builds, report.best_peer(measures[CPU_TIME]))]
    for counter in counters:
        counts: Results = {}
        for spec in counted:
            with ExitStack() as stack:
                counts[spec.name] = [counter(bed, scenario, spec, stack)]
        yield from report.by_measure(counts).items()


def run_scenarios(bed: Testbed, names: list[str], counters: list[Counter]) -> int:
    """Prints each server's figures as they arrive, and then the summary. Returns the number of failed scenarios."""
    began, summary, n_failed = time.monotonic(), [], 0
    print(report.header(report.DETAIL_COLUMNS), flush=True)
    for name in names:
        try:
            for title, series in measure(bed, SCENARIOS[name], counters):
                print(*report.detail_rows(name, title, series), sep="\n", flush=True)
                summary.append(report.summary_row(name, title, series))
        except (Failure, OSError, subprocess.TimeoutExpired, http.client.HTTPException) as error:
            print(f"{name} failed: {error}", file=sys.stderr)
            summary.append(report.row(name, "FAILED", "", "", ""))
            n_failed += 1
    print("", report.header(report.SUMMARY_COLUMNS), *summary, "", *sorted(bed.notes), sep="\n")
    print(f"{len(names) - n_failed} measured, {n_failed} failed, in {time.monotonic() - began:.0f} s")
    return n_failed


def main() -> int:
    args = parse_arguments()
    if not args.isolated:
        build_release(args)
        os.environ["OPENSSL_CONF"] = str(ROOT / "tests/bench/conf/openssl.cnf")
        isolate = str(ROOT / "tests/e2e/run_isolated")
        os.execv(isolate, [isolate, sys.executable, "-B", sys.argv[0], "--isolated", *sys.argv[1:]])
    cpus = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {max(cpus)})  # inherited by the load generators and the origin
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    os.umask(0o022)  # nginx's worker drops its privileges
    builds = {"meridian" if number == 1 else f"meridian-{number}": build for number, build in enumerate(args.build, 1)}
    with tempfile.TemporaryDirectory(prefix="bench-") as directory:
        os.chmod(directory, 0o755)
        bed = Testbed(Path(directory), builds, tools=(args.tools or RELEASE) / "tests/bench",
                      roots=args.root or sorted(ROOT.glob("build/peers/*")), peer_pattern=args.peers,
                      n_starts=args.starts, n_rounds=args.rounds, round_s=args.seconds, server_cpu=min(cpus),
                      is_managed=args.managed)
        if len(cpus) == 1:
            bed.notes.add("The servers shared one CPU with the load generator. The published figures use two.")
        return 1 if run_scenarios(bed, args.names, args.counters) else 0
