"""The total time that work spends in the system during a period, as a reference for waits.

By Little's law, this is the sum of the durations of all work, so nothing has to be traced in
detail.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np

from foundation_lab.analytics.utilisation.actors import Actors, Requesters
from foundation_lab.analytics.utilisation.history import WITHOUT_SLOTS, Array, UsageHistory
from foundation_lab.recording.events import Events
from foundation_lab.recording.work.declared.entities import leading_work
from foundation_lab.recording.work.kinds import (
    JOURNEYS,
    REQUESTS,
    Work,
    kind_named,
    obstacle_to_derived_work,
)


class TimeInSystem(NamedTuple):
    """The time that all work spent in the system.

    Attributes:
        total: The sum. It is an underestimate if the recording lacks the start and end of work.
        at_supplies: For each stock and container, the part of that time spent waiting for it.
    """

    total: float = 0.0
    at_supplies: Array | float = 0.0


def time_in_system(
    history: UsageHistory, period: tuple[float, float], actors: Actors
) -> TimeInSystem:
    """Return the time that all work spent in the system.

    A process that waits for a stock or a container but is not a job counts as an idle worker.
    """
    spans, run = history.spans, actors.recording
    lengths = spans.lengths(*period)
    if not actors.is_simpy_model:
        total = _of_clients(run, period)
    elif requesters := actors.requesters(spans):
        declared = (Work(kind_named(name), run) for name in leading_work(run))
        total = max(_of_model(history, period, actors, requesters), _longest(declared, period))
        lengths *= actors.are_jobs(requesters.of_spans)
    else:
        return TimeInSystem()
    return TimeInSystem(total, history.sums(spans.resource, lengths) * history.holds_goods())


def _of_clients(run: Events, period: tuple[float, float]) -> float:
    """Return the time of the journeys, or of the requests if calls are made outside of journeys."""
    kinds = [] if obstacle_to_derived_work(run) else [JOURNEYS]
    return _longest((Work(kind, run) for kind in [*kinds, REQUESTS]), period)


def _longest(kinds: Iterable[Work], period: tuple[float, float]) -> float:
    """Return the largest total time of any one kind of work, since the kinds may overlap."""
    totals = [0.0]
    for work in kinds:
        end, duration = work.timings.select("time", "duration").to_numpy().T
        of_open = _within(period, work.unfinished["start"].to_numpy(), np.inf)
        totals.append(np.nansum(_within(period, end - duration, end)) + np.nansum(of_open))
    return max(totals)


def _of_model(
    history: UsageHistory, period: tuple[float, float], actors: Actors, requesters: Requesters
) -> float:
    """Return the time of the jobs of a SimPy model, and of its other waits and holds."""
    spans, who, jobs = history.spans, requesters.of_spans, actors.jobs
    begin = actors.recording.horizon[0]
    first_request = np.full(max(who.max(initial=0), jobs.who.max(initial=0)) + 2, np.inf)
    np.minimum.at(first_request, who, spans.start)
    # A model may start all its jobs during the setup, and let each one sleep until it arrives.
    arrived = np.where(jobs.start > begin, jobs.start, first_request[jobs.who]).clip(max=jobs.end)
    has_asked = np.isfinite(first_request[jobs.who])
    is_counted = ~history.having(*WITHOUT_SLOTS)[spans.resource] & (who >= 0)
    is_counted[requesters.handed_over] = False  # they overlap the time of their carriers
    # A machine that takes goods keeps working on them between its requests.
    takes_goods = history.holds_goods()[spans.resource] & ~spans.is_put & ~actors.are_jobs(who)
    machines = np.intersect1d(who[takes_goods], who[is_counted])
    of_requesters = _length_of_unions(
        np.concatenate([who[is_counted], jobs.who[has_asked], machines]),
        np.concatenate([spans.start[is_counted], arrived[has_asked], first_request[machines]]),
        np.concatenate(
            [spans.end[is_counted], jobs.end[has_asked], np.full(len(machines), np.inf)]
        ),
        period,
    )
    # Jobs without requests may overlap the others, so each kind's time is only a lower bound.
    of_kinds = np.bincount(jobs.kind, _within(period, arrived, jobs.end) * ~jobs.is_step)
    return float(of_kinds.max(initial=of_requesters))


def _length_of_unions(owner: Array, start: Array, end: Array, period: tuple[float, float]) -> float:
    """Return the sum over all owners of the time that at least one of their intervals covers."""
    times, change = np.append(start, end).clip(*period), np.repeat([1, -1], len(owner))
    order = np.lexsort((times, np.tile(owner, 2)))
    is_covered = change[order].cumsum()[:-1] > 0
    return float(np.diff(times[order])[is_covered].sum())


def _within(period: tuple[float, float], start: Array, end: Array | float) -> Array:
    return np.asarray(np.clip(end, *period) - start.clip(*period))
