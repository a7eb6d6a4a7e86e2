# SPDX-License-Identifier: Apache-2.0
"""The drills of deploy/drills, each against a quickstart cluster of its own, two at a time."""
import concurrent.futures
import json
import subprocess

import pytest
import yaml

from demo import Demo
from program import ROOT
from wait import until

UNBOUND = """\
server:
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
  do-not-query-localhost: no
  module-config: "subnetcache iterator"
  send-client-subnet: 127.0.53.0/24
  client-subnet-always-forward: yes
stub-zone:
  name: meridian.example
  stub-addr: 127.0.53.1@5353
  stub-addr: 127.0.53.2@5353
"""
FAILOVER = ["injected", "first_evidence", "quorum", "decided", "all_decided"]
MOVES = ["injected", "first_changed_answer", "moved_50", "moved_90", "moved_95", "moved_99", "restored", "steady"]


def start_unbound(demo: Demo) -> str:
    (demo.root / "unbound.conf").write_text(UNBOUND)
    demo.popen(["unbound", "-d", "-c", demo.root / "unbound.conf"])
    until(lambda: demo.run("dig +short @127.0.0.1 meridian.example SOA"), "unbound answers")
    return "127.0.0.1:53"


def for_a_busy_machine(shipped: dict) -> dict:
    """Half of the clients, and more patience: that we are slow must not abort a drill."""
    return {**shipped, "clients": {**shipped["clients"], "timeout": "10s"},
            "abort": {**shipped["abort"], "p99_floor": "30s", "blind": "30s"},
            "observers": [{**row, "clients": row["clients"] // 2} for row in shipped["observers"]]}


def rehearse(name: str) -> dict:
    file = f"deploy/drills/{name}.yaml"
    with Demo() as demo:
        until(lambda: demo.run(f"meridianctl drill plan {file}"), "the pre-checks hold", 60, pause_s=0.5)
        ours = for_a_busy_machine(yaml.safe_load((demo.root / file).read_text()))
        if name == "region-drain":
            ours["clients"]["resolvers"] = [start_unbound(demo)]
        (demo.root / file).write_text(yaml.dump(ours))
        drill = demo.popen(["meridianctl", "drill", "run", file, "--json"], stdout=subprocess.PIPE)
        report = json.loads(drill.communicate(timeout=300)[0])
        assert drill.returncode == (0 if report["outcome"] == "pass" else 2)
        return report


@pytest.fixture(scope="module")
def runs():
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        yield {file.stem: pool.submit(rehearse, file.stem) for file in sorted((ROOT / "deploy/drills").glob("*.yaml"))}


def report_of(runs: dict, name: str) -> dict:
    """It has run to its end, and all is as before. How long things took depends on the machine, and is only shown."""
    report = runs[name].result()
    print(name, report["outcome"], report["measures"], report["errors"])
    assert report["outcome"] in ("pass", "fail"), report["reason"]
    assert_in_order(report, ["injected", "restored", "targets_back", "steady"])
    return report


def assert_in_order(report: dict, stamps: list[str]) -> None:
    assert [row["stamp"] for row in report["timeline"] if row["stamp"] in stamps] == stamps, report["timeline"]


def seen_from(report: dict, observer: str) -> dict:
    return next(row for row in report["observers"] if row["name"] == observer)["visits"]["fault"]


def assert_dublin_moved(report: dict, why: str) -> None:
    assert_in_order(report, FAILOVER)
    assert_in_order(report, MOVES)
    assert set(report["steering"]["answer_changed_ms"]) == {"gtm-1", "gtm-2"}
    assert any(event["subject"] == "eu-west" and why in event.get("why", "") for event in report["steering"]["events"])
    assert "us-east" in seen_from(report, "dublin")["regions"]
    assert "ap-southeast" in seen_from(report, "singapore")["regions"]


def test_region_kill(runs):
    report = report_of(runs, "region-kill")
    assert_dublin_moved(report, "no live edge")
    assert seen_from(report, "dublin")["errors"]["connect"] > 0 and report["budget"]["spent_pct"] > 0
    assert seen_from(report, "virginia")["failed"] == 0


def test_region_drain_through_a_real_resolver(runs):
    report = report_of(runs, "region-drain")
    assert_dublin_moved(report, "draining")
    assert report["errors"] == {}


def test_brownout(runs):
    report = report_of(runs, "brownout")
    assert seen_from(report, "dublin")["p99_ms"] >= 300 and seen_from(report, "dublin")["errors"]["5xx"] > 0
    assert seen_from(report, "virginia")["failed"] == 0


def test_gtm_loss(runs):
    report = report_of(runs, "gtm-loss")
    assert_in_order(report, ["injected", "first_evidence", "quorum"])
    assert report["errors"] == {}
    assert report["measures"]["p99_ms"] >= 2000, "clients wait for the silent one first"


def test_partition(runs):
    report = report_of(runs, "partition")
    assert_in_order(report, FAILOVER)
    assert report["errors"] == {}


def test_origin_failure(runs):
    report = report_of(runs, "origin-failure")
    assert_dublin_moved(report, "does not work")
    assert report["measures"]["availability_pct"] >= 99, "who still comes is rescued"
