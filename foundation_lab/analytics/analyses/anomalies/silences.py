"""Decides whether a gap in a log's arrivals is a silence, for `lab.anomalies` and investigations.

`gaps` finds the pauses that are far longer than those around them. A healthy log has such pauses
too, so a gap is a silence only if none of these explains it:

- Thin traffic: few requests were due on one side, or the day fades into a quiet night.
- The calendar: other days are quiet at that time too, or it is as long as a night and no other day
  shows that it should be busy.
- A timetable: pauses of its length recur at equal intervals.
- Bursts: the log often pauses, and the lengths of those pauses vary enough to reach this one.
"""

from __future__ import annotations

import math
from functools import cached_property
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.analyses.anomalies.gaps import (
    FEWEST_MISSING,
    NEARBY,
    ArrivalGap,
    find_gaps,
)
from foundation_lab.stream_metrics.items import ROUNDING

if TYPE_CHECKING:
    from foundation_lab.analytics.stats.floats import Numbers

FACTOR: Final = 5
"""A silence is this many times as long as the gaps around it. The weekend of an office is less than
five times as long as its nights."""

_DAY: Final = 86_400
_NIGHT: Final = 4 * 3_600
_WEEKEND: Final = 20 * 3_600
"""From these lengths on, a gap may be a night, or a day off that only other weeks can explain."""

_LEAST_TRAFFIC: Final = 0.4
"""The traffic around a gap must last this share of its length, or else it is only two bursts."""

_MOST_STRAYS: Final = 0.03
"""The share of the traffic that may still arrive, such as health checks. More is only a drop."""

_LEAST_PRESENCE: Final = 0.25
"""The share of its log that a group must span."""

_PAUSE: Final = 15
"""The arrivals that a pause lacks. One Poisson gap in three million lacks so many."""

_ALIKE: Final = 0.2
"""The share by which the pauses of a timetable may differ, and so may the times between them."""

_FEWEST_OF_A_HABIT: Final = 3
_MOST_SILENT: Final = 0.25
"""With that many pauses, they are a habit if they are regular, or fill more than this share."""

_TAIL: Final = 20
_CHANCE: Final = 0.001
"""A silence is less likely than this, judging by the longest `_TAIL` pauses of its log."""


def silences_of(
    times: Numbers, every: Numbers, period: tuple[float, float]
) -> list[tuple[float, float]]:
    """Return the silences of one stream or group in a period.

    Args:
        times: Its arrivals, in order.
        every: Those of the whole log.
        period: The part of the log to report on.

    Examples:
        >>> every = np.arange(1_000.0)
        >>> times = np.delete(every, np.s_[400:500])
        >>> np.round(silences_of(times, times, (0, 1_000))).tolist()
        [[399.0, 500.0]]
    """
    # A user or a pod that is seen in only a small part of the log may come and go.
    if len(times) < FEWEST_MISSING or np.ptp(times) < _LEAST_PRESENCE * (every[-1] - every[0]):
        return []
    if _has_stopped(times, every):
        # A gap needs traffic on both sides, so mirror the arrivals before it.
        times = np.append(times, every[-1] + (times[-1] - times))
    instants, counts = np.unique(times, return_counts=True)
    arrivals = Arrivals(instants, instants, counts)
    silences = (gap for gap in arrivals.gaps if gap.start < period[1] and gap.end > period[0])
    return [
        (max(gap.start + 2 * ROUNDING, period[0]), min(gap.end, period[1]))  # without its arrival
        for gap in silences
        if gap.start < every[-1] and arrivals.is_silence(gap)
    ]


