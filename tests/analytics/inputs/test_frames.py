"""Every analysis takes frames as users have them, and its result feeds the next analysis."""

import numpy as np
import pandas as pd
import polars as pl
import pytest
from polars.testing import assert_frame_equal

from foundation_lab import analytics, lab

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
    "heat map": lambda frame, **time: analytics.heat_map(frame, "value", "1h", bins=4, **time),
    "steady state": lambda frame, **time: analytics.steady_state(frame, "value", "host", **time),
    "time series": lambda frame, **time: analytics.time_series(frame, "1h", by="host", **time),
}
"""Analyses that return a frame of the kind that they were given."""

VERBS = {
    verb.__name__: lambda frame, verb=verb, **time: (
        verb(frame.drop("outcome"), column="value", by="host", **time).frame
    )
    for verb in (lab.percentiles, lab.histogram, lab.trends, lab.anomalies, lab.correlations)
}

EVERY = ANALYSES | VERBS


@pytest.mark.parametrize("analysis", ANALYSES.values(), ids=ANALYSES)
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


@pytest.mark.parametrize("analysis", VERBS.values(), ids=VERBS)
def test_dates_as_text_give_the_same_summary(plain, dated, analysis):
    found, expected = analysis(dated, time="timestamp"), analysis(plain)
    assert_frame_equal(*(each.drop("start", "end", strict=False) for each in (found, expected)))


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
    if name in VERBS and not values:
        with pytest.raises(ValueError, match="no rows"):
            VERBS[name](frame)
        return
    result = EVERY[name](frame)
    new = [each for each in result.columns if each not in frame.columns]
    numbers = result.select(new).select(pl.selectors.float())
    if case != "gaps and infinities":
        assert not numbers.select(pl.any_horizontal(pl.all().is_nan()).any()).to_series().any()
    if not values:
        assert result.is_empty()


@pytest.mark.parametrize(
    "dtype",
    [pl.Datetime("ms"), pl.Datetime("ns", "Asia/Tokyo"), pl.Date, pl.Duration, pl.Time, pl.String],
    ids=str,
)
@pytest.mark.parametrize("analysis", ANALYSES.values(), ids=ANALYSES)
def test_frame_without_rows_gives_none_whatever_the_type_of_its_time(plain, analysis, dtype):
    found = analysis(plain.clear().with_columns(pl.Series("time", [], dtype)))
    assert (found.height, found.columns) == (0, analysis(plain.clear()).columns)


@pytest.mark.parametrize("analysis", EVERY.values(), ids=EVERY)
def test_decimal_times_give_the_same_result_as_floats(plain, analysis):
    found = analysis(plain.cast({"time": pl.Decimal(20, 3)}))
    assert_frame_equal(found.cast({pl.selectors.decimal(): pl.Float64}), analysis(plain))


def test_the_result_of_one_analysis_feeds_the_next(dated):
    hours = analytics.time_series(dated, "1h", by="host", time="timestamp")
    assert lab.percentiles(hours).frame["series", "count"].rows() == [("a", 34), ("b", 34)]
    assert analytics.time_series(hours, "3h")["time"].dtype == pl.Datetime


def test_distribution_of_a_file_with_a_text_column_time(dated):
    load = dated.select("value", time="timestamp")
    assert lab.histogram(load, column="value", bins=3).frame["count"].sum() == ROWS


def test_index_of_pandas_with_times_is_a_column(dated):
    instants = dated.with_columns(pl.col("timestamp").str.to_datetime()).to_pandas()
    indexed = instants.set_index("timestamp")
    for frame in (indexed, indexed.rename_axis(None)):
        found = lab.anomalies(frame[["value"]]).frame
        assert [str(each) for each in found["start"]] == ["2026-03-02 05:10:00"]


def test_exported_monitoring_data_needs_no_conversion(dated, tmp_path):
    dated.select("timestamp", "value").write_csv(tmp_path / "ec2_cpu.csv")
    found = lab.anomalies(pl.read_csv(tmp_path / "ec2_cpu.csv")).frame
    assert [str(each) for each in found["start"]] == ["2026-03-02 05:10:00"]


def test_windows_of_epoch_times_begin_near_the_first_event():
    frame = pl.DataFrame({"time": SECONDS + 1_772_323_200.0, "value": VALUES})
    windows = analytics.heat_map(frame, "value", 3600.0, bins=1)
    assert len(windows) == 34
    assert windows["time"][0] == 1_772_323_200.0


def test_start_column_replaces_a_missing_time_column():
    calls = pl.DataFrame({"start": [0.0, 1.0], "time": [5.0, 2.0], "duration": [5.0, 1.0]})
    for given, time in ((calls, "start"), (calls.drop("time"), "time")):
        assert analytics.heat_map(given, window=1, bins=1, time=time)["time"].to_list() == [0, 1]


@pytest.mark.parametrize("length", ["5 moments", "m", ""])
def test_invalid_duration_text_is_rejected(plain, length):
    with pytest.raises(
        ValueError, match=r"window=.* is not a valid duration; use a number of seconds"
    ):
        analytics.time_series(plain, length)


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
}


@pytest.mark.parametrize("analysis", OF_CALLS.values(), ids=OF_CALLS)
def test_calls_may_be_of_any_kind_of_frame(analysis):
    expected = analysis(CALLS)
    assert_frame_equal(analysis(CALLS.lazy()).collect(), expected)
    found = analysis(CALLS.to_pandas())
    assert isinstance(found, pd.DataFrame)
    assert found.shape == expected.shape


def test_numbers_are_computed_from_any_kind_of_frame():
    for frame in (CALLS, CALLS.lazy(), CALLS.to_pandas()):
        assert analytics.littles_law(frame, end="time").mean_number == 1.5
