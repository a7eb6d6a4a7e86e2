# SPDX-License-Identifier: Apache-2.0
"""The gossip port against those who are no members: recordings, forgeries, floods, and lines that say nothing."""
import ctypes
import os
import re
import select
import signal
import socket
import struct

import pytest

from cluster import Cluster
from program import now_s
from wait import until

HELLO, WELCOME, DATA, RESET, HINT = 1, 2, 3, 4, 5
SO_ATTACH_FILTER, SO_RCVBUFFORCE = 26, 33
HELLO_BYTES, HEADER_BYTES = 640, 28

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can listen to what others say")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("hostile"))
    cluster.add_region("eu-west", 2)
    cluster.add_gtm("gtm-1")
    with recording(cluster.ports.gossip) as cluster.recorded:
        try:
            yield cluster.start().settle()
        finally:
            cluster.stop()


class recording:
    """All datagrams to one port on the loopback, as somebody on the way would see them."""

    def __init__(self, port: int):
        self.packets: list[tuple[str, bytes]] = []
        self.socket = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, 0)
        self._listen_to(port)
        self.socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
        self.socket.bind(("lo", 0x0800))
        self.socket.setblocking(False)

    def _listen_to(self, port: int) -> None:
        """Others are busy on the loopback, too: the kernel keeps theirs from us (classic BPF)."""
        program = b"".join(struct.pack("HBBI", *step) for step in (
            (0x30, 0, 0, 9),                       # the protocol
            (0x15, 0, 4, socket.IPPROTO_UDP),
            (0xB1, 0, 0, 0),                       # past the IP header
            (0x48, 0, 0, 2),                       # the port that it goes to
            (0x15, 0, 1, port),
            (0x06, 0, 0, 65535),
            (0x06, 0, 0, 0)))
        steps = ctypes.create_string_buffer(program, len(program))
        self.socket.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER,
                               struct.pack("HP", len(program) // 8, ctypes.addressof(steps)))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def read(self) -> list[tuple[str, bytes]]:
        """(to whom, what), each once: the loopback shows a packet going out and coming in."""
        seen = dict.fromkeys(self.packets)
        while select.select([self.socket], [], [], 0)[0]:
            packet, address = self.socket.recvfrom(65536)
            if address[2] != socket.PACKET_OUTGOING:
                seen[socket.inet_ntoa(packet[16:20]), packet[(packet[0] & 15) * 4 + 8:]] = None
        self.packets = list(seen)
        return self.packets


class Stranger:
    """A socket that counts what it says and what it is told."""

    def __init__(self, cluster, member: str):
        self.cluster, self.member = cluster, member
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.connect((cluster.address[member], cluster.ports.gossip))
        self.sent = self.got = 0

    def say(self, packet: bytes) -> None:
        self.sent += self.socket.send(packet)
        self.listen(0)

    def listen(self, wait_s: float) -> None:
        while select.select([self.socket], [], [], wait_s)[0]:
            self.got += len(self.socket.recv(65536))

    def rejected(self, reason: str) -> float:
        return self.cluster.metric(self.member, f'meridian_cluster_rejected_total{{reason="{reason}"}}')


def header(cluster, kind: int, version: int = 1, key: int = 1, tag: bytes | None = None) -> bytes:
    """As a member's, but for what is said otherwise."""
    model = next(packet for _, packet in cluster.recorded.read() if packet[0] & 15 == DATA)
    return bytes([version << 4 | kind, key]) + (tag or model[2:6]) + model[6:14] + os.urandom(8) + bytes(6)


def untouched(cluster) -> None:
    """No member has noticed anything."""
    for member in cluster.programs:
        assert cluster.sees_all(member.name)
        assert not re.search(r"cluster\.member .*to=(dead|suspect)", member.log())


def test_recordings_move_nobody_whether_it_has_restarted_or_not(cluster):
    for member in ("eu-west-1", "eu-west-2"):
        until(lambda: len([1 for to, _ in cluster.recorded.read() if to == cluster.address[member]]) > 20, "gossip")
    target = "eu-west-1"
    # A greeting is good for whoever opens it, so all of them are tried.
    packets = [packet for to, packet in cluster.recorded.read()
               if to == cluster.address[target] or packet[0] & 15 == HELLO]
    assert {packet[0] & 15 for packet in packets} >= {HELLO, DATA}
    stranger, before = Stranger(cluster, target), cluster.metric(target, "meridian_cluster_sessions_total")
    replayed = stranger.rejected("replayed") + stranger.rejected("no_session") + stranger.rejected("unasked")
    for packet in packets * 2:
        stranger.say(packet)
    stranger.listen(0.5)
    assert stranger.got <= stranger.sent
    until(lambda: stranger.rejected("replayed") + stranger.rejected("no_session") + stranger.rejected("unasked") -
          replayed >= len(packets), "they are counted")
    assert cluster.metric(target, "meridian_cluster_sessions_total") - before <= 2, "no session comes of it"
    untouched(cluster)
    edge = cluster.edges[target]
    assert edge.stop() == 0
    edge.start()
    for packet in packets * 2:
        stranger.say(packet)
    stranger.listen(0.5)
    assert stranger.got <= stranger.sent
    cluster.settle()
    untouched(cluster)


@pytest.mark.parametrize("reason, forge", {
    "other_version": lambda cluster: header(cluster, DATA, version=2) + os.urandom(100),
    "other_group": lambda cluster: header(cluster, HELLO, tag=b"oops") + os.urandom(HELLO_BYTES - HEADER_BYTES),
    "no_secret": lambda cluster: header(cluster, HELLO, key=77) + os.urandom(HELLO_BYTES - HEADER_BYTES),
    "no_session": lambda cluster: header(cluster, DATA) + os.urandom(100),
    "malformed": lambda cluster: header(cluster, 9) + os.urandom(100),
    "unasked": lambda cluster: header(cluster, HINT),
}.items())
def test_what_is_forged_is_counted_told_rarely_and_never_answered_with_more(cluster, reason, forge):
    stranger = Stranger(cluster, "gtm-1")
    log, before = cluster.gtms["gtm-1"].log(), stranger.rejected(reason)
    packets = [forge(cluster) for _ in range(5)]

    def send_more():  # in batches, because the kernel drops what a busy member does not read in time
        for packet in packets * 40:
            stranger.say(packet)
        return stranger.rejected(reason) - before >= 1000
    until(send_more, "it is counted")
    stranger.listen(0.3)
    assert stranger.got <= stranger.sent
    said = cluster.gtms["gtm-1"].log()[len(log):]
    assert 1 <= said.count(f"reason={reason}") <= 2, said
    untouched(cluster)


def test_changed_packets_open_nowhere(cluster):
    stranger = Stranger(cluster, "eu-west-2")
    before = stranger.rejected("broken")
    fresh = [packet for to, packet in cluster.recorded.read()[-200:]
             if to == cluster.address["eu-west-2"] and packet[0] & 15 == DATA]
    assert fresh
    for packet in fresh:
        changed = bytearray(packet)
        changed[22:28] = (int.from_bytes(packet[22:28], "big") + 5000).to_bytes(6, "big")  # not seen before
        stranger.say(bytes(changed))
    until(lambda: stranger.rejected("broken") > before, "they are counted")
    untouched(cluster)


def test_silent_lines_and_huge_lengths_keep_no_member_out(cluster):
    """As many lines as we are let have, all the time, while a member joins anew by this one."""
    target = cluster.address["gtm-1"], cluster.ports.gossip
    lines = []

    def crowd():
        while len(lines) < 300:
            line = socket.create_connection(target, timeout=5)
            line.setblocking(False)
            if len(lines) % 3:
                line.send(b"\xff\xff\xff\xff" if len(lines) % 3 == 1 else struct.pack("!I", HELLO_BYTES) + b"\x11")
            lines.append(line)
    crowd()
    edge = cluster.edges["eu-west-2"]
    assert edge.stop() == 0
    started = now_s()
    edge.start()
    for line in lines[:150]:
        line.close()
    del lines[:150]
    crowd()
    until(lambda: cluster.sees_all("eu-west-2"), "it joins")
    assert now_s() - started < 15
    for line in lines:
        line.close()
    cluster.settle()


def test_greetings_that_waited_for_seconds_get_no_answer(cluster):
    """Their senders have given up. Members short of processor time spent it on those."""
    edge, stranger = cluster.edges["eu-west-1"], Stranger(cluster, "eu-west-1")
    hellos = [packet for _, packet in cluster.recorded.read() if packet[0] & 15 == HELLO]
    before = stranger.rejected("busy")
    edge.signal(signal.SIGSTOP)
    try:
        os.waitpid(edge.pid, os.WUNTRACED)
        for hello in hellos:
            stranger.say(hello)
        stranger.listen(2)
    finally:
        edge.signal(signal.SIGCONT)
    until(lambda: stranger.rejected("busy") - before >= len(hellos), "they are counted")
    stranger.listen(0)
    assert hellos and stranger.got == 0
    cluster.settle()
