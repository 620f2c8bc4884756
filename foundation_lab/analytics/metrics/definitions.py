"""Defines the metrics of a stream over an interval: a window, a fault period or the whole run.

Work is attributed to the interval in which it started, regardless of when it ended, so adjacent
intervals add up. Stuck work counts as failed. Work that was merely cut off by the end of the run
has no outcome. However, if it was unusually slow and succeeded in the drain phase, its latency is
included, as it is for objectives.
"""

from __future__ import annotations

import math
from collections import namedtuple
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.metrics.ledger import ROUNDING
from foundation_lab.analytics.metrics.table import METRICS, QUANTILES
from foundation_lab.presentation.values import COUNT

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.metrics.ledger import Pieces
    from foundation_lab.analytics.stats.floats import Numbers


def _with_all_metrics(declared: Any) -> Any:
    """Extend a named tuple with the metrics that only the table lists.

    They come last and default to NaN, so results pickled before a metric was added still load.
    """
    added = [name for name in METRICS if name not in declared._fields]
    fields, defaults = [*declared._fields, *added], [math.nan] * len(added)
    extended = namedtuple(declared.__name__, fields, defaults=defaults)  # type: ignore[misc]  # noqa: PYI024  (the fields are computed)
    extended.__doc__ = declared.__doc__
    return extended


@_with_all_metrics
class Metrics(NamedTuple):
    """The metrics of the work that started in an interval. Undefined metrics are NaN.

    Attributes:
        total: The number of items with a known outcome, finished or stuck. Tables call it
            ``count``.
        failed: How many of those did not succeed.
        stuck: How many of the failed items never finished.
        error_rate: `failed` divided by `total`.
        throughput: Successes per second.
        p50: The median latency of successful items.
        mean: Their mean latency.
        p95: Their 95th percentile latency.
        p99: Their 99th percentile latency.
        in_flight: The number of items unfinished at the end of the interval, whenever they started.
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

UNITS: Final = {name: metric.unit for name, metric in METRICS.items()}


def measure(
    work: Pieces, horizon: tuple[float, float], start: float = -math.inf, end: float = math.inf
) -> Metrics:
    """Return the metrics of the work that started in an interval, by default the whole run.

    `horizon` is the start and end of the run. An interval that reaches either boundary is treated
    as unbounded on that side, so work exactly on the boundary is not lost.
    """
    (metrics,) = measure_between(work, horizon, np.array([start, end]))
    return metrics


def measure_windows(work: Pieces, horizon: tuple[float, float], edges: Numbers) -> pl.DataFrame:
    """Return `start`, `end` and the `Metrics` of each window between consecutive `edges`."""
    schema = {name: pl.Int64 if UNITS[name] == COUNT else pl.Float64 for name in Metrics._fields}
    metrics = pl.DataFrame(measure_between(work, horizon, edges), schema, orient="row")
    return pl.DataFrame({"start": edges[:-1], "end": edges[1:]}).hstack(metrics)


def started_in(work: Pieces, horizon: tuple[float, float], start: float, end: float) -> Pieces:
    """Return the work that `measure` counts in an interval."""
    return work.begun_in(*_cuts(np.array([start, end]), horizon))


def percentiles_of(values: Numbers, quantiles: Sequence[float]) -> list[float]:
    """Return linearly interpolated quantiles, as numpy and pandas do, or NaN for empty input."""
    if not len(values):
        return [math.nan] * len(quantiles)
    # `np.quantile` is ten times slower on arrays as small as one window.
    ranks = np.multiply(quantiles, len(values) - 1)
    found: list[float] = np.interp(ranks, np.arange(len(values)), np.sort(values)).tolist()
    return found


def measure_between(work: Pieces, horizon: tuple[float, float], edges: Numbers) -> list[Metrics]:
    """Return the metrics of the work that started between each two consecutive `edges`."""
    return [metrics for metrics, _ in measure_intervals(work, horizon, edges[:-1], edges[1:])]


def measure_intervals(
    work: Pieces, horizon: tuple[float, float], starts: Numbers, ends: Numbers
) -> Iterator[tuple[Metrics, Numbers]]:
    """Yield the metrics and the latencies of each interval. The intervals may overlap."""
    if not len(starts):
        return
    edges = np.array([starts, ends])
    cuts, (lengths,) = _cuts(edges, horizon), np.diff(edges.clip(*horizon), axis=0)
    started = work.start.searchsorted(cuts)
    in_flight = started[1] - work.sorted_ends.searchsorted(cuts[1])
    # Running totals give the counts of all intervals at once, and where their latencies begin.
    within, bounds = work[started.min() : started.max()], started - started.min()
    is_stuck = within.is_open & within.is_overdue
    *totals, timed = (
        np.flatnonzero(mask).searchsorted(bounds)
        for mask in (~within.is_open | is_stuck, within.is_ok, is_stuck, within.has_latency)
    )
    counts = np.array([after - before for before, after in totals]).clip(0).T.tolist()
    latencies = within.latencies
    for first, last, own, length, left in zip(*timed, counts, lengths, in_flight, strict=True):
        values = latencies[first:last]
        yield _metrics(values, own, float(length), int(left)), values


def _cuts(edges: Numbers, horizon: tuple[float, float]) -> Numbers:
    """Return the cut points for `edges`, allowing for starts rounded to just before an edge."""
    first, last = horizon
    inner = np.where(edges >= last - ROUNDING, np.inf, edges - ROUNDING)
    return np.where(edges <= first, -np.inf, inner)


def _metrics(latencies: Numbers, counts: list[int], seconds: float, in_flight: int) -> Metrics:
    total, succeeded, stuck = counts
    percentiles = percentiles_of(latencies, list(QUANTILES.values()))
    return Metrics(
        total=total,
        failed=total - succeeded,
        stuck=stuck,
        error_rate=(total - succeeded) / total if total else math.nan,
        throughput=succeeded / seconds if seconds > 0 else math.nan,
        mean=float(latencies.sum() / len(latencies)) if len(latencies) else math.nan,
        in_flight=in_flight,
        **dict(zip(QUANTILES, percentiles, strict=True)),
    )
