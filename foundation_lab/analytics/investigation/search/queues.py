"""Whether slow requests are only a queue that grew by chance, as in every system at a high load.

The length of such a queue is a random walk. Its excursions look like incidents in the table of
windows, but single calls show the difference: the steps are the usual ones, and the height is what
these steps reach by chance in that time.

That test needs many calls, and spans that include the wait. If it fails, the requests may still
show that queues of a similar height form at usual times. The incident then stays, but is in doubt.

The figures below are from 43 excursions in simulated queues with 1 and 4 servers, at loads of 70 %
and 90 %.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.investigation.search import signals

if TYPE_CHECKING:
    from foundation_lab.analytics.floats import Numbers
    from foundation_lab.analytics.investigation.search.incidents import Change

_FEWEST_CALLS: Final = 30
"""Fewer calls, within a period or outside, show neither their steps nor their correlation."""

_QUEUEING: Final = 0.5
"""The rank correlation of successive durations from which a service queues at usual times. It was
at least 0.56, and is 0 without a queue."""

_LARGER_STEPS: Final = 1.35
"""A service that is slower by a factor makes steps that are larger by it. By chance, they were at
most 1.23 times as large as usual."""

_JUMP: Final = 2
"""The largest of n exponential steps is twice the largest of n others in about 2 of n cases."""

_LOWEST, _HIGHEST = 0.2, 1.6
"""The mean backlog of an excursion, in roots of its number of calls. For Poisson arrivals and
exponential service times it is 0.89 with a standard deviation of 0.22 (the Airy distribution). An
overload exceeds that. A lasting delay stays below it, but so do a few excursions in a row."""

_FASTEST: Final = 0.1
"""The share of the usual calls that are taken not to have waited."""

_SOME_QUEUEING: Final = 0.15
"""`_QUEUEING` for requests, which also spend time elsewhere. In 31 excursions at a load of 75 %,
with waits in front of a service, within it and for a pool, it was at least 0.18."""

_HIGHER_PEAK: Final = 3
"""The factor by which a queue must exceed the highest usual one. 30 of those excursions stayed
below it. 24 faults (more arrivals, fewer or slower workers, a pause) gave at least 3.3."""

_FLATTEST: Final = _LOWEST / 2
"""`_LOWEST` for the backlog beyond the usual one, which several excursions in a row reach, too."""

_PEAK_CALLS: Final = 9
"""The height of a queue is the median of so many successive calls, since one may just be long."""


def mark_queues(changes: list[Change], calls: pl.DataFrame) -> list[Change]:
    """Return the changes, with the kind ``queue`` for the incidents that are no more than that."""
    incidents = [each for each in changes if each.kind == "incident"]
    queues = [each for each in incidents if _is_queue_by_chance(each, incidents, calls)]
    return [replace(each, kind="queue") if each in queues else each for each in changes]


def mark_doubts(changes: list[Change], requests: pl.DataFrame) -> list[Change]:
    """Return the changes, with `may_be_queue` set where usual queues are nearly as high."""
    slowdowns = [each for each in changes if each.kind == "incident" and _is_slowdown(each)]
    if not slowdowns:
        return changes
    times, durations = _sort_by_arrival(requests.lazy())
    disturbances = [each for each in changes if each.is_disturbance]
    is_usual = ~_is_within(disturbances, times)
    doubted = [each for each in slowdowns if _is_like_usual_queue(each, times, durations, is_usual)]
    return [replace(each, may_be_queue=each in doubted) for each in changes]


def _is_like_usual_queue(
    change: Change, times: Numbers, durations: Numbers, is_usual: Numbers
) -> bool:
    is_inside = _is_within([change], times)
    during, usual = durations[is_inside], durations[is_usual]
    if len(during) < _PEAK_CALLS or len(usual) < _FEWEST_CALLS or not np.ptp(usual):
        return False
    is_queueing = _likeness(durations[~is_inside]) >= _SOME_QUEUEING
    if not is_queueing or _has_jump(durations, is_inside, ~is_usual):
        return False
    waits = pl.Series(durations - np.quantile(usual, _FASTEST))
    heights = waits.rolling_median(_PEAK_CALLS, center=True).fill_null(0).to_numpy()
    if heights[is_inside].max() > _HIGHER_PEAK * heights[is_usual].max():
        return False
    # A lasting delay is too flat for its length, but a few calls do not show a shape.
    added_seconds = len(during) * (during.mean() - usual.mean())
    least_seconds = _FLATTEST * math.sqrt(len(during)) * change.period.length
    return len(during) < _FEWEST_CALLS or bool(added_seconds >= least_seconds)


def _is_slowdown(change: Change) -> bool:
    return all(each.signal in {signals.LATENCY, signals.OWN_TIME} for each in change.episodes)


def _sort_by_arrival(calls: pl.LazyFrame) -> tuple[Numbers, Numbers]:
    """Return the ends and the durations of the successful calls, in the order of their starts."""
    successes = calls.filter(pl.col("duration").is_finite(), outcome="ok")
    ends, seconds = successes.select("time", "duration").collect().to_numpy().T
    by_arrival = np.lexsort((ends, ends - seconds))  # fast, since calls are nearly in order
    return ends[by_arrival], seconds[by_arrival]


def _is_within(changes: list[Change], times: Numbers) -> Numbers:
    masks = [(each.start <= times) & (times <= each.end) for each in changes]
    return np.asarray(np.logical_or.reduce(masks))


def _is_queue_by_chance(change: Change, incidents: list[Change], calls: pl.DataFrame) -> bool:
    if not _is_slowdown(change):
        return False
    service = (change.suspects or change.episodes)[0].service
    times, durations = _sort_by_arrival(calls.lazy().filter(pl.col("service") == service))
    is_inside = _is_within([change], times)
    during, usual = durations[is_inside], durations[~is_inside]
    usual_seconds = np.ptp(times) - change.period.length if len(times) else 0.0
    if min(len(during), len(usual)) < _FEWEST_CALLS or usual_seconds <= 0:
        return False
    if _mean_step(during) >= _LARGER_STEPS * _mean_step(usual) or _likeness(usual) < _QUEUEING:
        return False
    if _has_jump(durations, is_inside, _is_within(incidents, times)):
        return False
    # By Little's law, the rate times the wait is the number of calls that wait.
    backlog = len(usual) / usual_seconds * (during.mean() - np.quantile(usual, _FASTEST))
    return bool(_LOWEST <= backlog / math.sqrt(len(during)) <= _HIGHEST)


def _has_jump(durations: Numbers, is_inside: Numbers, is_unusual: Numbers) -> bool:
    """Return whether a step in or near a period is far larger than any usual one, as of a delay."""
    steps = np.abs(np.diff(durations))
    usual = steps[~_widen(is_unusual)[1:]]
    return bool(steps[_widen(is_inside)[1:]].max() > _JUMP * usual.max(initial=0))


def _widen(is_marked: Numbers) -> Numbers:
    """Return which calls are marked or near a marked one."""
    reach = np.ones(2 * _FEWEST_CALLS + 1)
    return np.convolve(is_marked, reach)[_FEWEST_CALLS:-_FEWEST_CALLS] > 0


def _mean_step(durations: Numbers) -> float:
    return float(np.abs(np.diff(durations)).mean())


def _likeness(durations: Numbers) -> float:
    """Return the rank correlation of each duration with the next; they must not all be equal."""
    ranks = pl.Series(durations).rank().to_numpy()
    deviations = ranks - ranks.mean()
    return float(deviations[1:] @ deviations[:-1] / (deviations @ deviations))
