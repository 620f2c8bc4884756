"""The table of stream metrics, from which analyses and reports take their columns.

A new percentile needs only a line in `_ROWS`; see "How to add a metric" in ``docs/extending.md``.
Result frames and ``summary.json`` gain the field too, so a released row cannot be removed or
renamed.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from foundation_lab.presentation.values import COUNT, PER_SECOND, SECONDS, SHARE


class Metric(NamedTuple):
    """Describes one metric of a stream.

    Attributes:
        name: Its attribute of `Metrics`. A percentile is named as in `quantile_names`.
        unit: Its unit, from `presentation.values`.
        label: Its heading in a displayed table.
        quantile: The quantile of a percentile, from 0 to 1.
        min_samples: The number of latencies that a window needs for this metric to be tested for
            a change. A tail percentile of fewer is little more than their maximum.
        is_key: Whether a percentile also appears where only a few are shown or tested: in fault
            tables, anomalies, correlations and comparisons.
    """

    name: str
    unit: str
    label: str
    quantile: float | None = None
    min_samples: int = 1
    is_key: bool = True


_ROWS: Final = (
    Metric("total", COUNT, "count"),
    Metric("failed", COUNT, "failed"),
    Metric("stuck", COUNT, "stuck"),
    Metric("error_rate", SHARE, "error rate"),
    Metric("throughput", PER_SECOND, "throughput"),
    Metric("p50", SECONDS, "p50", quantile=0.5),
    Metric("mean", SECONDS, "mean"),
    Metric("p95", SECONDS, "p95", quantile=0.95, min_samples=10, is_key=False),
    Metric("p99", SECONDS, "p99", quantile=0.99, min_samples=40),
    Metric("in_flight", COUNT, "in flight"),
)
"""Percentiles are listed in ascending order."""

_PLACED: Final = ("total", "failed", "stuck", "error_rate", "throughput", "mean", "in_flight")
"""Each table has its own place for these metrics, or leaves them out."""

METRICS: Final = {row.name: row for row in _ROWS}

QUANTILES: Final = {row.name: row.quantile for row in _ROWS if row.quantile is not None}
"""The quantile of each percentile."""

LATENCIES: Final = tuple(row.name for row in _ROWS if row.unit == SECONDS)
"""The percentiles and the mean."""

ADDED: Final = tuple(name for name in METRICS if name not in {*_PLACED, *QUANTILES})
"""The metrics that all tables of streams append to their percentiles."""

COLUMNS: Final = ("error_rate", "throughput", *QUANTILES, *ADDED)
"""What a table of streams shows after its counts."""

LATENCY_COLUMNS: Final = tuple(name for name in COLUMNS if name in LATENCIES)
"""What a table of durations shows."""

KEY_LATENCIES: Final = tuple(
    name for name in LATENCIES if METRICS[name].is_key and name not in ADDED
)
KEY_PERCENTILES: Final = tuple(name for name in KEY_LATENCIES if name in QUANTILES)
KEY_TAILS: Final = tuple(name for name in KEY_PERCENTILES if QUANTILES[name] > QUANTILES["p50"])
