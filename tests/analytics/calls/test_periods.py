"""Frames with a row for each period are not taken for calls, and calls are not taken for them."""

import warnings

import numpy as np
import pandas as pd
import polars as pl
import pytest

from foundation_lab import lab
from foundation_lab.analytics.calls.periods import require_one_row_per_call
from foundation_lab.reporting import charts, views

START = pd.Timestamp("2026-03-02 10:00")
DRAW = np.random.default_rng(1)
CALLS = pd.DataFrame(
    {"duration": DRAW.exponential(0.2, 300).round(3), "service": DRAW.choice(["a", "b"], 300)},
    START + pd.to_timedelta(np.sort(DRAW.uniform(0, 200, 300)), unit="s"),
)
ROWS = pl.from_pandas(CALLS.reset_index(names="time"))
MEAN = pl.col("duration").mean()


def probes(every, **columns):
    times = pd.date_range(START, periods=50, freq=every)
    return pd.DataFrame({"duration": CALLS["duration"].to_numpy()[:50], **columns}, times)


PROBABLY_PERIODS = {
    "series": lambda: CALLS["duration"].resample("10s").mean(),
    "largest": lambda: CALLS.resample("10s").agg({"duration": "max"}),
    "empty periods": lambda: CALLS["duration"].resample("1s").mean(),
    "dropped periods": lambda: CALLS["duration"].resample("2s").mean().dropna().reset_index(),
    "by service": lambda: CALLS.groupby("service").resample("20s")[["duration"]].mean()[:15],
    "timedeltas": lambda: pd.to_timedelta(CALLS["duration"], unit="s").resample("10s").mean(),
    "polars": lambda: ROWS.group_by_dynamic("time", every="10s").agg(MEAN),
    "lazy": lambda: ROWS.lazy().group_by(pl.col("time").dt.truncate("10s")).agg(MEAN),
    "counts": lambda: ROWS.group_by_dynamic("time", every="1s").agg(MEAN, pl.len()),
}
PERIODS = {
    "two levels": lambda: CALLS.resample("10s").agg({"duration": ["min", "max"]}),
    "statistics": lambda: CALLS["duration"].resample("10s").agg(["mean", "count"]),
    "windows": lambda: lab.percentiles(ROWS, window=10).frame,
    "ids": lambda: CALLS.assign(sequence=range(300)).resample("1min").mean(numeric_only=True),
}
REAL_CALLS = {
    "random times": lambda: CALLS.assign(count=3),
    "load test": lambda: probes("100ms"),
    "one a second": lambda: probes("1s") / 3,
    "probe with outcomes": lambda: probes("10s", outcome="ok"),
    "probe from a file": lambda: probes("10s").reset_index(names="time"),
    "times in minutes": lambda: CALLS.set_axis(CALLS.index.floor("10s")).assign(count=3),
    "ids": lambda: probes("10s", id=list(map(str, range(50))), count=3),
    "few": lambda: probes("10s")[:4],
    "no durations": lambda: probes("10s", duration="-"),
    "no times": lambda: CALLS.reset_index(drop=True),
    "no real times": lambda: pl.DataFrame({"time": [True, False], "duration": 1.0}),
}


@pytest.mark.parametrize("name", PROBABLY_PERIODS)
def test_probable_periods_give_a_warning(name):
    with pytest.warns(UserWarning, match=r"a row every \d+ s.* counted as one call"):
        require_one_row_per_call(PROBABLY_PERIODS[name]())


@pytest.mark.parametrize("name", PERIODS)
def test_periods_are_refused(name):
    with pytest.raises(TypeError, match=r"one row per call.* before resample"):
        require_one_row_per_call(PERIODS[name]())


@pytest.mark.parametrize("name", REAL_CALLS)
def test_calls_give_no_warning(name):
    with warnings.catch_warnings(record=True, action="always") as caught:
        require_one_row_per_call(REAL_CALLS[name]())
    assert not caught


@pytest.mark.parametrize(
    "function",
    [
        lab.investigate,
        lambda frame: lab.compare(CALLS, frame),
        charts.throughput,
        views.explore,
    ],
)
def test_each_function_that_counts_calls_checks_its_frame(function):
    with pytest.raises(TypeError, match="one row per call"):
        function(PERIODS["ids"]())


def test_analyses_read_a_resampled_duration_as_a_series(tmp_path):
    requests = lab.run("first_run", until=6).to_pandas("requests")
    means = requests[["duration"]].resample("500ms").mean()
    for analysis in (lab.percentiles, lab.trends):
        assert analysis(means).frame.equals(analysis(means, kind="series").frame)
    assert "stream" in lab.percentiles(means, kind="requests").frame
    with pytest.raises(TypeError, match="resampled"):
        lab.report(means.rename(columns={"duration": "duration_s"}), tmp_path / "means.html")


def test_analyses_warn_of_probable_periods():
    with pytest.warns(UserWarning, match='kind="series"'):
        lab.percentiles(PROBABLY_PERIODS["largest"]())
