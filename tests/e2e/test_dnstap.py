# SPDX-License-Identifier: Apache-2.0
"""Queries and answers for a listener: fstrm's own, read by BIND's dnstap-read."""
import signal
import subprocess

from clients import dig
from name_site import WWW, NameSite
from wait import until


class Listener:
    def __init__(self, folder):
        self.socket, self.file = folder / "tap.sock", folder / "tap"
        self.process: subprocess.Popen | None = None

    def __enter__(self) -> "Listener":
        self.process = subprocess.Popen(["fstrm_capture", "-t", "protobuf:dnstap.Dnstap", "-u", self.socket, "-w",
                                         self.file], stderr=subprocess.DEVNULL)
        until(self.socket.exists, "somebody listens")
        return self

    def __exit__(self, *_: object) -> None:
        """It writes down what it has when it ends."""
        assert self.process
        self.process.send_signal(signal.SIGINT)
        self.process.wait(30)

    def lines(self) -> list[str]:
        return subprocess.run(["dnstap-read", self.file], capture_output=True, text=True, check=True,
                              timeout=30).stdout.splitlines()


def test_a_listener_hears_queries_and_answers(tmp_path):
    with Listener(tmp_path) as listener:
        with NameSite(tmp_path, dnstap={"listener": f"unix:{listener.socket}"}) as site:
            dig(site.server, WWW)
            dig(site.server, WWW, "A", "+tcp")
            assert site.gtm.stop() == 0
    assert len(listener.lines()) == 4, listener.lines()
    kinds = [line.split()[2] for line in listener.lines()]
    assert kinds == ["AQ", "AR", "AQ", "AR"] and all(WWW in line for line in listener.lines())
    assert [" TCP " in line for line in listener.lines()] == [False, False, True, True]


def test_nobody_listens_and_nobody_waits(tmp_path):
    with NameSite(tmp_path, dnstap={"listener": f"unix:{tmp_path}/nobody.sock"}) as site:
        for _ in range(20):
            assert dig(site.server, WWW).addresses == ["192.0.2.80"]
        assert site.gtm.stop() == 0


def test_one_in_so_many(tmp_path):
    with Listener(tmp_path) as listener:
        tap = {"listener": f"unix:{listener.socket}", "one_in": 5, "messages": "answers"}
        with NameSite(tmp_path, dnstap=tap) as site:
            for i in range(10):
                dig(site.server, f"n{i}.example.test")
            assert site.gtm.stop() == 0
    assert [name for line in listener.lines() for name in ("n0.", "n5.") if name in line] == ["n0.", "n5."]
    assert len(listener.lines()) == 2
