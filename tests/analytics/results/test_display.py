"""A notebook shows results with units where these are certain; the frames keep their numbers."""

import pickle
import re

import pandas as pd
import polars as pl
import pytest
from IPython.core.formatters import DisplayFormatter

from foundation_lab import analytics

CALLS = pl.DataFrame(
    {"start": 0.0, "time": 1.31, "duration": 1.31, "outcome": ["ok"] * 16 + ["error"] * 3}
)


def shown(frame):
    return re.findall(r"<td[^>]*>([^<]*)</td>", DisplayFormatter().format(frame)[0]["text/html"])


@pytest.mark.parametrize("calls", [CALLS, CALLS.to_pandas()], ids=["polars", "pandas"])
def test_a_result_shows_units_and_pickles_as_a_plain_frame(calls):
    result = analytics.heat_map(calls, bins=[1.31, 2])
    assert shown(result) == ["0 s", "1.31 s", "2 s", "19"]
    assert type(pickle.loads(pickle.dumps(result))) is type(calls)
    assert result["low"][0] == 1.31
    assert pickle.loads(pickle.dumps(result)).equals(result)
    assert ("1.31 s" in shown(result.head())) == isinstance(calls, pl.DataFrame)


def test_timedeltas_are_shown_as_durations():
    lengths = pd.Series(pd.to_timedelta([250, 500], unit="ms")).rename_axis("time")
    assert shown(analytics.heat_map(lengths, bins=1)) == ["0 s", "250 ms", "500 ms", "2"]


def test_durations_that_the_user_converted_get_no_unit():
    in_milliseconds = CALLS.with_columns(pl.col("duration") * 1000)
    for frame in (in_milliseconds, in_milliseconds.select("time", "duration")):
        assert shown(analytics.heat_map(frame, bins=[1310, 2000]))[1:] == ["1,310", "2,000", "19"]


def test_a_result_that_was_changed_in_place_gets_no_units():
    result = analytics.heat_map(CALLS.to_pandas(), bins=[1.31, 2])
    result["low"] *= 1000
    assert shown(result)[1] == "1310.0"


def test_counts_are_grouped_but_ids_are_not():
    frame = pl.DataFrame({"pod": 4711, "time": 0, "duration": [1.0] * 1200})
    assert shown(analytics.heat_map(frame, by="pod", bins=1))[::4] == ["4711", "1,200"]


def test_a_long_result_shows_its_first_rows_and_counts_the_others():
    result = analytics.heat_map(CALLS, bins=range(101))
    assert shown(result)[2::4] == [f"{number} s" for number in range(1, 25)]
    assert "24 of 100 rows" in result._repr_html_()
