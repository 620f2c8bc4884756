"""The periods in which calls were slower or failed more often than usual."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.anomalies.gaps import find_gaps, waits_through
from foundation_lab.analytics.stats.decision import is_large_change_of_share
from foundation_lab.analytics.stats.excursions import (
    FEWEST_AFFECTED,
    FEWEST_VALUES,
    MOST_BLOCKS,
    OF_LOGARITHMS,
    USUAL_SHARE,
    Scale,
    find_excursions,
    fit_drift,
    without_drift,
)
from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.analytics.stats.short_arrays import median, quantiles_of, row_means
from foundation_lab.recording.missing_data.unknown_outcomes import HAS_FAILED

OF_FAILURES: Final = Scale(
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
}

SLOW: Final = "slow"
FAILING: Final = "failing"
"""The values of the column `finding`."""

_ROW: Final = "__row"

IS_OK: Final = ~HAS_FAILED
"""Whether a call has succeeded."""


@dataclass(frozen=True)
class Calls:
    """Calls or other work, with an entry in each array for each call.

    Attributes:
        start: When it started.
        end: When it ended.
        duration: Its latency, in any unit; NaN if that is unknown. Late successes have one too.
        failed: 1 for a failure, 0 for a success, and NaN if the end of the run cut it off.
        route: Calls with the same number share their usual duration.
    """

    start: Numbers
    end: Numbers
    duration: Numbers
    failed: Numbers
    route: Numbers

    @classmethod
    def of_rows(cls, rows: pl.DataFrame) -> Calls:
        """Return the calls in some rows."""
        end = pl.col("time").cast(pl.Float64)
        duration = pl.col("duration").cast(pl.Float64)
        duration = pl.when(duration.is_finite()).then(duration)
        start = pl.col("start").cast(pl.Float64).fill_nan(None).fill_null(end)
        names = [name for name in _ROUTE if name in rows.columns]
        route = pl.struct(names).hash().reinterpret(signed=True) if names else pl.lit(0)
        failed = (~IS_OK).cast(pl.Float64)
        columns = rows.select(start=start, end=end, duration=duration, failed=failed, route=route)
        return cls(*(column.to_numpy() for column in columns))

    @classmethod
    def joined(cls, parts: Sequence[Calls]) -> Calls:
        """Return the calls of several parts, one part after the other."""
        return cls(*map(np.concatenate, zip(*(vars(part).values() for part in parts), strict=True)))

    def __len__(self) -> int:
        return len(self.start)

    def __getitem__(self, chosen: Numbers | slice) -> Calls:
        return Calls(*(column[chosen] for column in vars(self).values()))

    @property
    def has_latency(self) -> Numbers:
        """Whether each call succeeded, and its duration is known."""
        return np.asarray((self.failed == 0) & ~np.isnan(self.duration))

    def order(self) -> Numbers:
        """Return the order for a search: by start, since calls end together after a freeze."""
        # A log begins with an end. Of the calls that began earlier, it has only the slow ones.
        is_early = self.start < self.end.min(initial=np.inf)
        return np.argsort(np.where(is_early, self.end, self.start), kind="stable")

    def slowness(self, chosen: Numbers) -> Numbers:
        """Return the logarithm of each chosen duration, less the median of its route; else NaN.

        So a time with more calls of a slow route is no slow period. Rare routes share one median.
        """
        slowness = np.full(len(self), np.nan)
        if chosen.any():
            logarithms = np.log(self.duration[chosen].clip(_SHORTEST))
            usual, routes = np.full(len(logarithms), median(logarithms)), self.route[chosen]
            for members in _positions_by_value(routes) if np.ptp(routes) else ():
                if len(members) >= FEWEST_VALUES:
                    usual[members] = median(logarithms[members])
            slowness[chosen] = logarithms - usual
        return slowness


class UnusualPeriod(NamedTuple):
    """The ascending positions of some calls, and what is unusual about them."""

    calls: Numbers
    score: float
    findings: frozenset[str]

    @property
    def begin(self) -> int:
        """The position of its first call."""
        return int(self.calls[0])

    @property
    def end(self) -> int:
        """The position after its last call."""
        return int(self.calls[-1]) + 1


class PeriodSearch(NamedTuple):
    """Periods, which may overlap; each call's `Calls.slowness`; and its steady drift."""

    periods: list[UnusualPeriod]
    slowness: Numbers
    drift: Numbers


