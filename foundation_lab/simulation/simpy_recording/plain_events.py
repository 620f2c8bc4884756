"""The waits of processes for plain events, from which models build resources of their own.

SimPy calls the `callbacks` of an event by iterating over them. So a list that notes when a process
adds itself, and when it is iterated, sees each wait without an additional callback.
"""

from __future__ import annotations

import math
from functools import lru_cache
from typing import TYPE_CHECKING, Any

import simpy
from simpy.resources.base import Get, Put

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.simulation.simpy_recording.run import RecordedRun


@lru_cache(maxsize=256)  # puts and gets are abstract classes, whose checks are slow
def is_plain_event(cls: type) -> bool:
    """Return whether the meaning of the events of a class is unknown."""
    return not issubclass(cls, (Put, Get, simpy.events.Condition, simpy.Timeout, simpy.Process))


class EventCallbacks(list[Any]):
    """The callbacks of a plain event.

    Args:
        env: The environment of the event.
        run_of: Returns the run of an environment by its id, while that is recorded.
    """

    __slots__ = ("_env", "_run_of", "_waits")

    def __init__(self, env: Any, run_of: Callable[[int], RecordedRun | None]) -> None:
        self._env = env
        self._run_of = run_of
        self._waits: dict[int, tuple[Any, float]] = {}

    def append(self, callback: Any) -> None:
        """Add a callback; the running process waits from now on."""
        super().append(callback)
        process = self._env._active_proc
        is_of_a_wait = isinstance(getattr(callback, "__self__", None), simpy.Event)
        if process is not None and is_of_a_wait:
            self._waits[id(callback)] = process, self._env._now

    def remove(self, callback: Any) -> None:
        """Remove a callback. Its process went on for another reason, so it may not have waited."""
        wait = self._waits.pop(id(self.pop(self.index(callback))), None)
        if wait is not None and (run := self._run_of(id(self._env))) is not None:
            self._note(run, *wait, self._env._now)

    def end_waits(self, run: RecordedRun) -> None:
        """Record the waits for the event as ending now, with the event or with the recording."""
        waits, self._waits = self._waits, {}
        for process, began in waits.values():
            self._note(run, process, began, self._env._now, has_occurred=True)
            run.process_waited(process, began)

    def wait_for_ever(self, run: RecordedRun) -> None:
        """Record that the waits for the event can never end."""
        for process, began in self._waits.values():
            self._note(run, process, began, math.inf)

    def _note(
        self,
        run: RecordedRun,
        process: Any,
        began: float,
        end: float,
        *,
        has_occurred: bool = False,
    ) -> None:
        if end > began and (number := run.own_number(process)):
            run.sleeps.fromlist([number, began, end, 0, has_occurred])

    def __iter__(self) -> Iterator[Any]:
        run = self._run_of(id(self._env))
        if run is not None and self._env._active_proc is None:  # not the model's own look at them
            self.end_waits(run)
        return super().__iter__()
