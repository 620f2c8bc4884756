"""Recording of unmodified SimPy models and of real applications."""

from __future__ import annotations

import math
from contextlib import contextmanager, nullcontext
from typing import TYPE_CHECKING, Final

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import warn_without_failing
from foundation_lab.experiments.harness.executors.seeding import seeded
from foundation_lab.lab.application.runs import Runs
from foundation_lab.output.reservation import expanded
from foundation_lab.simulation.checks.finished_runs import free_finished_runs
from foundation_lab.simulation.randomness.streams import model_seed
from foundation_lab.simulation.simpy_recording.script import run_script
from foundation_lab.units.model_time import (
    HOW_TO_DECLARE_A_UNIT,
    TimeUnit,
    checked_unit,
    has_unit,
    is_scaled,
    on_model_clock,
)
from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from datetime import timedelta
    from pathlib import Path

    from foundation_lab.recording.recording import Recording

ROW_LIMIT_WITH_OUT: Final = 100_000
"""Bounds a server's memory, and the rows that each checkpoint copies while emitters wait."""


@explains_keywords
@contextmanager
def record(
    seed: int | None = None,
    *,
    warm_up: float | str | timedelta | None = None,
    name: str = "model",
    row_limit: int | None = None,
    keep_fields: str | Sequence[str] = (),
    out: str | Path | None = None,
    time_unit: TimeUnit | None = None,
) -> Iterator[Runs]:
    """Record the SimPy models and the application telemetry inside a ``with`` block.

    A SimPy model needs no changes and behaves exactly as it does outside the block. It can run on a
    `simpy.Environment` or a `Simulation`, and use any resource, store or container from SimPy or
    this package, including subclasses. Models in other threads are recorded too, but not those in
    other processes. The model's own `telemetry.span` and `telemetry.emit` calls are recorded in
    model time, and can declare its entities.

    All other `telemetry.emit` and `telemetry.span` calls, from any thread or task in this process,
    go to ``runs.application``, timed in seconds from the start of the block. If there is no model,
    that is also the only item. An invalid event never raises in the application. It warns at once,
    and the recording's summary counts it in a caution.

    Args:
        seed: Seed for `random`, `numpy.random` and any of their generators created without a seed
            inside the block. A seed that the model sets takes precedence. By default nothing is
            seeded, although `sweep` seeds each of its runs.
        warm_up: The time on the model's clock at which the warm-up ends. Statistics start there,
            including those in reports and sweeps. With `time_unit`, it can be a string such as
            ``"2h"``.
        name: Name for the recordings of plain SimPy environments, or of the application.
        row_limit: Maximum number of events that these recordings keep in memory. Older events are
            spilled to temporary files. Defaults to 100,000 with `out`, and otherwise to no limit.
            An application spills in the background, so it may briefly hold twice as many.
        keep_fields: Application event fields whose values may appear in reports, in addition to
            well-known labels such as route and version. Names may contain ``*`` wildcards.
        out: A new or empty directory for `lab.load`. The recording is saved there every second, on
            SIGTERM and when the block exits. After a crash or ``kill -9``, the last checkpoint
            loads with the status ``incomplete``. Further models go to the subdirectories
            ``run-2``, ``run-3`` and so on, and an application beside models to ``application``. A
            write error during the block only causes a warning.
        time_unit: What the model's clock counts: ``milliseconds``, ``seconds``, ``minutes``,
            ``hours`` or ``days``. Results then show real units, and their dataframes hold seconds.
            Plain numbers that you pass along with the model or its recording, such as `warm_up`,
            ``start=`` or a limit, remain in the model's unit. By default the unit is unknown, and
            all times are the model's own numbers.

    Yields:
        A sequence with one recording per environment, in order of first use. If the model raises an
        exception, they contain the events up to that point. For an application, the sequence also
        has `telemetry` for attaching handlers and `observe` for sampling metrics.

    Raises:
        ValueError: If `warm_up`, `row_limit` or `time_unit` is invalid.
        FileExistsError: If `out` exists and is not an empty directory.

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

    Notes:
        A resource is named after its `name` attribute or, failing that, the variable that refers to
        it, such as ``nurse``, ``triage.staff`` or ``lanes[2].till``. A process is named after its
        generator function, with the class added if that name is taken, as in ``Truck.run``. A
        store is a ``pool``, ``queue`` or ``stock`` only if you set its `role` attribute before
        the run.

        With `time_unit`, frames of SimPy's events have a column `simpy_clock_unit`. Keep it,
        because it tells the analyses that the frame holds seconds.

        Capacity assignments and edits to ``store.items`` are recorded immediately, even if the
        model has assigned its own list. Edits through `heapq`, and changes to a `capacity`
        property, are picked up the next time the resource is used. If the model replaces a
        resource's queue during the run, that resource's statistics are null and a warning is
        issued.

        **Applications.** An event's `process` is the name of its thread. Inside `virtual_time`, the
        recording has all events of that simulation, and takes its name and row limit. Under
        ``--lab-virtual``, its times are virtual too. If Ctrl-C stops a server with
        `KeyboardInterrupt`, wrap the block in `contextlib.suppress`, and the events remain in
        ``runs``.

        **Handlers** must be regular functions, not generators or coroutines. A handler runs in the
        thread that emitted the event. It may log, and the events that it emits are recorded once it
        has returned.

        **Threads.** A handler blocks all emitting threads, so it must not take your application's
        locks. The block records every thread but those of another block. It also adds SimPy events
        to the runs of threads that it starts, which changes their digests, so start a dashboard's
        server thread before entering it.

        **Signals.** With `out`, SIGTERM saves the events and then takes effect as usual. A handler
        from before the block runs after a checkpoint. One that is installed inside the block must
        exit the block or call the previous handler, as uvicorn's does. Outside the main thread, the
        block cannot intercept SIGTERM.

        **Forks.** A forked child records nothing, and cannot use polars once checkpoints have
        started its threads. Start workers with ``spawn``, or open a block in each after forking.

        **Disk space.** `out` needs room for three times the final recording. Nothing is synced, so
        a power cut can corrupt it. On a full disk, checkpoints resume once there is room. A model
        is checkpointed between steps, and a `Simulation` at most every 4,096 steps.
        Loading an incomplete recording reads all of it into memory. Save it again to get one that
        is read on demand.

    See Also:
        `analytics.resource_usage` returns the utilisation and wait times of each resource.
    """
    unit = checked_unit(time_unit)
    end_of_warm_up = _checked(warm_up, unit)
    names = keep_fields.split(",") if isinstance(keep_fields, str) else keep_fields
    shown = tuple(map(str.strip, names))
    folder = None if out is None else expanded(out)
    if folder is not None and row_limit is None:
        row_limit = ROW_LIMIT_WITH_OUT
    with nullcontext() if seed is None else seeded(seed):
        runs = Runs(name, model_seed(), end_of_warm_up, row_limit, shown, time_unit=unit)
        with runs._recording(folder):
            yield runs
    free_finished_runs()
    if is_scaled(unit) and runs and not any(run.facts.time_unit for run in runs):
        warn_without_failing(
            f"time_unit={time_unit!r} was ignored, because the block ran no plain SimPy model. "
            "Services, workloads and applications always count in seconds."
        )


