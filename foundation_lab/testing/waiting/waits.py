"""Waits: run the simulation until a condition holds.

If it holds already, nothing is run. Times are virtual seconds; events at the instant of the
deadline still count. A wait that times out raises an `AssertionError`.

In the main program a wait returns a value. While the simulation runs, it returns an expectation:
``yield from wait_for(...)`` in a process and ``await wait_for(...)`` in a coroutine return the
value.

A wait is vacuous if its condition held before the action under test. It warns of that if it runs
the action itself, with ``block=``, or gets a mark taken before the action, with ``since=``. Waits
for events ignore those before the mark instead. A wait also warns if it ends at once, although a
process that uses the same service has been started and has not yet taken a step.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from typing import Any, Final, Self

import msgspec

from foundation_lab.errors import warn_without_failing
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry.application import EMITTING
from foundation_lab.telemetry.pattern import OwnName
from foundation_lab.telemetry.record import Record
from foundation_lab.testing.clocks.run_until import (
    require_no_driven_loop,
    require_seconds,
    waits_later,
)
from foundation_lab.testing.configuration import DEFAULT_WITHIN
from foundation_lab.testing.expecting.conditions import ConditionExpectation
from foundation_lab.testing.expecting.expected_event import wanted_event
from foundation_lab.testing.expecting.history import Mark, sequence_at
from foundation_lab.testing.expecting.listener import free_id
from foundation_lab.testing.formatting import describe_wanted
from foundation_lab.testing.past_events import past_records, timed_in_test
from foundation_lab.testing.vacuity.activity import services_in, unstarted_users
from foundation_lab.testing.waiting.seen_values import describe_seen
from foundation_lab.units.quantities import Seconds, as_number

LIKELY_MILLISECONDS: Final = 1000
"""The lowest `timeout` that looks like milliseconds: 1 s is a common limit, and 17 min is not."""


def wait_for(
    sim: Simulation,
    predicate: Callable[[], object],
    within: Seconds = DEFAULT_WITHIN,
    *,
    timeout: Seconds | None = None,
    what: str | None = None,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Run the simulation until a predicate returns a truthy value, even with telemetry disabled.

    Args:
        sim: The simulation.
        predicate: A cheap function without arguments or side effects. A wait in the main program
            calls it immediately and after every step. A wait in a process or coroutine calls it at
            the end of every instant. If it reads the clock, it is also polled 1,000 times until the
            timeout, or for a week if that is infinite.
        within: Timeout in virtual seconds, or a string such as ``"500ms"``.
        timeout: An alias for `within`. A number of 1,000 or more triggers a warning, because it was
            probably meant as milliseconds.
        what: Description of the condition for the failure message.
        since: A `mark`. The wait warns if nothing has happened since then.
        block: The action to run first; the wait warns if the predicate held before it.

    Returns:
        The predicate's first truthy result.

    Raises:
        AssertionError: If the wait times out. The message shows the values of the predicate's
            subexpressions, which are evaluated once more.
        TypeError: If both `within` and `timeout` are passed.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import wait_for
        >>> sim = Simulation()
        >>> answers = []
        >>> timer = sim.call_in(1.5, lambda: answers.append("ready"))
        >>> wait_for(sim, lambda: answers), sim.now
        (['ready'], 1.5)
    """
    within = time_limit(within, timeout)
    wait = _wait_for(sim, predicate, within, what)
    return until(sim, "wait_for", wait, since=since, block=block)


def assert_condition(
    sim: Simulation,
    predicate: Callable[[], object],
    /,
    *,
    within: Seconds = DEFAULT_WITHIN,
    timeout: Seconds | None = None,
    what: str | None = None,
    block: Callable[[], object] | None = None,
) -> ConditionExpectation:
    """Assert that a predicate becomes true; like `wait_for`, but usable as a ``with`` block.

    Arguments are those of `wait_for`, except for `since`.

    Returns:
        The expectation; its `value` is the predicate's first truthy result.

    Raises:
        AssertionError: If the predicate does not become true in time.

    Examples:
        >>> from foundation_lab import Simulation
        >>> from foundation_lab.testing import assert_condition
        >>> sim = Simulation()
        >>> answers = []
        >>> with assert_condition(sim, lambda: answers) as answered:
        ...     timer = sim.call_in(1.5, lambda: answers.append("ready"))
        >>> answered.value
        ['ready']
    """
    wait = _wait_for(sim, predicate, time_limit(within, timeout), what)
    return ConditionExpectation(sim, "assert_condition", wait, block=block).called()


