# SPDX-License-Identifier: Apache-2.0
"""meridianctl drill: every way in which a drill does not begin, or ends. The fault is a brownout, after which steering
has nothing to get over."""
import json
import signal
import subprocess

import pytest
import yaml

from browser import Page
from conductor import ask_at, raised_priority
from demo import Demo
from wait import until

CLIENTS = {"url": "https://www.meridian.example:8443/", "ca": "state/demo/ca.pem", "resolvers": ["127.0.53.1:5353"],
           "timeout": "10s"}
DUBLIN = {"name": "dublin", "subnet": "193.1.0.0/24", "clients": 5}
DRILL = {"name": "trial", "owner": "ana", "hypothesis": "<b>Nothing</b> happens.", "baseline": "3s", "duration": "10m",
         "target": {"region": "eu-west"}, "fault": {"kind": "brownout", "latency": "50ms"}, "limits": {"capacity": 34},
         "abort": {"p99_floor": "20s", "observer_timeout": "30s"}, "clients": CLIENTS, "observers": [{**DUBLIN, "member": "gtm-2"}]}


@pytest.fixture(scope="module")
def shared():
    with raised_priority(), Demo() as started:
        yield started


@pytest.fixture
def demo(shared):
    until(lambda: shared.run(f"meridianctl drill plan {write(shared)}"), "a drill may begin", 60, pause_s=0.5)
    return shared


def write(demo: Demo, **changes) -> str:
    (demo.root / "drill.yaml").write_text(yaml.dump({**DRILL, **changes}))
    return "drill.yaml"


def run(demo: Demo, status: int = 2, **changes) -> dict:
    return json.loads(demo.run(f"meridianctl drill run {write(demo, **changes)} --json", status))


def get(demo: Demo, member: str, path: str) -> dict:
    return ask_at(demo.socket(member), "GET", path)


def faults(demo: Demo) -> list:
    return [get(demo, member, "/drill/fault")["fault"] for member in ("eu-west-1", "eu-west-2")]


def begin(demo: Demo, **changes) -> subprocess.Popen:
    drill = demo.popen(["meridianctl", "drill", "run", write(demo, **changes), "--json"], stdout=subprocess.PIPE)
    until(lambda: all(faults(demo)), "the fault holds", 60, pause_s=0.2)
    return drill


def assert_aborted(demo: Demo, drill: subprocess.Popen, reason: str) -> None:
    report = json.loads(drill.communicate(timeout=120)[0])
    assert (drill.returncode, report["outcome"]) == (2, "aborted") and reason in report["reason"], report["reason"]
    assert not any(faults(demo)) and (demo.root / report["page"]).exists()


def test_a_plan_says_what_would_move(demo):
    assert "from eu-west to us-east" in demo.run("meridianctl drill plan deploy/drills/region-kill.yaml")
    assert not any(faults(demo))


@pytest.mark.parametrize("changes, options, status, words", [
    ({"duratoin": "1s"}, "", 78, "did you mean"),
    ({"clients": {**CLIENTS, "ca": "state/demo/ca.key"}}, "", 78, "no private key"),
    ({"clients": {**CLIENTS, "url": "https://other.example/"}}, "", 1, "not a steered name"),
    ({"fault": {"kind": "kill"}, "limits": {}}, "", 2, "FAIL  capacity affected: 33%"),
    ({"fault": {"kind": "origins"}, "target": {"members": ["gtm-2"], "service": "web"}}, "", 2, "FAIL  gtm-2: "),
    ({"fault": {"kind": "kill"}, "target": {"members": ["gtm-1"]}}, "", 2, "select another GTM"),
    ({"observers": [{**DUBLIN, "member": "nobody"}]}, "", 2, "FAIL  nobody"),
    ({}, "--out /dev/null/x", 1, "--out"),
    ({}, "--admin 127.1.0.1:9101", 64, "a GTM's admin endpoint"),
])
def test_what_cannot_go_well_does_not_begin(demo, changes, options, status, words):
    before = demo.run("meridianctl drill list")
    assert words in demo.run(f"meridianctl drill run {write(demo, **changes)} {options} 2>&1", status)
    assert demo.run("meridianctl drill list") == before


def test_none_begins_while_an_operators_drain_is_on_its_way(demo):
    demo.run("meridianctl drain region us-east --ramp 1h")
    try:
        assert "FAIL  us-east is being drained" in demo.run("meridianctl drill plan drill.yaml", 2)
    finally:
        demo.run("meridianctl undrain region us-east --ramp 0s")


def test_nothing_is_injected_if_clients_are_not_served(demo):
    untrusting = {key: value for key, value in CLIENTS.items() if key != "ca"}
    one = {**DUBLIN, "clients": 1}  # without `ca`, a visit loads the system's CA store, which is slow
    report = run(demo, clients=untrusting, observers=[one, {**one, "name": "six", "ipv6": True}])
    assert (report["outcome"], report["timeline"]) == ("inconclusive", []), report["reason"]
    assert "DNS failure: the name has no address" in report["errors"] and "certificate" in str(report["errors"])


