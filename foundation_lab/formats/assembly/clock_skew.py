"""The parents of calls in logs of several servers, which share request ids but not a clock.

One request cannot show whether two calls that overlap ran side by side, or one inside the other on
a server whose clock differs. Many requests can: if one service calls another, its calls are longer,
and one constant shift puts nearly all calls of the other inside them.
"""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.recording.event_causes.parents import enclosing_calls

_MOST_SKEW: Final = 1.0
"""The largest shift in seconds that is put down to clocks. Servers that synchronise their clocks
differ by far less, so calls that are further apart ran one after the other."""

_RESOLUTION: Final = 0.001
"""The seconds by which a logged time may be off, because most logs have milliseconds."""

_EXCEPTIONS: Final = 0.05
"""The share of calls that need not fit, such as those that outlast a caller's timeout. The value is
a convention."""

_CORRELATED: Final = 0.9
"""The correlation of durations that shows that one call contains another. Calls that merely share a
load correlate, too, so the limit is high."""

_FEWEST_REQUESTS: Final = 10
"""Among fewer requests, some shift may fit by chance."""

_MOST_CALLS: Final = 12
"""The calls of a request are compared in pairs, so larger requests are nested by times alone."""

_PAIR: Final = ("service", "service_outer")


def parents_by_time(calls: pl.DataFrame) -> pl.Series:
    """Return the `sequence` of the enclosing call of each call; null for outermost calls."""
    parents = enclosing_calls(calls)
    if not calls["correlation_id"].count() or calls["service"].n_unique() == 1:
        return parents
    duration = pl.col("duration")
    rows = (
        calls.select("sequence", "correlation_id", "service", "start", "time", duration, parents)
        .drop_nulls("correlation_id")
        .filter(pl.len().over("correlation_id").is_between(2, _MOST_CALLS))
        .sort(duration.round(9), duration.mean().over("service"), "sequence")
        .with_row_index("rank")  # a parent has a higher rank, so that there are no cycles
    )
    pairs = rows.join(rows, on="correlation_id", suffix="_outer").select(
        *_PAIR,
        pl.col("correlation_id", "parent", "^(sequence|rank|duration).*$"),
        least=pl.col("start_outer") - pl.col("start"),
        most=pl.col("time_outer") - pl.col("time"),
    )
    is_nested = pl.col("is_nested").fill_null(value=False)
    found = (
        pairs.join(_nested_services(pairs), on=_PAIR, how="left")
        .filter(is_nested.any().over("correlation_id"))
        .sort("rank_outer")
        .group_by("sequence")
        .agg(
            pl.col("sequence_outer")
            .filter(
                pl.col("rank_outer") > pl.col("rank"),
                (is_nested & _fits(pl.col("shift"), pl.col("shift").abs() + _RESOLUTION))
                | (pl.col("sequence_outer") == pl.col("parent")),
            )
            .first(),
            is_found=pl.lit(value=True),
        )
    )
    both = calls.select("sequence", parents).join(
        found, on="sequence", how="left", maintain_order="left"
    )
    parent = pl.when("is_found").then("sequence_outer").otherwise("parent")
    return both.select(parent=parent).to_series()


def _nested_services(pairs: pl.DataFrame) -> pl.DataFrame:
    """Return the pairs of services of which the outer one calls the other, with their `shift`.

    A short call right after a long one could be shifted into it, too. So the calls must also
    overlap in part, or have correlated durations.

    Args:
        pairs: Two calls of a request in each row, with the `least` and the `most` seconds by which
            the first can be shifted to lie inside the outer one.
    """
    least, most, duration = pl.col("least"), pl.col("most"), pl.col("duration")
    shift = (least.quantile(1 - _EXCEPTIONS / 2) + most.quantile(_EXCEPTIONS / 2)) / 2
    outside = pl.max_horizontal(least, -most)
    straddles = (outside > _RESOLUTION / 2) & (outside < duration - _RESOLUTION)
    has_enough = pl.len() >= _FEWEST_REQUESTS
    is_shorter = duration.mean() < pl.mean("duration_outer")
    mostly_fits = _fits(pl.col("shift"), _RESOLUTION).mean() >= 1 - _EXCEPTIONS
    often_straddles = straddles.mean() > _EXCEPTIONS
    is_correlated = pl.corr("duration", "duration_outer").fill_nan(0) > _CORRELATED
    return (
        pairs.filter(pl.col("service") != pl.col("service_outer"))
        .with_columns(shift=shift.over(_PAIR))
        .group_by(_PAIR)
        .agg(
            pl.first("shift"),
            is_nested=has_enough & is_shorter & mostly_fits & (often_straddles | is_correlated),
        )
        .filter("is_nested", pl.col("shift").abs() <= _MOST_SKEW)
    )


def _fits(shift: pl.Expr, tolerance: pl.Expr | float) -> pl.Expr:
    return shift.is_between(pl.col("least") - tolerance, pl.col("most") + tolerance)
