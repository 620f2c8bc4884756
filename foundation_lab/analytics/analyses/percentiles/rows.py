"""The columns and the rows of `lab.percentiles`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.analytics.toolkit import (
    COUNT,
    PER_SECOND,
    ROW_UNIT,
    SECONDS,
    SHARE,
    OpenFigure,
    Row,
    measure,
)
from foundation_lab.recording.aggregates.sketch import Sample
from foundation_lab.recording.aggregates.tail_interval import reported_percentile
from foundation_lab.recording.work.kinds import LATENCY, REQUESTS
from foundation_lab.stream_metrics.metrics import ADDED, UNITS, percentile
from foundation_lab.stream_metrics.open_figures import with_numbers

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.toolkit import Study, Survey
    from foundation_lab.stream_metrics.durations import Batch
    from foundation_lab.stream_metrics.metrics import Metric
    from foundation_lab.stream_metrics.periods import Period

_CONFIDENCE: Final = 0.95


def tail_of(survey: Survey[Any]) -> str:
    """Return the name of the highest percentile."""
    return percentile(max(survey.query.quantiles)).name


def columns_of(survey: Survey[Any], rows: Sequence[Row]) -> dict[str, str]:
    """Return the unit of each column."""
    columns, tail = {"count": COUNT}, tail_of(survey)
    if all(row.label.noun for row in rows):
        columns |= {"error_rate": SHARE, "throughput": PER_SECOND}
    if survey.query.windows:
        columns["mean"] = ROW_UNIT
    columns |= {percentile(q).name: ROW_UNIT for q in survey.query.quantiles}
    if survey.is_sweep:
        columns |= dict.fromkeys([f"{tail}_low", f"{tail}_high"], ROW_UNIT)
    return columns | {name: ROW_UNIT if UNITS[name] == SECONDS else UNITS[name] for name in ADDED}


def metrics_of(survey: Survey[Any]) -> list[str | Metric]:
    """Return the metrics that the table and its headline need."""
    percentiles = map(percentile, survey.query.quantiles)
    return ["count", "failed", "error_rate", "throughput", "mean", *percentiles, *ADDED]


def rows_of(
    study: Study, survey: Survey[Any], periods: Sequence[Period] | None = None
) -> list[Row]:
    """Return a row for each setting, stream and period, with the seeds pooled."""
    figures = measure(study, "setting", "stream", periods=periods, metrics=metrics_of(survey))
    rows, tail = [], tail_of(survey)
    for place, (variant, label) in enumerate(figures.keys):
        values = dict(with_numbers(figures.rows[place]).values)
        if not variant.scope.has_times:
            values["throughput"] = None
        if periods:
            values["start"], values["end"] = periods[place % len(periods)]
        if len(variant.replicates) > 1 and not isinstance(values[tail], OpenFigure):
            seeds = _samples(figures.tally.latencies.rows[place], len(variant.replicates))
            found = reported_percentile(seeds, max(survey.query.quantiles), _CONFIDENCE)
            high = found.high
            if high is not None and (label.noun, label.quantity) == (REQUESTS.noun, LATENCY):
                high = min(high, variant.ceilings.get(label.name, high))
            values |= {f"{tail}_low": found.low, f"{tail}_high": high}
        rows.append(Row(variant, label, values, label.unit))
    return rows


def _samples(batches: Sequence[Batch], seeds: int) -> list[Sample]:
    """Return the latencies of each seed. One without any has no batch."""
    samples = [Sample.of(batch.values.repeat(batch.weights)) for batch in batches]
    return samples + [Sample.of(np.empty(0))] * (seeds - len(samples))