def test_runs_are_judged_compared_and_shown(demo):
    failed = run(demo, name="twice", duration="3s", objectives={"moved_within": "2s"})
    passed = run(demo, 0, name="twice", duration="3s", objectives={"availability": 100})
    assert (failed["outcome"], passed["outcome"]) == ("fail", "pass"), (failed["reason"], passed["reason"])
    assert [(row["id"], row["outcome"]) for row in passed["earlier"]] == [(failed["id"], "fail")]
    assert "twice: pass" in demo.run("meridianctl drill report twice")
    assert "twice: fail (not met: 95% of traffic" in demo.run(f"meridianctl drill report {failed['id']}")
    assert passed["id"] in demo.run("meridianctl drill report --html")
    assert passed["id"] in demo.run("meridianctl drill list")
    assert "do=take" in demo.log("gtm-1") and "fault=brownout" in demo.log("eu-west-1")
    url = (demo.root / passed["page"]).as_uri()
    with Page() as page:
        page.setViewportSize({"width": 375, "height": 700})
        page.goto(url)
        assert page.textContent(".hypothesis") == DRILL["hypothesis"]
        assert page.textContent(".verdict b") == "pass" and "fail" in page.textContent("#earlier")
        assert page.evaluate("document.querySelector('#traffic .bars').getBBox().height") > 0
        assert page.evaluate("document.documentElement.scrollWidth") <= 375
        assert (page.complaints, page.urls) == ([], [url])


def test_a_fault_that_was_taken_away_is_no_pass(demo):
    drill = begin(demo, duration="10s")
    ask_at(demo.socket("eu-west-2"), "POST", "/drill/fault", do="end")
    report = json.loads(drill.communicate(timeout=120)[0])
    assert (drill.returncode, report["outcome"]) == (2, "inconclusive"), report["reason"]
    assert "did not run to completion on eu-west-2" in report["reason"]


def test_errors_abort_it(demo):
    report = run(demo, fault={"kind": "brownout", "errors": 100})
    assert report["outcome"] == "aborted" and "of the synthetic requests failed" in report["reason"]
    assert report["timeline"][-1]["stamp"] == "steady" and not any(faults(demo))


def test_ctrl_c_restores(demo):
    drill = begin(demo)
    drill.send_signal(signal.SIGINT)
    assert_aborted(demo, drill, "SIGINT")


def test_one_at_a_time_and_the_lever_at_another_gtm(demo):
    drill = begin(demo)
    assert "trial (owner: ana) is running" in demo.run("meridianctl drill run drill.yaml", 2)
    until(lambda: "RUNNING" in demo.run("meridianctl drill list --at gtm-2"), "gtm-2 knows of it")
    demo.run(f"meridianctl drill abort --reason 'not now' --admin unix:{demo.socket('gtm-2')}")
    assert_aborted(demo, drill, "not now")


def test_an_incident_ends_it_and_lets_none_begin(demo):
    drill = begin(demo)
    demo.run("meridianctl drill incident open --reason INC-212")
    assert_aborted(demo, drill, "incident")
    assert "FAIL  an incident is open: INC-212" in demo.run("meridianctl drill run drill.yaml", 2)
    demo.run("meridianctl drill incident close")


def test_fault_and_clients_end_without_the_operator(demo):
    drill = begin(demo)
    assert get(demo, "gtm-2", "/drill/clients")["room"] < 50
    drill.kill()
    drill.communicate()
    until(lambda: not any(faults(demo)) and get(demo, "gtm-2", "/drill/clients")["room"] == 50, "all ends", pause_s=0.5)


def test_an_observer_that_may_no_longer_leaves_it_blind(demo):
    drill = begin(demo, abort={"p99_floor": "20s"}, clients={**CLIENTS, "timeout": "4s"}, objectives={"recovered_within": "1s"})
    demo.run(f"sed -i '/^drills:/d' state/demo/gtm-2/gtm.yaml && kill -HUP {demo.pid('gtm-2')}")
    assert_aborted(demo, drill, "no data received from dublin")
    until(lambda: "FAIL  gtm-2: this member does not allow drills" in demo.run("meridianctl drill plan drill.yaml", 2),
          "gtm-2 has reloaded", 60, pause_s=0.5)


def test_limits_hold_for_what_has_changed_during_the_baseline(shared):
    """The last, since the edge stays drained."""
    file = write(shared, baseline="10s", duration="1s", abort={}, clients={**CLIENTS, "timeout": "4s"}, observers=[DUBLIN])
    until(lambda: shared.run(f"meridianctl drill plan {file}"), "a drill may begin", 60, pause_s=0.5)
    drill = shared.popen(["meridianctl", "drill", "run", file, "--json"], stdout=subprocess.PIPE)
    until(lambda: get(shared, "gtm-1", "/drill")["drill"], "it has begun", 60, pause_s=0.2)
    ask_at(shared.socket("us-east-1"), "POST", "/drain", on=1)
    report = json.loads(drill.communicate(timeout=120)[0])
    assert (report["outcome"], report["timeline"]) == ("inconclusive", []) and "pre-check failed after" in report["reason"]
    assert drill.returncode == 2
