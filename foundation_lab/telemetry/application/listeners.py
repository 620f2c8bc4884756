"""The event buses that listen to the application."""

from __future__ import annotations

import os
from _thread import RLock
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.telemetry.application.real_time_bus import RealTimeBus
    from foundation_lab.telemetry.bus import Telemetry

SIMULATIONS: Final[list[Telemetry]] = []
"""The buses of the listening simulations; only the last one receives events."""

REAL_TIME_BUSES: Final[list[RealTimeBus]] = []
"""The open real-time buses, the newest last; each decides whether it accepts an event."""

MODEL_FINDERS: Final[list[Callable[[object], Telemetry | None]]] = []
"""While SimPy models are recorded, the function that `model_bus` calls."""

EMITTING: Final[Any] = RLock()
"""Held while an event is emitted or the recorder is read, because real threads emit at any time."""


def receiver() -> Telemetry | None:
    """Return the bus of the simulation that receives the application's events, if there is one."""
    last = SIMULATIONS[-1:]  # another thread may empty the list
    return last[0] if last else None


def model_bus(event: object) -> Telemetry | None:
    """Return the bus of the recorded plain SimPy model that is emitting an event, if any."""
    for find in MODEL_FINDERS:
        return find(event)
    return None


@contextmanager
def receiving(telemetry: Telemetry) -> Iterator[None]:
    """Let a simulation's telemetry receive application events within the block."""
    SIMULATIONS.append(telemetry)
    try:
        yield
    finally:
        innermost = max(n for n, each in enumerate(SIMULATIONS) if each is telemetry)
        del SIMULATIONS[innermost]


def recorders() -> list[RealTimeBus]:
    """Return the real-time buses that record their events."""
    return [bus for bus in REAL_TIME_BUSES if bus.is_recorded]


def _reset_in_child() -> None:
    """Leave the recordings to the parent process, which owns their files."""
    EMITTING._at_fork_reinit()
    for bus in recorders():
        bus.seal()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset_in_child)
