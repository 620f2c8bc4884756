"""The worst periods of a recording: when requests were slower or failed more often than usual."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.series.segmentation import best_division

if TYPE_CHECKING:
    from collections.abc import Iterator

FAILURE: Final = float(np.log(100))
"""The cost of a failure, on the scale of the logarithm of a duration: as if 100 times as slow."""

_PER_WINDOW: Final = 20
_FEWEST_WINDOWS, MOST_WINDOWS = 15, 120
ENOUGH_REQUESTS: Final = _PER_WINDOW * _FEWEST_WINDOWS
SHARE_OF_NORMAL: Final = 0.25
LEAST_COST: Final = float(np.log(1.15))
_FAR_WORSE: Final = float(np.log(5))
_LEAST_Z: Final = 5.0
_NORMAL: Final = 1.4826 / np.sqrt(2)  # from the median step of normal values to their deviation
_SHORT: Final = 4
"""The number of windows for which an excess must last if it is twice the least one."""


class Period(NamedTuple):
    """A period in which requests were worse than usual.

    Attributes:
        start: Its start, in seconds.
        end: Its end, in seconds.
        normal: The usual periods, as starts and ends.
        severity: How much it stands out.
        changes: The times within it at which the requests changed again.
        is_cluster: Whether it was found in the calls of one service, not in the requests.
    """

    start: float
    end: float
    normal: tuple[tuple[float, float], ...]
    severity: float
    changes: tuple[float, ...] = ()
    is_cluster: bool = False

    @property
    def sides(self) -> tuple[pl.Expr, pl.Expr]:
        """Which rows belong to the period by their `time`, and which it is compared with."""
        time = pl.col("time")
        during = time.is_between(self.start, self.end)
        normal = pl.any_horizontal(time.is_between(*each, closed="left") for each in self.normal)
        return during, normal & ~during

    def overlaps(self, other: Period) -> bool:
        """Return whether two periods have some time in common."""
        return self.start < other.end and other.start < self.end

    def resembles(self, other: Period) -> bool:
        """Return whether the bounds of two periods differ by at most a tenth of the length."""
        difference = abs(self.start - other.start) + abs(self.end - other.end)
        return difference <= (self.end - self.start) / 10

    def covers_most_of(self, spans: tuple[tuple[float, float], ...]) -> bool:
        """Return whether more than half of the time of some periods lies within this one."""
        inside = sum(max(min(end, self.end) - max(start, self.start), 0) for start, end in spans)
        return inside > sum(end - start for start, end in spans) / 2


def worst_periods(requests: pl.DataFrame, fewest: int = ENOUGH_REQUESTS) -> list[Period]:
    """Return when requests were worse than in the best quarter of the time, the worst period first.

    The services that receive requests are examined one by one. The cost of a request is the
    logarithm of its duration, relative to the median of the service; a failure counts as a request
    that took 100 times the median. Change points divide the mean cost over time into parts. A
    period consists of neighbouring parts whose cost is higher than usual by 15 % and by 5 standard
    errors; short parts must be higher, since queues form and dissolve by chance. Of overlapping
    periods of several services, the worst one is returned.

    Args:
        requests: `time`, `service`, `outcome` and `duration` of the outermost calls.
        fewest: The number of requests below which a service is not examined.
    """
    periods = [
        period
        for own in requests.partition_by("service", maintain_order=True)
        if len(own) >= fewest
        for period in _periods(own)
    ]
    found: list[Period] = []
    for period in sorted(periods, key=lambda period: -period.severity):
        if not any(map(period.overlaps, found)):
            found.append(period)
    return found


def worse_windows(costs: np.ndarray) -> Iterator[tuple[int, int, float]]:
    """Yield the first window, the one after the last, and the severity of each worse period."""
    parts = _parts(costs)
    usual = np.concatenate([costs[first:last] for first, last in _best_parts(parts, costs)])
    return _worse(parts, costs, usual)


def _periods(requests: pl.DataFrame) -> list[Period]:
    """Return the periods in which the requests of one service were worse than usual."""
    count = min(max(len(requests) // _PER_WINDOW, _FEWEST_WINDOWS), MOST_WINDOWS)
    begin, end = requests.select(pl.col("time").min(), last=pl.col("time").max()).row(0)
    width = (end - begin) / count
    if width <= 0:
        return []
    each = requests.select("time", cost=_cost())
    windows = (
        each.with_columns(
            time=begin + ((pl.col("time") - begin) / width).floor().clip(0, count - 1) * width,
        )
        .group_by("time")
        .agg(pl.col("cost").mean())
        .sort("time")
    )
    times, costs = windows["time"].to_numpy(), windows["cost"].to_numpy()
    if len(costs) < _SHORT:
        return []
    has_durations = requests["duration"].count() > 0
    parts = _parts(costs) if has_durations else _parts_by_failures(costs, len(requests))
    normal = _best_parts(parts, costs)
    usual = np.concatenate([costs[first:last] for first, last in normal])
    bounds = np.append(times, end)
    spans = tuple((float(bounds[first]), float(bounds[last])) for first, last in normal)
    periods = []
    for first, last, severity in _worse(parts, costs, usual):
        near = bounds[np.clip([first - 1, first + 2, last - 2, last + 1], 0, len(costs))]
        head, tail = (each.filter(pl.col("time").is_between(*near[n : n + 2])) for n in (0, 2))
        levels = [
            usual.mean() + min(side.mean() - usual.mean(), _FAR_WORSE) / 2
            for side in (costs[first:][:3], costs[:last][-3:])
        ]
        start = _edge(head.sort("time", descending=True), levels[0]) if first else begin
        stop = _edge(tail.sort("time"), levels[1]) if last < len(costs) else end
        if stop <= start:
            start, stop = float(bounds[first]), float(bounds[last])
        changes = tuple(float(bounds[n]) for n, _ in parts if first < n < last)
        periods.append(Period(start, stop, spans, severity, changes))
    return periods


def _edge(requests: pl.DataFrame, level: float) -> float:
    """Return the time of the request up to which the costs exceed a level by the largest sum."""
    return float(requests["time"][(requests["cost"] - level).cum_sum().arg_max() or 0])


def _parts(costs: np.ndarray, least_noise: float = 0.0) -> list[tuple[int, int]]:
    """Return parts of about equal cost; `_worse` decides which differences are significant."""
    usual_step = float(np.median(np.abs(np.diff(costs))))
    noise = max(usual_step * _NORMAL, 1e-6 * float(costs.std()), least_noise)
    changes = best_division(costs, least=3, penalty=3 * noise**2 * np.log(len(costs)))
    return list(pairwise([0, *changes, len(costs)]))


def _parts_by_failures(costs: np.ndarray, requests: int) -> list[tuple[int, int]]:
    """Return `_parts` for requests without durations, whose costs count only their failures.

    Most windows then cost exactly 0, so their steps do not show the noise, which also grows with
    the share of failures. After the arcsine transformation, a share of n requests has the variance
    1 / (4 n) at every level.
    """
    shares = np.clip(costs / FAILURE, 0, 1)
    per_window = requests / len(costs)
    return _parts(np.arcsin(np.sqrt(shares)), least_noise=(4 * per_window) ** -0.5)


def _cost() -> pl.Expr:
    is_ok = pl.col("outcome") == "ok"
    length = pl.col("duration").clip(lower_bound=1e-9)
    typical = length.filter(is_ok).median().fill_null(length.median())
    return pl.when(is_ok).then((length / typical).log().fill_null(0)).otherwise(FAILURE)


def _best_parts(parts: list[tuple[int, int]], costs: np.ndarray) -> list[tuple[int, int]]:
    """Return the parts with the lowest costs that make up a quarter of the time.

    A healthy beginning may be shorter, if all the rest is far worse: a system need not recover.
    """
    best: list[tuple[int, int]] = []
    for part in sorted(parts, key=lambda part: float(costs[slice(*part)].mean())):
        level = costs[:_SHORT].mean()
        has_beginning = parts[0] in best and sum(last - first for first, last in best) > _SHORT
        if has_beginning and costs[slice(*part)].mean() > level + _FAR_WORSE:
            break
        best.append(part)
        if sum(last - first for first, last in best) >= SHARE_OF_NORMAL * len(costs):
            break
    return best


def _worse(
    parts: list[tuple[int, int]], costs: np.ndarray, usual: np.ndarray
) -> Iterator[tuple[int, int, float]]:
    """Yield the periods that are worse than usual, with their additional cost."""
    level, spread = float(usual.mean()), float(usual.std(ddof=1))
    begin, total = None, 0.0
    for first, last in [*parts, (len(costs), len(costs))]:
        excess = float(costs[first:last].mean()) - level if last > first else 0.0
        error = spread * np.sqrt(1 / max(last - first, 1) + 1 / len(usual))
        least = LEAST_COST * (1 + _SHORT / max(last - first, 1))
        if excess > max(least, _LEAST_Z * error):
            begin = first if begin is None else begin
            total += excess * (last - first)
        elif begin is not None:
            yield begin, first, total
            begin, total = None, 0.0
