"""The periods in which calls were slower or failed more often than usual; see `anomalies`."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, NamedTuple

import numpy as np
import polars as pl
from numpy.lib.stride_tricks import sliding_window_view

from foundation_lab.analytics.floats import Numbers
from foundation_lab.analytics.frames import per_group
from foundation_lab.analytics.outcomes import is_large_change_of_share
from foundation_lab.analytics.series.excursions import (
    FEWEST_AFFECTED,
    FEWEST_VALUES,
    MOST_BLOCKS,
    OF_LOGARITHMS,
    Scale,
    find_excursions,
    find_undecided,
    fit_drift,
)
from foundation_lab.analytics.series.gaps import find_gaps, waits_through
from foundation_lab.analytics.series.slopes import finding_of

NORMAL_MAD: Final = 1.4826
"""Standard deviation of a normal distribution, divided by its median absolute deviation."""

_OF_FAILURES: Final = Scale(
    least_rise=0.01, huge_rise=0.5, least_noise=0.1, is_large=is_large_change_of_share
)
"""For shares: the least noise is that of 1 % of failures, so that a few are no period."""

_OF_STALLS: Final = OF_LOGARITHMS._replace(least_rise=OF_LOGARITHMS.huge_rise)
"""For calls in the order of their ends, where the slower ones gather by chance, too."""

_FREEZE_FACTOR: Final = 3
"""By which factor a freeze exceeds all gaps around it. A log of whole seconds has gaps of a second
everywhere, and may show a freeze of five seconds as one of less than four."""

_SHORTEST: Final = 1e-6
"""The seconds that replace a duration of 0, which has no logarithm."""

_ROUTE: Final = ("service", "operation", "protocol", "model")
"""The columns whose values each have their own usual duration."""

COLUMNS: Final[dict[str, Any]] = {
    "time": pl.Float64,
    "end": pl.Float64,
    "finding": pl.String,
    "count": pl.Int64,
    "duration": pl.Float64,
    "baseline": pl.Float64,
    "error_ratio": pl.Float64,
    "usual_error_ratio": pl.Float64,
    "score": pl.Float64,
    "episode": pl.Int64,
    "is_start": pl.Boolean,
    "spread": pl.Float64,
    "points": pl.Int64,
}

ROW: Final = "__row"
_END, _FAILED, _SLOWNESS = "__end", "__failed", "__slowness"

IS_OK: Final = pl.col("outcome").cast(pl.String).eq_missing("ok")
"""Whether a call has succeeded."""


class _Period(NamedTuple):
    """The numbers of some calls in the order of their starts, and what is unusual about them."""

    calls: Numbers
    score: float
    findings: frozenset[str]

    @property
    def begin(self) -> int:
        return int(self.calls[0])

    @property
    def end(self) -> int:
        return int(self.calls[-1]) + 1


@dataclass(frozen=True, eq=False)
class Group:
    """What the search saw in the calls of one group, beside their periods.

    Attributes:
        key: Its values in the columns of the groups.
        is_judged: Whether it has enough calls to show what is usual.
        drift: The logarithm of the factor by which its durations changed steadily.
        usual_calls: The number of its calls outside all periods.
        usual_failures: How many of these failed.
        doubt: The calls and a large rise in them that may be chance, if the group has no period.
        has_clear_period: Whether it has a period that its heavy tail does not explain.
    """

    key: tuple[Any, ...]
    is_judged: bool
    drift: float
    usual_calls: int
    usual_failures: int
    doubt: tuple[pl.DataFrame, _Period] | None
    has_clear_period: bool

    @cached_property
    def undecided(self) -> dict[str, Any] | None:
        """The row of that rise. It takes several queries, which a search of many groups avoids."""
        if self.doubt is None:
            return None
        calls, rise = self.doubt
        return dict(zip(COLUMNS, _describe_periods(calls, [rise])[0], strict=False))


class Search(NamedTuple):
    """The periods of some calls, with the `ROW` of each one's most unusual call, and the groups."""

    periods: pl.DataFrame
    groups: list[Group]


