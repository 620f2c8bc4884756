"""Tumbling windows: consecutive time windows of equal length."""

from __future__ import annotations

import math
from collections.abc import Sequence
from fractions import Fraction
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.arguments import (
    group_columns,
    require_finite_times,
)
from foundation_lab.analytics.stats.floats import tolerance, window_numbers

_FAR: Final = 100_000
"""Windows begin at time 0, unless this many empty ones would lie before the first event, as they
would with Unix timestamps."""

_MOST_WINDOWS: Final = 120  # as in the charts of recordings
_FEWEST_WINDOWS: Final = 20  # a correlation needs 10 pairs of windows at each lag
_ROWS_IN_WINDOW: Final = 5  # with fewer on average, more than one window in 100 is empty
_ROUND_WINDOWS: Final = (15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 10_800, 21_600, 86_400)
"""The round lengths from 15 s to a day; all others are 1, 2 or 5 times a power of ten."""


def round_window(rows: pl.DataFrame, by: str | Sequence[str] = ()) -> float:
    """Return a round length in seconds that gives at most 120 windows, with several rows in each.

    >>> round_window(pl.DataFrame({"time": range(3600)}))
    30.0
    """
    times = rows["time"].cast(pl.Float64).to_numpy()
    times = times[np.isfinite(times)]
    span = float(np.ptp(times)) if len(times) else 0.0
    if not span:
        return 1.0
    groups = group_columns(rows, by)
    usual = np.median(rows.group_by(groups).agg(__rows=pl.len())["__rows"]) if groups else len(rows)
    least = span / float(np.clip(usual / _ROWS_IN_WINDOW, _FEWEST_WINDOWS, _MOST_WINDOWS))
    if 10 < least <= _ROUND_WINDOWS[-1]:
        return float(next(each for each in _ROUND_WINDOWS if each >= least))
    unit = _ROUND_WINDOWS[-1] if least > 10 else 1
    power = math.floor(math.log10(least / unit))
    lengths = (float(f"{step}e{power}") * unit for step in (1, 2, 5, 10, 20))
    return next(each for each in lengths if each >= least)


def numbered(time: pl.Series, length: float, start: float | None = None) -> tuple[pl.Series, float]:
    """Return the number of the window of each instant, and the start of window 0."""
    require_finite_times(time)
    start = _first_window_start(time, length) if start is None else start
    return window_numbers(time, length, start).cast(pl.Int64).alias("window"), start


def every_window(windows: pl.Series) -> pl.DataFrame:
    """Return the numbers from the first to the last window, as the column `window`."""
    numbers = windows.to_numpy()
    between = np.arange(numbers.min(), numbers.max() + 1) if len(numbers) else numbers
    return pl.DataFrame({"window": between}, schema={"window": pl.Int64})


def _first_window_start(time: pl.Series, width: float) -> float:
    """Return the start of the first window: 0, unless that lies far before the first event."""
    first = float(time.to_numpy().min()) if len(time) else 0.0
    if first <= _FAR * width:
        return 0.0
    exact = Fraction(str(width))  # the error of the float 0.1 would be multiplied by billions
    return float(math.floor(Fraction(first) / exact + Fraction(tolerance(time, width))) * exact)
