"""Parameter sweeps, which run every setting with the same seeds."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import Executor
from datetime import timedelta
from pathlib import Path
from typing import Any, Final, NamedTuple
from weakref import WeakKeyDictionary

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.analytics.run_metrics.metrics import names_in
from foundation_lab.errors import InvalidRecording
from foundation_lab.experiments.harness.models.source import (
    Prepared,
    Runnable,
    Source,
    on_clock,
    warn_if_redefined,
    with_faults,
)
from foundation_lab.experiments.harness.settings import (
    INT64,
    MOST_RUNS,
    SEEDS,
    VARIANT,
    Overrides,
    Setting,
    Vary,
    grid,
    listed,
    override_texts,
    require_few_enough,
)
from foundation_lab.experiments.sweep.experiment import Experiment, next_seeds
from foundation_lab.experiments.sweep.results import Results, SettingRuns
from foundation_lab.faults.outside import Faults
from foundation_lab.recording.aggregates.intervals import IntervalEstimate
from foundation_lab.recording.objectives.declaring import Limits
from foundation_lab.recording.retention import Keep
from foundation_lab.simulation.checks.overrides import warn_of_ignored_overrides
from foundation_lab.units.model_time import TimeUnit
from foundation_lab.units.quantities import whole

GROWTH: Final = 1.5
"""The factor by which `precision` adds seeds. Each look at the intervals may end the sweep too
early by chance, so there are few."""


class _Plan(NamedTuple):
    """What `sweep_again` needs that results do not store, since it may include code or secrets."""

    source: Source
    settings: list[Setting]
    options: dict[str, Any]


_PLANS: Final[WeakKeyDictionary[SettingRuns, _Plan]] = WeakKeyDictionary()
"""The plan of each sweep in this process, by the runs of its first setting."""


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
    time_unit: TimeUnit | None = None,
    inject: Faults = (),
    faults: bool | None = None,
) -> Results:
    """Run a model for every combination of parameters and seeds, in parallel.

    Use a sweep to compare configurations, or omit `vary` to run replications of a single one. Every
    setting uses the same seeds, and the results report confidence intervals and paired differences
    from the baseline. For a scenario, its `sweep` block provides the defaults for `vary`,
    `variants`, `seeds`, `precision` and `metrics`.

    Args:
        model: A model function, scenario or recording, as for `lab.run`. A function may also run
            the model itself and return its own metrics (see Notes).
        vary: A dict that maps scenario paths or function arguments to the values to try, in every
            combination, or an explicit list of settings. The first setting is the baseline.
        variants: Scenario variants to run alongside the baseline, or ``True`` for all of them.
        seeds: Number of seeds, or the seeds themselves. Defaults to 20. Seeds count up from the
            scenario's seed, or from 0 for a function.
        precision: Target half-width of each 95% confidence interval, as a fraction of the estimate,
            such as 0.05. Seeds are added until it is reached. Intervals are first checked at 20
            seeds and then after every 50% increase, since more frequent checks could stop too
            early.
        max_seeds: Maximum number of seeds that `precision` may use. Defaults to 1,000.
        metrics: Metrics that `precision` applies to, and the default for summaries and plots.
        at_most: Upper limits that each run must meet in addition to the model's objectives, such
            as ``{"p99": "200ms"}``.
        at_least: Lower limits, such as ``{"success": 0.99}``.
        overrides: Scenario values or function arguments to change in every run, such as
            ``"services.db.concurrency=8"``.
        until: Virtual time at which each run ends. Defaults to the scenario's horizon, and is
            required for a function that returns its simulation without running it.
        warm_up: End of the warm-up period, such as ``"1m"``. Work that started earlier is excluded
            from metrics, and from objectives that have no period. `measure` still receives the
            whole recording, with this time in ``facts.warm_up``. The runs must keep events.
        keep: What each scenario run keeps. Defaults to ``aggregates``, or to ``events`` if
            `measure`, `warm_up`, journeys or an objective require them. The digest in each result
            row covers the data that was kept.
        measure: Function that takes the recording of a run and returns additional metrics.
        journeys: Whether to measure end-to-end latency, which covers a request and all the work
            that it caused. Adds metrics such as
            ``journeys.p99`` and ``journeys.web.success``. Naming one of these in `metrics` or in a
            limit also turns it on.
        workers: Number of worker processes, or 0 to run in the current process. Defaults to one per
            core, except that small scenario sweeps run in the current process. With `executor`, it
            is the maximum number of runs submitted at a time, and defaults to 1,024.
        executor: An executor or Dask client to use instead of local workers. It is left open.
        out: Directory in which to save results, so that the sweep can be resumed or opened with
            `lab.load`. Each finished run is appended to ``runs.jsonl``, and the table is written to
            ``results.parquet``.
        retry_failed: Whether to rerun the failed runs saved in `out`.
        progress: Whether to show a progress bar in terminals and notebooks. Also accepts a
            callback, which receives the number of finished and planned runs after each run. Runs
            loaded from `out` are not counted.
        time_unit: What the clock of a plain SimPy model counts, such as ``"minutes"``; see
            `lab.record`. Plain numbers for `until`, `warm_up` and limits on built-in metrics are in
            this unit. The results hold seconds.
        inject: Faults to add to the model. See `lab.run`.
        faults: Pass ``False`` to leave out the model's own faults.

    Returns:
        A `Results` object with one row per setting and seed. A failed run has a row with its error,
        and the first failure issues an `errors.ModelFailed` warning with the line of code, setting
        and seed. If you press Ctrl-C, the results contain the runs that have finished.

    Raises:
        InvalidFile: If any setting makes the scenario invalid. Nothing is run in that case.
        TypeError: If the function does not accept a setting, or cannot be sent to a worker.
        ValueError: If an argument is out of range, a metric is unknown, a required `until` is
            missing, or the sweep exceeds 100,000 settings or 1,000,000 runs.
        FileExistsError: If another experiment is using `out`.

    Examples:
        >>> from foundation_lab import lab
        >>> vary = {"services.db.concurrency": [1, 4]}
        >>> results = lab.sweep("first_run", vary, seeds=5, until=2)
        >>> len(results.frame)  # one row per setting and seed
        10
        >>> results.summary("mean")["significant"].to_list()  # differs from the baseline?
        [None, True]
        >>> figure = lab.plot(results, "p99")
        >>> recording = results.recording(0)  # reruns the first row, keeping all events

    Notes:
        **Built-in metrics.** Besides those of objectives, there are ``started``, ``finished`` and
        ``in_flight``, an event's name for its count, and ``met`` for whether a run met all its
        limits. An unprefixed name covers the requests or, if there are none, the main kind of work.
        A prefix selects a client, a queue or background server (timed from when the job was sent),
        or a kind of work: ``requests``, ``sessions``, ``messages``, ``model_calls`` or a span's
        name. Write ``work.sessions.success`` or ``work.journeys.p99`` if the model uses that name
        itself. Metrics such as ``success_within_200ms`` are measured only if `metrics` or a limit
        names them.

        **SimPy.** A declared entity has metrics such as ``visit.p95`` and ``visit.success``. A
        process function has ``patient.exceptions``, ``patient.timer_wins`` (its waits that a
        timeout ended before another event) and, if `metrics` names them, lifetimes such as
        ``patient.p95``. Those that start in the warm-up are left out. A model that sets its own
        random seed is refused, unless there is only one seed.

        **Journeys.** They make a scenario keep events, so its digests change and runs that were
        saved without them are redone.

        **Custom metrics.** A function that runs its own model can return the simulation, a
        recording, aggregates, a number, a list of numbers, or a dict of numbers, booleans, strings
        and lists of numbers. For a list named ``wait``, the metric ``wait`` is the mean and
        ``wait.p99`` is the 99th percentile. A single-row dataframe is treated as a dict. So is a
        pandas series with up to 100 distinct string labels, whose mean becomes the metric
        ``value``. If yours replaces a built-in metric, that becomes ``builtin.p99`` or the like.

        **Workers.** Warm workers serve the same model with any arguments and seeds. They are not
        reused with `out`, after a change of directory, or if the model reads files or keeps state
        in an imported module. Their warnings are issued once in the calling process.

        **Kept runs.** The runs' events stay in a private temporary folder for as long as the
        results exist, so analyses need not simulate them again. All sweeps share 2 GB, or a quarter
        of the free space if that is less. Set ``FOUNDATION_LAB_KEEP_RUNS=off`` to keep none.

        **Resuming.** A run saved in `out` is reused if the model, the source of foundation-lab and
        the installed packages are unchanged. For a scenario, the check includes its tables. For a
        function, it includes your code, the variables that it uses, and the files and environment
        variables that the run read. `Results.notes` explains why runs were not reused.

        **Executors.** Workers receive the scenario along with its tables and recorded traffic, and
        the calling process writes all results. Each executor thread runs its simulations in a
        separate process. If the executor fails or has different code from the caller, local workers
        finish the sweep with a warning. Killing the calling process stops local workers, but not an
        executor. On a cluster, install the modules that your model imports on every worker, or send
        them with Dask's ``client.upload_file``.

        **Learned models** run three times per seed to produce a forecast range. See
        `Results.summary` and `Results.trust`.

    See Also:
        `find` searches for the first value that meets a limit. `lab.percentiles`, `trends`,
        `correlations` and `anomalies`, and `analytics.time_series`, `warm_up` and
        `lab.compare`, accept the results and analyse them across seeds.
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
        time_unit=time_unit,
        inject=inject,
        faults=faults,
    )
    if block := experiment.source.sweep:
        if vary is None and variants is None:
            vary, variants = block.vary, block.variants
        if seeds is None:
            seeds = block.seeds
            precision = block.precision if precision is None else precision
        metrics = metrics or block.metrics
    seeds = checked_seeds(SEEDS if seeds is None else seeds, precision)
    if isinstance(seeds, list):
        warn_of_ignored_overrides(overrides, seed=seeds)
    max_seeds = whole("max_seeds", max_seeds)
    experiment.set_limits(at_most, at_least)
    experiment.metrics = names_in([metrics])

    settings = _settings(experiment, vary, variants=variants)
    require_few_enough(len(settings), seeds if isinstance(seeds, int) else len(seeds))
    all_runs = [experiment.add(setting) for setting in settings]
    experiment.keep_runs()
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
    options = {
        "metrics": experiment.metrics,
        "at_most": dict(at_most or {}),
        "at_least": dict(at_least or {}),
        "warm_up": warm_up,
        "keep": keep,
        "measure": measure,
        "journeys": journeys,
    }
    snapshot = experiment.source.changed((), None, None, None)
    _PLANS[all_runs[0]] = _Plan(snapshot, settings, options)
    return experiment.results


