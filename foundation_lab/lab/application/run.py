"""Records one application for the duration of a ``with`` block."""

from __future__ import annotations

import warnings
from datetime import datetime
from typing import TYPE_CHECKING

from msgspec.structs import replace

from foundation_lab.errors import DoubtfulRuntimeWarning, warn, warn_without_failing
from foundation_lab.lab.application.bus import ApplicationBus, simulation_that_keeps_time
from foundation_lab.lab.application.recorder import ApplicationRecorder
from foundation_lab.lab.application.sampling import ApplicationObservation
from foundation_lab.recording.manifest.schema import Facts
from foundation_lab.recording.missing_data.lost_data import cautions_on
from foundation_lab.simulation.simpy_recording.run import NotRecorded
from foundation_lab.telemetry.application.listeners import REAL_TIME_BUSES
from foundation_lab.telemetry.event import REVISION
from foundation_lab.telemetry.events.simpy import is_simpy_model

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.recording.recording import Recording
    from foundation_lab.simulation.engine import Simulation


class ApplicationRun:
    """Records the events that the application emits, from construction until `finish`.

    Timestamps come from the real clock, unless virtual time was already active at the start.

    Args:
        name: The name of the recording.
        warm_up: The number of seconds at the start to exclude from metrics.
        row_limit: The number of events to keep in memory.
        keep_fields: The fields whose values may appear on pages.
        has_models: Returns whether the block has recorded a model.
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
        timekeeper = self.timekeeper = simulation_that_keeps_time()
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
        self.telemetry = ApplicationBus(self.recorder, timekeeper, has_models)
        self.observation = ApplicationObservation(self)
        REAL_TIME_BUSES.append(self.telemetry)

    @property
    def has_events(self) -> bool:
        """Whether the application has emitted anything."""
        return bool(self.telemetry.sequence or self.telemetry.rejected)

    @property
    def recording(self) -> Recording:
        """A snapshot of the events so far."""
        from foundation_lab.recording.recording import Recording  # noqa: PLC0415  (polars is heavy)

        with self.telemetry:
            until = self.telemetry.now if self._until is None else self._until
            self.recorder.flush()  # so that the cautions count every lost value
            facts = self._facts._with_cautions(*cautions_on(self.recorder.losses))
            return Recording.of(self.recorder, replace(facts, until=until))

    def adopted(self, recording: Recording, sim: Simulation) -> Recording:
        """Attribute a simulation's recording to the application, if it only supplied time."""
        from foundation_lab.recording.recording import Recording  # noqa: PLC0415  (polars is heavy)

        is_a_model = sim.components or is_simpy_model(recording.counts)
        if is_a_model or sim not in self.telemetry.virtual_times:
            return recording
        facts = replace(
            recording.facts, keep_fields=self._facts.keep_fields, is_of_application=True
        )
        return Recording(recording._parts, facts, keep_alive=recording)

    def finish(self) -> None:
        """Stop recording, and take the last samples."""
        REAL_TIME_BUSES.remove(self.telemetry)
        self.observation.stop_sampler()
        with self.telemetry:
            self._until = self.telemetry.now
            try:
                self.observation.conclude(self._until)
            finally:
                self.telemetry.seal()

    def warn_of_problems(self, *, may_fail: bool) -> None:
        """Warn about the total of dropped events, idle metrics and failed handlers."""
        losses = self.recorder.losses
        if may_fail and (cautions := cautions_on(losses)):
            # The losses have been shown already, but only now may an `error` filter raise.
            with warnings.catch_warnings(record=True):
                warn("\n".join([*(each.text for each in cautions), *losses.reasons]), NotRecorded)
        if losses.dropped > len(losses.reasons):  # each reason has already warned once
            reasons = "\n".join(losses.reasons)
            warn_without_failing(
                f"Invalid events were not recorded ({losses.dropped}):\n{reasons}", NotRecorded
            )
        self.observation.warn_of_missed_events()
        warn_of_handler = warn if may_fail else warn_without_failing
        for handler in self.observation.failed_handlers():
            warn_of_handler(
                f"handler {handler.id!r} failed: {handler.last_error}", DoubtfulRuntimeWarning
            )
