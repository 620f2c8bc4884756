"""The user-facing series of a stream: request rate, failures, latency and in-flight work."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.series.grid import STREAM, Grid, Measured
from foundation_lab.units.values import NUMBER, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from foundation_lab.stream_metrics.items import Items

RATE: Final = "rate"
FAILURES: Final = "failures"
LATENCY: Final = "latency"
OPEN_WORK: Final = "open work"
"""The measures of a stream."""


def series_of_streams(streams: Mapping[str, Items], grid: Grid) -> Iterator[Measured]:
    """Yield the series of each stream."""
    figures = grid.measure(streams, "started", "error_rate", "mean")
    started, error_rate, mean = (grid.by_stream(figures[name]) for name in figures.low)
    tally = figures.tally
    counts, timed = map(grid.by_stream, (tally.count, tally.latencies.size + tally.unknown.size))
    for row, (name, items) in enumerate(streams.items()):
        yield Measured(name, RATE, STREAM, PER_SECOND, started[row] / grid.lengths, started[row])
        yield Measured(name, FAILURES, STREAM, SHARE, error_rate[row], counts[row])
        yield Measured(name, LATENCY, STREAM, SECONDS, mean[row], timed[row])
        yield Measured(name, OPEN_WORK, STREAM, NUMBER, *grid.under_way(items.start, items.end))
