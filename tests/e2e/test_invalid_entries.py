# SPDX-License-Identifier: Apache-2.0
"""A daemon starts with an invalid entry that a release started with, and reports the entry until it is fixed."""
import pytest

from clients import curl, dig
from managed_cluster import ManagedCluster
from program import run_tool
from released_inputs import (BRITISH, EU, IRISH, SERVICES, STATIC, UNREPORTABLE_SERVICES, ZONES, countries, edge_with,
                             gtm_with)
from wait import until

EX_CONFIG = 78


def status(daemon):
    return run_tool("meridianctl", "status", "--all", "--admin", "unix:" + daemon.config["admin"]["socket"])


def reload(daemon, exit_status=0):
    daemon.write_config()
    return run_tool(daemon.program, "--reload", daemon.path, status=exit_status)


def ask(gtm, zone, question):
    label, kind, *subnet = question.split()
    answer = dig(gtm.config["dns"]["listen"][0], f"{label}.{zone}.test", kind, "+time=15", subnet="".join(subnet))
    return " ".join(answer.addresses) or answer.status


@pytest.fixture(scope="module")
def gtm(tmp_path_factory):
    gtm = gtm_with(tmp_path_factory.mktemp("zones"), *ZONES).start()
    gtm.report = status(gtm)
    yield gtm
    gtm.shut_down()


@pytest.mark.parametrize("name", ZONES)
def test_only_the_invalid_entry_is_affected(gtm, name):
    assert {question: ask(gtm, name, question) for question in ZONES[name].answers} == ZONES[name].answers
    assert ZONES[name].entry in gtm.report


def test_each_entry_is_reported_once(gtm):
    count = sum(bool(zone.entry) for zone in ZONES.values())
    assert gtm.report.startswith(f"ATTENTION: {count} problems")
    assert "config.tolerated" in gtm.log()
    assert all(zone.entry in gtm.log() for zone in ZONES.values())


def test_guards_stay_closed(tmp_path):
    edge = edge_with(tmp_path, *SERVICES).start()
    for name, service in SERVICES.items():
        url = f"http://{edge.config['listeners'][0]['address']}/"
        assert curl(url, "-H", f"Host: {name}.test", "-u", "ana:secret").status == service.status, name
        assert service.logged in edge.log()
    reload(edge)
    report = status(edge)
    assert 'there is no map "x"' in report
    assert SERVICES["list"].logged in report and SERVICES["users"].logged in report

    (edge.folder / "typo").write_text("# one\rcomment\r127.0.0.0/8x\r")
    (edge.folder / "typo").rename(edge.folder / "list")
    assert "line 3 is not valid" in reload(edge, EX_CONFIG)
    assert curl(url, "-H", "Host: list.test").status == 403
    edge.shut_down()


def test_a_reload_may_keep_or_fix_an_entry_but_not_add_one(tmp_path):
    gtm = gtm_with(tmp_path, "uk").start()
    steer = gtm.config["dns"]["zones"][0]["steer"][0]
    assert "fix the invalid entries" in run_tool("meridian-gtm", "--check", gtm.path)
    assert "is GB" in run_tool("meridian-gtm", "--check", "--strict", gtm.path, status=EX_CONFIG)
    assert "has invalid entries" in run_tool("meridianctl", "config", "check", gtm.path)
    with open(gtm.folder / "uk", "a") as zone:
        zone.write(f"new A {STATIC}\n")
    reload(gtm)
    until(lambda: ask(gtm, "uk", "new A") == STATIC, "the edit is served")
    assert "is GB" in status(gtm)

    steer |= countries("EL", "UK", "IE")
    assert "Greece is GR" in reload(gtm, EX_CONFIG)
    steer |= countries("GB", "IE")
    reload(gtm)
    until(lambda: ask(gtm, "uk", f"www A {BRITISH}") == EU, "the corrected code matches")
    assert status(gtm).startswith("OK")
    run_tool("meridian-gtm", "--check", "--strict", gtm.path)
    gtm.shut_down()


def test_fixing_one_entry_does_not_admit_another(tmp_path):
    gtm = gtm_with(tmp_path, "data", "ldns").start()
    faulty = (gtm.folder / "data").read_text()
    (gtm.folder / "data").write_text("\n" * 10 + faulty)
    reload(gtm)
    (gtm.folder / "ldns").rename(gtm.folder / "data")
    (gtm.folder / "ldns").write_text(faulty)
    assert "ldns:4: CNAME" in reload(gtm, EX_CONFIG)
    gtm.shut_down()


def test_no_client_leaves_a_geofence(tmp_path):
    gtm = gtm_with(tmp_path, "uk")
    gtm.config["regions"].append({"name": "other", "static_addresses": ["127.0.9.3"]})
    steer = gtm.config["dns"]["zones"][0]["steer"][0]
    fence = {"countries": ["IE"], "regions": ["eu"], "strict": True}
    for fault in ({"countries": ["UK", "IE"]}, {"regions": ["other"]}):
        steer |= {"regions": ["us", "eu"], "overrides": [fence | fault]}
        gtm.write_config()
        run_tool("meridian-gtm", gtm.path, status=EX_CONFIG)
    steer["overrides"] = [{"clients": [IRISH], "regions": ["other"]}, {"countries": ["UK"], "regions": ["us"]}, fence]
    gtm.write_config()
    assert ask(gtm.start(), "uk", f"www A {IRISH}") == EU
    gtm.shut_down()


def test_a_cluster_names_the_entries_and_refuses_only_a_new_rollout(tmp_path):
    cluster = ManagedCluster(tmp_path)
    cluster.add_region("eu-west", 1)
    gtm, edge = cluster.add_gtm("gtm-1"), cluster.edges["eu-west-1"]
    edge.config |= {"services": UNREPORTABLE_SERVICES, "listeners": cluster.files["edge.yaml"]["listeners"],
                    "pools": cluster.files["regions/eu-west/edge.yaml"]["pools"]}
    edge.write_config()
    overrides = cluster.files["gtm.yaml"]["dns"]["zones"][0]["steer"][0]["overrides"]
    try:
        cluster.deploy()  # the local entries block neither the rollout nor the report of the service `web`
        until(lambda: cluster.ctl("gtm-1", "status").count("eu-west-1 runs with an invalid entry") == 2, "both are named")
        assert cluster.metric(edge.name, "meridian_config_invalid_entries") == 2
        del edge.config["services"]
        reload(edge)
        until(lambda: "invalid" not in cluster.ctl("gtm-1", "status"), "the report clears")

        overrides.append({"countries": ["UK"], "regions": ["eu-west"]})
        assert "is GB" in cluster.apply(status=EX_CONFIG)
        gtm.shut_down()
        cluster.await_members([edge.name])
        cluster.apply("--stage-wait", "0s", "--force", at=edge.name)  # no GTM checks it
        gtm.start()
        until(lambda: "is GB" in cluster.ctl(edge.name, "status"), "the GTM loads the stored revision", pause_s=0.3)
        cluster.await_members(cluster.managed)
        cluster.set_version("2")
        assert "is GB" in cluster.apply(status=EX_CONFIG)
        overrides.pop()
        cluster.apply("--stage-wait", "0s")
        assert cluster.status("gtm-1")["invalid_entries"] == []
        cluster.rollout("undo", "--wait")
        assert "is GB" in cluster.status("gtm-1")["invalid_entries"][0]
        gtm.shut_down()
        gtm.start()
        cluster.settle()
    finally:
        cluster.stop()
