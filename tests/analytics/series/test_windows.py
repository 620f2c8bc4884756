from itertools import accumulate

import numpy as np
import polars as pl
import pytest
from hypothesis import given, strategies as st

from foundation_lab.analytics.series.grid import Grid
from foundation_lab.analytics.series.windows import numbered, round_window
from foundation_lab.stream_metrics.items import Items


@given(
    k=st.integers(0, 100_000),
    width=st.sampled_from([0.1, 0.3, 0.7, 1 / 3, 1.0, 2.5, 60.0]),
    start=st.sampled_from([0.0, 0.1, 17.3]),
)
def test_event_on_a_boundary_belongs_to_the_later_window(
    k: int, width: float, start: float
) -> None:
    windows, _ = numbered(pl.Series([start + k * width]), width, start)
    assert windows.to_list() == [k]


def test_window_boundaries_tolerate_float_rounding() -> None:
    steps = list(accumulate([0.1] * 1000))
    windows, _ = numbered(pl.Series([0.0, *steps]), 0.1)
    assert windows.to_list() == list(range(1001))


@pytest.mark.parametrize("first", [0.0, 1.7e9])
def test_work_that_starts_on_an_edge_belongs_to_the_later_window(first) -> None:
    ends = first + np.arange(100) / 10 + 0.07
    items = Items.of_rows(pl.DataFrame({"time": ends, "duration": 0.07, "outcome": "ok"}))
    counts = Grid.over(first, first + 10, 0.1).measure({"": items}, "count")["count"]
    assert counts.tolist() == [1] * 100


@pytest.mark.parametrize(
    ("span", "rows", "length"),
    [(1, 9000, 0.01), (300, 9000, 5), (300, 100, 15), (3600, 9000, 30), (4e7, 9000, 5 * 86_400)],
)
def test_default_window_is_round_and_has_several_rows(span, rows, length) -> None:
    assert round_window(pl.DataFrame({"time": np.linspace(0, span, rows)})) == length
