"""Computes the resource usage of one run. All tables, charts and metrics get it from here."""

from __future__ import annotations

import math
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final
from weakref import WeakKeyDictionary

import msgspec
import numpy as np
import polars as pl

from foundation_lab.analytics.usage.bottleneck import Bottleneck, Requesters, find_bottleneck
from foundation_lab.analytics.usage.figures import (
    Figures,
    as_rows,
    figures_of,
    in_windows,
    with_figures_of_roles,
)
from foundation_lab.analytics.usage.history import Array, History, Spans
from foundation_lab.analytics.usage.of_services import history_of_services
from foundation_lab.analytics.usage.of_simpy import COLUMNS, has_first_states, history_of_changes
from foundation_lab.analytics.usage.of_stores import ByRole, by_role, with_roles
from foundation_lab.analytics.usage.totals import rows_of_totals
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.schema import Facts
from foundation_lab.telemetry.events import custom_service
from foundation_lab.telemetry.events.simpy import ResourceChanged, is_simpy_model
from foundation_lab.telemetry.resource_facts import HOLDING
from foundation_lab.telemetry.store_facts import QUEUE

MOST_SORTED_EVENTS: Final = 2_000_000
"""Above this number of events, summaries and reports use totals, which need little memory."""

_MOST_WINDOWS: Final = 5_000_000
"""The limit on the windows of all resources together. Each needs a few hundred bytes of memory."""

Overview = tuple[list[dict[str, Any]], Bottleneck]

_OVERVIEWS: Final[WeakKeyDictionary[Recording, tuple[Facts, Overview]]] = WeakKeyDictionary()

_LAST_HISTORY: Final[WeakKeyDictionary[Recording, History]] = WeakKeyDictionary()
"""A report asks for the same history four times. It is large, so only the last one is kept."""


@dataclass(frozen=True)
class Usage:
    """A period of a history, and the recording that it comes from, if any."""

    history: History
    first: float
    last: float
    recording: Recording | None = None

    @classmethod
    def of(cls, recording: Recording) -> Usage:
        """Return the use after the warm-up.

        A period of a run is read from the whole one, because earlier requests fill its queues, too.
        """
        whole = whole_run(recording)
        history = _history(whole)
        first, last = period_of(recording)
        if math.isinf(last):  # the model ran until an infinite timeout ended
            last = history.steps.time[np.isfinite(history.steps.time)].max(initial=first)
        return cls(history, float(first), float(last), whole)

    @cached_property
    def figures(self) -> Figures:
        """The figures of each resource."""
        plain = self.figures_by_role
        if self.by_role.history is not self.history:
            plain = figures_of(self.history, self.first, self.last)
        meant = {name: values[self.by_role.places] for name, values in self.figures_by_role.items()}
        return with_figures_of_roles(
            plain, meant, self.history, np.arange(len(self.by_role.places))
        )

    @cached_property
    def by_role(self) -> ByRole:
        """The history in which pools and queues have slots."""
        return by_role(self.history, () if self.recording is None else self.recording.facts.stores)

    @cached_property
    def figures_by_role(self) -> Figures:
        """The figures of each resource of `by_role`."""
        return figures_of(self.by_role.history, self.first, self.last)

    def in_windows_by_role(self, edges: Array, chosen: Array) -> Figures:
        """Return `in_windows` for some resources, with the items of a queue as those that wait.

        A queue has no utilisation, because a worker that polls seems to be busy while it sleeps.
        """
        figures = in_windows(self.by_role.history, edges, self.by_role.places[chosen])
        is_queue = self.history.in_role(QUEUE)[chosen].repeat(len(edges) - 1)
        unknown = ("utilisation", "mean_level")
        return figures | {name: np.where(is_queue, np.nan, figures[name]) for name in unknown}

    @property
    def rows(self) -> list[dict[str, Any]]:
        """The figures as plain values."""
        return as_rows(self.history.resources, self.figures)

    @cached_property
    def bottleneck(self) -> Bottleneck:
        """The bottleneck."""
        period = self.first, self.last
        found = find_bottleneck(
            self.by_role.history, self.figures_by_role, period, self._requesters
        )
        return msgspec.structs.replace(
            found, clauses=(*found.clauses, *self._note_on_unseen_services())
        )

    def edges(self, window: float) -> Array:
        """Return the starts of the windows of a length, and the end of the last, shorter one.

        Raises:
            ValueError: There are too many.
        """
        count = max(math.ceil(round((self.last - self.first) / window, 9)), 1)
        if count * max(len(self.history.resources), 1) > _MOST_WINDOWS:
            raise ValueError(
                f"a window of {window:g} gives {count:,} rows for each resource; give a longer one"
            )
        return np.append(self.first + window * np.arange(count), self.last)

    def _note_on_unseen_services(self) -> list[str]:
        """Return a clause on the user's own services that have no resource among the rows."""
        if self.recording is None or custom_service.Started.event_name not in self.recording.counts:
            return []
        if self.history.having("resource").any():  # their names do not say whose they are
            return []
        called = self.recording.frame(custom_service.Started, ["service_id"]).to_series()
        owners = {each.service.partition(".")[0] for each in self.history.resources}
        unseen = sorted(set(called.unique()) - owners)
        return [f"{name} has no SimPy resource, so its queue is not seen" for name in unseen[:1]]

    def _requesters(self) -> Requesters | None:
        """Return on whose behalf each wait and hold took place, if the recording says so."""
        spans, recording = self.by_role.history.spans, self.recording
        if recording is None:
            return None
        if not is_simpy_model(recording.counts):
            numbers = np.append(_request_numbers(recording), -1)
            return Requesters(numbers[spans.event.clip(-1, len(recording))])
        return _processes_of(spans, recording.facts)


