"""Stops the time for some processes, as in the pause of a service.

Each process keeps its remaining wait. A process that is interrupted meanwhile resumes at once.
"""

from __future__ import annotations

from heapq import heappush
from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.kernel.process import Process, ProcessTimeout
from foundation_lab.simulation.kernel.waiting import DescribedWait, FaultWait

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.simulation.environment import Environment


class Standstill:
    """Suspends processes that wait for a number of seconds, until `end` is called.

    Waits that end at the present instant are not suspended, nor are waits for events.
    """

    def __init__(self, env: Environment, processes: Iterable[Process]) -> None:
        self._env = env
        self._held: list[tuple[Process, DescribedWait, float]] = []
        ends = _scheduled_ends(env)
        for process in processes:
            end = ends.get(process)
            if end is not None:
                process._stop_waiting()
                stop = FaultWait(env, "a pause to end")
                process._wait_for(stop)
                self._held.append((process, stop, end - env.now))

    def end(self) -> None:
        """Resume the processes that are still suspended."""
        env = self._env
        for process, stop, left in self._held:
            if stop._waiter is process:
                stop._waiter = None
                process._target = rank = next(env._eid)
                heappush(env._later, (env.now + left, rank, process))
        self._held.clear()


def _scheduled_ends(env: Environment) -> dict[Process, float]:
    """Return the end of the wait of each process that waits for a number of seconds."""
    ends: dict[Process, float] = {}
    for time, rank, due in env._later:
        process: Any = due
        if type(due) is ProcessTimeout and due._waiter.__class__ is Process:
            process = due._waiter
        elif due.__class__ is not Process or due._target is not rank:
            continue
        ends[process] = time
    return ends
