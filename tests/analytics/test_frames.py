"""Every analysis takes frames as users have them, and its result feeds the next analysis."""

import numpy as np
import pandas as pd
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import analytics

ROWS = 400
SECONDS = np.arange(ROWS) * 300.0
VALUES = 50 + np.sin(np.arange(ROWS) / 7) + 20 * (np.arange(ROWS) == 350)


@pytest.fixture
def plain():
    """Return a series with its time in seconds."""
    return pl.DataFrame(
        {
            "time": SECONDS,
            "value": VALUES,
            "host": ["a", "b"] * (ROWS // 2),
            "outcome": ["ok", "ok", "error", "ok"] * (ROWS // 4),
        }
    )


@pytest.fixture
def dated(plain):
    """Return the same series as a monitoring system exports it."""
    instants = pl.datetime(2026, 3, 1) + pl.duration(microseconds=pl.col("time") * 1e6)
    return plain.select(
        timestamp=instants.dt.to_string("%Y-%m-%d %H:%M:%S"),
        value="value",
        host="host",
        outcome="outcome",
    )


ANALYSES = {
    "anomalies": lambda frame, **time: analytics.anomalies(frame, "value", **time),
    "scores": lambda frame, **time: analytics.anomaly_scores(frame, "value", **time),
    "moving average": lambda frame, **time: analytics.moving_average(frame, "value", "1h", **time),
    "ewma": lambda frame, **time: analytics.ewma(frame, "value", "1h", **time),
    "tumbling": lambda frame, **time: analytics.tumbling(frame, "1h", "value", **time),
    "align": lambda frame, **time: analytics.align(frame, "1h", "value", by="host", **time),
    "heat map": lambda frame, **time: analytics.heat_map(frame, "value", "1h", bins=4, **time),
    "red metrics": lambda frame, **time: analytics.red_metrics(frame, "value", "1h", **time),
    "baseline": lambda frame, **time: analytics.baseline(frame, "value", period="1d", **time),
    "steady state": lambda frame, **time: analytics.steady_state(frame, "value", "host", **time),
}
"""Analyses whose result has a time."""

SUMMARIES = {
    "percentiles": lambda frame, **time: analytics.percentiles(
        frame, "value", "host", confidence=0.95
    ),
    "histogram": lambda frame, **time: analytics.histogram(frame, "value", "host", bins=5),
    "cdf": lambda frame, **time: analytics.cdf(frame, "value", "host"),
    "trends": lambda frame, **time: analytics.trends(frame, "value", "host", **time),
    "correlations": lambda frame, **time: analytics.correlations(
        frame, "value", "host", "1h", **time
    ),
    "compare": lambda frame, **time: analytics.compare(
        frame, column="value", by="host", window="10h", **time
    ),
}
"""Analyses whose result has none."""

EVERY = {
    **ANALYSES,
    **SUMMARIES,
    "change points": lambda frame: analytics.change_points(frame, strictness=0.1),
}


@pytest.mark.parametrize("analysis", EVERY.values(), ids=EVERY)
def test_a_frame_comes_back_as_the_kind_that_was_given(plain, analysis):
    result = analysis(plain)
    assert not result.is_empty()
    lazy, pandas = analysis(plain.lazy()), analysis(plain.to_pandas())
    assert isinstance(lazy, pl.LazyFrame)
    assert_frame_equal(lazy.collect(), result)
    assert isinstance(pandas, pd.DataFrame)
    assert list(pandas.columns) == result.columns


@pytest.mark.parametrize("analysis", ANALYSES.values(), ids=ANALYSES)
def test_text_dates_in_another_column_give_the_same_numbers(plain, dated, analysis):
    result, expected = analysis(dated, time="timestamp"), analysis(plain)
    times = {"time", "timestamp", "start", "end"}
    numbers = [name for name in expected.columns if name not in times]
    assert_frame_equal(result.select(numbers), expected.select(numbers))
    (instants,) = [name for name in result.columns if name in times - {"end"}]
    first = result[instants][0] if result[instants].dtype != pl.String else result[instants][0][:4]
    assert str(first).startswith("2026")


@pytest.mark.parametrize("analysis", SUMMARIES.values(), ids=SUMMARIES)
def test_dates_as_text_give_the_same_summary(plain, dated, analysis):
    assert_frame_equal(analysis(dated, time="timestamp"), analysis(plain))


@pytest.mark.parametrize("name", EVERY)
def test_rows_may_be_shuffled(plain, name):
    shuffled = plain.sample(fraction=1, shuffle=True, seed=3)
    expected, found = EVERY[name](plain), EVERY[name](shuffled).select(EVERY[name](plain).columns)
    assert_frame_equal(found, expected, check_row_order=False)


MESSY = {
    "no row": {"value": []},
    "one row": {"value": [1.0]},
    "nulls only": {"value": [None] * 60},
    "one constant": {"value": [7.0] * 60},
    "gaps and infinities": {"value": [1.0, None, np.nan, np.inf, -np.inf, 2.0] * 10},
    "one instant": {"value": [1.0, 2.0, 3.0] * 20, "time": [5.0] * 60},
    "huge numbers": {"value": [1e100, -1e100, 3e100] * 20},
    "squares overflow": {"value": [1e160, -1e160, 3e160] * 20},
    "squares vanish": {"value": [1e-170, -1e-170, 3e-170] * 20},
}


@pytest.mark.parametrize("case", MESSY)
@pytest.mark.parametrize("name", EVERY)
def test_a_messy_series_gives_no_error_and_no_nan(name, case):
    values = MESSY[case]["value"]
    times = MESSY[case].get("time", np.arange(len(values)) * 900.0)
    frame = pl.DataFrame(
        {"time": times, "value": values, "host": ["a"] * len(values), "outcome": "ok"},
        schema={"time": pl.Float64, "value": pl.Float64, "host": pl.String, "outcome": pl.String},
    )
    result = EVERY[name](frame)
    new = [each for each in result.columns if each not in frame.columns]
    numbers = result.select(new).select(pl.selectors.float())
    if case != "gaps and infinities":
        assert not numbers.select(pl.any_horizontal(pl.all().is_nan()).any()).to_series().any()
    if name not in ("percentiles", "compare") and not values:
        assert result.is_empty()


@pytest.mark.parametrize(
    "dtype",
    [pl.Datetime("ms"), pl.Datetime("ns", "Asia/Tokyo"), pl.Date, pl.Duration, pl.Time, pl.String],
    ids=str,
)
@pytest.mark.parametrize("analysis", EVERY.values(), ids=EVERY)
def test_frame_without_rows_gives_none_whatever_the_type_of_its_time(plain, analysis, dtype):
    found = analysis(plain.clear().with_columns(pl.Series("time", [], dtype)))
    assert (found.height, found.columns) == (0, analysis(plain.clear()).columns)


@pytest.mark.parametrize("analysis", EVERY.values(), ids=EVERY)
def test_decimal_times_give_the_same_result_as_floats(plain, analysis):
    found = analysis(plain.cast({"time": pl.Decimal(20, 3)}))
    assert_frame_equal(found.cast({pl.selectors.decimal(): pl.Float64}), analysis(plain))


def test_the_result_of_one_analysis_feeds_the_next(dated):
    hours = analytics.tumbling(dated, "1h", "value", time="timestamp")
    assert analytics.trend(hours, "mean").count == len(hours)
    smooth = analytics.moving_average(hours, "mean", "3h")
    assert smooth["start"].dtype == pl.Datetime
    side_by_side = analytics.align(dated, "1h", "value", by="host", time="timestamp")
    lags = analytics.lag_correlation(side_by_side, "a", "b", width="1h", max_lag="4h")
    assert analytics.best_lag(lags).lag == 0


def test_distribution_of_a_file_with_a_text_column_time(dated):
    load = dated.rename({"timestamp": "time"})
    assert analytics.histogram(load, "value", bins=3)["count"].sum() == ROWS
    assert analytics.cdf(load, "value")["share"][-1] == 1


def test_index_of_pandas_with_times_is_a_column(dated):
    instants = dated.with_columns(pl.col("timestamp").str.to_datetime()).to_pandas()
    indexed = instants.set_index("timestamp")
    for frame, name in ((indexed, "timestamp"), (indexed.rename_axis(None), "time")):
        found = analytics.anomalies(frame, "value")
        assert [str(each) for each in found[name]] == ["2026-03-02 05:10:00"]


GROUPED = {
    "anomalies": analytics.anomalies,
    "scores": analytics.anomaly_scores,
    "moving average": analytics.moving_average,
    "ewma": analytics.ewma,
}


@pytest.mark.parametrize("analysis", GROUPED.values(), ids=GROUPED)
def test_windows_of_one_group_after_the_other_can_be_analysed(plain, analysis):
    windows = analytics.tumbling(plain, "15m", "value", by="host")
    assert not windows["start"].is_sorted()
    found = analysis(windows, "mean", by="host")
    expected = analysis(windows.sort("start", maintain_order=True), "mean", by="host")
    assert_frame_equal(found, expected.sort("host", maintain_order=True))
    in_order = windows.sort("start", maintain_order=True)
    assert_frame_equal(analysis(windows, "mean"), analysis(in_order, "mean"))


def test_exported_monitoring_data_needs_no_conversion(dated, tmp_path):
    dated.write_csv(tmp_path / "ec2_cpu.csv")
    found = analytics.anomalies(pl.read_csv(tmp_path / "ec2_cpu.csv"), "value", time="timestamp")
    assert found["timestamp"].to_list() == ["2026-03-02 05:10:00"]


def test_windows_of_epoch_times_begin_near_the_first_event():
    frame = pl.DataFrame({"time": SECONDS + 1_772_323_200.0, "value": VALUES})
    windows = analytics.tumbling(frame, 3600.0, "value")
    assert len(windows) == 34
    assert windows["start"][0] == 1_772_323_200.0


def test_start_column_replaces_a_missing_time_column():
    calls = pl.DataFrame({"start": [0.0, 1.0], "time": [5.0, 2.0], "duration": [5.0, 1.0]})
    averages = analytics.ewma(calls, time="start")
    assert averages.columns == ["start", "time", "duration", "ewma"]
    assert averages["time"].to_list() == [5.0, 2.0]


@pytest.mark.parametrize("length", ["5 moments", "m", ""])
def test_invalid_duration_text_is_rejected(plain, length):
    with pytest.raises(
        ValueError, match=r"window=.* is not a valid duration; use a number of seconds"
    ):
        analytics.tumbling(plain, length)


CALLS = pl.DataFrame(
    {
        "sequence": [1, 2, 3],
        "parent": [3, 3, None],
        "start": [1.0, 4.0, 0.0],
        "time": [3.0, 5.0, 6.0],
        "kind": ["backend", "backend", "client"],
        "service": ["db", "db", "web"],
        "outcome": ["error", "ok", "ok"],
        "duration": [2.0, 1.0, 6.0],
        "correlation_id": ["a", "a", "a"],
        "event": ["call", "call", "call"],
        "fault_id": ["hang", None, None],
        "from": ["a", "b", "a"],
        "to": ["b", "a", "b"],
        "work": [1.0, None, 2.0],
        "size": [1, 2, 3],
    }
)

OF_CALLS = {
    "self times": analytics.self_times,
    "critical path": analytics.critical_path,
    "service map": analytics.service_map,
    "journeys": analytics.journeys,
    "correlate": lambda calls: analytics.correlate(calls, calls),
    "affected": lambda calls: analytics.affected(calls, calls, "hang"),
    "agent activity": analytics.agent_activity,
    "lags": lambda calls: analytics.lag_correlation(
        calls, "duration", "sequence", window=1, max_lag=0, min_pairs=3
    ),
}


@pytest.mark.parametrize("analysis", OF_CALLS.values(), ids=OF_CALLS)
def test_calls_may_be_of_any_kind_of_frame(analysis):
    expected = analysis(CALLS)
    assert_frame_equal(analysis(CALLS.lazy()).collect(), expected)
    found = analysis(CALLS.to_pandas())
    assert isinstance(found, pd.DataFrame)
    assert found.shape == expected.shape


def test_numbers_are_computed_from_any_kind_of_frame():
    lags = pl.DataFrame({"lag": [0.0, 1.0], "pearson": [0.1, 0.9], "pairs": [9, 8]})
    for frame, found in ((CALLS, lags), (CALLS.lazy(), lags.lazy())):
        assert analytics.littles_law(frame, end="time").mean_number == 1.5
        assert analytics.best_lag(found).lag == 1
    assert analytics.littles_law(CALLS.to_pandas(), end="time").mean_number == 1.5
