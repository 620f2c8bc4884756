"""Functions of PromQL over the samples in trailing windows.

Sums over many ticks come from running totals, which keep their rounding errors so that the result
is as exact as that of a compensated sum.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.alerting.promql.blocks import Flags, Floats, Integers
    from foundation_lab.alerting.promql.windows import TickWindows

_FEW: Final = 64
"""The largest number of samples in a window whose mean is updated sample by sample."""

_WHOLE: Final = 2.0**30
"""Whole numbers below it have exact sums, for more samples than fit into memory."""

_DIGITS: Final = 10_000
"""Thresholds are multiples of its inverse."""

_NEAR: Final = 1e-6
"""How near a value is to such a multiple, as a share of the distance between two, to be checked."""


# -- Counters --------------------------------------------------------------------------------------


def extrapolated(windows: TickWindows, *, counter: bool, per_second: bool) -> tuple[Floats, Flags]:
    """Return the change over each window, extrapolated to its ends as Prometheus does.

    The change is extended to an end of the window if a sample is near it, else by half the mean
    distance of the samples; a counter never below 0.
    """
    first, last = windows.first, windows.end - 1
    timing = windows.frame.timing(windows.extent)
    enough = windows.count >= 2
    start = windows.at(first)
    change = windows.at(last) - start
    if counter:
        windows.add_lost(change)
    factor = timing.factor / windows.length if per_second else timing.factor
    found = change * factor
    if not counter:
        return found, enough
    # Few counters are so young that the line through their samples is at 0 within the window.
    young = ~(timing.least * start.min(axis=1) > timing.most * change.max(axis=1))  # or unknown
    if timing.most and young.any():
        rows = np.flatnonzero(young) if first.ndim == 1 else np.arange(windows.series)
        start, change = start[rows], change[rows]
        since_zero = timing.sampled * (start / change)
        later = (since_zero < timing.to_begin) & (change > 0) & (start >= 0)
        to_begin = np.where(later, since_zero, timing.to_begin)
        before = np.where(to_begin < timing.near, to_begin, timing.half)
        if windows.frame.version > 2:
            before = np.where(timing.to_begin < timing.near, before, np.fmin(before, timing.half))
        factor = (timing.sampled + before + timing.after) / timing.sampled
        found[rows] = change * (factor / windows.length if per_second else factor)
    return found, enough


def latest(windows: TickWindows, *, counter: bool) -> tuple[Floats, Flags]:
    """Return the change between the last two samples, for counters per second."""
    last = windows.end - 1
    before = np.maximum(last - 1, 0)
    value, earlier = windows.at(last), windows.at(before)
    change = value - earlier
    if counter:
        elapsed = (windows.times(last) - windows.times(before)) / 1000
        change = np.where(value < earlier, value, change) / elapsed
    return change, windows.count >= 2


def changes(windows: TickWindows, *, only_falls: bool) -> tuple[Floats, Flags]:
    """Return how often the value changed, or fell."""
    begin, values = windows.span()
    one, other = values[:, :-1], values[:, 1:]
    changed = other < one if only_falls else (other != one) & ~(np.isnan(one) & np.isnan(other))
    total = np.concatenate([np.zeros((len(values), 1)), np.cumsum(changed, axis=1)], axis=1)
    found = _columns(total, windows.end - 1 - begin) - _columns(total, windows.first - begin)
    return found, windows.count > 0


# -- Aggregates over time --------------------------------------------------------------------------


def total(windows: TickWindows) -> tuple[Floats, Flags]:
    """Return the sum of the samples."""
    high, low, scale = _sums(windows)
    found = high if low is None else np.where(np.isfinite(high), high + low, high)
    return found * scale, windows.count > 0


def mean(windows: TickWindows) -> tuple[Floats, Flags]:
    """Return the mean of the samples.

    It is rounded correctly, but a mean that may equal a threshold is rounded as in Prometheus 2 for
    that version, so that it is on the same side of it.
    """
    high, low, scale = _sums(windows)
    count = np.maximum(windows.count, 1)
    found = high / count
    if low is not None:
        # The remainder is exact: both halves of the quotient have room for the factor.
        upper = _upper_half(found)
        remainder = (high - upper * count) - (found - upper) * count
        found = np.where(np.isfinite(high), found + (remainder + low) / count, high)
    found *= scale
    if windows.frame.version > 2:
        return found, windows.count > 0
    scaled = found * _DIGITS
    near = np.abs(scaled - np.rint(scaled)) < _NEAR  # false for infinity and NaN
    rows, ticks = np.nonzero(near & (windows.count > 1) & (windows.count <= _FEW))
    if len(rows):
        found[rows, ticks] = _updated_mean(windows, rows, ticks)
    return found, windows.count > 0


def _updated_mean(windows: TickWindows, rows: Integers, ticks: Integers) -> Floats:
    """Return the mean in some windows, updated with one sample after the other."""
    begin, values = windows.span()
    first, count = (
        part[ticks] if part.ndim == 1 else part[rows, ticks]
        for part in (windows.first, windows.count)
    )
    found, lost = np.zeros((2, len(rows)))
    for number in range(1, int(count.max()) + 1):
        columns = np.minimum(first + (number - 1), first + count - 1) - begin
        step = np.where(number <= count, values[rows, columns] / number - found / number, 0.0)
        following = found + step
        lost += rounded_off(found, step, following)
        found = following
    return found + lost


def number(windows: TickWindows) -> tuple[Floats, Flags]:
    """Return the number of samples."""
    count = np.broadcast_to(windows.count, (windows.series, len(windows.refs)))
    return count.astype(float), windows.count > 0


def present(windows: TickWindows) -> tuple[Floats, Flags]:
    """Return 1 for each window with samples."""
    return np.ones((windows.series, len(windows.refs))), windows.count > 0


def earliest(windows: TickWindows) -> tuple[Floats, Flags]:
    """Return the first sample."""
    return windows.at(windows.first), windows.count > 0


def last(windows: TickWindows) -> tuple[Floats, Flags]:
    """Return the last sample."""
    return windows.at(windows.end - 1), windows.count > 0


def extreme(windows: TickWindows, choose: np.ufunc) -> tuple[Floats, Flags]:
    """Return the minimum or maximum of the samples, by `numpy.fmin` or `numpy.fmax`.

    The extremes of all runs of 1, 2, 4, ... samples are calculated in turn. Two runs of the right
    length cover a window.
    """
    begin, runs = windows.span()
    level = np.frexp(windows.count)[1] - 1  # the largest power of 2 that is not above the count
    found = np.full((windows.series, len(windows.refs)), np.nan)
    for power in range(int(level.max(initial=0)) + 1):
        size = 2**power
        if power:
            runs = choose(runs[:, : -size // 2], runs[:, size // 2 :])
        here = level == power
        if here.any():
            left = np.where(here, windows.first - begin, 0)
            right = np.where(here, windows.end - begin - size, 0)
            extremes = choose(_columns(runs, left), _columns(runs, right))
            found = np.where(here, extremes, found)
    return found, windows.count > 0


def quantile(windows: TickWindows, share: Floats) -> tuple[Floats, Flags]:
    """Return a quantile of the samples, interpolated between the two nearest; NaN is lowest."""
    found = np.empty((windows.series, len(windows.refs)))
    for row, (samples, there, _) in enumerate(windows.each()):
        found[row] = quantiles(samples, there, share)
    return found, windows.count > 0


def quantiles(samples: Floats, there: Flags, share: Floats) -> Floats:
    """Return a quantile of the existing samples of each row."""
    ordered, count = np.where(there, samples, np.inf), there.sum(axis=1)
    unknown = np.isnan(ordered)
    ordered[unknown] = -np.inf
    ordered.sort(axis=1)
    rank = np.where(np.isfinite(share), share, 0) * (count - 1)
    below = np.clip(np.floor(rank), 0, np.maximum(count - 1, 0)).astype(int)
    above = np.minimum(below + 1, np.maximum(count - 1, 0))
    rows = np.arange(len(samples))
    weight = rank - np.floor(rank)
    found = ordered[rows, below] * (1 - weight) + ordered[rows, above] * weight
    found = np.where(below < (unknown.any() and unknown.sum(axis=1)), np.nan, found)
    found = np.where(share < 0, -np.inf, np.where(share > 1, np.inf, found))
    return np.where(np.isnan(share) | (count == 0), np.nan, found)


def median_deviation(windows: TickWindows) -> tuple[Floats, Flags]:
    """Return the median distance of the samples from their median."""
    found, half = np.empty((windows.series, len(windows.refs))), np.array(0.5)
    for row, (samples, there, _) in enumerate(windows.each()):
        distances = np.abs(samples - quantiles(samples, there, half)[:, None])
        found[row] = quantiles(distances, there, half)
    return found, windows.count > 0


def smoothed(windows: TickWindows, of_level: Floats, of_trend: Floats) -> tuple[Floats, Flags]:
    """Return the last level of Holt's linear method, with the weights of new values."""
    found = np.empty((windows.series, len(windows.refs)))
    for row, (samples, there, _) in enumerate(windows.each()):
        level = samples[:, 0]
        slope = samples[:, :2][:, -1] - level
        for values, exists in zip(samples.T[1:], there.T[1:], strict=True):
            following = of_level * values + (1 - of_level) * (level + slope)
            slope = of_trend * (following - level) + (1 - of_trend) * slope
            level = np.where(exists, following, level)
        found[row] = level
    return found, windows.count >= 2


