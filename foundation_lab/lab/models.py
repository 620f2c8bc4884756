"""Record SimPy models that were not written for foundation_lab, and real applications."""

from __future__ import annotations

import math
from contextlib import contextmanager, nullcontext
from numbers import Real
from typing import TYPE_CHECKING

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.experiments.running.seeding import seeded
from foundation_lab.lab.application.runs import Runs
from foundation_lab.simulation.simpy_models.script import run_script
from foundation_lab.simulation.streams import model_seed

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from foundation_lab.recording.recording import Recording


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
    names = keep_fields.split(",") if isinstance(keep_fields, str) else keep_fields
    shown = tuple(map(str.strip, names))
    with nullcontext() if seed is None else seeded(seed):
        runs = Runs(name, model_seed(), warm_up, row_limit, shown)
        with runs._recording():
            yield runs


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
