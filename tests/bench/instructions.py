#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Counts user-space instructions per request and per query with callgrind, for one or more release builds.

    tests/bench/instructions.py REFEREE_DIRECTORY BUILD... [--rounds N]

Each scenario runs under the referee's load for a short and for a long time. The difference between the two runs leaves out
start-up. Unlike CPU time, the result hardly depends on what else the machine is doing."""
import argparse
import json
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
SECONDS = (2, 8)


def callgrind_spec(name: str, work: pathlib.Path) -> pathlib.Path:
    """The referee's target file for that program, changed to run under callgrind, which the sandbox would stop."""
    spec = json.loads((HERE / f"{name}.json").read_text())
    spec["start"] = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={work}/callgrind.out", *spec["start"]]
    for lines in spec["files"].values():
        lines.append("process: {sandbox: 'off'}")
    (work / "spec.json").write_text(json.dumps(spec))
    return work / "spec.json"


def stop_and_count(target, work: pathlib.Path) -> int:
    target.process.terminate()
    target.process.wait(60)
    target.stop()
    return int(re.findall(r"^totals: (\d+)", (work / "callgrind.out").read_text(), re.M)[0])


def run_edge(scenario: str, build: str, seconds: int, work: pathlib.Path) -> tuple[int, int]:
    import edge_bench
    port = edge_bench.free_port()
    with subprocess.Popen(["taskset", "-c", "1", work / "origin", str(port)]) as origin:
        try:
            edge_bench.wait_port(port, origin)
            target = edge_bench.Target(callgrind_spec("meridian-edge", work), port, work / "cert.pem", work / "key.pem", "", build)
            try:
                edge_bench.check(target, scenario)
                tool, *load = edge_bench.SCENARIOS[scenario]
                requests, errors, *_ = getattr(edge_bench, f"run_{tool}")(target, *load, seconds)
            finally:
                instructions = stop_and_count(target, work)
        finally:
            origin.terminate()
    if errors:
        sys.exit(f"{scenario}: {errors} of {requests} requests failed")
    return instructions, requests


def run_gtm(scenario: str, build: str, seconds: int, work: pathlib.Path) -> tuple[int, int]:
    import dns_bench
    names = dns_bench.SCENARIOS[scenario][3]
    dns_bench.write_zone(work / "zone", names)
    zones = {"mmdb": work / "geo.mmdb", (names, False): work / "zone", (names, True): work / "zone"}
    target = dns_bench.Target(callgrind_spec("meridian-gtm", work), zones, build, names)
    try:
        dns_bench.check(target, scenario)
        result = dns_bench.load(work, target, scenario, seconds)
    finally:
        instructions = stop_and_count(target, work)
    return instructions, result["answered"] + result["lost"]


def prepare(referee: pathlib.Path, work: pathlib.Path) -> None:
    sys.path += [str(referee / "edge"), str(referee / "dns")]
    for command in (["cc", "-O2", "-o", "origin", referee / "edge/origin.c"],
                    ["cc", "-O2", "-o", "dnsload", referee / "dns/dnsload.c"],
                    [sys.executable, referee / "dns/make_mmdb.py", "--synthetic", "20000", "geo.mmdb"],
                    "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=bench "
                    "-keyout key.pem -out cert.pem".split()):
        subprocess.run(command, cwd=work, check=True, capture_output=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("referee", type=pathlib.Path)
    parser.add_argument("builds", nargs="+", type=pathlib.Path)
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    sys.dont_write_bytecode = True
    with tempfile.TemporaryDirectory(prefix="bench-") as directory:
        work = pathlib.Path(directory)
        prepare(args.referee.resolve(), work)
        for scenario, run in (("h1-hit-1k", run_edge), ("h2-hit-1k", run_edge), ("h1-proxy-1k", run_edge), ("geo-ecs", run_gtm)):
            for build in args.builds:
                counts = []
                for _ in range(args.rounds):
                    short, long = (run(scenario, str(build.resolve()), seconds, work) for seconds in SECONDS)
                    counts.append((long[0] - short[0]) / (long[1] - short[1]))
                print(f"{scenario:<12} {statistics.median(counts):7.0f}  ({min(counts):.0f} to {max(counts):.0f})  {build}", flush=True)


if __name__ == "__main__":
    main()