def variance(windows: TickWindows, *, root: bool) -> tuple[Floats, Flags]:
    """Return the population variance of the samples, or the standard deviation."""
    found = np.empty((windows.series, len(windows.refs)))
    counts = np.broadcast_to(windows.count, found.shape)
    for row, (samples, there, _) in enumerate(windows.each()):
        # Distances from the first sample are exactly 0 for a constant series, and if it is missing.
        distance = samples - samples[:, :1]
        distance -= (distance.sum(axis=1) / counts[row])[:, None]
        found[row] = np.square(distance, out=distance).sum(axis=1, where=there) / counts[row]
    return np.sqrt(found) if root else found, windows.count > 0


def trend(windows: TickWindows, ahead: Floats | None) -> tuple[Floats, Flags]:
    """Return the slope per second by least squares, or the value `ahead` seconds from the tick."""
    found = np.empty((windows.series, len(windows.refs)))
    known = None
    for row, (samples, there, times) in enumerate(windows.each()):
        if times is not known:
            known, origin = times, times[:, 0] if ahead is None else windows.refs
            count, missing = there.sum(axis=1), np.nonzero(~there)
            x = np.where(there, (times - origin[:, None]) / 1000, 0.0)
            sum_x = x.sum(axis=1)
            spread = (x * x).sum(axis=1) - sum_x * sum_x / count
        constant = (samples == samples[:, :1]).all(axis=1)
        samples[missing] = 0.0
        sum_y = samples.sum(axis=1)
        slope = ((x * samples).sum(axis=1) - sum_x * sum_y / count) / spread
        slope = np.where(constant, np.where(np.isinf(samples[:, 0]), np.nan, 0.0), slope)
        level = np.where(constant, samples[:, 0], sum_y / count - slope * sum_x / count)
        found[row] = slope if ahead is None else slope * ahead + level
    return found, windows.count >= 2