def periods_of_calls(calls: pl.DataFrame, groups: Sequence[str] = ()) -> pl.DataFrame:
    """Return the periods of a recording's calls, as if each group were given alone."""
    return search_outermost(calls, groups).periods.drop(ROW)


def search_outermost(calls: pl.DataFrame, groups: Sequence[str] = ()) -> Search:
    """Search those of a recording's calls that are not part of another one of their group."""
    outermost = drop_nested(calls, groups).with_row_index(ROW)
    by_start = order_by_start(outermost, "time", groups, has_dates=False)
    return search_calls(by_start, groups)


def drop_nested(calls: pl.DataFrame, groups: Sequence[str]) -> pl.DataFrame:
    """Return the calls that are not part of another call of their group."""
    if "parent" not in calls.columns or not calls["parent"].count():
        return calls
    enclosing = calls.select(*groups, parent=pl.col("sequence").cast(calls.schema["parent"]))
    keys = [*groups, "parent"]
    return calls.join(enclosing, on=keys, how="anti", nulls_equal=True, maintain_order="left")


def order_by_start(
    calls: pl.DataFrame, time: str, groups: Sequence[str] = (), *, has_dates: bool
) -> pl.DataFrame:
    """Return the calls in the order in which they began, with that moment as their `time`.

    After a freeze, all waiting calls end together, so their ends would not show when it began.
    """
    end = pl.col("time").cast(pl.Float64)
    duration = pl.col("duration").cast(pl.Float64)
    duration = pl.when(duration.is_finite()).then(duration).otherwise(0).clip(0)
    if time == "start":
        start, end = end, end + duration
    elif time != "time":  # the user chose another clock
        start = end
    elif calls.schema["start"].is_numeric() and not has_dates:
        start = pl.col("start").cast(pl.Float64).fill_nan(None).fill_null(end)
    else:
        start = end - duration
    # A log begins with an end. Of the calls that began earlier, it has only the slow ones.
    place = pl.when(pl.col("time") >= per_group(pl.min(_END), groups)).then("time").otherwise(_END)
    return calls.with_columns(end.alias(_END), time=start).sort(place, maintain_order=True)


def search_calls(
    calls: pl.DataFrame, groups: Sequence[str] = (), most_blocks: int = MOST_BLOCKS
) -> Search:
    """Search each group in a result of `order_by_start`, which also has a column `ROW`.

    The columns are prepared for all groups at once, so a group without a period needs no query.
    """
    is_measured = IS_OK & pl.col("duration").cast(pl.Float64).is_finite().fill_null(value=False)
    measured = calls.select(is_measured).to_series()
    slowness = np.full(len(calls), np.nan)
    slowness[measured.to_numpy()] = _relate_to_routes(calls.filter(measured), groups)
    calls = calls.with_columns(
        (~IS_OK).cast(pl.Float64).alias(_FAILED), pl.Series(_SLOWNESS, slowness)
    )
    parts = calls.partition_by(groups, maintain_order=True) if groups else [calls]
    rows, seen = [], []
    for part in filter(len, parts):
        key = tuple(part.item(0, name) for name in groups)
        is_judged = len(part) >= FEWEST_VALUES
        periods, drift, doubt = _find_periods(part, most_blocks) if is_judged else ([], 0.0, None)
        rows += [(*key, *row) for row in _describe_periods(part, periods)]
        is_usual = _outside(periods, len(part))
        failures = part[_FAILED].to_numpy()[is_usual]
        is_clear = not all(_is_in_tail(period, part, is_usual) for period in periods)
        counts = len(failures), int(failures.sum())
        seen.append(Group(key, is_judged, drift, *counts, doubt and (part, doubt), is_clear))
    schema = {name: calls.schema[name] for name in groups} | COLUMNS | {ROW: pl.UInt32}
    return Search(pl.DataFrame(rows, schema=schema, orient="row"), seen)


# -- private ---------------------------------------------------------------------------------------