def periods_of_calls(calls: pl.DataFrame, groups: Sequence[str] = ()) -> pl.DataFrame:
    """Return the periods of a recording's calls, as if each group were given alone."""
    outermost, rows = drop_nested(calls, groups), []
    every = Calls.of_rows(outermost)  # one query, however many groups there are
    numbered = outermost.with_row_index(_ROW).select(_ROW, *groups)
    parts = numbered.partition_by(groups, as_dict=True) if groups else {(): numbered}
    for key, part in parts.items():
        own = every[part[_ROW].to_numpy()]
        own = own[own.order()]
        periods = merge_overlaps(find_periods(own).periods)
        rows += [(*key, *row) for row in _describe(own, periods)]
    schema = {name: calls.schema[name] for name in groups} | COLUMNS
    return pl.DataFrame(rows, schema, orient="row")


def drop_nested(calls: pl.DataFrame, groups: Sequence[str]) -> pl.DataFrame:
    """Return the calls that are not part of another call of their group."""
    if "parent" not in calls.columns or not calls["parent"].count():
        return calls
    enclosing = calls.select(*groups, parent=pl.col("sequence").cast(calls.schema["parent"]))
    keys = [*groups, "parent"]
    return calls.join(enclosing, on=keys, how="anti", nulls_equal=True, maintain_order="left")


def find_periods(calls: Calls, most_blocks: int = MOST_BLOCKS) -> PeriodSearch:
    """Search the failures and the typical latency of calls with an outcome, in `Calls.order`."""
    slowness, drift = calls.slowness(calls.has_latency), np.zeros(len(calls))
    if len(calls) < FEWEST_VALUES:
        return PeriodSearch([], slowness, drift)
    periods = [
        UnusualPeriod(np.arange(begin, end), score, frozenset({FAILING}))
        for begin, end, score in find_excursions(calls.failed, OF_FAILURES, most_blocks)
    ]
    timed = np.flatnonzero(calls.has_latency)
    drift[timed] = fit_drift(slowness[timed])
    if np.ptp(drift) >= OF_LOGARITHMS.huge_rise:  # an overload, which is not usual
        drift[:] = 0
    residuals = without_drift(slowness, drift, row_means)[timed]
    for begin, end, score in find_excursions(residuals, OF_LOGARITHMS, most_blocks):
        periods.append(
            UnusualPeriod(np.arange(timed[begin], timed[end - 1] + 1), score, frozenset({SLOW}))
        )
    for stall in (*_find_freezes(calls), *_find_releases(calls, timed, residuals)):
        if not any(each.begin < stall.end and stall.begin < each.end for each in periods):
            periods.append(stall)
    return PeriodSearch(periods, slowness, drift)


def merge_overlaps(periods: Sequence[UnusualPeriod], reach: float = 0) -> list[UnusualPeriod]:
    """Return the periods in their order; those that touch become one.

    So do two whose gap is at most the share `reach` of the shorter one.
    """
    merged: list[UnusualPeriod] = []
    for period in sorted(periods, key=lambda each: each.begin):
        if not merged or period.begin - merged[-1].end > reach * min(
            len(period.calls), len(merged[-1].calls)
        ):
            merged.append(period)
            continue
        last = merged[-1]
        both, score = np.union1d(last.calls, period.calls), max(last.score, period.score)
        merged[-1] = UnusualPeriod(both, score, last.findings | period.findings)
    return merged


