# SPDX-License-Identifier: Apache-2.0
"""Blocks one thread of a daemon, or one of its files, from outside."""
import contextlib
import ctypes
import fcntl
import os
import pathlib
import platform
import signal

from program import Program
from wait import until

LIBC = ctypes.CDLL(None, use_errno=True)
PTRACE_SEIZE, PTRACE_INTERRUPT, PTRACE_DETACH, WAIT_ALL = 0x4206, 0x4207, 17, 0x40000000
EPOLL_WAITS = {"x86_64": {"232", "281", "441"}, "aarch64": {"22", "441"}}[platform.machine()]


def _stop_if_idle(pid: int) -> bool:
    """A thread that is stopped in the middle of its work may hold a lock that other threads need."""
    assert LIBC.ptrace(PTRACE_SEIZE, pid, None, None) == 0, os.strerror(ctypes.get_errno())
    assert LIBC.ptrace(PTRACE_INTERRUPT, pid, None, None) == 0
    os.waitpid(pid, WAIT_ALL)
    if pathlib.Path(f"/proc/{pid}/task/{pid}/syscall").read_text().split()[0] in EPOLL_WAITS:
        return True
    assert LIBC.ptrace(PTRACE_DETACH, pid, None, None) == 0
    return False


@contextlib.contextmanager
def stalled(*programs: Program):
    """Stops the control thread, which is the main thread. All other threads keep running. Needs process.core_dumps."""
    with contextlib.ExitStack() as stack:
        for program in programs:
            until(lambda: _stop_if_idle(program.pid), f"the control thread of {program.name} stops", 60)
            stack.callback(LIBC.ptrace, PTRACE_DETACH, program.pid, None, None)
        yield


def _has_waiting_reader(file) -> bool:
    inode = f":{os.fstat(file.fileno()).st_ino} "
    return any("BREAKING" in line and inode in line for line in pathlib.Path("/proc/locks").read_text().splitlines())


@contextlib.contextmanager
def slow_file(path: pathlib.Path):
    """Replaces the file with one whose open() blocks, as on a hung disk: this process holds a write lease on it.
    Yields a function that tells whether a reader is waiting. The kernel ends the wait after 45 s."""
    new = path.with_name(f".{path.name}.slow")
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    with open(new, "w") as file:
        file.write(path.read_text())
        file.flush()
        new.chmod(0o600)
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        new.rename(path)
        yield lambda: _has_waiting_reader(file)
