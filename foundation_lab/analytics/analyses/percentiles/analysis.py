"""`lab.percentiles`, which reports count, error rate, throughput and latency percentiles."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.analyses.percentiles import wording
from foundation_lab.analytics.explore.study import ROW_UNIT, Row
from foundation_lab.analytics.explore.wording.phrases import (
    LATENCY_EXCLUDES_FAILURES,
    on_completions,
)
from foundation_lab.analytics.metrics.completions import completion_rates, differing_completion_rate
from foundation_lab.analytics.metrics.definitions import LATENCY, Metrics, measure, percentiles_of
from foundation_lab.analytics.stats.quantiles import quantile_names
from foundation_lab.presentation.values import COUNT, PER_SECOND, SECONDS, SHARE
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.aggregates.sketch import Sample

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.explore.result import Analysis
    from foundation_lab.analytics.explore.source import Source
    from foundation_lab.analytics.explore.study import Study, Variant
    from foundation_lab.analytics.explore.subjects import Label, Subject

_CONFIDENCE: Final = 0.95


class Distribution(NamedTuple):
    """The distribution of one subject's values in one run.

    Attributes:
        metrics: The metrics for the selected interval.
        percentiles: The exact value of each requested quantile.
        sketch: The values in a form that can be pooled across seeds.
        completed: The successes per second that finished in the interval, or NaN if unknown.
        completions_differ: Whether that differs materially from the throughput.
    """

    metrics: Metrics
    percentiles: list[float]
    sketch: Sample
    completed: float = math.nan
    completions_differ: bool = False


def examine(source: Source) -> dict[Label, Distribution]:
    """Return the distribution of each subject."""
    return {subject.label: _distribution(subject, source) for subject in source.subjects}


def conclude(study: Study[dict[Label, Distribution]]) -> Analysis:
    """Return a row for each subject, ordered by descending tail latency."""
    quantiles = study.query.quantiles
    names = quantile_names(quantiles)
    tail, typical = quantile_names([max(quantiles)])[0], quantile_names([min(quantiles)])[0]
    rows = [
        Row(variant, label, _pooled(variant, label, seeds, quantiles), label.unit)
        for variant, label, seeds in study.by_subject(dict)
    ]
    columns = {"count": COUNT}
    if all(row.label.noun for row in rows):  # unlike series, these rows are comparable
        columns |= {"error_rate": SHARE, "throughput": PER_SECOND}
        rows.sort(key=lambda row: _importance(row, tail), reverse=True)
    columns |= dict.fromkeys(names, ROW_UNIT)
    footer = [LATENCY_EXCLUDES_FAILURES] if any(row.label.has_outcomes for row in rows) else []
    if study.is_sweep:
        columns |= dict.fromkeys([f"{tail}_low", f"{tail}_high"], ROW_UNIT)
        footer.append("seeds are pooled; low and high bound the 95 % confidence interval")

    footer += on_completions(
        (row.variant, row.label, row.values["completed"])
        for row in rows
        if "completed" in row.values
    )
    headline = wording.headline(rows, tail, typical)
    return study.result("percentiles", headline, columns, rows, footer=footer)


def _distribution(subject: Subject, source: Source) -> Distribution:
    work, values = subject.work, subject.values
    percentiles = percentiles_of(values, source.query.quantiles)
    label, horizon, period = subject.label, source.horizon, source.scope.period
    found = Distribution(measure(work, period), percentiles, Sample.of(values))
    # Only a latency in seconds says when work finished, and an excerpt lacks the earlier work.
    if horizon is None or (label.quantity, label.unit) != (LATENCY, SECONDS) or source.is_excerpt:
        return found
    return found._replace(
        completed=completion_rates(subject.all_work, horizon, np.array(period)).item(),
        completions_differ=differing_completion_rate(subject.all_work, horizon, *period)
        is not None,
    )


def _pooled(
    variant: Variant[Any], label: Label, seeds: Sequence[Distribution], quantiles: Sequence[float]
) -> dict[str, Any]:
    total = sum(seed.metrics.total for seed in seeds)
    failed = sum(seed.metrics.failed for seed in seeds)
    throughput = sum(seed.metrics.throughput for seed in seeds) / len(variant.replicates)
    values: dict[str, Any] = {
        "count": total,
        "error_rate": failed / total if total and label.has_outcomes else None,
        "throughput": throughput if variant.scope.has_times else None,
    }
    if 2 * sum(seed.completions_differ for seed in seeds) > len(seeds):
        values["completed"] = sum(seed.completed for seed in seeds) / len(variant.replicates)
    names = quantile_names(quantiles)
    if len(seeds) == 1:
        return values | dict(zip(names, seeds[0].percentiles, strict=True))
    for name, quantile in zip(names, quantiles, strict=True):
        found = intervals.percentile([seed.sketch for seed in seeds], quantile, _CONFIDENCE)
        values[name] = math.nan if found.estimate is None else found.estimate
        values |= {f"{name}_low": found.low, f"{name}_high": found.high}
    return values


def _importance(row: Row, tail: str) -> tuple[bool, bool, float, int]:
    """Rank declared entities first, and then subjects with no successes and hence no latency."""
    latency = -math.inf if math.isnan(row.values[tail]) else row.values[tail]
    leads = row.variant.scope.leads(row.label)
    return leads, row.values["error_rate"] == 1, latency, row.values["count"]
