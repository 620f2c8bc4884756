"""Percentiles of a column, per group."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple, cast

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.percentiles.wording import listed
from foundation_lab.analytics.arguments import group_columns, require_confidence
from foundation_lab.analytics.display import About, described, statistics_of
from foundation_lab.analytics.frames import (
    Frame,
    Rows,
    describe,
    has_time,
    in_order,
    sorted_by_time,
    values_of,
)
from foundation_lab.analytics.metrics.definitions import LATENCY, percentiles_of
from foundation_lab.analytics.named_series.parts import (
    MOST_NAMED,
    Part,
    parts_of,
    series_instead,
)
from foundation_lab.analytics.named_series.table import holds_series
from foundation_lab.analytics.outcomes import rests_on_one_run
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.selection import selects
from foundation_lab.analytics.stats.autocorrelation import is_correlated
from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.analytics.stats.intervals import clustered_interval
from foundation_lab.analytics.stats.quantiles import (
    VALUE,
    NumberList,
    as_quantiles,
    measured,
    quantile_names,
)
from foundation_lab.analytics.subjects import (
    failures,
    messages_instead,
    mixes_requests,
    note_on_overdue,
    service_calls_instead,
)
from foundation_lab.clock import Moment
from foundation_lab.formatting import count_text
from foundation_lab.presentation.prose import code
from foundation_lab.presentation.values import NUMBER, SECONDS, Formatter
from foundation_lab.recording import dataframes
from foundation_lab.recording.recording import Recording


@selects()
def percentiles(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str = "duration",
    by: str | Sequence[str] = (),
    q: float | NumberList = (0.5, 0.9, 0.95, 0.99),
    *,
    confidence: float | None = None,
    client: str | None = None,
    outcome: str | None = None,
    start: Moment | None = None,
    end: Moment | None = None,
) -> Frame:
    """Compute the percentiles, mean, minimum and maximum of a column.

    For a recording, this function pools all calls. If the calls are nested or belong to several
    streams, the caption and the plot show the percentiles for each stream. To get request latency
    in the table, pass `recording.requests`, or use `lab.percentiles`, which returns one row per
    stream.

    A wide dataframe without a `duration` column, imported metrics and the result of `time_series`
    yield one row per series, with its name in a leading `series` column.

    Quantiles are interpolated linearly: among n sorted values, quantile q is at the zero-based
    position (n - 1) q. This is NumPy's default, and definition 7 in Hyndman and Fan, "Sample
    Quantiles in Statistical Packages", The American Statistician 50 (1996).

    Confidence intervals are bounded by order statistics whose ranks follow from the binomial
    distribution (Conover, "Practical Nonparametric Statistics", 1999, section 3.2). If the data has
    a `time`, `start` or `timestamp` column, they are widened for autocorrelation, as in
    `compare_samples`. An interval for autocorrelated values still describes only a single run, and
    the result carries a caveat to that effect (see `conclusion`).
    Each interval is computed separately, so that of p95 may reach beyond that of p99.

    A sweep has a row per setting and stream, whose pooled percentiles are accurate to 1.6%.

    Args:
        frame: A recording, or a polars or pandas dataframe with rows in any order. Pass a dict of
            runs to analyse each one, with its key in a leading `run` column. Pass the result of
            `lab.sweep` to combine its replications.
        column: The numeric column to summarise. Null and NaN values are ignored.
        by: Columns to group by. By default, all rows form one group.
        q: One or more quantiles between 0 and 1.
        confidence: The confidence level, such as 0.95. By default, no intervals are computed.
        client: Only include this client's requests.
        outcome: Only include work with this outcome, such as ``"ok"``.
        start: Only include work that started at or after this time, such as ``120`` (seconds),
            ``"2m"`` or ``"12:05"``.
        end: Only include work that started before this time.

    Returns:
        One row per group, in order of first appearance, with the `by` columns, `count` (excluding
        null and NaN), `mean`, `min`, `max` and one column per quantile, such as `p50`, `p99` or
        `p99_9`. The statistics are Float64 in the unit of `column`, and null for an empty group.
        With `confidence`, each quantile also has bounds such as `p50_low` and `p50_high`, which are
        null if there are too few values.

    Raises:
        ValueError: If a column is missing or not numeric, `q` is empty or contains a duplicate or a
            value outside 0 to 1, `confidence` is not between 0 and 1, or a `by` column clashes with
            a result column.

    Examples:
        >>> import polars as pl
        >>> calls = pl.DataFrame({"service": ["db"] * 5, "duration": [1.0, 2.0, 3.0, 4.0, 5.0]})
        >>> percentiles(calls, by="service", q=(0.5, 0.9)).row(0)
        ('db', 5, 3.0, 1.0, 5.0, 3.0, 4.6)
    """
    del client, outcome, start, end  # applied by the decorator
    if isinstance(frame, Mapping | Sweep):
        of_runs = for_each_run(percentiles, frame, column, by=by, q=q, confidence=confidence)
        return cast("Frame", of_runs)
    q = as_quantiles(q)
    names = quantile_names(q)
    if confidence is not None:
        confidence = require_confidence(confidence)
    if column == "duration" and not by and (held := series_instead(frame, [column], None)):
        return cast("Frame", _of_series(frame, held[1], q, confidence))
    given = service_calls_instead(messages_instead(frame, by, column), by, column)
    rows, column, back = values_of(given, column)
    groups = group_columns(rows, by, reserved=["count", "mean", "min", "max", *names], given=given)
    whole = _table(rows, column, groups, q, confidence)
    about = describe("percentiles", "Percentiles of {}", given, rows, column, groups=groups)

    pooled = [] if groups else parts_of(frame, rows, column)
    is_mixed = (
        isinstance(given, Recording) and column == "duration" and mixes_requests(given, groups)
    )
    tables = [whole]
    if len(pooled) > 1 or (pooled and is_mixed):
        tables += [_table(part.rows, part.column, (), q, confidence) for part in pooled]
        pairs = zip(pooled, tables[1:], strict=True)
        in_table = [part for part, table in pairs if table.rows.equals(whole.rows)]
        opening = _lead(in_table, q) or _of_table(whole, pooled[0], q)
        lead = tuple(dict.fromkeys([*opening, *_lead(pooled, q)]))
        about = replace(about, lead=lead, parts=_results(pooled, tables[1:]))
    elif is_mixed and len(requests := cast("Recording", given).requests):
        part = Part("requests", requests, column, is_seconds=True, noun="request")
        about = replace(about, lead=(*_of_table(whole, part, q), *_lead([part], q)))
    elif pooled and pooled[0].is_named_stream and len(pooled[0].rows) == len(rows):
        about = replace(about, lead=_lead(pooled, q))
    if any(table.is_correlated for table in tables):
        about = replace(about, cautions=(*about.cautions, rests_on_one_run(frame)))
    return back(whole.rows, replace(about, cautions=(*note_on_overdue(given), *about.cautions)))


class _Table(NamedTuple):
    """The rows of a result, and whether it has intervals of correlated values."""

    rows: pl.DataFrame
    is_correlated: bool = False


def _table(
    rows: pl.DataFrame,
    column: str,
    groups: Sequence[str],
    q: Sequence[float],
    confidence: float | None,
) -> _Table:
    original, is_series = rows, confidence is not None and has_time(rows)
    if is_series:
        rows = sorted_by_time(rows)
    values = measured(rows, column)
    value = pl.col(VALUE).drop_nulls() if values.null_count() else pl.col(VALUE)
    # Lists hold the values of a group side by side, so that every statistic reads them fast.
    if groups:
        given = rows.select(*groups, values)
        lists = given.group_by(groups, maintain_order=True).agg(value)
    else:
        lists = values.to_frame().select(value.implode())
    of_group = pl.col(VALUE).list
    element = pl.element()
    found = lists.select(
        *groups,
        of_group.len().cast(pl.Int64).alias("count"),
        of_group.mean().alias("mean"),
        of_group.min().alias("min"),
        of_group.max().alias("max"),
        *(
            of_group.eval(element.quantile(level, interpolation="linear")).list.first().alias(name)
            for level, name in zip(q, quantile_names(q), strict=True)
        ),
        *([] if confidence is None else [of_group.sort().alias(_SORTED)]),
    )
    if confidence is None:
        return _Table(found)
    found = _with_intervals(found, q, confidence)
    if not is_series:
        return _Table(found)
    found = in_order(_widened(found, lists[VALUE], q, confidence), original, groups)
    return _Table(found, any(map(_is_correlated, lists[VALUE])))


# -- Streams and series ----------------------------------------------------------------------------


def _of_series(
    source: object, series: Sequence[Part], q: Sequence[float], confidence: float | None
) -> object:
    """Return the result with a row for each series."""
    tables = [_table(part.rows, part.column, (), q, confidence) for part in series]
    nothing = _table(pl.DataFrame(schema={"value": pl.Float64}), "value", (), q, confidence)
    found = pl.concat([nothing.rows.clear(), *(table.rows for table in tables)])
    found.insert_column(0, pl.Series("series", [part.name for part in series], pl.String))
    is_seconds = all(part.is_seconds for part in series)
    about = About(
        "percentiles",
        f"Percentiles of {series[0].name if len(series) == 1 else f'{len(series):,} series'}",
        count_text(int(found["count"].sum()), "value"),
        column="value",
        is_seconds=is_seconds,
        seconds=statistics_of(found) if is_seconds else (),
        groups=("series",),
        parts=_results(series, tables),
    )
    if holds_series(source) and not isinstance(source, Recording):
        note = "these are percentiles of windows; individual requests vary more widely"
        about = replace(about, notes=(note,))
    if any(table.is_correlated for table in tables):
        about = replace(about, cautions=(rests_on_one_run(source),))
    return described(dataframes.like(source, found), about)


def _results(parts: Sequence[Part], tables: Sequence[_Table]) -> dict[str, pl.DataFrame]:
    """Return the row of each part as a result of its own, which knows its unit."""
    return {
        part.name: described(
            table.rows,
            About("percentiles", column=part.column, is_seconds=part.is_seconds),
        )
        for part, table in zip(parts, tables, strict=True)
    }


def _of_table(table: _Table, part: Part, q: Sequence[float]) -> tuple[str, ...]:
    """Return a clause on the pooled row, which must precede the figures that it does not show."""
    if len(table.rows) != 1 or not table.rows["count"].item():
        return ()
    named = table.rows.select(quantile_names(q)).row(0, named=True)
    numbers = listed(named, SECONDS if part.is_seconds else NUMBER, Formatter())
    return (f"pooled {LATENCY if part.column == 'duration' else part.column}: {numbers}",)


def _lead(parts: Sequence[Part], q: Sequence[float]) -> tuple[str, ...]:
    """Return the percentiles of the slowest streams, which the pooled table does not show."""
    ranked = []
    for part in parts:
        has_failures = bool(failures(part.rows))
        successes = part.rows.filter(outcome="ok") if has_failures else part.rows
        found = percentiles_of(measured(successes, part.column).drop_nulls().to_numpy(), q)
        named = dict(zip(quantile_names(q), found, strict=True))
        numbers = listed(named, SECONDS if part.is_seconds else NUMBER, Formatter())
        quantity = LATENCY if part.column == "duration" else part.column
        clause = f"{code(part.name)} {quantity}{' excluding failures' * has_failures}: {numbers}"
        ranked.append((np.nan_to_num(max(found), nan=np.inf), clause))
    return tuple(clause for _, clause in sorted(ranked, reverse=True)[:MOST_NAMED])


# -- Intervals -------------------------------------------------------------------------------------

_SORTED: Final = "__sorted"
_SHORTEST_SERIES: Final = 20  # fewer values say nothing about their autocorrelation


def _is_correlated(series: pl.Series) -> bool:
    values = series.to_numpy()
    values = values[np.isfinite(values)]
    return len(values) >= _SHORTEST_SERIES and is_correlated(values)


def _with_intervals(found: pl.DataFrame, q: Sequence[float], confidence: float) -> pl.DataFrame:
    """Return the result with the ends of the intervals in place of the sorted values."""
    counts = found["count"].to_numpy()
    outside = (1 - confidence) / 2
    for name, each in zip(quantile_names(q), q, strict=True):
        # Of n values, the number below the quantile is binomial.
        low = _binomial_quantile(outside, counts, each) - 1
        high = _binomial_quantile(1 - outside, counts, each)
        for end, places in (("low", low), ("high", np.where(high < counts, high, -1))):
            index = pl.Series(places, dtype=pl.Int64)
            at = pl.lit(index.set(index < 0, None))
            ends = pl.col(_SORTED).list.get(at, null_on_oob=True)
            found = found.with_columns(ends.alias(f"{name}_{end}"))
    return found.drop(_SORTED)


def _binomial_quantile(share: float, trials: Numbers, chance: float) -> Numbers:
    """Return the lowest numbers of successes whose cumulative probability reaches `share`."""
    from scipy.special import betaincc  # noqa: PLC0415 - scipy is slow to import

    low, high = np.zeros(len(trials), np.int64), trials.astype(np.int64)
    while (low < high).any():
        middle = (low + high) // 2
        is_too_low = (low < high) & (betaincc(middle + 1, trials - middle, chance) < share)
        low, high = np.where(is_too_low, middle + 1, low), np.where(is_too_low, high, middle)
    return low


def _widened(
    found: pl.DataFrame, series: pl.Series, q: Sequence[float], confidence: float
) -> pl.DataFrame:
    """Return the result with wider intervals for the groups whose values come in clusters."""
    names = [f"{name}_{end}" for name in quantile_names(q) for end in ("low", "high")]
    ends = found.select(names).to_numpy().copy()
    for row in np.flatnonzero(found["count"] >= _SHORTEST_SERIES):
        values = series[int(row)].to_numpy()
        values = values[np.isfinite(values)]
        ordered = np.sort(values)
        for each, own in zip(q, ends[row].reshape(-1, 2), strict=True):
            if len(values) > 1 and (wide := clustered_interval(values, ordered, each, confidence)):
                own[:] = np.minimum(own[0], wide[0]), np.maximum(own[1], wide[1])
    return found.with_columns(
        pl.Series(name, end, nan_to_null=True) for name, end in zip(names, ends.T, strict=True)
    )
