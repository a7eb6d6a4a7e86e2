#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Real edges on a bad network beside the simulator: prints the tables for docs/internals/cluster-simulation.md. Needs root.

    tests/bench/cluster_real.py                              all 24 cases, five to fifteen minutes each
    tests/bench/cluster_real.py --net 100 --loss 2 --jobs 3  three sizes, side by side
    tests/bench/cluster_real.py --only sim                   after a change of the simulator; no root

Every trial on sockets is kept in cluster_real.jsonl, a case a line; cases that are not run stay as they are."""
import argparse
import concurrent.futures
import fcntl
import functools
import itertools
import json
import pathlib
import re
import statistics
import subprocess

from cluster_group import GONE_ONE_OF, formed

ROOT = pathlib.Path(__file__).resolve().parents[2]
KEPT = ROOT / "tests/bench/cluster_real.jsonl"
TOLERANCE = 0.15
SIM_MEMBERS = 600  # in all runs of one scenario together


def case_of(real: dict) -> tuple[str, int, int]:
    return real["net"], real["loss"], real["members"]


def keep(real: dict) -> None:
    with open(KEPT, "a+") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.seek(0)
        cases = {case_of(kept): kept for kept in [*map(json.loads, file), real]}
        file.truncate(0)
        file.writelines(json.dumps(cases[case], separators=(",", ":")) + "\n" for case in sorted(cases))
    print("measured: net {net}, {loss}% loss, {members} members".format(**real), flush=True)


def run_cases(options: argparse.Namespace, net: str, members: int) -> None:
    with formed(options.build.resolve(), net, members) as group:
        for loss in sorted(options.loss):
            keep({"net": net, "loss": loss, "members": members} | group.measure(loss, options.trials, options.rest))


@functools.cache
def simulate(build: pathlib.Path, case: tuple[str, int, int], scenario: str, seeds: int, *more: object) -> dict:
    net, loss, members = case
    words = [build / "tests/meridian-sim", scenario, "--members", members, "--net", net, "--loss", loss,
             "--seeds", max(seeds, 1), "--first", 5000 + 1000 * loss, *more]  # or all losses share one luck
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
    if done.returncode != 0:  # a run beyond its bound: the others still count
        print(*words, done.stdout, done.stderr)
    totals = re.search(r"(\d+) false deaths in ([\d.]+) member-hours; (\d+) bytes and ([\d.]+) packets", done.stdout)
    found = dict(zip(("false_deaths", "member_hours", "bytes", "packets"), map(float, totals.groups())))
    found["refutations"] = float(re.search(r"([\d.]+) refutations", done.stdout)[1])
    return found | {name: int(ms) for name, ms in re.findall(r"^(\w+): p50 (\d+) ms", done.stdout, re.M)}


def beside(real: float, simulated: float, digits: int = 0) -> str:
    ratio = round(real / simulated, 2)
    bold = "" if 1 - TOLERANCE <= ratio <= 1 + TOLERANCE else "**"
    return f"{real:,.{digits}f} / {simulated:,.{digits}f} = {bold}{ratio:.2f}{bold}"


def silences(build: pathlib.Path, real: dict) -> dict:
    return simulate(build, case_of(real), "silent", SIM_MEMBERS // real["members"], "--lasts", 200,
                    "--silent", max(real["members"] // GONE_ONE_OF, 1))


def parts(build: pathlib.Path, real: dict) -> dict[str, str]:
    simulated, trials = silences(build, real), real["silent"]
    return {
        "until the first suspicion": beside(statistics.median(ms for _, _, ms in trials), simulated["unsuspected"]),
        "from there to the first death": beside(statistics.median(first - ms for first, _, ms in trials),
                                                simulated["suspected"]),
        "trials above the simulator's median":
            f"{sum(first > simulated['first'] for first, _, _ in trials)} of {len(trials)}",
    }


def times(build: pathlib.Path, real: dict) -> dict[str, str]:
    seeds, row = SIM_MEMBERS // real["members"], {}
    kills = simulate(build, case_of(real), "kill", seeds // 2, "--lasts", 200)
    for scenario, title, simulated in (("kill", "killed", kills), ("silent", "silent", silences(build, real))):
        for who, ms in zip(("first", "all"), zip(*real[scenario])):
            row[f"{title}, {who}"] = beside(statistics.median(ms), simulated[who])
    row["news, all"] = beside(statistics.median(most for _, most in real["news"]),
                              simulate(build, case_of(real), "news", seeds // 10)["all"])
    return row


def at_rest(build: pathlib.Path, real: dict) -> dict[str, str]:
    def total(pattern: str) -> float:
        return sum(n for name, n in real["rest"].items() if re.fullmatch(pattern, name))

    simulated = simulate(build, case_of(real), "peace", SIM_MEMBERS // 3 // real["members"],
                         "--weigh", "--lasts", real["rest_s"])
    of_membership = total("sent_datagrams|sent_streams")
    return {
        "bytes": beside(total(r"bytes\..*"), simulated["bytes"]),
        "packets": beside(total(r"packets\..*"), simulated["packets"], 1),
        "messages of membership": beside(of_membership, simulated["packets"], 1),
        "other messages": f"{total('messages_out') - of_membership:.1f}",
        "empty packets": f"{total('packets.empty'):.1f}",
        "bytes of greetings": f"{total('bytes.*greeting'):,.0f}",
        "bytes sent again": f"{total('bytes_again'):,.0f}",
        "refutations an hour": f"{total('refutations') * 3600:.0f} / {simulated['refutations']:.0f}",
        "bytes with headers": f"{total('ip_bytes'):,.0f}",
        "false deaths in member-hours": " / ".join(
            f"{side['false_deaths']:g} in {side['member_hours']:g}" for side in (real, simulated)),
    }


def circumstances(real: dict) -> dict[str, object]:
    return {
        "trials": len(real["kill"]),
        **{f"slowest {what}": f"{max(trial[1] for trial in real[what]):,}" for what in ("kill", "silent", "news")},
        "news is seen late by up to": f"{statistics.median(most - least for least, most in real['news']):.0f}",
        "a process ends in": f"{statistics.median(real['exit']):.0f}",
        "the relay is late by": real["relay_late_ms"],
        "load": real["load"],
        "day": real["date"],
    }


def table(title: str, cases: list[dict], row_of) -> str:
    rows = [{"net": real["net"], "loss": f"{real['loss']}%", "members": real["members"], **row_of(real)}
            for real in cases]
    lines = [rows[0].keys(), ["---"] * len(rows[0]), *(row.values() for row in rows)]
    return f"\n## {title}\n\n" + "".join("| " + " | ".join(map(str, line)) + " |\n" for line in lines)


def print_tables(build: pathlib.Path) -> None:
    cases = [json.loads(line) for line in KEPT.read_text().splitlines()]
    tables = (table("Until it is known: median ms, sockets / simulator", cases, lambda real: times(build, real)) +
              table("The two parts of a silence: median ms, sockets / simulator", cases,
                    lambda real: parts(build, real)) +
              table("At rest: a second from each member, sockets / simulator", cases, lambda real: at_rest(build, real)) +
              table("The runs on sockets: times in ms", cases, circumstances))
    print(tables)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build/release")
    parser.add_argument("--net", nargs="+", default=["100", "lan"], help="a round trip in ms, or lan")
    parser.add_argument("--loss", nargs="+", type=int, default=[0, 2, 10, 20], help="percent")
    parser.add_argument("--members", nargs="+", type=int, default=[8, 32, 100], help="254 at most")
    parser.add_argument("--trials", type=int, default=20, help="of each scenario")
    parser.add_argument("--rest", type=int, default=120, help="seconds in which bytes are counted")
    parser.add_argument("--jobs", type=int, default=1, help="groups at a time; each needs two cores of its own")
    parser.add_argument("--only", choices=["sockets", "sim"], help="sockets: no tables are printed")
    options = parser.parse_args()
    if options.only != "sim":
        groups = itertools.product(options.net, options.members)
        with concurrent.futures.ProcessPoolExecutor(options.jobs) as pool:
            for job in [pool.submit(run_cases, options, *group) for group in groups]:
                job.result()
    if options.only != "sockets":
        print_tables(options.build)


if __name__ == "__main__":
    main()
