"""Correlations of all pairs, against those of single pairs and against chance."""

import numpy as np
import polars as pl
import pytest
from scipy.signal import lfilter

from foundation_lab.analytics import best_lag, correlations, lag_correlation


def series(count, rows, likeness, seed):
    """Return independent series whose neighbouring values are alike."""
    chance = np.random.default_rng(seed)
    values = lfilter([1], [1, -likeness], chance.normal(size=(count, rows + 200)))[:, 200:]
    return pl.DataFrame(
        {"time": np.arange(rows) * 2.0, **{f"s{n}": values[n] for n in range(count)}}
    )


@pytest.mark.parametrize("has_gaps", [False, True])
def test_each_pair_has_the_lag_and_correlation_that_it_has_alone(has_gaps):
    frame = series(4, 150, 0.6, seed=1)
    if has_gaps:
        frame = frame.with_columns(s1=pl.when(pl.col("time") % 14 > 0).then("s1"))
    found = correlations(frame, max_lag=30)
    assert len(found) == 6
    for row in found.iter_rows(named=True):
        alone = lag_correlation(frame, row["first"], row["second"], window=2, max_lag=30)
        expected = best_lag(alone)
        assert (row["lag"], row["pairs"]) == (expected.lag, expected.pairs)
        assert row["correlation"] == pytest.approx(expected.correlation)


@pytest.mark.parametrize("likeness", [0.0, 0.9])
def test_unrelated_series_rarely_move_together(likeness):
    smallest = [
        correlations(series(4, 200, likeness, seed), max_lag=40)["p_value"][0] for seed in range(40)
    ]
    assert sum(p_value < 0.05 for p_value in smallest) <= 5  # 2 are expected at the most


def test_services_that_follow_each_other_are_found_among_others():
    frame = series(5, 400, 0.5, seed=3).with_columns(s4=pl.col("s1").shift(3) + pl.col("s0") / 4)
    events = frame.unpivot(index="time", variable_name="service", value_name="duration")
    first, second = correlations(events, "duration", "service", 2.0).head(2).to_dicts()
    assert (first["first"], first["second"], first["lag"]) == ("s1", "s4", 6.0)
    assert first["p_value"] < 1e-6 < second["p_value"]


def test_time_before_the_first_event_is_no_common_silence():
    chance = np.random.default_rng(1)
    events = pl.DataFrame(
        {"time": np.sort(chance.uniform(0, 300, 3000)), "service": chance.choice(["a", "b"], 3000)}
    )
    later = events.with_columns(pl.col("time") + 3000)
    options = {"by": "service", "window": 1.0, "max_lag": 5}
    found = correlations(later, **options)
    assert found["p_value"][0] > 0.05
    assert found["pairs"].to_list() == correlations(events, **options)["pairs"].to_list()


def test_a_constant_has_no_correlation():
    frame = series(2, 100, 0, seed=4).with_columns(flat=1.0)
    found = correlations(frame).filter(second="flat")
    assert found["correlation"].null_count() == found["p_value"].null_count() == 2


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"by": "s0", "window": 0}, "window=0 .* finite number > 0"),
        ({"by": "s0", "window": 1, "column": ["s1"]}, "single column .*`by`"),
        ({"column": ["s9"]}, "column='s9' is not a column"),
        ({"max_lag": -1}, "max_lag=-1 .* finite number >= 0"),
    ],
)
def test_what_cannot_be_correlated_is_refused(arguments, message):
    with pytest.raises(ValueError, match=message):
        correlations(series(2, 20, 0, seed=5), **arguments)


def test_calls_of_one_service_are_compared_in_their_whole_windows():
    """The first calls are at 5.5 s and the last at 44.5 s, so 38 windows are whole."""
    counts = np.random.default_rng(1).integers(1, 9, 40)
    calls = pl.DataFrame(
        {"time": np.arange(5.5, 45).repeat(counts), "duration": counts.repeat(counts) / 100}
    ).with_columns(
        start=pl.col("time") - pl.col("duration"),
        sequence=pl.int_range(pl.len()),
        parent=pl.lit(None, pl.Int64),
        kind=pl.lit("backend"),
        service=pl.lit("db"),
        outcome=pl.lit("ok"),
    )
    (row,) = correlations(calls, window=1).drop_nulls("correlation").to_dicts()
    assert {row["first"], row["second"]} == {"rate", "duration"}
    assert (row["correlation"], row["pairs"]) == (pytest.approx(1), 38)
