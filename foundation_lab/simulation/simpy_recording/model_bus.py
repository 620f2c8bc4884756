"""Records `telemetry.emit` and `telemetry.span` in a plain SimPy model, in model time.

A `Simulation` has its own event bus, and its processes carry a context. A ``simpy.Environment`` has
neither, so `ModelBus` supplies both and passes the events to the simulation that records the model.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any, Final

import simpy

from foundation_lab.simulation.kernel.finalizers import is_closing_garbage, is_finalizing
from foundation_lab.telemetry.bus import DISABLED, Telemetry
from foundation_lab.telemetry.context import Main
from foundation_lab.telemetry.event import Event
from foundation_lab.telemetry.losses import Losses
from foundation_lab.telemetry.pattern import valid_own_name

if TYPE_CHECKING:
    from collections.abc import Mapping
    from types import FrameType

    from foundation_lab.simulation.simpy_recording.run import RecordedRun
    from foundation_lab.telemetry.context import Emitter
    from foundation_lab.telemetry.pattern import EventName

_RESUME: Final = simpy.Process._resume.__code__
_STEP: Final = simpy.Environment.step.__code__
"""The SimPy methods that call a model's processes, and its callbacks."""


def running_environment() -> Any:
    """Return the environment whose process or callback is the caller, or ``None``.

    The call stack gives the right answer for ``env.run()``, for a loop over ``env.step()``, for
    nested environments and in any thread. It also costs nothing in a model that emits no events.
    """
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        if frame.f_code is _RESUME:
            return frame.f_locals["self"].env
        if frame.f_code is _STEP:
            return frame.f_locals["self"]
        frame = frame.f_back
    return None


def is_cleaning_up() -> bool:
    """Return whether the garbage collector is running the caller.

    The unfinished processes of an earlier run execute their ``finally`` blocks whenever they are
    collected, which may be in the middle of another run.
    """
    return is_closing_garbage() or is_finalizing()


class ModelBus(Telemetry):
    """The bus for the events that one plain SimPy model emits itself.

    An invalid event raises nothing, because the model also runs without being recorded, where the
    same call does nothing.

    Attributes:
        losses: The events and values that are missing from the recording.
    """

    def __init__(self, run: RecordedRun) -> None:
        super().__init__(run.env, None, None)
        self.span_ended = run.span_ended
        self._run = run
        self._recording_bus = run.sim.telemetry
        self._emitters: dict[Any, _Process] = {}
        self.losses = run.sim.recorder.losses = Losses()

    @property
    def running(self) -> Emitter:
        """The active process, or the main program in a callback."""
        process = self._run.env._active_proc
        if process not in self._run.living:
            return self.main
        return self._emitters.get(process) or self._add(process)

    def process_started(self, process: Any) -> None:
        """Let a new process inherit the open span and the last event of its starter."""
        if starter := self._emitters.get(self._run.env._active_proc):
            emitter = self._add(process)
            emitter.context, emitter.cause = starter.context, starter.cause

    def process_ended(self, process: Any) -> None:
        """Forget a process."""
        self._emitters.pop(process, None)

    def new_id(self) -> str:
        """Return a new id, derived from the recording's seed."""
        return self._recording_bus.new_id()

    def emit_as(
        self,
        emitter: Emitter,
        name: Event | EventName,
        measurements: Mapping[str, float],
        metadata: Mapping[str, Any],
        cause: int | None = None,
    ) -> int:
        """Record an event at the model's current time."""
        if self.sealed or not self._recording_bus.enabled:
            return DISABLED
        self._run.catch_up()
        bus = self._recording_bus
        try:
            own = name if isinstance(name, Event) else valid_own_name(name)
            emitter, event = bus._prepared(emitter, own, measurements, metadata, cause)
            sequence = bus._stamp(emitter, event, cause)
        except Exception as error:  # noqa: BLE001  (a field's own methods may raise anything)
            self.losses.drop(name, error)
            sequence = DISABLED
        else:
            self._run.sim.recorder.check_last(event.event_name)
        self._run.warn_of_losses()
        return sequence

    def _add(self, process: Any) -> _Process:
        emitter = self._emitters[process] = _Process(self._run.living[process][0])
        return emitter


class _Process(Main):
    """The emitter for one SimPy process."""

    def __init__(self, name: str) -> None:
        super().__init__()
        self.name = name
