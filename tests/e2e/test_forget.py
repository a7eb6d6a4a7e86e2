# SPDX-License-Identifier: Apache-2.0
"""`meridianctl forget`, and the expiry of members whose certificate has a forget_after_s. The tests share one cluster
with a large and a small region, and run in order: each removes members."""
import json
import shutil
import signal

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from clients import curl
from cluster import CLIENTS, WWW, Cluster
from member_peer import Peer, field, fields
from origin import plain
from wait import until

LARGE, SMALL, LONE = "eu-west", "us-east", "ap-southeast"
FORGET_AFTER_S = 3
FORGOTTEN_FACT = 67


class Site(Cluster):
    def __init__(self, folder):
        super().__init__(folder)
        self.version = 1
        for region, size in {LARGE: 8, SMALL: 3, LONE: 1}.items():
            self.add_region(region, size)
        self.add_gtm("gtm-1")
        for origin in self.origins.values():
            origin.answers["/page"] = lambda seen, peer: peer.sock.sendall(
                plain(str(self.version), Cache_Control="max-age=100000"))
        for edge in self.edges.values():
            edge.config["workers"] = 1
            edge.config["pools"][0]["health_check"].update(interval="1s", timeout="5s")
            edge.config["stores"] = [{"name": "main", "memory": "16MiB"}]
            edge.config["services"][0]["routes"][0]["cache"] = {"store": "main"}
            edge.write_config()

    def members(self, at: str = "gtm-1") -> list[dict]:
        return self.status(at)["view"]["members"]

    def states(self, name: str, at: str = "gtm-1") -> list[str]:
        return sorted(member["state"] for member in self.members(at) if member["name"] == name)

    def wait_for(self, name: str, states: list[str], *observers: str) -> None:
        for at in observers or ["gtm-1"]:
            until(lambda: self.states(name, at) == states, f"{at} lists {name} as {states}", 90, 0.2)

    def wait_until_forgotten(self, name: str) -> None:
        self.wait_for(name, [], *(program.name for program in self.programs if program.alive()))

    def posted(self, post: str) -> list[str]:
        return [member["name"] for member in self.members() if (member.get("post"), member["state"]) == (post, "alive")]

    def kill(self, name: str, *observers: str) -> None:
        self.edges[name].kill()
        self.wait_for(name, ["dead"], *observers)

    def restart(self, name: str) -> None:
        program = {**self.edges, **self.gtms}[name]
        if program.alive():
            assert program.stop() == 0
        program.start()
        until(lambda: sum(member["state"] == "alive" and not member.get("remembered")
                          for member in self.members(name)) >= 5, f"{name} has joined", 90, 0.2)

    def restart_expiring(self, name: str, after_s: int = FORGET_AFTER_S, new_key: bool = False) -> None:
        """With the kind of certificate that a join token yields."""
        edge, identity = self.edges[name], self.folder / name / "identity"
        edge.kill()
        if new_key:
            shutil.rmtree(identity)
            self.admit(name, edge.config["node"]["region"], "edge")
        ca = Ed25519PrivateKey.from_private_bytes(bytes.fromhex((self.keys / "cluster.key").read_text().strip()))
        body = fields((identity / "member.crt").read_bytes())[1] + field(8, after_s)
        (identity / "member.crt").write_bytes(field(1, body) + field(2, ca.sign(b"meridian certificate 1" + body)))
        self.restart(name)
        self.wait_for(name, ["alive"])

    def purge_is_confirmed(self, at: str) -> None:
        until(lambda: self.ctl(at, "purge", "--all", "--wait"), f"all edges confirm a purge at {at}", 90)

    def page(self, edge: str) -> int:
        return int(curl(f"http://{self.http(edge)}/page", "-H", f"Host: {WWW}").body)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("forget"))
    try:
        site.start()
        until(lambda: site.sees_all("gtm-1"), "the GTM sees all members", 120, 0.2)
        site.local_edges(LARGE)
        yield site
    finally:
        site.stop()