def _find_periods(
    calls: pl.DataFrame, most_blocks: int
) -> tuple[list[_Period], float, _Period | None]:
    """Return the periods of one group, its `Group.drift`, and without periods an undecided one."""
    failures, slowness = calls[_FAILED].to_numpy(), calls[_SLOWNESS].to_numpy()
    periods = [
        _Period(np.arange(begin, end), score, frozenset({"failing"}))
        for begin, end, score in find_excursions(failures, _OF_FAILURES, most_blocks)
    ]
    numbers = np.flatnonzero(~np.isnan(slowness))
    slowness = slowness[numbers]
    drift = fit_drift(slowness)
    change = float(np.ptp(drift)) if len(drift) else 0.0
    if change >= OF_LOGARITHMS.huge_rise:  # an overload, which is not usual
        drift, change = np.zeros(len(drift)), 0.0
    for begin, end, score in find_excursions(slowness - drift, OF_LOGARITHMS, most_blocks):
        inside = np.arange(numbers[begin], numbers[end - 1] + 1)
        periods.append(_Period(inside, score, frozenset({"slow"})))
    for stall in (*_find_freezes(calls), *_find_releases(calls, numbers, slowness - drift)):
        if not any(each.begin < stall.end and stall.begin < each.end for each in periods):
            periods.append(stall)
    doubt = None if periods else _find_doubt(failures, numbers, slowness - drift)
    if change >= OF_LOGARITHMS.least_rise and not _has_trend(slowness):  # chance tilts a line, too
        change = 0.0
    return _merge_overlaps(periods), change, doubt


