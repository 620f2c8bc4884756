"""Recognises a request log, and writes the call that analyses it as one.

Nothing here changes a result. The guess about which requests failed is shown as a condition that
the user can read and edit.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

import polars as pl

from foundation_lab.analytics.explore.frame_source.request_logs import (
    flattened,
    latency_columns,
    only_requests,
    roles_in,
)
from foundation_lab.analytics.explore.query import Query
from foundation_lab.analytics.explore.user_call import UserCall, literal
from foundation_lab.analytics.subjects import measures_of
from foundation_lab.recording import dataframes
from foundation_lab.tables.headings import names_time, words
from foundation_lab.tables.roles.columns import find, percentile_columns
from foundation_lab.tables.roles.failure_marks import (
    CLIENT_ERROR,
    SERVER_ERROR,
    Mark,
    condition_of,
    marks_in,
    needed_for,
    role_of,
)
from foundation_lab.tables.roles.statuses import (
    FIELDS,
)
from foundation_lab.tables.roles.time_columns import are_unix_times, is_ordered

_MOST_GROUPS: Final = 20
"""Grouping is suggested only if the table can display all groups."""


def suggested_call(rows: pl.DataFrame, query: Query, time: str | None) -> str | None:
    """Return the call that analyses a dataframe as requests, or ``None`` if it is not a log."""
    rows = only_requests(flattened(rows))[0]
    dialect, roles = roles_in(rows)
    latencies = [name for name in latency_columns(rows) if name != time]
    is_work = query.is_request_log or "duration" in rows.columns
    if query.column is not None:
        column = str(query.column)
        if column not in rows.columns or not (column in latencies or names_time(column) or is_work):
            return None
        latencies = [column]
    has_ends = roles.keys() >= {"start", "time"}
    is_named = bool(latencies)
    if not (is_named or has_ends):
        latencies = [column.name for column in rows if _may_be_time_taken(column)]
    has_times = time is not None and time not in latencies[:1]
    if not has_times and not query.call.ignores_order:
        is_comparable = {*measures_of(rows)} - {*latencies[:1], *roles.values()}
        if query.call.analysis != "correlations" or not is_comparable:
            return None  # the call would fail
    if not (latencies or has_ends) or rows.is_empty() or percentile_columns(rows.columns):
        return None
    failed = _failure_condition(rows, query.call)
    operation = roles.get("operation") or find(rows.columns, ["label", "name", "request_name"])
    # Metrics by endpoint have a row per endpoint at each time, whereas requests arrive singly.
    instants = rows[time].n_unique() if time and time in rows else 0
    are_single = "operation" in roles and 2 * instants > len(rows)
    # Rows without times are no time series, and another column would take the latency's headline.
    is_hidden = time is None and query.column is None and measures_of(rows)[:1] != latencies[:1]
    is_hidden &= query.call.ignores_order
    if not (failed or (not is_work and is_named and (dialect.marks or are_single or is_hidden))):
        return None

    groups: Sequence[str] = query.groups
    if not (groups or is_work) and operation and 1 < rows[operation].n_unique() <= _MOST_GROUPS:
        groups = [operation]
    values = {
        "kind": "requests",
        "column": next(iter(latencies), None),
        "stream": (query.streams or None) if is_work else None,
        "by": groups[0] if len(groups) == 1 else groups or None,
        "time": None if query.time == "time" else query.time,
        "start": _moment(query.start),
        "end": _moment(query.end),
        "q": None if query.quantiles == Query.quantiles else query.quantiles,
        "bins": None if query.bins == Query.bins else query.bins,
    }
    if windows := query.windows:
        values["window"] = windows.length
        values["every"] = None if windows.step == windows.length else windows.step
    arguments = {name: literal(value) for name, value in values.items() if value is not None}
    return query.call.with_arguments(arguments | ({"failed": failed} if failed else {}))


def _may_be_time_taken(column: pl.Series) -> bool:
    """Return whether a column such as `time` or `inference_time` is not a clock."""
    is_candidate = column.dtype.is_numeric() and "time" in words(column.name)
    return is_candidate and not (is_ordered(column) or are_unix_times(column))


def _moment(moment: Any) -> Any:
    return moment.total_seconds() if hasattr(moment, "total_seconds") else moment


def marks_of_log(rows: pl.DataFrame, call: UserCall, *, guesses: bool = False) -> list[Mark]:
    """Return the columns of a log that show failures; see `failure_marks.marks_in`."""
    dialect, roles = roles_in(rows)
    limit = CLIENT_ERROR if dialect.side == "client" else SERVER_ERROR
    of_tool = {roles.get(role) for role in FIELDS}
    columns = (
        _distinct(column, call)
        for column in rows
        if (column.name in of_tool or role_of(column.name)) and not column.dtype.is_nested()
        if column.dtype not in (pl.Object, pl.Binary)
    )
    return marks_in(columns, roles, limit=limit, guesses=guesses)


def _failure_condition(rows: pl.DataFrame, call: UserCall) -> str | None:
    """Return the code for `failed=`: the most reliable column, and any that add failures to it."""
    guessed = marks_of_log(rows, call, guesses=True)
    if not guessed:
        return None
    first = guessed[0]
    others = [mark for mark in marks_of_log(rows, call) if mark.bad and mark.name != first.name]
    # The dataframes of a dict share the condition, and any of them may need a column.
    marks = [
        first,
        *(others if call.is_dict else needed_for(others, rows.filter(~first.of(rows)))[0]),
    ]
    is_pandas = call.is_pandas and all(
        mark.name in frame for mark in marks for frame in call.frames
    )
    condition = condition_of(marks, call.frame_variable if is_pandas else None)
    return "lambda df: " * (is_pandas and call.is_dict) + condition


def _distinct(column: pl.Series, call: UserCall) -> pl.Series:
    """Return a column's distinct values in all the dataframes, since they share one condition."""
    columns = [column]
    for frame in filter(dataframes.is_frame, call.frames if call.is_dict else ()):
        columns += [
            each for each in flattened(dataframes.to_polars(frame)) if each.name == column.name
        ]
    if not all(each.dtype.is_numeric() or each.dtype == pl.Boolean for each in columns):
        columns = [each.cast(pl.String) for each in columns]
    joined = pl.concat([each.unique().to_frame() for each in columns], how="vertical_relaxed")
    return joined.to_series().unique().sort()