class Arrivals:
    """The arrivals of a stream in windows, given the `first` and `last` of each and their number.

    Attributes:
        gaps: The gaps that may be silences.
    """

    def __init__(self, first: Numbers, last: Numbers, counts: Numbers) -> None:
        self._first, self._last = first, last
        self._earlier = np.append(0, np.cumsum(counts))
        self.gaps = list(find_gaps(first, last, counts, FACTOR))

    def is_silence(self, gap: ArrivalGap) -> bool:
        """Return whether nothing explains one of the `gaps`."""
        if self._is_thin(gap) or self._is_on_the_calendar(gap):
            return False
        starts, lengths, missing = self._pauses
        # Nights say nothing about the minutes of a day.
        is_relevant = (lengths < _NIGHT) | (gap.length >= _NIGHT)
        if _is_timetable(starts[np.abs(lengths / gap.length - 1) <= _ALIKE]):
            return False
        others = lengths[is_relevant & ((starts < gap.start) | (starts >= gap.end))]
        elapsed = self._last[-1] - self._first[0] - lengths[~is_relevant].sum() - gap.length
        if elapsed - others[FACTOR * others > gap.length].sum() < _LEAST_TRAFFIC * gap.length:
            return False
        # Several outages do not excuse each other, unless the log is silent for much of its time.
        is_bursty = len(others) >= _FEWEST_OF_A_HABIT and others.sum() > _MOST_SILENT * elapsed
        if is_bursty:
            return _is_beyond(gap.length, others)
        return bool(
            gap.missing >= FACTOR * missing[is_relevant & ~self._are_in_gaps].max(initial=0)
        )

    def _count(self, start: Numbers | float, end: Numbers | float) -> Numbers:
        """Return the number of arrivals in the windows that begin in some periods."""
        first, stop = self._first.searchsorted(start), self._first.searchsorted(end)
        return np.asarray(self._earlier[stop] - self._earlier[first])

    def _rates_beside(self, gap: ArrivalGap, seconds: float) -> Numbers:
        """Return the rate in some seconds before a gap, and in as many after it."""
        before = min(seconds, gap.start - self._first[0])
        after = min(seconds, self._last[-1] - gap.end)
        counts = self._count(gap.start - before, gap.start), self._count(gap.end, gap.end + after)
        return np.asarray(np.array(counts) / (before, after))

    def _is_thin(self, gap: ArrivalGap) -> bool:
        """Return whether few requests were due on one side, or the traffic fades out and in."""
        rates = self._rates_beside(gap, gap.length)
        strays = self._count(math.nextafter(gap.start, math.inf), gap.end)
        if rates.min() * gap.length < max(FEWEST_MISSING, strays / _MOST_STRAYS):
            return True
        return bool(np.all(2 * self._rates_beside(gap, gap.length / 4) < rates))

    def _is_on_the_calendar(self, gap: ArrivalGap) -> bool:
        """Return whether at least half of the other days, or weeks, are quiet at that time."""
        step = _DAY
        if gap.length >= _WEEKEND:
            step = 7 * _DAY
        # The middle half is compared, because the edges of a night move, as with summer time.
        start, length = gap.start + gap.length / 4, gap.length / 2
        steps = np.arange(
            math.ceil((self._first[0] - start) / step),
            math.floor((self._last[-1] - start - length) / step) + 1,
        )
        starts = start + step * steps[np.abs(steps) * step >= gap.length]
        if not len(starts):
            return gap.length >= _NIGHT
        is_quiet = FACTOR * self._count(starts, starts + length) < gap.missing / 2
        return bool(2 * is_quiet.sum() >= len(starts))

    @cached_property
    def _are_in_gaps(self) -> Numbers:
        """Which of the `_pauses` belong to one of the `gaps`."""
        edges = np.sort([(gap.start, gap.end) for gap in self.gaps], axis=None)
        return np.asarray(edges.searchsorted(self._pauses[0], "right") % 2 == 1)

    @cached_property
    def _pauses(self) -> tuple[Numbers, Numbers, Numbers]:
        """The start, length and missing arrivals of each gap that chance cannot explain."""
        starts, ends = self._last[:-1], self._first[1:]
        lengths, places = ends - starts, np.arange(len(starts))
        # The lower of the two rates beside a gap counts, or every dusk would be full of pauses.
        begin = np.minimum(self._first.searchsorted(starts - 2 * lengths), places - NEARBY).clip(0)
        stop = np.maximum(self._first.searchsorted(ends + 2 * lengths), places + 1 + NEARBY)
        stop = stop.clip(max=len(starts))
        before = _rate(
            self._earlier[places + 1] - self._earlier[begin], starts - self._first[begin]
        )
        after = _rate(self._earlier[stop + 1] - self._earlier[places + 1], self._last[stop] - ends)
        missing = np.minimum(before, after) * lengths
        is_pause = missing >= _PAUSE
        return starts[is_pause], lengths[is_pause], missing[is_pause]


def _has_stopped(times: Numbers, every: Numbers) -> bool:
    """Return whether a group that was there from the beginning has ended before its log.

    It has only been replaced if the others take over its traffic, as a new version does.
    """
    active, rest = times[-1] - every[0], every[-1] - times[-1]
    is_late = times[0] - every[0] >= _LEAST_PRESENCE * active
    if is_late or len(times) * rest < FEWEST_MISSING * active:
        return False
    earlier = every.searchsorted(times[-1], "right")
    lost = earlier - (len(every) - earlier) * active / rest
    return bool(2 * lost >= len(times))


def _rate(counts: Numbers, seconds: Numbers) -> Numbers:
    return np.asarray(counts / np.where(seconds > 0, seconds, np.inf))


def _is_timetable(starts: Numbers) -> bool:
    if len(starts) < _FEWEST_OF_A_HABIT:
        return False
    between = np.diff(starts)
    return bool(np.mean(np.abs(between / np.median(between) - 1) <= _ALIKE / 4) > 2 / 3)


def _is_beyond(size: float, usual: Numbers) -> bool:
    """Return whether a size is far beyond the usual ones, allowing for a heavy tail.

    If the tail is Pareto with the index 1 / `spread`, a new record exceeds the old one by a factor
    ``f`` with the probability ``f ** (-1 / spread)``. Source of the estimate: Hill (1975).
    """
    largest = np.log(np.sort(usual)[-_TAIL:])
    spread = float(np.mean(largest - largest[0]))
    return bool(math.log(size) - largest[-1] >= max(math.log(FACTOR), -spread * math.log(_CHANCE)))
