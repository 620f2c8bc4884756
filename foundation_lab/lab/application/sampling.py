"""Samples the metrics of an application while it runs."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.application_telemetry import RunObservers
from foundation_lab.telemetry.application.real_time_bus import RealTimeBus
from foundation_lab.units.instants import window_number

if TYPE_CHECKING:
    from foundation_lab.recording.metrics.live import LiveSamples
    from foundation_lab.recording.metrics.service import HandlerHealth, TelemetryService


class ApplicationObservation(RunObservers):
    """Samples the telemetry service's metrics in a background thread."""

    may_raise = False

    def __init__(self, run: Any) -> None:
        super().__init__(run)
        self._bus: RealTimeBus = run.telemetry
        self._stopping = threading.Event()
        self._sampler: threading.Thread | None = None
        self._next_tick = 0

    def stop_sampler(self) -> None:
        """Stop the sampling thread and wait for it to exit."""
        self._stopping.set()
        if self._sampler is not None:
            self._sampler.join()

    def conclude(self, end: float) -> None:
        """Take any samples that are due at the end."""
        if self._service is not None:
            self._catch_up(self._service, end)

    def failed_handlers(self) -> list[HandlerHealth]:
        """Return the attached handlers that raised. Detached ones have already warned."""
        handlers = [] if self._service is None else self._service.handlers()
        return [handler for handler in handlers if handler.last_error and handler.attached]

    def _serve(self, samples: LiveSamples) -> TelemetryService:
        from foundation_lab.recording.metrics.service import TelemetryService  # noqa: PLC0415

        service = TelemetryService(self._sim, samples, lock=self._bus)
        self._next_tick = window_number(self._bus.now, service.every) + 1
        self._sampler = threading.Thread(
            target=self._sample, args=(service,), name="foundation_lab sampler", daemon=True
        )
        self._sampler.start()
        return service

    def _sample(self, service: TelemetryService) -> None:
        while not self._stopping.wait(self._next_tick * service.every - self._bus.now):
            self._catch_up(service, self._bus.now)

    def _catch_up(self, service: TelemetryService, now: float) -> None:
        """Take all samples that are due. Handlers that are too slow miss some ticks."""
        tick = window_number(now, service.every)
        if tick >= self._next_tick:
            self._next_tick = tick + 1
            service.tick(tick)
