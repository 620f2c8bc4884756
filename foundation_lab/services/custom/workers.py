"""The processes that work on the jobs of a custom service, and how many of them there are.

A user declares only which jobs are being worked on. The number of workers, which is the denominator
of the utilisation, can be established in two ways, and is otherwise left unknown:

- `Crew`: the same processes do all the work, and none of them ends. These are the workers.
- `Ceiling`: processes come and go, but jobs wait only while exactly *n* of them are at work.
"""

from __future__ import annotations

import math
from array import array
from collections.abc import Collection, Iterable
from types import FrameType
from typing import TYPE_CHECKING, Any

import msgspec

from foundation_lab.services.custom.stacks import is_user_code, services_in
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.frames import frames_of
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation


class WorkTurn(msgspec.Struct, eq=False):
    """One call to `CustomService.work`.

    Attributes:
        worker: Who made it.
        end: Infinite while it lasts. It is moved later if the worker then stays with its jobs.
        ceiling: The `Ceiling` that must be told of its end, if any.
    """

    worker: Worker
    end: float = math.inf
    ceiling: Ceiling | None = None


class Worker:
    """A process that has called `work`, and its busy time.

    Attributes:
        process: The process.
        emitter: Has the `cause` that identifies the process in the events.
        crew: The fixed crew that it belongs to, if any.
        has_served: Whether it has worked on a job. Otherwise its work, such as housekeeping, does
            not count towards the utilisation.
        turn: Its last turn, which ends its current busy period.
        periods: The start and end of each earlier busy period; empty unless events are kept.
        seconds: Their total length.
    """

    __slots__ = (
        "_keeps_periods", "_sim", "_since", "crew", "emitter", "has_served", "periods",
        "process", "seconds", "turn",
    )  # fmt: skip

    def __init__(self, sim: Simulation, process: Any) -> None:
        self._sim, self._keeps_periods = sim, sim.keep == "events"
        self._since = sim.now
        self.process, self.emitter = process, sim.telemetry.running
        self.crew: Crew | None = None
        self.has_served = False
        self.turn = WorkTurn(self, sim.now)
        self.periods, self.seconds = array("d"), 0.0

    @property
    def is_alive(self) -> bool:
        """Whether the process has not ended."""
        return bool(getattr(self.process, "is_alive", False))

    @property
    def function(self) -> object:
        """The code that the process runs."""
        return getattr(lowlevel.generator_of(self.process), "gi_code", None)

    def begin_period(self, now: float) -> None:
        """End the current busy period with the last turn, and begin another."""
        self.seconds += self.turn.end - self._since
        if self._keeps_periods:
            self.periods.fromlist([self._since, self.turn.end])
        self._since = now

    def close_gap(self) -> None:
        """Count the time since the last turn as busy, after `begin_period` for the next one."""
        self._since = self.turn.end

    def include(self, other: Worker, *, is_still_busy: bool = False) -> None:
        """Add all busy time of another worker to the earlier periods."""
        end = math.inf if is_still_busy else other.turn.end
        self.seconds += other.seconds + min(end, self._sim.now) - other._since
        if self._keeps_periods:
            self.periods += other.periods
            self.periods.fromlist([other._since, end])


class Crew:
    """The workers of a service from a start of its main loop until it goes down.

    Attributes:
        since: The start of the main loop.
        members: The processes that have worked on a job.
        is_fixed: False once it is clear that workers come and go.
    """

    def __init__(self, service: object, since: float) -> None:
        self.since, self.is_fixed = since, True
        self.members: list[Any] = []
        self._service = service
        self._present: set[Any] = set()

    def enrol(self, process: Any, living: Iterable[Any]) -> bool:
        """Add a process at its first job, given all living processes, and return `is_fixed`."""
        if not self.members:
            self._present = set(living)
        if process in self._present:
            self.members.append(process)
        else:  # it was started after the work began
            self.is_fixed, self.members, self._present = False, [], set()
        return self.is_fixed

    def size(self, known: Collection[Any]) -> int | None:
        """Return the number of workers, or ``None`` if it is not fixed.

        Args:
            known: The processes that have called `work` or `wait_for_jobs` of the service.
        """
        if not self.is_fixed or not all(each.is_alive for each in self.members):
            return None
        # At low load, the first of four workers may get every job. The other three are recognised
        # by running the same function for the same service.
        stacks = [[frame.f_code for frame in _stack(each)] for each in self.members]
        roots = {stack[0] for stack in stacks if stack}
        functions = {code for stack in stacks for code in stack}
        size = len(self.members)
        for process in self._present.difference(self.members):
            stack = _stack(process)
            if stack and (stack[0].f_code in functions or roots & {each.f_code for each in stack}):
                owners = [self._service] if process in known else services_in(stack)
                if not owners:
                    return None
                size += any(owner is self._service for owner in owners)
        return size


class Ceiling:
    """Finds the limit that a dispatcher puts on the number of processes at work.

    If at most 3 were ever at work, and no job waited to be started while fewer were, the limit is
    3. If no job waited at all, it may be any larger number. If one waited while only 2 were at
    work, for a lock or for its batch to fill, something other than a number held it back.
    """

    def __init__(self) -> None:
        self._at_work = self._peak = 0
        self._changed = -math.inf
        self._spare_until = -math.inf  # the last time with fewer at work than at the peak
        self._has_held_back = self._is_refuted = False

    def begin(self, turn: WorkTurn, now: float) -> None:
        """Note that a turn begins."""
        turn.ceiling = self
        self._change(now, 1)
        if self._at_work > self._peak:
            if self._peak:  # what happened before the first turn that it is told of is unknown
                self._spare_until = now
            self._peak = self._at_work
            self._is_refuted |= self._has_held_back

    def end(self, now: float) -> None:
        """Note that a turn ends."""
        self._change(now, -1)

    def held_back(self, since: float) -> None:
        """Note that a job has waited for its first turn until now."""
        self._has_held_back = True
        self._is_refuted |= passed(since, self._spare_until)

    def size(self) -> int | None:
        """Return the limit, or ``None`` if none is established."""
        return self._peak if self._has_held_back and not self._is_refuted else None

    def _change(self, now: float, by: int) -> None:
        if self._at_work < self._peak and passed(self._changed, now):
            self._spare_until = now
        self._changed = now
        self._at_work += by


def _stack(process: Any) -> list[FrameType]:
    """Return the frames of the user's generators that a process is in, the outermost first."""
    return [frame for frame in frames_of(process) if is_user_code(frame)]
