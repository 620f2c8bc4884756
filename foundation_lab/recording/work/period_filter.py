"""Decides which events of a simulation belong to a period.

An event belongs to the period in which its work started, so adjacent periods neither share nor lose
events. That start time comes from the first rule that applies:

1. The event names its work: a request, a message, a session, a span or the use of a resource.
2. It was caused by the delivery of a message, and so belongs to that message.
3. It has the correlation id of a request or a session.
4. Otherwise it is a standalone event, which started at its timestamp minus its `duration`.

Events are read in batches, because the recording may not fit in memory.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.recording.sessions.table import sessions_of, starts_of_sessions
from foundation_lab.recording.work import kinds
from foundation_lab.recording.work.custom_events import own_work_of
from foundation_lab.telemetry.events import circuit_breaker, model, queue, request, simpy
from foundation_lab.telemetry.pattern import StoredName

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.recording.events import Events

_UNDECIDED: Final = -1
"""A rule returns 1 for an event inside the period, 0 for one outside, or this if it cannot tell."""

_BY_OWN_START: Final = [
    request.Started.event_name,
    request.Finished.event_name,
    queue.Refused.event_name,
    model.Call.event_name,
    circuit_breaker.StateChange.event_name,  # it affects all calls, not only the one that caused it
]

_IDS: Final = {
    "foundation.queue.": "message_id",
    "foundation.mabeam.coordination.": "message_id",
    "foundation.history.": "operation_id",
    simpy.ResourceChanged.event_name: "request",
}
"""For each event name prefix, the field that the events of one work item share."""


class Interval(NamedTuple):
    """A half-open time interval, which includes `start` and excludes `end`."""

    start: float
    end: float

    def holds(self, times: pl.Series) -> np.ndarray:
        """Return whether each time lies in the interval."""
        values = times.to_numpy()
        return (self.start <= values) & (values < self.end)


def events_in(run: Events, interval: Interval) -> pl.DataFrame:
    """Return the rows of `Recording.events` whose work started in an interval."""
    by_name = np.full(len(run), _UNDECIDED, np.int8)
    for events in _starts_of_named_work(run):
        by_name[events["sequence"].to_numpy()] = interval.holds(events["start"])
    deliveries, traces = _Deliveries(run, by_name), _Traces(run, interval)
    chosen = []
    for batch in run.batches():
        ids = batch["correlation_id"].hash().to_numpy()
        by_own_start = interval.holds(batch["time"] - batch["duration"].fill_null(0))
        rules = [
            np.where(batch["event"].is_in(_BY_OWN_START), by_own_start, _UNDECIDED),
            by_name[batch["sequence"].to_numpy()],
            deliveries.decide(batch, ids),
            traces.decide(ids),
        ]
        is_inside = np.select([rule != _UNDECIDED for rule in rules], rules, by_own_start)
        chosen.append(batch.filter(is_inside == 1))
    return pl.concat(chosen, rechunk=True)


def _starts_of_named_work(run: Events) -> Iterator[pl.DataFrame]:
    """Yield each event's `sequence` and the `start` of its work. Later frames take precedence."""
    if not kinds.has_clients(run):
        yield _starts_of_outermost_calls(run)
    for prefix, field in _IDS.items():
        frames = [
            run.frame(StoredName(name), ["sequence", "time", field])
            for name in run.counts
            if name.startswith(prefix) and field in run.schema(name)
        ]
        if frames:
            events = pl.concat(frames).drop_nulls(field)
            yield events.select("sequence", start=pl.min("time").over(field))
    yield starts_of_sessions(run)
    for name, own in own_work_of(run).items():
        yield kinds.work_named(run, name).ended
        if own.start is not None:
            yield run.frame(StoredName(own.start), ["sequence", "time"]).rename({"time": "start"})


def _starts_of_outermost_calls(run: Events) -> pl.DataFrame:
    """Return each call with the start of its outermost call, which acts as the request."""
    calls = run.calls.select("sequence", "parent")
    found = [kinds.Work(kinds.REQUESTS, run).ended.select("sequence", "start")]
    inner = calls.join(found[0], on="sequence", how="anti")
    while len(found[-1]):
        found.append(inner.join(found[-1], left_on="parent", right_on="sequence").drop("parent"))
    return pl.concat(found)


class _Deliveries:
    """Propagates the decision for each delivery to the events that it caused in its trace."""

    def __init__(self, run: Events, by_name: np.ndarray) -> None:
        delivered = run.frame(queue.Delivered, ["sequence"])["sequence"].to_numpy()
        self._decisions = np.full(len(run), _UNDECIDED, np.int8)
        self._decisions[delivered] = by_name[delivered]
        self._ids = np.zeros(len(run), np.uint32)

    def decide(self, batch: pl.DataFrame, ids: np.ndarray) -> np.ndarray:
        """Return the decisions for the next batch, given the hashes of its correlation ids."""
        own = batch["sequence"].to_numpy()
        causes = batch["cause"].fill_null(batch["sequence"]).to_numpy()
        self._ids[own] = ids
        inherits = (self._ids[causes] == self._ids[own]) & (self._decisions[own] == _UNDECIDED)
        origins, first = np.where(inherits, causes, own), own[:1]
        pending = np.flatnonzero(inherits)
        for _ in range(len(own).bit_length()):  # each step halves the chains within the batch
            pending = pending[origins[pending] >= first]
            further = origins[origins[pending] - first]
            has_moved = further != origins[pending]
            origins[pending], pending = further, pending[has_moved]
        self._decisions[own] = self._decisions[origins]
        return np.asarray(self._decisions[own])


class _Traces:
    """Decides by correlation id, unless the id is used both inside and outside the period."""

    def __init__(self, run: Events, interval: Interval) -> None:
        key = "correlation_id"
        starts = run.frame(request.Started, [key, "time"]).rename({"time": "start"})
        if any(work.kind.name == kinds.SESSIONS.name for work in kinds.work_of(run)):
            sessions = sessions_of(run).all.select(key, "start")
            starts = pl.concat([starts, sessions.join(starts, on=key, how="anti")])
        starts = starts.drop_nulls(key)
        ids, is_inside = starts[key].hash().to_numpy(), interval.holds(starts["start"])
        self._sides = np.sort(ids[is_inside]), np.sort(ids[~is_inside])

    def decide(self, ids: np.ndarray) -> np.ndarray:
        """Return the decision for each hash of a correlation id."""
        ids, places = np.unique(ids, return_inverse=True)  # sorted keys are found much faster
        is_inside, is_outside = (
            side.searchsorted(ids, "right") > side.searchsorted(ids) for side in self._sides
        )
        return np.where(is_inside == is_outside, _UNDECIDED, is_inside)[places]
