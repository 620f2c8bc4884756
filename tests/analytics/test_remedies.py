"""Following the remedy in the message of an analysis gives the right result."""

import ast
import itertools
import re
from datetime import date, time, timedelta
from functools import partial

import pandas as pd
import polars as pl
import pytest

from foundation_lab import analytics

CALLS = pl.DataFrame(
    {"time": range(300), "duration": [1.0, 2.0, 4.0] * 100, "service": "db", "outcome": 200}
)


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
    frame = pl.Series("duration", [value], dtype).to_frame()
    code = remedy(lambda: analytics.percentiles(frame), r"(pl\.col.*)")
    converted = frame.with_columns(eval(code))
    assert analytics.percentiles(converted)["p50"].item() == pytest.approx(expected)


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
    names = {"frame": values.to_frame("duration"), "series": values, "pd": pd}
    for given in (names["frame"], values):
        code = remedy(partial(analytics.percentiles, given), r" with (.*)")
        assert analytics.percentiles(eval(code, names))["p50"].item() == pytest.approx(expected)


def test_advised_renaming_is_written_for_pandas():
    frame = CALLS.with_columns(ewma=1.0).to_pandas()
    series = frame.set_index("time")["ewma"]
    for given in (frame, frame.set_index("ewma"), series):
        code = remedy(partial(analytics.ewma, given), r"first with (.*)")
        assert analytics.ewma(eval(code, {"frame": given, "series": given}))["ewma"][0] == 1


def test_a_series_without_times_is_not_taken_for_one_value_per_second():
    series = pd.Series(range(20), name="depth")
    code = remedy(lambda: analytics.trend(series), r"call (\.rename_axis\S*)")
    assert analytics.trend(eval(f"series{code}")).slope_per_second == 1


@pytest.mark.parametrize("value", ["250ms", [1.0]])
def test_cast_that_would_fail_is_not_advised(value):
    with pytest.raises(ValueError, match=r"[Cc]hoose a numeric column.$"):
        analytics.percentiles(pl.DataFrame({"duration": [value]}))


def test_advised_name_is_free():
    frame = CALLS.with_columns(ewma=0)
    names = remedy(lambda: analytics.ewma(frame), r"frame\.rename\((.*)\)")
    assert analytics.ewma(frame.rename(ast.literal_eval(names)))["ewma"][0] == 1


@pytest.mark.parametrize(
    ("analysis", "wrong"),
    [
        (lambda value: analytics.tumbling(CALLS, value), 0),
        (lambda value: analytics.tumbling(CALLS, value), "soon"),
        (lambda value: analytics.tumbling(CALLS, 1, start=value), float("inf")),
        (lambda value: analytics.percentiles(CALLS, value), "durations"),
        (lambda value: analytics.percentiles(CALLS, q=[value]), 99),
        (lambda value: analytics.percentiles(CALLS, confidence=value), 95),
        (lambda value: analytics.compare(CALLS, window=value), None),
        (lambda value: analytics.correlations(CALLS, by="service", window=value), 0),
        (lambda value: analytics.baseline(CALLS, "duration", coverage=value), 90),
        (lambda value: analytics.moving_average(CALLS, window=value), 1e-12),
        (lambda value: analytics.moving_average(CALLS, unit=value), "hours"),
        (lambda value: analytics.histogram(CALLS, bins=value), 0),
        (lambda value: analytics.red_metrics(CALLS, success=value), "ok"),
    ],
    ids=itertools.count(),
)
def test_advised_value_is_accepted(analysis, wrong):
    value = remedy(lambda: analysis(wrong), r"('\w+'|\d[\d.e-]*?)\)?[.?]?$")
    assert analysis(ast.literal_eval(value)).columns


def test_lengths_of_time_may_be_text_everywhere():
    found = analytics.tumbling(CALLS, "1m30s", start="1m", end=timedelta(minutes=4))
    assert found.equals(analytics.tumbling(CALLS, 90, start=60, end=240))
    assert analytics.mg1(1, "200ms", 1) == analytics.mg1(1, 0.2, 1)
    assert analytics.machine_repairman(3, "2s", 1) == analytics.machine_repairman(3, 2, 1)
