"""The cores of a server, and the lock that lets only one request at a time do serial work.

A step of work has a parallel part, followed by a serial part. Each request in its parallel part is
a thread that wants a core. All requests in their serial part together are one more such thread,
because only the holder of the lock can run. The threads share the cores equally, and the requests
in their serial part share their one thread equally. There are no time slices.
"""

from __future__ import annotations

import math
from collections.abc import Collection
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from foundation_lab.services.backend.processor_sharing import CpuJob, SharedCores
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import WorkEnd
from foundation_lab.simulation.resources.usage_log import UsageLog
from foundation_lab.telemetry.resource_facts import GRANTED, ResourceFacts
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation


@dataclass(eq=False, slots=True)
class Computation:
    """One step of work on a `Processor`.

    Attributes:
        seconds: Its length if it runs alone on a whole core.
        done: Is triggered at its end.
        part: The cores on which its present part runs.
        job: Its present part.
    """

    seconds: float
    done: WorkEnd
    part: SharedCores | None = None
    job: CpuJob | None = None


class Processor:
    """Runs steps of work, which slow each other down.

    Args:
        sim: The simulation.
        name: Name of the server.
        cores: Number of cores; ``None`` for as many as there are requests.
        serial: Share of each step that only one request can do at a time.
    """

    def __init__(self, sim: Simulation, name: str, cores: float | None, serial: float) -> None:
        self._sim = sim
        self._cores = math.inf if cores is None else cores
        self._serial_share = serial
        self._parallel = SharedCores(self._cores)
        self._serial = SharedCores(1)
        self._is_paused = False
        self._timer: Timer | None = None
        if serial and 1 / serial < self._cores:  # by Amdahl's law, no more cores can be kept busy
            self._usage = UsageLog(sim, "serial", name, 1 / serial)
        else:
            self._usage = UsageLog(sim, "cores", name, self._cores)

    def facts(self, starts: Collection[float]) -> ResourceFacts:
        """Return the use of the cores, given the start of each step that has not ended."""
        work = sum(part.busy_seconds(self._sim.now) for part in (self._parallel, self._serial))
        grants = [(GRANTED, start, start) for start in starts]
        return self._usage.facts(holding=starts, others=grants, work=work)

    def begin(self, seconds: float) -> Computation:
        """Start a step of work; pass it to `end` on every path."""
        computation = Computation(seconds, WorkEnd(self._sim))
        self._enter(computation, self._parallel, seconds * (1 - self._serial_share))
        self._share_out()
        return computation

    def end(self, computation: Computation) -> float:
        """Cancel a step unless it is done, and return the seconds of its work that were done."""
        part, job = computation.part, computation.job
        computation.job = None  # the two refer to each other
        if part is None or job is None or not job.active:
            return computation.seconds
        left = part.left(self._sim.now, job)
        if part is self._parallel:
            left += computation.seconds * self._serial_share
        part.give_up(self._sim.now, job)
        self._share_out()
        return max(computation.seconds - left, 0.0)

    def set_paused(self, *, paused: bool) -> None:
        """Stop all work, or let it continue."""
        self._is_paused = paused
        self._share_out()

    # -- private -------------------------------------------------------------------------------

    def _enter(self, computation: Computation, part: SharedCores, seconds: float) -> None:
        computation.part = part
        computation.job = part.begin(self._sim.now, seconds, computation)

    def _share_out(self) -> None:
        """Divide the cores among the threads, and set the timer to the next end of a part."""
        now = self._sim.now
        threads = self._parallel.jobs + min(self._serial.jobs, 1)
        per_thread = 0.0 if self._is_paused else min(1.0, self._cores / max(threads, 1))
        self._parallel.resize(now, per_thread * self._parallel.jobs)
        self._serial.resize(now, per_thread)

        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if threads and not self._is_paused:
            ends = (part.next_end(now) for part in (self._parallel, self._serial))
            first = min(end for end in ends if end is not None)
            self._timer = Timer(self._sim, first, self._finish)

    def _finish(self) -> None:
        now = self._sim.now
        for computation in self._ended(self._serial, now):
            computation.done.succeed()
        for computation in self._ended(self._parallel, now):
            if self._serial_share:
                self._enter(computation, self._serial, computation.seconds * self._serial_share)
            else:
                computation.done.succeed()
        self._share_out()

    @staticmethod
    def _ended(part: SharedCores, now: float) -> list[Any]:
        """Remove and return the computations whose part ends now."""
        end = part.next_end(now)
        if end is None or not reached(end, now):
            return []
        return [job.whose for job in part.finish(now)]
