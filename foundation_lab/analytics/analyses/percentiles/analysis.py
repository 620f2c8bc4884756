"""`lab.percentiles`, which reports count, error rate, throughput and latency percentiles."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from foundation_lab.analytics.analyses.percentiles import wording
from foundation_lab.analytics.analyses.percentiles.rows import (
    columns_of,
    metrics_of,
    rows_of,
    tail_of,
)
from foundation_lab.analytics.toolkit import Row, Study, measure
from foundation_lab.recording.work.kinds import OF_SIMPY_MODELS
from foundation_lab.stream_metrics.metrics import percentile
from foundation_lab.stream_metrics.open_figures import bounds_of, with_numbers

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.analytics.toolkit import Analysis, Replicate, Survey


def conclude(study: Study, survey: Survey[Replicate]) -> Analysis:
    """Return a row for each subject, ordered by descending tail latency."""
    rows, tail = rows_of(study, survey), tail_of(survey)
    if all(row.label.noun for row in rows):  # unlike series, these rows are comparable
        rows.sort(key=lambda row: _importance(row, tail), reverse=True)
    shown = [row for row in rows if not row.is_copy]
    names = [percentile(q).name for q in survey.query.quantiles]
    return survey.result(
        "percentiles",
        wording.headline(shown, tail, percentile(min(survey.query.quantiles)).name),
        columns_of(survey, rows),
        rows,
        findings=[wording.on_overall(row, names) for row in _whole_logs(survey)],
        footer=wording.footer(rows, is_sweep=survey.is_sweep),
    )


def _whole_logs(survey: Survey[Any]) -> Iterator[Row]:
    """Yield a row for each log. A reader cannot derive its percentiles from those of its groups."""
    for variant in survey.variants:
        if (labels := variant.scope.log_groups) and not survey.is_sweep:
            (log,) = variant.replicates
            groups = replace(log, streams={label: log.streams[label] for label in labels})
            (overall,) = measure(Study([groups]), metrics=metrics_of(survey)).rows
            if overall.count:
                yield Row(variant, labels[0], with_numbers(overall).values, labels[0].unit)


def _importance(row: Row, tail: str) -> tuple[bool, bool, bool, tuple[float, float], int]:
    """Rank declared entities first, and then subjects with no successes and hence no latency.

    A tail that is still open may be the worst, so it ranks by its upper bound.
    """
    low, high = bounds_of(-math.inf if math.isnan(row.values[tail]) else row.values[tail])
    leads = row.variant.scope.leads(row.label)
    is_stage = row.label.noun in {kind.noun for kind in OF_SIMPY_MODELS}  # of a process
    return leads, not is_stage, row.values["error_rate"] == 1, (high, low), row.values["count"]
