"""The clock of a test, which advances virtual time, and the events that were recorded so far."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

from foundation_lab.errors import SchedulingError, users_frame
from foundation_lab.telemetry.event import catalogue
from foundation_lab.telemetry.pattern import dotted, name_matcher
from foundation_lab.testing.clocks.run_until import (
    require_outside,
    require_seconds,
    run_until_settled,
)
from foundation_lab.testing.expecting.failure_message import (
    compose,
    describe_ending,
    describe_simulation,
)
from foundation_lab.testing.past_events import plain_rows
from foundation_lab.testing.vacuity.vacuous import warn_of_vacuous_check
from foundation_lab.units.quantities import Seconds, as_seconds

if TYPE_CHECKING:
    import pandas as pd
    import polars as pl
    import simpy

    from foundation_lab.recording.recording import Recording
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.pattern import EventName


REMEDY = "To wait, yield a duration in a process, or await asyncio.sleep() in a coroutine."


class Clock:
    """Advances a simulation's virtual clock from a test.

    Advancing to a time also runs every step that is due at that time, so after ``advance(5)`` a
    test sees what happened at exactly five seconds.

    ``sim.run(until=5)`` stops before these steps, as in SimPy. The clock advances even if nothing
    is left to run. It cannot be advanced from a process or coroutine.

    Args:
        sim: The simulation.

    Examples:
        >>> from foundation_lab import Backend, Simulation
        >>> from foundation_lab.testing import Clock
        >>> sim = Simulation()
        >>> db = Backend(sim, "db", service_time=2.0)
        >>> process = sim.process(db.request())
        >>> Clock(sim).advance(2), process.is_alive
        (2.0, False)
    """

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim

    @property
    def now(self) -> float:
        """The virtual time in seconds."""
        return float(self._sim.now)

    def advance(self, seconds: Seconds) -> float:
        """Advance virtual time by `seconds`, and return the new time.

        Raises:
            ValueError: If `seconds` is negative or not a number.
            AssertionError: If the simulation livelocks or exceeds the wall-clock limit.
            RuntimeError: If the simulation is already running, or stops early.
        """
        return self._advance_to(self.now + require_seconds(seconds, "seconds"))

    def settle(self) -> float:
        """Run all steps that are due now, and those that they schedule for this instant."""
        return self.advance(0)

    def run_until(self, goal: Seconds | simpy.Event) -> Any:
        """Run until a virtual time or until an event has been processed.

        Returns:
            The time, or the value of the event.

        Raises:
            SchedulingError: If the time is in the past.
            DeadlockError: If the simulation runs out of work before the event is triggered.
        """
        require_outside(self._sim, REMEDY)
        time = as_seconds(goal)
        goal = goal if time is None else time
        if not isinstance(goal, int | float):
            return self._sim.run(until=goal)
        if not self.now <= goal < math.inf:
            message = (
                f"run_until() expects a finite time at or after t={self.now:.9g}, got {goal!r}"
            )
            raise SchedulingError(message)
        return self._advance_to(goal)

    def _advance_to(self, time: float) -> float:
        sim = self._sim
        require_outside(sim, REMEDY)
        if math.isinf(time):
            sim.run()
            return self.now
        ending = run_until_settled(sim, lambda: False, time - self.now)
        if time > self.now and ending.kind in {"deadline", "quiet"}:
            sim.run(until=time)  # no events were left, or a sum of floats fell short of the time
            ending = run_until_settled(sim, lambda: False, 0)
        if ending.kind == "stopped":
            message = (
                f"Simulation {sim.name!r} was stopped at t={self.now:.9g}, before reaching "
                f"t={time:.9g}."
            )
            raise RuntimeError(message)
        if ending.kind in {"livelock", "wall"}:
            headline = f"the clock did not reach t={time:.9g}"
            message = compose(headline, describe_ending(sim, ending), describe_simulation(sim))
            raise AssertionError(message)
        return self.now

    def __repr__(self) -> str:
        return f"<Clock at t={self.now:.9g}>"


class Events:
    """The recorded events of a simulation; each call reads the current state.

    Args:
        sim: The simulation.
    """

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._without_rows: dict[str, dict[str, Any]] = {}  # names, each with its asker's globals

    def __call__(self) -> pl.DataFrame:
        """Return all events, one per row: sequence, time, event, service, process, ..."""
        return self._sim.recording.events

    def frame(self, event: EventName | None = None) -> pl.DataFrame:
        """Return the events of one name with their fields as columns, or by default all events.

        Raises:
            UnknownName: If the name looks like a misspelt built-in event.
        """
        if event is None:
            return self()
        rows = self._sim.recording.frame(event)
        if rows.is_empty():
            self._without_rows[dotted(event)] = users_frame()[0].f_globals
        return rows

    def to_pandas(self, event: EventName | None = None) -> pd.DataFrame:
        """Return the result of `frame` as a pandas dataframe."""
        rows = self._sim.recording.to_pandas(event)
        if event is not None and rows.empty:
            self._without_rows[dotted(event)] = users_frame()[0].f_globals
        return rows

    @property
    def counts(self) -> dict[str, int]:
        """Number of events by name, sorted by name."""
        return (plain_rows(self._sim) or self._sim.recording).counts

    def __len__(self) -> int:
        return sum(self.counts.values())

    def __repr__(self) -> str:
        return f"<{len(self):,} events of {self._sim.name!r}>"

    def _warn_of_misspelt_names(self) -> None:
        """Judge the empty frames at the end of the test, when all of its events are known."""
        for name, test_module in self._without_rows.items():
            matches = name_matcher(name)
            if any(map(matches, catalogue)):
                continue
            from foundation_lab.testing.vacuity.event_names import why_misspelt  # noqa: PLC0415  (heavy)
            from foundation_lab.testing.vacuity.subject import CheckedRun  # noqa: PLC0415  (heavy)

            if reason := why_misspelt(name, matches, CheckedRun(self._sim), test_module):
                warn_of_vacuous_check(f"events.frame({name!r}) could only be empty: {reason}")

    def _only_recording(self) -> Recording:
        """Return the recording that these events stand for; see `inputs.opening`."""
        return self._sim.recording
