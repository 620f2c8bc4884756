"""Checks of the arguments of analyses; each error names the argument, its value and a remedy.

A parameter `given` is the frame as the user passed it; remedies are written for its library.
"""

from __future__ import annotations

import difflib
import math
from collections.abc import Collection, Iterable, Sequence
from datetime import timedelta
from typing import Final

import polars as pl

from foundation_lab.recording.calls.table import ROOT_COLUMNS
from foundation_lab.recording.frames.dataframes import (
    column_name,
    index_columns,
    is_pandas,
    series_name,
)
from foundation_lab.tables.roles.columns import HEADINGS, find
from foundation_lab.units.quantities import as_number, as_whole_number, seconds

_ATTRIBUTES = ("route", "node")
"""The columns that `Recording.with_attributes` adds to all calls."""

_ELSEWHERE: Final = {
    **dict.fromkeys(
        ("period", "phase", "fault", "stream"),
        "See run.periods for each stream's metrics before, during and after each fault.",
    ),
    **dict.fromkeys(ROOT_COLUMNS, "Use run.requests or run.errors, which have this column."),
    "latency": "Use 'duration', which is the latency in seconds.",
    "wait": (
        "Use run.work('messages') for message queue waits, or analytics.resource_usage(run) for "
        "worker and connection waits."
    ),
}
"""Where the columns are that users expect in the calls or the work of a recording."""

_TABLES: Final = {
    "calls": "a recording, or rows of recording.calls",
    "events": "a recording, or rows of recording.events",
    "left": "rows of recording.calls or recording.events",
    "right": "rows of recording.calls or recording.events",
    "messages": "a recording with agents, or rows of analytics.messages(recording)",
    "pools": "the result of worker_pools",
    "struck": "a recording, or recording.frame('fault.struck')",
}
"""The arguments that are tables with fixed columns, and where such a table comes from."""


def require_columns(frame: pl.DataFrame, argument: str, names: Iterable[str]) -> None:
    """Raise ValueError unless all names are columns of the frame; list the nearest names."""
    for name in names:
        if name not in frame.columns and argument in _TABLES:
            raise ValueError(
                f"The {argument!r} argument has no column {name!r}. Pass {_TABLES[argument]}."
            )
        if name not in frame.columns:
            hint = _other_columns(frame, argument, name)
            if {"sequence", "route"} <= set(frame.columns) and find([name], HEADINGS["operation"]):
                hint = f"A log's endpoint or path is stored as 'route'. Use {argument}='route'."
            if name in _ATTRIBUTES and {"sequence", "operation"} <= set(frame.columns):
                hint = "Use recording.with_attributes() to add this column to the requests."
            if name in _ELSEWHERE and {"sequence", "outcome"} <= set(frame.columns):
                hint = _ELSEWHERE[name]
            if name in {"agent", "agent_id"} and "sequence" in frame.columns:
                hint = _of_agents(frame.columns) or hint
            raise ValueError(f"{argument}={name!r} is not a column in the dataframe. {hint}")


def _other_columns(frame: pl.DataFrame, argument: str, name: str) -> str:
    """Return the nearest names, or all that the user's own frame has.

    By now, an analysis may have added hidden columns, and a column `time` for the user's dates.
    """
    own = [column for column in frame.columns if not column.startswith("__")]
    if argument in {"column", "by"} and any(dtype.is_temporal() for dtype in frame.dtypes):
        own = [column for column in own if column != "time"] or own
    near = difflib.get_close_matches(name, own, n=3)
    return f"Did you mean {_listed(near)}?" if near else f"Available columns: {_listed(own)}."


def _of_agents(columns: Collection[str]) -> str | None:
    """Return how to tell agents apart in rows of a recording that have no column for them."""
    if "agent_id" in columns:
        return "Use the 'agent_id' column."
    if {"from", "to"} <= set(columns):
        return "Use 'from' for the sender or 'to' for the receiver."
    if "session_id" in columns:
        return (
            "A session involves several agents, and 'service' is the one that started it. For "
            "per-agent results, call analytics.agent_activity(recording), or analyse "
            "recording.work('agent_messages') with by='to'."
        )
    if "parent" in columns:
        return (
            "In traces, agent names are in the 'service' column. For language model calls per "
            "agent, use analytics.model_usage(recording)."
        )
    return None


def require_numbers(frame: pl.DataFrame, argument: str, name: str, given: object = None) -> None:
    """Raise ValueError unless the column is numeric or holds only nulls."""
    require_columns(frame, argument, [name])
    dtype = frame.schema[name]
    if not (dtype.is_numeric() or dtype == pl.Null):
        remedy = _conversion(frame[name], given)
        raise ValueError(f"{argument}={name!r} must be numeric, got {dtype}. {remedy}")


