"""Columns and indexes of pandas keep their meaning in polars."""

from datetime import UTC, datetime, timedelta

import numpy as np
import pandas as pd
import pytest
from dateutil import tz

from foundation_lab.recording.frames.dataframes import to_polars

NOON = datetime(2026, 3, 2, 12, tzinfo=UTC)
NAIVE = NOON.replace(tzinfo=None)

COLUMNS = {
    "numbers and text": (pd.Series([200, "-", None, np.nan]), ["200", "-", None, None]),
    "text and numbers": (pd.Series(["-", 200, pd.NA]), ["-", "200", None]),
    "whole numbers and floats": (pd.Series([1, 0.5, pd.NA], dtype=object), [1, 0.5, None]),
    "timedelta and number": (pd.Series([timedelta(0), 5]), ["0:00:00", "5"]),
    "dates with and without zone": (pd.Series([NOON, NAIVE]), [str(NOON), str(NAIVE)]),
    "dates in two zones": (pd.Series([NOON, NOON.astimezone(tz.tzoffset("", 19800))]), [NOON] * 2),
    "zone of dateutil": (pd.Series([NOON]).dt.tz_convert(tz.gettz("Europe/Berlin")), [NOON]),
    "zone of the system": (pd.Series([NOON]).dt.tz_convert(tz.tzlocal()), [NOON]),
    "missing date": (pd.Series([NAIVE, pd.NaT], dtype="datetime64[s]"), [NAIVE, None]),
    "periods": (pd.Series([NAIVE]).dt.to_period("h"), [NAIVE]),
    "intervals": (pd.cut(pd.Series([1, 9]), [0, 5]), ["(0, 5]", None]),
    "categories of numbers": (pd.Series([404, None, 200], dtype="category"), [404, None, 200]),
    "no categories": (pd.Series([None], dtype="category"), [None]),
    "sparse": (pd.Series([1.0, np.nan], dtype="Sparse[float]"), [1, None]),
    "half precision": (pd.Series([0.5], dtype="float16"), [0.5]),
    "lists": (pd.Series([["a"], None]), [["a"], None]),
    "mixed lists": (pd.Series([["a", 1]]), ["['a', 1]"]),
    "complex": (pd.Series([1j]), ["1j"]),
    "huge": (pd.Series([2**70]), [str(2**70)]),
}


@pytest.mark.parametrize("name", COLUMNS)
def test_a_column_keeps_its_values(name):
    values, expected = COLUMNS[name]
    assert to_polars(values)["value"].to_list() == expected


def test_an_offset_of_half_an_hour_keeps_its_clock():
    dates = pd.Series([NOON]).dt.tz_convert("+05:30")
    assert to_polars(dates)["value"].dt.strftime("%H:%M").item() == "17:30"


def test_the_index_of_a_grouped_resample_becomes_columns():
    frame = pd.DataFrame({"pod": "a", "cpu": [1.0, 3.0]}, pd.DatetimeIndex([NAIVE] * 2))
    grouped = frame.groupby("pod").resample("1min").agg({"cpu": ["mean", "max"]})
    assert to_polars(grouped).to_dicts() == [
        {"pod": "a", "time": NAIVE, "('cpu', 'mean')": 2, "('cpu', 'max')": 3}
    ]


def test_an_index_without_name_and_times_is_left_out():
    assert to_polars(pd.DataFrame({"cpu": [1]}, [7])).columns == ["cpu"]


def test_two_columns_of_one_name_are_refused():
    with pytest.raises(ValueError, match="two columns named '0'"):
        to_polars(pd.DataFrame([[1, 2]], columns=[0, "0"]))
