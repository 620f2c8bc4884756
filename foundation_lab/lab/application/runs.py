"""The result of `lab.record`."""

from __future__ import annotations

from contextlib import contextmanager, nullcontext
from typing import TYPE_CHECKING, Any

from foundation_lab.errors import warn_without_failing
from foundation_lab.lab.application.run import ApplicationRun
from foundation_lab.recording.manifest.schema import Facts
from foundation_lab.recording.recorder import Recorder
from foundation_lab.simulation.simpy_recording.block import Recordings, recorded_in
from foundation_lab.simulation.simpy_recording.run import NotRecorded
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from foundation_lab.lab.application.autosave import Autosave
    from foundation_lab.recording.metrics.service import TelemetryService
    from foundation_lab.recording.recording import Recording
    from foundation_lab.simulation.simpy_recording.run import RecordedRun
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.metrics.metric import Metric
    from foundation_lab.units.model_time import TimeUnit


class Runs(Recordings):
    """The recordings from a `record` block: one per model, or else one for the application.

    Inside the block, they are snapshots of the events so far. If there is only one, and no separate
    `application`, the sequence can stand in for it, as in ``lab.percentiles(runs)``.
    """

    def __init__(
        self,
        name: str,
        seed: int,
        warm_up: float | None,
        row_limit: int | None,
        keep_fields: tuple[str, ...],
        *,
        time_unit: TimeUnit | None = None,
    ) -> None:
        super().__init__(name, seed, warm_up, row_limit, time_unit)
        self._application: ApplicationRun | None = ApplicationRun(
            name, warm_up, row_limit, keep_fields=keep_fields, has_models=lambda: bool(self._runs)
        )
        self._final_application: Recording | None = None
        self._autosave: Autosave | None = None
        self._began_as_application = False

    @property
    def application(self) -> Recording:
        """The recording of the events emitted outside any model; empty if there were none.

        In a block without models, this is ``runs[0]``.

        Examples:
            >>> from foundation_lab import lab, telemetry
            >>> with lab.record() as runs, telemetry.span("GET /forecast"):
            ...     _ = lab.run("breaker_flapping", until=1)
            >>> runs.application.counts
            {'GET /forecast.start': 1, 'GET /forecast.stop': 1}
        """
        from foundation_lab.recording.recording import Recording  # noqa: PLC0415  (polars is heavy)

        if (separate := self._separate_application()) is not None:
            return separate
        for recording in self:
            if recording.facts.is_of_application:
                return recording
        return Recording.of(Recorder(), Facts(name="application", is_of_application=True))

    @property
    def telemetry(self) -> Telemetry:
        """The application's event bus. You can attach handlers to it inside the block."""
        return self._open_application.telemetry

    @converts_arguments
    def observe(
        self,
        *metrics: Metric,
        every: PositiveSeconds | None = None,
        keep_for: PositiveSeconds | None = None,
        keep_samples: int | None = None,
    ) -> TelemetryService:
        """Sample metrics from the application's events until the block ends.

        The arguments and return value are the same as for `Simulation.observe`. A background thread
        takes the samples and calls the tick handlers.
        """
        application = self._open_application
        with application.telemetry:
            return application.observation.observe(metrics, every, keep_for, keep_samples)

    def __len__(self) -> int:
        return super().__len__() or int(self._has_events)

    def __getitem__(self, index: Any) -> Any:
        if self._has_events and not super().__len__():
            return [self._open_application.recording][index]
        found = super().__getitem__(index)
        if isinstance(index, slice) or self._application is None:
            return found
        return self._application.adopted(found, self._runs[index].sim)

    def __repr__(self) -> str:
        separate = self._separate_application()
        return super().__repr__() + ("" if separate is None else f"\napplication: {separate!r}")

    if not TYPE_CHECKING:  # a type checker would then accept any attribute

        def __getattr__(self, name: str) -> object:
            if name.startswith("_") or hasattr(type(self), name):
                return object.__getattribute__(self, name)
            if ambiguity := self._ambiguity():
                raise AttributeError(f"Cannot access {name!r}. {ambiguity}")
            return getattr(self[0], name)

    def _only_recording(self) -> Any:
        """Return the recording that the block stands for; see `inputs.opening`."""
        if ambiguity := self._ambiguity():
            raise TypeError(ambiguity)
        return self[0]

    def _ambiguity(self) -> str | None:
        """Return why the block cannot stand in for one recording, if it cannot."""
        if not self:
            return "The lab.record block recorded nothing. Run a model or emit events inside it."
        if self._separate_application() is not None:
            return (
                "The lab.record block has both a model and application events. Select runs[0] for "
                "the first model, or runs.application."
            )
        if len(self) == 1:
            return None
        return (
            f"The lab.record block has {len(self)} recordings. Select one, such as runs[0], or "
            "analyse them side by side with lab.percentiles(dict(enumerate(runs)))."
        )

    def _separate_application(self) -> Recording | None:
        """Return the application's recording, if it has events and is not one of the items."""
        application = self._application
        if application is None:
            return self._final_application
        if not (self._runs and application.has_events):
            return None
        # The simulation that supplies virtual time has the same events, and may have no others.
        clocks = (
            place for place, run in enumerate(self._runs) if run.sim is application.timekeeper
        )
        is_an_item = any(self[place].facts.is_of_application for place in clocks)
        return None if is_an_item else application.recording

    def _add(self, run: RecordedRun) -> None:
        if not self._runs:
            self._began_as_application = self._has_events
        super()._add(run)
        if self._autosave is not None:
            self._autosave.add_model(run)

    def _warn_of_stray_event(self) -> None:
        if self._is_of_a_model:  # a model function returns only the model's recording
            super()._warn_of_stray_event()
        elif not self._began_as_application:
            warn_without_failing(
                f"{self._stray_event!r} is in runs.application rather than runs[0], because no "
                "SimPy model was running. If it belongs to the model, emit it from a process.",
                NotRecorded,
            )

    @contextmanager
    def _recording(self, out: Path | None) -> Iterator[None]:
        application = self._open_application
        try:
            saving = nullcontext() if out is None else self._saving(out, application)
            with saving, recorded_in(self):  # takes the final recordings on exit
                try:
                    yield
                finally:
                    application.finish()
                    has_models = bool(self._runs)
                    self._final_application = self._separate_application()
        finally:
            self._application = self._autosave = None
        if application.has_events or not has_models:
            application.warn_of_problems(may_fail=not has_models)

    @contextmanager
    def _saving(self, out: Path, application: ApplicationRun) -> Iterator[None]:
        try:
            from foundation_lab.lab.application.autosave import Autosave  # noqa: PLC0415  (polars is heavy)

            autosave = Autosave(out, application)
        except BaseException:
            application.finish()
            raise
        self._autosave = autosave
        with autosave:
            try:
                yield
            finally:
                autosave.finish(self._final)

    @property
    def _has_events(self) -> bool:
        return self._application is not None and self._application.has_events

    @property
    def _open_application(self) -> ApplicationRun:
        if self._application is None:
            raise RuntimeError(
                "The recording has ended. Attach handlers and metrics inside the lab.record() "
                "block."
            )
        return self._application
