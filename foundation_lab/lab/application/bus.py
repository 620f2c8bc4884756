"""Decides which events belong to the application, and which clock timestamps them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.errors import warn_without_failing
from foundation_lab.simulation.simpy_recording.block import is_in_a_plain_model
from foundation_lab.simulation.simpy_recording.model_bus import is_cleaning_up
from foundation_lab.simulation.simpy_recording.run import NotRecorded
from foundation_lab.telemetry.application.listeners import EMITTING, REAL_TIME_BUSES, receiver
from foundation_lab.telemetry.application.ownership import Scope, scopes
from foundation_lab.telemetry.application.real_time_bus import RealTimeBus
from foundation_lab.virtual_runtime.patching.originals import CLOCKS

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.recorder import Recorder
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.context import Emitter
    from foundation_lab.telemetry.event import Event
    from foundation_lab.telemetry.record import AdHoc


class ApplicationBus(RealTimeBus):
    """An event bus that records the application's events and ignores those of simulated models.

    Args:
        recorder: The recorder for the events.
        timekeeper: The simulation in whose virtual time the application runs, if any.
        has_models: Returns whether the block has recorded a model.

    Attributes:
        virtual_times: The simulations to which the application has emitted under `virtual_time`.
    """

    def __init__(
        self, recorder: Recorder, timekeeper: Simulation | None, has_models: Callable[[], bool]
    ) -> None:
        self.virtual_times: set[Simulation] = set()
        self._has_models = has_models
        self._timekeeper = timekeeper
        read: Callable[[], float] = _real_time if timekeeper is None else lambda: timekeeper.now
        start = read()
        super().__init__(lambda: read() - start, recorder, recorder.losses)
        self._outer_scopes = scopes("application")
        self._scope = Scope("application").__enter__()

    def seal(self) -> None:
        """Close the recording, and release its threads."""
        self._scope.__exit__()
        super().seal()

    def accepts(self, simulation: Telemetry | None) -> bool:
        """Return whether the event is this application's, and on its clock."""
        if len(REAL_TIME_BUSES) > 1 and self._is_for_another_block():
            return False
        if simulation is not None and _is_in_a_block(simulation._clock):
            self.virtual_times.add(simulation._clock)
        if self._is_from_a_plain_model():
            return False
        if self._timekeeper is not None:
            return simulation is self._timekeeper.telemetry
        # A blocked run also takes the events of unrelated threads, in case it is waiting for them.
        if simulation is None or simulation is not receiver():
            return True
        with EMITTING:  # a check holds this lock while it runs an unused simulation
            return not _is_in_virtual_time(simulation)

    def __exit__(self, *_: object) -> None:
        is_outermost = self._depth == 1
        super().__exit__()
        for message in self._losses.new_warnings() if is_outermost else ():
            warn_without_failing(message, NotRecorded)

    def _write(
        self, emitter: Emitter, event: Event | AdHoc, cause: int | None
    ) -> tuple[int, float, int]:
        stamp = super()._write(emitter, event, cause)
        self._sink.check_last(event.event_name)
        return stamp

    def _is_from_a_plain_model(self) -> bool:
        # The processes of earlier models may emit when they are collected. That alone must not
        # give a block of models an application.
        return self._has_models() and (
            is_in_a_plain_model() or (not self.sequence and is_cleaning_up())
        )

    def _is_for_another_block(self) -> bool:
        """Return whether the caller works for a block that is neither in this one nor around it."""
        current = scopes("application")
        return (
            bool(current) and self._scope not in current and current[-1] not in self._outer_scopes
        )


def _real_time() -> float:
    return CLOCKS["perf_counter"]()  # type: ignore[no-any-return]


def simulation_that_keeps_time() -> Simulation | None:
    """Return the simulation in whose virtual time the caller runs, if any."""
    bus = receiver()
    return bus._clock if bus is not None and _is_in_virtual_time(bus) else None


def _is_in_virtual_time(bus: Telemetry) -> bool:
    """Return whether the calling code runs on the clock of the bus's simulation."""
    sim: Simulation = bus._clock
    return sim.run_observers.is_running or _is_in_a_block(sim)


def _is_in_a_block(sim: Simulation) -> bool:
    clock = sim.coroutine_runner.clock
    return clock is not None and clock.is_in_a_block
