# SPDX-License-Identifier: Apache-2.0
"""Selects the seeds of a randomized test."""
import os
from collections.abc import Iterable


def seeds(default: Iterable[int]) -> list[int]:
    """Those in MERIDIAN_SEEDS, such as `7 8` or `100-199`, if it is set."""
    ranges = (word.split("-") for word in os.environ.get("MERIDIAN_SEEDS", "").split())
    return [seed for ends in ranges for seed in range(int(ends[0]), int(ends[-1]) + 1)] or list(default)
