"""The trend of one series: the test, the slope with its interval, and the words for them."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from typing import Final, Literal, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.analytics.autocorrelation import (
    CLEARLY_CORRELATED,
    Sections,
    inflation_of_tau,
)
from foundation_lab.analytics.display import About, Described, about_of, as_sentence
from foundation_lab.analytics.floats import DURATION_DIGITS, RELATIVE_ROUNDING, Numbers
from foundation_lab.analytics.outcomes import Outcome, is_large_change
from foundation_lab.analytics.ranks import kendall_test, median_slope
from foundation_lab.formatting import value_text

Levels: TypeAlias = tuple[float, float]

FEWEST_VALUES: Final = 5
"""Four points in perfect order still have p = 2 / 4! = 0.083."""

_MOST_PAIRED: Final = 3_000
"""The Theil-Sen slope holds all pairs in memory: 36 MB for 3,000 points."""

_UNDERSTATED: Final = 2
"""A run that is short for its queue shows only about half of its inflation. Of the false trends in
the runs of `benchmarks/calibration.py`, four in five are not significant with twice as much."""


@dataclass(frozen=True, slots=True)
class Trend(Described):
    """Result of `trend`.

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

    def _repr_html_(self) -> str:
        about = about_of(self) or About()
        if not about.lead:
            return as_sentence(f"{course_text(self, about)} ({evidence_text(self, about)}).", about)
        return as_sentence(About(lead=about.lead[:1]).caption, replace(about, lead=about.lead[1:]))


class Finding(NamedTuple):
    """A trend with what a reader must know to weigh it.

    Attributes:
        trend: The test and the slope.
        outcome: Undecided if the test finds nothing, although there is a `shift`.
        shift: The medians at the beginning and at the end, if they differ widely.
        swing: The lowest and the highest median of a section, if they differ widely.
        is_correlated: Whether successive values are clearly alike.
        is_weak: Whether the trend is significant only if the run shows all its autocorrelation.
    """

    trend: Trend
    outcome: Outcome
    shift: Levels | None = None
    swing: Levels | None = None
    is_correlated: bool = False
    is_weak: bool = False


def can_be_tested(times: Numbers) -> bool:
    """Return whether values at these sorted times are enough for `finding_of`."""
    return len(times) >= FEWEST_VALUES and times[0] < times[-1]


def finding_of(
    times: Numbers, values: Numbers, confidence: float, *, is_seconds: bool, tests: int = 1
) -> Finding:
    """Return the trend of finite values in time order; `analytics.trend` describes the method.

    If the series is one of several `tests`, they share the chance of a false trend, and the time.
    """
    confidence = 1 - (1 - confidence) / tests
    count = len(values)
    levels = values.round(DURATION_DIGITS) if is_seconds else values
    rounding = RELATIVE_ROUNDING * float(np.abs(values).max())
    if np.ptp(levels) <= rounding:
        return Finding(Trend("none", 1.0, 0.0, 0.0, 0.0, 0.0, count), Outcome.NOT_FOUND)

    tau, plain_p_value, z_score = kendall_test(times, levels)
    inflation = inflation_of_tau(levels)
    p_value = _corrected(plain_p_value, z_score, count, inflation)
    is_significant = p_value < 1 - confidence
    cautious_p_value = _corrected(plain_p_value, z_score, count, _UNDERSTATED * inflation)
    is_certain = cautious_p_value < 1 - confidence
    sections = Sections.of(times, levels, np.median)
    is_correlated = inflation > CLEARLY_CORRELATED or sections.wander()
    shift, swing = _large_changes(levels, sections.levels, is_correlated=is_correlated)
    outcome = Outcome.of(is_significant=is_significant, is_large=shift is not None)

    points, may_grow = (times, values), outcome != Outcome.NOT_FOUND
    if count > _MOST_PAIRED:  # the time grows with the square of the points
        points = _averaged(times, values, _MOST_PAIRED / math.sqrt(tests))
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
    trend = Trend(direction, p_value, tau, slope, low, high, count)
    is_weak = is_significant and is_correlated and not is_certain
    return Finding(trend, outcome, shift, swing, is_correlated, is_weak)


def course_text(found: Trend, about: About) -> str:
    """Return a trend in words, such as "Duration rises by 1.1 ms per minute"."""
    subject = about.column or "value"
    subject = subject.capitalize() if subject in {"duration", "value"} else subject
    return f"{subject} {course_of(found, about)}"


def course_of(found: Trend, about: About) -> str:
    """Return what a series does, such as "rises by 1.1 ms per minute"."""
    if found.direction == "none":
        return "may have a trend" if about.outcome is Outcome.UNDECIDED else "has no steady trend"
    verb = "rises" if found.direction == "increasing" else "falls"
    if not found.slope_per_second:  # most values are equal
        return f"{verb} in a minority of the values"
    slope = abs(found.slope_per_second) * about.period.seconds
    size = value_text(slope, is_seconds=about.is_seconds)
    return f"{verb} by {size} per {about.period.name}"


def evidence_text(found: Trend, about: About) -> str:
    """Return the interval of the slope and the p-value in words."""
    low, high = (
        value_text(end * about.period.seconds, is_seconds=about.is_seconds)
        for end in (found.low, found.high)
    )
    chance = "p < 0.001" if found.p_value < 0.001 else f"p = {found.p_value:.2g}"
    return f"slope {low} to {high} per {about.period.name}, {chance}"


# -- private ---------------------------------------------------------------------------------------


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

    sections = Sections.of(times, values, np.median)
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


def _large_changes(
    values: Numbers, sections: Numbers, *, is_correlated: bool
) -> tuple[Levels | None, Levels | None]:
    """Return the `shift` and the `swing` of a `Finding`, given the medians of its sections."""
    step = float(np.median(np.abs(np.diff(values))))

    def if_large(one: float, other: float) -> Levels | None:
        # In noise around 0, or among small counts, one median is often twice the other.
        is_large = is_large_change(one, other) and abs(other - one) > step
        return (float(one), float(other)) if is_large else None

    first, _, last = (float(np.median(third)) for third in np.array_split(values, 3))
    shift = if_large(first, last)
    if not is_correlated:  # single sections then differ only by chance
        return shift, None
    # A system that collapses early has ended its good time long before a third has passed.
    later = sections[len(sections) // 2 :]
    if shift is None and if_large(sections[0], np.clip(sections[0], later.min(), later.max())):
        shift = float(sections[0]), last
    return shift, if_large(sections.min(), sections.max())
