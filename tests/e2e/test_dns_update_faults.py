# SPDX-License-Identifier: Apache-2.0
"""Dynamic updates on two GTMs, while the link from one to the other is slow or cut."""
import contextlib
import socket
import socketserver
import subprocess
import threading

import dns.opcode
import dns.query
import dns.rcode
import pytest

from program import BIN
from signed_site import ZONE
from update_site import UpdateSite, error_text, full, rcode
from wait import until


def read_frame(stream) -> bytes:
    length = stream.read(2)
    return length + stream.read(int.from_bytes(length, "big"))


class Link(socketserver.ThreadingTCPServer):
    """Carries one GTM's requests to another, and holds back the responses to chosen opcodes."""
    daemon_threads = True

    def __init__(self, source, target):
        super().__init__(("127.0.0.1", 0), None)
        self.target, self.is_cut = target, False
        self.held_opcodes, self.n_held, self.released = set(), 0, threading.Event()
        for peer in source.zone["update"]["gtms"]:
            if peer["name"] == target.name:
                peer["address"] = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def finish_request(self, request, _):
        with contextlib.suppress(OSError, IndexError), socket.create_connection(("127.0.0.1", self.target.port)) as server:
            query = read_frame(request.makefile("rb"))
            if self.is_cut:
                return
            server.sendall(query)
            response = read_frame(server.makefile("rb"))
            if query[4] >> 3 & 15 in self.held_opcodes:
                self.n_held += 1
                self.released.wait()
            request.sendall(response)

    def __exit__(self, *_):
        self.released.set()
        self.shutdown()
        self.server_close()


@pytest.fixture
def site(tmp_path):
    with UpdateSite(tmp_path, 2) as site:
        yield site


def start_ctl(gtm, *words):
    return subprocess.Popen([BIN / "meridianctl", "--admin", gtm.admin, *words], text=True, stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def admin_request(gtm, line):
    connection = socket.socket(socket.AF_UNIX)
    connection.settimeout(20)
    connection.connect(gtm.admin.removeprefix("unix:"))
    connection.sendall(f"{line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n".encode())
    return connection


def test_a_promotion_does_not_rely_on_an_earlier_poll(site):
    old, new = site.gtms
    with Link(new, old) as link, Link(old, new) as pushes:
        site.start()
        new.add("first", "A", "192.0.2.1")
        link.held_opcodes = {dns.opcode.QUERY}
        pushes.is_cut = True
        new.reload()
        until(lambda: link.n_held, "a poll is in flight")
        old.add("third", "A", "192.0.2.3")
        with admin_request(new, f"POST /zones/promote?zone={ZONE}") as promotion:
            new.replication()  # the promotion has been read by now
            link.released.set()
            assert b" 200 " in promotion.recv(100)
        assert new.records("third")


def test_a_replaced_primary_stops_even_if_it_cannot_fetch(site):
    old, new = site.gtms
    with Link(old, new) as link:
        site.start()
        new.add("before", "A", "192.0.2.1")
        link.is_cut = True
        new.ctl("zone", "promote", ZONE)
        new.add("after", "A", "192.0.2.2")
        until(lambda: "accepts no dynamic updates" in old.ctl("status"), "the old primary knows", 10)
        assert "if they are lost, run `meridianctl zone promote" in old.ctl("status")
        response = old.try_add("fork", "A", "192.0.2.3")
        assert rcode(response) == "SERVFAIL" and "from the primary gtm-2" in error_text(response)
        link.is_cut = False
        until(lambda: rcode(old.try_add("healed", "A", "192.0.2.4")) == "NOERROR", "it follows")
        assert new.records("healed") and not old.says("update.diverged")


def test_a_replaced_primary_can_be_promoted_again(site):
    old, new = site.gtms
    with Link(old, new) as link:
        site.start()
        new.add("before", "A", "192.0.2.1")
        link.is_cut = True
        new.ctl("zone", "promote", ZONE)
        until(lambda: "accepts no dynamic updates" in old.ctl("status"), "the old primary knows", 10)
        old.ctl("zone", "promote", ZONE)
        old.add("after", "A", "192.0.2.2")
        until(lambda: new.records("after") and new.replication()["role"] == "follower", "the other one follows")


def test_a_follower_stops_while_a_change_waits_for_replication(site):
    primary, follower = site.gtms
    with Link(follower, primary) as link:
        site.start()
        follower.add("first", "A", "192.0.2.1")
        link.held_opcodes = {dns.opcode.QUERY}
        with start_ctl(follower, "record", "add", full("second"), "A", "192.0.2.2"):
            until(lambda: primary.records("second") and link.n_held, "the primary has it")
            assert follower.stop() == 0


def test_updates_do_not_queue_up_behind_a_silent_primary(site):
    primary, follower = site.gtms
    with Link(follower, primary) as link, socket.socket(type=socket.SOCK_DGRAM) as client:
        site.start()
        link.held_opcodes = {dns.opcode.UPDATE}
        for i in range(4):
            message = site.message()
            message.add(full(f"n{i}"), 60, "A", "192.0.2.1")
            dns.query.send_udp(client, message, ("127.0.0.1", follower.port))
        client.settimeout(20)
        assert [client.recv(2048)[3] & 15 for _ in range(4)] == [dns.rcode.SERVFAIL] * 4
        assert link.n_held == 1
