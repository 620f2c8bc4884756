"""Defines the metrics of a stream over an interval: a window, a fault period or the whole run.

Stuck work counts as failed. Work that was merely cut off by the end of the run has no outcome.
However, if it was unusually slow and succeeded in the drain phase, its latency is included. Its
failure would have counted as stuck, so its success counts too: a backlog of 100 requests, of which
2 fail in the drain phase, has an error rate of 2 %. If nothing failed, there is no rate to correct,
and the count stays that of the work that finished.

Analyses and objectives share these definitions, and differ only in the two switches of `Rules`.
Take a request that starts at 59 s and fails at 61 s. `OF_ANALYSES` puts it in the first minute and
leaves it out of the throughput. `OF_OBJECTIVES` puts it in the second minute and includes it.
"""

from __future__ import annotations

import math
from collections import namedtuple
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.analytics.metrics.ledger import ROUNDING
from foundation_lab.analytics.metrics.table import METRICS, QUANTILES
from foundation_lab.instants import latest
from foundation_lab.presentation.values import COUNT
from foundation_lab.recording.work import kinds

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.analytics.metrics.ledger import Pieces
    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.recording.objectives.declaring import Dating


class Rates(NamedTuple):
    """The metrics that follow from counts alone; see `Metrics`. Undefined ones are ``None``."""

    total: int
    failed: int
    success: float | None
    error_rate: float | None
    throughput: float | None


class Rules(NamedTuple):
    """The two choices that the definitions leave open.

    Attributes:
        dated_by: Whether finished work belongs to the interval of its start or of its end.
        includes_failures: Whether throughput counts all finished work, or only the successes.
    """

    dated_by: Dating
    includes_failures: bool

    def dates(self, start: Numbers, end: Numbers, *, is_open: np.ndarray | bool) -> Numbers:
        """Return the time that assigns each item to an interval. Open work has only a start."""
        return start if self.dated_by == "start" else np.where(is_open, start, end)

    def rates(
        self, *, succeeded: int, finished: int, stuck: int, seconds: float, drained: int = 0
    ) -> Rates:
        """Return the rates of the work in an interval. `drained` counts the later successes.

        >>> OF_ANALYSES.rates(succeeded=6, finished=7, stuck=1, seconds=2)
        Rates(total=8, failed=2, success=0.75, error_rate=0.25, throughput=3.0)
        >>> OF_OBJECTIVES.rates(succeeded=6, finished=7, stuck=1, seconds=2).throughput
        3.5
        >>> OF_ANALYSES.rates(succeeded=6, finished=7, stuck=1, seconds=2, drained=2).error_rate
        0.2
        """
        total, failed = finished + stuck + drained, finished + stuck - succeeded
        completed = finished if self.includes_failures else succeeded
        success, error_rate = ((total - failed) / total, failed / total) if total else (None, None)
        return Rates(
            total, failed, success, error_rate, completed / seconds if seconds > 0 else None
        )


OF_ANALYSES: Final = Rules(dated_by="start", includes_failures=False)

OF_OBJECTIVES: Final = Rules(dated_by="end", includes_failures=True)
"""The rules of objectives, sweep metrics and summaries. An objective may choose its dating."""


class Interval(NamedTuple):
    """A part of a run. It excludes its end, unless the run ends there too.

    Attributes:
        horizon: The start and end of the run.
        start: Its start, or ``None`` for that of the run.
        end: Its end, or ``None`` for that of the run.
        follows_warm_up: Whether `start` only ends a warm-up.
    """

    horizon: tuple[float, float]
    start: float | None = None
    end: float | None = None
    follows_warm_up: bool = False

    @property
    def is_whole_run(self) -> bool:
        """Whether neither edge is set."""
        return self.start is None and self.end is None

    @property
    def edges(self) -> tuple[float, float]:
        """Its start and end."""
        first, last = self.horizon
        return first if self.start is None else self.start, last if self.end is None else self.end

    def holds(
        self,
        rules: Rules,
        start: Numbers,
        end: Numbers,
        *,
        is_open: np.ndarray | bool = False,
        are_exact: bool = False,
    ) -> np.ndarray:
        """Return which items belong to the interval.

        `are_exact` means that the dates were recorded, and not computed from a duration. They then
        match an edge only if the simulation would treat both as one instant.
        """
        edges = np.array(self.edges)
        slack = [latest(edge) - edge if math.isfinite(edge) else 0 for edge in self.edges]
        first, last = _cuts(edges, self.horizon, np.array(slack) if are_exact else ROUNDING)
        dates = rules.dates(start, end, is_open=is_open)
        is_inside = (dates >= first) & (dates < last)
        if self.follows_warm_up and rules.dated_by == "end":  # open work outlasted the warm-up
            is_inside |= is_open
        return np.asarray(is_inside)


def _with_all_metrics(declared: Any) -> Any:
    """Extend a named tuple with the metrics that only the table lists. They default to NaN."""
    added = [name for name in METRICS if name not in declared._fields]
    fields = [*declared._fields, *added]
    defaults = [*declared._field_defaults.values(), *[math.nan] * len(added)]
    extended = namedtuple(declared.__name__, fields, defaults=defaults)  # type: ignore[misc]  # noqa: PYI024  (the fields are computed)
    extended.__doc__ = declared.__doc__
    return extended


