# SPDX-License-Identifier: Apache-2.0
"""Breaks each guard of the test harness on purpose: a run that hides one of these failures would prove nothing."""
import os
import shutil
import signal
import subprocess
import sys
import textwrap
from xml.sax.saxutils import escape

import pytest

from demo import quickstart_problems
from one_edge import OneEdge
from program import ROOT, is_stopped
from wait import until

PREAMBLE = """\
import os, signal, subprocess, threading
import pytest
from one_edge import OneEdge
from wait import until

@pytest.fixture
def edge(tmp_path):
    edge = OneEdge(tmp_path, timeouts={"drain_notice": "0s"})
    yield edge
    edge.stop()

def signal_behind_the_harness(edge, number):
    os.kill(edge.start().program.pid, number)
    until(lambda: not edge.program.alive(), "the edge exits")
"""
# Each runs in a test that asserts nothing. The value is what the harness must report.
BROKEN = {
    "signal_behind_the_harness(edge, signal.SIGSEGV)": "ERROR: AddressSanitizer: SEGV",
    "signal_behind_the_harness(edge, signal.SIGABRT)": "was killed by SIGABRT, which the test did not plan",
    "signal_behind_the_harness(edge, signal.SIGKILL)": "was killed by SIGKILL, which the test did not plan",
    "signal_behind_the_harness(edge, signal.SIGTERM)": "exited with status 0, which the test did not plan",
    "signal_behind_the_harness(edge, signal.SIGSEGV); edge.program.start()": "ERROR: AddressSanitizer: SEGV",
    # Without these roots the leak check reports the libraries' global data, which proves that it runs.
    "edge.program.prefix = ['env', 'LSAN_OPTIONS=use_globals=0']; edge.start()": "LeakSanitizer: detected memory leaks",
    "edge.program.log_path.write_text('MUST failed: n > 0 at a.c:1 in f\\n')": "MUST failed: n > 0",
    "edge.program.log_path.write_text('a.c:1:2: runtime error: shift exponent\\n')": "runtime error: shift",
    "subprocess.run(['sh', '-c', 'ulimit -c 0; kill -ABRT $$'])": "was killed by SIGABRT",
    "thread = threading.Thread(target=lambda: 1 / 0); thread.start(); thread.join()": "ZeroDivisionError",
}


def run_pytest(directory, source):
    """Runs test cases under this directory's conftest.py. The results are where tests/report.py expects them."""
    shutil.copy(ROOT / "tests/e2e/conftest.py", directory)
    shutil.copy(ROOT / "tests/pytest.ini", directory)
    (directory / "test_inner.py").write_text(PREAMBLE + textwrap.dedent(source))
    return subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider",
         f"--junitxml={directory}/cases/inner.xml", directory / "test_inner.py"],
        env={**os.environ, "PYTHONPATH": ROOT / "tests/e2e"}, capture_output=True, text=True, timeout=120)


def report(directory, status="run", output="", ci=""):
    """The exit status and the lines of tests/report.py, after ctest has reported one program."""
    (directory / "asan-inner.xml").write_text(
        f'<testsuite><testcase name="inner" status="{status}"><system-out>{escape(output)}</system-out></testcase></testsuite>')
    done = subprocess.run([ROOT / "tests/report.py", directory], env={**os.environ, "CI": ci}, capture_output=True,
                          text=True, timeout=60)
    return done.returncode, done.stdout.splitlines()


@pytest.mark.parametrize("body", BROKEN, ids=range(len(BROKEN)))
def test_a_failure_that_the_test_ignores_fails_it(tmp_path, body):
    done = run_pytest(tmp_path, f"def test_it(edge):\n    {body}\n")
    assert done.returncode == 1 and BROKEN[body] in done.stdout, done.stdout + done.stderr
    assert report(tmp_path, "fail") == (1, ["failed: inner (asan): test_it", "0 passed, 1 failed, 0 skipped"])


def test_a_daemon_left_running_gets_the_leak_check(tmp_path):
    done = run_pytest(tmp_path, """
        def test_it(tmp_path):
            edge = OneEdge(tmp_path)
            edge.program.prefix = ["env", "LSAN_OPTIONS=use_globals=0"]
            edge.start()
        """)
    assert done.returncode == 1 and "LeakSanitizer" in done.stdout, done.stdout


@pytest.mark.parametrize("stopped", [False, True])
def test_shutdown_sends_sigcont_only_to_a_stopped_daemon(tmp_path, stopped):
    edge = OneEdge(tmp_path, timeouts={"drain_notice": "0s"}).start()
    child = edge.program.process
    if stopped:
        child.send_signal(signal.SIGSTOP)
        until(lambda: is_stopped(child.pid), "the edge is stopped")
    edge.stop()
    assert child.returncode == 0
    assert (signal.SIGCONT in child.signals) == stopped