def sweep_again(
    results: Results,
    overrides: Overrides = (),
    until: float | str | timedelta | None = None,
    variant: str | None = None,
    *,
    inject: Faults = (),
    faults: bool | None = None,
    progress: bool | Callable[[int, int], object] | None = None,
) -> Results:
    """Rerun the settings and seeds of a sweep with changes; see `lab.replay`."""
    plan = _PLANS.get(results.runs[0]) if results.runs else None
    if plan is None:
        raise InvalidRecording(
            f"Cannot replay the results of {results.name!r}, because they were not returned by "
            "lab.sweep in this process. Call lab.sweep(model, vary, overrides=...) instead."
        )
    common: Setting = {}
    if variant is not None:
        plan.source.variants()  # refuses a function
        common = {VARIANT: variant}
    changed = {text.partition("=")[0].strip() for text in override_texts(overrides)} | {*common}
    if fixed := sorted(changed & {"seed"}.union(*plan.settings)):
        raise ValueError(
            f"Cannot change {fixed[0]}, because the sweep varies it. Call lab.sweep with the new "
            "values, or replay a single run, such as results.recording(0)."
        )
    time_unit = next((run.time_unit for run in results._outcomes if run.time_unit), None)
    source = on_clock(plan.source, until, time_unit).changed(overrides, None, None, None)
    warn_if_redefined(source)
    workers = results.workers.available()
    return sweep(
        Prepared(with_faults(source, inject, faults)),
        [{**common, **setting} for setting in plan.settings],
        seeds=results.runs[0].seeds,
        workers=workers.count,
        executor=workers.executor,
        progress=workers.has_bar if progress is None else progress,
        **plan.options,
    )


