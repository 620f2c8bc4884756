"""Reads a dataframe as requests or as time series."""

from __future__ import annotations

from typing import Any

import polars as pl

from foundation_lab.analytics.arguments import group_columns
from foundation_lab.analytics.explore import subjects
from foundation_lab.analytics.explore.query import SERIES, STREAM, Query, Scope
from foundation_lab.analytics.explore.subjects import Label, Subject
from foundation_lab.analytics.frames import Timed, as_polars, holds_seconds, time_column
from foundation_lab.analytics.metrics.definitions import LATENCY
from foundation_lab.analytics.named_series.table import values_in
from foundation_lab.analytics.subjects import refuse_several, require_calls
from foundation_lab.analytics.unparsed_columns import cautions_on_columns, parsed
from foundation_lab.clock import Clock
from foundation_lab.presentation.prose import Note
from foundation_lab.presentation.values import NUMBER, SECONDS, Formatter
from foundation_lab.recording import dataframes
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.schema import SAMPLE
from foundation_lab.recording.work.kinds import REQUESTS, kind_of_rows


def read_frame(data: Any, query: Query) -> tuple[Query, Scope, list[Subject]]:
    """Return the query as it applies to a dataframe, its scope and its subjects."""
    frame = data
    if isinstance(data, Recording):
        frame = dataframes.with_facts_of(data, data.frame(SAMPLE))
    require_calls(frame)
    refuse_several(frame)
    frame = parsed(frame, query.time, query.groups)
    rows, _ = as_polars(frame)
    has_times = query.time != "time" or _has_time_column(rows, frame)
    if not has_times:
        frame = rows.with_columns(time=pl.int_range(pl.len()))
    is_work = "duration" in rows.columns or bool(query.column and "outcome" in rows.columns)
    has_starts = is_work and query.time == "time" and "start" in rows.columns
    timed: Timed[Any] = Timed.of(frame, query.time, also=["start"] * has_starts).in_time_order()
    if timed.rows.is_empty():
        raise ValueError("the dataframe has no rows")
    if is_work:
        keys, found = _work_in(timed, frame, query, has_starts=has_starts)
    else:
        keys, found = (SERIES,), _series_in(timed, frame, query)

    times = timed.rows["start" if has_starts else "time"].fill_null(timed.rows["time"]).to_numpy()
    period = float(times.min()), float(times.max())
    clock = Clock.of(timed.origin or dataframes.start_of(data), period[1])
    write = Formatter(clock, timed.about.in_model_time)
    cautions = cautions_on_columns(rows, None, are_all_used=not (is_work or query.column))
    if is_work and "outcome" not in rows.columns:
        cautions.append(
            Note("failures are unknown", "add an `outcome` column with 'ok' or 'error'")
        )
    scope = Scope(
        keys, period, write, has_times=has_times, origin=timed.origin, cautions=tuple(cautions)
    )
    return query, scope, found


def _has_time_column(rows: pl.DataFrame, frame: Any) -> bool:
    try:
        time_column(rows, "time", frame)
    except ValueError:
        return False
    return True


def _work_in(
    timed: Timed[Any], frame: Any, query: Query, *, has_starts: bool
) -> tuple[tuple[str, ...], list[Subject]]:
    """Return the key columns and subjects for a dataframe of requests or other work."""
    column = query.column or "duration"
    rows = timed.with_numbers(frame, "column", column).rows
    is_seconds = holds_seconds(as_polars(frame)[0], frame, column)
    kind = kind_of_rows(rows) or REQUESTS
    label = Label(
        key=(),
        noun=kind.noun,
        quantity=LATENCY if column == "duration" else column,
        unit=SECONDS if is_seconds else NUMBER,
        has_outcomes="outcome" in rows.columns,
    )
    groups = group_columns(rows, query.groups)
    # Nested calls share a client, so they can only be told apart by service.
    are_nested = "parent" in rows.columns and kind == REQUESTS and rows["parent"].count()
    candidates = [STREAM, "service" if are_nested else kind.group, "service"]
    naming = next((name for name in candidates if name in rows and rows[name].count()), None)
    if naming not in groups and (naming or not groups):
        names = pl.col(naming).cast(pl.String) if naming else pl.lit(None, pl.String)
        rows, groups = rows.with_columns(stream=names.fill_null(kind.name)), [STREAM, *groups]
    rows = rows if has_starts else rows.with_columns(start="time")
    return tuple(groups), subjects.of_rows(rows, column, groups, label)


def _series_in(timed: Timed[Any], frame: Any, query: Query) -> list[Subject]:
    values = values_in(timed, frame, query.column, group_columns(timed.rows, query.groups) or None)
    return [
        subject
        for (name, unit), rows in values.group_by(SERIES, "unit", maintain_order=True)
        for subject in subjects.of_rows(
            rows.with_columns(start="time"), "value", (), Label((name,), "", "", str(unit))
        )
    ]
