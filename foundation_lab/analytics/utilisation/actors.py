"""The users of resources: the requests of a run, or the processes of a SimPy model."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.utilisation.history import Array, Spans
from foundation_lab.recording.event_causes.origins import origins_of, sequences
from foundation_lab.recording.events import Events
from foundation_lab.recording.manifest.schema import Facts
from foundation_lab.recording.simpy_processes.processes import end_repeatedly
from foundation_lab.recording.simpy_processes.tables import processes_of
from foundation_lab.recording.storage.row_numbers import ends_of_chains
from foundation_lab.telemetry.events import queue
from foundation_lab.telemetry.events.simpy import is_simpy_model
from foundation_lab.telemetry.resource_facts import HOLDING


class Requesters(NamedTuple):
    """The numbered requesters on whose behalf the waits and holds in a history took place.

    Attributes:
        of_spans: The requester of each span, or a negative number if it is unknown.
        handed_over: The spans of holds that another requester took over, once per such requester.
        carriers: The requesters that took them over.
    """

    of_spans: Array
    handed_over: Array = np.empty(0, np.int64)
    carriers: Array = np.empty(0, np.int64)


class Jobs(NamedTuple):
    """The processes of a SimPy model whose kind ends repeatedly, as columns.

    Attributes:
        who: The requester number of each process.
        kind: The index of its kind.
        start, end: Its lifetime. The end is infinite if it is still running.
        is_step: Whether another process may have waited for it, and so already includes its time.
    """

    who: Array
    kind: Array
    start: Array
    end: Array
    is_step: Array


@dataclass(frozen=True)
class Actors:
    """The requesters and jobs of a whole recording, loaded lazily."""

    recording: Events

    @cached_property
    def is_simpy_model(self) -> bool:
        """Whether the requesters are the processes of a SimPy model, and not requests."""
        return is_simpy_model(self.recording.counts)

    def requesters(self, spans: Spans) -> Requesters | None:
        """Return on whose behalf each wait and hold took place, if the recording says so."""
        if self.is_simpy_model:
            return _requesting_processes(spans, self.recording.facts)
        return Requesters(self.request_of_event[spans.event.clip(-1, len(self.recording))])

    def are_jobs(self, who: Array) -> Array:
        """Return whether each requester is a job, as opposed to a worker or a supplier."""
        return np.isin(who, self.jobs.who) if self.is_simpy_model else np.ones(len(who), bool)

    @cached_property
    def jobs(self) -> Jobs:
        """The jobs of a SimPy model."""
        processes = processes_of(self.recording)
        numbers = np.flatnonzero(end_repeatedly(processes)[processes.kind])
        is_step = processes.is_awaited | (self.recording.facts.entities is None)
        columns = processes.kind, processes.start, processes.end, is_step
        return Jobs(numbers - 1, *(column[numbers] for column in columns))

    @cached_property
    def request_of_event(self) -> Array:
        """The number of the request that each event belongs to, followed by -1 for no event."""
        return np.append(_request_numbers(self.recording), [-1])


def _requesting_processes(spans: Spans, facts: Facts) -> Requesters | None:
    """Return the processes of a SimPy model as requesters; an item waits on its own behalf."""
    processes = np.append(
        [0], np.frombuffer(facts.requesters, np.uint32, len(facts.requesters) // 4)
    )
    if spans.request.max(initial=0) >= len(processes):
        return None
    requests, carriers = np.frombuffer(facts.handovers, np.int32).reshape(-1, 2).T
    last_process = max(processes.max(), carriers.max(initial=0))

    def numbered(steps: Array) -> Array:
        return np.where(steps < 0, last_process - steps, steps - 1)

    holds = np.flatnonzero(spans.phase == HOLDING)
    hold_of_request = np.full(len(processes), -1)
    hold_of_request[spans.request[holds]] = holds
    handed_over = hold_of_request[requests]
    of_spans = np.where(spans.request < 0, spans.request, processes[spans.request.clip(0)])
    is_known = handed_over >= 0
    return Requesters(numbered(of_spans), handed_over[is_known], numbered(carriers[is_known]))


def _request_numbers(recording: Events) -> Array:
    """Number the requests, and return the request number of each event.

    Each delivery of a message counts as a separate request, because neither the publisher nor the
    other consumers wait for it. An event outside any journey belongs to the same request as its
    cause if both come from the same process, or if the cause has no other effect.
    """
    origins, own = origins_of(recording), np.arange(len(recording))
    origin, cause = origins.of_events[:-1], origins.causes[:-1]
    process = pl.concat(recording.batches(columns=["process"]), rechunk=True).to_series()
    is_only_effect = np.bincount(cause + 1)[cause + 1] == 1
    follows = (process.eq_missing(process[cause.clip(0)]).to_numpy() | is_only_effect) & (
        cause >= 0
    )
    continues = np.where(origin < 0, follows, origins.of_events[cause] == origin)
    roots = np.where(continues, cause, np.where(origin < 0, own, origin))
    deliveries = sequences(recording, queue.Delivered)
    roots[deliveries] = deliveries
    return ends_of_chains(roots)
