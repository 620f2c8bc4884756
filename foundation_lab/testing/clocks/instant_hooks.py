"""End-of-instant hooks of tests: the end of a period, and conditions that processes wait for."""

from __future__ import annotations

import math
import sys
from typing import TYPE_CHECKING, Literal
from weakref import WeakKeyDictionary, ref

from simpy.core import StopSimulation

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.instant_hooks import (
    InstantEndHook,
    next_instant,
    nothing_left,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.simulation.engine import Simulation


class WindowEnd(InstantEndHook):
    """The end of a period of virtual time.

    Args:
        sim: The simulation.
        within: The length in seconds.
        on_end: Called at the end; by default the end stops the run.

    Attributes:
        over: ``None`` until the end, then ``deadline``, or ``quiet`` if no events are scheduled.
    """

    def __init__(
        self, sim: Simulation, within: float, on_end: Callable[[], object] | None = None
    ) -> None:
        super().__init__(sim, sys.maxsize)
        self.over: Literal["deadline", "quiet"] | None = None
        self._on_end = on_end
        if within < math.inf:
            self.arm(sim.now + within)

    def _run(self, before: float) -> None:
        self.over = "deadline"
        if nothing_left(self._sim) and not self._sim.coroutine_runner.loops_are_blocked:
            self.over = "quiet"
            lowlevel.set_clock(self._sim, before)
        if self._on_end is None:
            raise StopSimulation(None)
        self._on_end()
        checks = _existing_checks(self._sim)
        if checks is not None:
            checks.schedule()


class ConditionChecks(InstantEndHook):
    """Checks at the end of each instant whether conditions hold; each simulation has one.

    A change of state emits no event that a process could wait for, so conditions are checked after
    all other steps of an instant.
    """

    def __init__(self, sim: Simulation) -> None:
        super().__init__(sim, sys.maxsize - 1)
        self._conditions: list[Callable[[], bool]] = []

    def add(self, condition: Callable[[], bool]) -> None:
        """Check a condition until it holds; the condition itself must resume its process."""
        self._conditions.append(condition)
        self.schedule()

    def remove(self, condition: Callable[[], bool]) -> None:
        """Stop checking a condition."""
        if condition in self._conditions:
            self._conditions.remove(condition)
        if not self._conditions:
            self.cancel()

    def schedule(self) -> None:
        """Check at the end of this instant, even if no other step is due."""
        self.cancel()
        if self._conditions:
            self.arm(self._sim.now)

    def _run(self, before: float) -> None:
        sim = self._sim
        if before < sim.now and lowlevel.custom_priority(sim) is None:
            lowlevel.set_clock(sim, before)  # the steps that were due here were cancelled
        still = [condition for condition in self._conditions if not condition()]
        some, self._conditions = len(still) < len(self._conditions), still
        if not still:
            return
        if some:  # the processes that resume may make the other conditions true
            self.arm(sim.now)
            return
        upcoming = next_instant(sim)
        if upcoming < math.inf:
            self.arm(upcoming)


def condition_checks_of(sim: Simulation) -> ConditionChecks:
    """Return the `ConditionChecks` of a simulation; the caller must keep a reference to it."""
    checks = _existing_checks(sim)
    if checks is None:
        checks = ConditionChecks(sim)
        _CHECKS[sim] = ref(checks)
    return checks


def _existing_checks(sim: Simulation) -> ConditionChecks | None:
    known = _CHECKS.get(sim)
    return None if known is None else known()


_CHECKS: WeakKeyDictionary[Simulation, ref[ConditionChecks]] = WeakKeyDictionary()
"""Weak references, because `ConditionChecks` refers to its simulation and would keep it alive."""