def test_planned_exits_pass_and_a_skip_fails_only_in_ci(tmp_path):
    done = run_pytest(tmp_path, """
        def test_crash_upgrade_and_stop(edge):
            edge.start().program.kill()
            old = edge.start().program.process
            edge.start()
            assert old.wait(60) == 0

        def test_nothing():
            pass

        def test_skipped():
            pytest.skip("needs a unicorn")
        """)
    assert done.returncode == 0, done.stdout
    skipped, total = "skipped: inner (asan): test_skipped: needs a unicorn", "2 passed, 0 failed, 1 skipped"
    assert report(tmp_path) == (0, [skipped, total])
    assert report(tmp_path, ci="true") == (1, [skipped, "The run fails because CI is set and tests were skipped.", total])


ONE_OK = "[ RUN      ] one\n[       OK ] one\n"


@pytest.mark.parametrize("status, output, lines", [
    ("run", ONE_OK + "[ RUN      ] two\nskipped: needs root\n[  SKIPPED ] two\n[  SKIPPED ] two\n",
     ["skipped: inner (asan): two: needs root", "1 passed, 0 failed, 1 skipped"]),
    ("fail", ONE_OK + "[ RUN      ] two\n[  ERROR   ] --- 1 != 2\n[  FAILED  ] two\n[  FAILED  ] two\n",
     ["failed: inner (asan): two", "1 passed, 1 failed, 0 skipped"]),
    ("fail", ONE_OK + "[ RUN      ] two\nheap-use-after-free\n", ["failed: inner (asan): two", "1 passed, 1 failed, 0 skipped"]),
    ("fail", ONE_OK + "detected memory leaks\n", ["failed: inner (asan)", "1 passed, 1 failed, 0 skipped"]),
    ("notrun", "", ["failed: inner (asan)", "0 passed, 1 failed, 0 skipped"]),
], ids=["skip", "assertion", "crash", "leak at exit", "not built"])
def test_unit_test_cases_are_counted(tmp_path, status, output, lines):
    assert report(tmp_path, status, output) == (int(status != "run"), lines)


@pytest.mark.parametrize("file, name", [("failed-steps", "asan-unit"), ("failed-runs", "ctest asan-unit")])
def test_a_step_that_failed_without_results_fails_the_run(tmp_path, file, name):
    (tmp_path / file).write_text("asan-unit\n")
    assert report(tmp_path) == (1, [f"failed: {name}", "1 passed, 1 failed, 0 skipped"])


def test_the_report_has_times_and_the_reasons_for_skips(tmp_path):
    (tmp_path / "CTestTestfile.cmake").write_text(f"""
        add_test(busy {ROOT}/tests/timed sleep 0.1)
        add_test(linter sh -c "echo skipped: no such tool; exit 77")
        set_tests_properties(linter PROPERTIES SKIP_RETURN_CODE 77)""")
    subprocess.run(["ctest", "--output-junit", "asan-lint.xml"], cwd=tmp_path, check=True, timeout=60)
    (tmp_path / "times").write_text("150 260 40 build asan programs\n")
    (tmp_path / "skipped-steps").write_text("compatibility: needs a full clone\n")
    status, lines = report(tmp_path)
    assert status == 0 and lines[1].split() == ["150", "300", "build", "asan", "programs"]
    assert ["0", "busy", "(asan)"] in [line.split()[1:] for line in lines[4:6]]
    assert lines[-3:] == ["skipped: linter (asan): no such tool", "skipped: compatibility: needs a full clone",
                          "2 passed, 0 failed, 2 skipped"]
    assert report(tmp_path, ci="true")[0] == 1


@pytest.mark.parametrize("status, log, n_problems", [
    (137, "", 0), (0, "info process.signal signal=TERM\n", 0), (0, "", 1), (134, "", 1), (137, "MUST failed: x\n", 1)])
def test_exits_in_a_quickstart_cluster_are_checked(tmp_path, status, log, n_problems):
    (tmp_path / "gtm-1").mkdir()
    (tmp_path / "gtm-1/log").write_text(log)
    assert len(quickstart_problems(tmp_path, f"[  5 s] gtm-1 exited with status {status}\n")) == n_problems


def test_tests_reach_only_loopback():
    links = subprocess.run([ROOT / "tests/e2e/run_isolated", "ip", "-brief", "link", "show", "up"], capture_output=True,
                           text=True, check=True, timeout=60).stdout
    assert [line.split()[0] for line in links.splitlines()] == ["lo"]
