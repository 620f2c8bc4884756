"""The reader of a frame of calls, for `lab.compare`, `investigate` and the charts of calls."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from typing import Any, Final, TypeAlias

import polars as pl

from foundation_lab.analytics.calls.call_trees import requests
from foundation_lab.analytics.calls.periods import require_one_row_per_call
from foundation_lab.analytics.inputs.arguments import require_finite_times
from foundation_lab.analytics.inputs.frames import (
    Timed,
    durations_fit,
    has_time,
    series_as_durations,
    with_time_index,
)
from foundation_lab.analytics.inputs.rows import refuse_several
from foundation_lab.recording.calls.table import ROOT_COLUMNS, SCHEMA
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.inputs.frame_logs import has_non_requests
from foundation_lab.recording.inputs.opening import imported_work
from foundation_lab.recording.manifest.schema import EMPTY_OUTCOMES, Facts, TableFacts
from foundation_lab.recording.missing_data.unknown_outcomes import are_unsure, without_old_mark
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.storage.dtypes import SPINE
from foundation_lab.recording.storage.parts import FramePart
from foundation_lab.recording.traces.routes import OPERATIONS
from foundation_lab.tables.roles.log_columns import LogColumns
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.units.quantities import date_of

Calls: TypeAlias = Any
"""A recording, or a frame or series of calls; see `as_recording`."""

UNNAMED_SERVICE: Final = "calls"
"""The service of a frame without that column."""

_REQUEST, _CALL = "foundation.request.finished", "call.finished"
_FILES: Final = ("dataframe",)
_OTHER_HEADINGS: Final = (
    "Use formats.read_calls(frame) to convert column names, units and status codes."
)


_EPOCH: Final = 1e9
"""Seconds from this number on count from 1970: it is in 2001, and no run lasts 31 years."""


_IDLE: Final = 0.01
"""Calls that come this close to an end of their recording, as a share of its length, reach it."""


def as_recording(calls: Calls) -> Recording:
    """Return a recording as it is, and a frame of calls as a recording that has only these.

    A frame needs a time, and `duration` or `outcome`; a series holds durations. The other columns
    of `Recording.calls` are optional, and all further columns become attributes. A frame with
    other headings or outcomes is imported like its file.

    Raises:
        TypeError: It is neither a recording nor a frame, or its rows are events or periods.
        ValueError: The frame has no times, or its columns are not those of calls.
    """
    if isinstance(calls, Recording):
        return calls
    refuse_several(calls)
    if not dataframes.is_frame(calls):
        raise TypeError(
            f"Expected a recording or a dataframe of calls, got {type(calls).__name__}. Use "
            "lab.run or formats.read to get a recording."
        )
    first = dataframes.to_polars(calls.head(1))
    if first.is_empty():
        return Recording([], Facts(name="calls", files=_FILES))
    if set(first.columns) == set(SPINE):
        raise TypeError(
            "This dataframe contains events, not calls. Pass the recording itself, or "
            "recording.calls."
        )
    if isinstance(imported := imported_if_needed(calls), Recording):
        return imported
    rows, start = _in_seconds(calls)
    rows = without_old_mark(calls, rows)
    has_outcomes = "outcome" in rows.columns and not are_unsure(rows).any()
    notes = () if has_outcomes else (EMPTY_OUTCOMES,)
    rows = _completed(rows)
    return Recording([_part(rows)], _facts(rows, start, calls, notes))


def imported_if_needed(calls: Calls, *, as_rows: bool = False) -> Calls:
    """Import a frame that has other headings or outcomes than a run's, and return others as given.

    Pass `as_rows` if it is for `calls_in_seconds`, where a bare `duration` is in seconds, and an
    outcome may be missing.

    Raises:
        ValueError: It needs an import, but has no times.
    """
    require_one_row_per_call(calls)
    rows = dataframes.to_polars(series_as_durations(calls))
    known = rows.drop_nulls("outcome") if as_rows and "outcome" in rows.columns else rows
    if known.is_empty() or not _needs_import(known):
        return calls
    if (
        has_time(rows)
        or LogColumns.of(rows).time
        or {"duration", "outcome"}.isdisjoint(rows.columns)
    ):
        is_bare = as_rows and rows.schema.get("duration", pl.Null).is_numeric()
        return imported_work(rows.rename({"duration": "duration_s"}) if is_bare else calls)
    given = rows["outcome"].drop_nulls().unique(maintain_order=True) if "outcome" in rows else ()
    if unknown := [each for each in given if each not in OUTCOMES]:
        raise ValueError(
            f"Unknown outcome {unknown[0]!r}. Expected one of: {', '.join(OUTCOMES)}. To convert "
            "status codes and other labels, add a column with the time of each request."
        )
    return calls


def calls_in_seconds(calls: Calls) -> pl.DataFrame:
    """Return the rows of a frame with `duration` and any `time` in seconds; dates count from 1970.

    Unlike `as_recording`, this keeps all other columns, and accepts rows that have only an order.
    """
    rows = with_time_index(dataframes.to_polars(series_as_durations(calls)), calls)
    if rows.is_empty():
        return rows
    if {"duration", "outcome"}.isdisjoint(rows.columns):
        return as_recording(calls).requests
    if "duration" not in rows.columns or not rows["duration"].count():
        rows = rows.with_columns(duration=pl.lit(None, pl.Float64))
    timed = _timed(rows if has_time(rows) else rows.with_row_index("time"))
    found = timed.rows.select(pl.exclude("^__.*$"))
    if not has_time(rows):
        return found.drop("time")
    since = 0.0 if timed.origin is None else pl.lit(timed.origin).dt.epoch("us") / 1e6
    return found.with_columns(pl.col("time") + since)


def _timed(calls: Calls, edges: Sequence[str] = ()) -> Timed[Any]:
    columns = dataframes.to_polars(calls.head(1)).columns
    also = [name for name in edges if name in columns]
    timed = Timed.of(calls, column="duration" if "duration" in columns else None, also=also)
    require_finite_times(timed.rows["time"], timed.name)
    return timed


def _needs_import(rows: pl.DataFrame) -> bool:
    """Return whether the durations or outcomes have other headings or words than a run's."""
    if {"sequence", "parent"} <= set(rows.columns):  # custom services have outcomes of their own
        return False
    log = LogColumns.of(rows)
    if log.roles.get("duration", "duration") != "duration":
        return True
    if "outcome" not in rows.columns:
        return log.is_log or "outcome" in log.roles
    return has_non_requests(rows) or (
        not rows["outcome"].cast(pl.String).is_in(OUTCOMES).all(ignore_nulls=are_unsure(rows).any())
    )


