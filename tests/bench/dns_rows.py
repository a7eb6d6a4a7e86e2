#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Rows for docs/reference/performance.md from what the referee's dns_bench.py has written with --json: ours beside the best peer and the floor.

    tests/bench/dns_rows.py FILE.json..."""
import json
import pathlib
import sys

# At most so much of the best peer, and of the floor.
GOALS = {"static": (1.0, 1.10), "nxdomain": (1.0, 1.06), "geo-ecs": (1.0, 1.03), "tcp": (1.0, None), "reload": (1.0, None),
         "signed": (0.95, None), "signed-nx": (0.95, None), "signed-geo": (0.95, None)}
OURS, FLOOR, COST = "meridian", "floor", 0


def ratio(ours: float, other: float | None, goal: float | None) -> str:
    if not other:
        return ""
    return f"{ours / other:.2f}" + (f" ({goal:.2f})" if goal else "")


def main() -> None:
    results = {}
    for path in sys.argv[1:]:
        results |= json.loads(pathlib.Path(path).read_text())
    print("| scenario | ours, us | best peer | ratio (target) | floor | ours / floor (target) |\n| --- | --- | --- | --- | --- | --- |")
    for scenario, rows in results.items():
        cost = {name: row[COST] for name, row in rows.items()}
        peers = sorted((value, name) for name, value in cost.items() if name not in (OURS, FLOOR))
        if OURS not in cost:
            print(f"| {scenario} | not measured | | | | |")
            continue
        best = f"{peers[0][0]:.2f} ({peers[0][1]})" if peers else ""
        to_peer, to_floor = GOALS.get(scenario, (None, None))
        lost = f", {rows[OURS][4]} lost" if rows[OURS][4] else ""
        print(f"| {scenario}{', ms' if scenario == 'reload' else ''} | {cost[OURS]:.2f}{lost} | {best} "
              f"| {ratio(cost[OURS], peers[0][0] if peers else None, to_peer)} "
              f"| {f'{cost[FLOOR]:.2f}' if FLOOR in cost else ''} | {ratio(cost[OURS], cost.get(FLOOR), to_floor)} |")
    steered = [results.get(scenario, {}).get(OURS) for scenario in ("signed-geo", "geo-ecs")]
    if all(steered):
        print(f"\nsigned-geo / our own geo-ecs: {ratio(steered[0][COST], steered[1][COST], 1.15)}")


if __name__ == "__main__":
    main()
