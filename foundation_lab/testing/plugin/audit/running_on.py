"""Lets an application run on after its test, to see whether a negative check ended too early.

Suppose that a job fails, and is dead-lettered after 7 s. ``refute_event("job.dead_lettered")``
passes, because it waits for 5 s by default. Nothing in the test shows the mistake, but two more
virtual seconds do.
"""

from __future__ import annotations

import sys
import threading
import warnings
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from simpy.core import StopSimulation

from foundation_lab.simulation.kernel.instant_hooks import InstantEndHook, next_instant
from foundation_lab.simulation.patching.patches import replaced
from foundation_lab.testing.expecting.listener import free_id
from foundation_lab.testing.formatting import seconds
from foundation_lab.testing.past_events import timed_in_test
from foundation_lab.testing.vacuity.vacuous import VacuousWait
from foundation_lab.testing.wall_clock import Watch

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.record import Record
    from foundation_lab.testing.audit_notes import OpenEnded

EXTRA_TIME: Final = 60.0
"""Virtual seconds. They outlast the usual backoffs, flush intervals and timeouts."""

MOST_INSTANTS: Final = 10_000
"""How often the clock may advance meanwhile, and how many steps one instant may take. That is
enough for a worker that polls every 10 ms, and usually takes a fraction of a real second."""

_HANG: Final = 10.0
"""Real seconds after which a busy loop is interrupted. A shorter limit would also end applications
that are merely slow, and so make the verdict depend on the machine."""


def run_on(sim: Simulation, checks: Sequence[OpenEnded]) -> str | None:
    """Run a simulation for `EXTRA_TIME`, and warn of each check that would then have failed.

    Returns:
        Why the time was cut short, if it was.
    """
    extension, began = _Extension(sim, checks), sim.now
    one_instant = replaced([(sim, "longest_instant", min(sim.longest_instant, MOST_INSTANTS))])
    with extension.listening(), _quietly(), one_instant, Watch(_HANG) as watch:
        try:
            extension.run()
        except Exception as error:  # noqa: BLE001  (the test has passed, and its mocks may be gone)
            extension.obstacle = f"the application raised {type(error).__name__}"
    if watch.expired:
        extension.obstacle = f"that took {_HANG:g} s of real time"
    for check, name, delay in extension.broken:
        _warn(check, name, delay)
    if extension.obstacle is None:
        return None
    return f"ran on for only {sim.now - began:.3g} s, because {extension.obstacle}"


def _warn(check: OpenEnded, event: str, delay: float) -> None:
    message = (
        f"{check.text} ended too early: it would have failed {seconds(delay)} s later, at the "
        f"event {event!r}. Wait for the work to finish inside the block, or state how long the "
        "event is forbidden, as in refute_event(..., within=5)."
    )
    try:
        warnings.warn_explicit(message, VacuousWait, *check.place)
    except VacuousWait:  # its traceback would lack the test, which strict mode fails anyway
        with warnings.catch_warnings(action="always"):
            warnings.warn_explicit(message, VacuousWait, *check.place)


class _Extension(InstantEndHook):
    """The extra time. At the end of each instant, it decides whether to run for another.

    Attributes:
        broken: Each check that would have failed, with the event and its delay after the check.
        obstacle: What ended the run before its time, if anything.
    """

    def __init__(self, sim: Simulation, checks: Sequence[OpenEnded]) -> None:
        super().__init__(sim, sys.maxsize)
        self.broken: list[tuple[OpenEnded, str, float]] = []
        self.obstacle: str | None = None
        self._holding = list(checks)
        self._end = sim.now + EXTRA_TIME
        self._instants = 0

    @contextmanager
    def listening(self) -> Iterator[None]:
        """Show the events of the block to the checks."""
        telemetry = self._sim.telemetry
        handler = free_id(telemetry, "audit")
        names = [wanted.spelt for check in self._holding for wanted in check.wanted]
        telemetry.attach_many(handler, names, self._see, order=-sys.maxsize)
        try:
            yield
        finally:
            self.cancel()
            if any(each.id == handler for each in telemetry.handlers()):
                telemetry.detach(handler)

    def run(self) -> None:
        """Run the simulation, and with it the event loop of an ``async`` test."""
        sim, loop = self._sim, self._holding[-1].loop
        self.arm(sim.now)
        # The simulation runs threads and its own loop. Other loops advance only while they are run.
        is_separate = getattr(loop, "sim", None) is sim and loop is not sim._coroutines.loop
        if is_separate and loop.is_closed():
            self.obstacle = "the test has closed its event loop"
        elif is_separate and not loop.is_running():
            loop.run_forever()
        else:
            sim.run()

    def _see(self, record: Record) -> None:
        timed = timed_in_test(self._sim, record)
        for check in [each for each in self._holding if each.is_broken_by(timed)]:
            self._holding.remove(check)
            self.broken.append((check, record.name, self._sim.now - check.time))

    def _run(self, before: float) -> None:  # noqa: ARG002
        upcoming, poller = next_instant(self._sim), self._sim._coroutines.poller
        self._instants += 1
        if not self._holding or upcoming > self._end:
            raise StopSimulation(None)
        if self._instants > MOST_INSTANTS:
            self.obstacle = f"the clock advanced {MOST_INSTANTS:,} times"
        elif poller is not None and poller.holds_the_clock():
            self.obstacle = "the application waits for something in real time"
        if self.obstacle is not None:
            raise StopSimulation(None)
        self.arm(upcoming)


@contextmanager
def _quietly() -> Iterator[None]:
    """Hide the warnings and the crashed threads of a time that the test is not about."""
    with warnings.catch_warnings(action="ignore"), replaced([(threading, "excepthook", id)]):
        yield
