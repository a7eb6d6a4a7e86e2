# SPDX-License-Identifier: Apache-2.0
"""One admin port reaches the whole cluster, and no member has more rights by that than its role has."""
import json
import signal
import subprocess

import pytest

from clients import curl
from cluster import CLIENTS, WWW, Cluster
from program import BIN
from wait import until

EU = CLIENTS["eu-west"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("calls"))
    cluster.add_region("eu-west", 2, origins=2)
    cluster.add_region("us-east", 1)
    cluster.add_gtm("gtm-1")
    for program in cluster.programs:
        program.config["admin"]["audit_log"] = "audit.log"
        program.write_config()
    try:
        yield cluster.start().settle()
        assert [program.stop() for program in cluster.programs] == [0] * 4
    finally:
        cluster.stop()


def draining(cluster) -> list[str]:
    return [member["name"] for member in cluster.status("gtm-1")["view"]["members"] if member.get("draining")]


def test_any_member_tells_of_any_other(cluster):
    assert "eu-west" in cluster.ctl("us-east-1", "explain", WWW, "--client", EU)
    pools = json.loads(cluster.ctl("gtm-1", "pool", "list", "--at", "us-east-1", "--json"))
    assert pools[0]["origins"][0]["server"] == cluster.origins["us-east-origin-1"].address
    assert "nobody is not a known member" in cluster.ctl("gtm-1", "pool", "list", "--at", "nobody", status=69)


@pytest.mark.parametrize("member, words", [
    ("gtm-1", ["purge", "--all"]),
    ("gtm-1", ["pool", "add", "app", "192.0.2.1:80", "--at", "us-east-1"]),
    ("gtm-1", ["keyring", "install", "--at", "us-east-1"]),
    ("us-east-1", ["drain", "region", "eu-west"]),
    ("us-east-1", ["drain", "edge", "eu-west-1"]),
    ("us-east-1", ["audit", "--at", "gtm-1"]),
])
def test_roles_hold(cluster, member, words):
    cluster.ctl(member, *words, status=77)


def test_a_reader_does_not_borrow_the_rights_of_a_gtm(cluster):
    assert curl(f"http://{cluster.admin('gtm-1')}/drain?on=1&at=us-east-1", "-X", "POST").status == 403
    assert curl(f"http://{cluster.admin('gtm-1')}/audit?at=us-east-1").status == 403


@pytest.mark.parametrize("what", [["region", "eu-west"], ["service", "web", "--region", "eu-west"]])
def test_a_drain_moves_clients_until_it_is_taken_back(cluster, what):
    cluster.ctl("gtm-1", "drain", *what, "--ramp", "0s", "--reason", "new routers")
    until(lambda: cluster.region_for(EU) == "us-east", "they have moved")
    assert "new routers" in cluster.ctl("us-east-1", "override")
    cluster.ctl("gtm-1", "undrain", *what, "--ramp", "0s")
    until(lambda: cluster.region_for(EU) == "eu-west", "they are back")


def test_an_edges_drain_is_audited_outlasts_a_restart_and_ends_in_time(cluster):
    cluster.ctl("gtm-1", "drain", "edge", "eu-west-2", "--reason", "a new kernel")
    change = json.loads(cluster.ctl("gtm-1", "audit", "--at", "eu-west-2", "--json"))["changes"][-1]
    assert change["who"].startswith("uid ") and change["who"].endswith(" through gtm-1")
    assert "at=eu-west-2" in cluster.ctl("gtm-1", "audit")
    assert "uid" not in curl(f"http://{cluster.admin('gtm-1')}/drain?at=eu-west-2").body, "who it was is not for readers"
    assert cluster.edges["eu-west-2"].stop() == 0
    undrain = [BIN / "meridianctl", "undrain", "origin", "app", cluster.origins["eu-west-origin-1"].address, "--region", "eu-west",
               "--admin", f"unix:{cluster.folder / 'gtm-1/admin.sock'}"]
    until(lambda: b"skipped eu-west-2, which has left" in subprocess.run(undrain, capture_output=True).stderr, "who has not heard is named")
    cluster.edges["eu-west-2"].start()
    cluster.settle()
    until(lambda: draining(cluster) == ["eu-west-2"], "it drains still")
    assert "a new kernel" in cluster.ctl("gtm-1", "drain", "list", "--region", "eu-west")
    cluster.ctl("gtm-1", "drain", "edge", "eu-west-2", "--for", "1s")
    until(lambda: not draining(cluster), "its time is over")


def test_an_origin_is_drained_at_all_edges_of_its_region(cluster):
    origin = ["origin", "app", cluster.origins["eu-west-origin-1"].address, "--region", "eu-west"]

    def n_drained():
        return sum("draining" in cluster.ctl(edge, "pool", "list") for edge in cluster.edges)

    cluster.ctl("gtm-1", "drain", *origin)
    until(lambda: n_drained() == 2, "both know")
    cluster.ctl("gtm-1", "drain", *origin, "--for", "1s")
    until(lambda: n_drained() == 0, "its time is over")
    assert "no such server" in cluster.ctl("us-east-1", "drain", "origin", "none", "a:1", status=1)


def test_a_drain_that_would_not_outlast_a_restart_says_so(cluster):
    edge = cluster.edges["us-east-1"]
    in_the_way = edge.folder / edge.config["cluster"]["identity"] / "drains.json"
    in_the_way.mkdir()
    assert "a restart will undo it" in cluster.ctl("us-east-1", "drain", "edge")
    in_the_way.rmdir()
    assert "a restart will undo it" not in cluster.ctl("us-east-1", "undrain", "edge")


def test_a_gtm_says_that_it_is_no_edge(cluster):
    assert "this is a GTM" in cluster.ctl("gtm-1", "drain", "list", status=1)
    assert "this is a GTM" in cluster.ctl("gtm-1", "pool", "list", status=1)


def test_who_does_not_answer_is_named(cluster):
    cluster.edges["us-east-1"].signal(signal.SIGSTOP)
    try:
        assert "us-east-1 did not answer" in cluster.ctl("gtm-1", "pool", "list", "--at", "us-east-1", status=69)
    finally:
        cluster.edges["us-east-1"].signal(signal.SIGCONT)
