"""Percentiles of a column, per group."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Final, cast

import numpy as np
import polars as pl

from foundation_lab._suggestions import explains_keywords
from foundation_lab.analytics.arguments import group_columns, require_confidence
from foundation_lab.analytics.floats import Numbers
from foundation_lab.analytics.frames import (
    Frame,
    Rows,
    describe,
    has_time,
    in_order,
    sorted_by_time,
    values_of,
)
from foundation_lab.analytics.quantiles import (
    VALUE,
    as_quantiles,
    measured,
    quantile_names,
    quantiles,
)
from foundation_lab.analytics.runs import Runs, Sweep, for_each_run
from foundation_lab.analytics.samples.intervals import clustered_interval, is_too_short
from foundation_lab.analytics.subjects import messages_instead, mixes_requests
from foundation_lab.formatting import count_text, duration_text
from foundation_lab.recording.recording import Recording


@explains_keywords
def percentiles(
    frame: Rows[Frame] | Runs[Frame] | Sweep,
    column: str = "duration",
    by: str | Sequence[str] = (),
    q: float | Sequence[float] = (0.5, 0.9, 0.95, 0.99),
    *,
    confidence: float | None = None,
) -> Frame:
    """Return the percentiles, mean, minimum and maximum of a column.

    Quantiles are interpolated linearly: with n sorted values, quantile q lies at position (n - 1) q
    counted from 0. This is definition 7 of Hyndman and Fan, "Sample Quantiles in Statistical
    Packages", The American Statistician 50 (1996), and numpy's default. Null and NaN are ignored.

    A recording stands for all its calls. If they are nested, the caption begins with the
    percentiles of the requests; to have these in the frame, give `recording.requests`.

    Args:
        frame: Rows to summarise, in any order; a frame of polars or pandas.
            A dict of runs gives the result of each, with its key in a first column `run`.
        column: Numeric column to summarise.
        by: Columns to group by; without any, the whole frame is one group.
        q: One or several quantiles between 0 and 1.
        confidence: Confidence level of the intervals, such as 0.95; by default there are none. An
            interval lies between two of the sorted values (order statistics), whose ranks follow
            from the binomial distribution: Conover, "Practical Nonparametric Statistics" (1999),
            section 3.2. If the frame has a column `time`, `start` or `timestamp`, the interval is
            widened for autocorrelation, as in `compare_samples`. The caption says if the series
            is too short for that, as that of a busy queue often is.

    Returns:
        One row per group, in order of first appearance: the columns of `by`, `count` (values that
        are neither null nor NaN), `mean`, `min`, `max`, then one column per quantile, named `p50`,
        `p99`, `p99_9`. All but `count` are Float64 in the unit of `column`, and null for a group
        without values. With `confidence`, `p50_low` and `p50_high` follow for each quantile, null
        where there are too few values.

    Raises:
        ValueError: A column is unknown or not numeric, `q` is empty, has a duplicate or a value
            outside 0 to 1, `confidence` is not between 0 and 1, or a column of `by` has the name of
            a result column.

    Examples:
        >>> import polars as pl
        >>> calls = pl.DataFrame({"service": ["db"] * 5, "duration": [1.0, 2.0, 3.0, 4.0, 5.0]})
        >>> percentiles(calls, by="service", q=(0.5, 0.9)).row(0)
        ('db', 5, 3.0, 1.0, 5.0, 3.0, 4.6)
    """
    if isinstance(frame, Mapping | Sweep):
        of_runs = for_each_run(percentiles, frame, column, by=by, q=q, confidence=confidence)
        return cast("Frame", of_runs)
    frame = messages_instead(frame, by, column)
    rows, column, back = values_of(frame, column)
    q = as_quantiles(q)
    names = quantile_names(q)
    groups = group_columns(rows, by, reserved=["count", "mean", "min", "max", *names], given=frame)
    if confidence is not None:
        confidence = require_confidence(confidence)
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
    each = pl.col(VALUE).list
    element = pl.element()
    found = lists.select(
        *groups,
        each.len().cast(pl.Int64).alias("count"),
        each.mean().alias("mean"),
        each.min().alias("min"),
        each.max().alias("max"),
        *(
            each.eval(element.quantile(level, interpolation="linear")).list.first().alias(name)
            for level, name in zip(q, names, strict=True)
        ),
        *([] if confidence is None else [each.sort().alias(_SORTED)]),
    )
    if confidence is not None:
        found = _with_intervals(found, q, confidence)
        if is_series:
            found = in_order(_widened(found, lists[VALUE], q, confidence), original, groups)
    about = describe("percentiles", "Percentiles of {}", frame, rows, column, groups=groups)
    if is_series and (short := sum(map(_is_too_short, lists[VALUE]))):
        where = f" in {short:,} of {len(lists):,} groups" if groups else ""
        note = (
            f"the series is too short for its autocorrelation{where}, so the intervals may be too "
            "narrow; make the run longer, or use several seeds"
        )
        about = replace(about, notes=(*about.notes, note))
    if isinstance(frame, Recording) and column == "duration" and mixes_requests(frame, groups):
        about = replace(about, lead=_figures_of_requests(frame.requests, q))
    return back(found, about)


def _figures_of_requests(requests: pl.DataFrame, q: Sequence[float]) -> tuple[str, ...]:
    """Return the percentiles of all requests in words, then those that a run's summary shows."""

    def figures(rows: pl.DataFrame) -> str:
        values = measured(rows, "duration")
        found = values.to_frame().select(quantiles(values, q)).row(0, named=True)
        return ", ".join(f"{name} {duration_text(value)}" for name, value in found.items())

    if requests.is_empty():
        return ()
    text = f"the {count_text(len(requests), 'request')} took {figures(requests)}"
    successful = requests.filter(outcome="ok")
    if 0 < len(successful) < len(requests):
        text += f"; the {len(successful):,} that succeeded took {figures(successful)}"
    return (text,)


_SORTED: Final = "__sorted"
_SHORTEST_SERIES: Final = 20  # fewer values say nothing about their autocorrelation


def _is_too_short(series: pl.Series) -> bool:
    values = series.to_numpy()
    values = values[np.isfinite(values)]
    return len(values) >= _SHORTEST_SERIES and is_too_short(values)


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
