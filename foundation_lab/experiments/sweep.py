"""Sweeps: every setting with the same seeds."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import Executor
from datetime import timedelta
from pathlib import Path
from typing import Any, Final

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.experiments.experiment import Experiment, next_seeds
from foundation_lab.experiments.metrics import Limits, limits_of
from foundation_lab.experiments.models.source import Runnable
from foundation_lab.experiments.results import Results, Runs
from foundation_lab.experiments.settings import (
    INT64,
    MOST_RUNS,
    SEEDS,
    VARIANT,
    Overrides,
    Setting,
    Vary,
    grid,
    listed,
    require_few_enough,
)
from foundation_lab.quantities import whole
from foundation_lab.recording.aggregates.intervals import Interval
from foundation_lab.recording.retention import Keep

GROWTH: Final = 1.5
"""The factor by which `precision` adds seeds. Each look at the intervals may end the sweep too
early by chance, so there are few."""


@explains_keywords
def sweep(
    model: Runnable,
    vary: Vary | None = None,
    *,
    variants: Sequence[str] | bool | None = None,
    seeds: int | Iterable[int] | None = None,
    precision: float | None = None,
    max_seeds: int = 1000,
    metrics: str | Sequence[str] = (),
    at_most: Limits | None = None,
    at_least: Limits | None = None,
    overrides: Overrides = (),
    until: float | str | timedelta | None = None,
    warm_up: float | str | timedelta | None = None,
    keep: Keep | None = None,
    measure: Callable[[Any], Any] | None = None,
    journeys: bool = False,
    workers: int | None = None,
    executor: Executor | None = None,
    out: str | Path | None = None,
    retry_failed: bool = False,
    progress: bool | Callable[[int, int], object] = True,
) -> Results:
    """Run a scenario or a function with each setting and each seed, on all cores.

    A failed run appears in the results as a row with its error, and the first one gives the warning
    `errors.ModelFailed`, with its line of code, setting and seed. Ctrl-C returns the finished runs.
    A scenario's `sweep` block supplies the defaults for `vary`, `variants`, `seeds`, `precision`
    and `metrics`.

    `analytics.percentiles`, `trend`, `correlations`, `anomalies`, `change_points`, `time_series`
    and `what_changed` take the results, and answer across the seeds. They repeat the runs for that.

    A learned model runs three times for each seed, so that its forecasts get a range; see
    `Results.summary` and `Results.trust`.

    If the calling process is killed, its worker processes end, too; an `executor` keeps running.

    Args:
        model: A model function, a scenario or a recording, as for `lab.run`. The function may also
            run its model itself, and return the simulation, a recording, aggregates, a number, a
            list of numbers, or a dict whose values are numbers, booleans, strings or lists of
            numbers. For a list named ``wait``, the metric ``wait`` is its mean, and ``wait.p99`` is
            its 99th percentile. A frame of one row counts as a dict, and so does a pandas series
            with up to 100 distinct texts as labels; the mean of such a series is ``value``.
        vary: The values to try for each scenario path or function argument, in all combinations; or
            a list of settings. The first setting is the baseline.
        variants: Variants of the scenario to run beside the baseline; ``True`` for all.
        seeds: The seeds, or their number, by default 20. They count up from the seed of the
            scenario, or from 0 for a function.
        precision: Adds seeds until the half-width of each 95 % interval is at most this fraction of
            its estimate, such as 0.05. The intervals are first checked at 20 seeds, and each step
            adds 50 % more seeds. Checking more often could end the sweep too early.
        max_seeds: The number of seeds at which `precision` stops adding.
        metrics: The metrics for `precision`, and the default of summaries and plots.
        at_most: Upper limits that a run must meet beside the objectives: ``{"p99": "200ms"}``.
        at_least: Lower limits: ``{"success": 0.99}``.
        overrides: Changes to the scenario in all runs, such as ``services.db.concurrency=8``, or
            arguments of the function.
        until: The end of each run, which replaces a scenario's horizon. A function that returns its
            simulation before it has run needs it.
        warm_up: The time from which figures count, such as ``"1m"``. Work that ended earlier is
            left out, also of objectives without a period. `measure` gets the whole recording, with
            this time as ``facts.warm_up``. The runs must keep events.
        keep: What the scenario keeps during a run. The default is ``aggregates``, or ``events`` if
            `measure`, `warm_up`, journeys or an objective need events. Each result row has the
            digest of the data that was kept.
        measure: A function that returns further metrics, given the recording of a run.
        journeys: Whether to measure end-to-end latency: each request with all the work that it
            caused, or the time in the system of a SimPy model's entities. This adds metrics such as
            ``journeys.p99`` and ``journeys.web.success``. Naming one of them in `metrics` or in a
            limit has the same effect.
        workers: The number of worker processes; 0 uses this process. By default, functions run
            on one worker per core, and a small sweep of a scenario runs here. With `executor`, this
            is the maximum number of runs submitted at a time, by default 1,024.
        executor: Replaces the local workers: any executor, or a client of Dask. It stays open.
            Workers receive a scenario together with its tables and recorded traffic. The calling
            process writes all results. Each thread of an executor makes its runs in a process of
            its own. If the executor breaks down or has other code than the caller, local workers
            make the remaining runs, with a warning.
        out: A folder for ``runs.jsonl``, to which each run is appended when it ends, and for the
            table ``results.parquet``. A saved run is reused if the model, foundation-lab's source
            and the packages are unchanged. For a scenario, this check includes its tables. For a
            function, it includes your code, the variables that it uses, and the files and
            environment variables that the run read. `Results.notes` says why runs were not reused.
            `lab.load` opens the results in the folder without the model.
        retry_failed: Whether to repeat the failed runs in `out`.
        progress: Whether to show a bar in terminals and notebooks; or a function that is called
            after each run with the numbers of finished and planned runs. Runs loaded from the
            output folder are not counted.

    Raises:
        InvalidFile: The scenario is invalid with one of the settings; nothing has run.
        TypeError: The function does not accept a setting, or cannot be sent to a worker.
        ValueError: An argument is out of range or names an unknown metric, there are more than
            100,000 settings or 1,000,000 runs, or a function's simulation has not run and there is
            no `until`.
        FileExistsError: Another experiment is using `out`.

    Examples:
        >>> from foundation_lab import lab
        >>> vary = {"services.db.concurrency": [1, 4]}
        >>> results = lab.sweep("first_run", vary, seeds=5, until=2)
        >>> len(results.frame)  # a row for each setting and seed
        10
        >>> results.summary("mean")["significant"].to_list()  # differs from the baseline?
        [None, True]
        >>> figure = lab.plot(results, "p99")
        >>> recording = results.recording(0)  # repeats the run of a row with all events
    """
    experiment = Experiment(
        model,
        overrides=overrides,
        until=until,
        warm_up=warm_up,
        keep=keep,
        measure=measure,
        journeys=journeys,
        workers=workers,
        executor=executor,
        out=out,
        retry_failed=retry_failed,
        progress=progress,
    )
    if block := experiment.source.sweep:
        if vary is None and variants is None:
            vary, variants = block.vary, block.variants
        if seeds is None:
            seeds = block.seeds
            precision = block.precision if precision is None else precision
        metrics = metrics or block.metrics
    seeds = _checked(SEEDS if seeds is None else seeds, precision)
    max_seeds = whole("max_seeds", max_seeds)
    experiment.limits = limits_of(at_most, at_least)
    experiment.metrics = [metrics] if isinstance(metrics, str) else list(metrics)

    settings = _settings(experiment, vary, variants=variants)
    require_few_enough(len(settings), seeds if isinstance(seeds, int) else len(seeds))
    all_runs = [experiment.add(setting) for setting in settings]
    experiment.precise = None if precision is None else False
    with experiment:
        if isinstance(seeds, int):
            experiment.run({runs: next_seeds(runs, seeds) for runs in all_runs})
        else:
            experiment.run(dict.fromkeys(all_runs, seeds))
        if precision is not None:
            _add_seeds(experiment, all_runs, precision, min(max_seeds, MOST_RUNS // len(settings)))
            estimates = _estimates(experiment.so_far())
            are_narrow = all(_is_narrow(each, precision) for each in estimates)
            experiment.precise = bool(estimates) and are_narrow
    return experiment.results


def _checked(seeds: int | Iterable[int], precision: float | None) -> int | list[int]:
    if precision is not None and not 0 < precision < 1:
        raise ValueError(f"precision={precision!r} is not between 0 and 1; write 5 % as 0.05")
    if not isinstance(seeds, Iterable):
        return whole("seeds", seeds)
    if precision is not None:
        raise ValueError("precision chooses the seeds; give seeds as the number to begin with")
    given = listed("seeds", seeds)
    for seed in given:
        if type(seed) is not int or seed not in INT64:
            raise ValueError(f"{seed!r} is not a seed; give whole numbers that fit into 64 bits")
    return given


def _settings(
    experiment: Experiment, vary: Vary | None, *, variants: Sequence[str] | bool | None
) -> list[Setting]:
    settings = grid({} if vary is None else vary)
    if not variants:
        return settings
    declared = experiment.source.variants()
    names = [None, *(declared if variants is True else listed("variants", variants))]
    require_few_enough(len(names) * len(settings))
    return [{VARIANT: name, **setting} for name in names for setting in settings]


def _add_seeds(experiment: Experiment, all_runs: list[Runs], precision: float, most: int) -> None:
    """Add seeds to all settings until their intervals are narrow, or each has `most` seeds."""
    count = len(all_runs[0].seeds)
    while count < most:
        if count >= SEEDS:
            # More seeds would not help a metric without a finite estimate.
            estimates = filter(_is_finite, _estimates(experiment.so_far()))
            if all(_is_narrow(each, precision) for each in estimates):
                return
        count = min(max(SEEDS, math.ceil(GROWTH * count)), most)
        experiment.run({runs: next_seeds(runs, count) for runs in all_runs})


def _estimates(results: Results) -> list[Interval]:
    metrics = results.metrics(of_consumers=False)
    return [metric.estimate(runs.finished) for metric in metrics for runs in results.runs]


def _is_finite(interval: Interval) -> bool:
    return interval.estimate is not None and math.isfinite(interval.estimate)


def _is_narrow(interval: Interval, precision: float) -> bool:
    estimate, low, high, _ = interval
    if estimate is None or low is None or high is None:
        return False
    half_width = (high - low) / 2
    return half_width <= precision * abs(estimate)
