"""Waits for the first k of n calls, as a write to replicas or a read from them does."""

from __future__ import annotations

from types import GeneratorType
from typing import TYPE_CHECKING, Any

import simpy

from foundation_lab.simulation.calls.invocation import ignore_failure, invoke
from foundation_lab.simulation.kernel.process import ABANDONED
from foundation_lab.simulation.kernel.waiting import Ongoing, is_awaitable
from foundation_lab.units.quantities import as_whole_number

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Iterable

    from foundation_lab.simulation.engine import Simulation


def wait_for_quorum(
    sim: Simulation, needed: int, calls: Iterable[Any], *, cancel: bool
) -> Generator[Any, Any, list[Any]]:
    """Make calls at the same time, and return the first results; see `Simulation.quorum`."""
    if hasattr(needed, "__iter__") and not hasattr(calls, "__iter__"):
        raise TypeError(
            "The first argument must be the number of calls to wait for, as in sim.quorum(2, "
            "calls)."
        )
    functions = [_as_function(call) for call in calls]
    number = as_whole_number(needed)
    if number is None or not 0 <= number <= len(functions):
        raise ValueError(
            f"needed={needed!r} is out of range. Expected an integer between 0 and "
            f"{len(functions)} (the number of calls)."
        )
    return _Quorum(sim, number, functions).wait(cancel=cancel)


def _as_function(call: Any) -> Callable[[], Any]:
    if isinstance(call, Ongoing):
        return call.wait
    if isinstance(call, GeneratorType | simpy.Event) or is_awaitable(call):
        return lambda: call
    if not callable(call):
        raise TypeError(
            f"{call!r} is not a valid call. Pass a function such as db.request, a generator such "
            "as db.request(), or a process."
        )
    return call  # type: ignore[no-any-return]


class _Quorum:
    """The answers to some calls, until enough have succeeded or too many have failed."""

    def __init__(self, sim: Simulation, needed: int, calls: list[Callable[[], Any]]) -> None:
        self._sim = sim
        self._needed = needed
        self._calls = calls
        self._results: list[Any] = []
        self._failures: list[Exception] = []
        self._decided = sim.wait(f"{needed} of {len(calls)} calls")

    def wait(self, *, cancel: bool) -> Generator[Any, Any, list[Any]]:
        """Start the calls, and wait for the decision."""
        caller = self._sim.running_process("a quorum")
        branches = [self._sim.process(self._branch(call), name=caller.name) for call in self._calls]
        for branch in branches:
            branch.caller = caller
            branch.callbacks.append(ignore_failure)  # it may be cancelled before its start
        try:
            if self._needed:
                yield self._decided
        finally:
            for branch in branches:
                if branch.is_alive:
                    branch.caller = ABANDONED if cancel else None
                    if cancel:
                        branch.interrupt("the quorum no longer needs this call")
        if len(self._results) < self._needed:
            raise self._failures[len(self._calls) - self._needed]
        return self._results[: self._needed]

    def _branch(self, call: Callable[[], Any]) -> Generator[Any, Any, None]:
        """Make one call. A bug in it ends the run, even if the caller no longer waits."""
        try:
            self._results.append((yield from invoke(call)))
        except self._sim.endings as failure:
            self._failures.append(failure)
        is_reached = len(self._results) >= self._needed
        is_lost = len(self._failures) > len(self._calls) - self._needed
        if (is_reached or is_lost) and not self._decided.triggered:
            self._decided.succeed()
