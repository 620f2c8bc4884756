"""Event assertions, which check that an action does or does not emit certain events.

Each function returns an expectation, which captures events from the start of its block. When the
block ends, the expectation runs the simulation until the result is known, for at most `within`
virtual seconds (inclusive) or until no events are scheduled. The simulation stops right after the
deciding step, and an unmet expectation raises `AssertionError`.

How you use an expectation depends on where you are:

- In ordinary test code, use ``with``, or just call the function with `block`.
- In a process, use ``yield from`` or ``yield``, or call ``yield from expectation.wait()`` inside a
  ``with`` block.
- In a coroutine that runs in virtual time, use ``async with`` or ``await``.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry.pattern import EventName
from foundation_lab.telemetry.record import Record
from foundation_lab.testing.clocks.run_until import require_seconds
from foundation_lab.testing.configuration import DEFAULT_WITHIN
from foundation_lab.testing.expecting.event_counts import (
    CountExpectation,
    EventExpectation,
    Refutation,
    bounds,
)
from foundation_lab.testing.expecting.event_sequences import SequenceExpectation
from foundation_lab.testing.expecting.expected_event import wanted_event
from foundation_lab.testing.expecting.history import Mark
from foundation_lab.testing.expecting.steps import ORDERS, Order, Rules, Step, as_step
from foundation_lab.units.quantities import Seconds


def assert_event(
    sim: Simulation,
    name: EventName,
    wanted: Mapping[str, Any] | None = None,
    /,
    *,
    within: Seconds = DEFAULT_WITHIN,
    where: Callable[[Record], object] | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
    **fields: Any,
) -> EventExpectation:
    """Assert that a matching event is emitted within a virtual-time limit.

    Put the action under test in a ``with`` block. If the event has not been emitted by the end of
    the block, the simulation runs until it is, for at most `within` virtual seconds. In a process,
    use ``yield from``, and in a coroutine, ``async with`` or ``await``.

    Args:
        sim: The simulation.
        name: An event class, a name (dotted or as a tuple), a prefix or a pattern.
        wanted: Expected field values, as plain values or matchers. Standard columns such as
            ``process``, ``node`` and ``cause`` can be matched too.
        within: Timeout in virtual seconds, measured from the end of the block or, in a process,
            from the start of the wait. Defaults to 5.
        where: Predicate that the event's record must satisfy.
        since: A mark or sequence number, to also match earlier events from that point on.
        block: The action under test, as an alternative to a ``with`` block. It is called
            immediately or, in a process or coroutine, when the assertion is awaited.
        fields: Expected field values as keyword arguments. Write ``from_`` for the field ``from``.

    Returns:
        The expectation. Its `record` is the first matching event, and its `result` is the return
        value of `block`.

    Raises:
        AssertionError: If no matching event is emitted in time.
        UnknownName: If the event or a field does not exist.

    Examples:
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import assert_event
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> with assert_event(sim, Backend.Served, service_id="db") as served:
        ...     process = sim.process(db.request())
        >>> served.time
        2.0

    Notes:
        An event emitted inside the block always counts, however long the block takes. The
        simulation stops after the step that emitted the event, so other steps at the same instant
        may still be pending.

        If `block` returns a generator or a coroutine, it is started as a process or a task, and
        keeps running after the assertion. An exception from the block, or from its task during the
        wait, propagates and ends the assertion.

        The `sim` fixture warns if a test passes while an assertion is still waiting, unless the
        assertion is in a daemon. With ``within=math.inf``, it also exempts `refute_event`, and an
        `assert_count` that can now fail only on its upper limit.

    See Also:
        `refute_event` asserts the opposite. `assert_telemetry_event`, `refute_telemetry_event` and
        the other long names are aliases.
    """
    sought = wanted_event(name, wanted, where, sim, keywords=fields)
    return EventExpectation(
        sim, "assert_event", [sought], within, since=since, block=block
    ).called()


def refute_event(
    sim: Simulation,
    name: EventName,
    wanted: Mapping[str, Any] | None = None,
    /,
    *,
    within: Seconds = DEFAULT_WITHIN,
    where: Callable[[Record], object] | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
    **fields: Any,
) -> Refutation:
    """Assert that no matching event is emitted in a block or for `within` seconds after it.

    Takes the same arguments as `assert_event`. The simulation runs until `within` has elapsed
    (inclusive) or no events are scheduled. In the latter case the clock does not advance further,
    so use `Clock.advance` if you need it to.

    While the test's own real threads or tasks run, `within` elapses in real time. If it outlasts
    the limit `real_wait` of `settings`, the assertion fails: use virtual time instead.

    Raises:
        AssertionError: If a matching event is emitted, the run is stopped early, or telemetry is
            disabled for any part of the time.
        UnknownName: If the event or a field does not exist.

    Examples:
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import refute_event
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> with refute_event(sim, Backend.Served, within=1.5):
        ...     process = sim.process(db.request())

    Notes:
        **Real time.** With the default `within`, or one beyond the limit, the wait ends as soon as
        all workers wait without a timeout for a queue, an event or a pool's next job. A `within` of
        at most 2 s is waited out even if nothing is seen to run, except in virtual time or when the
        plugin reruns a `sim` test. In a rerun, the clock advances only while an assertion waits.

        **Older threads.** A busy thread that is older than the test and its fixtures gets only a
        warning, unless it was idle when the check began, or is a pool's worker that was idle when
        the test began. A rerun never waits for it. To silence the warning for an unrelated thread,
        use a filter such as ``ignore:.*thread 'heartbeat' still runs``.

        **Beside work in virtual time,** the assertion never waits out `within` in real time. It
        ignores older real threads, unless they belong to a pool, a requested fixture, or code that
        emits events or uses a queue.
    """
    sought = wanted_event(name, wanted, where, sim, keywords=fields)
    return Refutation(sim, "refute_event", [sought], within, since=since, block=block).called()


def assert_count(
    sim: Simulation,
    name: EventName,
    wanted: Mapping[str, Any] | None = None,
    /,
    *,
    exactly: int | None = None,
    at_least: int | None = None,
    at_most: int | None = None,
    within: Seconds = DEFAULT_WITHIN,
    where: Callable[[Record], object] | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
    **fields: Any,
) -> CountExpectation:
    """Assert how many matching events are emitted in a block and for `within` seconds after it.

    Pass either `exactly`, or one or both of `at_least` and `at_most`. With an upper limit, the wait
    lasts until the timeout or until the limit is exceeded. Without one, it ends at the last
    required event. Under its bare name, a span counts once. Other arguments are those of
    `assert_event`.

    Returns:
        The expectation; its `records` are the matching records.

    Raises:
        AssertionError: If there are too few or too many events.
        ValueError: If no count is passed, or the counts contradict each other.
        UnknownName: If the event or a field does not exist.

    Examples:
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import assert_count
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> with assert_count(sim, Backend.Served, exactly=2) as served:
        ...     processes = [sim.process(db.request()) for _ in range(2)]
        >>> [record.time for record in served.records]
        [2.0, 4.0]
    """
    least, most = bounds(exactly, at_least, at_most)
    sought = wanted_event(name, wanted, where, sim, keywords=fields)
    return CountExpectation(
        sim, sought, within, least=least, most=most, since=since, block=block
    ).called()


def assert_sequence(
    sim: Simulation,
    steps: Iterable[Step],
    /,
    *,
    within: Seconds = DEFAULT_WITHIN,
    order: Order = "simple",
    gap: float = math.inf,
    total: float = math.inf,
    causal: bool = False,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> SequenceExpectation:
    """Assert that several events are emitted, by default in order.

    Each event can match only one step. Every assignment of events to steps is tried, so a partial
    match that fails does not prevent a later one. Under its bare name, a span is one event: its
    start, or its end if a step asks for a field that only the end has.

    Simultaneous events count in the order in which they were emitted. Time limits are inclusive.

    Args:
        sim: The simulation.
        steps: Names, pairs of a name and its expected fields, or results of `step`.
        within: See `assert_event`.
        order: ``simple`` allows any events between two steps. ``strict`` fails on any other event
            with the same name as a step. ``none`` accepts the steps in any order.
        gap: Maximum number of seconds between two steps, and from the start of the block to the
            first.
        total: Maximum number of seconds from the first step to the last.
        causal: Whether each step must be caused by the previous one, directly or indirectly.
        since: See `assert_event`.
        block: See `assert_event`.

    Returns:
        The expectation. Its `records` are the matched events in the order of the steps, `record` is
        the latest of them, and `bound` maps the names given to `bind` to their values.

    Raises:
        AssertionError: If a step is missing or out of order.
        UnknownName: If the event or a field does not exist.
        ValueError: If there are no steps, or the options contradict each other.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import assert_sequence, bind
        >>> sim = Simulation()
        >>> steps = [("shop.placed", {"order": bind("n")}), ("shop.paid", {"order": bind("n")})]
        >>> with assert_sequence(sim, steps) as paid:
        ...     for name, order in [("placed", "a"), ("placed", "b"), ("paid", "b")]:
        ...         _ = sim.telemetry.emit(f"shop.{name}", metadata={"order": order})
        >>> paid.bound
        {'n': 'b'}
    """
    if order not in ORDERS:
        raise ValueError(f"order must be 'simple', 'strict' or 'none', got {order!r}")
    found = [as_step(each, sim) for each in _some(steps, "assert_sequence")]
    if order == "none" and (causal or any(each.within < math.inf for each in found)):
        message = (
            "order='none' cannot be combined with causal=True or step(within=...). Remove them, "
            "or use a different order."
        )
        raise ValueError(message)
    rules = Rules(order, require_seconds(gap, "gap"), require_seconds(total, "total"), causal)
    return SequenceExpectation(sim, found, within, rules, since=since, block=block).called()


def assert_any(
    sim: Simulation,
    choices: Iterable[Step],
    /,
    *,
    within: Seconds = DEFAULT_WITHIN,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> EventExpectation:
    """Assert that any one of several events is emitted.

    Write the choices like the steps of `assert_sequence`.

    Other arguments are those of `assert_event`.

    Returns:
        The expectation; its `record` is the first record that matches any of the choices.

    Raises:
        AssertionError: If none of the events is emitted in time.
        UnknownName: If the event or a field does not exist.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import assert_any
        >>> sim = Simulation()
        >>> with assert_any(sim, ["shop.paid", "shop.cancelled"]) as ended:
        ...     timer = sim.call_in(3.0, lambda: sim.telemetry.emit("shop.cancelled"))
        >>> ended.time
        3.0
    """
    sought = [as_step(each, sim).wanted for each in _some(choices, "assert_any")]
    return EventExpectation(sim, "assert_any", sought, within, since=since, block=block).called()


assert_telemetry_event = assert_event
refute_telemetry_event = refute_event
assert_telemetry_sequence = assert_sequence
assert_telemetry_any = assert_any


def _some(steps: Iterable[Step], call: str) -> list[Step]:
    if isinstance(steps, str | type):
        raise TypeError(f"{call}() expects a list of events, got {steps!r}")
    found = list(steps)
    if not found:
        raise ValueError(f"{call}() requires at least one event.")
    return found