def test_live_and_unknown_members_are_refused(site):
    assert "us-east-1 is alive, and only a dead or departed member" in site.ctl("gtm-1", "forget", "us-east-1", status=1)
    assert "did you mean 'gtm-1'?" in site.ctl("gtm-1", "forget", "gmt-1", status=1)
    assert "run the command on a GTM" in site.ctl(site.local_edges(LARGE)[0], "forget", "us-east-1", status=1)
    for words in (["a b"], ["a" * 64], ["a"] * 101):
        assert "1 to 100 member names or IDs" in site.ctl("gtm-1", "forget", *words, status=1)
    assert "usage" in site.ctl("gtm-1", "forget", status=64)
    assert curl(f"http://{site.admin('gtm-1')}/forget?members=a", "-X", "POST").status == 403


def test_a_killed_edge_is_forgotten_everywhere_and_across_restarts(site):
    site.kill("us-east-3", "gtm-1", "us-east-1")
    until(lambda: "Region us-east is degraded" in site.ctl("gtm-1", "status"), "the region is degraded")
    assert "meridianctl forget us-east-3" in site.ctl("us-east-1", "purge", "--all", "--wait", status=1)
    assert "is alive" in site.ctl("gtm-1", "forget", "us-east-3", "us-east-1", status=1)
    assert site.states("us-east-3") == ["dead"], "a refused command changes nothing"

    assert site.edges["us-east-2"].stop() == 0
    assert site.ctl("gtm-1", "forget", "us-east-3").startswith("forgot us-east-3 in us-east (dead, ID ")
    site.wait_until_forgotten("us-east-3")
    site.restart("gtm-1")
    site.restart("us-east-2")
    site.wait_until_forgotten("us-east-3")
    until(lambda: "OK: no problems" in site.ctl("gtm-1", "status"), "no region is degraded", 90, 0.2)
    assert site.metric("gtm-1", 'meridian_cluster_members{state="dead"}') == 0
    site.purge_is_confirmed("us-east-1")
    site.purge_is_confirmed(site.local_edges(LARGE)[0])
    assert "forgot us-east-3" in site.ctl("gtm-1", "forget", "us-east-3"), "the command can be repeated"


def test_a_forgotten_member_rejoins_and_its_next_death_shows(site):
    site.restart("us-east-3")
    site.wait_for("us-east-3", ["alive"], "gtm-1", "us-east-1")
    site.kill("us-east-3", "gtm-1", "us-east-1")


def test_of_members_that_share_a_name_the_dead_are_forgotten(site):
    (old,) = [member["id"] for member in site.members() if member["name"] == "us-east-3"]
    shutil.rmtree(site.folder / "us-east-3" / "identity")
    site.admit("us-east-3", SMALL, "edge")
    site.restart("us-east-3")
    site.wait_for("us-east-3", ["alive", "dead"], "us-east-1")
    assert json.loads(site.ctl("us-east-1", "forget", "us-east-3", "--json")) == {
        "forgotten": [{"id": old, "name": "us-east-3", "region": SMALL, "state": "dead"}]}
    site.wait_for("us-east-3", ["alive"], "gtm-1", "us-east-1")


def test_an_edge_that_was_cut_off_gets_the_purges_of_a_forgotten_edge(site):
    assert site.page("us-east-2") == 1
    site.edges["us-east-2"].signal(signal.SIGSTOP)
    try:
        site.wait_for("us-east-2", ["dead"], "gtm-1", "us-east-3")
        site.ctl("gtm-1", "forget", "us-east-2")
        site.version = 2
        site.purge_is_confirmed("us-east-3")
        site.kill("us-east-3")
        site.ctl("gtm-1", "forget", "us-east-3")
    finally:
        site.edges["us-east-2"].signal(signal.SIGCONT)
    site.wait_for("us-east-2", ["alive"])
    until(lambda: site.page("us-east-2") == 2, "the purge has arrived", 90, 0.2)


def test_a_large_region_forgets_from_inside_and_from_outside(site):
    first, second, third = site.local_edges(LARGE)
    site.kill(first, "gtm-1", third)
    (first_id,) = [member["id"] for member in site.members() if member["name"] == first]
    assert f"forgot {first}" in site.ctl("gtm-1", "forget", first_id)
    site.wait_until_forgotten(first)

    reporter = site.posted("speaker")[0]
    site.kill(reporter, "gtm-1", third)
    site.ctl(third, "forget", reporter)
    site.wait_until_forgotten(reporter)
    site.wait_until_forgotten(first)
    site.purge_is_confirmed("us-east-1")
    site.purge_is_confirmed(second)


