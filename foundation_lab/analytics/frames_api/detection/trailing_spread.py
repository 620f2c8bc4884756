"""The median and the spread of the values in a trailing window.

The window is a sorted list with the median in the middle. Deviations from the median grow outwards
from there, so a binary search finds their median. A row costs microseconds, and memory holds one
window, however many rows there are.
"""

from __future__ import annotations

import math
from bisect import bisect_left, insort
from collections.abc import Iterator, Sequence

import numpy as np

from foundation_lab.analytics.analyses.anomalies.unusual_periods import NORMAL_MAD
from foundation_lab.analytics.stats.floats import Numbers

NORMAL_MEAN = 1.2533
"""Standard deviation of a normal distribution, divided by its mean absolute deviation."""

ROUNDING = 1e-9
"""Share of the median below which a median absolute deviation is rounding, that is 0."""


def trailing_spread(
    ticks: Sequence[int], values: Sequence[float], period: int
) -> Iterator[tuple[float, float, int]]:
    """Yield median, estimated standard deviation and number of the values before each row.

    Args:
        ticks: The time of each row as a whole number; it does not go back.
        values: The value of each row; none is NaN.
        period: The length of the window: a row at t has the values of [t - period, t).
    """
    window: list[float] = []
    first = added = 0
    for tick in ticks:
        while ticks[added] < tick:
            insort(window, values[added])
            added += 1
        while first < added and ticks[first] < tick - period:
            del window[bisect_left(window, values[first])]
            first += 1
        if window:
            median = _median(window)
            yield median, _spread(window, median), len(window)
        else:
            yield math.nan, math.nan, 0


def spread_before(
    ticks: Numbers, values: Numbers, period: int, row: int
) -> tuple[float, float, int]:
    """Return what `trailing_spread` yields for a single row."""
    first, last = np.searchsorted(ticks, [ticks[row] - period, ticks[row]])
    window = np.sort(values[first:last]).tolist()
    if not window:
        return math.nan, math.nan, 0
    median = _median(window)
    return median, _spread(window, median), len(window)


def _median(ordered: list[float]) -> float:
    half, is_odd = divmod(len(ordered), 2)
    return ordered[half] if is_odd else (ordered[half - 1] + ordered[half]) / 2


def _spread(window: list[float], median: float) -> float:
    """Return the standard deviation that the deviations from the median stand for."""
    by_median = _median_deviation(window, median) * NORMAL_MAD
    if by_median > ROUNDING * abs(median):
        return by_median
    return math.fsum(abs(value - median) for value in window) / len(window) * NORMAL_MEAN


def _median_deviation(window: list[float], median: float) -> float:
    """Return the median of the absolute deviations from the median."""
    half, is_odd = divmod(len(window), 2)
    count = half + 1 if is_odd else half  # of values that are nearest to the median
    low, high = 0, len(window) - count
    while low < high:
        begin = (low + high) // 2
        if median - window[begin] > window[begin + count] - median:
            low = begin + 1
        else:
            high = begin
    last = max(median - window[low], window[low + count - 1] - median)
    if is_odd:
        return last
    left = median - window[low - 1] if low else math.inf
    right = window[low + count] - median if low + count < len(window) else math.inf
    return (last + min(left, right)) / 2