def _in_seconds(calls: Calls) -> tuple[pl.DataFrame, datetime | None]:
    """Return calls with `start`, `time` and `duration` in seconds, and the date of second 0."""
    timed = _timed(series_as_durations(calls), ("start", "end"))
    rows = _with_start_and_end(timed.rows.select(pl.exclude("^__.*$")), timed.name)
    first = rows.select(pl.min_horizontal("start", "time").min()).item()
    if timed.origin is not None or first < _EPOCH:
        return rows, timed.origin
    origin = date_of(int(first))
    return rows.with_columns(pl.col("start", "time") - int(first)), origin


def _with_start_and_end(rows: pl.DataFrame, time: str) -> pl.DataFrame:
    """Return calls with `start`, `time` and `duration`, of which any two give the third.

    The column `time` of the rows is a copy of the one that the argument `time` names.
    """
    start, end, duration = (
        pl.col(name).cast(pl.Float64) if name in rows.columns else pl.lit(None, pl.Float64)
        for name in ("start", "end" if time == "start" else "time", "duration")
    )
    calls = rows.with_columns(
        start=pl.coalesce(start, end - duration),
        time=pl.coalesce(end, start + duration, start),
        duration=duration if "duration" in rows.columns else end - start,
    ).drop({"end", time} - {"start", "time"}, strict=False)
    if {"duration", "outcome"}.isdisjoint(rows.columns) and not calls["duration"].count():
        raise ValueError(f"The dataframe needs a 'duration' or 'outcome' column. {_OTHER_HEADINGS}")
    if not durations_fit(calls):
        raise ValueError(
            "Column 'duration' does not match the time from 'start' to the end of each call, in "
            f"seconds. {_OTHER_HEADINGS}"
        )
    return calls


