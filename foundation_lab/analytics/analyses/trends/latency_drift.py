"""Whether the latency of requests drifts over a whole recording, and whether it does so steadily.

A monotonic trend test alone also fires on a single step, and on a change of one percent in a
million requests. A drift is a trend that is large, too, and it is steady if no step explains it.
"""

from __future__ import annotations

from itertools import combinations
from typing import Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.stats.floats import DURATION_DIGITS, Numbers
from foundation_lab.analytics.stats.mann_kendall import trend_direction
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED

LEAST_CHANGE: Final = 1.15
"""The ratio between the beginning and the end from which a trend is trouble. The value is a
convention: a smaller change is rarely worth an alarm, however significant it is."""

_CONFIDENCE: Final = 0.999
"""Every investigation makes this test, so the usual 0.95 would give one in twenty a false trend."""

_MOST_GROUPS: Final = 48
"""The groups of successive requests that form the series. `_is_line` tries every pair of their
bounds, so its cost rises steeply with this number, and a steady rise needs no finer resolution."""

_FEWEST_GROUPS: Final = 12
"""With fewer groups, the beginning and the end would each rest on a single one."""

_FEWEST_IN_GROUP: Final = 5
"""The requests that a group needs. Its middle half then has three, without the two extremes."""

_PARTS: Final = 6
"""The beginning and the end are the first and the last of this many parts of the series. Several
groups are less noisy than one, and still close to the ends."""

_MOST_REQUESTS: Final = 200_000
"""A longer recording is thinned evenly to this many requests, which give the latency of each group
to about 2 %."""

_STEP_PENALTY: Final = 8
"""The variances of the noise by which a step must fit better than a straight line. A step has two
more parameters, and each costs ln(48) by the Bayesian information criterion."""

_BEND_PENALTY: Final = 15
"""The same for a line that is flat before or after a bend. Such a line still rises steadily in
part, so it must be clearly better: this is the chi-squared limit for p = 0.01 among the 96 bends
tried."""

_GAP_PENALTY: Final = 4
"""The same for a step in a gap of the series, whose time need not be searched for. About one noisy
ramp in twenty exceeds this by chance."""

_LONG_GAP: Final = 1 / _PARTS
"""A gap in the series counts if it is this share of the time, and so as long as one of its ends."""

_MEDIAN_WINDOW: Final = 13
"""The groups in the rolling median with which each group is compared. The median ignores a spike of
up to six groups, but follows a step or a trend."""

_SPIKE_FACTOR: Final = 2
"""A group is left out as a spike if it is more than this many times as slow as that median. The
value is a convention."""

_ROUNDING: Final = 1e-9
"""The share by which two sums of squares may differ through rounding alone."""


class Drift(NamedTuple):
    """The course of the typical latency, which is the interquartile mean of the durations.

    Attributes:
        series: `time` and `duration` of successive groups of successful requests.
        first: The typical latency at the beginning, in seconds.
        last: The same at the end.
        has_trend: Whether `series` has a trend that is both significant and large.
        is_steady: Whether there is such a trend, and it spreads over the whole time.
    """

    series: pl.DataFrame
    first: float
    last: float
    has_trend: bool = False
    is_steady: bool = False

    @property
    def rises(self) -> bool:
        """Whether there is a trend towards slower requests."""
        return self.has_trend and self.last > self.first

    def at(self, time: float) -> float:
        """Return the latency at a time, on a straight line from the first to the last."""
        times = self.series["time"]
        return float(np.interp(time, (times[0], times[-1]), (self.first, self.last)))


def drift_of(requests: pl.DataFrame) -> Drift | None:
    """Return the drift of rows with `time`, `outcome` and `duration`; ``None`` for too few."""
    series = _typical_latencies(requests)
    if series is None:
        return None
    times, values = series["time"].to_numpy(), series["duration"].to_numpy()
    count = max(len(values) // _PARTS, 1)
    first, last = float(values[:count].mean()), float(values[-count:].mean())
    if max(first, last) <= LEAST_CHANGE * min(first, last):
        return Drift(series, first, last)
    if trend_direction(times, values.round(DURATION_DIGITS), _CONFIDENCE) != np.sign(last - first):
        return Drift(series, first, last)
    return Drift(series, first, last, has_trend=True, is_steady=_is_steady(times, values))


def _typical_latencies(requests: pl.DataFrame) -> pl.DataFrame | None:
    """Return the interquartile mean of each group, without spikes; ``None`` for too few rows."""
    duration = pl.col("duration")
    rows = (
        requests.select("time", "outcome", "duration")
        .gather_every(len(requests) // _MOST_REQUESTS + 1)
        .filter(~HAS_FAILED, duration.is_finite())
        .sort("time", maintain_order=True)
    )
    groups = min(len(rows) // _FEWEST_IN_GROUP, _MOST_GROUPS)
    if groups < _FEWEST_GROUPS or rows["time"][0] == rows["time"][-1]:
        return None
    times, durations = (
        np.array_split(rows[name].to_numpy(), groups) for name in ("time", "duration")
    )
    middles = [_middle_half(each) for each in durations]
    series = pl.DataFrame(
        {"time": [each.mean() for each in times], "duration": [each.mean() for each in middles]}
    )
    usual = duration.rolling_median(_MEDIAN_WINDOW, center=True).fill_null(duration)
    return series.filter(duration <= _SPIKE_FACTOR * usual)


def _middle_half(values: Numbers) -> Numbers:
    """Return the values between the quartiles, whose mean ignores the slowest requests."""
    quarter = len(values) // 4
    return np.sort(values)[quarter : len(values) - quarter]


def _is_steady(times: Numbers, values: Numbers) -> bool:
    """Return whether linear or exponential growth fits better than a step or a late beginning."""
    scales = [values, np.log(values)] if values.min() > 0 else [values]
    return any(_is_line(times, each) and not _steps_in_a_gap(times, each) for each in scales)


def _steps_in_a_gap(times: Numbers, values: Numbers) -> bool:
    """Return whether a step in a long gap, such as an incident that was left out, beats a line."""
    gap_starts = times[:-1][np.diff(times) > _LONG_GAP * np.ptp(times)]
    steps = (times > gap_starts[:, np.newaxis]).astype(float)
    by_step = _least_squares(steps, values)
    noise = by_step / len(values)
    return by_step + _GAP_PENALTY * noise < _least_squares(np.array([times]), values)


def _is_line(times: Numbers, values: Numbers) -> bool:
    """Return whether no raised period and no bent line fits clearly better than a straight line."""
    places = np.arange(len(values))
    periods = [
        (start <= places) & (places < end) for start, end in combinations(range(len(values) + 1), 2)
    ]
    bends = [clipped(times, bend) for bend in times for clipped in (np.maximum, np.minimum)]
    by_line = _least_squares(np.array([times]), values)
    by_step = _least_squares(np.array(periods, dtype=float), values)
    by_bend = _least_squares(np.array(bends), values)
    noise = min(by_step, by_bend) / len(values)
    rounding = _ROUNDING * by_step
    return (
        by_line <= min(by_step + _STEP_PENALTY * noise, by_bend + _BEND_PENALTY * noise) + rounding
    )


def _least_squares(shapes: Numbers, values: Numbers) -> float:
    """Return the sum of squared residuals for the row of `shapes` that fits the values best."""
    centred = shapes - shapes.mean(axis=1, keepdims=True)
    deviations = values - values.mean()
    spreads = (centred**2).sum(axis=1)
    explained = (centred @ deviations)[spreads > 0] ** 2 / spreads[spreads > 0]
    return max(float(deviations @ deviations - explained.max(initial=0)), 0.0)
