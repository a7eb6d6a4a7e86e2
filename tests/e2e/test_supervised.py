# SPDX-License-Identifier: Apache-2.0
"""Under a supervisor: its sockets, what it is told, its watchdog, and `--reload` as ExecReload= runs it."""
import contextlib
import ctypes
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import threading

import pytest

from change_site import Member, free_address
from load import reach
from program import BIN
from wait import until

LIBC = ctypes.CDLL(None, use_errno=True)
PR_SET_CHILD_SUBREAPER, PTRACE_SEIZE, PTRACE_INTERRUPT, PTRACE_DETACH, WAIT_ALL = 36, 0x4206, 0x4207, 17, 0x40000000
ALIVE = "WATCHDOG=1"


class Service(Member):
    """With the part of systemd played by us: we hear what it says, and adopt its successors."""

    def __init__(self, folder, kind):
        super().__init__(folder, kind)
        LIBC.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        self.heard: list[str] = []
        self.ear = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.ear.bind(str(folder / "notify"))
        self.env = ["env", f"NOTIFY_SOCKET={folder}/notify"]
        self.program.prefix = [*self.env, "WATCHDOG_USEC=400000"]
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        while words := self.ear.recv(4096):
            self.heard.extend(words.decode().split("\n"))

    def told(self) -> list[str]:
        """All that was said up to now."""
        mark = f"MARK={len(self.heard)}"
        self.ear.sendto(mark.encode(), self.ear.getsockname())
        until(lambda: mark in self.heard, "all is heard")
        return self.heard

    def main_pids(self) -> list[int]:
        return [int(word[8:]) for word in self.told() if word.startswith("MAINPID=")]

    def feeds_the_watchdog(self):
        before = self.told().count(ALIVE)
        until(lambda: self.heard.count(ALIVE) > before + 2, "the watchdog is fed")

    def reload(self, binary=None) -> int:
        with open(self.program.log_path, "ab") as log:
            return subprocess.run([*self.env, binary or BIN / self.program.program, "--reload", self.program.path],
                                  stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=60).returncode

    def stop_successor(self):
        pid = self.main_pids()[-1]
        os.kill(pid, signal.SIGTERM)
        assert os.waitpid(pid, 0)[1] == 0, self.program.log()[-3000:]

    def end(self):
        self.cluster.stop()
        for pid in set(self.main_pids()):
            with contextlib.suppress(ChildProcessError):
                if os.waitpid(pid, os.WNOHANG)[0] == 0:
                    os.kill(pid, signal.SIGKILL)
        self.ear.shutdown(socket.SHUT_RD)


@pytest.fixture(params=["edge", "gtm"])
def service(request, tmp_path):
    it = Service(tmp_path, request.param)
    yield it
    it.end()


def test_the_first_client_starts_it_and_is_answered(service):
    with open(service.program.log_path, "ab") as log:
        service.program.process = subprocess.Popen(
            ["systemd-socket-activate", "--listen", service.at, BIN / service.program.program, service.program.path],
            stderr=log)
    until(lambda: service.program.says("Listening on"), "the supervisor listens")
    assert service.answers(service.at, 30)
    assert service.program.stop() == 0 and not service.program.says("listen.")


def test_the_supervisors_sockets_outlive_a_process_and_its_successor(service):
    def hand_over():
        os.dup2(stream.fileno(), 3)
        os.dup2(datagram.fileno(), 4)

    def start():
        with open(service.program.log_path, "ab") as log:
            service.program.process = subprocess.Popen(
                [*service.env, "sh", "-c", 'LISTEN_PID=$$ LISTEN_FDS=2 exec "$@"', "sh", BIN / service.program.program,
                 service.program.path], stderr=log, close_fds=False, preexec_fn=hand_over)
        assert service.answers(service.at)

    with socket.create_server(reach(service.at)) as stream, socket.socket(type=socket.SOCK_DGRAM) as datagram:
        datagram.bind(reach(service.at))
        start()
        service.program.path.write_text(service.text(workers=3))
        assert service.reload() == 0 and service.program.wait() == 0
        assert service.answers(service.at)
        service.stop_successor()
        start()
        assert service.program.says("listen.unused") == service.is_edge, "an edge has no use for datagrams"


def test_a_reload_is_told_and_keeps_the_process(service):
    service.program.start()
    at = free_address()
    service.program.path.write_text(service.text(at))
    assert service.reload() == 0 and service.answers(at)
    service.program.path.write_text("nonsense: 1\n" + service.text())
    assert service.reload() == 78 and service.answers(at)
    assert [word for word in service.told() if word.startswith("RE")] == ["READY=1"] + ["RELOADING=1", "READY=1"] * 2
    assert service.main_pids() == [service.program.pid]


def test_another_binary_takes_over_unless_it_cannot_start(service, tmp_path):
    service.program.start()
    binary, busy = shutil.copy(BIN / service.program.program, tmp_path), free_address()
    with socket.create_server(reach(busy)):
        service.program.path.write_text(service.text(busy))
        assert service.reload(binary) == 1
    assert service.main_pids() == [service.program.pid] and service.answers(service.at)
    service.program.path.write_text(service.text(workers=1))
    assert service.reload(binary) == 0 and service.answers(service.at)
    assert service.program.wait() == 0 and "STOPPING=1" not in service.told()
    assert service.program.says("process.workers_kept")
    service.feeds_the_watchdog()
    assert service.reload(binary) == 0 and len(set(service.main_pids())) == 2
    service.stop_successor()
    os.unlink(binary)


def test_the_watchdog_starves_while_one_worker_is_stuck(service):
    service.config["process"]["core_dumps"] = True  # so we may stop one of its threads
    service.program.write_config()
    service.program.start()
    service.feeds_the_watchdog()
    worker, = (int(task.name) for task in pathlib.Path(f"/proc/{service.program.pid}/task").iterdir()
               if (task / "comm").read_text() == "worker-1\n")
    assert LIBC.ptrace(PTRACE_SEIZE, worker, 0, 0) == LIBC.ptrace(PTRACE_INTERRUPT, worker, 0, 0) == 0
    os.waitpid(worker, WAIT_ALL)
    try:
        def starves():
            before = service.told().count(ALIVE)
            threading.Event().wait(0.8)  # twice its timeout
            return service.told().count(ALIVE) == before
        until(starves, "the watchdog is not fed")
    finally:
        LIBC.ptrace(PTRACE_DETACH, worker, 0, 0)
    service.feeds_the_watchdog()