def _wait_for(
    sim: Simulation, predicate: Callable[[], object], within: float, what: str | None
) -> Wait:
    """Return the wait for a predicate; refuse a value, which would never change."""
    if not callable(predicate):
        raise TypeError(f"{predicate!r} is not callable. Pass a function, such as 'lambda: db.up'.")
    return Wait(
        predicate,
        within,
        what or describe_wanted(predicate),
        seen=lambda: describe_seen(predicate),
        unstarted=lambda: unstarted_users(sim, services_in(predicate)),
    )


# -- Base of all waits -----------------------------------------------------------------------------


class Wait(msgspec.Struct, frozen=True):
    """The condition of a wait and how to report it.

    Attributes:
        predicate: Called until it returns a true value.
        within: Timeout in virtual seconds.
        what: Description of the condition.
        seen: Returns the current state as lines for the failure message.
        refuse: Returns a headline and lines if the value means failure, else ``None``.
        give: Converts the value to the result of the wait.
        held_before: Returns whether the condition held before the action; the default is
            `predicate`.
        during: A context manager that is open during the wait.
        unstarted: Returns the processes that may end the condition, but have taken no step yet.
    """

    predicate: Callable[[], Any]
    within: float
    what: str
    seen: Callable[[], list[str]] = list
    refuse: Callable[[Any], tuple[str, list[str]] | None] = lambda _value: None
    give: Callable[[Any], Any] = lambda value: value
    held_before: Callable[[], bool] | None = None
    during: Any = None
    unstarted: Callable[[], list[str]] = list


def time_limit(within: Seconds, timeout: Seconds | None) -> float:
    """Return the limit of a wait in seconds, under whichever name it was passed; see `wait_for`."""
    if timeout is None:
        return require_seconds(within)
    if within is not DEFAULT_WITHIN:
        raise TypeError(
            f"Got both within={within!r} and timeout={timeout!r}, which are two names for the same "
            "limit. Pass only one."
        )
    limit = require_seconds(timeout, "timeout")
    if as_number(timeout) is not None and LIKELY_MILLISECONDS <= limit < math.inf:
        warn_without_failing(
            f"timeout={limit} is in seconds, not milliseconds. Write timeout='{limit}ms' or "
            f"timeout='{limit}s' to state the unit."
        )
    return limit


def until(
    sim: Simulation,
    call: str,
    wait: Wait,
    *,
    since: Mark | int | None = None,
    block: Callable[[], object] | None = None,
) -> Any:
    """Wait at once in the main program, else return an expectation that waits; see `wait_for`.

    Raises:
        RuntimeError: The caller is a coroutine whose event loop the wait would block.
    """
    if since is not None:
        sequence_at(sim, since)  # refuses the mark of another simulation
        predicate = wait.predicate
        wait = msgspec.structs.replace(
            wait, held_before=lambda: nothing_since(sim, since) and bool(predicate())
        )
    expectation = ConditionExpectation(sim, call, wait, block=block)
    if waits_later(sim):
        return expectation
    require_no_driven_loop(sim, call)
    return (expectation if block is not None else expectation.wait_only()).waited()


def nothing_since(sim: Simulation, since: Mark | int) -> bool:
    """Return whether no event was emitted and, for a `Mark`, no time has passed since a mark."""
    if isinstance(since, Mark):
        return sim.telemetry.sequence == since.sequence and sim.now == since.time
    return sim.telemetry.sequence == since


class MatchingEvents:
    """The past events of some names and, while the block lasts, new ones.

    They may be built-in events, or an application's own with the same names.

    Attributes:
        records: The events.
    """

    def __init__(
        self,
        sim: Simulation,
        kinds: Iterable[str],
        since: Mark | int | None = None,
        **fields: str,
    ) -> None:
        self.records: list[Record] = []
        self._sim = sim
        self._wanted = [wanted_event(OwnName(kind), fields) for kind in kinds]
        self._since = sequence_at(sim, since or 0)
        self._handler = ""

    def __enter__(self) -> Self:
        def is_wanted(name: str) -> bool:
            return any(wanted.matches_name(name) for wanted in self._wanted)

        telemetry = self._sim.telemetry
        self._handler = free_id(telemetry, "wait")
        with EMITTING:
            past = past_records(self._sim, is_wanted, since=self._since)
            self.records += filter(self._matches, past)
            names = [wanted.spelt for wanted in self._wanted]
            telemetry.attach_many(self._handler, names, self._add, where=self._matches)
        return self

    def _add(self, record: Record) -> None:
        self.records.append(timed_in_test(self._sim, record))

    def _matches(self, record: Record) -> bool:
        return any(wanted.matches(record) for wanted in self._wanted)

    def __exit__(self, *_error: object) -> None:
        if any(one.id == self._handler for one in self._sim.telemetry.handlers()):
            self._sim.telemetry.detach(self._handler)