def checked_seeds(seeds: int | Iterable[int], precision: float | None) -> int | list[int]:
    """Return the number of seeds or their list, or raise `ValueError` if it is invalid."""
    if precision is not None and not 0 < precision < 1:
        raise ValueError(
            f"precision must be between 0 and 1 (exclusive), got {precision!r}. For 5 %, use 0.05."
        )
    if not isinstance(seeds, Iterable):
        return whole("seeds", seeds)
    if precision is not None:
        raise ValueError(
            "precision cannot be combined with a list of seeds. Pass the initial number of seeds "
            "instead, such as seeds=10."
        )
    given = listed("seeds", seeds)
    for seed in given:
        if type(seed) is not int or seed not in INT64:
            raise ValueError(f"Invalid seed {seed!r}. Seeds must be 64-bit integers.")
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


def _add_seeds(
    experiment: Experiment, all_runs: list[SettingRuns], precision: float, most: int
) -> None:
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


def _estimates(results: Results) -> list[IntervalEstimate]:
    metrics = results.metrics(of_consumers=False)
    return [metric.estimate(runs.finished) for metric in metrics for runs in results.runs]


def _is_finite(interval: IntervalEstimate) -> bool:
    return interval.estimate is not None and math.isfinite(interval.estimate)


def _is_narrow(interval: IntervalEstimate, precision: float) -> bool:
    estimate, low, high, _ = interval
    if estimate is None or low is None or high is None:
        return False
    half_width = (high - low) / 2
    return half_width <= precision * abs(estimate)