def _sums(windows: TickWindows) -> tuple[Floats, Floats | None, Floats | float]:
    """Return the sums of the samples, what rounding has lost of them, and the unit of both.

    The unit is 1, except for series whose sums could overflow.
    """
    begin, values = windows.span()
    first, end = windows.first - begin, windows.end - begin
    if (np.rint(values) == values).all() and np.abs(values).max(initial=0) < _WHOLE:
        running = np.zeros((len(values), values.shape[1] + 1))
        np.cumsum(values, axis=1, out=running[:, 1:])
        return _columns(running, end) - _columns(running, first), None, 1.0
    finite = np.isfinite(values)
    odd = None if finite.all() else values
    if odd is not None:
        values = np.where(finite, values, 0.0)
    scale = np.where(np.abs(values).max(axis=1, keepdims=True) > 2.0**960, 2.0**64, 1.0)
    values = values / scale
    running = np.concatenate([np.zeros((len(values), 1)), np.cumsum(values, axis=1)], axis=1)
    lost = rounded_off(running[:, :-1], values, running[:, 1:])
    errors = np.concatenate([np.zeros((len(values), 1)), np.cumsum(lost, axis=1)], axis=1)
    one, other = _columns(running, end), -_columns(running, first)
    high = one + other
    low = rounded_off(one, other, high) + (_columns(errors, end) - _columns(errors, first))
    if odd is None:
        return high, low, scale
    sums = np.zeros_like(high)
    for special in (np.inf, -np.inf, np.nan):
        same = np.isnan(odd) if np.isnan(special) else odd == special
        seen = np.concatenate([np.zeros((len(odd), 1)), np.cumsum(same, axis=1)], axis=1)
        sums = np.where(_columns(seen, end) > _columns(seen, first), sums + special, sums)
    return np.where(np.isfinite(sums), high, sums), low, scale


