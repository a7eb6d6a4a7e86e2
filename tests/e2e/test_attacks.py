# SPDX-License-Identifier: Apache-2.0
"""Attacks of many kinds at once, bounded in count and time, while good clients ask over both versions of HTTP: all of
these are answered, memory stays within what is configured, and what was refused is counted. How long good ones wait
meanwhile: tests/bench/under_attack.py."""
import contextlib
import os
import pathlib
import subprocess
import sys

from load import Load, LoadH2
from one_edge import OneEdge
from origin import plain
from wait import until

SECONDS, PLACES, BUFFERS_MIB = 12, 500, 32
KIB_EACH = 60  # a connection under the address sanitizer, as in test_idle.py
ATTACKS = {  # kind: how many at a time, and the counter that moves
    "idle": (1500, "client-crowded"),
    "rapid reset (CVE-2023-44487)": (2, "client-abuse"),
    "continuations (CVE-2024-27316)": (2, "client-abuse"),
    "settings (CVE-2019-9515)": (2, "client-abuse"),
    "pings (CVE-2019-9512)": (2, "client-abuse"),
    "endless heads": (2, "client-head-large"),
    "long lines": (2, "client-uri-long"),
    "many fields": (2, "client-head-large"),
}


def peak_kib(pid: int) -> int:
    text = pathlib.Path(f"/proc/{pid}/status").read_text()
    return next(int(line.split()[1]) for line in text.splitlines() if line.startswith("VmHWM:"))


@contextlib.contextmanager
def attackers(edge: OneEdge):
    """All are at work when it begins, and gone when it ends."""
    program = pathlib.Path(__file__).with_name("attack.py")
    sources = [f"127.0.9.{low}" for low in range(1, 5)]
    running = [subprocess.Popen([sys.executable, program, kind, edge.at, str(count), str(SECONDS), *sources],
                                stdout=subprocess.PIPE, text=True) for kind, (count, _) in ATTACKS.items()]
    try:
        for attacker in running:
            assert attacker.stdout.readline() == "begun\n"
        yield
        for attacker in running:
            assert attacker.wait(120) == 0
    finally:
        for attacker in running:
            attacker.kill()
            attacker.wait()
            attacker.stdout.close()


def test_good_clients_are_served_while_others_attack(tmp_path, monkeypatch):
    # Freed memory that the sanitizer keeps back to find late uses is none that the edge has.
    monkeypatch.setenv("ASAN_OPTIONS", os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=8")
    edge = OneEdge(tmp_path, limits={"connections": PLACES, "buffers": f"{BUFFERS_MIB}MiB"})
    edge.origin.answers["/load"] = plain("loaded")
    loads = []
    try:
        edge.start()
        calm_kib = peak_kib(edge.program.pid)
        loads += [Load(edge.at), LoadH2(edge.at, clients=2)]
        with attackers(edge):
            before = [load.done for load in loads]
            until(lambda: all(load.done > n + 100 for load, n in zip(loads, before)), "good ones are served")
        results = [load.end() for load in loads]
        assert not any(failed for _, failed in results), results
        for kind, (_, reason) in ATTACKS.items():
            assert edge.metric(f'meridian_edge_ended_total{{reason="{reason}"}}') > 0, kind
        grown_kib = peak_kib(edge.program.pid) - calm_kib
        print(f"{sum(done for done, _ in results)} good requests; {grown_kib} KiB more at the most")
        assert grown_kib < BUFFERS_MIB * 1024 + PLACES * KIB_EACH
        assert edge.metric('meridian_edge_ended_total{reason="memory"}') == 0
    finally:
        for load in loads:
            load.end()
        edge.stop()
