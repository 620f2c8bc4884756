"""The use of resources over time, in a form that is the same for services and SimPy models.

A request first *waits* for a slot, and then *holds* it. `Spans` has a row for each wait and each
hold. `Steps` has the resulting step functions: the slots in use and the length of the queue. Both
store the rows of all resources in the same arrays, and refer to a resource by its index in
`UsageHistory.resources`.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.recording.simpy_processes.arrays import keys
from foundation_lab.telemetry.resource_facts import BUFFERED, HOLDING, NO_EVENT, PHASES
from foundation_lab.telemetry.store_facts import STOCK

Array: TypeAlias = np.ndarray[Any, Any]

OF_SIMPY: Final = ("resource", "store", "container", "other")
WITHOUT_SLOTS: Final = OF_SIMPY[1:]
RATE_LIMITER: Final = "rate_limiter"

PAUSED: Final = PHASES
"""The phase in which a custom service's job waits again after its first turn, or a message waits
for a delivery that will reach no handler. It is part of the queue, but no request of its own."""

_ROUNDING: Final = 8 * np.finfo(np.float64).eps
"""The relative error of a start that is computed from an end and two lengths, with a margin."""


class UsedResource(NamedTuple):
    """Something with a limited capacity, such as the workers of a server or a connection pool.

    Attributes:
        name: Its name in results, which no other resource has.
        kind: Its kind, such as ``backend``, ``pool`` or ``store``.
        service: The name of its service.
        is_shared: Whether requests share its slots, instead of taking turns.
        is_complete: Whether the requests that have no event are known.
        lost: Which figures are unknown: ``level``, ``all``, or none if it is empty.
        role: The role of a store, if the model declares it; or ``undeclared`` for such a service.
        has_hidden_limit: Whether requests may wait at a limit that its capacity does not state.
        replica_set: The replica set to which its service belongs, if any.
    """

    name: str
    kind: str
    service: str
    is_shared: bool = False
    is_complete: bool = True
    lost: str = ""
    role: str | None = None
    has_hidden_limit: bool = False
    replica_set: str | None = None


class Spans(NamedTuple):
    """The waits and holds of requests, as columns.

    Attributes:
        resource: The index of the resource.
        phase: One of the phases in `foundation_lab.telemetry.resource_facts`.
        start, end, length: Its times; the last two are infinite if it has not ended.
        asked: The time that decides in which period it counts.
        event: The sequence number of an event of the request, or `NO_EVENT`.
        request: The number of a request to a SimPy resource, or 0.
        is_put: Whether it is a wait for room in a store or container.
        is_preempted: Whether it is a hold that another request ended.
    """

    resource: Array
    phase: Array
    start: Array
    end: Array
    length: Array
    asked: Array
    event: Array
    request: Array
    is_put: Array
    is_preempted: Array

    @classmethod
    def of(cls, resource: Array, phase: Any, start: Array, end: Array, **others: Any) -> Spans:
        """Return spans; `phase` and the other columns may be one value for all."""
        columns: dict[str, Any] = {
            "resource": resource,
            "phase": np.asarray(phase, np.int8),
            "start": start,
            "end": end,
            "length": end - start,
            "asked": start,
        }
        defaults: dict[str, Any] = {
            "event": NO_EVENT,
            "request": np.int32(0),
            "is_put": False,
            "is_preempted": False,
        }
        return cls(
            **{
                name: values if np.ndim(values) else np.full(len(resource), values)
                for name, values in (columns | defaults | others).items()
            }
        )

    @classmethod
    def joined(cls, parts: Sequence[Spans]) -> Spans:
        """Return the spans of all parts."""
        return cls(*map(np.concatenate, zip(*parts, strict=True)))

    def lengths(self, first: float, last: float) -> Array:
        """Return for how long each span lasts within a period."""
        return np.asarray(self.end.clip(first, last) - self.start.clip(first, last))

    def take(self, rows: Array) -> Spans:
        """Return some rows, given as numbers or as a mask."""
        rows = np.flatnonzero(rows) if rows.dtype == bool else rows  # a mask is much slower
        return Spans(*(column[rows] for column in self))


class Capacities(NamedTuple):
    """The capacity of each resource at its creation and after each change; NaN if unknown."""

    resource: Array
    time: Array
    value: Array


@dataclass(frozen=True)
class Steps:
    """The state of each resource after each change, sorted by resource and time.

    Attributes:
        resource, time: The index of the resource, and the time at which the state begins.
        level: The slots in use, the items or the amount.
        waiting: The length of the queue.
        capacity: The slots that requests can get.
        slots: The denominator of the utilisation, which includes slots that are down.
    """

    resource: Array
    time: Array
    level: Array
    waiting: Array
    capacity: Array
    slots: Array

    @classmethod
    def of(cls, spans: Spans, capacities: Capacities) -> Steps:
        """Return the states that follow from spans."""
        lasting = np.flatnonzero(spans.length > 0)
        phase, owner = spans.phase[lasting], spans.resource[lasting]
        resource = np.concatenate([capacities.resource, owner, owner])
        time = np.concatenate([capacities.time, spans.start[lasting], spans.end[lasting]])
        created = np.full(resource.max(initial=-1) + 1, np.inf)
        np.minimum.at(created, capacities.resource, capacities.time)
        np.maximum(time, created[resource], out=time)
        # NumPy sorts small integers in linear time.
        order = np.lexsort((time, resource.astype(np.min_scalar_type(len(created)))))
        resource, time = resource[order], time[order]

        def running_total(change: Array) -> Array:
            # Each span also ends, if only at infinity, so the next resource begins at 0.
            changes = np.concatenate([np.zeros(len(capacities.time), np.int8), change, -change])
            return changes.take(order).cumsum(dtype=np.int32).astype(np.float64)

        level = running_total((phase == HOLDING).astype(np.int8) - (phase == BUFFERED))
        waiting = running_total((phase != HOLDING).astype(np.int8))
        resized = np.flatnonzero(order < len(capacities.time))
        capacity = capacities.value[order[resized]].repeat(np.diff(resized, append=len(order)))
        return cls(resource, time, level, waiting, capacity, capacity)

    @cached_property
    def is_last(self) -> Array:
        """Whether each step is the last of its resource."""
        return np.asarray(np.diff(self.resource, append=-1) != 0)

    @property
    def is_full(self) -> Array:
        """Whether all slots are in use, or requests wait at a resource that is scaled to zero."""
        can_be_full = (self.capacity > 0) | ((self.waiting > 0) & ~self.is_down)
        return np.asarray((self.level >= self.capacity) & can_be_full)

    @property
    def is_down(self) -> Array:
        """Whether there are no slots for another reason than `resource_facts.SCALED_TO_ZERO`."""
        return np.asarray((self.capacity == 0) & ~np.signbit(self.capacity))

    def lengths(self, first: float, last: float) -> Array:
        """Return for how long each step lasts within a period."""
        within = self.time.clip(first, last)
        remaining = last - within[self.is_last]
        np.subtract(within[1:], within[:-1], out=within[:-1])
        within[self.is_last] = remaining
        return np.asarray(within)

    def at(self, resource: Array, time: Any) -> Array:
        """Return the index of each resource's step at a time, or of its first if that is later."""
        found = self._keys.searchsorted(keys(resource, time), side="right") - 1
        return np.asarray(np.maximum(found, self.resource.searchsorted(resource)))

    @cached_property
    def _keys(self) -> Array:
        return keys(self.resource, self.time)


