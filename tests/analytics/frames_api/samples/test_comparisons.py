"""Comparison of two runs or two weeks, against scipy and against how often it is right."""

import numpy as np
import polars as pl
import pytest
from scipy import stats
from scipy.signal import lfilter

from foundation_lab.analytics import compare, effect_size


def frame(values, **columns):
    return pl.DataFrame({"duration": values, **columns})


def test_means_and_effect_are_those_of_scipy():
    chance = np.random.default_rng(1)
    first, second = chance.normal(5, 1, 400), chance.normal(5.3, 2, 300)
    row = compare(frame(first), frame(second)).row(0, named=True)
    expected = stats.ttest_ind(second, first, equal_var=False)
    interval = expected.confidence_interval()
    assert row["statistic"] == "mean"
    assert (row["low"], row["high"]) == pytest.approx((interval.low, interval.high), abs=0.002)
    dominance = 2 * stats.mannwhitneyu(second, first).statistic / (400 * 300) - 1
    assert row["effect"] == pytest.approx(dominance)
    assert effect_size(frame(first), frame(second)) == pytest.approx(dominance)


def test_equal_runs_of_a_queue_rarely_differ():
    chance = np.random.default_rng(2)
    time = np.arange(2000)
    wrong = 0
    for _ in range(30):
        runs = lfilter([1], [1, -0.9], chance.normal(size=(2, 2200)))[:, 200:]
        found = compare(*(frame(run, time=time) for run in runs), q=[0.5, 0.9])
        wrong += found["is_significant"].sum()
    assert wrong <= 11  # of 90 comparisons that depend on each other; 4.5 are expected


def test_the_last_week_is_compared_with_the_one_before():
    hours = pl.DataFrame(
        {
            "timestamp": pl.datetime_range(
                pl.datetime(2026, 1, 1), pl.datetime(2026, 1, 28, 23), "1h", eager=True
            )
        }
    )
    traffic = hours.with_columns(
        rate=pl.when(pl.col("timestamp") >= pl.datetime(2026, 1, 22)).then(20.0).otherwise(10.0)
        + pl.col("timestamp").dt.hour() / 10
    )
    found = compare(traffic, column="rate", window="7d", q=[0.5], time="timestamp")
    assert found["difference"].to_list() == pytest.approx([10, 10])
    assert found["first"][0] == pytest.approx(11.15)


def test_groups_of_one_run_only_and_short_ones_have_no_interval():
    before = frame([1.0] * 30, service=["db"] * 29 + ["web"])
    after = frame([2.0] * 30, service=["db"] * 29 + ["cache"])
    found = compare(before, after, by="service", q=[0.5]).filter(statistic="p50")
    columns = ["service", "first", "second", "difference", "is_significant"]
    assert found.select(columns).rows() == [
        ("db", 1.0, 2.0, 1.0, True),
        ("web", 1.0, None, None, None),
        ("cache", None, 2.0, None, None),
    ]


def test_one_frame_needs_a_window():
    with pytest.raises(ValueError, match=r"one of `second` .* or `window`"):
        compare(frame([1.0]))
