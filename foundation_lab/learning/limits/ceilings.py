"""Finds a limit by counting: accept queues, thread pools, brokers, connection pools and locks.

If requests wait *before* some intervals, these never overlap more than c times, although requests
keep arriving while c are open. The milliseconds of noise in real timestamps do not change that
count. The state with c open intervals is called *full*.

A peak alone is not a limit. Within a pool of 3, every interval has a peak of 3; but no request
arrives there while the state is full, and that is the evidence that this module requires.

All times are arrays of nanoseconds, with one element for each interval, in any order.
"""

from __future__ import annotations

import math
from typing import Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.traces.requests import TOLERANCE

Numbers = np.ndarray[Any, Any]

LONG_AGO: Final = -(2**62)
"""A time before all requests that fits into 64 bits."""

FEWEST_WAITS: Final = 8
"""The requests that must have found the state full. Without a limit, each of them is as likely to
start at once as not, so that eight in a row are chance in 1 of 250 cases at most."""

# -- With the times of sending

_BELOW_PEAK: Final = 2
"""The limit may lie this far below the peak, as a span can end just after its slot was freed."""

_BRIEF_OVERLAP: Final = 0.1
"""Such an overlap is shorter than this share of the mean time between ends in the full state."""

_WAITS_PER_OVERLAP: Final = 10
"""One interval may clearly exceed the limit for this many that found the state full."""

_QUICKEST: Final = 0.05
"""This quantile of the times from sending to the start certainly has no wait."""

_LONGEST_TURNAROUND: Final = 0.5
"""A slot that stays free for more than this share of an interval is not what requests wait for."""

# -- Without them

_FEWEST_EXPECTED: Final = 12
"""The arrivals that must have been expected in the full state. They are an estimate, so more are
required than of those that senders show."""

_NEIGHBOURS: Final = 75
"""The rate at a start is estimated from this many starts on each side, which gives it to 8 %."""

_WINDOWS: Final = (0.01, 0.02, 0.05, 0.1, 0.2, 0.4)
"""The longest turnarounds that are tried, as shares of the mean time between two starts."""

_STANDARD_ERRORS: Final = 4
"""How much more often than by chance an end must be followed at once by a start."""

_SWEEPS: Final = 200
"""Each arrival is moved this many times, enough for runs of about 20 requests that waited."""

_CLOSED_LOOP: Final = 0.9
"""If a larger share of all requests follows an end at once, the number is probably that of the
users of a load test. The waits in so long a queue could not be estimated either."""


class Ceiling(NamedTuple):
    """A limit that intervals waited for.

    Attributes:
        number: The limit.
        waits: The time by which each interval started later than it would have without the limit.
        turnaround: The mean time from an end to the start of the interval that waited for it. The
            slot is in use during that time, too.
        evidence: The number of requests that arrived in the full state.
    """

    number: int
    waits: Numbers
    turnaround: int
    evidence: int


def find_ceiling_behind_senders(
    sent: Numbers, starts: Numbers, ends: Numbers, groups: Numbers
) -> Ceiling | None:
    """Return the limit that intervals waited for after they were asked for, if they show one.

    Args:
        sent: When each interval was asked for.
        starts: When it started.
        ends: When it ended.
        groups: A number for each interval. Within a group, the time from sending to the start is
            alike if there is no wait; it includes the offset between the two clocks.

    Examples:
        One worker; in each round, the second request waits for 90.

        >>> sent = np.repeat(np.arange(10) * 1000, 2) + np.tile([0, 10], 10)
        >>> starts = sent + np.tile([0, 90], 10)
        >>> found = find_ceiling_behind_senders(sent, starts, starts + 100, np.zeros(20))
        >>> found.number, found.waits[:4].tolist()
        (1, [0, 90, 0, 90])
    """
    if len(starts) <= FEWEST_WAITS:
        return None
    intervals = _Intervals(starts, ends)
    earliest = sent + quickest(starts - sent, groups)
    lowest = max(intervals.peak - _BELOW_PEAK, 1)
    found = []
    for number in reversed(range(lowest, intervals.peak + 1)):
        ceiling = _test_number(number, intervals, earliest, groups)
        if ceiling is not None:
            found.append(ceiling)
    return max(found, key=lambda each: each.evidence, default=None)