class Integral:
    """The integral of a step function over time, for each resource, within a period."""

    def __init__(self, steps: Steps, values: Array, first: float, last: float) -> None:
        self._steps, self._values, self.period = steps, values, (first, last)
        areas = steps.lengths(first, last)
        self._before = np.zeros(len(areas) + 1)
        np.multiply(areas, values, out=areas).cumsum(out=self._before[1:])

    def between(self, resource: Array, start: Any, end: Any) -> Array:
        """Return the integral from `start` to `end` for each given resource."""
        return np.asarray(self._until(resource, end) - self._until(resource, start))

    def times_of(self, resource: Array, shares: Array) -> Array:
        """Return, resource by resource, the times at which the integral reaches these shares."""
        low, high = (self._until(resource, time) for time in self.period)
        wanted = (low[:, None] + np.outer(high - low, shares)).ravel()
        step = (self._before.searchsorted(wanted) - 1).clip(0)
        rest = ratio(wanted - self._before[step], self._values[step])
        return np.asarray(self._steps.time[step].clip(*self.period) + rest)

    def _until(self, resource: Array, time: Any) -> Array:
        time = np.clip(time, *self.period)
        step = self._steps.at(resource, time)
        passed = (time - self._steps.time[step].clip(*self.period)).clip(0)
        return np.asarray(self._before[step] + self._values[step] * passed)


class UsageHistory(NamedTuple):
    """Resources, and their use over time."""

    resources: list[UsedResource]
    spans: Spans
    steps: Steps

    def having(self, *kinds: str) -> Array:
        """Return a mask of the resources that are of one of these kinds."""
        return np.array([each.kind in kinds for each in self.resources], dtype=bool)

    def in_role(self, role: str) -> Array:
        """Return a mask of the stores that have a role."""
        return np.array([resource.role == role for resource in self.resources], dtype=bool)

    def with_hidden_limits(self) -> Array:
        """Return a mask of the resources whose queue is the only sign that they are full."""
        return np.array([resource.has_hidden_limit for resource in self.resources], dtype=bool)

    def holds_goods(self) -> Array:
        """Return a mask of the containers and stocks."""
        return self.having("container") | (self.having("store") & self.in_role(STOCK))

    def sums(self, resource: Array, values: Array | None = None) -> Array:
        """Return the sum of `values` for each resource; without values, count the rows."""
        return np.bincount(resource, values, len(self.resources))

    def integrals(self, values: Array, first: float, last: float) -> Array:
        """Return for each resource the integral over a period of a value for each step."""
        lengths = self.steps.lengths(first, last)
        return self.sums(self.steps.resource, np.where(lengths > 0, values, 0) * lengths)

    def followed_by(self, other: UsageHistory) -> UsageHistory:
        """Return a history with the resources of this one, and then those of the other."""
        offset = len(self.resources)
        spans = other.spans._replace(resource=other.spans.resource + offset)
        columns = {
            name: np.append(getattr(self.steps, name), getattr(other.steps, name))
            for name in ("time", "level", "waiting", "capacity", "slots")
        }
        steps = Steps(np.append(self.steps.resource, other.steps.resource + offset), **columns)
        return UsageHistory(
            self.resources + other.resources, Spans.joined([self.spans, spans]), steps
        )


def latest(is_marked: Array) -> Array:
    """Return for each row the index of the last marked row so far, as for a forward fill."""
    return np.maximum.accumulate(np.where(is_marked, np.arange(len(is_marked)), 0))


def ratio(part: Any, whole: Array) -> Array:
    """Return quotients; NaN where the divisor is not a finite number above 0."""
    return np.asarray(part / np.where((whole > 0) & np.isfinite(whole), whole, np.nan))


def rounding_error(first: float, last: float) -> float:
    """Return by how much two computed times of one instant may differ within a period."""
    return float(_ROUNDING * max(abs(first), abs(last)))
