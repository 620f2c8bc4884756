"""Following the remedy in the message of an analysis gives the right result."""

import ast
import itertools
import re
from datetime import date, time, timedelta
from functools import partial

import pandas as pd
import polars as pl
import pytest

from foundation_lab import analytics, lab

CALLS = pl.DataFrame({"time": range(300), "duration": [1.0, 2.0, 4.0] * 100, "service": "db"})


def remedy(analysis, pattern):
    with pytest.raises((ValueError, TypeError), match=pattern) as raised:
        analysis()
    return re.search(pattern, str(raised.value))[1]


@pytest.mark.parametrize(
    ("value", "dtype", "expected"),
    [
        (time(0, 1), pl.Time, 60),
        (date(1970, 1, 2), pl.Date, 86_400),
        (1500, pl.Datetime("ms"), 1.5),
        ("0.25", pl.String, 0.25),
        ("0.25", pl.Categorical, 0.25),
        (True, pl.Boolean, 1),
    ],
)
def test_advised_conversion_gives_seconds(value, dtype, expected):
    frame = pl.Series("duration", [value], dtype).to_frame().with_columns(time=0)
    code = remedy(lambda: analytics.steady_state(frame), r"(pl\.col.*)")
    converted = frame.with_columns(eval(code))
    assert analytics.steady_state(converted)["mean"].item() == pytest.approx(expected)


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        (pd.Series([time(0, 1)]), 60),
        (pd.Series([date(1970, 1, 2)]), 86_400),
        (pd.Series(["1970-01-01 00:00:01.5"], dtype="datetime64[ms]"), 1.5),
        (pd.Series(["0.25"]), 0.25),
        (pd.Series(["0.25"], dtype="category"), 0.25),
        (pd.Series(["0.25", 0.25]), 0.25),
        (pd.Series([True]), 1),
    ],
)
def test_advised_conversion_is_written_for_pandas(values, expected):
    values = values.rename_axis("time")
    names = {"frame": values.to_frame("duration"), "series": values, "pd": pd}
    for given in (names["frame"], values):
        code = remedy(partial(analytics.steady_state, given), r" with (.*)")
        assert analytics.steady_state(eval(code, names))["mean"].item() == pytest.approx(expected)


def test_advised_name_is_free_and_is_written_for_the_library():
    rows = CALLS.with_columns(low=pl.lit("a"))
    for given in (rows, rows.to_pandas(), rows.to_pandas().set_index("low")):
        code = remedy(partial(analytics.heat_map, given, by="low"), r"first with (.*)")
        assert set(analytics.heat_map(eval(code, {"frame": given}), by="my_low")["my_low"]) == {"a"}


def test_a_series_without_times_is_not_taken_for_one_value_per_second():
    series = pd.Series(range(20), name="depth")
    code = remedy(lambda: analytics.time_series(series), r"call (\.rename_axis\S*)")
    assert list(analytics.time_series(eval(f"series{code}"))["time"]) == list(range(20))


@pytest.mark.parametrize("value", ["250ms", [1.0]])
def test_cast_that_would_fail_is_not_advised(value):
    with pytest.raises(ValueError, match=r"[Cc]hoose a numeric column.$"):
        analytics.steady_state(pl.DataFrame({"time": [0], "duration": [value]}))


@pytest.mark.parametrize(
    ("analysis", "wrong"),
    [
        (lambda value: analytics.time_series(CALLS, value), 0),
        (lambda value: analytics.time_series(CALLS, value), "soon"),
        (lambda value: analytics.steady_state(CALLS, value), "durations"),
        (lambda value: lab.percentiles(CALLS, q=[value]).frame, 99),
        (lambda value: analytics.steady_state(CALLS, confidence=value), 95),
        (lambda value: analytics.heat_map(CALLS, bins=value), 0),
    ],
    ids=itertools.count(),
)
def test_advised_value_is_accepted(analysis, wrong):
    value = remedy(lambda: analysis(wrong), r"('\w+'|\d[\d.e-]*?)\)?[.?]?$")
    assert analysis(ast.literal_eval(value)).columns


def test_lengths_of_time_may_be_text_everywhere():
    found = analytics.time_series(CALLS, "1m30s", start="1m", end=timedelta(minutes=4))
    assert found.equals(analytics.time_series(CALLS, 90, start=60, end=240))
    assert analytics.mg1(1, "200ms", 1) == analytics.mg1(1, 0.2, 1)
    assert analytics.machine_repairman(3, "2s", 1) == analytics.machine_repairman(3, 2, 1)