def _test_number(
    number: int,
    intervals: _Intervals,
    earliest: Numbers,
    groups: Numbers,
) -> Ceiling | None:
    """Return a limit of `number` if the intervals, which could start at `earliest`, support it."""
    starts = intervals.starts
    free = intervals.free_since(number)
    found_a_slot = free <= earliest
    usual_delay = _quantile_by_group(starts - earliest, groups, 0.5, among=found_a_slot)
    due = earliest + usual_delay  # the start without a limit
    waited = due + TOLERANCE < free
    was_full = intervals.count_open(due) >= number
    evidence = int((waited & was_full).sum())

    brief = _BRIEF_OVERLAP * intervals.mean_length / number
    overlaps = int((free - starts > brief).sum())
    if evidence < max(FEWEST_WAITS, _WAITS_PER_OVERLAP * overlaps):
        return None

    gaps = (starts - free)[waited]
    if np.median(gaps) > _LONGEST_TURNAROUND * intervals.mean_length:
        return None
    delays = np.maximum(starts - due, 0)
    waits = np.where(waited, delays, 0)
    return Ceiling(number, waits, _mean_turnaround(gaps, intervals), evidence)


def find_ceiling_at_entry(starts: Numbers, ends: Numbers) -> Ceiling | None:
    """Return the limit that intervals without recorded senders waited for, if they show one.

    Arrivals must have been expected in the full state, and its ends must be followed at once by
    starts. The waits are estimates, for arrivals at random times.
    """
    intervals = _Intervals(starts, ends)
    number = intervals.peak
    fills = intervals.present == number - 1
    rates = intervals.rates()
    time_full = intervals.next_end()[fills] - starts[fills]
    expected = float(rates[fills] @ time_full)
    if expected < _FEWEST_EXPECTED:
        return None

    free = intervals.free_since(number)
    waited = _find_handovers(intervals, free, rates)
    if not waited.any() or waited.mean() > _CLOSED_LOOP:
        return None
    gaps = starts - free
    turnaround = _mean_turnaround(gaps[waited], intervals)
    waits = _draw_waits(starts, waited, intervals.order)
    return Ceiling(number, waits, turnaround, round(expected))


def is_closed_loop(starts: Numbers, ends: Numbers) -> bool:
    """Return whether nearly every interval starts as soon as another one has ended."""
    intervals = _Intervals(starts, ends)
    free = intervals.free_since(intervals.peak)
    waited = _find_handovers(intervals, free, intervals.rates())
    return bool(waited.mean() > _CLOSED_LOOP)


def count_peak(starts: Numbers, ends: Numbers) -> int:
    """Return the largest number of intervals that are open at one time."""
    return _Intervals(starts, ends).peak


def quickest(times: Numbers, groups: Numbers) -> Numbers:
    """Return, for each time, a low quantile of the times in its group."""
    every = np.ones(len(times), dtype=bool)
    return _quantile_by_group(times, groups, _QUICKEST, among=every)


