"""Rechecks a condition that time alone can make true, such as the expiry of a cache entry.

A wait calls its predicate after each step. If the predicate reads the clock, empty steps are added
in the gaps between those of the model. They emit no events, so they leave no trace in a recording.
"""

from __future__ import annotations

import math
import sys
from contextlib import nullcontext
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.kernel.instant_hooks import next_instant
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.testing.configuration import DEFAULT_WITHIN
from foundation_lab.units.instants import passed, reached

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType

POLLS: Final = 1000
"""Polls until the timeout. So many calls of a predicate take a few hundredths of a second."""

HORIZON: Final = 7 * 86_400.0
"""Seconds for which a wait without a timeout polls. It must end if its condition never holds."""

_BOOKKEEPING: Final = (
    Simulation.__module__,
    "foundation_lab.simulation.kernel",
    "foundation_lab.telemetry.application",
)
"""Modules whose calls read the clock only for a timestamp, as `sim.recording` and `emit` do."""


class ClockPolling:
    """Calls the predicate of a wait, and schedules the next call if it has read the clock.

    Attributes:
        depends_on_time: Whether the latest call has read the clock.
    """

    def __init__(self, sim: Simulation, predicate: Callable[[], Any], within: float) -> None:
        self.depends_on_time = False
        self._sim = sim
        self._predicate = predicate
        self._within = within
        self._began: float | None = None
        self._timer: Timer | None = None

    def begin(self) -> None:
        """Start the timeout, after the action of the test."""
        self._began = self._sim.now

    def close(self) -> None:
        """Cancel the next poll."""
        if self._timer is not None:
            self._timer.cancel()

    def ask(self) -> Any:
        """Return the value of the predicate, for which `time` shows the simulation's clock."""
        sim, clock = self._sim, self._sim.coroutine_runner.clock
        sequence = sim.telemetry.sequence
        with nullcontext() if clock is None else clock.shown():
            reads = 0 if clock is None else clock.all_reads
            value, self.depends_on_time = _call_and_watch(sim, self._predicate)
            has_used_python_clocks = clock is not None and clock.all_reads > reads
        self.depends_on_time |= has_used_python_clocks
        if not self.depends_on_time or (self._timer is not None and self._timer.is_set):
            return value
        if has_used_python_clocks and 0 < self._within < math.inf:
            # Digests depend on these exact times, which differ from `next_poll` by rounding.
            self._timer = Timer(sim, sim.now + self._within / POLLS, lambda: None)
        elif self._began is not None:
            self._poll_in_a_gap(self._began, emits=sim.telemetry.sequence != sequence)
        return value

    def _poll_in_a_gap(self, began: float, *, emits: bool) -> None:
        """Schedule a poll, unless a step of the model comes first or at the same instant."""
        sim = self._sim
        time = next_poll(began, sim.now, self._within)
        if time is None:
            return
        # Polling a predicate that emits would add events, so it is left until no step can help.
        free_until = began + self._within if emits else time
        step = next_instant(sim)
        if step == math.inf or (free_until < math.inf and passed(free_until, step)):
            self._timer = Timer(sim, time, lambda: None)


def next_poll(began: float, now: float, within: float) -> float | None:
    """Return the time of the first poll after `now`, or ``None`` if the wait is over.

    Each time is computed from the start, because a sum of intervals would miss round numbers and
    the deadline. Without a timeout, the interval grows in proportion to the time waited.
    """
    waited = now - began
    if within == math.inf:
        return now + max(waited, DEFAULT_WITHIN) / POLLS if waited < HORIZON else None
    if reached(began + within, now):
        return None
    numbers = range(int(waited / within * POLLS) + 1, POLLS)
    times = (began + within * number / POLLS for number in numbers)
    return next((time for time in times if not reached(time, now)), began + within)


def _call_and_watch(sim: Simulation, predicate: Callable[[], Any]) -> tuple[Any, bool]:
    """Call a predicate; return its value, and whether it has read the simulation's clock.

    Every form of virtual time derives from `sim.now`, which is a plain slot for the sake of speed.
    So only during this call, the simulation has a subclass in which `now` is a property.
    """
    plain: Any = type(sim)
    sim.__class__, reads = _counting_reads(plain)
    before = reads[0]
    try:
        return predicate(), reads[0] != before
    finally:
        sim.__class__ = plain


class _Unregistered:
    """Hides a subclass from a user's `__init_subclass__`, which may register it or need options."""

    __slots__ = ()

    def __init_subclass__(cls) -> None:
        pass


@lru_cache
def _counting_reads(plain: Any) -> tuple[Any, list[int]]:
    slot, reads = plain._now, [0]  # assigning to a class attribute would flush Python's caches

    def read(sim: Simulation) -> Any:
        if _is_for_the_condition(sys._getframe(1)):
            reads[0] += 1
        return slot.__get__(sim)

    members = {
        name: property(read, slot.__set__)
        for name in ("now", "_now")
        if getattr(plain, name) is slot
    }
    return type(plain.__name__, (_Unregistered, plain), {**members, "__slots__": ()}), reads


def _is_for_the_condition(frame: FrameType | None) -> bool:
    """Return whether a reader of the clock is neither bookkeeping nor in another thread."""
    while frame is not None and frame.f_code is not _call_and_watch.__code__:
        if str(frame.f_globals.get("__name__")).startswith(_BOOKKEEPING):
            return False
        frame = frame.f_back
    return frame is not None
