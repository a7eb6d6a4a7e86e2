# SPDX-License-Identifier: Apache-2.0
"""A member whose machine was broken into: it has its key and its certificate, and says what it likes."""
import json
import re
import socket
import struct

import pytest

from cluster import Cluster
from member_peer import ANSWER, DEAD, GET, KEYRING, POST, PUT, ROSTER, SERVICES, WELCOME, Peer, field, letter, roster_row
from program import now_s, run_tool
from wait import until


@pytest.fixture
def cluster(empty_cluster):
    empty_cluster.add_region("eu-west", 2)
    empty_cluster.add_gtm("gtm-1")
    return empty_cluster.start().settle()


class Traitor(Peer):
    def __init__(self, cluster: Cluster, role: str):
        super().__init__(cluster.admit("traitor", "eu-west", role), cluster.keys / "cluster.keys")
        self.cluster = cluster
        # It answers nobody, but somebody is there: it is suspected late, not refused at once.
        self.listener = socket.create_server((f"127.{cluster.octet}.9.9", cluster.ports.gossip))

    def join(self) -> "Traitor":
        assert self.dial(self.target()) == WELCOME
        self.say(self.gossip([self.alive(1, self.listener.getsockname())]))
        until(lambda: self.seen("gtm-1"), "it is a member")
        return self

    def target(self, member: str = "gtm-1") -> tuple[str, int]:
        return self.cluster.address[member], self.cluster.ports.gossip

    def seen(self, by: str) -> dict | None:
        members = self.cluster.status(by)["view"]["members"]
        return next((member for member in members if member["id"] == self.id.hex()), None)


def member(cluster: Cluster, name: str) -> dict:
    return next(member for member in cluster.status("gtm-1")["view"]["members"] if member["name"] == name)


def service(health: int) -> bytes:
    return field(1, field(1, b"web") + field(2, health) + field(3, 100) + field(4, 1) + field(5, 1))


def revision_of(cluster: Cluster) -> int:
    out = run_tool("meridianctl", "keyring", "--json", "--admin", f"unix:{cluster.folder}/gtm-1/admin.sock")
    return json.loads(out)["revision"]


def counted(cluster: Cluster, name: str) -> float:
    return cluster.metric("gtm-1", f"meridian_cluster_{name}_total")


def test_a_member_speaks_for_itself_alone(cluster):
    """Another's address, health or death, in its own hand; and its own service, as a GTM."""
    traitor = Traitor(cluster, "gtm").join()
    victim = member(cluster, "eu-west-1")
    victim_id, incarnation = bytes.fromhex(victim["id"]), victim["incarnation"]
    witness_id = bytes.fromhex(member(cluster, "eu-west-2")["id"])
    claims, facts = counted(cluster, "claims_forged"), counted(cluster, "facts_forged")
    traitor.say(traitor.gossip([traitor.alive(incarnation + 1, traitor.listener.getsockname(), victim_id),
                                traitor.accusation(DEAD, victim_id, incarnation, witness_id)],
                               [traitor.fact(SERVICES, service(3), 1 << 40, incarnation, victim_id)]))
    until(lambda: counted(cluster, "claims_forged") >= claims + 2, "two forged claims")
    until(lambda: counted(cluster, "facts_forged") > facts, "a forged fact")
    traitor.say(traitor.gossip(facts=[traitor.fact(SERVICES, service(1))]))
    until(lambda: cluster.metric("gtm-1", 'meridian_cluster_rejected_total{reason="fact"}') > 0, "not a GTM's to say")
    assert member(cluster, "eu-west-1") | {"load_rps": 0, "open_connections": 0} == \
        victim | {"load_rps": 0, "open_connections": 0}
    assert not traitor.seen("gtm-1")["services"]


@pytest.mark.parametrize("role, is_done", [("edge", True), ("gtm", False)])
def test_only_edges_purge(cluster, role, is_done):
    traitor = Traitor(cluster, role).join()
    until(lambda: traitor.seen("eu-west-1"), "the edge knows it")
    assert traitor.dial(traitor.target("eu-west-1")) == WELCOME

    def counted_there(name: str) -> float:
        return cluster.metric("eu-west-1", f"meridian_cluster_{name}_total")
    done = counted_there("events")
    traitor.say(traitor.purge(1))
    if is_done:
        until(lambda: counted_there("events") > done, "an edge may purge")
        return
    traitor.ping(bytes.fromhex(member(cluster, "eu-west-1")["id"]))  # answered when all before it was read
    assert counted_there("events") == done


@pytest.mark.parametrize("role, calls", [
    ("edge", [("eu-west-1", POST, "/drill/fault?do=end"), ("eu-west-1", POST, "/drain?on=1"),
              ("gtm-1", POST, "/drill?do=open-incident"), ("gtm-1", PUT, "/drill/clients"), ("gtm-1", GET, "/audit")]),
    ("gtm", [("eu-west-1", POST, "/purge?all=1"), ("eu-west-1", GET, "/config"), ("gtm-1", POST, "/keyring")]),
], ids=["edge", "gtm"])
def test_a_call_has_the_rights_of_its_role_whatever_it_claims(cluster, role, calls):
    traitor = Traitor(cluster, role)
    for at, method, target in calls:
        assert traitor.dial(traitor.target(at)) == WELCOME
        assert traitor.call(method, target) == 403, target
    assert traitor.call(GET, "/status") == 200


