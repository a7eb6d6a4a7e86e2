#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs scenarios of the traffic simulator, and holds them against their targets.

    tests/sim/steer/run.py                              all of them, on the release build
    tests/sim/steer/run.py flash-crowd --seed 7 --trace each region's load over time
    tests/sim/steer/run.py --without damping            must miss a target
    tests/sim/steer/run.py --rules '{spillover: {high: 95}}' with another section `steering`

Parameters were chosen on seeds below 3000; tests/sim/steer/numbers reports others.
"""
import argparse
import pathlib
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
TTL_S, DETECTION_S, VICTIM, EUROPE = 30, 3, 8, range(6, 10)
NETWORKS = 10000
TARGET_PCT = 82  # the default of steering.spillover.target
SETTLED_PCT = 90  # a little above steering.spillover.high

NEAR = {"regret_pct": 5, "churn": 1}
ROOM = {"longest_over_s": 2 * TTL_S}
STEP = ROOM | {"overshoots": 1, "overshoot_pct": 10}
SPILL = {"spill_regret_pct": 10, "churn": 1}
FAILING = {"failed_pct": 1, "back_s": 300}

# What happens, and the most that each measure may be.
SCENARIOS = {
    "steady": ("nothing", NEAR | ROOM),
    "week": ("nothing, for seven days", NEAR | ROOM),
    "wrong-geography": ("the database has 10% of the providers on another continent", NEAR | ROOM),
    "jams": ("three times an hour a provider's way to its region is 40 ms slower for two minutes", {"churn": 1}),
    "wrong-clocks": ("one GTM's clock jumps by years, back and forth", NEAR),
    "gradual-fill": ("all demand grows by 70% in an hour", ROOM | SPILL),
    "region-loss": ("Germany is dark for ten minutes, at its peak",
                    ROOM | SPILL | {"away_s": DETECTION_S + TTL_S, "back_s": 300}),
    "majority-loss": ("more than half of the regions, Germany among them, are dark for ten minutes",
                      {"away_s": DETECTION_S + TTL_S, "back_s": 300}),
    "drain": ("an operator drains it for as long", ROOM | {"away_s": 65 + TTL_S, "back_s": 300}),
    "brownout": ("it loses half of its capacity", STEP | SPILL),
    "flash-crowd": ("Europe's demand doubles at once", STEP | SPILL),
    "capacity-lie": ("it doubles in ten minutes; Germany claims three times its capacity, and tells its CPU", ROOM),
    "stale-state": ("the flash crowd, while one GTM hears all loads 20 s late", STEP | {"differing_pct": 1}),
    "flapping-edge": ("Germany's edge is dark for 10 s of each minute, ten times", ROOM | {"lost_pct": 0.3}),
    "gtm-partition": ("a GTM hears nobody for ten minutes, and restarts meanwhile", NEAR | ROOM),
    "island": ("a GTM hears Germany alone for ten minutes; no probes", ROOM),
    "half-world": ("each GTM hears half of the regions for ten minutes; probes get through", NEAR | ROOM),
    "all-down": ("all origins fail for a minute", NEAR | ROOM),
    "cold-restart": ("everything starts anew without its disk, within 30 s", ROOM),
    "origin-errors": ("Germany's origins pass their health checks and answer 500 for ten minutes", ROOM | FAILING),
    "hidden-overload": ("Germany is at 150% for ten minutes and answers 503 to the excess; no capacity is configured",
                        FAILING | {"moved_pct": 80, "back_s": 900}),
    "shortage": ("six regions are dark; the others have 12.5% to spare, and no capacity is configured",
                 {"avoidable_pct": 1}),
    "most-regions-fail": ("all requests fail in 15 of the 20 regions", {"removed_pct": 50}),
}
# NAME:PCT is the scenario with PCT percent of keep-alive clients. A closure is needless if the client returns to the
# region; those are counted per connection, separately for resolvers with and without ECS.
FOLLOWS = {"late_pct": 2, "needless_ecs": 0.5}
SETTLES = {"longest_over_s": 3 * TTL_S, "overshoots": 1, "overshoot_pct": 10, "below_target_pct": 10, "settle_s": 300}
KEEP_ALIVE = {
    "steady:100": {"closures": 0},
    "region-loss:100": FOLLOWS | ROOM | {"late_pct": 1},
    "drain:100": FOLLOWS | ROOM | {"late_pct": 1, "needless_no_ecs": 3},
    "brownout:100": FOLLOWS | SETTLES | {"needless_no_ecs": 1},
    "flash-crowd:50": FOLLOWS | SETTLES,
    "flash-crowd:100": FOLLOWS | SETTLES | {"needless_no_ecs": 4},
}
SCENARIOS |= {name: ("as `{}`, with {}% keep-alive clients".format(*name.split(":")), limits)
              for name, limits in KEEP_ALIVE.items()}
STEPPED = {"brownout": [VICTIM], "flash-crowd": EUROPE, "stale-state": EUROPE}

# What is taken out, by a user's configuration, and the scenario that must show it.
WITHOUT = {
    "in-flight": ("{spillover: {lag: 0}}", "flash-crowd"),
    "damping": ("{spillover: {low: 82, high: 82, step: 100, hold: 0s}}", "flash-crowd"),
    "hold": ("{latency: {hold: 0s}}", "jams"),
    "trials": ("{latency: {exploration_share: 0}}", "wrong-geography"),
    "patience": ("{health: {failback_delay: 0s, slow_start: 0s, flap_half_life: 0s}}", "flapping-edge"),
    "errors": ("{errors: {max_capacity: 0}}", "origin-errors"),
}


def overshoots(loads: list[float]) -> list[float]:
    """How far a load that has jumped up goes beyond where it ends, in percent of that: each time that it leaves
    a band of 5% around it, after it has first come down."""
    final = sum(loads[-len(loads) // 4:]) / len(loads[-len(loads) // 4:])
    found, side = [0.0], 1
    for load in loads[loads.index(max(loads)):]:
        off = 100 * (load / final - 1)
        if off * side < -5:
            found.append(0)
            side = -side
        found[-1] = max(found[-1], off * side)
    return found[1:]


def simulate(build, scenario, seed, method="meridian", rules="{}", networks=NETWORKS, oracle=True) -> dict:
    """Its measures; and "looks": [seconds since the first hour, mean ms, each region's load in percent…]."""
    networks = min(networks, 2000) if scenario in ("week", "jams") else networks
    with tempfile.NamedTemporaryFile(buffering=0) as truth:
        text = subprocess.check_output([build / "tests/steer-sim", scenario, method, str(seed), str(networks), rules,
                                        *[truth.name][:oracle]], text=True)
        if oracle:
            text += subprocess.check_output([build / "tests/steer-oracle"], stdin=truth, text=True)
            truth.seek(0)
            text += subprocess.check_output([build / "tests/steer-oracle", str(TARGET_PCT)], stdin=truth,
                                            text=True).replace("oracle_", "headroom_oracle_")
    lines = [line.split() for line in text.splitlines()]
    run = {name: float(values[0]) for name, *values in lines if name != "look"}
    run["looks"] = [list(map(float, values)) for name, *values in lines if name == "look"]
    if oracle:
        run["regret_pct"] = 100 * (run["mean_ms"] / run["oracle_mean_ms"] - 1)
        run["spill_regret_pct"] = 100 * (run["mean_ms"] / run["headroom_oracle_mean_ms"] - 1)
    if regions := STEPPED.get(scenario.partition(":")[0]):
        loads = [[look[2 + region] for look in run["looks"] if look[0] >= 0] for region in regions]
        swings = list(map(overshoots, loads))
        run["final_pct"] = sum(its[-1] for its in loads) / len(loads)
        run["settle_s"] = max(look[0] for look in run["looks"]
                              if look[0] <= 0 or max(look[2 + region] for region in regions) > SETTLED_PCT)
        run["below_target_pct"] = TARGET_PCT - min(min(its[its.index(max(its)):]) for its in loads)
        run["overshoots"], run["overshoot_pct"] = max(map(len, swings)), max(sum(swings, []), default=0)
    return run


def needs_oracle(scenario: str) -> bool:
    return any(name.endswith("regret_pct") for name in SCENARIOS[scenario][1])


def misses(scenario: str, run: dict) -> list[str]:
    return [f"{name} {run[name]:.3g} > {most}" for name, most in SCENARIOS[scenario][1].items() if run[name] > most]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", default=list(SCENARIOS), help=" ".join(SCENARIOS))
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build/release")
    parser.add_argument("--seed", type=int, nargs="+", default=[1])
    parser.add_argument("--networks", type=int, default=NETWORKS)
    parser.add_argument("--rules", default="{}")
    parser.add_argument("--without", choices=WITHOUT)
    parser.add_argument("--trace", action="store_true")
    options = parser.parse_args()
    if options.without:
        options.rules, *options.scenarios = WITHOUT[options.without]
    n_wrong = 0
    for scenario in options.scenarios:
        for seed in options.seed:
            run = simulate(options.build, scenario, seed, rules=options.rules, networks=options.networks,
                           oracle=needs_oracle(scenario))
            for look in run["looks"] if options.trace else []:
                print(f"{look[0]:6.0f} s {look[1]:6.1f} ms", *(f"{load:3.0f}" for load in look[2:]))
            missed = misses(scenario, run)
            print(f"{scenario}, seed {seed}:", *(f"{name}={value:.3g}" for name, value in run.items() if name != "looks"),
                  *(f"MISSED: {miss}" for miss in missed), flush=True)
            n_wrong += bool(missed) != bool(options.without)
    return min(n_wrong, 1)


if __name__ == "__main__":
    raise SystemExit(main())
