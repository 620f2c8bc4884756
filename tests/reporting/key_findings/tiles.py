"""Checks a report's key metrics against `lab.percentiles`."""

import re
from typing import NamedTuple

import numpy as np

from foundation_lab import lab
from foundation_lab.analytics.explore.query import Query
from foundation_lab.analytics.explore.source import Source
from foundation_lab.analytics.metrics.streams import streams_of
from foundation_lab.formatting import duration_text, number_text, share_text
from foundation_lab.recording.work.kinds import REQUESTS, SESSIONS, main_work
from foundation_lab.reporting.key_findings.tiles import tiles
from foundation_lab.reporting.views.evidence import Evidence
from foundation_lab.summary.summary import lazy_summary


class Shown(NamedTuple):
    value: str
    detail: str


def tiles_of(run):
    """Return the key metrics by heading, without the cost of writing the workbook."""
    found = tiles(Evidence(run), lazy_summary(run))
    return {tile.name: Shown(tile.value, tile.detail) for tile in found}


def check_tiles(run):
    """Assert that the tiles pool the main work's rows in `lab.percentiles`, and say so."""
    shown, work = tiles_of(run), main_work(run)
    if work is None or work.timings.is_empty() or not (work.in_seconds or work.kind == REQUESTS):
        assert "Latency p99" not in shown
        return
    names = tuple(one.name for one in streams_of(run) if one.kind.name == work.kind.name)
    rows = lab.percentiles(run, stream=names).frame
    count, failed = (
        rows["count"].sum(),
        round((rows["count"] * rows["error_rate"]).fill_nan(0).sum()),
    )
    # Percentiles cannot be pooled from rows, so take the latencies behind them.
    source = Source.of(run, Query(streams=names))
    values = np.concatenate([subject.values for subject in source.subjects])
    exact = np.quantile(values, [0.5, 0.99]) if len(values) else [None, None]
    p50, p99 = map(duration_text, exact)

    first = next(iter(shown.values()))
    if work.kind.name == SESSIONS.name:
        assert first.value == f"{count - failed:,} of {count:,}"
        latency = shown.get("Median time to a result")
        assert (latency is not None) == bool(len(values))
        assert latency is None or (latency.value == p50 and f"p99 {p99}" in latency.detail)
    else:
        latency, (start, end) = shown["Latency p99"], source.scope.period
        assert first.value == f"{count:,}"
        assert first.detail.startswith(f"{number_text(count / (end - start))} ")
        assert (shown["Latency p50"].value, latency.value) == (p50, p99)
        if work.has_outcomes and count:
            assert shown["Success rate"].value == share_text(1 - failed / count)

    pooled = sum(len(subject.work) > 0 for subject in source.subjects)
    for tile in [first, latency] if len(values) else [first]:
        assert re.findall(r"([\d,]+) \w+ pooled", tile.detail) == [f"{pooled:,}"] * (pooled > 1)
