"""Intervals, searches and effects against closed forms and scipy.

``FULL_STATISTICS=1 pytest -s -m ""`` repeats the experiments ten times as often, or more.
"""

import math
import os
import signal
import sys
from functools import partial

import numpy as np
import pytest
from numpy import quantile  # see `waits`
from scipy import stats

from foundation_lab import lab
from foundation_lab.analytics.streams.significance import latency_difference
from foundation_lab.errors import MissingExtra, SimulationFailed
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.aggregates.sketch import Sample
from tests.experiments.failing import with_failing_runs
from tests.experiments.harness.models import sweep_here, waits

FULL = "FULL_STATISTICS" in os.environ
find = partial(lab.find, workers=0, progress=False)
sensitivity = partial(lab.sensitivity, workers=0, progress=False)


@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "count", [20, pytest.param(1000 if FULL else 100, marks=pytest.mark.trials)]
)
def test_intervals_cover_the_mean_and_p99_of_the_wait_in_mm1(count):
    truth, covered = np.array([0.8 / 0.2, math.log(0.8 / 0.01) / 0.2]), []
    for first in range(0, 20 * count, 20):
        results = sweep_here(lambda seed: waits(seed, 10_500)[500:], seeds=range(first, first + 20))
        low, high = results.summary("value", "p99").select("low", "high").to_numpy().T
        covered.append((low <= truth) & (truth <= high))
    shares = np.mean(covered, axis=0)
    sys.stdout.write(f"mean and p99 covered: {shares}\n")
    assert shares == pytest.approx([0.95, 0.95], abs={20: 0.11, 100: 0.049, 1000: 0.02}[count])


def test_difference_of_percentiles_covers_the_truth():
    draw, covered = np.random.default_rng(1).exponential, []
    for _ in range(100):
        values = np.array([draw(1, (10, 300)), draw(2, (10, 300))])
        before, after = np.quantile(values, 0.9, axis=(1, 2))
        found = latency_difference(np.quantile(values, 0.9, axis=2), before, after, 0.8)
        covered.append(found.low < math.log(10) < found.high)
    assert 75 <= sum(covered) <= 95  # an interval of ratios is a little wide for a difference


@pytest.mark.parametrize("value", [0.0, 2.05, -3.3, math.inf])
def test_percentile_of_a_constant_is_exact(value):
    samples = [Sample.of(np.full(100, value))] * 3
    assert intervals.percentile(samples, 0.5, 0.95)[:3] == (value,) * 3


def test_interval_of_shares_stays_below_1_where_t_does_not():
    values = [0.99, 0.98, 0.99, 0.05, 0.97]
    summary = sweep_here(
        lambda seed: dict.fromkeys(("success", "x"), values[seed]), seeds=5
    ).summary()
    mean, odds = np.mean(values), stats.logistic
    ends = stats.t.interval(0.95, 4, odds.ppf(mean), stats.sem(values) / (mean * (1 - mean)))
    assert summary.select("low", "high").row(0) == pytest.approx(odds.cdf(ends))
    assert summary["high"][1] > 1


def test_flags_get_wilsons_interval_and_mcnemars_test():
    row = sweep_here(lambda seed, k: seed < k, {"k": [4, 11]}).summary().row(1, named=True)
    expected = stats.binomtest(11, 20).proportion_ci(method="wilson")
    assert (row["low"], row["high"]) == pytest.approx(tuple(expected))
    assert row["p_value"] == pytest.approx(stats.binomtest(7, 7).pvalue)
    assert 0 < row["difference_low"] < row["difference"] == 0.35 < row["difference_high"]


def test_many_equal_settings_are_not_marked():
    summary = sweep_here(
        lambda seed, n: np.random.default_rng([seed, n]).normal(), {"n": range(100)}, seeds=5
    ).summary()
    assert (summary["p_value"] < 0.05).any()
    assert not summary["significant"].any()


# -- find ------------------------------------------------------------------------------------------


def p99_wait(repetition, seed, size):
    return quantile(waits([repetition, seed], 5000, 0.7, 0.85 + 0.03 * size), 0.99)


@pytest.mark.timeout(600)
def test_find_keeps_the_limit_and_is_mostly_exact_between_close_values():
    limit = np.mean(
        [p99_wait(0, seed, size) for seed in range(4000 if FULL else 400) for size in (5, 6)]
    )
    searches = [
        find(partial(p99_wait, number + 1), "size", range(1, 17), "value", at_most=limit)
        for number in range(200 if FULL else 10)
    ]
    answers, runs = np.array([(each.value, len(each.results)) for each in searches]).T
    sys.stdout.write(f"answers: {np.bincount(answers)}, runs: {runs.mean()}\n")
    assert np.mean(answers >= 6) >= 0.95
    assert np.mean(answers == 6) >= 0.6
    assert runs.max() <= 200


def test_find_reports_a_value_at_the_limit_as_too_close():
    found = find(lambda seed, n: n + (-1) ** seed, "n", range(9), "value", at_least=4)
    assert (found.value, found.too_close) == (5, [4])
    assert found.steps.filter(value=4)["verdict"].item() == "undecided"
    assert any("undecided" in caution.lower() for caution in found.cautions)