def rounded_off(one: Floats, other: Floats, result: Floats) -> Floats:
    """Return what rounding has lost in the sum of two numbers.

    D. E. Knuth, The Art of Computer Programming, volume 2, section 4.2.2, theorem B.
    """
    part = result - one
    return (one - (result - part)) + (other - part)


def _upper_half(number: Floats) -> Floats:
    """Return a number without the lower 27 bits of its 53.

    T. J. Dekker, "A floating-point technique for extending the available precision", 1971.
    """
    scaled = number * (2.0**27 + 1)
    return scaled - (scaled - number)


def _columns(matrix: Floats, columns: Integers) -> Floats:
    if columns.ndim == 1 and columns[-1] - columns[0] == len(columns) - 1:
        begin = int(columns[0])
        if (np.diff(columns) == 1).all():
            return matrix[:, begin : begin + len(columns)]
    return matrix[:, columns] if columns.ndim == 1 else np.take_along_axis(matrix, columns, axis=1)


FUNCTIONS: Final[dict[str, Callable[[TickWindows], tuple[Floats, Flags]]]] = {
    "rate": lambda windows: extrapolated(windows, counter=True, per_second=True),
    "increase": lambda windows: extrapolated(windows, counter=True, per_second=False),
    "delta": lambda windows: extrapolated(windows, counter=False, per_second=False),
    "irate": lambda windows: latest(windows, counter=True),
    "idelta": lambda windows: latest(windows, counter=False),
    "changes": lambda windows: changes(windows, only_falls=False),
    "resets": lambda windows: changes(windows, only_falls=True),
    "sum_over_time": total,
    "avg_over_time": mean,
    "count_over_time": number,
    "present_over_time": present,
    "first_over_time": earliest,
    "mad_over_time": median_deviation,
    "last_over_time": last,
    "min_over_time": lambda windows: extreme(windows, np.fmin),
    "max_over_time": lambda windows: extreme(windows, np.fmax),
    "stddev_over_time": lambda windows: variance(windows, root=True),
    "stdvar_over_time": lambda windows: variance(windows, root=False),
    "deriv": lambda windows: trend(windows, None),
}
"""The functions whose only argument is a window."""