@_with_all_metrics
class Metrics(NamedTuple):
    """The metrics of the work that started in an interval. Undefined metrics are NaN.

    Attributes:
        total: The number of items with a known outcome: finished, stuck or `drained`. Tables call
            it ``count``.
        failed: How many of those did not succeed.
        stuck: How many of the failed items never finished.
        error_rate: `failed` divided by `total`.
        throughput: Successes per second.
        p50: The median latency of successful items.
        mean: Their mean latency.
        p95: Their 95th percentile latency.
        p99: Their 99th percentile latency.
        in_flight: The number of items unfinished at the end of the interval, whenever they started.
        drained: How many items of the `total` succeeded only in the drain phase.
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
    drained: int = 0


LATENCY: Final = kinds.LATENCY

DURATIONS: Final = (LATENCY, *kinds.OBSERVED.values())
"""The words for the duration of work."""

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


def measure_windows(
    work: Pieces, horizon: tuple[float, float], edges: Numbers
) -> dict[str, Numbers]:
    """Return each of the `Metrics` as an array, with an entry between each two `edges`."""
    rows = np.array(measure_between(work, horizon, edges), float).reshape(-1, len(Metrics._fields))
    return {
        name: column.astype(np.int64 if UNITS[name] == COUNT else np.float64)
        for name, column in zip(Metrics._fields, rows.T, strict=True)
        if name in UNITS
    }


def started_in(work: Pieces, horizon: tuple[float, float], start: float, end: float) -> Pieces:
    """Return the work that `measure` counts in an interval."""
    return work.begun_in(*_cuts(np.array([start, end]), horizon))


def places_between(work: Pieces, horizon: tuple[float, float], edges: Numbers) -> Numbers:
    """Return the position of the first item that `measure` counts from each of the `edges`."""
    return np.asarray(work.start.searchsorted(_cuts(edges, horizon)))


def percentiles_of(values: Numbers, quantiles: Sequence[float]) -> list[float]:
    """Return linearly interpolated quantiles, as numpy and pandas do, or NaN for empty input."""
    if not len(values):
        return [math.nan] * len(quantiles)
    # `np.quantile` is much slower on arrays as small as one window.
    ordered, found = np.sort(values), []
    for quantile in quantiles:
        place, fraction = divmod(float(quantile) * (len(ordered) - 1), 1)
        low, high = ordered.item(int(place)), ordered.item(int(place) + (fraction > 0))
        is_low = low == high or (low == -math.inf and high < math.inf)
        found.append(float(low if is_low else (high - low) * fraction + low))
    return found


def latency_columns(values: Numbers) -> dict[str, Any]:
    """Return the `LATENCY_COLUMNS` of some durations, which are NaN if there are none."""
    return dict(zip(QUANTILES, percentiles_of(values, list(QUANTILES.values())), strict=True))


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
    cuts, (since, until) = _cuts(edges, horizon), edges.clip(*horizon)
    started = work.start.searchsorted(cuts)
    in_flight = started[1] - work.sorted_ends.searchsorted(cuts[1])
    # Running totals give the counts of all intervals at once, and where their latencies begin.
    within, bounds = work[started.min() : started.max()], started - started.min()
    is_stuck = within.is_open & within.is_overdue
    # The intervals share this choice, so that the counts of windows add up to that of their run.
    is_drained = within.succeeds_later & (within.is_failed | is_stuck).any()
    *totals, timed = (
        mask.nonzero()[0].searchsorted(bounds)
        for mask in (~within.is_open, within.is_ok, is_stuck, is_drained, within.has_latency)
    )
    counts = np.array([after - before for before, after in totals]).clip(0).T.tolist()
    latencies = within.latencies
    intervals = *timed.tolist(), counts, (until - since).tolist(), in_flight.tolist()
    for first, last, own, length, left in zip(*intervals, strict=True):
        values = latencies[first:last]
        yield _metrics(values, own, length, left), values


def _cuts(
    edges: Numbers, horizon: tuple[float, float], tolerance: Numbers | float = ROUNDING
) -> Numbers:
    """Return the cut points for `edges`, allowing for times rounded to just before an edge."""
    first, last = horizon
    inner = np.where(edges >= last - tolerance, np.inf, edges - tolerance)
    return np.where(edges <= first, -np.inf, inner)


def _metrics(latencies: Numbers, counts: list[int], seconds: float, in_flight: int) -> Metrics:
    finished, succeeded, stuck, drained = counts
    rates = OF_ANALYSES.rates(
        succeeded=succeeded, finished=finished, stuck=stuck, seconds=seconds, drained=drained
    )
    return Metrics(
        total=rates.total,
        failed=rates.failed,
        stuck=stuck,
        error_rate=math.nan if rates.error_rate is None else rates.error_rate,
        throughput=math.nan if rates.throughput is None else rates.throughput,
        mean=float(np.add.reduce(latencies)) / len(latencies) if len(latencies) else math.nan,
        in_flight=in_flight,
        drained=drained,
        **latency_columns(latencies),
    )
