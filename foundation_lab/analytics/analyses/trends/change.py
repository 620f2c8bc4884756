"""Converts a fitted shape to start and end times and measured values."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from itertools import compress
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.analytics.analyses.trends.templates import SHORTEST, WINDOWS, Shape
from foundation_lab.analytics.stats.floats import without_mean
from foundation_lab.analytics.stats.short_arrays import spans_of
from foundation_lab.stream_metrics.durations import Batch, Durations

if TYPE_CHECKING:
    from foundation_lab.analytics.analyses.trends.fitting import Fit
    from foundation_lab.analytics.stats.floats import Numbers

Span: TypeAlias = tuple[int, int]

Measure: TypeAlias = Callable[[Sequence[Span]], Sequence[float]]
"""Returns a metric for each of some ranges of windows."""

OUTLIER: Final = 3
"""An outlier exceeds the fitted shape, or the 90th percentile of the windows, by this factor."""


class WindowMeans(NamedTuple):
    """The window `edges`, with the mean start time and the metric of the work in each window."""

    edges: Numbers
    times: Numbers
    values: Numbers

    @property
    def middles(self) -> Numbers:
        """The middle of each window."""
        return np.asarray((self.edges[:-1] + self.edges[1:]) / 2)


class TrendChange(NamedTuple):
    """How a metric changed.

    Attributes:
        shape: The kind of change.
        start: When the change began. For recurring peaks, this refers to the largest one.
        end: When it ended. A step lasts until the end of the data.
        baseline: The value before the change.
        value: The value between `start` and `end`, or at the end of a gradual change.
        slope: The least-squares slope of a gradual change, per second.
        peaks: The number of times that a temporary change occurred.
        fit: The underlying fit, or ``None`` for a flat metric or a `raised_ending`.
    """

    shape: Shape
    start: float
    end: float
    baseline: float
    value: float
    slope: float | None = None
    peaks: int = 0
    fit: Fit | None = None

    @property
    def p_value(self) -> float:
        """The p-value of its fit."""
        return self.fit.p_value if self.fit else 1.0


def raised_ending(windows: WindowMeans, floors: Numbers, measure: Measure) -> TrendChange | None:
    """Return an untested step if the final windows are elevated and never recover.

    They count as elevated if they are all outliers, or if they cover at least half of the run and
    their `floors` have doubled.
    """
    known = np.flatnonzero(np.isfinite(windows.values))
    values, floors = windows.values[known], floors[known]
    firsts = range(max(len(known) // 5, SHORTEST), len(known))
    early = [first for first in firsts if 2 * first <= len(known)]
    raised = [
        *_raised_from(floors, early, factor=2, quantile=0.25),
        *_raised_from(values, firsts[len(early) :], factor=OUTLIER, quantile=0.9),
    ]
    if not raised:
        return None
    span = known[raised[0]], known[-1] + 1
    start, end = windows.edges[list(span)].tolist()
    baseline, value = measure([(0, span[0]), span])
    return TrendChange(Shape.STEP, start, end, baseline, value) if value > baseline else None


def _raised_from(
    values: Numbers, firsts: Sequence[int], *, factor: float, quantile: float
) -> list[int]:
    """Return the `firsts` from which all values exceed a multiple of a quantile of those before."""
    least, sizes = np.minimum.accumulate(values[::-1])[::-1], np.abs(values)
    # No quantile is below the minimum, which usually rules out every candidate.
    is_possible = least > factor * np.fmin.accumulate(sizes)
    firsts = [first for first in firsts if is_possible[first]]
    if not firsts:
        return []
    usual = Durations([(Batch(sizes[:first]),) for first in firsts]).quantile(quantile)
    return list(compress(firsts, least[firsts] > factor * usual))


def change_of(fit: Fit | None, windows: WindowMeans, measure: Measure) -> TrendChange:
    """Convert a fit to a `TrendChange`."""
    if fit is None:
        (level,) = measure([(0, WINDOWS)])
        return TrendChange(Shape.FLAT, windows.edges[0], windows.edges[-1], level, level)
    known = np.flatnonzero(np.isfinite(fit.curve))
    curve, values, count = fit.curve[known], windows.values[known], len(known)
    sign = np.sign(fit.levels[known[curve.argmax()]] - fit.levels[known[curve.argmin()]])
    slope, peaks = None, []
    if fit.shape is Shape.GRADUAL:
        first, last = during = spans_of((curve > 0) & (curve < 1))[0]
        tenth = math.ceil(count / 10)
        before, after = (0, max(first, tenth)), (min(last, count - tenth), count)
        times = without_mean(windows.times[known][first:last])
        slope = float(times @ without_mean(values[first:last]) / (times @ times))
    elif fit.shape is Shape.STEP:
        first = max(int(np.argmax(curve > 0.25)), 1)
        before, during, after = (0, first), (first, count), (first, count)
    else:
        is_changed = curve > curve.min() + np.ptp(curve) / 3
        if sign < 0 and is_changed.mean() > 0.5 and len(spans_of(is_changed)) > 1:
            is_changed, sign = ~is_changed, 1  # the troughs of a wave are its baseline
        peaks, calm = spans_of(is_changed), spans_of(~is_changed)
        peaks = [span for span in peaks if span[0] > 0] or peaks  # the first may be a cold start
        during = after = max(peaks, key=lambda span: sign * values[slice(*span)].mean())
        before = max(calm, key=lambda span: min(span[1] - span[0], SHORTEST))

    before, during, after = ((known[i], known[j - 1] + 1) for i, j in (before, during, after))
    baseline, value = measure([before, after])
    if not sign * (value - baseline) > 0:  # the measured values contradict the fit
        return change_of(None, windows, measure)
    start, end = windows.edges[list(during)].tolist()
    return TrendChange(fit.shape, start, end, baseline, value, slope, len(peaks), fit)