def outside(periods: Sequence[UnusualPeriod], count: int) -> Numbers:
    """Return which of so many calls belong to no period."""
    is_outside = np.ones(count, dtype=bool)
    for period in periods:
        is_outside[period.calls] = False
    return is_outside


# -- private ---------------------------------------------------------------------------------------


def _describe(calls: Calls, periods: Sequence[UnusualPeriod]) -> Iterator[tuple[Any, ...]]:
    """Yield the `COLUMNS` of each period."""
    usual = calls[outside(periods, len(calls)) & ~np.isnan(calls.failed)]
    baseline, usual_errors = _median_and_errors(usual)
    for period in periods:
        inside = calls[period.calls]
        duration, errors = _median_and_errors(inside)
        when = float(inside.start.min()), float(inside.end.max())
        what = " and ".join(sorted(period.findings, reverse=True)), len(inside)
        yield *when, *what, duration, baseline, errors, usual_errors, period.score


def _positions_by_value(values: Numbers) -> list[Numbers]:
    order = np.argsort(values, kind="stable")
    return np.split(order, np.flatnonzero(np.diff(values[order])) + 1)


def _median_and_errors(calls: Calls) -> tuple[float | None, float | None]:
    latencies = calls.duration[calls.has_latency]
    typical = median(latencies) if len(latencies) else None
    return typical, float(np.mean(calls.failed == 1)) if len(calls) else None


def _find_freezes(calls: Calls) -> Iterator[UnusualPeriod]:
    """Yield the far slower calls during which no other began, although many were due.

    If a system with few users freezes, each user has only one slow call.
    """
    starts = np.sort(calls.start, kind="stable")
    for gap in find_gaps(starts, starts, np.ones(len(starts)), _FREEZE_FACTOR):
        slowness = calls.slowness(~np.isnan(calls.duration))
        has_waited = waits_through(gap.start, gap.end, pl.lit(calls.start), pl.lit(calls.end))
        is_frozen = pl.select(has_waited).to_series().to_numpy() & (
            slowness >= _OF_STALLS.least_rise
        )
        if len(frozen := np.flatnonzero(is_frozen)):
            others = slowness[np.isfinite(slowness) & ~is_frozen]
            noise = max(float(others.std()), _OF_STALLS.least_noise)
            score = float(slowness[frozen].mean()) * math.sqrt(len(frozen)) / noise
            findings = frozenset(FAILING if failed else SLOW for failed in calls.failed[frozen])
            yield UnusualPeriod(frozen, score, findings)


def _find_releases(calls: Calls, numbers: Numbers, slowness: Numbers) -> Iterator[UnusualPeriod]:
    """Yield the far slower calls that ended together, as when a lock is released.

    By their starts, they lie among calls of usual length. As with failures, less than 1 % of those
    calls is no period: lasting connections also end together, at a restart.

    Args:
        calls: All calls of a group.
        numbers: Those of them that succeeded.
        slowness: The result of `Calls.slowness` for these.
    """
    if len(slowness) < FEWEST_VALUES:
        return
    by_end = np.argsort(calls.end[numbers], kind="stable")
    values = slowness[by_end]
    brief, long = (
        _moving_means(values, max(size, FEWEST_AFFECTED))
        for size in (0, 2 * len(values) // MOST_BLOCKS)
    )
    if (
        min(brief.max(), long.max() - min(quantiles_of(long, [USUAL_SHARE])[0], 0))
        < _OF_STALLS.least_rise
    ):
        return  # this saves the second search in most groups
    for begin, end, score in find_excursions(values, _OF_STALLS):
        period = UnusualPeriod(np.sort(numbers[by_end[begin:end]]), score, frozenset({SLOW}))
        if end - begin >= OF_FAILURES.least_rise * (period.end - period.begin):
            yield period


def _moving_means(values: Numbers, size: int) -> Numbers:
    sums = np.cumsum(np.append(0.0, values))
    return np.asarray((sums[size:] - sums[:-size]) / size)
