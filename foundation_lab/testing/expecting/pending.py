"""Monitors and expectations that may be unfinished at the end of a test."""

from __future__ import annotations

from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary, WeakSet

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.expecting.block import Expectation
    from foundation_lab.testing.histories.history import History
    from foundation_lab.testing.monitoring.machines import Verdict
    from foundation_lab.testing.monitoring.monitors import Monitor


@contextmanager
def collecting_monitors(sim: Simulation) -> Iterator[list[Monitor | History]]:
    """Collect the monitors that are attached to a simulation during the block."""
    kept = _KEPT[sim] = []
    try:
        yield kept
    finally:
        del _KEPT[sim]


def is_kept(sim: Simulation) -> bool:
    """Return whether the monitors of a simulation are collected, and so concluded at the end."""
    return sim in _KEPT


def keep(sim: Simulation, monitor: Monitor | History) -> None:
    """Add a monitor to the collection of its simulation, if there is one."""
    if sim in _KEPT:
        _KEPT[sim].append(monitor)


_KEPT: WeakKeyDictionary[Simulation, list[Monitor | History]] = WeakKeyDictionary()


# -- Attempts --------------------------------------------------------------------------------------


class Attempt:
    """One run of a test; it is `cut_short` if it failed or was skipped."""

    cut_short = False

    @property
    def is_latest(self) -> bool:
        """Whether no other test has begun since. A finalizer may run at any later time."""
        return self is attempt()


def attempt() -> Attempt:
    """Return the current run of a test, or else the last one."""
    return _LAST[-1]


def begin_attempt() -> Attempt:
    """Start a run of a test."""
    _LAST[:] = [Attempt()]
    return attempt()


_LAST = [Attempt()]


# -- Verdicts of monitors --------------------------------------------------------------------------


_INTO: ContextVar[list[Verdict] | None] = ContextVar("foundation_lab_verdicts", default=None)


@contextmanager
def gathering(verdicts: list[Verdict]) -> Iterator[None]:
    """During the block, collect the final verdicts of monitors and of `judge` in a list."""
    token = _INTO.set(verdicts)
    try:
        yield
    finally:
        _INTO.reset(token)


def gather(verdicts: Iterable[Verdict]) -> bool:
    """Add verdicts to the list of the enclosing `gathering`; return whether there is one."""
    into = _INTO.get()
    if into is None:
        return False
    into.extend(verdicts)
    return True


# -- Pending expectations --------------------------------------------------------------------------


def pending_expectations(sim: Simulation) -> list[str]:
    """Return the expectations that processes still wait for, in words.

    This leaves out those of daemons, those made by `as_event` that no process waits for any more,
    and those that forbid events without a time limit, because they have held so far.
    """
    return sorted(str(each) for each in _WAITING.get(sim, ()) if each.counts)


def begin_to_wait(sim: Simulation, expectation: Expectation) -> None:
    """Register an expectation that the running process waits for, unless it is a daemon."""
    if not getattr(sim.active_process, "daemon", False):
        _WAITING.setdefault(sim, WeakSet()).add(expectation)


def stop_waiting(sim: Simulation, expectation: Expectation) -> None:
    """Remove an expectation that `begin_to_wait` registered."""
    if sim in _WAITING:
        _WAITING[sim].discard(expectation)


_WAITING: WeakKeyDictionary[Simulation, WeakSet[Expectation]] = WeakKeyDictionary()
