from itertools import accumulate

import numpy as np
import polars as pl
import pytest
from hypothesis import given, strategies as st

from foundation_lab.analytics.named_series.windows import numbered, round_window, tumbled

SEED = 20_260_101


def test_counts_rates_and_summaries_agree_with_numpy() -> None:
    rng = np.random.default_rng(SEED)
    time = np.sort(rng.uniform(0.0, 100.0, 500))
    duration = rng.exponential(1.0, 500)
    table = tumbled(
        pl.DataFrame({"time": time, "duration": duration}), 7.0, "duration", end=105.0, q=(0.5, 0.9)
    )
    expected, edges = np.histogram(time, bins=np.arange(0.0, 105.1, 7.0))
    assert table["count"].to_list() == expected.tolist()
    assert table["start"].to_list() == edges[:-1].tolist()
    assert table["rate"].to_list() == pytest.approx(expected / 7.0)
    parts = np.split(duration, np.cumsum(expected)[:-1])
    assert table["mean"].to_list() == pytest.approx([np.mean(part) for part in parts])
    assert table["p90"].to_list() == pytest.approx([np.quantile(part, 0.9) for part in parts])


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
    table = tumbled(pl.DataFrame({"time": [0.0, *steps]}), 0.1)
    assert set(table["count"].to_list()) == {1}


@given(
    times=st.lists(st.floats(0.0, 1e4), max_size=60),
    width=st.floats(0.5, 500.0),
    end=st.floats(1.0, 1e4),
)
def test_every_event_before_the_end_is_counted_once(
    times: list[float], width: float, end: float
) -> None:
    frame = pl.DataFrame({"time": times}, schema={"time": pl.Float64})
    table = tumbled(frame, width, end=end)
    inside = sum(time < end for time in times)
    on_the_edge = sum(abs(time - end) < 1e-6 * width for time in times)
    assert inside - on_the_edge <= table["count"].sum() <= inside
    assert table["end"].to_list()[:-1] == table["start"].to_list()[1:]
    assert table["end"].to_list()[-1] == pytest.approx(end)


def test_rate_of_a_shorter_last_window_uses_its_length() -> None:
    table = tumbled(pl.DataFrame({"time": [0.0, 10.0, 14.0, 15.0]}), 10.0, end=15.0)
    assert table.rows() == [(0, 0.0, 10.0, 1, 0.1), (1, 10.0, 15.0, 2, 0.4)]


def test_events_before_the_start_are_ignored() -> None:
    table = tumbled(pl.DataFrame({"time": [1, 4, 6]}), 5, start=3)
    assert table.rows() == [(0, 3.0, 8.0, 2, 0.4)]


def test_rows_without_a_value_are_counted_but_not_averaged() -> None:
    calls = pl.DataFrame({"time": [0.0, 0.5, 0.7], "duration": [None, 2.0, float("nan")]})
    table = tumbled(calls, 1.0, "duration", q=(0.5,))
    assert table.select("count", "mean", "p50").row(0) == (3, 2.0, 2.0)


def test_value_column_may_be_called_window() -> None:
    frame = pl.DataFrame({"time": [0.0, 1.0], "window": [7.0, 9.0]})
    assert tumbled(frame, 10.0, "window")["mean"].to_list() == [8.0]


def test_empty_frame_has_windows_only_if_the_end_is_given() -> None:
    silence = pl.DataFrame(schema={"time": pl.Float64})
    assert tumbled(silence, 1.0, end=3.0)["count"].to_list() == [0, 0, 0]
    assert tumbled(silence, 1.0).is_empty()
    assert tumbled(pl.DataFrame({"time": [1.0]}), 1.0, start=5.0).is_empty()


@pytest.mark.parametrize(
    ("span", "rows", "length"),
    [(1, 9000, 0.01), (300, 9000, 5), (300, 100, 15), (3600, 9000, 30), (4e7, 9000, 5 * 86_400)],
)
def test_default_window_is_round_and_has_several_rows(span, rows, length) -> None:
    assert round_window(pl.DataFrame({"time": np.linspace(0, span, rows)})) == length
