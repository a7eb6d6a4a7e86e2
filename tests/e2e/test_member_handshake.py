# SPDX-License-Identifier: Apache-2.0
"""The transcript signature and the refusal of other releases, checked with the independent implementation of the member
protocol."""
import contextlib
import socket

import pytest

from member_peer import WELCOME, Peer, field
from wait import until

NODE_FACT, VERSION_FIELD, VERSION_HINT = 1, 5, -4
UPGRADE_PATH = "upgrade through 0.4.0"


@pytest.fixture
def cluster(empty_cluster):
    empty_cluster.add_region("eu-west", 1)
    empty_cluster.add_gtm("gtm-1")
    empty_cluster.gossip = empty_cluster.address["gtm-1"], empty_cluster.ports.gossip
    return empty_cluster.start().settle()


@pytest.fixture
def peer(cluster):
    with contextlib.closing(Peer(cluster.admit("peer", "eu-west", "edge"), cluster.keys / "cluster.keys")) as peer:
        yield peer


def member(cluster, name: str) -> dict:
    return next((seen for seen in cluster.status("gtm-1")["view"]["members"] if seen["name"] == name), {})


def test_a_session_needs_the_transcript_signature(cluster, peer):
    assert peer.dial(cluster.gossip) == WELCOME
    peer.ping(bytes.fromhex(member(cluster, "gtm-1")["id"]))

    invalid = [b"", peer.gossip(), b"\0sig", peer.confirmation()]  # the last is for the previous session
    for first in invalid:
        assert peer.dial(cluster.gossip, confirms=False) == WELCOME
        peer.say(first)
        until(peer.is_ended, "the GTM closes the connection")
    until(lambda: cluster.metric("gtm-1", 'meridian_cluster_rejected_total{reason="forged"}') == len(invalid),
          "each refusal is counted")


def test_a_handshake_with_a_distant_release_is_refused_with_the_upgrade_path(cluster, peer):
    for versions in (1, 1), (5, 6):  # the previous release and the next one
        assert peer.dial(cluster.gossip, versions) == WELCOME
    assert UPGRADE_PATH not in cluster.ctl("gtm-1", "status")

    assert peer.dial(cluster.gossip, (6, 7)) == VERSION_HINT
    peer.signs_transcript = False  # as releases up to 0.2.0
    assert peer.dial(cluster.gossip) == VERSION_HINT
    until(lambda: cluster.metric("gtm-1", 'meridian_cluster_rejected_total{reason="other_release"}') == 2, "both are counted")
    until(lambda: UPGRADE_PATH in cluster.ctl("gtm-1", "status"), "status has the upgrade path")
    assert any("cluster.incompatible" in line and UPGRADE_PATH in line for line in cluster.gtms["gtm-1"].log().splitlines())


def test_a_member_that_reports_an_old_version_is_refused_until_it_is_upgraded(cluster, peer):
    def report(version: bytes, incarnation: int) -> dict:
        """Refutes any suspicion, because this peer answers no probes."""
        peer.say(peer.gossip([peer.alive(incarnation, listener.getsockname())],
                             [peer.fact(NODE_FACT, field(VERSION_FIELD, version), incarnation)]))
        return member(cluster, "peer")

    incarnations = iter(range(1, 10000))
    with socket.create_server((f"127.{cluster.octet}.9.9", cluster.ports.gossip)) as listener:
        assert peer.dial(cluster.gossip) == WELCOME
        until(lambda: (seen := report(b"0.3.0+adb8ff08", next(incarnations))).get("too_old") and seen["state"] == "dead"
              and UPGRADE_PATH in cluster.ctl("gtm-1", "status"), "the GTM refuses it")
        assert any("cluster.member_too_old" in line and UPGRADE_PATH in line for line in cluster.gtms["gtm-1"].log().splitlines())
        until(lambda: report(b"0.4.0+3aba42a4", next(incarnations))["state"] == "alive", "the upgraded member is accepted")
        assert UPGRADE_PATH not in cluster.ctl("gtm-1", "status")
