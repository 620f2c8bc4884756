"""False alarms stay at the stated level, and real differences are still found.

`FOUNDATION_LAB_TRIALS=200 pytest -s -m ""` on this file prints the rates more precisely.
"""

import os
from functools import partial

import numpy as np
import polars as pl
import pytest
from scipy import stats
from scipy.signal import lfilter

from foundation_lab import analytics
from foundation_lab.analytics.stats.permutations import evidence
from foundation_lab.analytics.stats.segmentation import best_division

TRIALS = int(os.environ.get("FOUNDATION_LAB_TRIALS", "50"))
ROWS = np.arange(200)


def waits(chance, count, load=0.9):
    """Return the waits of an M/M/1 queue after its warm-up (Lindley's recursion)."""
    steps = np.cumsum(chance.exponential(load, count + 3000) - chance.exponential(1, count + 3000))
    return (steps - np.minimum.accumulate(steps))[3000:]


NOISE = {
    "normal": lambda chance, count: chance.normal(size=count),
    "skewed": lambda chance, count: chance.lognormal(size=count) - np.exp(0.5),
    "rare": lambda chance, count: chance.poisson(0.1, count) - 0.1,
    "autocorrelated": lambda chance, count: lfilter([0.6], [1, -0.8], chance.normal(size=count)),
}
"""Series with the mean 0."""


def frame(values, **more):
    return pl.DataFrame({"time": np.arange(len(values)), "duration": values, **more})


def changes(values):
    return analytics.change_points(frame(values), "duration")["time"].to_list()


def shares(trial):
    """Return how often each result of a trial is true."""
    chance = np.random.default_rng(1)
    found = np.mean([trial(chance) for _ in range(TRIALS)], axis=0)
    print(os.environ["PYTEST_CURRENT_TEST"].partition("::")[2], found)  # noqa: T201 - for -s
    return found


def assert_rare(trial, level=0.05):
    assert np.max(shares(trial)) <= stats.binom.isf(0.005, TRIALS, level) / TRIALS


@pytest.mark.parametrize("kind", [*NOISE, "queue"])
@pytest.mark.grid
def test_equal_runs_rarely_differ(kind):
    def trial(chance):
        runs = (frame(NOISE.get(kind, waits)(chance, 5000)) for _ in range(2))
        return analytics.compare(*runs)["is_significant"].to_list()

    assert_rare(trial)


def test_queues_with_different_loads_differ_at_p99():
    def trial(chance):
        runs = (frame(waits(chance, 5000, load)) for load in (0.5, 0.9))
        return analytics.quantile_difference(*runs).is_significant

    assert shares(trial) > 0.9


@pytest.mark.parametrize(("q", "sign"), [(0.99, 1), (0.01, -1)])
def test_one_incident_makes_a_difference_in_the_tail(q, sign):
    before, after = sign * np.random.default_rng(1).exponential(size=(2, 5000))
    after[2000:2500] *= 20
    assert analytics.quantile_difference(frame(before), frame(after), q=q).is_significant


def test_interval_of_a_percentile_of_waits_holds_the_closed_form():
    def trial(chance):
        shuffled = frame(waits(chance, 5000, 0.8))[chance.permutation(5000)]
        found = analytics.percentiles(shuffled, q=[0.99], confidence=0.95)
        return not found["p99_low"][0] <= 4 * np.log(0.8 / 0.01) <= found["p99_high"][0]

    assert_rare(trial, level=0.08)


@pytest.mark.parametrize("kind", NOISE)
@pytest.mark.grid
def test_noise_rarely_has_a_change_point(kind):
    assert_rare(lambda chance: bool(changes(NOISE[kind](chance, 200))))


@pytest.mark.parametrize("count", [200, pytest.param(1000, marks=pytest.mark.trials)])
def test_waits_of_a_busy_queue_rarely_have_a_change_point(count):
    assert_rare(lambda chance: bool(changes(waits(chance, count))))


@pytest.mark.parametrize(
    "added", [60.0 * (ROWS >= 100), (ROWS - 100).clip(0)], ids=["step", "rise"]
)
def test_change_is_found_in_the_waits_of_a_busy_queue(added):
    assert shares(lambda chance: bool(changes(waits(chance, 200) + added))) > 0.9


STEPS = {
    "normal": lambda chance: chance.normal(1.0 * (ROWS >= 100)),
    "skewed": lambda chance: chance.lognormal(1.0 * (ROWS >= 100)),
    "rare": lambda chance: chance.poisson(0.1 + 0.5 * (ROWS >= 100)).astype(float),
    "autocorrelated": lambda chance: NOISE["autocorrelated"](chance, 200) + 4 * (ROWS >= 100),
}


@pytest.mark.parametrize("kind", STEPS)
@pytest.mark.grid
def test_step_is_found_as_often_as_by_plain_least_squares(kind):
    def trial(chance):
        values = STEPS[kind](chance)
        plain = best_division(values, 5, 3 * values.var() * np.log(200))
        return [any(abs(at - 100) <= 10 for at in each) for each in (changes(values), plain)]

    found, plain = shares(trial)
    assert found >= max(plain - 0.07, 0.7)


def test_smooth_rise_and_fall_is_not_taken_for_autocorrelation():
    assert changes(np.random.default_rng(1).normal(40 * np.sin(ROWS / 64))) == [
        pytest.approx(100, abs=10)
    ]


def move_together(first, second):
    return analytics.correlations(frame(first, other=second))["p_value"][0] < 0.05


@pytest.mark.parametrize("kind", [*NOISE, "queue"])
@pytest.mark.grid
def test_independent_series_rarely_move_together(kind):
    noise = NOISE.get(kind, waits)
    assert_rare(lambda chance: move_together(noise(chance, 200), noise(chance, 200)))


@pytest.mark.parametrize("kind", NOISE)
@pytest.mark.grid
def test_series_with_a_common_part_move_together(kind):
    def trial(chance):
        common, own = (NOISE[kind](chance, 200) for _ in range(2))
        return move_together(common, common + own)

    assert shares(trial) > 0.9


@pytest.mark.parametrize("common", [4, 6, 8])
def test_evidence_for_rare_events_is_near_fishers_exact_test(common):
    first = (np.arange(2000) < 40).astype(float)
    found = stats.chi2.sf(evidence(first, np.roll(first, 40 - common)), 1)
    assert 0.5 < found / stats.hypergeom.sf(common - 1, 2000, 40, 40) < 3


@pytest.mark.parametrize(
    ("kind", "count", "level"),
    [("normal", 20, 0.05), ("skewed", 20, 0.12), *((kind, 200, 0.06) for kind in NOISE)],
)
def test_interval_of_a_short_run_rarely_misses_the_mean(kind, count, level):
    def trial(chance):
        found = analytics.steady_state(frame(NOISE[kind](chance, count)))
        return not found["low"][0] <= 0 <= found["high"][0]

    assert_rare(trial, level)


def test_interval_of_a_busy_queue_holds_the_mean_wait_and_says_that_the_run_is_short():
    def trial(chance):
        (found,) = analytics.steady_state(frame(waits(chance, 1000))).to_dicts()
        return not found["low"] <= 8.1 <= found["high"], not found["is_too_short"]

    assert_rare(trial, level=0.08)


@pytest.mark.parametrize("kind", [*NOISE, "queue"])
@pytest.mark.grid
def test_long_run_is_not_too_short(kind):
    noise = NOISE.get(kind, partial(waits, load=0.7))
    found = analytics.steady_state(frame(noise(np.random.default_rng(1), 50_000)))
    assert not found["is_too_short"][0]
