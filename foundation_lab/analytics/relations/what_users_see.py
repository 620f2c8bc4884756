"""Which series go together with the latency and the failures of each stream.

When a service becomes slow, every queue in front of it fills, and the queue nearest to the users
correlates best with their latency. So the strongest correlation often names a victim. The own time
and the errors of a service do not depend on the delays of others, and are named first.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.named_series.grid import METRIC, STREAM
from foundation_lab.analytics.named_series.of_services import (
    ERRORS,
    LOAD,
    LOSSES,
    OWN_ERRORS,
    OWN_TIME,
    QUEUE,
    REFUSALS,
    TIMEOUTS,
)
from foundation_lab.analytics.named_series.of_work import FAILURES, LATENCY, OPEN_WORK, RATE
from foundation_lab.analytics.outcomes import (
    is_large_change,
    is_large_change_of_share,
    is_large_correlation,
)
from foundation_lab.analytics.relations.best_lags import FEWEST_PAIRS, Lagged, best_lags
from foundation_lab.analytics.relations.compared_series import MOST_GROUPS, level_constant
from foundation_lab.analytics.relations.correlation_significance import (
    SIGNIFICANT,
    Pairs,
    clear_lags,
    deviations,
    p_values,
)
from foundation_lab.analytics.relations.pairs import PAIRS, table_of_pairs

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.floats import Numbers
    from foundation_lab.analytics.named_series.table import SeriesTable

OF_A_STREAM: Final = f"^({LATENCY}|{FAILURES}) of "
"""The pattern for the name of a series that this module explains."""

IS_OF_A_STREAM: Final = pl.col("second").str.contains(OF_A_STREAM)
"""Whether a row of `correlations` is one of this module."""

MOST_TARGETS: Final = 24
"""The series of streams that are explained; each further one makes the test stricter."""

_EXPLANATIONS: Final = {
    LATENCY: ({OWN_TIME, LOSSES, TIMEOUTS}, {QUEUE}, {RATE, LOAD}, {ERRORS, OWN_ERRORS}),
    FAILURES: ({OWN_TIME, LOSSES, TIMEOUTS, ERRORS, OWN_ERRORS}, {QUEUE}, {RATE, LOAD}, {REFUSALS}),
}
"""The sorts of explanation in the order in which they are named. A high utilisation and the delays
of other streams accompany each of them, and are named only if nothing else is."""

_FEWEST_FAILURES: Final = 10
"""Fewer failures than this matter less than the latency of all the other work."""

_MODERATE: Final = 0.3
"""A weaker correlation explains less than a tenth of the variance, and is not named."""

_COVERED: Final = 0.5
"""The share of the range of a stream's series within which another one must have values to be
named. A replica that was stopped before an incident does not explain it."""

_SAME_VALUES: Final = 0.1
"""The share of its spread by which a series may differ from one that it repeats. The caller of a
service adds a little to each duration, and its call may end in the next window."""

_SAME_CALLS: Final = 0.02
"""Likewise, the share by which their counts may differ."""

_TIE: Final = 0.02
"""Correlations that differ by less than this do not say which service matters more."""

Row = dict[str, Any]


class NamedSeries(NamedTuple):
    """One series of a table; `values` has NaN for a window without one."""

    name: str
    subject: str
    measure: str
    role: str
    unit: str
    values: Numbers
    counts: Numbers

    @property
    def known(self) -> Numbers:
        """Its values."""
        return np.asarray(self.values[np.isfinite(self.values)])

    @property
    def varies(self) -> bool:
        """Whether it has two different values."""
        return bool(deviations(self.values).any())

    @property
    def is_comparable(self) -> bool:
        """Whether it can have a correlation."""
        return len(self.known) >= FEWEST_PAIRS and self.varies


class Explained(NamedTuple):
    """The latency or the failures of a stream, and what goes together with it.

    Attributes:
        target: The series.
        pairs: Its rows of `correlations`, the named ones first.
        named: The rows that a caption names, the most telling first.
        tied: The other subjects in which the first of these correlates as much.
        repeats: The series that hold the same calls and values.
    """

    target: NamedSeries
    pairs: pl.DataFrame
    named: list[Row]
    tied: list[str]
    repeats: list[NamedSeries]


def has_streams(rows: pl.DataFrame) -> bool:
    """Return whether a table of series has the latency or the failures of a stream."""
    is_seen = (pl.col("role") == STREAM) & pl.col("measure").is_in([LATENCY, FAILURES])
    return bool(rows.select(is_seen.any()).item())


def explain(table: SeriesTable[Any], steps: int) -> list[Explained]:
    """Return what goes with each series that users see, those that change most first.

    Args:
        table: Series, among which are those of streams.
        steps: The largest lag to try, in windows.
    """
    every = [_named_series(rows) for rows in table.rows.partition_by("series", maintain_order=True)]
    seen = sorted(filter(_is_seen, every), key=_importance, reverse=True)
    targets = [series for series in seen if series.is_comparable][:MOST_TARGETS]
    # Open work is the rate times the latency (Little's law), so it explains nothing.
    others = [
        series
        for series in every
        if not _is_seen(series) and (series.role, series.measure) != (STREAM, OPEN_WORK)
        if series.is_comparable
    ]
    if len(others) > MOST_GROUPS:
        others = sorted(others, key=lambda series: -series.counts.sum())[:MOST_GROUPS]
    pairs = _pairs(targets, others, steps, table.window)
    by_name = {series.name: series for series in every}
    return [_explained(target, pairs.filter(second=target.name), by_name) for target in seen]


def _named_series(rows: pl.DataFrame) -> NamedSeries:
    labels = rows.select("series", "subject", "measure", "role", "unit").row(0)
    values = rows["value"].to_numpy()
    is_duration = labels[2] in {LATENCY, OWN_TIME}
    values = level_constant(values) if is_duration else values
    return NamedSeries._make([*labels, values, rows["count"].to_numpy()])


def _is_seen(series: NamedSeries) -> bool:
    return series.role == STREAM and series.measure in {LATENCY, FAILURES}


def _importance(target: NamedSeries) -> tuple[int, float]:
    """Return a key that puts a large change of failures first, and then one of a latency."""
    if not target.varies:
        return 0, 0.0
    low, high = float(target.known.min()), float(target.known.max())
    if target.measure == LATENCY:
        return (3 if is_large_change(low, high) else 2), float(target.known.var())
    # In a window with little work, the share of failures varies widely by chance.
    counts = target.counts[np.isfinite(target.values)].clip(1)
    failed = float(target.known @ counts)
    share = failed / counts.sum()
    excess = float(target.known.var() - np.mean(share * (1 - share) / counts))
    is_large = is_large_change_of_share(low, high) and failed >= _FEWEST_FAILURES
    return (4 if is_large else 1), excess


def _pairs(
    targets: list[NamedSeries], others: list[NamedSeries], steps: int, window: float
) -> pl.DataFrame:
    """Return a row for each target with each other series; the target is the `second`."""
    series = [*targets, *others]
    if not targets or len(series) < 2:
        return pl.DataFrame(schema=PAIRS)
    values = np.array([one.values for one in series])
    found = best_lags(values, steps, len(targets))
    target, other, lag = found.pairs
    found = found._replace(pairs=Pairs(other, target, -lag))
    # A stream's failures and its latency are two sides of one trouble, and not cause and effect.
    streams = np.array([one.subject if _is_seen(one) else "" for one in series])
    is_own_arrival = np.array([_own_arrivals(one, series) for one in targets])
    is_apart = (streams[target] != streams[other]) & ~is_own_arrival[target, other]
    found = found.take(is_apart & np.isfinite(found.correlation))
    if not len(found.correlation):
        return pl.DataFrame(schema=PAIRS)
    found, chances, is_lag_clear = _at_clear_lags(values, found, steps)
    is_repeat = [
        _repeats(series[other], series[target])
        for other, target, _ in zip(*found.pairs, strict=True)
    ]
    return table_of_pairs(
        [one.name for one in series],
        found,
        window,
        p_value=chances,
        is_lag_clear=is_lag_clear,
        is_repeat=np.array(is_repeat),
    ).drop_nulls("correlation")


def _own_arrivals(target: NamedSeries, series: Sequence[NamedSeries]) -> list[bool]:
    """Return for each series whether it counts only the work of a target whose work is sparse.

    If most values rest on one piece of work, such a rate only says whether that piece began in the
    window in which it ended. It would go against everything that takes long, such as a timeout.
    """
    is_sparse = np.median(target.counts[np.isfinite(target.values)]) <= 1
    own_rates = [one for one in series if (one.subject, one.measure) == (target.subject, RATE)]
    if not is_sparse or not own_rates:
        return [False] * len(series)
    return [
        one.measure in {RATE, LOAD} and np.array_equal(one.counts, own_rates[0].counts)
        for one in series
    ]


def _at_clear_lags(values: Numbers, found: Lagged, steps: int) -> tuple[Lagged, Numbers, Numbers]:
    """Return the pairs without the lags that are not clear, their p-values, and which lags are.

    Most relations have no lag, and would be lost in a correction for all lags. So the test without
    a lag gets half of the permitted error, and all other lags share the other half.
    """
    count, tests = len(found.correlation), 2 if steps else 1
    unshifted = found.pairs._replace(lag=np.zeros(count, np.int64))
    at_once = tests * p_values(values, unshifted, found.unshifted, found.unshifted_windows, count)
    lagged = at_once
    if steps:
        tried = (2 * steps + 1) * count
        lagged = tests * p_values(values, found.pairs, found.correlation, found.windows, tried)
    is_clear = clear_lags(values, found, lagged)
    stated = found._replace(
        pairs=found.pairs._replace(lag=np.where(is_clear, found.pairs.lag, 0)),
        correlation=np.where(is_clear, found.correlation, found.unshifted),
        windows=np.where(is_clear, found.windows, found.unshifted_windows),
    )
    return stated, np.minimum(np.where(is_clear, lagged, at_once), 1), is_clear


def _repeats(other: NamedSeries, target: NamedSeries) -> bool:
    """Return whether two series measure the same calls, and have the same values."""
    if other.unit != target.unit or other.role == METRIC:
        return False
    if np.abs(other.counts - target.counts).sum() > _SAME_CALLS * target.counts.sum():
        return False
    distance = np.sqrt(np.nanmean((other.values - target.values) ** 2))
    return bool(distance <= _SAME_VALUES * target.known.std())


def _explained(
    target: NamedSeries, pairs: pl.DataFrame, series: dict[str, NamedSeries]
) -> Explained:
    pairs = pairs.sort(pl.col("correlation").abs(), descending=True, maintain_order=True)
    rows = [
        row
        for row in pairs.filter(~pl.col("is_repeat")).iter_rows(named=True)
        if _may_explain(series[row["first"]], target, series)
    ]
    repeats = [series[name] for name in pairs.filter("is_repeat")["first"]]
    repeats = [other for other in repeats if _may_explain(other, target, series)] or repeats
    named = _explanations(rows, series, _EXPLANATIONS[target.measure])
    if not named and not repeats:
        notable = filter(_is_notable, rows)
        named = sorted(notable, key=lambda row: _is_seen(series[row["first"]]))[:1]
    tied = []
    if named:
        best = series[named[0]["first"]]
        tied = [
            series[row["first"]].subject
            for row in rows
            if row is not named[0] and series[row["first"]].measure == best.measure
            if best.role != METRIC and abs(row["correlation"] - named[0]["correlation"]) < _TIE
        ]
    places = {row["first"]: place for place, row in enumerate(named)}
    place = pl.col("first").replace_strict(places, default=len(places), return_dtype=pl.Int64)
    return Explained(target, pairs.sort(place, maintain_order=True), named, tied, repeats)


def _may_explain(other: NamedSeries, target: NamedSeries, series: dict[str, NamedSeries]) -> bool:
    if other.measure == ERRORS and f"{OWN_ERRORS} of {other.subject}" in series:
        return False  # these include the errors of others
    in_common = target.values[np.isfinite(target.values) & np.isfinite(other.values)]
    return bool(len(in_common) and np.ptp(in_common) >= _COVERED * np.ptp(target.known))


def _explanations(
    rows: list[Row], series: dict[str, NamedSeries], sorts: Sequence[set[str]]
) -> list[Row]:
    """Return the strongest row of each sort of explanation, given rows in order of strength.

    A cause rises with the trouble, and does not follow it. What falls, such as the load behind a
    breaker, is a consequence.
    """
    rising = [row for row in rows if row["correlation"] > 0 and row["lag"] >= 0]
    large = [row for row in rising if is_large_correlation(row["correlation"])]
    significant = [row for row in rising if _is_notable(row)]
    for candidates in (large, significant):
        best = [
            next((row for row in candidates if series[row["first"]].measure in measures), None)
            for measures in sorts
        ]
        if named := [row for row in best if row is not None]:
            return (
                named if candidates is large else [max(named, key=lambda row: row["correlation"])]
            )
    return []


def _is_notable(row: Row) -> bool:
    """Return whether a correlation is large, or else significant and not weak."""
    strength = abs(row["correlation"])
    return is_large_correlation(strength) or (
        row["p_value"] < SIGNIFICANT and strength >= _MODERATE
    )