def test_members_stay_forgotten_when_the_member_that_took_the_command_is_evicted(site):
    (local,) = site.local_edges(LARGE)
    site.add_gtm("gtm-2").start()
    for name in ("us-east-2", local):
        site.wait_for(name, ["alive"], "gtm-2")
        site.kill(name, "gtm-1", "gtm-2")
        site.ctl("gtm-2", "forget", name)
        site.wait_until_forgotten(name)
    site.ctl("gtm-1", "cluster", "evict", str(site.keys), "gtm-2")
    site.gtms["gtm-2"].kill()
    site.restart("gtm-1")
    site.purge_is_confirmed("us-east-1")
    for name in ("us-east-2", local):
        site.wait_until_forgotten(name)
        site.restart(name)
        site.wait_for(name, ["alive"])


def test_members_expire_unless_their_whole_region_is_gone(site):
    (local,) = site.local_edges(LARGE)
    for name in ("ap-southeast-1", "us-east-2", local):
        site.restart_expiring(name)
    site.kill("ap-southeast-1")
    site.edges["us-east-2"].kill()
    site.edges[local].kill()
    site.wait_until_forgotten("us-east-2")
    site.wait_until_forgotten(local)
    assert site.states("ap-southeast-1") == site.states("ap-southeast-1", "us-east-1") == ["dead"]


def test_replaced_and_departed_members_do_not_wait_for_their_expiry(site):
    site.restart_expiring("ap-southeast-1", 3600)
    site.restart_expiring("ap-southeast-1", 3600, new_key=True)
    site.purge_is_confirmed("us-east-1")
    assert site.edges["ap-southeast-1"].stop() == 0
    site.wait_until_forgotten("ap-southeast-1")


def test_a_restarted_gtm_omits_a_region_that_left_while_it_was_down(site):
    site.restart_expiring("ap-southeast-1", 3600)
    until(lambda: site.region_for(CLIENTS[LONE]) == LONE, "the region is in DNS", 90)
    assert site.gtms["gtm-1"].stop() == 0
    assert site.edges["ap-southeast-1"].stop() == 0
    site.wait_until_forgotten("ap-southeast-1")
    site.gtms["gtm-1"].start()
    site.wait_for("ap-southeast-1", [])
    until(lambda: site.region_for(CLIENTS[LONE]) != LONE, "DNS does not wait 15 s for a partition to heal", 8)


def test_a_stopped_gtm_does_not_hide_an_edge_that_returned_and_died_with_its_region(site):
    for edge in site.edges_of(LARGE):
        if not edge.alive():
            site.restart(edge.name)
    site.add_gtm("gtm-3").start()
    name = site.local_edges(LARGE)[0]
    site.wait_for(name, ["alive"], "gtm-1", "gtm-3")
    site.kill(name, "gtm-1", "gtm-3")
    site.ctl("gtm-3", "forget", name)
    site.wait_until_forgotten(name)
    site.gtms["gtm-3"].kill()
    site.restart(name)
    site.wait_for(name, ["alive"])
    gateways = {*site.posted("speaker"), *site.posted("representative")}
    assert name not in gateways
    for edge in site.edges_of(LARGE):
        edge.kill()
    site.wait_for(name, ["dead"])


def test_a_record_cannot_remove_a_live_member(site):
    """The record also names a dead member, whose removal shows that it has been read."""
    site.kill("us-east-1")
    ids = [bytes.fromhex(member["id"]) for member in site.members()]
    live = {member["name"] for member in site.members() if member["state"] == "alive"}
    peer = Peer(site.admit("peer", SMALL, "edge"), site.keys / "cluster.keys")
    try:
        assert peer.dial((site.address["gtm-1"], site.ports.gossip)) > 0
        record = b"\1" + b"".join(member + b"\xff" * 12 for member in ids)
        peer.say(peer.gossip([peer.alive(1, (f"127.{site.octet}.2.99", site.ports.gossip))],
                             [peer.fact(FORGOTTEN_FACT, record)]))
        site.wait_for("us-east-1", [])
        assert live <= {member["name"] for member in site.members()}
    finally:
        peer.close()
