"""Warns during a run if its events will not fit into memory."""

from __future__ import annotations

import math
from typing import Final

from foundation_lab.cli.app import say
from foundation_lab.output.memory import free_bytes, used_bytes

REMEDY: Final = (
    "Pass --row-limit 100000 to spill events to disk during the run, or --keep aggregates to "
    "discard them."
)

PEAK: Final = 3
"""The memory for saving and summarising events, as a multiple of that for recording them."""

LEAST_GROWTH: Final = 30e6
"""The bytes by which a process must have grown before its growth is extrapolated."""


class MemoryWatch:
    """Extrapolates the growth of the process to the horizon, and warns once if it is too large."""

    def __init__(self, horizon: float) -> None:
        self._horizon = horizon
        self._next = 0.0
        self._first: tuple[float, float] | None = None

    def check(self, now: float) -> None:
        """Measure the process at a virtual time; about 200 of the calls of a run do so."""
        if now <= self._next:
            return
        self._next = min(1.1 * now, now + self._horizon / 100)
        used = used_bytes()
        if self._first is None:
            self._first = now, used
        since, before = self._first
        grown = used - before
        if grown < LEAST_GROWTH:
            return
        needed, free = PEAK * grown * self._horizon / (now - since), grown + free_bytes()
        if needed > free:
            self._next = math.inf
            say(
                f"note: This run may need about {needed / 1000000000.0:,.1f} GB of memory, and "
                f"{free / 1000000000.0:,.1f} GB is available. {REMEDY}"
            )
