# SPDX-License-Identifier: Apache-2.0
"""The installed drills against the packaged configuration, without waiting for its default timings.
test_drill_defaults.py runs them in full."""
import json
import re

import pytest
import yaml

from conductor import ask_at, raised_priority
from packaged import SHIPPED, Packaged
from wait import until


@pytest.fixture(scope="module")
def site():
    with raised_priority(), Packaged() as started:
        started.wait_until_ready()
        yield started


def plan_of(site: Packaged, name: str, *options: object) -> dict:
    return json.loads(until(lambda: site.ctl("drill", "plan", site.drills / f"{name}.yaml", "--json", *options),
                            "the pre-checks hold", 60, pause_s=0.5))


@pytest.mark.parametrize("name", SHIPPED)
def test_a_shipped_drill_fits_the_cluster(site, name):
    plan = plan_of(site, name)
    assert plan["clients"]["url"] == "https://api.example.com/"
    assert [member["name"] for member in plan["members"]] == ["gtm-2" if name == "gtm-loss" else "eu-west-1"]
    for observer in plan["clients"]["observers"]:
        assert sorted(observer["resolvers"].split(",")) == ["192.0.2.53:53", "198.51.100.53:53"]
        assert name != "gtm-loss" or observer["resolvers"].startswith("198.51.100.53")
    times = {row["measure"]: row for row in plan["objectives"] if row["measure"] not in ("availability_pct", "p99_ms")}
    for measure, row in times.items():
        parts = {part["name"]: part["ms"] for part in row["parts"]}
        assert row["derived"] and row["wanted"] == sum(parts.values())
        assert measure == "decided_ms" or parts["TTL"] == 30_000
        assert measure == "recovered_ms" or row["wanted"] < plan["fault_ms"]
    assert name != "region-kill" or times["decided_ms"]["derivation"] == "derived: failure detection 5 s + gossip 3 s"
    if name in ("origin-errors", "origin-hang", "slow-region"):
        assert "errors.hold 5 min + return steps" in times["recovered_ms"]["derivation"]
    elif name not in ("brownout", "gtm-loss"):
        assert "failback_delay 10 s + slow_start 30 s + TTL 30 s" in times["recovered_ms"]["derivation"]


def test_options_replace_what_is_discovered(site):
    plan = plan_of(site, "region-kill", "--target", "us-east", "--url", "http://api.example.com/health")
    assert [member["name"] for member in plan["members"]] == ["us-east-1"]
    assert (plan["clients"]["url"], plan["clients"]["observers"][0]["name"]) == ("http://api.example.com/health", "us-east")
    assert plan_of(site, "region-kill")["clients"]["skip_verify"]
    assert not plan_of(site, "region-kill", "--url-ca", site.pki.ca)["clients"]["skip_verify"]
    site.ctl("drill", "plan", site.drills / "region-kill.yaml", "--url", "api.example.com", status=64)
    site.ctl("drill", "plan", site.drills / "region-kill.yaml", "--url", "https://other.example/", status=1)


def test_discovered_clients_are_served_and_a_failed_objective_is_explained(site):
    file = site.root / "short.yaml"
    file.write_text(yaml.dump(yaml.safe_load((site.drills / "brownout.yaml").read_text()) | {
        "baseline": "3s", "ramp": "0s", "duration": "3s", "fault": {"kind": "brownout", "latency": "100ms"},
        "abort": {"errors": 100, "p99_floor": "30s", "observer_timeout": "30s"}, "objectives": {"moved_within": "2s"}}))
    until(lambda: site.ctl("drill", "plan", file), "the pre-checks hold", 60, pause_s=0.5)
    report = json.loads(site.ctl("drill", "run", file, "--json", status=2, deadline_s=400))
    assert report["outcome"] == "fail", report["reason"]
    for observer in report["observers"]:
        assert list(observer["visits"]["baseline"]["regions"]) == [observer["name"]]
    why = report["objectives"][0]["why"]
    assert "gtm-1 did not steer away" in why and "the cluster's settings allow up to 35 s" in why
    assert why in report["reason"] and why in site.ctl("drill", "report")
    assert "gtm-1 did not steer away" in site.ctl("drill", "report", "--html")


def test_none_begins_while_a_region_is_returning(site):
    """The last test, because the region needs 40 s to return."""
    def refusal(verb: str = "plan") -> str:
        return site.ctl("drill", verb, site.drills / "region-kill.yaml", status=2)

    edge = site.members["us-east-1"].folder / "admin.sock"
    ask_at(edge, "POST", "/drain", on=1)
    until(lambda: re.search(r"us-east +DOWN", refusal()), "the region is down", 60, pause_s=0.5)
    ask_at(edge, "POST", "/drain", on=0)
    returning = r"FAIL  us-east is (waiting to return|in slow start) \(service api\): it gets all of its clients in about [\d.]+ s"
    until(lambda: re.search(returning, refusal()), "the plan says why", 60, pause_s=0.5)
    assert re.search(returning, refusal("run"))
