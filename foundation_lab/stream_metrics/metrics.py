"""The table of stream metrics. Analyses, objectives, sweeps and reports all take them from here.

A new metric needs only a row in `_ROWS`; see "How to add a metric" in ``docs/extending.md``.
Scenarios check their objectives against this table, so it must not import NumPy.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.units.values import COUNT, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.stream_metrics.items import Numbers
    from foundation_lab.stream_metrics.tally import Tally


class Metric(NamedTuple):
    """Defines one metric of a stream.

    Attributes:
        name: Its name in frames, objectives and sweeps.
        unit: Its unit, from `units.values`.
        label: Its heading in a displayed table.
        value: Computes it for each row of a tally. It is undefined where it divides 0 by 0.
        quantile: The quantile of a percentile, from 0 to 1.
        min_samples: The number of latencies that a window needs for this metric to be tested for
            a change. A tail percentile of fewer is little more than their maximum.
        is_key: Whether a percentile also appears where only a few are shown or tested: in fault
            tables, anomalies, correlations and comparisons.
    """

    name: str
    unit: str
    label: str
    value: Callable[[Tally], Numbers]
    quantile: float | None = None
    min_samples: int = 1
    is_key: bool = True


def percentile(q: float, *, min_samples: int = 1, is_key: bool = True) -> Metric:
    """Return the metric for a quantile of the latency.

    >>> percentile(0.999).name, percentile(0.999).label
    ('p99_9', 'p99.9')
    """
    label = f"p{q * 100:.10g}"
    name = label.replace(".", "_")
    return Metric(name, SECONDS, label, lambda t: t.latencies.quantile(q), q, min_samples, is_key)


def success_within(name: str, deadline: float) -> Metric:
    """Return the metric for the share of the work that succeeded within some seconds.

    Work that was cut off counts as too slow if it was already older than that. Younger work could
    still go either way, and is left out.
    """

    def value(tally: Tally) -> Numbers:
        too_old = tally.cut_off.size - tally.cut_off.count_within(deadline)
        # Unsure work keeps its latency where it is taken to have failed. At worst, it was in time.
        surplus = tally.latencies.size - (tally.count - tally.failed)
        in_time = tally.latencies.count_within(deadline) - tally.unsure * (surplus > 0)
        share: Numbers = in_time.clip(0) / (tally.count + too_old)
        share[surplus < 0] = math.nan  # a log omits durations
        return share

    return Metric(name, SHARE, name.replace("_", " "), value)


def _throughput(tally: Tally) -> Numbers:
    rate: Numbers = tally.completed / tally.seconds
    rate[tally.seconds == 0] = math.nan
    return rate


_ROWS: Final = (
    Metric("count", COUNT, "count", lambda t: t.count),
    Metric("started", COUNT, "started", lambda t: t.count + t.cut_off.size),
    Metric("finished", COUNT, "finished", lambda t: t.finished),
    Metric("failed", COUNT, "failed", lambda t: t.failed),
    Metric("stuck", COUNT, "stuck", lambda t: t.stuck),
    Metric("in_flight", COUNT, "in flight", lambda t: t.in_flight),
    Metric("error_rate", SHARE, "error rate", lambda t: t.failed / t.count),
    Metric("success", SHARE, "success", lambda t: (t.count - t.failed) / t.count),
    Metric("throughput", PER_SECOND, "throughput", _throughput),
    Metric("goodput", PER_SECOND, "goodput", _throughput),
    Metric("max", SECONDS, "max", lambda t: t.latencies.quantile(1), is_key=False),
    percentile(0.5),
    Metric("mean", SECONDS, "mean", lambda t: t.latencies.mean),
    percentile(0.95, min_samples=10, is_key=False),
    percentile(0.99, min_samples=40),
)
"""Percentiles are listed in ascending order."""

_PLACED: Final = (
    *("count", "started", "finished", "failed", "stuck", "in_flight"),
    *("error_rate", "success", "throughput", "goodput", "mean", "max"),
)
"""Each table has its own place for these metrics, or leaves them out."""

METRICS: Final = {row.name: row for row in _ROWS}

UNITS: Final = {row.name: row.unit for row in _ROWS}

QUANTILES: Final = {row.name: row.quantile for row in _ROWS if row.quantile is not None}
"""The quantile of each percentile."""

LATENCIES: Final = tuple(row.name for row in _ROWS if row.unit == SECONDS)
"""The percentiles, the mean and the maximum."""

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
