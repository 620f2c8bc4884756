"""The parts of the search for changes: spikes, the best division, and the tests of one change."""

import math
from itertools import combinations, pairwise

import numpy as np
import pytest
from foundation_lab.analytics.stats.change_significance import Split
from scipy import stats

from foundation_lab.analytics.stats.segmentation import (
    _drifts,
    best_division,
    significant_changes,
    without_spikes,
)


def noise(count, seed=1):
    return np.random.default_rng(seed).normal(size=count)


@pytest.mark.parametrize(("length", "height"), [(1, 3), (2, 3), (3, 9), (5, 9), (6, 100)])
def test_spike_keeps_more_of_its_height_the_longer_it_is(length, height):
    values = np.tile([0.0, 1, 0, -1, 0], 40)
    values[102 : 102 + length] = 100
    # The running median beside a spike is 0 or 1, and the usual distance from it is 1.
    assert height <= without_spikes(values, least=6).max() <= height + 1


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
    assert [significant_changes(values, values, least, 3) for least in (5, 6)] == [[5], []]


def test_quiet_part_is_searched_again_with_its_own_noise():
    values = np.concatenate([noise(100) + 50, noise(200, 2) / 10 + np.repeat([0, 0.2], 100)])
    assert significant_changes(values, values, 5, 3) == pytest.approx([100, 200], abs=3)


@pytest.mark.parametrize(
    ("difference", "jump", "expected"),
    [(9, 4.1, True), (9, 4, False), (9, 17.9, True), (9, 18, False), (2.5, 4.1, True)],
)
def test_jump_lasts_if_it_is_twice_any_other_and_half_of_it_remains(difference, jump, expected):
    values = np.tile([-1.0, 1], 50) + np.repeat([0, difference], 50)
    assert Split(values, 50, 3, 100).is_lasting(jump) == expected


def test_jump_does_not_last_if_the_parts_overlap():
    values = np.tile([-1.0, 1], 50) + np.repeat([0, 2.4], 50)
    assert not Split(values, 50, 3, 100).is_lasting(4.1)


def test_clear_change_of_independent_values_has_students_score():
    values = np.tile(noise(50), 2) + np.repeat([0, 2], 50)
    squared = stats.ttest_ind(values[:50], values[50:]).statistic ** 2
    penalty = 3 * math.log(1000)
    assert Split(values, 50, 3, 1000).if_independent() == pytest.approx(squared / (0.75 * penalty))


@pytest.mark.parametrize("least", [0, 0.3])
def test_autocorrelation_and_a_short_series_lower_that_score(least):
    values = np.tile([-1.0, 1], 200) + np.repeat([0, 3], 200)
    split, inflation = Split(values, 200, 3, 400), (1 + least) / (1 - least)
    margin = 1.5 + 60 * inflation / 400
    assert split.if_autocorrelated(least) == pytest.approx(
        split.if_independent() / inflation / margin
    )


def test_steady_rise_is_compared_with_a_random_walk():
    # The means differ by 50, and a walk of 99 such steps gives that difference a variance of 33.
    assert Split(np.arange(100.0), 50, 3, 100).if_autocorrelated(0) == pytest.approx(50**2 / 33 / 7)


@pytest.mark.parametrize(("hill", "drifts"), [(0, True), (2, False)])
def test_ramp_drifts_but_not_if_its_swings_hide_it(hill, drifts):
    places = np.arange(160)
    assert _drifts(places / 10 + hill * np.sin(places * np.pi / 15)) == drifts


def test_random_walk_does_not_drift_but_a_slow_wave_does():
    assert not _drifts(noise(1600).cumsum())
    # Distances keep growing for a quarter of a wave, which must span an eighth of the series.
    waves = [np.sin(np.linspace(0, 2 * np.pi * count, 1600)) for count in (2, 4)]
    assert [_drifts(each) for each in waves] == [True, False]
