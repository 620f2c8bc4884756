"""The best division of a series, against exhaustive searches."""

from itertools import combinations, pairwise

import numpy as np
import pytest

from foundation_lab.analytics.stats.segmentation import best_division


def noise(count, seed=1):
    return np.random.default_rng(seed).normal(size=count)


@pytest.mark.parametrize("seed", range(3))
def test_best_division_is_the_best_of_all(seed):
    values = noise(14, seed)

    def cost(changes):
        return sum(len(part) * part.var() + 0.3 for part in np.split(values, changes))

    every = [list(each) for count in range(7) for each in combinations(range(2, 13), count)]
    allowed = [each for each in every if all(b - a >= 2 for a, b in pairwise(each))]
    assert best_division(values, 2, 0.3) == min(allowed, key=cost)


@pytest.mark.parametrize("least", [1, 3, 40])
def test_best_division_of_a_long_series_is_that_of_a_search_without_pruning(least):
    values, best = noise(100).cumsum(), {0: (0, [])}
    for end in range(least, 101):
        best[end] = min(
            (cost + (end - begin) * values[begin:end].var() + 2, [*begins, begin])
            for begin, (cost, begins) in best.items()
            if end - begin >= least
        )
    assert [0, *best_division(values, least, 2)] == best[100][1]


def test_two_parts_of_the_least_length_are_enough_for_a_change():
    values = np.repeat([0.0, 1], 5)
    assert [best_division(values, least, 1) for least in (5, 6)] == [[5], []]
