# SPDX-License-Identifier: Apache-2.0
"""Runs child processes, and reads the kernel's accounting of them."""
import contextlib
import os
import re
import signal
import subprocess
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

from wait import until

TIMEOUT_S = 120


class Failure(Exception):
    """The scenario has no valid result."""


def wait_until(condition: Callable[[], object], what: str) -> None:
    try:
        until(condition, what, TIMEOUT_S, pause_s=0.005)
    except AssertionError as error:
        raise Failure(error) from None


def run(*command: object, cwd: Path | None = None, timeout_s: float = TIMEOUT_S, stdin: str | None = None) -> str:
    """Returns the command's standard output and standard error."""
    done = subprocess.run([str(word) for word in command], cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          input=stdin, text=True, errors="replace", timeout=timeout_s)
    if done.returncode:
        raise Failure(f"{command[0]} exited with {done.returncode}:\n{done.stdout[-2000:]}")
    return done.stdout


def spawn(command: Sequence[object], stack: ExitStack, output: int = subprocess.PIPE,
          cwd: Path | None = None) -> subprocess.Popen[str]:
    """Starts a process group, which is killed when the stack closes."""
    process = stack.enter_context(subprocess.Popen([str(word) for word in command], cwd=cwd, stdin=subprocess.PIPE, stdout=output,
                                                   stderr=subprocess.STDOUT, text=True, start_new_session=True))

    @stack.callback
    def kill() -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)

    # The scheduler may weigh sessions instead of processes, and a new session does not inherit the effect of `nice`.
    with contextlib.suppress(OSError):
        Path(f"/proc/{process.pid}/autogroup").write_text(str(os.nice(0)))
    return process


def spawn_generator(command: Sequence[object], stack: ExitStack) -> subprocess.Popen[str]:
    """Starts a load generator, and waits until it handles SIGINT, which makes it print its report."""
    process = spawn(command, stack)

    def handles_sigint() -> bool:
        if process.poll() is not None:
            raise Failure(f"{command[0]} exited with {process.returncode}:\n{process.communicate()[0]}")
        caught = Path(f"/proc/{process.pid}/status").read_text().split("SigCgt:")[1].split()[0]
        return bool(int(caught, 16) & 1 << (signal.SIGINT - 1))

    wait_until(handles_sigint, f"{command[0]} has started")
    return process


def number_in(text: str, pattern: str) -> int:
    found = re.search(pattern, text, re.MULTILINE)
    if not found:
        raise Failure(f"expected '{pattern}' in this output:\n{text}")
    return int(found[1])


def thread_states(pid: int) -> str:
    """A letter for each thread, the main thread first: R for runnable, S for sleeping."""
    return "".join(path.read_text().rpartition(") ")[2][0] for path in Path(f"/proc/{pid}/task").glob("*/stat"))


def io_bytes(pid: int, counter: str) -> int:
    """`counter` is rchar or wchar, which count read() and write(), but not recv() and send()."""
    return number_in(Path(f"/proc/{pid}/io").read_text(), rf"{counter}: (\d+)")


def final_io_bytes(process: subprocess.Popen[str], counter: str) -> int:
    """Waits for the process. Only root can read an exited process's counters, but the kernel adds them to the parent's."""
    before = io_bytes(os.getpid(), counter)
    process.wait(TIMEOUT_S)
    return io_bytes(os.getpid(), counter) - before
