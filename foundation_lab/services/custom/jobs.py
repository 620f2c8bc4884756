"""Jobs: the requests that wait for the main loop of a service."""

from __future__ import annotations

import math
from collections.abc import Generator
from typing import Any

from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.kernel.waiting import Wait, trigger


class Job:
    """A request that waits until the main loop of its service finishes it or fails it.

    Attributes:
        size: The size that the caller gave. The service may change it, to note the work left.
        body: Whatever else the caller gave.
        arrived: The virtual time of the arrival, in seconds.
    """

    def __init__(self, jobs: Jobs, size: float, body: Any) -> None:
        self.size = size
        self.body = body
        self.arrived = jobs.sim.now
        self._jobs = jobs
        self._answer = jobs.sim.wait(f"{jobs.subject} to finish the job")

    def finish(self, result: object = None) -> None:
        """Give the caller a result, unless it has one or has given up."""
        if self._jobs.remove(self):
            self._answer.succeed(result)

    def fail(self, error: Exception) -> None:
        """Raise an error in the caller, unless it has a result or has given up."""
        if self._jobs.remove(self):
            self._answer.fail(error).defused = True

    def __repr__(self) -> str:
        return f"<Job of size {self.size:g}, arrived at {self.arrived:g} s>"


class Jobs:
    """The open jobs of a service, in the order of their arrival."""

    def __init__(self, sim: Simulation, subject: str) -> None:
        self.sim = sim
        self.subject = subject
        self.open: dict[Job, None] = {}
        self._watchers: list[Wait] = []

    def submit(self, size: float, body: Any) -> Generator[Any, Any, Any]:
        """Add a job, and wait for its result (``yield from``)."""
        job = Job(self, size, body)
        self.open[job] = None
        self._announce()
        try:
            return (yield job._answer)
        finally:
            self.remove(job)

    def remove(self, job: Job) -> bool:
        """Remove a job; return whether it was open."""
        if job not in self.open:
            return False
        del self.open[job]
        self._announce()
        return True

    def wait_for_change(self, until: float = math.inf) -> Generator[Any, Any, None]:
        """Wait until a job arrives or leaves, at most until a virtual time (``yield from``)."""
        change = self.sim.wait(f"a job of {self.subject}")
        timer = None if until == math.inf else self.sim.call_at(until, lambda: trigger(change))
        self._watchers.append(change)
        try:
            yield change
        finally:
            self._watchers.remove(change)
            if timer is not None:
                timer.cancel()

    def _announce(self) -> None:
        for watcher in self._watchers:
            trigger(watcher)
