"""The metrics of a stream in a time interval: a window, a fault period or the whole run.

Work belongs to the interval in which it started, however late it ended, so adjacent intervals add
up. Stuck work counts as failed. Work that the end of the run merely cut off has no outcome. If it
was unusually slow and succeeded in the look-ahead, its latency counts, as it does for objectives.
"""

from __future__ import annotations

import math
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.metrics.ledger import ROUNDING
from foundation_lab.presentation.values import COUNT, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.floats import Numbers
    from foundation_lab.analytics.metrics.ledger import Pieces


class Metrics(NamedTuple):
    """The metrics of the work that started in an interval. An undefined one is NaN.

    Attributes:
        total: The work with a known outcome: it ended, or is stuck. Tables call this ``count``.
        failed: The part of `total` that did not succeed.
        stuck: The part of `failed` that never ended.
        error_rate: `failed` divided by `total`.
        throughput: Successes per second.
        p50: The median latency of successes.
        mean: Their mean latency.
        p95: Their 95th percentile.
        p99: Their 99th percentile.
        in_flight: The work that was unfinished when the interval ended, whenever it started.
    """

    total: int
    failed: int
    stuck: int
    error_rate: float
    throughput: float
    p50: float
    mean: float
    p95: float
    p99: float
    in_flight: int


LATENCY: Final = "latency"

UNITS: Final = {
    **dict.fromkeys(("total", "failed", "stuck", "in_flight"), COUNT),
    **dict.fromkeys(("p50", "mean", "p95", "p99"), SECONDS),
    "error_rate": SHARE,
    "throughput": PER_SECOND,
}


def measure(
    work: Pieces, horizon: tuple[float, float], start: float = -math.inf, end: float = math.inf
) -> Metrics:
    """Return the metrics of the work that started in an interval; by default, in the whole run.

    `horizon` is the start and the end of the run. An interval that reaches either end is open on
    that side, so that work on the very edge is not lost.
    """
    (metrics,) = _measure_between(work, horizon, np.array([start, end]))
    return metrics


def measure_windows(work: Pieces, horizon: tuple[float, float], edges: Numbers) -> pl.DataFrame:
    """Return `start`, `end` and the `Metrics` of each window between neighbouring `edges`."""
    schema = {name: pl.Int64 if UNITS[name] == COUNT else pl.Float64 for name in Metrics._fields}
    metrics = pl.DataFrame(_measure_between(work, horizon, edges), schema, orient="row")
    return pl.DataFrame({"start": edges[:-1], "end": edges[1:]}).hstack(metrics)


def started_in(work: Pieces, horizon: tuple[float, float], start: float, end: float) -> Pieces:
    """Return the work that `measure` counts in an interval."""
    return work.begun_in(*_cuts(np.array([start, end]), horizon))


def percentiles_of(values: Numbers, quantiles: Sequence[float]) -> list[float]:
    """Return quantiles by linear interpolation, as numpy and pandas do; NaN without values."""
    if not len(values):
        return [math.nan] * len(quantiles)
    # For the few values of a window, `np.quantile` takes ten times as long.
    ranks = np.multiply(quantiles, len(values) - 1)
    found: list[float] = np.interp(ranks, np.arange(len(values)), np.sort(values)).tolist()
    return found


def _cuts(edges: Numbers, horizon: tuple[float, float]) -> Numbers:
    """Return where edges divide the work. A start that rounding put before an edge is on it."""
    first, last = horizon
    inner = np.where(edges >= last - ROUNDING, np.inf, edges - ROUNDING)
    return np.where(edges <= first, -np.inf, inner)


def _measure_between(work: Pieces, horizon: tuple[float, float], edges: Numbers) -> list[Metrics]:
    cuts, lengths = _cuts(edges, horizon), np.diff(edges.clip(*horizon))
    started = work.start.searchsorted(cuts)
    in_flight = started - work.sorted_ends.searchsorted(cuts)
    return [
        _metrics(work[first:last], float(length), int(left))
        for (first, last), length, left in zip(
            pairwise(started), lengths, in_flight[1:], strict=True
        )
    ]


def _metrics(work: Pieces, seconds: float, in_flight: int) -> Metrics:
    total, succeeded = work.judged, int(work.is_ok.sum())
    latencies = work.latencies
    p50, p95, p99 = percentiles_of(latencies, (0.5, 0.95, 0.99))
    return Metrics(
        total=total,
        failed=total - succeeded,
        stuck=int(np.sum(work.is_open & work.is_overdue)),
        error_rate=(total - succeeded) / total if total else math.nan,
        throughput=succeeded / seconds if seconds > 0 else math.nan,
        p50=p50,
        mean=float(latencies.mean()) if len(latencies) else math.nan,
        p95=p95,
        p99=p99,
        in_flight=in_flight,
    )
