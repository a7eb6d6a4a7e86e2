# SPDX-License-Identifier: Apache-2.0
"""Paired measurement. A shared host changes speed from second to second, so costs are compared only within a short round."""
import math
import pathlib
import random
import statistics
from collections.abc import Callable, Iterable
from typing import TypeVar

T = TypeVar("T")
MIN_ROUNDS = 6  # with fewer, even the whole range is not a 95% interval


def cpu_ns(pids: Iterable[int]) -> int:
    """CPU time of the processes' live threads. /proc/PID/stat counts in steps of 10 ms, which is too coarse."""
    return sum(int(task.read_text().split()[0]) for pid in pids for task in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat"))


def run_rounds(measurements: dict[str, Callable[[], T]], rounds: int) -> dict[str, list[T]]:
    """Calls each measurement once per round, in random order, so that none always follows the same one."""
    results: dict[str, list[T]] = {name: [] for name in measurements}
    rng = random.Random(1)
    for _ in range(rounds):
        for name in rng.sample(list(measurements), len(measurements)):
            results[name].append(measurements[name]())
    return results


def ratio_interval(ours: list[float], theirs: list[float]) -> tuple[float, float, float]:
    """The median of the rounds' ratios, and its 95% confidence interval (sign test, which assumes no distribution)."""
    ratios = sorted(a / b for a, b in zip(ours, theirs, strict=True))
    n = len(ratios)
    if n < MIN_ROUNDS:
        raise ValueError(f"a confidence interval needs at least {MIN_ROUNDS} rounds, not {n}")
    outside, tail = 0, 1
    while (tail := tail + math.comb(n, outside + 1)) * 40 <= 2 ** n:
        outside += 1
    return statistics.median(ratios), ratios[outside], ratios[-1 - outside]


def ratio_text(ours: list[float], theirs: list[float]) -> str:
    return "{:.2f} ({:.2f} to {:.2f})".format(*ratio_interval(ours, theirs))