def test_a_flood_of_letters_leaves_time_for_steering_and_for_other_members(cluster):
    """Each is nobody's answer, and takes milliseconds to inflate."""
    traitor, bomb = Traitor(cluster, "edge"), letter(ANSWER, body=bytes(4 << 20))
    assert traitor.dial(traitor.target()) == WELCOME

    def is_dropped() -> bool:
        for _ in range(500):
            traitor.say(bomb)
        return "cluster.calls_dropped member=traitor" in cluster.gtms["gtm-1"].log()
    until(is_dropped, "its letters are not read")
    cluster.ctl("gtm-1", "drain", "edge", "eu-west-1")


def test_a_name_in_a_roster_diverts_no_call_from_who_has_it_by_certificate(cluster):
    traitor, first_of_all = Traitor(cluster, "edge").join(), bytes(7) + b"\1"
    traitor.say(traitor.gossip(facts=[traitor.fact(ROSTER, roster_row(first_of_all, "eu-west-1"))]))
    until(lambda: member(cluster, "eu-west-1")["id"] == first_of_all.hex(), "the GTM has heard of the namesake")
    cluster.ctl("gtm-1", "drain", "edge", "eu-west-1")


def test_what_makes_no_sense_ends_at_the_door(cluster):
    run_tool("meridianctl", "cluster", "init", cluster.folder / "other")
    run_tool("meridianctl", "cluster", "admit", cluster.folder / "other", "--name", "x", "--region", "eu-west", "--role",
             "edge", "--out", cluster.folder / "x")
    stranger = Peer(cluster.folder / "x", cluster.keys / "cluster.keys")
    assert stranger.dial((cluster.address["gtm-1"], cluster.ports.gossip)) == -3, "a secret is no certificate"
    traitor = Traitor(cluster, "edge")
    assert traitor.dial(traitor.target(), versions=(9000, 9001)) == -4, "a version from the future is told so"
    traitor.join()
    rejected = 'meridian_cluster_rejected_total{reason="%s"}'
    for plain in (b"\xff" * 100, field(1, 99), field(1, 5) + field(7, b"\x08\x63"), bytes(200_000)):
        before = cluster.metric("gtm-1", rejected % "content")
        traitor.say(plain)
        until(lambda: cluster.metric("gtm-1", rejected % "content") > before, f"{plain[:8]!r} is refused")
    frame = traitor.frame(traitor.gossip())
    traitor.write(frame)
    traitor.write(frame)
    until(lambda: traitor.is_ended(), "a frame that is said twice ends the line")
    traitor.join()
    traitor.socket.sendall(struct.pack("!I", 1 << 20))
    until(lambda: traitor.is_ended(), "one that is too long, too")


def test_floods_of_a_member_kill_nobody(cluster):
    """Thousands of signatures to check in each message, for seconds."""
    traitor = Traitor(cluster, "edge").join()
    facts = [traitor.fact(100 + key, b"x", version) for version in range(1, 5) for key in range(50)]
    messages = [traitor.gossip(facts=[fact[:-1] + bytes([number]) for fact in facts] * 5) for number in range(20)]
    end = now_s() + 3
    sent = 0
    while now_s() < end:
        if traitor.is_ended():
            traitor.join()
        try:
            traitor.say(messages[sent % len(messages)])
            sent += 1
        except OSError:
            traitor.join()
    assert sent > 20
    for program in cluster.programs:
        assert not re.search(r"member=(eu-west|gtm)\S* .*to=dead", program.log()), program.name
    traitor.close()
    until(lambda: all(member(cluster, name)["state"] == "alive" for name in cluster.edges), "all live")


def test_it_may_offer_keyrings_until_it_is_evicted(cluster):
    """It knows the secrets, so it can replace them; but it cuts nobody off, and cannot stay."""
    traitor = Traitor(cluster, "edge").join()

    def ring(revision: int, secret: int) -> bytes:
        return field(1, revision) + field(2, secret) + field(3, bytes([secret]) + bytes([secret]) * 32)
    for revision in range(1, 60):
        traitor.say(traitor.gossip(facts=[traitor.fact(KEYRING, ring(revision, revision % 7 + 1), revision)]))
    traitor.say(traitor.gossip(facts=[traitor.fact(KEYRING, ring(1 << 60, 9), 99)]))  # to use the numbers up
    admin = f"unix:{cluster.folder}/gtm-1/admin.sock"

    def secrets(member: str) -> str:
        return run_tool("meridianctl", "keyring", "list", "--admin", f"unix:{cluster.folder}/{member}/admin.sock")
    run_tool("meridianctl", "cluster", "evict", cluster.keys, "traitor", "--admin", admin)
    until(lambda: traitor.is_ended(), "its line ends")
    until(lambda: traitor.dial(traitor.target("eu-west-1")) <= 0, "nobody lets it in again")
    until(lambda: not traitor.seen("eu-west-1"), "it is gone")
    run_tool("meridianctl", "keyring", "install", "--admin", admin)
    until(lambda: "3 of 3" in secrets("eu-west-2").splitlines()[-1], "the others have a new secret")
    assert revision_of(cluster) < 1000, "the numbers are not used up"
    assert all(cluster.sees_all(program.name) for program in cluster.programs)
    edge = cluster.edges["eu-west-1"]
    edge.kill()
    edge.start()
    cluster.settle()