def _completed(rows: pl.DataFrame) -> pl.DataFrame:
    """Return calls with all columns of `SCHEMA` and `SPINE`, and with `attributes`."""
    if "sequence" not in rows.columns or "parent" not in rows.columns:
        rows = rows.sort("time", maintain_order=True)
        if "parent" in rows.columns and rows["parent"].count():
            raise ValueError(
                f"The dataframe has a 'parent' column but no 'sequence' column. {_OTHER_HEADINGS}"
            )
        rows = rows.with_columns(sequence=pl.int_range(pl.len()), parent=None)
    elif rows["sequence"].has_nulls() or rows["sequence"].is_duplicated().any():
        raise ValueError(
            "Column 'sequence' contains duplicates or nulls. Pass calls from a single recording."
        )
    operation = next((name for name in (*OPERATIONS, "route") if name in rows.columns), None)
    defaults = {"service": UNNAMED_SERVICE, "kind": "client"}
    absent = {name: pl.lit(defaults.get(name)) for name in (*SCHEMA, "node") if name not in rows}
    absent |= dict.fromkeys(("event", "process", "cause"), pl.lit(None))
    if operation is not None:
        absent["operation"] = pl.col(operation)
    if "client" in absent:
        absent["client"] = absent.get("service", pl.col("service"))
    attributes = _attributes(rows if operation is None else rows.drop(operation))
    calls = (
        rows.with_columns(**absent, attributes=attributes)
        .select(
            *(pl.col(name).cast(dtype) for name, dtype in (SPINE | SCHEMA).items()), "attributes"
        )
        .with_columns(pl.col("duration", "start").fill_nan(None))
        .with_columns(pl.col("start").fill_null(pl.col("time")))  # as in a log without durations
        .sort("sequence")
    )
    has_parent = pl.col("parent").is_in(pl.col("sequence").implode())  # a filter may remove it
    calls = calls.with_columns(pl.when(has_parent).then("parent"))
    outermost = requests(calls)["sequence"]
    is_request = pl.col("sequence").is_in(outermost.implode())
    return calls.with_columns(
        event=pl.when(is_request).then(pl.lit(_REQUEST)).otherwise(pl.lit(_CALL))
    )


def _attributes(rows: pl.DataFrame) -> pl.Series:
    """Return the further columns with text, numbers or truth values as JSON objects."""
    fields = {
        "http.route" if each.name == "route" else each.name.removeprefix("attributes."): each
        for each in rows.drop(*SCHEMA, *ROOT_COLUMNS, "node", strict=False)
        if each.dtype.is_numeric() or each.dtype in (pl.String, pl.Categorical, pl.Enum, pl.Boolean)
        if each.count()
    }
    if not fields:
        return pl.Series(dtype=pl.String).clear(len(rows))
    return pl.DataFrame(fields).to_struct().struct.json_encode()


def _facts(
    calls: pl.DataFrame, start: datetime | None, given: Calls, notes: tuple[str, ...]
) -> Facts:
    """Return the facts of calls; they cover their own period, or that of their whole recording."""
    source = dataframes.source_of(given)
    since = calls.select(pl.min_horizontal("start", "time").min()).item()
    until = calls.select(pl.max("time")).item()
    whole = (0.0, until) if source is None else (source.since, source.until)
    margin = _IDLE * (whole[1] - whole[0])
    return Facts(
        name="calls",
        start=None if start is None else start.isoformat(),
        since=whole[0] if 0 <= since - whole[0] <= margin else since,
        until=whole[1] if 0 <= whole[1] - until <= margin else until,
        files=_FILES,
        notes=notes,
        sample_rate=dataframes.sample_rate_of(given),
    )


def _part(calls: pl.DataFrame) -> FramePart:
    """Return events that are calls and know their start and their parent, as imported ones do."""
    own = [name for name in SCHEMA if name not in {"time", "correlation_id"}]
    own += ["attributes"] if calls["attributes"].count() else []
    by_event = calls.partition_by("event", as_dict=True)
    tables = {str(name): rows.select(own) for (name,), rows in by_event.items()}
    units = {"duration": "s", "start": "s"}
    facts = {name: TableFacts(len(rows), units) for name, rows in tables.items()}
    return FramePart(calls.select(*SPINE), tables, facts)
