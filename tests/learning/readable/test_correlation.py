"""Correlations, on times that are drawn here from a known factor."""

import numpy as np
import pytest
from scipy.stats import norm

from foundation_lab.learning.readable import correlation
from foundation_lab.learning.readable.correlation import (
    apply_correlations,
    calibrate,
    find_correlations,
)
from foundation_lab.learning.readable.steps import Own
from tests.learning.by_hand import MS

UNSTRETCHED = np.ones(2)


def steps(*truth, traces=2000, medians=(10, 10, 10, 10)):
    """Return steps with log-normal times, which have the given correlations with one factor."""
    random = np.random.default_rng(1)
    factor, found = random.standard_normal(traces), []
    for value, median, key in zip(truth, medians, ["work", "delay"] * 2, strict=False):
        scores = value * factor + np.sqrt(1 - value**2) * random.standard_normal(traces)
        keys = {"kind": "quantiles", "p50": median / 1000, "p90": median / 1000 * np.e**1.28155}
        found.append(Own({key: keys}, 3 * np.arange(traces), median * MS * np.exp(scores)))
    return found


def fitted(own):
    return correlation._fit_correlations(correlation._Times.of(own), len(own))


def test_equal_times_share_their_normal_score():
    scores = correlation._normal_scores(np.array([9, 1, 5, 5]))
    assert norm.cdf(scores) == pytest.approx([7 / 8, 1 / 8, 1 / 2, 1 / 2])


def test_fit_finds_the_correlation_of_each_step_and_drops_weak_ones():
    assert fitted(steps(0.9, 0.6, 0.5, 0.1, traces=20_000)) == pytest.approx(
        [0.9, 0.6, 0.5, 0], abs=0.025
    )
    assert fitted(steps(0.9, 0.9, 0.2, traces=20_000))[2] == pytest.approx(0.2, abs=0.02)
    assert fitted(steps(0.9, 0.9, -0.5))[2] == 0
    assert fitted(steps(1, 1)) == [1, 1]


def test_independent_times_and_single_steps_get_no_correlation():
    assert find_correlations(steps(0, 0, 0), UNSTRETCHED) == [0, 0, 0]
    assert find_correlations(steps(0.9), UNSTRETCHED) == [0]
    assert find_correlations([], UNSTRETCHED) == []


@pytest.mark.parametrize(("traces", "is_shown"), [(9, False), (10, True)])
def test_factor_must_be_three_standard_errors_above_chance(traces, is_shown):
    trace = np.repeat(np.arange(traces), 2)
    times = correlation._Times(trace, trace, np.full(2 * traces, 1.5), trace)
    assert correlation._show_a_factor(times) == is_shown


def test_stretch_moves_the_correlations_towards_a_longer_or_shorter_tail():
    own = steps(0.6, 0.6, 0.6)
    assert np.mean(find_correlations(own, UNSTRETCHED)) == pytest.approx(0.6, abs=0.05)
    assert np.mean(find_correlations(own, np.array([0.9, 1.1]))) > 0.75
    assert np.mean(find_correlations(own, np.array([1.1, 0.9]))) < 0.45


def test_only_the_steps_with_the_largest_spread_are_adjusted(monkeypatch):
    monkeypatch.setattr(correlation, "_ADJUSTED", 1)
    own = steps(0.6, 0.6, 0.6, medians=(10, 20, 10))
    changed = np.not_equal(find_correlations(own, np.array([0.8, 1.2])), fitted(own))
    assert changed.tolist() == [False, True, False]


def test_drawn_times_keep_their_distribution_and_their_traces():
    first, second = steps(0, 0, traces=100)
    half = second._replace(traces=second.traces[50:], times=second.times[50:])
    draw, draw_half = correlation._make_samplers([first, half], first.traces)
    logs, others = np.log(draw(0.8)), draw_half(0.5)
    has_both = others > 0
    assert [np.exp(logs.mean()), logs.std()] == pytest.approx([0.01, 1], rel=0.03)
    assert has_both[:100].tolist() == [False] * 50 + [True] * 50
    assert np.corrcoef(logs[has_both], np.log(others[has_both]))[0, 1] == pytest.approx(
        0.4, abs=0.03
    )


def test_correlations_of_a_fixed_sample_stay_as_they_are():
    """These figures have no closed form. They change only if the method is changed on purpose."""
    own = steps(0.9, 0.6, 0.4, 0.3, traces=300, medians=(10, 30, 5, 20))
    assert fitted(own) == [0.95, 0.42, 0.31, 0.22]
    assert find_correlations(own, np.array([0.9, 1.2])) == [1.0, 1.0, 0.31, 0.52]
    assert find_correlations(own, np.array([1.05, 0.95])) == [1.0, 0.0, 0.01, 0.0]


@pytest.mark.parametrize(
    ("shortfalls", "stretches", "best"),
    [
        ([[1.03, 0.97]], [[1, 1]], 1),
        ([[np.nan, 1]], [[1, 1]], 1),
        ([[1, 0.95], [1, 1]], [[1, 1], [1, 0.95]], 2),
        ([[9, 0.1], [1.1, 1], [1, 1.2]], [[1, 1], [2, 0.5], [2.2, 0.5]], 2),
    ],
)
def test_calibration_stretches_by_the_shortfall_and_keeps_the_best_run(
    shortfalls, stretches, best, monkeypatch
):
    seen = []
    monkeypatch.setattr(
        correlation, "find_correlations", lambda _, s: seen.append(s) or [len(seen)]
    )
    assert calibrate([None], lambda values: np.array(shortfalls[values[0] - 1])) == [best]
    assert np.array(seen) == pytest.approx(np.array(stretches))


def test_model_without_correlations_is_not_run():
    assert calibrate(steps(0, 0), shortfall=None) == [0, 0]


def test_correlations_are_written_into_a_copy():
    first, second = own = steps(0, 0, traces=2)
    data = {"get": [first.step, {"choose": [second.step]}, "db.get"]}
    found = apply_correlations(data, own, [0.0, 0.7])
    assert found == {
        "get": [first.step, {"choose": [second.step | {"correlation": 0.7}]}, "db.get"]
    }
    assert "correlation" not in second.step
