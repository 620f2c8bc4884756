"""Decides whether a dataframe is a request log, so that every function reads it like its file."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any, Final
from weakref import WeakKeyDictionary

import polars as pl

from foundation_lab.recording.calls.table import requests_among
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.missing_data.unknown_outcomes import without_old_mark
from foundation_lab.tables.roles import statuses
from foundation_lab.tables.roles.columns import HEADINGS, find, letters
from foundation_lab.tables.roles.log_columns import SAMPLE, LogColumns

_OF_A_RUN: Final = {"sequence", "time", "correlation_id"}
"""The columns that all of a run's frames of events, calls and work have."""

_NAMES: Final = {"service", "client", "operation", "route"}
"""An import keeps these columns under their own names."""

_ZONES: Final[WeakKeyDictionary[object, str | None]] = WeakKeyDictionary()
"""The time zone of each frame that was imported unasked. An import itself is in UTC."""


def log_in(frame: Any, arguments: Mapping[str, Any]) -> pl.DataFrame | None:
    """Return the rows to import, if a frame is a request log that has times and a unit.

    An import replaces a log's columns with its own. A frame is therefore not imported if the
    `arguments` of the function that receives it refer to those columns.
    """
    is_declared = any(arguments.get(name) is not None for name in ("kind", "failed"))
    head = dataframes.to_polars(frame.head(SAMPLE))
    if is_declared or head.is_empty() or is_of_a_run(head) or dataframes.is_resampled(frame):
        return None
    sample = LogColumns.of(head)
    named = {*_as_names(arguments.get("column")), *_as_names(arguments.get("time"))}
    named |= _as_names(arguments.get("by")) - _NAMES
    if not sample.has_durations or not named.isdisjoint(sample.rows.columns):
        return None
    log = LogColumns.of(dataframes.to_polars(frame))
    if has_own_columns(log.rows) or not (log.is_log and log.has_unit and log.time):
        return None
    return log.rows


def work_in(frame: Any) -> pl.DataFrame:
    """Return the rows to import from any dataframe of work.

    Among a run's calls, only the requests count. An import would add the calls whose request had
    not finished, because their parent is missing.

    Raises:
        TypeError: The rows are periods.
    """
    if dataframes.is_resampled(frame):
        raise TypeError(
            "Expected one row per request, got a resampled dataframe. Pass the original one."
        )
    rows = without_old_mark(frame, dataframes.to_polars(frame))
    if is_of_a_run(rows) and {"parent", "kind", "service"}.issubset(rows.columns):
        requests = requests_among(rows)
        rows = rows if requests.is_empty() else requests
    return rows


def keep_zone(recording: object, rows: pl.DataFrame) -> None:
    """Note the time zone of the rows that a recording stands in for."""
    _ZONES[recording] = zone_of(rows)


def zone_of(data: Any) -> str | None:
    """Return the time zone of a frame's dates, or of the frame that a recording stands in for."""
    if not dataframes.is_frame(data):
        return _ZONES.get(data) if hasattr(type(data), "horizon") else None
    dtypes = dataframes.to_polars(data.head(0)).dtypes
    return next(filter(None, (getattr(each, "time_zone", None) for each in dtypes)), None)


def is_of_a_run(rows: pl.DataFrame) -> bool:
    """Return whether rows come from a recording, so that they need no import or cleaning."""
    return _OF_A_RUN.issubset(rows.columns)


def is_simulated(data: Any) -> bool:
    """Return whether a recording or a frame comes from a simulation.

    A filtered frame has lost that fact, so its rows decide. The outermost call of a simulation is a
    client's, with a random id and with other events before its end, unlike most imported ones.
    """
    if (backdrop := dataframes.backdrop_of(data)) is not None:
        return not backdrop.is_imported
    rows = dataframes.to_polars(data)
    if not (is_of_a_run(rows) and {"kind", "parent"} <= set(rows.columns)):
        return is_of_a_run(rows)
    outermost = rows.filter(pl.col("parent").is_null())
    clients = outermost.filter(kind="client")
    if clients.is_empty():
        return "server" not in outermost["kind"]
    ids, sequence = pl.col("correlation_id").cast(pl.String), pl.col("sequence")
    are_random = ids.str.contains("^[0-9a-f]{32}$").fill_null(value=False).all()
    return bool(clients.select(are_random & (sequence.max() - sequence.min() >= pl.len())).item())


def has_own_columns(rows: pl.DataFrame) -> bool:
    """Return whether rows have a `duration` and words for their `outcome`, as those of a run do.

    Such rows are all taken for finished requests, so a log with any other row does not count.
    """
    has_words = rows.schema.get("outcome") in (pl.String, pl.Categorical, pl.Enum)
    has_words |= "outcome" in rows.columns and not rows["outcome"].count()  # pandas reads NaN
    has_durations = rows.schema.get("duration", pl.String) != pl.String
    return has_words and has_durations and (is_of_a_run(rows) or not has_non_requests(rows))


def has_non_requests(rows: pl.DataFrame) -> bool:
    """Return whether rows with an `outcome` include connections, or requests in flight."""
    names = (name for name in rows.columns if re.fullmatch(statuses.STATUS_HEADING, letters(name)))
    codes = {str(code).removesuffix(".0") for name in names for code in rows[name].unique()}
    words = {statuses.as_word(str(word)) for word in rows["outcome"].unique()}
    if str(statuses.SWITCHING_PROTOCOLS) in codes or not words.isdisjoint(statuses.PENDING):
        return True
    headings = filter(
        None, (find(rows.columns, HEADINGS[role]) for role in ("method", "operation"))
    )
    texts = rows.select(headings).select(pl.col(pl.String, pl.Categorical, pl.Enum).cast(pl.String))
    return bool(codes) and any(each.str.contains("^CONNECT( |$)").any() for each in texts)


def _as_names(given: Any) -> set[str]:
    names = given if isinstance(given, list | tuple) else [given]
    return {dataframes.column_name(name) for name in names if name is not None}