class _Intervals:
    """Counts overlapping intervals.

    Attributes:
        order: The positions of the intervals in order of their start.
        present: The number of earlier intervals that are open at each start.
        peak: The largest number of open intervals.
    """

    def __init__(self, starts: Numbers, ends: Numbers) -> None:
        self.starts = starts
        self.mean_length = float((ends - starts).mean())
        self.order = np.argsort(starts, kind="stable")
        self._sorted_starts = starts[self.order]
        self._sorted_ends = np.sort(ends)
        self._ranks = np.empty_like(self.order)
        self._ranks[self.order] = np.arange(len(starts))
        self._ended = np.searchsorted(self._sorted_ends, starts + TOLERANCE, side="right")
        self.present = np.maximum(self._ranks - self._ended, 0)
        self.peak = int(self.present.max()) + 1

    def free_since(self, slots: int) -> Numbers:
        """Return since when a slot has been free for each interval, if there are `slots` of them.

        The first intervals find a free slot; each later one needs one more end than the last.
        """
        releases = np.append(np.full(slots, LONG_AGO), self._sorted_ends)
        return np.asarray(releases[self._ranks])

    def count_open(self, times: Numbers) -> Numbers:
        """Return how many intervals are open at each time."""
        started = np.searchsorted(self._sorted_starts, times, side="right")
        ended = np.searchsorted(self._sorted_ends, times, side="right")
        return np.asarray(started - ended)

    def next_end(self) -> Numbers:
        """Return the first end of any interval after each start."""
        places = np.minimum(self._ended, len(self.starts) - 1)
        return np.asarray(self._sorted_ends[places])

    def rates(self) -> Numbers:
        """Return the starts per nanosecond around each start."""
        first = np.maximum(self._ranks - _NEIGHBOURS, 0)
        last = np.minimum(self._ranks + _NEIGHBOURS, len(self.starts) - 1)
        periods = self._sorted_starts[last] - self._sorted_starts[first]
        counts = np.maximum(last - first, 1)
        return np.asarray(counts / np.maximum(periods, 1))


def _mean_turnaround(gaps: Numbers, intervals: _Intervals) -> int:
    """Return the mean of the times for which slots stayed free although requests were waiting.

    Their mean decides the capacity, and is often twice their median. A pause of the host counts
    only up to the longest turnaround.
    """
    longest = _LONGEST_TURNAROUND * intervals.mean_length
    mean = np.minimum(gaps, longest).mean()
    return max(int(mean), 0)


def _quantile_by_group(values: Numbers, groups: Numbers, share: float, among: Numbers) -> Numbers:
    """Return for each value a quantile of some values of its group; 0 if there are none."""
    rows = pl.DataFrame({"value": values, "group": groups, "among": among})
    chosen = pl.col("value").filter("among")
    quantile = chosen.quantile(share, "lower").over("group")
    found = rows.select(quantile.fill_null(0).cast(pl.Int64))
    return found.to_series().to_numpy()


def _find_handovers(intervals: _Intervals, free: Numbers, rates: Numbers) -> Numbers:
    """Return which intervals took over a slot at once; none if chance could explain them.

    *At once* is the window after an end of the full state in which starts exceed chance most.
    """
    gaps = (intervals.starts - free) * rates
    fills = intervals.present == intervals.peak - 1
    releases = int(fills.sum())

    def excess(window: float) -> float:
        return float((gaps < window).sum() - window * releases)

    window = max(_WINDOWS, key=excess)
    at_once: Numbers = gaps < window
    by_chance = window * releases
    standard_error = math.sqrt(by_chance * (1 - window))
    needed = max(FEWEST_WAITS, by_chance + _STANDARD_ERRORS * standard_error)
    if at_once.sum() < needed:
        return np.zeros_like(at_once)
    return at_once


def _draw_waits(starts: Numbers, waited: Numbers, order: Numbers) -> Numbers:
    """Return waits for the intervals that took over a slot.

    Such a request arrived between its neighbours and before its own start. For arrivals at random
    times, all arrangements that keep these bounds are equally likely (Larson, "The Queue Inference
    Engine", 1990). One is drawn by moving each arrival within its bounds again and again.
    """
    latest = starts[order].astype(float)
    due = np.append(latest, np.inf)
    ranks = np.flatnonzero(waited[order])
    is_even = ranks % 2 == 0
    halves = [ranks[is_even], ranks[~is_even]]  # no two of one half are neighbours
    random = np.random.default_rng(0)  # noqa: TID251  (a fixed seed; no simulation runs here)
    for half in halves * _SWEEPS:
        lower = due[half - 1]
        upper = np.minimum(due[half + 1], latest[half])
        due[half] = random.uniform(lower, upper)
    waits = np.zeros_like(starts)
    drawn = latest[ranks] - due[ranks]
    waits[order[ranks]] = drawn.round()
    return waits
