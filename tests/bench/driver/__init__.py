# SPDX-License-Identifier: Apache-2.0
"""The driver behind tests/bench/run. Start reading at catalog.py, which lists the scenarios, and scenario.py."""
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests/e2e"))  # for mmdb.py and wait.py
