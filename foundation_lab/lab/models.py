"""Record SimPy models that were not written for foundation_lab, and real applications."""

from __future__ import annotations

import math
from contextlib import contextmanager, nullcontext
from numbers import Real
from typing import TYPE_CHECKING, Any

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.experiments.running.seeding import seeded
from foundation_lab.lab.application import ApplicationRun
from foundation_lab.quantities import PositiveSeconds, converts_arguments
from foundation_lab.simulation.simpy_models.block import Recordings, recorded_in
from foundation_lab.simulation.simpy_models.script import run_script
from foundation_lab.simulation.streams import model_seed

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from foundation_lab.recording.recording import Recording
    from foundation_lab.telemetry.bus import Telemetry
    from foundation_lab.telemetry.metrics.metric import Metric
    from foundation_lab.telemetry.metrics.service import TelemetryService


@explains_keywords
@contextmanager
def record(
    seed: int | None = None,
    *,
    warm_up: float | None = None,
    name: str = "model",
    row_limit: int | None = None,
    keep_fields: str | Sequence[str] = (),
) -> Iterator[Runs]:
    """Record the SimPy models of a ``with`` block, or else the events of a real application.

    If no model is created or run in the block, there is one recording: the events and spans that
    any thread or task of this process passes to `telemetry.emit` and `telemetry.span`. Their times
    are the seconds since the block began. An invalid event does not raise an exception in the
    application; a warning at the end of the block names it.

    A model needs no change, and behaves as it does without the block. It may run on a
    `simpy.Environment` or on a `Simulation`, and use any resource, store or container of SimPy or
    of this package, and their subclasses. `analytics.resource_usage` gives their figures.

    A resource is named after its attribute `name`, or else after the variable that holds it, such
    as ``nurse``, ``triage.staff`` or ``lanes[2].till``. A process is named after its generator
    function; a second function of the same name also after its class, such as ``Truck.run``.
    Times are the model's own numbers, whatever its unit. A store is read as a ``pool``, a ``queue``
    or a ``stock``, by how the model uses it, unless its attribute `role` is one of these words.

    A capacity that the model assigns is recorded at once, and so are its edits of ``store.items``,
    also of a list that it has assigned there. Edits with `heapq`, and changes of a property
    `capacity`, are noticed at the next use of the resource. If the model replaces a queue during
    the run, the figures of that resource are null, and a warning says so. The block also records
    the models of other threads, but not those of other processes.

    Args:
        seed: Seeds `random`, `numpy.random`, and generators of both that are created without a
            seed, until the block ends. A seed that the model sets itself has precedence. By
            default nothing is seeded; `sweep` does that for each of its runs.
        warm_up: The time of the model from which figures count, in reports and sweeps, too.
        name: The name of the recordings of plain environments, or of the application.
        row_limit: The number of their events to keep in memory; older ones are moved to temporary
            files. By default, all events stay in memory.
        keep_fields: Fields of the application's events whose values reports may show, in addition
            to known labels such as a route or a version. In a name, ``*`` matches any text.

    Yields:
        The recordings, one for each environment, in the order of their first use. If the model
        raises an exception, they hold the events up to it. For an application, the result also has
        `telemetry`, to attach handlers, and `observe`, to sample metrics.

    Raises:
        ValueError: `warm_up` is not a finite number, or `row_limit` is below 1.

    Examples:
        >>> import simpy
        >>> from foundation_lab import analytics, lab
        >>> def customer(env, till):
        ...     with till.request() as turn:
        ...         yield turn
        ...         yield env.timeout(3)
        >>> with lab.record() as runs:
        ...     env = simpy.Environment()
        ...     till = simpy.Resource(env)
        ...     customers = [env.process(customer(env, till)) for _ in range(2)]
        ...     env.run(until=10)
        >>> analytics.resource_usage(runs[0]).select("resource", "utilisation", "mean_wait").row(0)
        ('till', 0.6, 1.5)
    """
    warm_up = _checked(warm_up)
    shown = (keep_fields,) if isinstance(keep_fields, str) else tuple(keep_fields)
    with nullcontext() if seed is None else seeded(seed):
        runs = Runs(name, model_seed(), warm_up, row_limit, shown)
        application = runs._open_application
        try:
            with recorded_in(runs):
                try:
                    yield runs
                finally:
                    application.finish()
                    is_of_application = not runs._runs
        finally:
            runs._application = None
        if is_of_application:
            application.warn_of_losses()


class Runs(Recordings):
    """The recordings of a `record` block: one for each model, or else that of the application.

    Within the block, these are snapshots of the events so far.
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
        """The event bus of the application, to which you can attach handlers within the block."""
        return self._open_application.telemetry

    @converts_arguments
    def observe(
        self,
        *metrics: Metric,
        every: PositiveSeconds | None = None,
        keep_for: PositiveSeconds | None = None,
        keep_samples: int | None = None,
    ) -> TelemetryService:
        """Sample metrics of the application's events until the block ends.

        The arguments and the result are those of `Simulation.observe`. A background thread takes
        the samples, and calls the handlers of batches and ticks.
        """
        application = self._open_application
        with application.telemetry:
            return application.observation.observe(metrics, every, keep_for, keep_samples)

    def __len__(self) -> int:
        return super().__len__() or int(self._has_events)

    def __getitem__(self, index: Any) -> Any:
        if self._has_events and not super().__len__():
            return [self._open_application.recording][index]
        return super().__getitem__(index)

    @property
    def _has_events(self) -> bool:
        return self._application is not None and self._application.has_events

    @property
    def _open_application(self) -> ApplicationRun:
        if self._application is None:
            raise RuntimeError("the recording has ended; attach handlers and metrics in the block")
        return self._application


def script_recording(
    path: str | Path, seed: int | None, arguments: Sequence[object], warm_up: float | None
) -> Recording:
    """Run a script with seeded generators, and return its recording; see `lab.run`."""
    if isinstance(arguments, str):
        raise TypeError(f"arguments={arguments!r}; give a list, such as {arguments.split()!r}")
    seed = model_seed() if seed is None else seed
    with seeded(seed):
        return run_script(path, seed, [str(each) for each in arguments], _checked(warm_up))


def _checked(warm_up: object) -> float | None:
    if warm_up is None:
        return None
    if isinstance(warm_up, bool) or not isinstance(warm_up, Real) or not math.isfinite(warm_up):
        raise ValueError(f"warm_up={warm_up!r}; give a number in the model's own unit of time")
    return float(warm_up)
