# SPDX-License-Identifier: Apache-2.0
"""The cluster of deploy/quickstart, by that very script, with the programs under test. Needs root.

It has a network namespace to itself, so that its fixed addresses are free, and a folder that stands for the
repository's root, with deploy/ and state/demo/. Any number run side by side.

    with Demo() as demo:
        demo.run("meridianctl status")
        with demo.inside():
            socket.create_connection(("127.0.53.1", 9101))
"""
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

from crashes import reports_in
from program import BIN, ROOT, STOP_S, is_stopped
from relay import enter
from wait import until

START_S = 300  # each GTM loads the GeoIP database twice, at a low priority and behind the other tests


def send(pids: list[int], number: int) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def quickstart_problems(state: pathlib.Path, output: str) -> list[str]:
    """Error reports in the logs of a quickstart cluster, and exits other than by SIGKILL, SIGTERM or an upgrade."""
    logs = {log.parent.name: log.read_text(errors="replace") for log in state.glob("*/log")}
    problems = [problem for name, log in logs.items() for problem in reports_in(name, log)]
    for name, status in re.findall(r"\] (\S+) exited with status (\d+)", output):
        was_asked = re.search(r"process\.signal signal=(TERM|INT|QUIT)|takeover\.given", logs[name])
        if int(status) - 128 not in (signal.SIGKILL, signal.SIGTERM) and not (status == "0" and was_asked):
            problems.append(f"{name} exited with status {status}, which the test did not plan:\n{logs[name][-4000:]}")
    return problems


class Demo:
    def __init__(self, restart_after_s: int = 30):
        self.restart_after_s = restart_after_s
        self.root = pathlib.Path(tempfile.mkdtemp(prefix="demo-"))  # short: unix sockets lie below it
        self.state = self.root / "state/demo"
        self.env = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "no_proxy": "*", "NO_PROXY": "*",
                    "MERIDIAN_ADMIN": f"unix:{self.socket('gtm-1')}"}
        shutil.copytree(ROOT / "deploy", self.root / "deploy")
        (self.root / "build").mkdir()
        (self.root / "build/release").symlink_to(BIN.parent)

    def __enter__(self) -> "Demo":
        with open(self.root / "output", "wb") as out:
            self.process = subprocess.Popen(
                ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", "deploy/quickstart",
                 "--bin", BIN, "--restart-after", str(self.restart_after_s)],
                cwd=self.root, env=self.env, stdin=subprocess.DEVNULL, stdout=out, stderr=out)
        try:
            until(lambda: "] serving" in self.output() or self.process.poll() is not None, "the demo serves", START_S)
            assert self.process.poll() is None, self.output()
        except BaseException:
            self.process.terminate()
            raise
        self.namespace = os.open(f"/proc/{self.process.pid}/ns/net", os.O_RDONLY)
        return self

    def __exit__(self, failure, *_) -> None:
        """Stops everything in the namespace. An error report in a log or an unplanned exit fails the test."""
        def daemons_are_gone() -> bool:
            daemons = [pid for pid, name in self.processes() if name.startswith("meridian-")]
            send([pid for pid in daemons if is_stopped(pid)], signal.SIGCONT)
            send(daemons, signal.SIGTERM)  # the second SIGTERM skips the rest of the drain
            return not daemons

        self.process.terminate()
        try:
            until(lambda: "] stopping" in self.output(), "the quickstart stops restarting daemons", STOP_S)
            until(daemons_are_gone, "every daemon exits after SIGTERM", STOP_S, pause_s=0.5)
            self.process.wait(STOP_S)
        finally:
            send([pid for pid, _ in self.processes()], signal.SIGKILL)
            os.close(self.namespace)
        problems = quickstart_problems(self.state, self.output())
        assert not problems, "\n\n".join(problems)
        if not failure:
            shutil.rmtree(self.root)

    def processes(self) -> list[tuple[int, str]]:
        """The pid and name of each process in the demo's network namespace."""
        ours, found = os.fstat(self.namespace), []
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if int(process.name) != os.getpid() and os.path.samestat((process / "ns/net").stat(), ours):
                    found.append((int(process.name), (process / "comm").read_text()))
        return found

    @contextlib.contextmanager
    def inside(self):
        """Sockets, threads and processes that this thread makes meanwhile are in the demo's network, for good."""
        with open("/proc/thread-self/ns/net") as home:
            enter(self.namespace)
            try:
                yield
            finally:
                enter(home.fileno())

    def popen(self, words: list, **options) -> subprocess.Popen:
        """Starts a process inside: in the root, with our programs on PATH, and gtm-1 as MERIDIAN_ADMIN."""
        with self.inside():
            return subprocess.Popen(words, **{"cwd": self.root, "env": self.env, "stdin": subprocess.DEVNULL, **options})

    def run(self, script: str, status: int = 0, deadline_s: float = 120) -> str:
        """Runs a line of bash likewise, to its end; its standard output. Its exit status must be the one given."""
        with self.inside():
            done = subprocess.run(["bash", "-c", script], cwd=self.root, env=self.env, stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, timeout=deadline_s)
        assert done.returncode == status, f"{script}: exit {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def output(self) -> str:
        return (self.root / "output").read_text()

    def socket(self, member: str) -> pathlib.Path:
        return self.state / member / "admin.sock"

    def pid(self, name: str) -> int:
        """Of gtm-1, eu-west-2, us-east-origin-1, …"""
        return int((self.state / name / "pid").read_text())

    def log(self, name: str) -> str:
        return (self.state / name / "log").read_text(errors="replace")
