"""Infer where downloaded series end.

Prometheus marks a series as stale at the first scrape that lacks it, but its API leaves the markers
out. Without them, rules would see the last value for five more minutes. In an answer of
``query_range``, a missing step is such an end. Raw samples show it by their scrape interval.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import numpy as np

from foundation_lab.formats.samples.parts import UNNAMED, SamplePart, Times

LOOKBACK: Final = 300 * 10**9
"""The nanoseconds for which Prometheus uses a sample that no marker follows."""

_MISSED: Final = 1.5
"""A distance of more intervals than this is nearer to a missed scrape than to a late one."""

_JITTER: Final = 0.1
"""The share by which distances of one interval may differ; a busy server scrapes late."""

_RUN: Final = 5
"""So many equal distances in a row are an interval; fewer may be failed scrapes."""


class Downloads:
    """What the samples of all files show; each metric is often downloaded to a file of its own.

    Attributes:
        period: The times of the first and the last sample.
        longest: The length of the longest part.
        intervals: The scrape intervals of targets, jobs and metrics; each `SampleTimes` adds its
            own.
    """

    def __init__(self, parts: Sequence[SamplePart]) -> None:
        begins, ends = zip(*(part.period for part in parts), strict=True)
        self.period: tuple[int, int] = min(begins), max(ends)
        self.longest = max(end - begin for begin, end in zip(begins, ends, strict=True))
        self.intervals: dict[object, int] = {}


class SampleTimes:
    """When the series of one answer or table were expected to have samples.

    Args:
        parts: All parts of the source.
        downloads: All sources.

    Attributes:
        step: The distance of the steps on which all samples lie, or 0 if there are no such steps.
        is_instant: Whether all samples have the same time.
    """

    def __init__(self, parts: Sequence[SamplePart], downloads: Downloads) -> None:
        self._times = np.unique(np.concatenate([part.times for part in parts]))
        self._is_table = parts[0].key.source.kind == "table"
        self._downloads = downloads
        self.is_instant = len(self._times) == 1
        self.step = _step(parts, self._times)
        for part in () if self.step or self.is_instant else parts:
            if len(part.times) > _RUN and (interval := _own_intervals(part.times)[-1]):
                downloads.intervals |= dict.fromkeys(_relations(part), int(interval))

    def intervals(self, part: SamplePart) -> Times:
        """Return for each sample how much later the next one was due; 0 if that is unknown."""
        if self.is_instant or (self.step and part.key.metric == UNNAMED):
            return np.full(len(part.times), self.step)  # an expression has no raw samples
        own = _own_intervals(part.times)
        if own.all():
            return own
        if self.step:
            return np.where(own > 0, own, self.step)
        known = own[own > 0]
        usual = known[0] if len(known) else self._borrowed(part) or _usual_distance(part.times)
        return np.where(own > 0, own, usual)

    def ends(self, times: Times, intervals: Times) -> Times:
        """Return for each sample how much later its series is stale; 0 if it continues.

        Args:
            times: Those of the whole series, which other sources may continue.
            intervals: The results of `intervals` for them.
        """
        is_end = np.append(np.diff(times) > _MISSED * intervals[:-1], values=False)
        last, interval, end = int(times[-1]), int(intervals[-1]), int(self._times[-1])
        # Files are downloaded one after the other, so a slightly shorter one has not ended,
        # unless it also begins later.
        begins_later, ends_earlier = self._margins()
        is_inside = min(begins_later, ends_earlier) > _MISSED * interval
        if is_inside or ends_earlier > max(LOOKBACK, _MISSED * interval):
            end = self._downloads.period[1]
        is_end[-1] = end - last >= interval * (1 if self.step else _MISSED)
        if self._is_table:
            half = intervals // 2
            rows_before = np.searchsorted(self._times, times + half)
            is_end &= np.searchsorted(self._times, times + intervals + half) > rows_before
        return np.where(is_end, intervals, 0)

    def may_be_cut_off(self, interval: int) -> bool:
        """Return whether the source ends before the others, and is not just an earlier one."""
        _, ends_earlier = self._margins()
        length = int(self._times[-1] - self._times[0])
        is_shorter = self._downloads.longest - length > _MISSED * interval
        return is_shorter and ends_earlier > _MISSED * interval

    def _margins(self) -> tuple[int, int]:
        """Return how much later than all files the source begins, and how much earlier it ends."""
        first, last = self._downloads.period
        return int(self._times[0]) - first, last - int(self._times[-1])

    def _borrowed(self, part: SamplePart) -> int:
        """Return the interval of a related series, if the few samples of a part fit it."""
        for relation in _relations(part):
            interval = self._downloads.intervals.get(relation)
            if interval and _fit(part.times, interval):
                return interval
        return 0


def _usual_distance(times: Times) -> int:
    """Return the interval of a series that pauses often: most distances, and a divisor of all."""
    distances = np.diff(times)
    if len(distances) < _RUN or not (shortest := int(distances.min())):
        return 0
    usual = np.count_nonzero(distances <= (1 + _JITTER) * shortest)
    interval = int(np.median(distances))
    return interval if 2 * usual > len(distances) and _fit(times, interval) else 0


def _fit(times: Times, interval: int) -> bool:
    """Return whether all distances are multiples of an interval."""
    scrapes = np.diff(times) / interval
    return bool(np.all(np.abs(scrapes - scrapes.round()) <= _JITTER))


def _relations(part: SamplePart) -> tuple[object, ...]:
    """Return what series with the same interval share: target, job or metric, the surest first."""
    labels = dict(part.key.labels)
    job = labels.get("job")
    return (job, labels.get("instance")), (job,), part.key.metric


def _step(parts: Sequence[SamplePart], times: Times) -> int:
    """Return the step of a source with these distinct times, or 0."""
    step = int(np.gcd.reduce(np.diff(times)))
    if all(part.key.metric == UNNAMED for part in parts) and step in np.diff(times):
        return step  # however seldom an expression has a value
    # Irregular times in whole seconds have a common divisor, too, but it is not the usual distance.
    usual = sum(np.count_nonzero(np.diff(part.times) == step) for part in parts)
    distances = sum(len(part.times) - 1 for part in parts)
    return step if 2 * usual >= max(distances, 1) else 0


def _own_intervals(times: Times) -> Times:
    """Return for each sample the interval that the series last showed, or 0 before the first."""
    distances = times[1:] - times[:-1]
    if len(distances) < 2:
        return np.zeros_like(times)
    changes = np.abs(distances[1:] - distances[:-1]) > _JITTER * distances[1:]
    if not changes.any():  # most series
        return np.concatenate((distances, distances[-1:]))
    runs = np.append(0, np.cumsum(changes))
    is_regular = np.bincount(runs)[runs] >= min(_RUN, len(distances))
    latest = np.maximum.accumulate(np.where(is_regular, np.arange(len(distances)), -1))
    intervals = np.where(latest >= 0, distances[latest], 0)
    return np.append(intervals, intervals[-1])
