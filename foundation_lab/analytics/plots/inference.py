"""What a frame without an `About` probably is, by the names of its columns."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import polars as pl

from foundation_lab.analytics.display import About
from foundation_lab.analytics.frames import holds_seconds
from foundation_lab.analytics.subjects import measures_of
from foundation_lab.recording.work.kinds import kind_of_rows

_TABLES: Final = {
    "time series subject measure role unit value": "time_series",
    "caller service errors": "service_map",
    "time dropped mean low high effective": "steady_state",
    "time low high count": "heat_map",
    "kind service self_time": "self_times",
    "sequence time event service cause": "events",
    "resource utilisation mean_queue mean_wait p95_wait": "resource_usage",
    "time resource utilisation mean_queue mean_wait": "resource_usage",
    "service utilisation own_work waiting waits_for": "worker_pools",
    "agent sent handled dropped": "agent_activity",
    "from to outcome sent": "messages",
    "calls prompt_tokens completion_tokens": "model_usage",
}
"""The columns that identify a result; those before them are its groups. The first match counts."""

_STEPS: Final = {"start", "time", "duration", "kind", "service", "outcome", "sequence"}
"""The columns of a critical path."""

_USUAL_NAMES: Final = ("value", "duration")
_RESULTS: Final = ("low", "high", "start", "end")


def about_rows(rows: pl.DataFrame, known: About) -> About:
    """Return what is known, with the analysis that gives such columns and with its groups."""
    names = set(rows.columns)
    if names - {"operation"} == _STEPS:
        return replace(known, analysis="critical_path")
    for columns, analysis in _TABLES.items():
        if names.issuperset(needed := columns.split()):
            first = min(rows.columns.index(name) for name in needed)
            return replace(
                known, analysis=analysis, groups=known.groups or (*rows.columns[:first],)
            )
    if names >= {"parent", *_STEPS} or kind_of_rows(rows):
        by = ("service",) if rows["service"].n_unique() > 1 else ()
        return replace(known, analysis="calls", groups=known.groups or by)
    return replace(known, seconds=[name for name in names if holds_seconds(rows, None, name)])


def groups(rows: pl.DataFrame, time: str) -> tuple[str, ...]:
    """Return the columns by which a series is probably grouped."""
    if {"metric", "labels"} <= set(rows.columns):  # imported samples
        return ("metric", "labels")
    texts = rows.drop(time).select(pl.col(pl.String, pl.Categorical, pl.Enum))
    has_groups = texts.width == 1 and texts.n_unique() < len(rows)
    return tuple(texts.columns) if has_groups else ()


def measures(rows: pl.DataFrame, about: About) -> list[str]:
    """Return the columns of a frame that are worth a line."""
    others = {about.time, *about.groups, "start", "end", "stale_after"}
    return [name for name in measures_of(rows) if name not in others]


def require_measures(rows: pl.DataFrame, columns: Sequence[str]) -> None:
    """Raise a `ValueError` unless there are columns to draw, and the frame has them."""
    if not columns:
        raise ValueError(f"The dataframe has no numeric columns to plot. Columns: {rows.columns}.")
    known = set(rows.columns)
    for column in columns:
        if column not in known:
            value_column(rows, "time", column)  # raises the error that lists the others


def value_column(rows: pl.DataFrame, time: str, given: str | None) -> str:
    """Return the column to draw: the given one, the usual one, or the only one with numbers.

    Raises:
        ValueError: There is no such column, or there are several.
    """
    numeric = [name for name in measures_of(rows) if name not in {time, *_RESULTS}]
    if given is not None:
        if given not in rows.columns:
            raise ValueError(
                f"column={given!r} is not in the dataframe. Numeric columns: {numeric}."
            )
        return given
    usual = [name for name in _USUAL_NAMES if name in numeric]
    if not usual and len(numeric) != 1:
        message = (
            f"The dataframe has several numeric columns. Pass column= to select one of {numeric}."
        )
        raise ValueError(message)
    return (usual or numeric)[0]
