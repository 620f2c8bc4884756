"""Recognises a request log, and writes the call that analyses it as one.

Nothing here changes a result. The guess about which requests failed is shown as a condition that
the user can read and edit.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, Final

import polars as pl

from foundation_lab.analytics.explore.frame_source.layout import percentile_columns
from foundation_lab.analytics.explore.frame_source.request_logs import (
    flattened,
    latency_columns,
    only_requests,
    roles_in,
)
from foundation_lab.analytics.explore.frame_source.time_values import are_unix_times, is_ordered
from foundation_lab.analytics.explore.query import Query
from foundation_lab.analytics.explore.user_call import UserCall, literal
from foundation_lab.analytics.subjects import measures_of
from foundation_lab.recording import dataframes
from foundation_lab.tables.headings import names_time, words
from foundation_lab.tables.roles.columns import find, letters
from foundation_lab.tables.roles.statuses import (
    BOOLEANS,
    HTTP,
    HTTP_STATUS,
    NO_ERROR,
    STATUS_HEADING,
    SUCCESS,
    TEXTS,
)

_MOST_GROUPS: Final = 20
"""Grouping is suggested only if the table can display all groups."""

_CLIENT_ERROR, _SERVER_ERROR = 400, 500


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
    if not (latencies or has_ends) or rows.is_empty() or percentile_columns(rows):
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


def _failure_condition(rows: pl.DataFrame, call: UserCall) -> str | None:
    """Return the code for `failed=`, from the most reliable column that shows failures."""
    dialect, roles = roles_in(rows)
    limit = _CLIENT_ERROR if dialect.side == "client" else _SERVER_ERROR
    statuses = [name for name in rows.columns if re.fullmatch(STATUS_HEADING, letters(name))]
    candidates = [
        *((roles.get(role), "success") for role in ("success", "ok")),
        (find(rows.columns, ["is_success", "passed"]), "success"),
        (find(rows.columns, ["failed", "failure", "is_error"]), "error"),
        *((name, "status") for name in (roles.get("outcome"), *statuses)),
        (find(rows.columns, ["result"]), "status"),
        *((roles.get(role), "error") for role in ("failure", "error")),
    ]
    for name, role in candidates:
        if name is None or rows[name].dtype.is_nested():
            continue
        values = _distinct(rows[name], call)
        if (good := _successes(values, role, limit)) is None:
            continue
        is_pandas = call.is_pandas and all(name in frame for frame in call.frames)
        column = (
            f"{call.frame_variable}[{literal(name)}]" if is_pandas else f"pl.col({literal(name)})"
        )
        condition = _all_except(good, values, column, role, limit, is_pandas=is_pandas)
        return "lambda df: " * (is_pandas and call.is_dict) + condition
    return None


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


def _successes(values: pl.Series, role: str, limit: int) -> list[Any] | None:
    """Return the values that mean success, or ``None`` if the column cannot have this role."""
    texts = {each: str(each).strip().lower().removesuffix(".0") for each in values.drop_nulls()}
    if role != "status" and values.dtype.is_numeric() and not BOOLEANS.keys() >= {*texts.values()}:
        return None  # it counts requests
    if role == "error":
        return [value for value, text in texts.items() if text in NO_ERROR]
    verdicts = {
        value: SUCCESS.get(text) if role == "success" else _is_success(text, limit)
        for value, text in texts.items()
    }
    # Beside a known success, an unknown text is an error. Without one, it may be the success.
    is_understood = any(verdicts.values()) or set(verdicts.values()) == {False}
    return [value for value, verdict in verdicts.items() if verdict] if is_understood else None


def _is_success(status: str, limit: int) -> bool | None:
    if http := HTTP_STATUS.fullmatch(status):
        return int(http[1]) < limit and int(http[1]) not in HTTP
    if status in TEXTS:
        return TEXTS[status] == "ok"
    return None if status.isdecimal() else SUCCESS.get(status)  # 0 may mean success or no response


def _all_except(
    good: list[Any], values: pl.Series, column: str, role: str, limit: int, *, is_pandas: bool
) -> str:
    """Return the simplest condition that is true for all `values` except the `good` ones.

    A missing error means success, but a missing status means that no response arrived.
    """
    is_complete = not values.null_count()
    if values.dtype == pl.Boolean:
        if is_complete and not is_pandas:
            return column if role == "error" else f"~{column}"
        method = ("eq" if role == "error" else "ne") + "_missing" * (not is_pandas)
        return f"{column}.{method}(True)"
    is_numeric = values.dtype.is_numeric()
    if role == "status" and is_numeric and is_complete and good == [*values.filter(values < limit)]:
        return f"{column} >= {limit}"
    # pandas may mix numbers and strings in one column, and each dataframe has its own types.
    if is_pandas:
        other = f"~{column}{'.astype(str)' * (not is_numeric)}.isin({literal(good)})"
    else:
        cast = ".cast(float)" * values.dtype.is_float() if is_numeric else ".cast(str)"
        other = f"~{column}{cast}.is_in({literal(good)}{', nulls_equal=True' * (not is_complete)})"
    if role != "error":
        return other
    present = f"{column}.notna()" if is_pandas else f"{column}.is_not_null()"
    return f"{present} & {other}" if good else present
