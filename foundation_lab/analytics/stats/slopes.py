"""The Mann-Kendall test of one series, and its Theil-Sen slope with a confidence interval."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Final, Literal

import numpy as np

from foundation_lab.analytics.outcomes import is_large_change
from foundation_lab.analytics.stats.autocorrelation import (
    CLEARLY_CORRELATED,
    Sections,
    inflation_of_tau,
)
from foundation_lab.analytics.stats.floats import DURATION_DIGITS, RELATIVE_ROUNDING, Numbers
from foundation_lab.analytics.stats.ranks import kendall_test, median_slope
from foundation_lab.analytics.stats.short_arrays import median, of_parts, row_medians

FEWEST_VALUES: Final = 5
"""Four points in perfect order still have p = 2 / 4! = 0.083."""

_MOST_PAIRED: Final = 3_000
"""The Theil-Sen slope holds all pairs in memory: 36 MB for 3,000 points."""


@dataclass(frozen=True, slots=True)
class Trend:
    """Result of `trend_of`.

    Attributes:
        direction: "increasing" or "decreasing" if the test is significant, else "none".
        p_value: Two-sided p-value of the Mann-Kendall test.
        tau: Kendall's tau-b between value and time, from -1 to 1.
        slope_per_second: Theil-Sen slope, in the column's unit per second.
        low: Lower end of the slope's confidence interval.
        high: Upper end of the slope's confidence interval.
        count: Number of values used.
    """

    direction: Literal["increasing", "decreasing", "none"]
    p_value: float
    tau: float
    slope_per_second: float
    low: float
    high: float
    count: int


def can_be_tested(times: Numbers) -> bool:
    """Return whether values at these sorted times are enough for `trend_of`."""
    return len(times) >= FEWEST_VALUES and times[0] < times[-1]


def trend_of(times: Numbers, values: Numbers, confidence: float, *, is_seconds: bool) -> Trend:
    """Return the trend of finite values in time order.

    The test is that of Mann (Econometrica 13, 1945) and Kendall. The slope is the median of all
    pairwise slopes, with the interval of Sen (Journal of the American Statistical Association 63,
    1968). Autocorrelation, as in successive queue lengths, can look like a trend, so both are
    corrected for it (Hamed and Rao, Journal of Hydrology 204, 1998).
    """
    count = len(values)
    levels = values.round(DURATION_DIGITS) if is_seconds else values
    rounding = RELATIVE_ROUNDING * float(np.abs(values).max())
    if np.ptp(levels) <= rounding:
        return Trend("none", 1.0, 0.0, 0.0, 0.0, 0.0, count)

    tau, p_value, inflation = _tested(times, levels)
    is_significant = p_value < 1 - confidence

    points, may_grow = (times, values), is_significant or _ends_far_away(times, levels, inflation)
    if count > _MOST_PAIRED:  # the time grows with the square of the points
        points = _averaged(times, values, _MOST_PAIRED)
        inflation = inflation_of_tau(points[1])
    figures = _slope(*points, inflation, confidence, may_grow=may_grow)
    # A line that rises by less than the rounding of its values is level.
    least_slope = max(rounding, 10.0**-DURATION_DIGITS * is_seconds) / (times[-1] - times[0])
    slope, low, high = (0.0 if abs(figure) < least_slope else figure for figure in figures)
    # The interval asks how steep the line is, and the test whether there is one. They must agree.
    direction: Literal["increasing", "decreasing", "none"]
    if not is_significant:
        direction, low, high = "none", min(low, 0.0), max(high, 0.0)
    elif tau > 0:
        direction, low = "increasing", max(low, min(slope, 0.0))
    else:
        direction, high = "decreasing", min(high, max(slope, 0.0))
    return Trend(direction, p_value, tau, slope, low, high, count)


def has_trend(times: Numbers, values: Numbers, confidence: float) -> bool:
    """Return whether `trend_of` finds a direction; its slope would cost far more."""
    varies = np.ptp(values) > RELATIVE_ROUNDING * np.abs(values).max()
    return bool(varies) and _tested(times, values)[1] < 1 - confidence


# -- private ---------------------------------------------------------------------------------------


def _tested(times: Numbers, values: Numbers) -> tuple[float, float, float]:
    """Return Kendall's tau, its p-value given the autocorrelation, and the inflation."""
    tau, plain_p_value, z_score = kendall_test(times, values)
    inflation = inflation_of_tau(values)
    return tau, _corrected(plain_p_value, z_score, len(values), inflation), inflation


def _corrected(p_value: float, z_score: float, count: int, inflation: float) -> float:
    """Return the p-value of Kendall's test for values that are not independent."""
    from scipy.special import ndtri, stdtr  # noqa: PLC0415 - scipy is slow to import

    if inflation == 1:
        return p_value
    one_sided = p_value / 2  # it is exact in short series, and may underflow in long ones
    score = (float(ndtri(one_sided)) if one_sided else -z_score) / math.sqrt(inflation)
    return 2 * float(stdtr(_degrees_of_freedom(count, inflation), score))


def _averaged(times: Numbers, values: Numbers, most: float) -> tuple[Numbers, Numbers]:
    """Return the means of successive points, of which at most so many remain."""
    starts = np.arange(0, len(values), math.ceil(len(values) / most))
    sizes = np.diff(np.append(starts, len(values)))
    return np.add.reduceat(times, starts) / sizes, np.add.reduceat(values, starts) / sizes


def _slope(
    times: Numbers, values: Numbers, inflation: float, confidence: float, *, may_grow: bool
) -> tuple[float, float, float]:
    """Return the slope and the ends of its interval."""
    from scipy.special import stdtrit  # noqa: PLC0415 - scipy is slow to import

    sections = Sections.of(times, values, row_medians)
    if not (may_grow and sections.wander()):
        return median_slope(times, values, _critical_score(len(values), inflation, confidence))
    # Sen's interval assumes that the series returns to its line, which a growing queue never does.
    slope = median_slope(times, values, 0)[0]
    error, degrees = sections.error_of_slope(slope)
    room = float(stdtrit(degrees, (1 + confidence) / 2)) * error
    return slope, slope - room, slope + room


def _critical_score(count: int, inflation: float, confidence: float) -> float:
    """Return where the test becomes significant, in standard deviations of independent values."""
    from scipy.special import ndtri, stdtrit  # noqa: PLC0415 - scipy is slow to import

    level = (1 + confidence) / 2
    if inflation == 1:
        return float(ndtri(level))
    return float(stdtrit(_degrees_of_freedom(count, inflation), level) * np.sqrt(inflation))


def _degrees_of_freedom(count: int, inflation: float) -> float:
    """Return the effective number of independent values, less the two parameters of a line."""
    return max(count / inflation - 2, 1)


def _ends_far_away(times: Numbers, values: Numbers, inflation: float) -> bool:
    """Return whether the median doubled or halved for good, which widens the slope's interval."""
    first, _, last = of_parts(values, 3, row_medians).tolist()
    pairs, sections = [(first, last)], Sections.of(times, values, row_medians)
    if inflation > CLEARLY_CORRELATED or sections.wander():  # it may have collapsed early
        start, later = sections.levels[0], sections.levels[len(sections.levels) // 2 :]
        pairs.append((start, np.clip(start, later.min(), later.max())))
    # In noise around 0, or among small counts, one median is often twice the other.
    step = median(np.abs(np.diff(values)))
    return any(is_large_change(one, other) and abs(other - one) > step for one, other in pairs)