def _conversion(values: pl.Series, given: object) -> str:
    """Return the remedy for a column that has no numbers.

    A cast of times does not help: it counts milli-, micro- or nanoseconds, depending on the column.
    """
    code = _pandas_code(values, given) if is_pandas(given) else _polars_code(values)
    if values.dtype in (pl.Duration, pl.Time):
        return f"Convert it to seconds with {code}"
    if values.dtype.is_temporal():
        return f"Convert it to seconds since 1970 with {code}"
    if values.dtype in (pl.Categorical, pl.Enum):
        values = values.cast(pl.String)
    if values.dtype not in (pl.String, pl.Boolean):
        return "Choose a numeric column."
    unread = values.filter(values.cast(pl.Float64, strict=False).is_null()).drop_nulls()
    if len(unread):
        return f"{unread[0]!r} is not a number. Fix the invalid values, or choose a numeric column."
    return f"Choose a numeric column, or cast it with {code}"


def _polars_code(values: pl.Series) -> str:
    column, in_seconds = f"pl.col({values.name!r})", "dt.total_seconds(fractional=True)"
    if values.dtype == pl.Duration:
        return f"{column}.{in_seconds}"
    if values.dtype == pl.Time:
        return f"{column}.cast(pl.Duration('ns')).{in_seconds}"
    if values.dtype.is_temporal():
        return f"{column}.dt.epoch('us').truediv(1e6)"
    as_text = ".cast(pl.String)" if values.dtype in (pl.Categorical, pl.Enum) else ""
    return f"{column}{as_text}.cast(pl.Float64)"


def _pandas_code(values: pl.Series, given: object) -> str:
    column = "series" if values.name == series_name(given) else f"frame[{values.name!r}]"
    if values.dtype == pl.Duration:
        return f"{column}.dt.total_seconds()"
    if values.dtype == pl.Time:
        return f"pd.to_timedelta({column}.astype(str)).dt.total_seconds()"
    if values.dtype.is_temporal():
        since_1970 = f"pd.to_datetime({column}, utc=True) - pd.Timestamp(0, tz='UTC')"
        return f"({since_1970}).dt.total_seconds()"
    return f"{column}.astype(float)"


def require_finite_times(times: pl.Series, name: str = "time") -> None:
    """Raise ValueError if one of the times, in seconds, is null, NaN or infinite."""
    if times.null_count() or not times.cast(pl.Float64).is_finite().all():
        raise ValueError(
            f"Column {name!r} contains null, NaN or infinite values. Drop those rows first."
        )


def require_unused_names(frame: pl.DataFrame, names: Iterable[str], given: object = None) -> None:
    """Raise ValueError if the frame already has a column named like a result column."""
    for name in names:
        if name in frame.columns:
            remedy = _renaming(name, given)
            raise ValueError(f"The input column {name!r} conflicts with a result column. {remedy}")


def positive_seconds(argument: str, value: float | str | timedelta) -> float:
    """Return a length of time in seconds; raise ValueError unless it is finite and above 0."""
    return require_positive(argument, seconds(value, argument))


def require_positive(argument: str, value: float) -> float:
    """Return the value as a number of Python; raise ValueError unless it is finite and above 0."""
    number = _number(value)
    if not (number > 0 and math.isfinite(number)):
        raise ValueError(
            f"{argument}={value!r} is invalid. Expected a finite number > 0, such as 10.0."
        )
    return number


def require_not_negative(argument: str, value: float) -> float:
    """Return the value as a number of Python; raise ValueError if it is below 0 or not finite."""
    number = _number(value)
    if not (number >= 0 and math.isfinite(number)):
        raise ValueError(f"{argument}={value!r} is invalid. Expected a finite number >= 0.")
    return number


def require_count(argument: str, value: int, least: int) -> int:
    """Return the value as an `int`; raise ValueError unless it is whole and at least `least`."""
    number = as_whole_number(value)
    if number is None or number < least:
        raise ValueError(f"{argument}={value!r} is invalid. Expected an integer >= {least}.")
    return number


def require_confidence(value: float) -> float:
    """Return the value as a number of Python; raise ValueError unless it is between 0 and 1."""
    number = _number(value)
    if not 0 < number < 1:
        raise ValueError(
            f"confidence={value!r} is invalid. Expected a number > 0 and < 1, such as 0.95."
        )
    return number


def _number(value: float) -> float:
    """Return a number as one of Python; anything else unchanged, for the check that follows."""
    number = as_number(value)
    return value if number is None else number


def group_columns(
    frame: pl.DataFrame,
    by: str | Sequence[str],
    reserved: Collection[str] = (),
    given: object = None,
) -> list[str]:
    """Return the columns to group by as a list.

    Raises:
        ValueError: A column is missing, is named twice, or has the name of a result column.
    """
    names = [column_name(each) for each in ([by] if isinstance(by, (str, int)) else by)]
    require_columns(frame, "by", names)
    for name in names:
        if name in reserved:
            raise ValueError(
                f"by={name!r} conflicts with a result column. {_renaming(name, given)}"
            )
    if len(set(names)) < len(names):
        raise ValueError(f"by={names!r} contains duplicates. List each column only once.")
    return names


def _renaming(name: str, given: object) -> str:
    names = f"{{{name!r}: {'my_' + name!r}}}"
    if name in index_columns(given):
        return f"Rename it first with frame.rename_axis(index={names})"
    return f"Rename it first with frame.rename({'columns=' if is_pandas(given) else ''}{names})"


def _listed(names: Iterable[str]) -> str:
    return ", ".join(repr(name) for name in names)
