# SPDX-License-Identifier: Apache-2.0
"""The driver's summary table, and the page that publishes its results."""
import re

from driver import ROOT, report
from driver.catalog import GROUPS, SCENARIOS

PAGE = (ROOT / "docs/reference/performance.md").read_text()


def test_the_page_has_a_row_for_every_scenario_and_no_other():
    assert set(re.findall(r"^\| `(\w[\w-]*)` \|", PAGE, re.MULTILINE)) == set(SCENARIOS)


def test_the_page_has_a_command_for_every_headline_scenario():
    commands = " ".join(re.findall(r"`tests/run --bench ([^`]*)`", PAGE))
    assert set(GROUPS["headline"]) <= set(commands.split()) & set(SCENARIOS)


def test_the_best_peer_is_neither_the_floor_nor_another_build():
    series = {"meridian": [4] * 6, "meridian-2": [2] * 6, "floor": [1] * 6, "knot": [8] * 6, "nsd": [5] * 6}
    assert report.summary_row("s", "m", series) == "| s | m | 4.00 | nsd: 5.00 | 0.80 (0.80 to 0.80) |"


def test_few_rounds_give_no_interval():
    assert report.summary_row("s", "m", {"meridian": [3], "nsd": [2]}).endswith("| 1.50 |")


def test_no_ratio_without_a_divisor():
    assert report.summary_row("s", "m", {"meridian": [3]}).endswith("| none measured |  |")
    assert report.summary_row("s", "m", {"meridian": [0], "knot": [7], "nsd": [0]}).endswith("| nsd: 0.00 |  |")
