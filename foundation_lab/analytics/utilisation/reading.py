"""Computes the resource usage of one run. All tables, charts and metrics get it from here."""

from __future__ import annotations

import math
from dataclasses import dataclass
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any, Final

import msgspec
import numpy as np

from foundation_lab.analytics.utilisation import permits
from foundation_lab.analytics.utilisation.actors import Actors
from foundation_lab.analytics.utilisation.bottleneck import (
    Bottleneck,
    find_bottleneck,
    unknown_use,
    unless_in_doubt,
)
from foundation_lab.analytics.utilisation.custom_services import on_undeclared, with_undeclared
from foundation_lab.analytics.utilisation.history import (
    WITHOUT_SLOTS,
    Array,
    UsageHistory,
    UsedResource,
)
from foundation_lab.analytics.utilisation.other_waits import with_other_waits
from foundation_lab.analytics.utilisation.service_slots import history_of_services
from foundation_lab.analytics.utilisation.simpy_resources.resources import (
    COLUMNS,
    has_first_states,
    history_of_changes,
)
from foundation_lab.analytics.utilisation.simpy_resources.stores import (
    ByRole,
    by_role,
    history_of_items,
    with_roles,
)
from foundation_lab.analytics.utilisation.statistics import (
    OF_ITEMS,
    OF_POOLS,
    Figures,
    as_rows,
    figures_of,
    in_windows,
    with_further,
)
from foundation_lab.analytics.utilisation.surplus import without_surplus
from foundation_lab.analytics.utilisation.time_in_system import TimeInSystem, time_in_system
from foundation_lab.analytics.utilisation.totals import rows_of_totals
from foundation_lab.recording.cache.remembered import forget, once_per_run, remembered
from foundation_lab.recording.excerpt import whole_run
from foundation_lab.recording.traces.balancers import replicas_of
from foundation_lab.recording.work.custom_services import doubtful_utilisations, undeclared_services
from foundation_lab.telemetry.events.simpy import ResourceChanged, is_simpy_model
from foundation_lab.telemetry.resource_facts import has_unobserved, measured
from foundation_lab.telemetry.store_facts import POOL, QUEUE, StoreFacts

if TYPE_CHECKING:
    from foundation_lab.analytics.inputs.calendar_windows import Calendar
    from foundation_lab.recording.events import Events

MOST_SORTED_EVENTS: Final = 2_000_000
"""Above this number of events, summaries and reports use totals, which need little memory."""

_MOST_WINDOWS: Final = 5_000_000
"""The limit on the windows of all resources together. Each needs a few hundred bytes of memory."""


