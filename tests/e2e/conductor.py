# SPDX-License-Identifier: Apache-2.0
"""Conducts a drill through the admin pages, as docs/internals/drills.md says."""
import contextlib
import http.client
import json
import os
import socket
import threading
import urllib.parse

from wait import until


def ask(cluster, member: str, method: str, path: str, status: int | None = 200, **query) -> dict:
    return ask_at(cluster.folder / member / "admin.sock", method, path, status, **query)


def ask_at(admin_socket, method: str, path: str, status: int | None = 200, **query) -> dict:
    """At a member's unix socket. `status` None: any."""
    connection = http.client.HTTPConnection("localhost")
    with socket.socket(socket.AF_UNIX) as connection.sock:
        connection.sock.settimeout(30)
        connection.sock.connect(str(admin_socket))
        connection.request(method, f"{path}?{urllib.parse.urlencode(query)}")
        answer = connection.getresponse()
        body = answer.read()
    assert status in (None, answer.status), (answer.status, body)
    return json.loads(body)


@contextlib.contextmanager
def raised_priority():
    """Threads and processes started meanwhile get the CPU before other tests do, where that is permitted. A drill
    needs little CPU time, but its clients send at a fixed rate and time out if they are starved."""
    before = os.getpriority(os.PRIO_PROCESS, 0)
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, before - 8)
    try:
        yield
    finally:
        os.setpriority(os.PRIO_PROCESS, 0, before)


def allow_drills(cluster):
    for program in cluster.programs:
        program.config["drills"] = {"allow": True}
        program.write_config()
    return cluster


class Conductor:
    """Has the lease within `with`, and waits for its faults to end behind it."""

    def __init__(self, cluster):
        self.cluster, self.members, self.gone = cluster, [], threading.Event()
        self.renewer = threading.Thread(target=self._renew, daemon=True)

    def __enter__(self):
        self.id = ask(self.cluster, "gtm-1", "POST", "/drill", do="take", name="test", owner="Zoë", target="eu-west", fault="kill",
                      for_ms=600_000)["drill"]["id"]
        self.renewer.start()
        return self

    def __exit__(self, *_):
        self.walk_away()
        self.do("release", status=None, outcome="pass")
        self.await_end()

    def _renew(self):
        while not self.gone.wait(1):
            self.do("renew", status=None)

    def walk_away(self):
        self.gone.set()
        self.renewer.join()

    def do(self, verb: str, **query) -> dict:
        return ask(self.cluster, "gtm-1", "POST", "/drill", do=verb, id=self.id, **query)

    def order(self, member: str, fault: str, for_ms: int = 300_000, **query) -> dict:
        return ask(self.cluster, "gtm-1", "POST", "/drill/fault", at=member, id=self.id, fault=fault, for_ms=for_ms, **query)

    def fault_of(self, member: str) -> dict | None:
        return ask(self.cluster, member, "GET", "/status")["drill_fault"]

    def inject(self, member: str, fault: str, **query):
        self.members.append(member)
        until(lambda: self.order(member, fault, **query), f"{member} has its order")
        until(lambda: self.fault_of(member)["strength_pct"] == 100, f"{member} has its fault")

    def await_end(self):
        until(lambda: not any(map(self.fault_of, self.members)), "the faults have ended")
