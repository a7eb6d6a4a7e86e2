# SPDX-License-Identifier: Apache-2.0
"""The cluster's secrets are replaced while it serves, and a stolen member is thrown out."""
import json
import shutil
import signal
import time

import pytest

from cluster import CLIENTS, Cluster
from program import Program, run_tool
from wait import until


@pytest.fixture
def cluster(empty_cluster):
    empty_cluster.add_region("eu-west", 2)
    empty_cluster.add_region("us-east", 1)
    empty_cluster.add_gtm("gtm-1")
    return empty_cluster.start().settle()


def ctl(cluster: Cluster, member: str, *words: object, status: int = 0) -> str:
    socket = cluster.folder / member / "admin.sock"
    return run_tool("meridianctl", *words, "--admin", f"unix:{socket}", status=status)


def keyring(cluster: Cluster, member: str) -> dict:
    return json.loads(ctl(cluster, member, "keyring", "list", "--json"))


def count_having(cluster: Cluster, member: str, secret: int) -> int:
    """How many live members have it, as one of them sees it."""
    return next((one["members"] for one in keyring(cluster, member)["secrets"] if one["id"] == secret), 0)


def all_have(cluster: Cluster, *secrets: int, in_use: int, members: list[Program] | None = None) -> None:
    """Every member says that all have these secrets, and which is in use."""
    for member in members or cluster.programs:
        def agreed():
            ring = keyring(cluster, member.name)
            return [secret["id"] for secret in ring["secrets"]] == list(secrets) and all(
                secret["members"] == ring["members"] and secret["in_use"] == (secret["id"] == in_use)
                for secret in ring["secrets"])
        until(agreed, f"{member.name} sees secrets {secrets}, {in_use} in use")


def deaths(cluster: Cluster, members: list[Program]) -> list[str]:
    return [f"{member.name}: {line}" for member in members for line in member.log().splitlines()
            if "cluster.member" in line and ("to=dead" in line or "to=suspect" in line)]


def test_secrets_are_replaced_and_nobody_is_cut_off(cluster):
    all_have(cluster, 1, in_use=1)
    assert "keyring use 2" in ctl(cluster, "eu-west-1", "keyring", "install")
    all_have(cluster, 1, 2, in_use=1)
    ctl(cluster, "gtm-1", "keyring", "use", "2")
    all_have(cluster, 1, 2, in_use=2)
    assert "in use" in ctl(cluster, "gtm-1", "keyring", "remove", "2", status=1)
    ctl(cluster, "us-east-1", "keyring", "remove", "1")
    all_have(cluster, 2, in_use=2)
    assert not deaths(cluster, cluster.programs)
    assert all(cluster.sees_all(member.name) for member in cluster.programs)
    # A restart with the file of the configuration, which is as old as the cluster.
    edge = cluster.edges["eu-west-2"]
    edge.kill()
    edge.start()
    cluster.settle()
    all_have(cluster, 2, in_use=2)
    assert not any(member.says("reason=no_secret") for member in cluster.programs)


@pytest.mark.parametrize("cluster", [{"suspicion_min": "60s"}], indirect=True, scope="function")
def test_a_secret_is_not_used_before_all_have_it(cluster):
    """A member that is stopped has not got it. It is not dead yet, and then it is: both are said."""
    frozen = cluster.edges["eu-west-2"]
    others = [member for member in cluster.programs if member is not frozen]
    frozen.signal(signal.SIGSTOP)
    ctl(cluster, "gtm-1", "keyring", "install")
    until(lambda: count_having(cluster, "gtm-1", 2) == len(others), "the others have it")
    assert "3 of 4 live members" in ctl(cluster, "gtm-1", "keyring", "use", "2", status=1)
    frozen.kill()
    until(lambda: keyring(cluster, "gtm-1")["members"] == len(others), "it is found dead")
    ctl(cluster, "gtm-1", "keyring", "use", "2")
    out = ctl(cluster, "gtm-1", "keyring", "remove", "1", status=1)
    assert "eu-west-2 (dead) would be cut off" in out
    frozen.start()
    all_have(cluster, 1, 2, in_use=2)
    ctl(cluster, "gtm-1", "keyring", "remove", "1")
    all_have(cluster, 2, in_use=2)


def test_who_was_away_too_long_is_given_a_keyring_and_needs_no_restart(cluster):
    away = cluster.edges["us-east-1"]
    others = [member for member in cluster.programs if member is not away]
    away.config["cluster"]["keyring"] = str(cluster.folder / "own.keys")
    shutil.copy(cluster.keys / "cluster.keys", cluster.folder / "own.keys")
    away.write_config()
    assert away.stop() == 0
    ctl(cluster, "gtm-1", "keyring", "install")
    until(lambda: count_having(cluster, "gtm-1", 2) == len(others), "the others have it")
    ctl(cluster, "gtm-1", "keyring", "use", "2")
    assert "us-east-1 (left) would be cut off" in ctl(cluster, "gtm-1", "keyring", "remove", "1", status=1)
    ctl(cluster, "gtm-1", "keyring", "remove", "1", "--force")
    all_have(cluster, 2, in_use=2, members=others)
    away.start()
    until(lambda: away.says("cluster.refused"), "it is told that its keyring is old")
    assert "cluster.keys from a working member's identity directory" in away.log()
    shutil.copy(cluster.folder / "gtm-1/identity/cluster.keys", cluster.folder / "own.keys")
    cluster.settle()
    all_have(cluster, 2, in_use=2)


