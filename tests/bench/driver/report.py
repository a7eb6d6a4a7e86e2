# SPDX-License-Identifier: Apache-2.0
"""Formats results as rows of Markdown tables."""
import math
import statistics

import paired
from driver.scenario import Results
from driver.server import product_of

Series = dict[str, list[float]]  # one measure's value in each round, by server name

DETAIL_COLUMNS = ("Scenario", "Measure", "Server", "Median", "Meridian's ratio")
SUMMARY_COLUMNS = ("Scenario", "Measure", "Meridian", "Best peer", "Ratio")


def row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |"


def header(columns: tuple[str, ...]) -> str:
    return row(*columns) + "\n" + row(*["---"] * len(columns))


def by_measure(results: Results) -> dict[str, Series]:
    return {measure: {name: [sample[measure] for sample in samples] for name, samples in results.items()}
            for measure in results["meridian"][0]}


def median_ratio(series: Series, name: str) -> float:
    return statistics.median(ours / theirs if theirs > 0 else math.inf for ours, theirs in zip(series["meridian"], series[name]))


def best_peer(series: Series) -> str | None:
    """The peer that gives Meridian its worst ratio."""
    peers = [name for name in series if product_of(name) not in ("meridian", "floor")]
    return max(peers, key=lambda name: (median_ratio(series, name), -statistics.median(series[name]))) if peers else None


def median_text(values: list[float]) -> str:
    median = statistics.median(values)
    return f"{median:,.0f}" if median >= 100 else f"{median:.2f}"


def ratio_text(series: Series, name: str) -> str:
    if name == "meridian" or min(series[name]) <= 0:
        return ""
    if len(series[name]) < paired.MIN_ROUNDS:
        return f"{median_ratio(series, name):.2f}"
    return paired.ratio_text(series["meridian"], series[name])


def detail_rows(scenario: str, measure: str, series: Series) -> list[str]:
    return [row(scenario, measure, name, median_text(values), ratio_text(series, name)) for name, values in series.items()]


def summary_row(scenario: str, measure: str, series: Series) -> str:
    peer = best_peer(series)
    comparison = (f"{peer}: {median_text(series[peer])}", ratio_text(series, peer)) if peer else ("none measured", "")
    return row(scenario, measure, median_text(series["meridian"]), *comparison)
