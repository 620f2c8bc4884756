"""Properties: conditions on the events of a whole run.

`monitor` checks them during a run, `judge` on a recording. Both use the same state machines, so the
verdicts are the same, unless a predicate reads more than its record.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from typing import Any

from foundation_lab.telemetry.pattern import EventName
from foundation_lab.telemetry.record import Invariant, Record
from foundation_lab.testing.clocks.run_until import require_seconds
from foundation_lab.testing.expecting.expected_event import wanted_later
from foundation_lab.testing.expecting.steps import Step, as_step
from foundation_lab.testing.monitoring.machines import (
    Always,
    Eventually,
    LeadsTo,
    Never,
    NeverAfter,
    NoPair,
    Property,
    Sometimes,
)
from foundation_lab.units.quantities import Seconds


def always(
    what: EventName | Callable[[Record], object],
    wanted: Mapping[str, Any] | None = None,
    /,
    *,
    where: Callable[[Record], object] | None = None,
    **fields: Any,
) -> Property:
    """Return a property that requires every event with a given name to have the expected fields.

    Args:
        what: The event, or a predicate that every event's record must satisfy.
        wanted: Expected field values.
        where: Predicate on the whole record.
        fields: More expected field values.

    Raises:
        UnknownName: If the event or a field does not exist.
        ValueError: If an event is passed without any condition.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import always, judge
        >>> sim = Simulation()
        >>> _ = sim.telemetry.emit("shop.paid", {"amount": 12})
        >>> (verdict,) = judge(sim.recording, always("shop.paid", amount=lambda x: x > 0))
        >>> verdict.holds, verdict.hits
        (True, 1)
    """
    if callable(what) and not isinstance(what, type):
        return always("**", where=what)
    sought = wanted_later(what, wanted, where, keywords=fields)
    if not sought.fields and sought.where is None:
        message = (
            f"always({sought.pattern!r}) has no condition to check. Pass an expected field value "
            "or where=."
        )
        raise ValueError(message)
    return Property(f"always {sought}", (sought,), Always)


def never(
    name: EventName,
    wanted: Mapping[str, Any] | None = None,
    /,
    *,
    where: Callable[[Record], object] | None = None,
    **fields: Any,
) -> Property:
    """Return a property that forbids an event, which is specified as in `assert_event`.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import judge, never
        >>> sim = Simulation()
        >>> _ = sim.telemetry.emit("shop.lost")
        >>> (verdict,) = judge(sim.recording, never("shop.lost"))
        >>> verdict.holds
        False
    """
    sought = wanted_later(name, wanted, where, keywords=fields)
    return Property(f"never {sought}", (sought,), Never)


def eventually(
    name: EventName,
    wanted: Mapping[str, Any] | None = None,
    /,
    *,
    within: Seconds = math.inf,
    where: Callable[[Record], object] | None = None,
    **fields: Any,
) -> Property:
    """Return a property that requires an event within `within` seconds of the start.

    A run that ends without the event violates the property, even if it ends early. Other arguments
    are those of `assert_event`.

    Raises:
        UnknownName: If the event or a field does not exist.
        ValueError: If `within` is negative or not a number.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import eventually, judge
        >>> sim = Simulation()
        >>> _ = sim.telemetry.emit("shop.paid")
        >>> (verdict,) = judge(sim.recording, eventually("shop.paid", within=5))
        >>> verdict.holds
        True
    """
    sought = wanted_later(name, wanted, where, keywords=fields)
    return Property(
        f"eventually {sought}{_within(within)}",
        (sought,),
        lambda property_, start: Eventually(property_, start, require_seconds(within)),
    )


def never_after(first: Step, then: Step, /, *, until: Step | None = None) -> Property:
    """Return a property that forbids a `then` event once a `first` event has occurred.

    Values bound by `first` apply to `then` too: with ``bind("id")`` in both, only events with the
    same id are compared. An event that matches both `first` and `then` does not follow itself.
    All arguments are written like the steps of `assert_sequence`.

    Args:
        first: The triggering event.
        then: The forbidden event.
        until: An event that lifts the ban; values bound by `first` apply to it, too. Mutual
            exclusion is ``never_after("lock.taken", "lock.taken", until="lock.freed")``.

    Raises:
        UnknownName: If the event or a field does not exist.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import judge, never_after
        >>> sim = Simulation()
        >>> _ = sim.telemetry.emit("shop.closed")
        >>> _ = sim.telemetry.emit("shop.placed")
        >>> (verdict,) = judge(sim.recording, never_after("shop.closed", "shop.placed"))
        >>> verdict.holds
        False
    """
    one, other = as_step(first).wanted, as_step(then).wanted
    if until is None:
        return Property(f"never {other} after {one}", (one, other), NeverAfter)
    end = as_step(until).wanted
    return Property(f"never {other} after {one} until {end}", (one, other, end), NeverAfter)


def leads_to(first: Step, then: Step, /, *, within: Seconds = math.inf) -> Property:
    """Return a property that requires every `first` event to be followed by a `then` event.

    One `then` event satisfies all earlier `first` events; an event that matches both does not
    satisfy itself. Values that `first` captures with `bind` must match in `then`. A `first` event
    that is still unanswered at the end of the run violates the property, unless `within` is finite
    and has not yet elapsed.

    Args:
        first: The triggering event.
        then: The event that must follow it.
        within: Maximum number of seconds between the two.

    Raises:
        UnknownName: If the event or a field does not exist.
        ValueError: If `within` is negative or not a number.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import judge, leads_to
        >>> sim = Simulation()
        >>> _ = sim.telemetry.emit("shop.placed")
        >>> (verdict,) = judge(sim.recording, leads_to("shop.placed", "shop.paid", within=5))
        >>> verdict.holds, verdict.left_open  # the run ended before the time limit
        (True, 1)
    """
    one, other = as_step(first).wanted, as_step(then).wanted
    return Property(
        f"{one} leads to {other}{_within(within)}",
        (one, other),
        lambda property_, start: LeadsTo(property_, start, require_seconds(within)),
    )


def sometimes(
    name: EventName,
    wanted: Mapping[str, Any] | None = None,
    /,
    *,
    where: Callable[[Record], object] | None = None,
    **fields: Any,
) -> Property:
    """Return a property that requires an event in at least one run of a sweep.

    Use it to confirm that a fault or a rare branch was exercised. In pytest, the runs are the
    test's seeds. Elsewhere, collect them in a `SweepVerdicts`. A single run cannot violate it.
    Arguments are those of `assert_event`.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import judge, sometimes
        >>> sim = Simulation()
        >>> _ = sim.telemetry.emit("shop.paid")
        >>> (verdict,) = judge(sim.recording, sometimes("shop.late"))
        >>> verdict.holds, verdict.hits
        (True, 0)
    """
    sought = wanted_later(name, wanted, where, keywords=fields)
    return Property(f"sometimes {sought}", (sought,), Sometimes)


def as_property(given: Property | Invariant) -> Property:
    """Return a property; convert an invariant to one."""
    if isinstance(given, Property):
        return given
    return Property(
        given.name,
        (wanted_later(given.event),),
        lambda property_, start: NoPair(property_, start, given),
    )


def _within(seconds: float) -> str:
    """Return a time limit in words; refuse an invalid one."""
    seconds = require_seconds(seconds)
    return "" if seconds == math.inf else f" within {seconds:.9g} s"
