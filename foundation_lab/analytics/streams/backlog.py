"""Decides whether the work that a stream left unfinished is a backlog.

`backlog_of` makes that decision for gates, sweeps, analyses and reports. If only a stream's totals
are known, `estimate_backlog` applies the one step of it that needs no events. The queue of a
service is not a stream, and has `is_backlog_in_queue`. A long queue is no backlog if its stream
`is_served_in_batches`. Comparisons, and a report's rerun without faults, use `ends_with_backlog`,
which asks only about the end.
"""

from __future__ import annotations

import math
from enum import IntEnum
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.stats.short_arrays import median
from foundation_lab.stream_metrics.backlog import (
    GROWTH,
    ends_high,
    is_backlog,
)
from foundation_lab.stream_metrics.durations import percentiles_of

if TYPE_CHECKING:
    from foundation_lab.analytics.streams.account import Client
    from foundation_lab.stream_metrics.items import Items

_HELD_UP: Final = 3
"""Work is held up if it has waited for this multiple of the p95 latency. Of exponential durations,
one in 8,000 is that long."""

_PAUSE: Final = 1 / 3
"""A batch consumer is idle for this share of the time at least. A gap between two completions is
one of its pauses if it lasts for this share of the longest gap."""

_FIRST_JOB: Final = 0.2
"""A batch begins before its first completion, by up to this share of the pause."""

_SAMPLES: Final = 400
"""The number of times at which the work in flight is counted."""


class Backlog(IntEnum):
    """The state of a stream's unfinished work, from harmless to grave. Sweeps store the values."""

    NONE = 0
    """It is ordinary work in service, or waits for the next batch as usual."""
    HELD_UP = 1
    """It is far older than usual, but too little or too recent to have built up."""
    UNCLEARED = 2
    """It has built up, but so did about as much earlier on, as in a previous outage."""
    GROWING = 3
    """It has built up beyond anything earlier, so a longer run would show higher latency."""

    @property
    def has_built_up(self) -> bool:
        """Whether far more work is waiting than usual."""
        return self >= Backlog.UNCLEARED


def backlog_of(work: Items, start: float, end: float) -> Backlog:
    """Return the state of the work that a stream left unfinished, given its course in a period."""
    if end <= start or not work.is_open.any():
        return Backlog.NONE
    work = work[work.is_open | (work.end >= start)]
    ages, durations = work.elapsed[work.is_open], work.elapsed[~work.is_open]
    is_high = _ends_high(work, end - start)
    is_early = work.start < (start + end) / 2
    has_risen = (is_high and _tops_first_half(work, start, end)) or _stays_high(work, start, end)
    # Open connections and messages that are not yet due also accumulate, and then level off. The
    # early ones that are still open show how long such work takes, unless it ends high: under a
    # heavy overload, the early work is still open too.
    usual = work[is_early & ~work.is_open] if is_high else work[is_early]
    if has_risen and _outgrows_traffic(work, usual, end):
        return Backlog.GROWING
    # A consumer that runs every 10 s also ends high just before it runs. But its messages are then
    # 5 s old on average, which is no more than they usually wait.
    if is_high and (not len(durations) or ages.mean() > GROWTH * np.median(durations)):
        return Backlog.UNCLEARED
    return Backlog.HELD_UP if _is_held_up(work) else Backlog.NONE


def ends_with_backlog(work: Items, start: float, end: float) -> bool:
    """Return whether far more work is left than was in flight on average, other than for a batch.

    `backlog_of` misses a mild overload that had an early peak: the work that is left is then about
    as old as the typical latency, as it is for a batch consumer.
    """
    if end <= start or not work.is_open.any():
        return False
    return _ends_high(work, end - start) and not is_served_in_batches(work, start, end)


def estimate_backlog(work: Client, mean: float | None = None) -> Backlog:
    """Return `backlog_of` as far as totals tell: whatever ends high is assumed to be growing.

    `mean` is the usual duration, if the latency is not, because it includes the backlog itself.
    """
    mean = work.latency.mean if mean is None else mean
    if not (work.finished and work.seconds) or mean is None:
        return Backlog.NONE
    is_high = ends_high(work.unfinished, work.mean_age, work.finished, mean, work.seconds)
    return Backlog.GROWING if is_high else Backlog.NONE


