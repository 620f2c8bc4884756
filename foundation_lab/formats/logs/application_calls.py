"""The calls that Rails and PostgreSQL describe among their other messages.

The operation of Rails comes from the request's line ``Started``. That of PostgreSQL is the SQL
command and the first table that the line names. The lines also remain log records.
"""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.formats.logs.layouts.compiling import LineFormat
from foundation_lab.tables.roles.dialects import Dialect

RAILS_STARTED: Final = (
    r'Started (?<method>[A-Z]+) "(?<path>[^"]*)" for [^ ]+ at (?<start>[-0-9]{10} [0-9:]{8} [^ ]+)'
)
_RAILS_COMPLETED: Final = r"Completed (?<status>[0-9]{3}) [^(]*in (?<duration>[0-9.]+)ms"
_WRITER: Final = (
    r"^(?:[A-Z], \[[^#]*#(?<pid>[0-9]+)\] +[A-Z]+ -- [^:]*: |.*? )??(?<tags>(?:\[[^\]]*\] +)*)"
)
"""The process in the header of Ruby's logger, and the tags, which usually hold a request's id."""

_STATEMENT: Final = (
    r'(?s)(?:^|LOG:  (?:00000: )?|,LOG,00000,")duration: (?<duration>[0-9]+\.[0-9]{3}) ms'
    r'(?:$|"|  (?:statement|execute [^:]*): ?(?<statement>.*))'
)
"""PostgreSQL's message for a statement, in JSON, text or CSV; those for the steps ``parse`` and
``bind`` are not calls."""
_NOT_A_NAME: Final = r"(?i)'[^']*(?:'|$)|/\*.*?\*/|\$\w*\$.*|extract ?\([^)]*|if (?:not )?exists"
"""Values, comments, and the words that could be taken for a table."""


def _join_lines_of_rails(rows: pl.DataFrame) -> pl.DataFrame:
    """Give each completed request the method, the path and the start of its first line.

    The two lines are joined only if no other request with the same process and tags was open.
    """
    missing = (name for name in ("status", "duration") if name not in rows)
    rows = rows.with_columns(pl.lit(None, pl.String).alias(name) for name in missing)
    writer, is_start = ("pid", "tags"), pl.col("start").is_not_null()
    open_requests = pl.when(is_start).then(1).otherwise(-1).cum_sum()
    never_completed = open_requests.cum_min(reverse=True)  # as after an error of routing
    is_certain = is_start.shift(fill_value=False) & (open_requests == never_completed)
    completed = rows.with_columns(
        pl.when(is_certain).then(pl.col("method", "path").shift()).over(writer),
        pl.col("start").forward_fill().over(writer),
        is_start=is_start,
    ).filter(~pl.col("is_start"))
    # Without a time on each line, there is only that of the start, in whole seconds.
    unused = "start" if completed["time"].count() else "time"
    return completed.drop(*writer, "is_start", unused)


def _name_statements(rows: pl.DataFrame) -> pl.DataFrame:
    """Name each statement by its command and its first table; its values may be private."""
    statement = pl.col("statement").str.replace_all(_NOT_A_NAME, "")
    command = statement.str.extract(r"^[\s(]*([A-Za-z]+)").str.to_uppercase()
    table = statement.str.extract(r'(?i)\b(?:from|into|update|table)\s+([[:word:]."]+)')
    words = pl.concat_str(command, table.str.replace_all('"', ""), separator=" ", ignore_nulls=True)
    return rows.with_columns(statement=words)


RAILS: Final = LineFormat(
    Dialect(
        "requests of Rails",
        columns="duration=duration operation=path",
        unit="ms",
        remark="a request has no operation if its lines mix with those of others; "
        "config.log_tags = [:request_id] separates the requests",
    ),
    (_WRITER + RAILS_STARTED, _WRITER + _RAILS_COMPLETED),
    _join_lines_of_rails,
    borrows_time=True,
    has_free_times=True,
)

POSTGRESQL: Final = LineFormat(
    Dialect(
        "statements of PostgreSQL",
        columns="duration=duration operation=statement",
        unit="ms",
        remark="PostgreSQL logs no duration for a statement that failed, or that was faster than "
        "log_min_duration_statement, so counts and percentiles are those of the logged ones",
    ),
    (_STATEMENT,),
    _name_statements,
    borrows_time=True,
    has_free_times=True,
)

OF_APPLICATIONS: Final = r"Completed [0-9]{3} [^(]*in [0-9.]+ms|duration: [0-9.]+ ms"
"""A quick test for the lines of these formats."""


def recognise_application(lines: pl.Series) -> LineFormat | None:
    """Return the format of the calls that some lines describe, if any."""
    candidates = lines.filter(lines.str.contains(OF_APPLICATIONS))
    return next((form for form in (RAILS, POSTGRESQL) if form.matches(candidates).any()), None)
