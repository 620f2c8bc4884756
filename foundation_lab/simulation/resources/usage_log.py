"""The log in which a service records those uses of its slots that its events do not show."""

from __future__ import annotations

import math
import struct
import sys
from array import array
from typing import TYPE_CHECKING, Final

from foundation_lab.simulation.sums import sum_in_order
from foundation_lab.telemetry.resource_facts import (
    GRANTED,
    HOLDING,
    NO_EVENT,
    PHASES,
    SCALED_TO_ZERO,
    WAITING,
    WITHDRAWN,
    Membership,
    ResourceFacts,
    with_memberships,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from foundation_lab.simulation.engine import Simulation

Span = tuple[int, float, float]
"""A phase of a request, its start and its end."""

_UNLIMITED: Final = math.isqrt(sys.maxsize)
"""Services without a limit have `sys.maxsize` slots, of which a fault may take a share."""

_pack_span: Final = struct.Struct("4d").pack


class UsageLog:
    """Collects the `ResourceFacts` of one resource; in constant memory, unless events are kept.

    A component with such logs returns their facts from a method ``_resource_facts``.
    """

    def __init__(
        self, sim: Simulation, kind: str, name: str, capacity: float, *, has_events: bool = True
    ) -> None:
        self._sim, self._kind, self._name = sim, kind, name
        self._has_events = has_events
        self._keeps_spans = sim.keep == "events"
        self._spans, self._capacities = array("d"), array("d")
        self._counts, self._seconds = [0] * PHASES, [0.0] * PHASES
        self._since = self._resized_at = float(sim.now)
        self._capacity = self._last_capacity = self._slot_seconds = 0.0
        self._is_at_zero = False
        self._left_zero_at: float | None = None
        self.resize(capacity)

    def resize(self, capacity: float) -> None:
        """Note the number of slots from now on."""
        capacity = math.inf if capacity >= _UNLIMITED else float(capacity)
        if capacity == self._capacity:
            return
        if self._is_at_zero:
            self._is_at_zero, self._left_zero_at = False, float(self._sim.now)
        self._slot_seconds = self._slot_seconds_so_far()
        self._capacity, self._resized_at = capacity, self._sim.now
        if capacity:
            self._last_capacity = capacity
        if self._keeps_spans:
            self._capacities.extend((self._sim.now, capacity))

    def scale_to_zero(self) -> None:
        """If there are no slots, note that they are gone, rather than idle as in an outage."""
        if self._capacity or self._is_at_zero:
            return
        self._slot_seconds = self._slot_seconds_so_far()
        self._is_at_zero, self._last_capacity = True, 0.0
        if self._keeps_spans:
            self._capacities.extend((self._sim.now, SCALED_TO_ZERO))

    def add(self, phase: int, start: float, end: float, event: int | None = None) -> None:
        """Note a span of the running request, or of the request that emitted an event."""
        self._counts[phase] += 1
        self._seconds[phase] += end - start
        if self._keeps_spans:
            if event is None:
                event = self._sim.telemetry.running.cause
            self._spans.frombytes(_pack_span(phase, start, end, event))

    def adding(self, phase: int) -> Callable[[float, float, int], None]:
        """Return a faster `add` for one phase, which takes the start, the end and the event."""
        counts, seconds, keeps_spans = self._counts, self._seconds, self._keeps_spans
        keep = self._spans.frombytes

        def add(start: float, end: float, event: int) -> None:
            counts[phase] += 1
            seconds[phase] += end - start
            if keeps_spans:
                keep(_pack_span(phase, start, end, event))

        return add

    def add_served(self, values: list[float]) -> None:
        """Note the waits and holds of many requests, which is much faster than adding each.

        Args:
            values: For one request after the other, the times of its arrival, grant and release,
                and the events of its wait and its hold.
        """
        arrived, granted, released = (sum_in_order(values[place::5]) for place in range(3))
        count = len(values) // 5
        for phase, seconds in ((GRANTED, granted - arrived), (HOLDING, released - granted)):
            self._counts[phase] += count
            self._seconds[phase] += seconds
        if self._keeps_spans:
            packed = array("d", struct.pack(f"{len(values)}d", *values))
            spans = array("d", (GRANTED, 0, 0, 0, HOLDING, 0, 0, 0)) * count
            for field, place in ((1, 0), (2, 1), (3, 3), (5, 1), (6, 2), (7, 4)):
                spans[field::8] = packed[place::5]
            self._spans += spans

    def count(self, phase: int) -> int:
        """Return the number of spans of a phase so far."""
        return self._counts[phase]

    def not_granted(self, wait: float) -> None:
        """Correct the totals for a request that got no slot, but has the event of a served one."""
        for phase, sign in ((GRANTED, -1), (WITHDRAWN, 1)):
            self._counts[phase] += sign
            self._seconds[phase] += sign * wait

    def revoke_grant(self) -> None:
        """Correct the totals for a request that must wait again. Its wait so far still counts."""
        self._counts[GRANTED] -= 1

    def facts(
        self,
        *,
        waiting: Iterable[float] = (),
        holding: Iterable[float] = (),
        served: Iterable[tuple[int, float]] = (),
        others: Iterable[Span] = (),
        requests: Iterable[tuple[int, float, float | None]] = (),
        buffered: Iterable[float] = (),
        work: float | None = None,
    ) -> ResourceFacts:
        """Return the facts so far.

        Args:
            waiting: The arrival of each request in the queue.
            holding: The time at which each slot in use was taken.
            served: Further slots in use, each with the last event before its request.
            others: Further spans of the open requests.
            requests: Further open requests, which have no event of their own yet: the last event
                before each, its arrival, and the time at which it got a slot, if it did.
            buffered: The arrival of each request that has the event of a grant, but still waits.
            work: See `ResourceFacts`.
        """
        counts, seconds, open_spans = list(self._counts), list(self._seconds), array("d")
        spans = [(WAITING, start, math.inf, NO_EVENT) for start in waiting]
        spans += [(HOLDING, start, math.inf, NO_EVENT) for start in holding]
        spans += [(HOLDING, start, math.inf, event) for event, start in served]
        spans += [(*span, NO_EVENT) for span in others]
        for event, arrived, began in requests:
            if began is None:
                spans.append((WAITING, arrived, math.inf, event))
            else:
                spans += [(HOLDING, began, math.inf, event), (GRANTED, arrived, began, event)]
        for phase, start, end, event in spans:
            counts[phase] += 1
            seconds[phase] += min(end, self._sim.now) - start
            open_spans.extend((phase, start, end, event))
        for start in buffered:
            for phase, sign in ((GRANTED, -1), (WAITING, 1)):
                counts[phase] += sign
                seconds[phase] += sign * (self._sim.now - start)
        slot_seconds = self._slot_seconds_so_far()
        is_limited = self._is_at_zero or 0 < self._last_capacity < math.inf
        return ResourceFacts(
            kind=self._kind,
            name=self._name,
            since=self._since,
            capacity=self._last_capacity if is_limited else None,
            slot_seconds=slot_seconds if math.isfinite(slot_seconds) else None,
            capacities=self._capacities.tobytes(),
            spans=(self._spans + open_spans).tobytes() if self._keeps_spans else b"",
            counts=tuple(counts),
            # A run may end with an infinite timeout, and JSON has no such number.
            seconds=tuple(float(each) if math.isfinite(each) else 0.0 for each in seconds),
            has_events=self._has_events,
            work=None if work is None else float(work),
            at_zero_until=float(self._sim.now) if self._is_at_zero else self._left_zero_at,
        )

    def _slot_seconds_so_far(self) -> float:
        # Slots are idle during a crash or a pause, but still exist, so the last capacity counts.
        passed = float(self._sim.now - self._resized_at)
        return self._slot_seconds + (self._last_capacity * passed if passed else 0.0)


def resource_facts(components: Iterable[object], until: float) -> tuple[ResourceFacts, ...]:
    """Return `Facts.resources`."""
    found: list[ResourceFacts] = []
    members: dict[str, Membership] = {}
    for component in components:
        if facts_of := getattr(type(component), "_resource_facts", None):
            found += facts_of(component)
        if members_of := getattr(type(component), "_memberships", None):
            members |= members_of(component)
    return with_memberships(found, members, until)
