"""False alarms stay at the stated level, and real effects are still found.

`FOUNDATION_LAB_TRIALS=200 pytest -s -m ""` on this file prints the rates more precisely.
"""

import os
from functools import partial

import numpy as np
import polars as pl
import pytest
from scipy import stats
from scipy.signal import lfilter

from foundation_lab import analytics, lab
from foundation_lab.analytics.stats.permutations import evidence_by_row

TRIALS = int(os.environ.get("FOUNDATION_LAB_TRIALS", "50"))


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


def shares(trial):
    """Return how often each result of a trial is true."""
    chance = np.random.default_rng(1)
    found = np.mean([trial(chance) for _ in range(TRIALS)], axis=0)
    print(os.environ["PYTEST_CURRENT_TEST"].partition("::")[2], found)  # noqa: T201 - for -s
    return found


def assert_rare(trial, level=0.05):
    assert np.max(shares(trial)) <= stats.binom.isf(0.005, TRIALS, level) / TRIALS


def move_together(first, second):
    return (
        lab.correlations(frame(first, other=second).rename({"duration": "one"})).outcome == "found"
    )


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
    (found,) = stats.chi2.sf(evidence_by_row(first[None], np.roll(first, 40 - common)[None]), 1)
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
