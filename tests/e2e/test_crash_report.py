# SPDX-License-Identifier: Apache-2.0
"""A fatal signal logs process.crashed. tests/unit/core/base/test_crash.c covers real faults and stack overflows."""
import json
import os
import pathlib
import re
import shlex
import signal
import socket
import subprocess

import pytest

from change_site import free_address
from crashes import SANITIZER_STATUS, Child
from program import BIN, Program, run_tool
from syslog_server import SyslogServer
from test_supervised import LIBC, PTRACE_DETACH, PTRACE_INTERRUPT, PTRACE_SEIZE, WAIT_ALL
from wait import until

ZONE = "$TTL 60\n@ SOA ns hostmaster 1 3600 600 86400 60\n@ NS ns\nns A 192.0.2.1\n"


@pytest.fixture
def daemon(tmp_path):
    def make(kind: str, **sections) -> Program:
        (tmp_path / "zone").write_text(ZONE)
        config = {
            "edge": {"workers": 1, "listeners": [{"address": free_address()}],
                     "services": [{"routes": [{"respond": {"body": "hi"}}]}]},
            "gtm": {"node": {"name": "gtm-1", "region": "eu"},
                    "dns": {"workers": 1, "listen": [free_address()],
                            "zones": [{"name": "a.test", "file": str(tmp_path / "zone")}]}}}[kind]
        made.append(Program(kind, f"meridian-{kind}", config | sections, tmp_path))
        made[-1].prefix = ["env", "ASAN_OPTIONS=handle_segv=0:handle_sigbus=0:handle_sigfpe=0"]
        return made[-1]
    made: list[Program] = []
    yield make
    for program in made:
        program.shut_down()


def crash(program: Program, number: int, status: int | None = None) -> None:
    LIBC.tgkill(program.pid, program.pid, number)  # kill() may select any thread
    assert program.wait() == (status or -number)
    Child.unchecked.remove(program.process)  # a planned crash


def report_in(log: str) -> dict[str, str]:
    line, = (line for line in log.splitlines() if "process.crashed" in line)
    return json.loads(line) if line[0] == "{" else dict(word.split("=", 1) for word in shlex.split(line) if "=" in word)


@pytest.mark.parametrize("name", ["SEGV", "BUS", "ILL", "FPE", "ABRT", "TRAP", "SYS"])
def test_each_signal_is_logged_and_kills(daemon, name):
    edge = daemon("edge").start()
    crash(edge, signal.Signals[f"SIG{name}"])
    assert report_in(edge.log())["signal"] == name


@pytest.mark.parametrize("kind", ["edge", "gtm"])
def test_the_report_of_a_stripped_program_can_be_decoded(daemon, tmp_path, kind):
    program = daemon(kind, log={"target": "file", "file": str(tmp_path / "own.log"), "format": "json"},
                     process={"user": "nobody"} if os.geteuid() == 0 else {})
    symbols, program.program = BIN / program.program, str(tmp_path / program.program)
    subprocess.run(["strip", "-o", program.program, symbols], check=True)
    crash(program.start(), signal.SIGSEGV)
    report = report_in((tmp_path / "own.log").read_text())
    assert report == report_in(program.log())
    assert (report["thread"], report["address"]) == (symbols.name, None)
    assert report["version"] == run_tool(symbols.name, "--version").split()[1]
    assert f"Build ID: {report['build_id']}\n" in subprocess.check_output(["readelf", "-n", symbols], text=True)
    frames = subprocess.check_output(["addr2line", "-fipe", symbols, *report["backtrace"].split()], text=True)
    assert re.search(r"\bcli_main\S* at \S*daemon_cli\.c:[1-9]", frames) and "crash_on_signal" not in frames, frames


@pytest.mark.parametrize("way", ["udp", "tcp", "unix"])
def test_the_report_reaches_syslog(daemon, tmp_path, way):
    server = SyslogServer(way, tmp_path)
    try:
        crash(daemon("gtm", log={"target": "syslog", "syslog": server.config()}).start(), signal.SIGABRT)
        until(lambda: any(text.startswith("process.crashed signal=ABRT") for text in server.texts), "the report arrives")
    finally:
        server.stop()


def test_without_its_syslog_server_the_process_still_ends(daemon):
    gtm = daemon("gtm", log={"target": "syslog", "syslog": {"server": free_address(), "transport": "tcp"}}).start()
    crash(gtm, signal.SIGABRT)
    assert report_in(gtm.log())["signal"] == "ABRT"


def test_the_watchdog_signal_reports_the_stuck_thread(daemon, tmp_path):
    edge = daemon("edge", process={"core_dumps": True})  # allows ptrace
    edge.prefix += ["WATCHDOG_USEC=800000", f"NOTIFY_SOCKET={tmp_path}/notify", "prlimit", "--core=0"]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(f"{tmp_path}/notify")
        systemd.settimeout(30)
        edge.start()
        for state in (b"READY=1", b"WATCHDOG=1", b"WATCHDOG=1"):  # the worker has answered a ping
            while state not in systemd.recv(256):
                pass
    worker, = (task for task in pathlib.Path(f"/proc/{edge.pid}/task").iterdir()
               if (task / "comm").read_text() == "worker-0\n")
    tid = int(worker.name)
    assert LIBC.ptrace(PTRACE_SEIZE, tid, 0, 0) == LIBC.ptrace(PTRACE_INTERRUPT, tid, 0, 0) == 0
    os.waitpid(tid, WAIT_ALL)
    try:
        until(lambda: edge.says("process.stuck thread=worker-0"), "the worker is stuck")
        edge.signal(signal.SIGABRT)
        until(lambda: "SigPnd:\t0000000000000020" in (worker / "status").read_text(), "the worker gets SIGABRT")
    finally:
        if LIBC.ptrace(PTRACE_DETACH, tid, 0, 0) != 0:
            os.waitpid(tid, WAIT_ALL)
    crash(edge, 0, -signal.SIGABRT)
    assert report_in(edge.log())["thread"] == "worker-0"


def test_only_a_sanitized_build_adds_a_sanitizer_report(daemon):
    gtm = daemon("gtm")
    gtm.prefix = ["env", f"ASAN_OPTIONS=symbolize=0:exitcode={SANITIZER_STATUS}"]
    is_sanitized = b"__asan_init" in (BIN / gtm.program).read_bytes()
    crash(gtm.start(), signal.SIGSEGV, SANITIZER_STATUS if is_sanitized else None)
    log = gtm.log()
    gtm.log_path.unlink()  # the harness fails a test with a sanitizer report
    assert report_in(log)["signal"] == "SEGV" and ("AddressSanitizer: SEGV" in log) == is_sanitized
