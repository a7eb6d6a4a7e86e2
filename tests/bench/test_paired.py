# SPDX-License-Identifier: Apache-2.0
"""The statistics behind the published ratios."""
import random

import pytest

import paired


@pytest.mark.parametrize("n, low, high", [(6, 1, 6), (10, 2, 9), (20, 6, 15), (100, 40, 61)])
def test_interval_has_the_ranks_of_the_sign_test(n, low, high):
    assert paired.ratio_interval(list(range(n, 0, -1)), [1] * n) == ((n + 1) / 2, low, high)


def test_too_few_rounds_are_refused():
    with pytest.raises(ValueError, match="at least 6 rounds"):
        paired.ratio_interval([1] * 5, [1] * 5)


def test_interval_covers_the_true_ratio_on_a_host_that_changes_speed():
    rng, covered = random.Random(7), 0
    for _ in range(500):
        speeds = [rng.uniform(1, 2) for _ in range(40)]
        ours, theirs = ([cost * speed * rng.lognormvariate(0, 0.03) for speed in speeds] for cost in (9, 10))
        _, low, high = paired.ratio_interval(ours, theirs)
        assert high - low < 0.08
        covered += low <= 0.9 <= high
    assert 465 <= covered < 500


def test_each_round_measures_every_server_in_a_changing_order():
    calls = iter(range(60))
    results = paired.run_rounds(dict.fromkeys("abc", lambda: next(calls)), 20)
    for positions in results.values():
        assert [position // 3 for position in positions] == list(range(20))
        assert {position % 3 for position in positions} == {0, 1, 2}
