"""`lab.percentiles`, which reports count, error rate, throughput and latency percentiles."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.explore.study import ROW_UNIT, Row
from foundation_lab.analytics.metrics.definitions import Metrics, measure, percentiles_of
from foundation_lab.analytics.quantiles import quantile_names
from foundation_lab.analytics.replays.backlog import has_growing_backlog
from foundation_lab.analytics.wording import percentiles as wording
from foundation_lab.analytics.wording.phrases import LATENCY_EXCLUDES_FAILURES
from foundation_lab.presentation.values import COUNT, PER_SECOND, SHARE
from foundation_lab.recording.aggregates import intervals
from foundation_lab.recording.aggregates.sketch import Sample

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.explore.query import Scope
    from foundation_lab.analytics.explore.result import Analysis
    from foundation_lab.analytics.explore.source import Source
    from foundation_lab.analytics.explore.study import Study, Variant
    from foundation_lab.analytics.explore.subjects import Label, Subject
    from foundation_lab.analytics.metrics.ledger import Pieces

_CONFIDENCE: Final = 0.95


class Distribution(NamedTuple):
    """The distribution of one subject's values in one run.

    Attributes:
        metrics: The metrics for the selected interval.
        percentiles: The exact value of each requested quantile.
        sketch: The values in a form that can be pooled across seeds.
        cut_off: The number of in-flight items that are missing from the tail: all of a growing
            backlog, or else those that are already older than the highest percentile.
        late: The number of in-flight items whose latency was measured in the drain phase.
    """

    metrics: Metrics
    percentiles: list[float]
    sketch: Sample
    cut_off: int
    late: int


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

    cautions = []
    if stuck := [row for row in rows if row.values["stuck"]]:
        cautions.append(wording.on_stuck_work(stuck))
    if late := [row for row in rows if row.values["late"]]:
        footer.append(wording.on_late_work(late))
    beyond = 1 - max(quantiles)
    if cut_off := [row for row in rows if row.values["cut_off"] > beyond * row.values["count"]]:
        cautions.append(wording.on_unfinished_work(cut_off))
    headline = wording.headline(rows, tail, typical)
    return study.result("percentiles", headline, columns, rows, footer=footer, cautions=cautions)


def _distribution(subject: Subject, source: Source) -> Distribution:
    work, values = subject.work, subject.values
    percentiles = percentiles_of(values, source.query.quantiles)
    tail = max(percentiles) if len(values) else -math.inf
    cut_off = _count_cut_off(work, tail, source.scope)
    metrics, late = measure(work, source.scope.period), int(np.sum(work.is_open & work.has_latency))
    return Distribution(metrics, percentiles, Sample.of(values), cut_off, late)


def _count_cut_off(work: Pieces, tail: float, scope: Scope) -> int:
    is_undecided = work.is_open & ~work.is_overdue & ~work.has_latency
    ages = work.wait[is_undecided]
    if scope.has_times and has_growing_backlog(work, *scope.period):
        return len(ages)
    return int(np.sum(ages > tail))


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
        "stuck": sum(seed.metrics.stuck for seed in seeds),
        "late": sum(seed.late for seed in seeds),
        "cut_off": sum(seed.cut_off for seed in seeds),
    }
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