def script_recording(
    path: str | Path,
    seed: int | None,
    arguments: Sequence[object],
    warm_up: float | str | timedelta | None,
    time_unit: TimeUnit | None,
) -> Recording:
    """Run a script with seeded generators, and return its recording; see `lab.run`."""
    from foundation_lab.recording.frames.time_units import require_time_unit  # noqa: PLC0415  (polars is heavy)

    if isinstance(arguments, str):
        raise TypeError(
            f"arguments={arguments!r} is invalid. Pass a list, such as {arguments.split()!r}."
        )
    seed = model_seed() if seed is None else seed
    unit = checked_unit(time_unit)
    with seeded(seed):
        run = run_script(path, seed, list(map(str, arguments)), _checked(warm_up, unit), unit)
    require_time_unit(run, unit, str(path))
    return run


def _checked(warm_up: object, unit: TimeUnit | None) -> float | None:
    """Return the end of the warm-up on the model's clock."""
    if warm_up is None:
        return None
    length = None if isinstance(warm_up, bool) else as_seconds(warm_up)
    if length is None or not math.isfinite(length):
        raise ValueError(
            f"warm_up={warm_up!r} is invalid. Expected a finite number, in the model's time unit."
        )
    if unit is None and has_unit(warm_up):
        raise ValueError(
            f"warm_up={warm_up!r} has a unit, but the model's time unit is unknown. Write a plain "
            f"number, or {HOW_TO_DECLARE_A_UNIT}."
        )
    return float(on_model_clock(warm_up, "warm_up", unit))
