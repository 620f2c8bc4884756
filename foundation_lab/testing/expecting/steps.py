"""The search for a sequence of events.

The first event that matches a step need not be the right one: its bound values may contradict a
later step, or the gap after it may be too long. So the search tries each event on every partial
match that can still be completed. Partial matches that no later event can tell apart are merged.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, TypeAlias

import msgspec

from foundation_lab.telemetry.pattern import EventName
from foundation_lab.telemetry.record import Record
from foundation_lab.testing.clocks.run_until import require_seconds
from foundation_lab.testing.expecting.expected_event import Wanted, wanted_event
from foundation_lab.testing.expecting.whole_spans import TAKEN_ONCE, WholeSpans
from foundation_lab.testing.formatting import describe_wanted
from foundation_lab.units.quantities import Seconds

Order = Literal["simple", "strict", "none"]

ORDERS: tuple[Order, ...] = ("simple", "strict", "none")


class SequenceStep(msgspec.Struct, frozen=True):
    """One step of a sequence; made by `step`.

    Attributes:
        wanted: The expected event.
        within: Maximum number of seconds after the previous step.
    """

    wanted: Wanted
    within: float = math.inf

    def __str__(self) -> str:
        if self.within == math.inf:
            return str(self.wanted)
        return f"{self.wanted} within {self.within:.9g} s"


def step(
    name: EventName,
    wanted: Mapping[str, Any] | None = None,
    /,
    *,
    within: Seconds = math.inf,
    where: Callable[[Record], object] | None = None,
    **fields: Any,
) -> SequenceStep:
    """Return a step for `assert_sequence` with its own timeout or predicate.

    `within` is the maximum number of virtual seconds after the previous step or, for the first
    step, after the start of the block. Other arguments are those of `assert_event`.

    Raises:
        UnknownName: If the event or a field does not exist.
        ValueError: If `within` is negative or not a number.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import assert_sequence, step
        >>> sim = Simulation()
        >>> with assert_sequence(sim, ["shop.placed", step("shop.paid", within=2)]) as paid:
        ...     _ = sim.telemetry.emit("shop.placed")
        ...     timer = sim.call_in(2.0, lambda: sim.telemetry.emit("shop.paid"))
        >>> paid.time
        2.0
    """
    sought = wanted_event(name, wanted, where, keywords=fields)
    return SequenceStep(sought, require_seconds(within))


Step: TypeAlias = EventName | tuple[EventName, Mapping[str, Any]] | SequenceStep
"""An event name or pattern, a pair of it and expected field values, or a result of `step`."""


def as_step(given: Step, sim: object = None) -> SequenceStep:
    """Convert any form of a step to a `SequenceStep`.

    Raises:
        UnknownName: If the event or a field does not exist.
    """
    if isinstance(given, SequenceStep):
        return given
    if isinstance(given, tuple) and isinstance(given[-1], Mapping):
        name, fields = given
        return SequenceStep(wanted_event(name, fields, sim=sim))
    return SequenceStep(wanted_event(given, sim=sim))


class Rules(msgspec.Struct, frozen=True):
    """Constraints between the steps; see `assert_sequence`.

    Attributes:
        order: ``simple``, ``strict`` or ``none``.
        gap: Maximum number of seconds from one step to the next.
        total: Maximum number of seconds from the first step to the last.
        causal: Whether each step must be caused by the previous one, directly or indirectly.
    """

    order: Order = "simple"
    gap: float = math.inf
    total: float = math.inf
    causal: bool = False


class Beginning(msgspec.Struct, frozen=True):
    """A partial match: the steps found so far.

    Attributes:
        taken: The record of each step, or ``None``.
        count: Number of steps found.
        bound: The values of the names given by `bind`.
        first: The earliest record.
        last: The latest record.
    """

    taken: tuple[Record | None, ...]
    count: int = 0
    bound: dict[str, Any] = {}
    first: Record | None = None
    last: Record | None = None

    def and_then(self, place: int, record: Record, bound: dict[str, Any]) -> Beginning:
        """Return this partial match with one more step."""
        taken = (*self.taken[:place], record, *self.taken[place + 1 :])
        return Beginning(taken, self.count + 1, bound, self.first or record, record)

    @property
    def records(self) -> list[Record]:
        """The records found, in the order of the steps."""
        return [record for record in self.taken if record is not None]


class StepSearch:
    """Searches a stream of records for the steps of a sequence.

    Args:
        steps: The steps.
        rules: Constraints between the steps.
        start: Start of the search in virtual seconds; the time limit of the first step counts from
            it.

    Attributes:
        found: The complete sequence, once it is found.
        furthest: The first of the longest partial matches.
        intruder: The record that violated a strict order.
        why: Why the intruder was rejected, if its fields match.
    """

    def __init__(self, steps: Sequence[SequenceStep], rules: Rules, start: float) -> None:
        self.steps = steps
        self.found: Beginning | None = None
        self.intruder: Record | None = None
        self.why = ""
        self._rules = rules
        self._start = start
        self.furthest = Beginning((None,) * len(steps))
        self._beginnings = [self.furthest]
        self._causes: dict[int, int | None] = {}
        self._spans = WholeSpans([each.wanted for each in steps])
        self._limits = [min(each.within, rules.gap) for each in steps]
        self._has_gaps = any(limit < math.inf for limit in self._limits)

    @property
    def settled(self) -> bool:
        """Whether later records are irrelevant."""
        return self.found is not None or self.intruder is not None

    def take(self, record: Record) -> None:
        """Process the next record."""
        if self._rules.causal:
            self._causes[record.sequence] = record.cause
        named = [each.wanted for each in self.steps if each.wanted.matches_name(record.name)]
        if self.settled or not named:
            return
        self._spans.see(record)
        if all(self._spans.hides(record, wanted) for wanted in named):
            return
        if self._rules.order == "strict":
            self._take_strictly(record)
            return
        longer = [
            after
            for beginning in self._beginnings
            for place in self._open_places(beginning)
            if (after := self._extended(beginning, place, record)) is not None
        ]
        for after in longer:
            if after.count > self.furthest.count:
                self.furthest = after
            if after.count == len(self.steps):
                self.found = after
                return
        if longer:
            self._beginnings = self._without_equivalent([*self._beginnings, *longer], record.time)

    def objection(self, beginning: Beginning, place: int, record: Record) -> str:
        """Return why a record with matching fields cannot be the next step; empty if it can."""
        if self._spans.hides(record, self.steps[place].wanted):
            return TAKEN_ONCE
        last = beginning.last
        since = self._start if last is None else last.time
        late = record.time - since
        if late > self._limits[place]:
            of_what = "after the block was entered" if last is None else "after the previous step"
            return (
                f"it occurred {late:.9g} s {of_what}, but the limit is {self._limits[place]:.9g} s"
            )
        if beginning.first is not None and record.time - beginning.first.time > self._rules.total:
            length = record.time - beginning.first.time
            return (
                f"it occurred {length:.9g} s after the first step, but the limit is "
                f"{self._rules.total:.9g} s"
            )
        if self._rules.causal and last is not None and not self._is_caused(record, last.sequence):
            return f"it was not caused by #{last.sequence}: {self._origin(record)}"
        return ""

    def missing(self) -> list[int]:
        """Return the indexes of the steps that the longest partial match lacks."""
        return [place for place, record in enumerate(self.furthest.taken) if record is None]

    # -- private -------------------------------------------------------------------------------

    def _open_places(self, beginning: Beginning) -> list[int]:
        if self._rules.order != "none":
            return [beginning.count]
        return [place for place, record in enumerate(beginning.taken) if record is None]

    def _extended(self, beginning: Beginning, place: int, record: Record) -> Beginning | None:
        bound = self.steps[place].wanted.match(record, beginning.bound)
        if bound is None or self.objection(beginning, place, record):
            return None
        return beginning.and_then(place, record, bound)

    def _take_strictly(self, record: Record) -> None:
        (beginning,) = self._beginnings
        after = self._extended(beginning, beginning.count, record)
        if after is None:
            self.intruder = record
            wanted = self.steps[beginning.count].wanted
            if wanted.match(record, beginning.bound) is not None:
                self.why = self.objection(beginning, beginning.count, record)
            return
        self._beginnings = [after]
        self.furthest = after
        if after.count == len(self.steps):
            self.found = after

    def _without_equivalent(self, beginnings: list[Beginning], now: float) -> list[Beginning]:
        """Return the partial matches that can still be completed, without equivalent ones."""
        kept: dict[Any, Beginning] = {}
        has_total = self._rules.total < math.inf
        for each in beginnings:
            if self._is_over(each, now):
                continue
            key: tuple[Any, ...] = (_which(each), _key(each.bound))
            if each.last is not None and (self._rules.causal or (has_total and self._has_gaps)):
                key = (*key, each.last.sequence)
            twin = kept.get(key)
            if twin is None or self._lasts_longer(each, twin, has_total=has_total):
                kept[key] = each
        return list(kept.values())

    def _is_over(self, beginning: Beginning, now: float) -> bool:
        if beginning.last is None or beginning.first is None:
            return False
        longest = max(self._limits[place] for place in self._open_places(beginning))
        return now - beginning.last.time > longest or now - beginning.first.time > self._rules.total

    def _lasts_longer(self, one: Beginning, other: Beginning, *, has_total: bool) -> bool:
        if one.first is None or other.first is None or one.last is None or other.last is None:
            return False
        if has_total:
            return one.first.time > other.first.time
        return self._has_gaps and one.last.time > other.last.time

    def _is_caused(self, record: Record, by: int) -> bool:
        cause = record.cause
        while cause is not None and cause > by:
            cause = self._causes.get(cause)
        return cause == by

    def _origin(self, record: Record) -> str:
        chain = []
        cause = record.cause
        while cause is not None:
            chain.append(f"#{cause}")
            cause = self._causes.get(cause)
        return f"its causes are {' ← '.join(chain)}" if chain else "it has no cause"


def _which(beginning: Beginning) -> tuple[bool, ...]:
    return tuple(record is not None for record in beginning.taken)


def _key(bound: dict[str, Any]) -> Any:
    """Return a hashable key for bound values; unhashable values are replaced by their text."""
    items = tuple(sorted(bound.items(), key=lambda item: item[0]))
    try:
        hash(items)
    except TypeError:
        return tuple((name, describe_wanted(value)) for name, value in items)
    return items
