"""Imports a log that needs more than `recording.inputs` does, and keeps the user's columns.

That is a log without times or a unit, or one whose columns the arguments name. The importer still
decides which rows are requests, when they ran and how they ended. Each row carries its number
through the import, which then leads back to the other columns.
"""

from __future__ import annotations

from typing import Any, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.inputs.arguments import require_columns, require_numbers
from foundation_lab.analytics.inputs.rows import measures_of, unmixed
from foundation_lab.analytics.toolkit.frame_source.text_numbers import with_numbers
from foundation_lab.analytics.toolkit.query import STREAM, Query
from foundation_lab.prose import Note, code
from foundation_lab.recording.events import Events
from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.inputs.frame_logs import has_own_columns, is_of_a_run
from foundation_lab.tables.headings import named_unit
from foundation_lab.tables.roles import weights
from foundation_lab.tables.roles.columns import NO_COLUMN, percentile_columns
from foundation_lab.tables.roles.log_columns import LogColumns
from foundation_lab.units.formatting import first_few, joined

_ROW: Final = "source row"
_ORDER: Final = "row order"
_OUTCOME: Final = "declared outcome"


class Log(NamedTuple):
    """The import of a dataframe, and its `requests` with the dataframe's other columns.

    Without times, a request starts at its row's position. Without a unit, `duration` has the
    dataframe's own numbers. `naming` is the column that names the streams, if any does.
    """

    run: Events
    requests: pl.DataFrame
    has_times: bool
    has_unit: bool
    naming: str | None
    cautions: list[str]


def is_log(rows: pl.DataFrame, query: Query) -> bool:
    """Return whether rows need an import before they can be analysed as the query asks."""
    if query.kind == "series" or is_of_a_run(rows):
        return False
    if query.column in {None, "duration"} and has_own_columns(rows):
        return False
    if query.is_request_log:
        return True
    log = LogColumns.of(rows)
    return log.is_log and query.column in {None, log.roles.get("duration")}


def refuse_weights(rows: pl.DataFrame, query: Query) -> None:
    """Raise `ValueError` if a row of a log, or of a list of latencies, may be several requests."""
    for column in filter(weights.is_weight, rows):
        if query.kind == "series" or column.name == query.column or is_of_a_run(rows):
            continue
        log = LogColumns.of(rows)
        is_list = log.has_durations and log.time is None  # over time, a count is another series
        are_requests = is_list or has_own_columns(rows) or is_log(rows, query)
        if are_requests and weights.is_not_one(column).any():
            raise ValueError(
                f"The column {column.name!r} {weights.PROBLEM}. Repeat each row that often, drop "
                'the column to count each row once, or pass kind="series".'
            )


def imported(rows: pl.DataFrame, query: Query, outcomes: pl.Series | None) -> Log:
    """Import a log. The `outcomes` that the user has declared replace its statuses.

    Raises:
        ValueError: The rows are no requests, or the importer refuses them.
    """
    named: dict[str, Any] = _named_columns(rows, query)
    log = LogColumns.of(rows, **named)
    table = log.rows.with_columns(pl.int_range(pl.len()).alias(_ROW))
    time, has_unit = log.time, log.has_unit
    if outcomes is not None:
        table = table.with_columns(outcomes.alias(_OUTCOME))
        named |= {"outcome": _OUTCOME, "error": NO_COLUMN}
    metric, _, values = log.dialect.rows.partition("=")
    if metric in table.columns and table[metric].n_unique() == 1:  # the user has chosen k6's metric
        table = table.with_columns(pl.lit(values.split("|")[0]).alias(metric))
    if time is None:
        table = table.with_columns(pl.col(_ROW).alias(_ORDER))
        named |= {"start": _ORDER, "time_unit": "s"}
    if not has_unit:  # such numbers cannot be added to times
        named |= {"start": time or _ORDER, "time": NO_COLUMN, "duration": NO_COLUMN}
    from foundation_lab.formats import read_calls  # noqa: PLC0415  (an add-on, loaded on demand)

    run = read_calls(table, keep_fields=_ROW, drop_fields="*", **named)
    if run.requests.is_empty():
        raise ValueError(
            'The dataframe contains no requests. To analyse its numbers, pass kind="series".'
        )

    is_by_service = "service" in query.groups  # as for a run, this selects the calls to each
    requests = run.with_attributes(unmixed(run, query.groups) if is_by_service else run.requests)
    given = log.rows[requests[_ROW].cast(pl.Int64)]
    cautions: list[str] = []
    if not has_unit:
        name = log.roles["duration"]
        given, cautions = with_numbers(given, [name], ())
        require_numbers(given, "column", name)
        requests = requests.with_columns(duration=given[name].cast(pl.Float64))
        cautions.append(_on_unknown_unit(name))
    requests = _with_other_columns(requests.drop(_ROW), given, log, query)
    naming = None if is_by_service else _naming_column(log, query)
    return Log(run, requests, time is not None, has_unit, naming, cautions)


def _named_columns(rows: pl.DataFrame, query: Query) -> dict[str, str]:
    """Return the arguments of `read_calls` for `column=` and `time=`."""
    if names := percentile_columns(rows.columns):
        raise ValueError(
            f'kind="requests" requires one row per request, but the column {names[0]!r} '
            "indicates that these rows are summaries. Omit kind= and failed=."
        )
    log, named = LogColumns.of(rows), {}
    if query.column is not None:
        named["duration"] = dataframes.column_name(query.column)
        require_columns(log.rows, "column", [named["duration"]])
    elif not log.has_durations:
        named["duration"] = _only_measurement(log, query)
    if query.time != "time":
        time = dataframes.column_name(query.time)
        require_columns(log.rows, "time", [time])
        named["time" if time == log.roles.get("time") else "start"] = time
    return named


def _only_measurement(log: LogColumns, query: Query) -> str:
    """Return the latency column of a log in which none has a usual heading."""
    taken = {*log.roles.values(), log.time, query.time, *query.groups}
    if isinstance(query.failed, str):
        taken.add(query.failed)
    names = [name for name in measures_of(log.rows) if name not in taken]
    names = [name for name in names if named_unit(name) is not None] or names
    if len(names) != 1:
        listed = first_few(map(repr, names or log.rows.columns), 20)
        raise ValueError(
            f"Cannot determine the latency column. Pass column= with one of: {listed}."
        )
    return names[0]


def _naming_column(log: LogColumns, query: Query) -> str | None:
    """Return the column of the requests that names their streams, if they have names."""
    if STREAM in log.rows.columns:
        return STREAM
    is_like_file = log.time is not None and log.has_unit and not query.is_request_log
    return "client" if is_like_file or log.roles.keys() & {"service", "client"} else None


def _with_other_columns(
    requests: pl.DataFrame, given: pl.DataFrame, log: LogColumns, query: Query
) -> pl.DataFrame:
    """Add the columns that `by=` names, and those that may explain latency and errors.

    A column from which the import derived those would explain them trivially.
    """
    taken = {*requests.columns, *log.roles.values(), log.time}
    if isinstance(query.failed, str):
        taken.add(query.failed)
    groups = set(query.groups) - {"start", "time", "duration", "outcome"}
    return requests.with_columns(
        column for column in given if column.name in groups or column.name not in taken
    )


def _on_unknown_unit(name: str) -> str:
    names = joined([code(f"{name}_{unit}") for unit in ("s", "ms", "us", "ns")], " or ")
    return Note(
        f"the unit of {code(name)} is unknown, so latency is shown without one",
        f"to specify the unit, rename the column to {names}",
    )
