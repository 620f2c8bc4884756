"""Finds the values at which a series does something new.

An outlier has a high `novelty`, and is also far from the values just before it. Distance alone
would flag every nightly job, and novelty alone every slight change in a smooth curve.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies.findings import strictness
from foundation_lab.analytics.analyses.anomalies.novelty import HISTORY, SEGMENT, novelty
from foundation_lab.analytics.stats.autocorrelation import autocorrelations
from foundation_lab.analytics.stats.excursions import FEWEST_AFFECTED, FEWEST_VALUES, OF_LOGARITHMS
from foundation_lab.analytics.stats.short_arrays import median
from foundation_lab.stream_metrics.items import ROUNDING

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.stats.floats import Numbers

_LEAST_SCORE: Final = 3.5
"""The robust z-score from Iglewicz and Hoaglin, "How to Detect and Handle Outliers" (1993)."""


_NORMAL_MAD: Final = 1.4826
"""The standard deviation of a normal distribution, divided by its median absolute deviation."""

_NORMAL_MEAN: Final = 1.2533
"""The standard deviation of a normal distribution, divided by its mean absolute deviation."""

_WINDOW: Final = 300.0
_FEWEST_NEIGHBOURS: Final = 10
_STEPS_IN_WINDOW: Final = 100
"""A value's neighbours are those of five minutes, or of 100 steps if that leaves too few."""

_MOST_NEIGHBOURS: Final = 10_000
"""More would only cost time."""

_LEAST_MEMORY: Final = 3
"""The standard errors by which successive values must correlate for a series to have a pattern."""

_WIDE: Final = 2.5
_FEWEST_WIDE: Final = 3
"""In a burst, this many values of a segment are 2.5 standard deviations above the median, and as
many below it. In normal noise, fewer than one segment in a million has both."""

_PERIODIC: Final = 0.55
"""An autocorrelation between those of two and of three repetitions."""


class Outlier(NamedTuple):
    """An outlier's index, its `neighbours`, and its signed distance from their median.

    Unless it is also `far_out` among all values, it may be a record that chance has set.
    """

    row: int
    neighbours: slice
    deviation: float
    is_far_out: bool


def find_outliers(
    values: Numbers, times: Numbers, levels: Sequence[Numbers], subjects: int, *, are_events: bool
) -> Iterator[Outlier]:
    """Yield the outliers of one series out of `subjects`, whose `levels` each index some values.

    New records are bound to occur in mere noise, and in the values of single events, such as the
    waits in a queue. There, and in a series too short to score, an outlier must be `far_out`,
    unless it begins a burst of variance.
    """
    is_far_out, is_patterned = np.zeros((2, len(values)), dtype=bool)
    for rows in levels:
        is_far_out[rows] = far_out(values[rows], subjects) != 0
        if not are_events and len(rows) >= 2 * HISTORY:  # or some values have no score either way
            is_patterned[rows] = _has_pattern(values[rows]) or _begins_burst(values[rows])
    is_candidate = is_far_out | is_patterned
    if not is_candidate.any():
        return
    is_familiar = novelty(values, times) <= np.where(is_far_out, 1, strictness(subjects))
    step = median(np.diff(times))
    window = _STEPS_IN_WINDOW * step if _FEWEST_NEIGHBOURS * step > _WINDOW else _WINDOW
    for row in np.flatnonzero(is_candidate & ~is_familiar).tolist():
        neighbours = _neighbours(times, row, window)
        if neighbours is None and is_far_out[row]:  # a gap must not hide a clear spike
            neighbours = slice(max(row - _STEPS_IN_WINDOW, 0), row + _STEPS_IN_WINDOW)
        if neighbours is not None:
            middle, spread = _median_and_spread(values[neighbours])
            deviation = float(values[row] - middle)
            if abs(deviation) >= _LEAST_SCORE * spread and not math.isclose(values[row], middle):
                yield Outlier(row, neighbours, deviation, bool(is_far_out[row]))


def far_out(values: Numbers, subjects: int) -> Numbers:
    """Return 1 for values far above the bulk of all values, -1 for those far below, and else 0."""
    if len(values) <= _FEWEST_NEIGHBOURS:
        return np.zeros(len(values))
    trimmed = min(max(FEWEST_AFFECTED - 1, len(values) // 100), len(values) // 10)
    low, middle, high = np.sort(values)[[trimmed, len(values) // 2, -1 - trimmed]]
    is_rare_count = middle == 0 and np.array_equal(values, values.round())
    least = max(float(is_rare_count), OF_LOGARITHMS.least_noise * abs(middle))
    spread = max(high - middle, middle - low, least)
    reach = 2 + strictness(subjects) / 2 + FEWEST_VALUES / len(values)
    top, bottom = middle + reach * spread, middle - reach * spread
    if low > 0:  # ratios describe the long tail of skewed values better than distances
        top = max(top, middle * (high / middle) ** (reach - 1 / 2))
    return np.asarray(1.0 * (values > top) - (values < bottom))


def is_periodic(values: Numbers) -> bool:
    """Return whether a pattern repeats at least three times at equal distances.

    With n repetitions, the autocorrelation first falls to 0, and then returns to (n - 1) / n.
    """
    if not values.any():
        return False
    by_lag = autocorrelations(values.astype(float))
    return bool(by_lag[np.argmax(by_lag <= 0) :].max() > _PERIODIC)


def _has_pattern(values: Numbers) -> bool:
    """Return whether values follow their predecessors or a cycle. Ranks limit a spike's weight."""
    ranks = pl.Series(values).rank().to_numpy() - (len(values) + 1) / 2
    error = (ranks @ ranks) / math.sqrt(len(ranks))
    return bool(abs(ranks[1:] @ ranks[:-1]) > _LEAST_MEMORY * error) or is_periodic(ranks)


def _begins_burst(values: Numbers) -> Numbers:
    """Mark each value that begins a segment with values far from the median on both sides.

    Such a burst can have so many values that it widens the bulk, and none of them is `far_out`.
    """
    deviations = values - median(values)
    sizes = np.abs(deviations[deviations != 0])  # with ties, a step of 1 in a count could be wide
    reach = _WIDE * _NORMAL_MAD * median(sizes) if len(sizes) else math.inf
    sides = deviations > reach, deviations < -reach
    above, below = (np.convolve(side, np.ones(SEGMENT))[SEGMENT - 1 :] for side in sides)
    return np.asarray(np.minimum(above, below) >= _FEWEST_WIDE)


def _neighbours(times: Numbers, row: int, window: float) -> slice | None:
    """Return the window before a value, or after it if the series has only just begun."""
    first, last = times.searchsorted([times[row] - window - ROUNDING, times[row]])
    if last - first >= _FEWEST_NEIGHBOURS:
        return slice(max(first, last - _MOST_NEIGHBOURS), last)
    first, last = times.searchsorted([times[row], times[row] + window + ROUNDING], "right")
    if row < HISTORY and last - first >= _FEWEST_NEIGHBOURS:
        return slice(first, min(last, first + _MOST_NEIGHBOURS))
    return None


def _median_and_spread(values: Numbers) -> tuple[float, float]:
    """Return the median, and a robust estimate of the standard deviation."""
    middle = median(values)
    deviations = np.abs(values - middle)
    spread = _NORMAL_MAD * median(deviations)
    if math.isclose(middle + spread, middle):  # most values are equal, as in a count of rare events
        spread = _NORMAL_MEAN * float(deviations.mean())
    return middle, spread
