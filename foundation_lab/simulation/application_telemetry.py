"""Observation of runs by application code and the telemetry service, which do not affect them."""

from __future__ import annotations

import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.instant_hooks import InstantEndHook, only_hooks_left
from foundation_lab.telemetry.application.listeners import Listener
from foundation_lab.units.instants import passed, tick_number, window_number

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from foundation_lab.recording.metrics.live import LiveSamples
    from foundation_lab.recording.metrics.service import TelemetryService
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.metrics.metric import Metric


class RunObservers:
    """What observes the runs of a simulation: application events and the telemetry service.

    The service and its ticks exist after the first call of `observe`.

    Attributes:
        is_running: Whether the simulation or one of its event loops is running.
    """

    may_raise = True
    """Whether a value that a metric cannot accept ends the run, or only gives a warning."""

    def __init__(self, sim: Simulation) -> None:
        self.is_running = False
        self._sim = sim
        self._listener = Listener(sim.telemetry)
        self._service: TelemetryService | None = None
        self._samples: LiveSamples | None = None
        self._ticks: Ticks | None = None

    def observe(
        self,
        metrics: Iterable[Metric],
        every: float | None,
        keep_for: float | None,
        keep_samples: int | None,
    ) -> TelemetryService:
        """Collect metrics, and return the telemetry service; see `Simulation.observe`."""
        service = self._service
        if service is None:
            service = self._start(15.0 if every is None else every, keep_for, keep_samples)
        elif every not in {None, service.every} or (keep_for, keep_samples) != (None, None):
            raise ValueError(
                f"Simulation {self._sim.name!r} is already sampled every {service.every:g} s. "
                "Pass every=, keep_for= and keep_samples= only in the first call to observe()."
            )
        service.observe(*metrics)
        return service

    @contextmanager
    def running(self) -> Iterator[None]:
        """Observe a run in the block, whether it is one of the simulation or of an event loop."""
        if self._ticks is not None:
            self._ticks.resume()
        was_running, self.is_running = self.is_running, True
        try:
            ending = self._sim.end_of_run_checks
            with ending.foreign_use.watching(), self._listener, ending.running():
                yield
        finally:
            self.is_running = was_running
        self.warn_of_missed_events()

    def warn_of_missed_events(self) -> None:
        """Warn about metrics, rules and handlers with a wrong event name or an unusable field."""
        doubts = self._sim.telemetry._doubts
        if doubts.selections or doubts.readers:
            recorder = self._sim.recorder
            doubts.warn(recorder, *recorder.emitted_fields(), in_model=self.may_raise)
        if self._samples is not None:
            self._samples.warn_of_problems()

    def skip_to(self, time: float) -> None:
        """Move the clock of a simulation that has nothing scheduled, and take the due samples."""
        if self._ticks is not None:
            self._ticks.call_until(time)
        lowlevel.set_clock(self._sim, time)

    def _start(
        self, every: float, keep_for: float | None, keep_samples: int | None
    ) -> TelemetryService:
        from foundation_lab.recording.metrics.live import LiveSamples  # noqa: PLC0415  (numpy is heavy)

        sim = self._sim
        limits = [] if keep_samples is None else [keep_samples]
        if keep_for is not None:
            limits.append(1 + window_number(keep_for, every))
        samples = self._samples = LiveSamples(
            sim.recorder,
            (lambda: sim.recording) if sim.keep == "events" else None,
            every,
            min(limits, default=None),
            may_raise=self.may_raise,
        )
        self._service = self._serve(samples)
        return self._service

    def _serve(self, samples: LiveSamples) -> TelemetryService:
        """Return a new service, and start its ticks."""
        from foundation_lab.recording.metrics.service import TelemetryService  # noqa: PLC0415

        service = TelemetryService(self._sim, samples, lock=self._sim.telemetry._guard)
        self._ticks = Ticks(self._sim, samples.every, service.tick)
        return service


class Ticks(InstantEndHook):
    """Calls a function with k at the end of each instant ``k * every``, while events remain."""

    def __init__(self, sim: Simulation, every: float, call: Callable[[int], object]) -> None:
        super().__init__(sim, sys.maxsize - 2)
        self._every = every
        self._call = call
        self._next = tick_number(sim.now, every)
        self.resume()

    def resume(self) -> None:
        """Continue after a run at whose end nothing was scheduled."""
        if self._entry is None:
            if passed(self._next * self._every, self._sim.now):
                self._next = tick_number(self._sim.now, self._every)
            self.arm(max(self._next * self._every, self._sim.now))

    def call_until(self, time: float) -> None:
        """Make the calls that are due before a time, outside of a run."""
        self.cancel()
        while passed(self._next * self._every, time):
            tick, self._next = self._next, self._next + 1
            lowlevel.set_clock(self._sim, max(self._sim.now, tick * self._every))
            self._call(tick)

    def _run(self, before: float) -> None:
        if only_hooks_left(self._sim):
            lowlevel.set_clock(self._sim, before)  # the run has ended before this tick
            return
        tick = self._next
        self._next += 1
        self.arm(self._next * self._every)
        self._call(tick)