def period_of(recording: Recording) -> tuple[float, float]:
    """Return the start and end of the time that counts; it is empty if a warm-up fills the run."""
    begin, end = recording.horizon
    last, warm_up = min(end, recording.facts.until), recording.facts.warm_up
    return begin if warm_up is None else min(max(warm_up, begin), last), last


def overview(recording: Recording) -> Overview:
    """Return the rows and the bottleneck that the tables of a summary share."""
    if recording not in _OVERVIEWS or _OVERVIEWS[recording][0] is not recording.facts:
        if is_too_large(recording):
            remedy = "the run is too large for a summary; analytics.resource_usage finds it"
            found = rows_of_totals(recording), Bottleneck(None, {}, (remedy,))
        else:
            usage = Usage.of(recording)
            found = usage.rows, usage.bottleneck
        _OVERVIEWS[recording] = recording.facts, found
    return _OVERVIEWS[recording][1]


def is_too_large(recording: Recording) -> bool:
    """Return whether a recording is too large to sort, and has totals to use instead."""
    facts = recording.facts
    has_totals = any(each.is_complete for each in facts.resources) and facts.warm_up is None
    is_of_services = ResourceChanged.event_name not in recording.counts
    return len(recording) > MOST_SORTED_EVENTS and has_totals and is_of_services


def _history(recording: Recording) -> History:
    history = _LAST_HISTORY.get(recording)
    if history is None:
        _LAST_HISTORY.clear()
        history = _LAST_HISTORY[recording] = _read_history(recording)
    return history


def _read_history(recording: Recording) -> History:
    if ResourceChanged.event_name in recording.counts:
        changes = recording.frame(ResourceChanged, ["sequence", *COLUMNS])
        if has_first_states(changes):
            of_model = with_roles(history_of_changes(changes), recording.facts.stores)
            if is_simpy_model(recording.counts):
                return of_model
            names = [each.name for each in of_model.resources]
            return of_model.followed_by(history_of_services(recording, names))
    return history_of_services(recording)


def _processes_of(spans: Spans, facts: Facts) -> Requesters | None:
    """Return the processes of a SimPy model as requesters; an item waits on its own behalf."""
    processes = np.append(0, np.frombuffer(facts.requesters, np.uint32, len(facts.requesters) // 4))
    if spans.request.max() >= len(processes):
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


def _request_numbers(recording: Recording) -> Array:
    """Return for each event a number that it shares with the other events of its request.

    An event without a correlation id belongs to the same request as its cause if both come from the
    same process, or if that cause has no other effect.
    """
    own, cause = pl.col("sequence"), pl.col("cause")
    earlier = pl.when(cause.is_between(0, own, closed="left")).then(cause)
    continues = pl.col("process").eq_missing(pl.col("process").gather(earlier)) | cause.is_unique()
    of_request = pl.when(pl.col("correlation_id").is_not_null()).then(
        own.min().over("correlation_id")
    )
    events = recording.lazy().select("sequence", "cause", "process", "correlation_id").collect()
    links = events.select(pl.coalesce(of_request, pl.when(continues).then(earlier), own))
    roots = links.to_series().to_numpy()
    # Follow the links to their roots by pointer jumping, which halves each path in every round.
    while not np.array_equal(further := roots[roots], roots):
        roots = further
    return roots