def _has_trend(slowness: Numbers) -> bool:
    """Return whether `analytics.trend` would confirm a drift."""
    values = slowness[:: len(slowness) // MOST_BLOCKS + 1]
    places = np.arange(len(values), dtype=np.float64)
    return finding_of(places, values, 0.95, is_seconds=False).trend.direction != "none"


def _find_doubt(failures: Numbers, numbers: Numbers, slowness: Numbers) -> _Period | None:
    """Return a large and lasting rise of the failures, or else of the calls with some numbers."""
    if failures.sum() >= FEWEST_AFFECTED and (rise := find_undecided(failures, _OF_FAILURES)):
        return _Period(np.arange(rise.start, rise.stop), 0.0, frozenset({"failing"}))
    if rise := find_undecided(slowness, OF_LOGARITHMS):
        return _Period(numbers[rise], 0.0, frozenset({"slow"}))
    return None


def _find_freezes(calls: pl.DataFrame) -> Iterator[_Period]:
    """Yield the far slower calls during which no other began, although many were due.

    If a system with few users freezes, each user has only one slow call.
    """
    starts = calls["time"].sort().to_numpy()
    for gap in find_gaps(starts, starts, np.ones(len(starts)), _FREEZE_FACTOR):
        slowness = _relate_to_routes(calls)
        has_waited = calls.select(waits_through(gap.start, gap.end, pl.col("time"), pl.col(_END)))
        is_frozen = has_waited.to_series().to_numpy() & (slowness >= _OF_STALLS.least_rise)
        if len(frozen := np.flatnonzero(is_frozen)):
            others = slowness[np.isfinite(slowness) & ~is_frozen]
            noise = max(float(others.std()), _OF_STALLS.least_noise)
            score = float(slowness[frozen].mean()) * math.sqrt(len(frozen)) / noise
            succeeded = calls[frozen].select(IS_OK).to_series()
            yield _Period(frozen, score, frozenset("slow" if ok else "failing" for ok in succeeded))


def _find_releases(calls: pl.DataFrame, numbers: Numbers, slowness: Numbers) -> Iterator[_Period]:
    """Yield the far slower calls that ended together, as when a lock is released.

    By their starts, they lie among calls of usual length. As with failures, less than 1 % of those
    calls is no period: lasting connections also end together, at a restart.

    Args:
        calls: All calls of a group.
        numbers: Those of them that succeeded.
        slowness: The result of `_relate_to_routes` for these.
    """
    if len(slowness) < FEWEST_VALUES:
        return
    by_end = np.argsort(calls[_END].to_numpy()[numbers], kind="stable")
    values = slowness[by_end]
    if sliding_window_view(values, FEWEST_AFFECTED).mean(axis=1).max() < _OF_STALLS.least_rise:
        return  # this saves the second search in most groups
    for begin, end, score in find_excursions(values, _OF_STALLS):
        period = _Period(np.sort(numbers[by_end[begin:end]]), score, frozenset({"slow"}))
        if end - begin >= _OF_FAILURES.least_rise * (period.end - period.begin):
            yield period


def _relate_to_routes(calls: pl.DataFrame, groups: Sequence[str] = ()) -> np.ndarray:
    """Return the logarithm of each duration, less the median of its route in its group.

    So a time with more calls of a slow route is no slow period. Rare routes share one median.
    """
    logarithm = pl.col("duration").cast(pl.Float64).clip(lower_bound=_SHORTEST).log()
    usual = per_group(logarithm.median(), groups)
    if route := [name for name in _ROUTE if name in calls.columns and name not in groups]:
        is_frequent = pl.len().over([*groups, *route]) >= FEWEST_VALUES
        usual = (
            pl.when(is_frequent).then(logarithm.median().over([*groups, *route])).otherwise(usual)
        )
    return calls.select(logarithm - usual).to_series().to_numpy()


def _merge_overlaps(periods: list[_Period]) -> list[_Period]:
    """Return the periods in their order; those that touch become one."""
    merged: list[_Period] = []
    for period in sorted(periods, key=lambda each: each.begin):
        if not merged or period.begin > merged[-1].end:
            merged.append(period)
            continue
        last = merged[-1]
        both, score = np.union1d(last.calls, period.calls), max(last.score, period.score)
        merged[-1] = _Period(both, score, last.findings | period.findings)
    return merged


def _is_in_tail(period: _Period, calls: pl.DataFrame, is_usual: Numbers) -> bool:
    """Return whether a period is far slower than usual, but hardly slower than the usual p99.

    With heavy tails, a single long call lets a queue grow tenfold. Three in four of the periods in
    such healthy queues were of this kind, and none in queues with exponential times and a fault.
    """
    slowness = calls[_SLOWNESS].to_numpy()
    inside, usual = (part[~np.isnan(part)] for part in (slowness[period.calls], slowness[is_usual]))
    if period.findings != {"slow"} or len(inside) < FEWEST_VALUES or not len(usual):
        return False
    level, (middle, tail) = float(np.median(inside)), np.quantile(usual, [0.5, 0.99])
    is_huge = bool(level - middle >= OF_LOGARITHMS.huge_rise)
    return is_huge and (level <= tail or not OF_LOGARITHMS.is_large(tail, level))


def _outside(periods: list[_Period], count: int) -> Numbers:
    """Return which of so many calls belong to no period."""
    is_outside = np.ones(count, dtype=bool)
    for period in periods:
        is_outside[period.calls] = False
    return is_outside


def _describe_periods(calls: pl.DataFrame, periods: list[_Period]) -> list[tuple[Any, ...]]:
    """Return a row with the values of `COLUMNS` for each period, and its most unusual call.

    That is its slowest call; if calls failed in the period, the slowest of these.
    """
    if not periods:
        return []
    is_usual = _outside(periods, len(calls))
    seconds = pl.col("duration").cast(pl.Float64).fill_nan(None)
    figures = seconds.filter(IS_OK).median(), (~IS_OK).mean()
    usual = calls.select("duration", "outcome").filter(is_usual)
    baseline, usual_errors = usual.select(figures).row(0)
    spread = usual.select(NORMAL_MAD * (seconds.filter(IS_OK) - figures[0]).abs().median()).item()
    rows = []
    for number, period in enumerate(periods):
        inside = calls[period.calls]
        duration, errors = inside.select(figures).row(0)
        when = inside["time"].min(), inside[_END].max()
        what = " and ".join(sorted(period.findings, reverse=True)), len(inside)
        how_much = duration, baseline, errors, usual_errors, period.score
        keys = [~IS_OK, seconds] if "failing" in period.findings else [IS_OK, seconds]
        worst = inside.select(pl.col(ROW).sort_by(keys, maintain_order=True).last()).item()
        rows.append((*when, *what, *how_much, number, True, spread, len(usual), worst))
    return rows
