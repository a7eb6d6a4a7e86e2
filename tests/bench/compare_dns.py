# SPDX-License-Identifier: Apache-2.0
"""The name servers and the load of compare.py."""
import argparse
import contextlib
import os
import pathlib
import sys

import dns_bench
from servers import meridian_specs, read_spec, run, write_spec

PEERS = ("gdnsd", "gdnsd-mmdb", "knot", "knot-geo", "nsd", "knot-signed", "knot-geo-signed", "nsd-signed", "floor")


class Queries:
    def __init__(self, work: pathlib.Path, target: dns_bench.Target, scenario: str) -> None:
        self.work, self.target, self.scenario = work, target, scenario

    def send(self, seconds: float) -> int:
        result = dns_bench.load(self.work, self.target, self.scenario, seconds)
        correct = sum(result[rcode] for rcode in dns_bench.SCENARIOS[self.scenario][2])
        if self.target.name != "floor" and correct != result["answered"]:
            sys.exit(f"{self.target.name}: {self.scenario}: wrong response codes: {result}")
        return result["answered"]

    def finish(self) -> float:
        return 1


class Bench:
    scenarios = ("static", "static-paced", "nxdomain", "mixed", "geo-ecs", "tcp", "signed", "signed-nx", "signed-geo")

    def __init__(self, args: argparse.Namespace, work: pathlib.Path, stack: contextlib.ExitStack) -> None:
        self.args, self.work = args, work
        for name in ("dnsload", "floor"):
            run("cc", "-O2", "-o", work / name, args.harness / f"dns/{name}.c")
        os.environ["BENCH_FLOOR"] = str(work / "floor")
        self.zones: dict = {"mmdb": work / "geo.mmdb"}
        run(sys.executable, args.harness / "dns/make_mmdb.py", "--synthetic", 20000, self.zones["mmdb"])
        for names in (dns_bench.SMALL, dns_bench.NAMES):
            self.zones[names, False], self.zones[names, True] = work / f"{names}.zone", work / f"{names}.signed"
            dns_bench.write_zone(self.zones[names, False], names)

    def specs(self, scenario: str) -> list[dict]:
        specs = [spec for variant in ("", "-signed", "-geo-signed")
                 for spec in meridian_specs(f"meridian-gtm{variant}.json", "meridian-gtm", self.args.build)]
        return specs + [read_spec(self.args.harness / f"dns/targets/{peer}.json") for peer in PEERS]

    def start(self, spec: dict, scenario: str, stack: contextlib.ExitStack) -> dns_bench.Target:
        names = dns_bench.SCENARIOS[scenario][3]
        if scenario.startswith("signed") and not self.zones[names, True].exists():
            key = run("ldns-keygen", "-a", "ECDSAP256SHA256", "-k", "example.test", cwd=self.work).strip()
            run("ldns-signzone", "-f", self.zones[names, True], self.zones[names, False], key, cwd=self.work)
        target = dns_bench.Target(write_spec(spec, self.work), self.zones, self.args.host_build, names)
        stack.callback(target.stop)
        dns_bench.check(target, scenario)
        return target

    def load(self, target: dns_bench.Target, scenario: str, stack: contextlib.ExitStack) -> Queries:
        return Queries(self.work, target, scenario)
