"""The result of `lab.record`."""

from __future__ import annotations

from contextlib import contextmanager, nullcontext
from typing import TYPE_CHECKING, Any

from foundation_lab.lab.application.run import ApplicationRun
from foundation_lab.quantities import PositiveSeconds, converts_arguments
from foundation_lab.simulation.simpy_models.block import Recordings, recorded_in

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from foundation_lab.simulation.simpy_models.run import Run
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.metrics.metric import Metric
    from foundation_lab.telemetry.metrics.service import TelemetryService


class Runs(Recordings):
    """The recordings from a `record` block: one per model, or else one for the application.

    Inside the block, they are snapshots of the events so far. If there is only one, the sequence
    can stand in for it, as in ``lab.percentiles(runs)`` or ``runs.summary()``.
    """

    def __init__(
        self,
        name: str,
        seed: int,
        warm_up: float | None,
        row_limit: int | None,
        keep_fields: tuple[str, ...],
    ) -> None:
        super().__init__(name, seed, warm_up, row_limit)
        self._application: ApplicationRun | None = ApplicationRun(
            name, warm_up, row_limit, keep_fields=keep_fields, has_models=lambda: bool(self._runs)
        )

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
        takes the samples and calls the batch and tick handlers.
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

    if not TYPE_CHECKING:  # a type checker would then accept any attribute

        def __getattr__(self, name: str) -> object:
            if name.startswith("_") or hasattr(type(self), name):
                return object.__getattribute__(self, name)
            if len(self) != 1:
                raise AttributeError(f"Cannot access {name!r}. {self._ambiguity()}")
            return getattr(self[0], name)

    def _only_recording(self) -> Any:
        """Return the recording that the block stands for; see `recording.inputs`."""
        if len(self) != 1:
            raise TypeError(self._ambiguity())
        return self[0]

    def _ambiguity(self) -> str:
        if not self:
            return "The lab.record block recorded nothing. Run a model or emit events inside it."
        return (
            f"The lab.record block has {len(self)} recordings. Select one, such as runs[0], or "
            "analyse them side by side with lab.percentiles(dict(enumerate(runs)))."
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
        finally:
            self._application = None
        if not has_models:
            application.warn_of_losses()

    @contextmanager
    def _saving(self, out: Path, application: ApplicationRun) -> Iterator[None]:
        try:
            from foundation_lab.lab.application.autosave import Autosave  # noqa: PLC0415  (polars is heavy)

            autosave = Autosave(out, application)
        except BaseException:
            application.finish()
            raise
        self._runs = _ObservedRuns(autosave.add_model)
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


class _ObservedRuns(list["Run"]):
    """Reports each new model of a block, including those that a nested block has found."""

    def __init__(self, on_append: Callable[[Run], None]) -> None:
        self._on_append = on_append

    def append(self, run: Run) -> None:
        super().append(run)
        self._on_append(run)