@dataclass(frozen=True)
class Usage:
    """A period of a history, and the recording that it comes from, if any."""

    history: UsageHistory
    first: float
    last: float
    recording: Events | None = None

    @classmethod
    def of(cls, recording: Events) -> Usage:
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
        of_items = {} if self._items is None else figures_of(self._items, self.first, self.last)
        return self._combined(plain, meant, of_items, np.arange(len(self.by_role.places)))

    def in_windows(self, edges: Array) -> Figures:
        """Return the figures of each resource in each window."""
        every = np.arange(len(self.history.resources))
        plain = meant = in_windows(self.history, edges, every)
        if self.by_role.history is not self.history:
            meant = self.in_windows_by_role(edges, every)
        of_items = {} if self._items is None else in_windows(self._items, edges, every)
        return self._combined(plain, meant, of_items, every.repeat(len(edges) - 1))

    @cached_property
    def by_role(self) -> ByRole:
        """The history in which pools and queues have slots."""
        return by_role(self.history, self._stores)

    @cached_property
    def figures_by_role(self) -> Figures:
        """The figures of each resource of `by_role`."""
        compute = partial(figures_of, self.by_role.history, self.first, self.last)
        if self.recording is None:
            return compute()
        return remembered(self.recording, (figures_of, self.first, self.last), compute)

    def in_windows_by_role(self, edges: Array, chosen: Array) -> Figures:
        """Return `in_windows` for some resources, with the items of a queue as those that wait.

        A queue has no utilisation or level, because nothing shows when its workers are busy.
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
        history, period = self.by_role.history, (self.first, self.last)
        found = unknown_use(history, self.figures_by_role)
        if found is None and self.recording is not None:
            found = _bottleneck_of(
                self.recording, history, self._limiters, self._undeclared, period
            )
        elif found is None:
            found = find_bottleneck(history, period, lambda: None, TimeInSystem)
        found = unless_in_doubt(found, self.history.resources, self.figures)
        doubts = {} if self.recording is None else doubtful_utilisations(self.recording.facts)
        clauses = (*found.clauses, *on_undeclared(self._undeclared), *map(str, doubts.values()))
        return msgspec.structs.replace(found, clauses=clauses)

    @cached_property
    def limiting_rate(self) -> tuple[list[UsedResource], Figures] | None:
        """The rate limiter that is the bottleneck, if one is, and its figures."""
        limiters = self._limiters
        names = [] if limiters is None else [each.name for each in limiters.resources]
        if limiters is None or self.bottleneck.resource not in names:
            return None
        place = names.index(self.bottleneck.resource)
        figures = figures_of(limiters, self.first, self.last)
        figures = with_further(figures, OF_POOLS | OF_ITEMS, {}, np.zeros(len(names), bool))
        return [limiters.resources[place]], {name: each[[place]] for name, each in figures.items()}

    def edges(self, window: float, calendar: Calendar | None = None) -> Array:
        """Return the starts of the windows of a length, and the end of the last, shorter one.

        Raises:
            ValueError: There are too many.
        """
        origin = self.first if calendar is None else calendar.first_edge(self.first)
        count = max(math.ceil(round((self.last - origin) / window, 9)), 1)
        if count * max(len(self.history.resources), 1) > _MOST_WINDOWS:
            raise ValueError(
                f"A window of {window:g} would produce {count:,} rows per resource, which is too "
                "many. Use a longer window."
            )
        return np.append(origin + window * np.arange(count), self.last).clip(self.first)

    def _combined(self, plain: Figures, meant: Figures, of_items: Figures, rows: Array) -> Figures:
        """Add the figures of pools and of items, given the resource of each row."""
        followed = {store.name for store in self._stores}
        has_items = np.array([each.name in followed for each in self.history.resources], bool)
        figures = with_further(plain, OF_POOLS, meant, self.history.in_role(POOL)[rows])
        return with_further(figures, OF_ITEMS, of_items, has_items[rows])

    @property
    def _stores(self) -> tuple[StoreFacts, ...]:
        return () if self.recording is None else self.recording.facts.stores

    @cached_property
    def _items(self) -> UsageHistory | None:
        return history_of_items(self.history, self._stores) if self._stores else None

    @cached_property
    def _undeclared(self) -> frozenset[str]:
        return frozenset() if self.recording is None else undeclared_services(self.recording)

    @cached_property
    def _limiters(self) -> UsageHistory | None:
        if self.recording is None:
            return None
        taken = {each.name for each in self.history.resources}
        return permits.history_of_limiters(self.recording, taken)


def period_of(recording: Events) -> tuple[float, float]:
    """Return the start and end of the time that counts; it is empty if a warm-up fills the run."""
    begin, end = recording.horizon
    last, warm_up = min(end, recording.facts.until), recording.facts.warm_up
    return begin if warm_up is None else min(max(warm_up, begin), last), last


def usage_rows(recording: Events) -> list[dict[str, Any]]:
    """Return the figures of each resource, which the tables of a summary share."""
    if is_too_large(recording):
        return remembered(recording, usage_rows, lambda: rows_of_totals(recording))
    return remembered(recording, usage_rows, lambda: Usage.of(recording).rows)


@once_per_run
def bottleneck_of(recording: Events) -> Bottleneck:
    """Return the resource whose enlargement should save the most waiting."""
    if is_too_large(recording):
        remedy = "the run is too large for a summary; analytics.resource_usage finds it"
        return Bottleneck(None, {}, (remedy,))
    return Usage.of(recording).bottleneck


def is_too_large(recording: Events) -> bool:
    """Return whether a recording is too large to sort, and has totals to use instead."""
    facts = recording.facts
    has_totals = (
        any(each.is_complete for each in measured(facts.resources)) and facts.warm_up is None
    )
    is_of_services = ResourceChanged.event_name not in recording.counts
    return len(recording) > MOST_SORTED_EVENTS and has_totals and is_of_services


def release_large_history(recording: Events) -> None:
    """Stop caching the history of a large run, to make room for other tables."""
    if len(whole := whole_run(recording)) > MOST_SORTED_EVENTS:
        forget(whole, _history)


def _history(recording: Events) -> UsageHistory:
    return remembered(recording, _history, lambda: _read_history(recording))


def _read_history(recording: Events) -> UsageHistory:
    if ResourceChanged.event_name in recording.counts:
        changes = recording.frame(ResourceChanged, ["sequence", *COLUMNS])
        if has_first_states(changes):
            of_model = with_roles(history_of_changes(changes), recording.facts.stores)
            if is_simpy_model(recording.counts):
                return of_model
            names = [each.name for each in of_model.resources]
            return of_model.followed_by(history_of_services(recording, names))
    return history_of_services(recording)


def _bottleneck_of(
    recording: Events,
    history: UsageHistory,
    limiters: UsageHistory | None,
    undeclared: frozenset[str],
    period: tuple[float, float],
) -> Bottleneck:
    """Give slots to all that can be the bottleneck, take them from the rest, and search."""
    if has_unobserved(recording.facts.resources):
        reason = (
            "a SimPy resource was not observed; create it in a service's `__init__`, or run the "
            "model inside `with lab.record():`"
        )
        return Bottleneck(None, {}, (reason,))
    actors = Actors(recording)
    if history.holds_goods().any() and (known := actors.requesters(history.spans)):
        history = permits.with_loans(history, known.of_spans)
    if history.having(*WITHOUT_SLOTS).any() and (known := actors.requesters(history.spans)):
        history = without_surplus(history, known.of_spans, actors.are_jobs(known.of_spans))
    if limiters is not None:
        history = permits.with_limiters(history, limiters)
    history = with_undeclared(with_other_waits(history, recording), recording, undeclared)
    return find_bottleneck(
        history,
        period,
        partial(actors.requesters, history.spans),
        partial(time_in_system, history, period, actors),
        partial(replicas_of, recording),
    )
