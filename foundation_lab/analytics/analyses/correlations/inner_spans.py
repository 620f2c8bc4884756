"""Explains the latency of an application's span by the self time of a span within it.

A slow call makes every span around it slow, so their latencies all correlate, in both directions.
The span tree gives the direction. The self times on a span's critical path add up to its duration,
so their covariances with that duration add up to its variance. The largest one is the explanation.
A correlation alone could choose a 1 ms call that slowed down together with a 100 ms call.

A slow call can also pull its unchanged neighbours onto the critical path. If `rooms` (90 ms) and
then `rates` run beside a 100 ms call, and `rates` slows from 1 ms to 40 ms, the path gains 90 ms of
`rooms`. So a span is blamed for at most the change in its *total* self time, on or off the path.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.correlations.evidence import (
    LATENCIES,
    MetricSeries,
    level_constant,
)
from foundation_lab.analytics.analyses.correlations.stream_pairs import is_sustained
from foundation_lab.analytics.series.grid import SERVICE
from foundation_lab.analytics.stats.decision import is_large_correlation
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.analytics.toolkit import SECONDS
from foundation_lab.analytics.utilisation.blocking import NEGLIGIBLE
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Mapping

    from foundation_lab.analytics.analyses.correlations.evidence import RunCorrelations
    from foundation_lab.analytics.series.grid import Grid
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.recording.events import Events
    from foundation_lab.recording.work.declared.span_tree import SpanTree


def span_names(run: Events) -> dict[str, str]:
    """Return the span or event of each stream. A field such as `service` renames a stream."""
    return {stream.name: stream.kind.name for stream in streams_of(run)}


def self_times(tree: SpanTree, work: pl.DataFrame) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Return some spans, and their steps with `stage` and the `start` of the span.

    Summing `self_time` gives the time on the critical path, and `total` that in all branches.
    A slow failure is included, since it may be a timeout. A fast one would hide a slowdown.
    """
    is_ok, duration = ~HAS_FAILED, pl.col("duration")
    is_slow = duration > duration.filter(is_ok).median().fill_null(0)
    spans = tree.without_recursion(work).filter(is_ok | is_slow)
    length = pl.col("time") - pl.col("start")
    on_path = tree.steps(spans).select("journey", "stage", self_time=length, total=0.0)
    anywhere = tree.all_steps(spans).select("journey", "stage", self_time=0.0, total=length)
    steps = pl.concat([on_path, anywhere])
    return spans, steps.with_columns(spans["start"].gather(steps["journey"]))


def main_self_times(
    tree: SpanTree, stream: str, work: pl.DataFrame, grid: Grid, degraded: Collection[str]
) -> Iterator[MetricSeries]:
    """Yield the self time that accounts for most of a stream's latency changes.

    That may be only the queue in front of a slow call. So the largest of the other `degraded` spans
    follows, if it changed the stream's latency notably and for more than a moment.
    """
    spans, steps = self_times(tree, work)
    latency, counts = grid.means(spans["start"].to_numpy(), spans["duration"].to_numpy())
    if steps.is_empty() or not counts.any():
        return
    by_stage: dict[str, Numbers] = {}
    change = latency - np.nanmean(latency)

    def covariance(means: Numbers) -> float:
        return float(np.nansum(means * change))

    for own in steps.partition_by("stage"):
        starts = own["start"].to_numpy()
        sums = (grid.sums(starts, own[name].to_numpy()) for name in ("self_time", "total"))
        means = [each / np.where(counts, counts, np.nan) for each in sums]
        by_stage[own["stage"][0]] = min(means, key=covariance)
    first, *others = sorted(by_stage, key=lambda name: -covariance(by_stage[name]))

    def series_of(stage: str) -> MetricSeries:
        name, values = f"self time of {stage} in {stream}", level_constant(by_stage[stage])
        return MetricSeries(
            name, stage, "self_time", SERVICE, SECONDS, values, counts, owner=stream
        )

    yield series_of(first)
    for series in (series_of(stage) for stage in others if stage in degraded):
        if is_sustained(series) and series.known.std() > NEGLIGIBLE * np.nanmedian(latency):
            yield series
            return


def with_directions(
    evidence: RunCorrelations, tree: SpanTree, spans: Mapping[str, str]
) -> RunCorrelations:
    """Add which stream waits for which, given the span name of each stream."""
    streams: dict[str, set[str]] = {}
    for stream, span in spans.items():
        streams.setdefault(span, set()).add(stream)
    callers = {
        stream: {other for caller in tree.callers[span] for other in streams.get(caller, ())}
        for stream, span in spans.items()
    }
    # A self time is part of its stream's latency, so their correlation is no coincidence.
    pairs = evidence.pairs.filter(pl.col("correlation") > 0)[
        "first", "second", "correlation"
    ].rows()
    series = evidence.series
    direct = {
        (first, second)
        for first, second, r in pairs
        if series[first].is_inner_span
        if series[second].metric in LATENCIES or is_large_correlation(r)
    }
    return replace(evidence, callers=callers, direct={*evidence.direct, *direct})
