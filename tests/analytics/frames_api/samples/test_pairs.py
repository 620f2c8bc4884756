"""A run and its replay are compared in pairs, and a growing queue is not its own excuse."""

import numpy as np
import polars as pl
import pytest

from foundation_lab.analytics import compare_samples, conclusion, quantile_difference

PAIRED = "compared in pairs"


def queue(seed, load=0.7, service=1.0, count=1_500, *, is_regular=False):
    """Return the requests of one server; `load` is that for a service time of 1."""
    chance = np.random.default_rng(seed)
    gaps, work = chance.exponential(1 / load, count), service * chance.exponential(1, count)
    gaps = np.full(count, 1 / load) if is_regular else gaps
    walk = np.append(0, np.cumsum(work[:-1] - gaps[1:]))
    durations, starts = walk - np.minimum.accumulate(walk) + work, gaps.cumsum()
    return pl.DataFrame({"start": starts, "time": starts + durations, "duration": durations})


@pytest.mark.parametrize(
    "replay",
    [
        pytest.param(queue(1, service=1.05), id="slower"),
        pytest.param(queue(1, service=1.05).sample(fraction=0.9, seed=1), id="some are missing"),
        pytest.param(queue(1, load=0.74), id="another rate"),
    ],
)
def test_small_change_shows_against_the_replay_but_not_against_another_seed(replay):
    found = compare_samples(queue(1), replay)
    assert 0 < found["low"][0] < found["difference"][0] < found["high"][0]
    assert PAIRED in conclusion(found).caption
    unpaired = compare_samples(queue(2), replay)
    assert not unpaired["is_significant"][0]
    assert PAIRED not in conclusion(unpaired).caption


def test_faster_replay_has_an_interval_below_zero():
    found = quantile_difference(queue(1, service=1.05), queue(1), q=0.5)
    assert found.low < found.difference < found.high < 0


def test_values_of_both_signs_are_paired_by_their_differences():
    first = queue(1).with_columns(pl.col("duration") - 3)
    found = compare_samples(first, first.with_columns(pl.col("duration") + 0.01))
    assert found["low", "high"].row(0) == pytest.approx((0.01, 0.01))


def test_runs_that_differ_only_by_rounding_are_equal():
    found = compare_samples(queue(1), queue(1).with_columns(pl.col("duration") * (1 + 1e-12)))
    assert not found["is_significant"].any()
    assert conclusion(found).outcome == "not found"


@pytest.mark.parametrize("load", [0.7, 1.5])
def test_two_seeds_with_the_same_regular_arrivals_are_not_paired(load):
    found = compare_samples(*(queue(seed, load, is_regular=True) for seed in (1, 2)))
    assert PAIRED not in conclusion(found).caption


def test_short_fault_in_a_replay_is_counted_piece_by_piece():
    is_hit = pl.int_range(pl.len()).is_between(700, 850)
    replay = queue(1).with_columns(pl.col("duration") * pl.when(is_hit).then(50).otherwise(1))
    found = compare_samples(queue(1), replay)
    assert "of 1,500 values, 151 rose and 0 fell" in conclusion(found).caption


def test_mean_of_an_overloaded_run_differs_from_that_of_a_healthy_one():
    found = compare_samples(queue(1, load=0.5), queue(2, load=1.5))
    # The mean wait is half of the last, which is a third of the work of 1,500 requests.
    assert 0 < found["low"][0] < 250 < found["high"][0] < 500
    assert conclusion(found).outcome == "found"


def test_large_difference_that_rests_on_one_incident_is_undecided():
    is_hit = pl.int_range(pl.len()).is_between(700, 850)
    second = queue(2).with_columns(pl.col("duration") + 100 * is_hit)
    runs = [rows.with_columns(service=pl.lit("db")) for rows in (queue(1), second)]
    found = compare_samples(*runs, by="service", q=0.5)
    assert conclusion(found).outcome == "undecided"
    assert "Inconclusive: the mean of db went from 3." in str(found)
    assert "with `lab.compare`" in str(found)
