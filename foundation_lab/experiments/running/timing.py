"""Decides from the times of the runs in this process whether workers would be faster."""

from __future__ import annotations

import sys
import time
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterator

START_SECONDS: Final = 2.0
"""The time that workers take to start; 1.8 s were measured, nearly all of them for imports."""


class Timing:
    """The times of the runs that an experiment has made in this process."""

    def __init__(self) -> None:
        self._seconds: list[float] = []
        self._present_run = 0.0
        self._last_reading = _read_clocks()

    @contextmanager
    def run(self) -> Iterator[None]:
        """Measure the run in the block."""
        self._present_run, self._last_reading = 0.0, _read_clocks()
        yield
        if seconds := self._seconds_of_present_run():
            self._seconds.append(seconds)

    def favours_workers(self, runs: int, cores: int, *, is_running: bool = False) -> bool:
        """Return whether workers would have saved more time than they take to start.

        The runs so far count, too. Otherwise a search, which asks for a few runs at a time, would
        never get workers.

        Args:
            runs: The number of runs that have not finished.
            cores: The number of workers that would make them.
            is_running: Whether one of them is under way, and so takes at least its time so far.
        """
        spent = sum(self._seconds)
        expected = spent / len(self._seconds) if self._seconds else 0.0
        if is_running:
            expected = max(expected, self._seconds_of_present_run())
        saved_share = 1 - 1 / min(runs, cores)
        return (spent + runs * expected) * saved_share > START_SECONDS

    def _seconds_of_present_run(self) -> float:
        before, now = self._last_reading, _read_clocks()
        # A model that waits for something takes no CPU time, and a test may have stopped the clock.
        seconds = max(now.wall - before.wall, now.cpu - before.cpu)
        if now.modules > before.modules:
            # Only the first run pays for imports, which take at most as long as in a new worker.
            seconds = max(seconds - START_SECONDS, 0.0)
        self._present_run += seconds
        self._last_reading = now
        return self._present_run


class _Reading(NamedTuple):
    wall: float
    cpu: float
    modules: int


def _read_clocks() -> _Reading:
    wall = time.perf_counter()  # noqa: TID251  (it decides only where runs are made)
    return _Reading(wall, time.process_time(), len(sys.modules))