def is_served_in_batches(work: Items, start: float, end: float) -> bool:
    """Return whether a stream is worked off completely at regular intervals, up to the end.

    Its latency and its queue then follow a sawtooth, which a longer run would only repeat.
    """
    times = np.concatenate([[start], work.sorted_ends[work.sorted_ends >= start], [end]])
    gaps = np.diff(times)
    pauses = np.flatnonzero(gaps > _PAUSE * gaps.max())
    if len(pauses) <= 1 or gaps[pauses].sum() < _PAUSE * (end - start):
        return False
    # A batch lasts from the end of one pause to the start of the next, and must finish all that
    # was waiting when it began. One that is limited in size, and falls behind, does not.
    waiting = work.start.searchsorted((times[1:] - _FIRST_JOB * gaps)[pauses[:-1]])
    last_ends = np.maximum.accumulate(np.append(start, np.where(work.is_open, np.inf, work.end)))
    if (last_ends[waiting] > times[pauses[1:]]).any():
        return False
    # A few long jobs also cause pauses, but at random times. A consumer that died misses its turn.
    cycles = np.diff([start, *times[pauses[pauses < len(gaps) - 1] + 1], end])
    is_regular = cycles.max() <= GROWTH * np.median(cycles[1:-1] if len(cycles) > 2 else cycles[0])
    return bool(is_regular) and not backlog_of(work, start, end).has_built_up


def may_await_batch(work: Client, idle: float) -> bool:
    """Estimate `is_served_in_batches`, given the seconds since any of the work last finished."""
    if not (work.finished and work.seconds) or work.latency.mean is None:
        return False
    # Only what arrived since is left, give or take chance, and it has waited no longer than usual.
    arrived = idle * (work.finished + work.unfinished) / work.seconds
    is_recent = work.unfinished <= arrived + 3 * math.sqrt(arrived)
    return is_recent and work.mean_age <= GROWTH * work.latency.mean


def is_backlog_in_queue(still_waiting: float, requests: float) -> bool:
    """Return `is_backlog` for the requests in the queue of a resource."""
    return is_backlog(still_waiting, still_waiting / max(requests, 1))


def _ends_high(work: Items, seconds: float) -> bool:
    ages, durations = work.elapsed[work.is_open], work.elapsed[~work.is_open]
    mean_duration = float(durations.mean()) if len(durations) else 0
    return ends_high(len(ages), float(ages.mean()), len(durations), mean_duration, seconds)


def _tops_first_half(work: Items, start: float, end: float) -> bool:
    """Return whether far more work is left than was ever in flight in the first half."""
    early = work.start[work.start < (start + end) / 2]
    in_flight = np.arange(1, len(early) + 1) - work.sorted_ends.searchsorted(early, "right")
    return bool(work.is_open.sum() >= GROWTH * in_flight.max(initial=0))


def _stays_high(work: Items, start: float, end: float) -> bool:
    """Return whether the whole last quarter had a backlog, relative to the first half.

    Under a mild overload the queue wanders as it grows, so it may end close to an early peak.
    """
    times = np.linspace(start, end, _SAMPLES)
    in_flight = work.start.searchsorted(times, "right") - work.sorted_ends.searchsorted(times)
    lowest, usual = in_flight[-_SAMPLES // 4 :].min(), in_flight[: _SAMPLES // 2].mean()
    return bool(is_backlog(lowest, lowest / len(work), usual))


def _outgrows_traffic(work: Items, usual: Items, end: float) -> bool:
    """Return whether more work is left than rising traffic explains."""
    # If calls last 10 s and traffic rises from 1/s to 5/s, the work in flight grows from 10 to 50
    # although nothing waits. So predict it from the durations of the `usual` work: an item should
    # still be in flight with the probability that such a duration exceeds the time since its start.
    early = np.sort(np.where(usual.is_open, np.inf, usual.elapsed))
    expected = np.sum(len(early) - early.searchsorted(end - work.start)) / max(len(early), 1)
    # The standard deviation of such a count is at most its square root.
    return bool(work.is_open.sum() > expected + 2 * math.sqrt(expected))


def _is_held_up(work: Items) -> bool:
    """Return whether work stopped finishing for far longer than it usually takes."""
    ages, latencies = work.elapsed[work.is_open], work.latencies
    # After a stop of 6 s, the ages range from 0 to 6 s. The median ignores an old straggler.
    stopped_for = min(2 * median(ages), ages.max())
    return bool(len(latencies) and stopped_for > _HELD_UP * percentiles_of(latencies, [0.95])[0])