@pytest.mark.parametrize("limit", [-1, 0, 1, 500, 999])
def test_find_returns_the_highest_load_among_descending_values(limit):
    found = find(lambda seed, rate: rate, "rate", range(999, -1, -1), at_most={"value": limit})
    assert (found.value, bool(found)) == (limit if limit >= 0 else None, limit >= 0)
    assert len(found.results) <= 100


@pytest.mark.parametrize("trouble", [lambda: 1 / 0, lambda: math.inf, lambda: 1000], ids=range(3))
@with_failing_runs
def test_find_does_not_trust_five_good_runs(trouble):
    def model(seed, n):
        return trouble() if n < 3 and seed % 7 == 6 else 0

    assert find(model, "n", range(6), "value", at_most=1).value == 3


def test_find_keeps_all_limits_and_needs_one():
    def model(seed, n):
        return {"a": -n, "b": n if n > 4 else None}

    assert find(model, "n", range(9), at_most={"a": -2}, at_least={"b": 7}).value == 7
    with pytest.raises(ValueError, match="needs a limit"):
        find(model, "n", range(9))


# -- sensitivity -----------------------------------------------------------------------------------


def test_effects_of_a_linear_model_are_its_slopes_times_the_ranges():
    pytest.importorskip("SALib")
    ranges = {"idle": (0, 1), "time": ("100ms", "2.1s"), "size": (1, 5)}
    effects = sensitivity(
        lambda seed, idle, time, size: 99 * seed + time - 3 * len(range(size)), ranges
    )
    assert effects["setting"].to_list() == ["size", "time", "idle"]
    expected = np.array([[12, -12, 0, 10], [2, 2, 0, 10], [0, 0, 0, 10]])
    assert effects.select("effect", "signed", "spread", "steps").to_numpy() == pytest.approx(
        expected
    )


def test_effects_equal_the_analysis_of_salib():
    morris, points = pytest.importorskip("SALib.analyze.morris"), []

    def model(seed, a, b):
        points.append((a, b, math.sin(9 * a) * (b + 1)))
        return points[-1][2]

    effects = sensitivity(model, {"a": (0.0, 1.0), "b": (0.0, 1.0)}).sort("setting")
    problem, table = {"num_vars": 2, "names": ["a", "b"], "bounds": [[0, 1]] * 2}, np.array(points)
    expected = morris.analyze(problem, table[:, :2], table[:, 2])
    for own, theirs in (("effect", "mu_star"), ("signed", "mu"), ("spread", "sigma")):
        assert effects[own].to_list() == pytest.approx(list(expected[theirs]))


@with_failing_runs
def test_sensitivity_warns_of_the_failed_runs_that_it_leaves_out():
    pytest.importorskip("SALib")
    with pytest.warns(UserWarning, match=r"\d+ of 20 runs failed.* a=0: ZeroDivisionError"):
        effects = sensitivity(lambda seed, a: 1 / a, {"a": (0, 3)})
    assert 0 < effects["steps"].item() < 10


@with_failing_runs
def test_sensitivity_reports_why_it_has_no_result(monkeypatch):
    pytest.importorskip("SALib")
    for ranges in ({}, {"a": (2, 1)}, {"a": 3}):
        with pytest.raises(ValueError, match="range"):
            sensitivity(lambda seed, a: a, ranges)
    with pytest.raises(SimulationFailed, match="ZeroDivisionError"):
        sensitivity(lambda seed, a: a / 0, {"a": (1, 2)})
    with pytest.raises(KeyboardInterrupt):
        sensitivity(lambda seed, a: signal.raise_signal(signal.SIGINT), {"a": (1, 2)})
    monkeypatch.setitem(sys.modules, "SALib.sample", None)
    with pytest.raises(MissingExtra, match="extra 'sensitivity'"):
        sensitivity(lambda seed, a: a, {"a": (1, 2)})


def test_sensitivity_warns_of_runs_without_a_value():
    pytest.importorskip("SALib")
    with pytest.warns(UserWarning, match=r"\d+ of 20 runs have no value for wait .* a=0$"):
        sensitivity(lambda seed, a: {"wait": a or math.nan, "cost": a}, {"a": (0, 3)})


def test_effect_has_students_interval_and_each_trajectory_its_own_seed():
    pytest.importorskip("SALib")
    slopes = [1, -9, 2]
    effects = sensitivity(lambda seed, a: slopes[seed] * a, {"a": (1, 3.0)}, trajectories=3)
    _, high = stats.t.interval(0.95, 2, 8, stats.sem([2, 18, 4]))
    assert effects.select("effect", "low", "high", "signed").row(0) == pytest.approx(
        (8, 0, high, -4)
    )


def test_setting_without_any_step_is_listed_last():
    pytest.importorskip("SALib")

    def model(seed, a, b):
        return {"wait": b if a < 0.5 else None}

    with pytest.warns(UserWarning, match="no value"):
        effects = sensitivity(model, {"a": (0, 1.0), "b": (0, 1.0)})
    assert effects.select("setting", "effect").rows() == [("b", pytest.approx(1)), ("a", None)]
