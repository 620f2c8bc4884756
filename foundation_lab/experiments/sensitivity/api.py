"""Sensitivity analysis by the elementary effects method (Morris, 1991), sampled with SALib."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab._interface.suggestions import explains_options
from foundation_lab.analytics.run_metrics.metrics import names_in
from foundation_lab.documents.frames import origin_of, with_units
from foundation_lab.documents.table import Table
from foundation_lab.errors import DoubtfulResult, MissingExtra, SimulationFailed, warn
from foundation_lab.experiments.harness.arguments import scalar
from foundation_lab.experiments.harness.cells import FRAME_UNITS
from foundation_lab.experiments.harness.settings import printable, require_few_enough
from foundation_lab.experiments.sweep.experiment import Experiment, next_seeds
from foundation_lab.recording.aggregates import intervals
from foundation_lab.units.quantities import as_seconds, whole

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.experiments.harness.models.source import Runnable
    from foundation_lab.experiments.sweep.results import Results, SettingRuns

    Range = tuple[float, float]
    Step = tuple[SettingRuns, SettingRuns]
    """Two neighbours on a trajectory, which differ in one setting."""

CONFIDENCE: Final = 0.95
"""The conventional level, for the intervals of the effects."""

_DIGITS: Final = 12
"""The decimal places of a coordinate; with more, rounding errors would look like steps."""

_EFFECTS: Final = ("effect", "low", "high", "signed", "spread")
_MEANING: Final = (
    "the effect is the mean absolute change over a parameter's range, with its 95 % confidence "
    "interval from low to high"
)
_SCHEMA: Final = {
    **dict.fromkeys(("metric", "setting"), pl.String),
    **dict.fromkeys(_EFFECTS, pl.Float64),
    "steps": pl.Int64,
}


class RunsFailed(DoubtfulResult, UserWarning):
    """Some runs failed or have no value, so the effects come from the other runs only."""


@explains_options(Experiment)
def sensitivity(
    model: Runnable,
    ranges: Mapping[str, Sequence[Any]],
    *metrics: str | Sequence[str],
    trajectories: int = 10,
    **options: Any,
) -> pl.DataFrame:
    """Rank parameters by how strongly they affect a model's metrics.

    This is the elementary effects method of Morris (1991). Each trajectory starts at a random point
    and changes one parameter at a time, using a single seed. The analysis takes `trajectories` ×
    (parameters + 1) runs. Runs that fail or produce no value are skipped with a warning.

    Args:
        model: A scenario or model function, as for `sweep`.
        ranges: Lowest and highest value for each scenario path or function argument. If both are
            integers, only integers are tried.
        *metrics: Metrics to analyse. See `Results.summary`.
        trajectories: Number of times each parameter is changed, at least 2. Defaults to 10.
        **options: Passed to `sweep`. Accepts `overrides` and the arguments that follow it.

    Returns:
        One row per metric and parameter, largest effect first. `effect` (μ*) is the mean absolute
        change in the metric, scaled to the parameter's full range, with a 95% confidence interval
        in `low` and `high`. `signed` (μ) is the mean change. `spread` (sigma) is the standard
        deviation of the changes, which is large if the effect is nonlinear or interacts with other
        parameters. `steps` is the number of changes for which both runs produced a value.

    Raises:
        MissingExtra: If SALib is not installed.
        ValueError: If a range is not two numbers in ascending order. See also `sweep`.
        SimulationFailed: If every run fails.
        KeyboardInterrupt: If you press Ctrl-C.

    Examples:
        >>> from foundation_lab import lab
        >>> def cost(seed, hosts, disks):
        ...     return 10 * hosts + disks
        >>> effects = lab.sensitivity(cost, {"disks": (1, 4), "hosts": (1, 4)}, workers=0)
        >>> effects.select("setting", "effect").rows()
        [('hosts', 30.0), ('disks', 3.0)]
    """
    bounds = {name: _range(name, ends) for name, ends in ranges.items()}
    if not bounds:
        raise ValueError("ranges is empty. Pass at least one range, such as {'size': (1, 8)}.")
    count = whole("trajectories", trajectories, intervals.LEAST_RUNS)
    require_few_enough(count * (len(bounds) + 1))
    experiment = Experiment(model, **options)
    experiment.metrics = names_in(metrics)
    experiment.with_ranges = False

    plan: dict[SettingRuns, list[int]] = {}
    steps: list[Step] = []
    for number, points in enumerate(_trajectories(list(bounds), count)):
        trajectory = [experiment.add(_setting(bounds, point)) for point in points]
        plan |= {runs: next_seeds(runs, 1, skip=number) for runs in trajectory}
        steps += pairwise(trajectory)
    with experiment:
        experiment.run(plan)

    results = experiment.results
    if results.interrupted:
        raise KeyboardInterrupt
    if "complete" not in results.frame["status"]:
        raise SimulationFailed(f"All runs failed. First error: {results.frame['error'][0]}")
    for message in _left_out(results):
        warn(printable(message), RunsFailed)
    rows, by_row = [], []
    for metric in results.metrics():
        by_row += [FRAME_UNITS[metric.unit]] * len(bounds)
        of_metric = [_row(metric, name, ends, steps) for name, ends in bounds.items()]
        rows += sorted(of_metric, key=lambda row: row["effect"] or 0, reverse=True)
    return with_units(pl.DataFrame(rows, schema=_SCHEMA), dict.fromkeys(_EFFECTS, by_row), "metric")


def table_of_effects(effects: pl.DataFrame) -> Table:
    """Return the result of `sensitivity` for the terminal, with a group of rows for each metric."""
    origin = origin_of(effects)
    units = {} if origin is None else origin.units
    return Table.of_frame(effects, units, notes=[_MEANING], is_grouped=True)


def _range(name: str, ends: Any) -> Range:
    given = [scalar(end) for end in ends] if isinstance(ends, tuple | list) else []
    numbers = [end if isinstance(end, int) else as_seconds(end) for end in given]
    match numbers:
        case [int() | float() as low, int() | float() as high] if -np.inf < low < high < np.inf:
            return low, high
    raise ValueError(f"The range for {name} must be two finite numbers, low < high, got {ends!r}.")


def _trajectories(names: list[str], count: int) -> Any:
    """Return lists of points in the unit cube; neighbours differ in one coordinate."""
    try:
        from SALib.sample import morris  # noqa: PLC0415  (an optional extra)
    except ImportError as error:
        raise MissingExtra.of("SALib", "sensitivity") from error
    dimensions = len(names)
    problem = {"num_vars": dimensions, "names": names, "bounds": [[0.0, 1.0]] * dimensions}
    points = morris.sample(problem, count, seed=1).round(_DIGITS)
    return points.reshape(count, -1, dimensions).tolist()


def _setting(bounds: Mapping[str, Range], point: Sequence[float]) -> dict[str, float]:
    setting = {}
    for (name, (low, high)), share in zip(bounds.items(), point, strict=True):
        value = (1 - share) * low + share * high
        is_whole = isinstance(low, int) and isinstance(high, int)
        setting[name] = round(value) if is_whole else value
    return setting


def _left_out(results: Results) -> list[str]:
    """Return a message about the failed runs, and one for each metric that some runs lack."""
    labelled = list(zip(results.labels, results.runs, strict=True))
    messages = []

    def report(runs: list[str], fault: str) -> None:
        if runs:
            share = f"{len(runs)} of {len(results)} runs"
            messages.append(f"{share} {fault} and are excluded; the first was {runs[0]}")

    failed = []
    for label, runs in labelled:
        failed += [f"{label}: {run.error}" for run in runs.finished if run.error]
    report(failed, "failed")
    for metric in results.metrics():
        without_value = [label for label, runs in labelled if metric.missing(runs.finished)]
        report(without_value, f"have no value for {metric.name}")
    return messages


def _row(metric: RunMetric, name: str, ends: Range, steps: list[Step]) -> dict[str, Any]:
    """Return the effects of one setting. SALib's analysis allows no rounding or missing runs."""
    effects = _elementary_effects(metric, name, ends, steps)
    size = intervals.mean([abs(effect) for effect in effects], CONFIDENCE)
    return {
        "metric": metric.name,
        "setting": name,
        "effect": size.estimate,
        "low": None if size.low is None else max(size.low, 0.0),
        "high": size.high,
        "signed": intervals.mean(effects, CONFIDENCE).estimate,
        "spread": None if size.low is None else float(np.std(effects, ddof=1)),
        "steps": len(effects),
    }


def _elementary_effects(
    metric: RunMetric, name: str, ends: Range, steps: list[Step]
) -> list[float]:
    """Return the change of a metric in each step of one setting, scaled to its whole range."""
    low, high = ends
    effects = []
    for first, second in steps:
        share_of_range = (second.setting[name] - first.setting[name]) / (high - low)
        before, after = metric.values(first.finished), metric.values(second.finished)
        if share_of_range and before and after:
            effects.append(metric.change(before[0], after[0]) / share_of_range)
    return effects
