"""Records the events of a real application, for `lab.record`."""

from __future__ import annotations

import threading
from datetime import datetime
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from foundation_lab.errors import warn
from foundation_lab.instants import window_number
from foundation_lab.recording.schema import Facts
from foundation_lab.recording.storage.application_recorder import ApplicationRecorder
from foundation_lab.simulation.observation import Observation
from foundation_lab.simulation.patching.originals import CLOCKS
from foundation_lab.simulation.simpy_models.run import NotRecorded
from foundation_lab.telemetry.application.listeners import REAL_TIME_BUSES, receiver
from foundation_lab.telemetry.application.real_time_bus import RealTimeBus
from foundation_lab.telemetry.event import REVISION

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.metrics.live import LiveSamples
    from foundation_lab.recording.recorder import Recorder
    from foundation_lab.recording.recording import Recording
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.metrics.service import TelemetryService


class ApplicationRun:
    """Records what the application emits, from now until `finish`.

    Times are those of the application's clock: the real one, unless virtual time has begun before.

    Args:
        name: The name of the recording.
        warm_up: The seconds from which figures count.
        row_limit: The number of events to keep in memory.
        keep_fields: The fields whose values pages may show.
        has_models: Returns whether SimPy models are recorded instead.
    """

    keep = "events"

    def __init__(
        self,
        name: str,
        warm_up: float | None,
        row_limit: int | None,
        *,
        keep_fields: tuple[str, ...],
        has_models: Callable[[], bool],
    ) -> None:
        timekeeper = _simulation_that_keeps_time()
        self.name = name
        self.recorder = ApplicationRecorder(row_limit, in_background=timekeeper is None)
        start = datetime.now().astimezone()  # noqa: TID251  (the application's wall clock)
        self._facts = Facts(
            name=name,
            start=start.isoformat(),
            exact_parents=True,
            revision=REVISION,
            warm_up=warm_up,
            keep_fields=keep_fields,
            is_of_application=True,
        )
        self._until: float | None = None
        self.telemetry = _Bus(self.recorder, timekeeper, has_models)
        self.observation = _Observation(self)
        REAL_TIME_BUSES.append(self.telemetry)

    @property
    def has_events(self) -> bool:
        """Whether the application has emitted anything."""
        return bool(self.telemetry.sequence or self.telemetry.rejected)

    @property
    def recording(self) -> Recording:
        """The events so far, as a snapshot."""
        from foundation_lab.recording.recording import Recording  # noqa: PLC0415  (polars is heavy)

        with self.telemetry:
            until = self.telemetry.now if self._until is None else self._until
            return Recording.of(self.recorder, replace(self._facts, until=until))

    def finish(self) -> None:
        """Stop recording, and pass the last events to the handlers of batches."""
        REAL_TIME_BUSES.remove(self.telemetry)
        try:
            self.observation.stop()
        finally:
            with self.telemetry:
                self._until = self.telemetry.now
                self.telemetry.seal()

    def warn_of_losses(self) -> None:
        """Warn if events or values are missing from the recording."""
        if self.telemetry.rejected:
            reasons = "\n".join(self.telemetry.problems)
            warn(
                f"invalid events were not recorded ({self.telemetry.rejected}):\n{reasons}",
                NotRecorded,
            )
        for problem in self.recorder.problems.values():
            warn(problem, NotRecorded)


class _Bus(RealTimeBus):
    """Leaves the events of models to their simulations."""

    def __init__(
        self, recorder: Recorder, timekeeper: Simulation | None, has_models: Callable[[], bool]
    ) -> None:
        self._has_models = has_models
        self._timekeeper = timekeeper
        read: Callable[[], float] = _real_time if timekeeper is None else lambda: timekeeper.now
        start = read()
        super().__init__(lambda: read() - start, recorder)

    def accepts(self, simulation: Telemetry | None) -> bool:
        if self._timekeeper is not None:
            return simulation is self._timekeeper.telemetry
        if self._has_models():
            return False
        return (
            simulation is None or bool(simulation.catch_up) or not _is_in_virtual_time(simulation)
        )


def _real_time() -> float:
    return CLOCKS["perf_counter"]()  # type: ignore[no-any-return]


def _simulation_that_keeps_time() -> Simulation | None:
    bus = receiver()
    return bus._clock if bus is not None and _is_in_virtual_time(bus) else None


def _is_in_virtual_time(bus: Telemetry) -> bool:
    """Return whether the code that runs now is on the clock of a bus's simulation."""
    sim: Simulation = bus._clock
    clock = sim._coroutines.clock
    return sim._observation.is_running or (clock is not None and clock.is_in_a_block)


class _Observation(Observation):
    """Takes the samples of the telemetry service in a thread of its own."""

    def __init__(self, run: Any) -> None:
        super().__init__(run)
        self._bus: RealTimeBus = run.telemetry
        self._stopping = threading.Event()
        self._sampler: threading.Thread | None = None
        self._next_tick = 0

    def stop(self) -> None:
        """End the thread, after the samples that are due."""
        if self._service is None or self._sampler is None:
            return
        self._stopping.set()
        self._sampler.join()
        self._catch_up(self._service)
        self._service.deliver()

    def _serve(self, samples: LiveSamples) -> TelemetryService:
        from foundation_lab.telemetry.metrics.service import TelemetryService  # noqa: PLC0415

        service = TelemetryService(self._sim, samples, lock=self._bus)
        self._next_tick = window_number(self._bus.now, service.every) + 1
        self._sampler = threading.Thread(
            target=self._sample, args=(service,), name="foundation_lab sampler", daemon=True
        )
        self._sampler.start()
        return service

    def _sample(self, service: TelemetryService) -> None:
        while not self._stopping.wait(self._next_tick * service.every - self._bus.now):
            self._catch_up(service)

    def _catch_up(self, service: TelemetryService) -> None:
        """Take all samples that are due; if the handlers are too slow, they miss some ticks."""
        tick = window_number(self._bus.now, service.every)
        if tick >= self._next_tick:
            self._next_tick = tick + 1
            service.tick(tick)