def test_two_halves_that_changed_their_secrets_apart_find_each_other(empty_cluster):
    cluster = empty_cluster
    cluster.add_region("eu-west", 2)
    cluster.add_region("us-east", 2)
    cluster.add_gtm("gtm-1")
    far = cluster.edges_of("us-east")
    halves = [far, [member for member in cluster.programs if member not in far]]
    for edge in far:
        edge.config["cluster"]["join"] = [f"{cluster.address['us-east-1']}:{cluster.ports.gossip}"]
        edge.write_config()
    cluster.start()
    for half in halves:
        until(lambda: keyring(cluster, half[0].name)["members"] == len(half), "two halves")
        ctl(cluster, half[0].name, "keyring", "install")
        all_have(cluster, 1, 2, in_use=1, members=half)
        ctl(cluster, half[0].name, "keyring", "use", "2")
        all_have(cluster, 1, 2, in_use=2, members=half)
    marks = {keyring(cluster, half[0].name)["secrets"][1]["mark"] for half in halves}
    assert len(marks) == 2, "each half uses what the other has not"
    far[1].config["cluster"]["join"].append(f"{cluster.address['gtm-1']}:{cluster.ports.gossip}")
    far[1].write_config()
    far[1].kill()
    far[1].start()
    cluster.settle()
    all_have(cluster, 1, 2, in_use=2)
    assert {keyring(cluster, member.name)["secrets"][1]["mark"] for member in cluster.programs} < marks


def test_a_keyring_changed_by_hand_on_one_member_is_everybodys(cluster):
    path = cluster.keys / "cluster.keys"
    path.write_text(path.read_text().replace("use 1", f"secret 9 {'5a' * 32}\nuse 9"))
    all_have(cluster, 1, 9, in_use=9)
    path.write_text("use 1\n")
    until(lambda: cluster.gtms["gtm-1"].says("cluster.keyring_unusable"), "a broken file is named")
    n_reads = cluster.gtms["gtm-1"].log().count("cluster.keyring_unusable")
    path.chmod(0o400)
    until(lambda: cluster.gtms["gtm-1"].log().count("cluster.keyring_unusable") > n_reads, "it is read after chmod")
    all_have(cluster, 1, 9, in_use=9)


def test_an_evicted_member_is_heard_by_nobody(cluster):
    thief = cluster.edges["us-east-1"]
    others = [member for member in cluster.programs if member is not thief]
    until(lambda: thief.says("cluster.secrets version=1"), "it has the edges' keys of session tickets")
    out = ctl(cluster, "eu-west-1", "cluster", "evict", cluster.keys, "us-east-1")
    assert "keyring install" in out

    def gone(member):
        return "us-east-1" not in [seen["name"] for seen in cluster.status(member.name)["view"]["members"]]
    for member in others:
        until(lambda: gone(member), f"{member.name} has no such member")
    until(lambda: cluster.region_for(CLIENTS["us-east"]) == "eu-west", "its region has nobody left")
    until(lambda: thief.says("cluster.refused"), "it is told")
    for name in ("eu-west-1", "eu-west-2"):
        until(lambda: cluster.edges[name].says("cluster.secrets version=2"), "the keys of tickets that it had are gone")
    # Neither its restart nor theirs brings it back; nor does it learn the new secret.
    thief.kill()
    thief.start()
    for member in others:
        member.kill()
        member.start()
    ctl(cluster, "eu-west-1", "keyring", "install")
    all_have(cluster, 1, 2, in_use=1, members=others)
    until(lambda: cluster.metric("gtm-1", 'meridian_cluster_rejected_total{reason="evicted"}') > 0, "it is counted")
    assert all(gone(member) for member in others)
    assert "secret 2" not in (cluster.folder / "us-east-1/identity/cluster.keys").read_text()
    # The machine comes back with a key of its own.
    thief.kill()
    shutil.rmtree(cluster.folder / "us-east-1/identity")
    cluster.admit("us-east-1", "us-east", "edge")
    thief.start()
    cluster.settle()


def test_an_older_copy_of_the_authority_adds_to_the_list(cluster, tmp_path):
    copy = tmp_path / "copy"
    shutil.copytree(cluster.keys, copy)
    ctl(cluster, "gtm-1", "cluster", "evict", cluster.keys, "us-east-1")
    ctl(cluster, "gtm-1", "cluster", "evict", copy, "eu-west-1")
    until(lambda: {"us-east-1", "eu-west-1"}.isdisjoint(
        seen["name"] for seen in cluster.status("gtm-1")["view"]["members"]), "both are out")


def test_a_certificate_that_ends_soon_is_told(empty_cluster):
    cluster = empty_cluster
    cluster.add_region("eu-west", 2)
    run_tool("meridianctl", "cluster", "admit", cluster.keys, "--name", "eu-west-1", "--region", "eu-west", "--role",
             "edge", "--out", cluster.folder / "eu-west-1/identity", "--days", "7")
    cluster.start()
    until(lambda: cluster.edges["eu-west-1"].says("cluster.certificate_ends"), "the log says so")
    left_s = cluster.metric("eu-west-1", "meridian_cluster_certificate_expiry_timestamp_seconds") - time.time()
    assert 6 * 86400 < left_s <= 7 * 86400
    until(lambda: cluster.metric("eu-west-2", "meridian_cluster_certificate_expiry_timestamp_seconds") - time.time() > 365 * 86400, "a long one")
    assert not cluster.edges["eu-west-2"].says("cluster.certificate_ends")


def test_only_the_authority_evicts(cluster, tmp_path):
    run_tool("meridianctl", "cluster", "init", tmp_path / "forger")
    out = ctl(cluster, "gtm-1", "cluster", "evict", tmp_path / "forger", "us-east-1", status=1)
    assert "signed" in out
    assert "knows no member 'nobody'" in ctl(cluster, "gtm-1", "cluster", "evict", cluster.keys, "nobody", status=1)
    assert cluster.sees_all("gtm-1")
