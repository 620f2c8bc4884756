"""Join the lines that belong to one log record, such as those of a traceback."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import polars as pl

from foundation_lab.recording.texts.headers import headers_of
from foundation_lab.recording.texts.levels import severity

_EXCEPTION: Final = r"(?:[[:word:]$]+\.)*(?:[A-Z][[:word:]$]*)?(?:Error|Exception|Throwable)"
_ANY_CLASS: Final = r"(?:[[:word:]]+\.)*[A-Z][A-Z]*[a-z][[:word:]]*"
_PYTHON: Final = r"Traceback \(most recent call last\):"

INSIDE_TRACEBACK: Final = (
    r'^(?:(?:\t|#011|  )\s*\S|\s*$|File "|at \S+ ?\(|Caused by: |\.\.\. [0-9]+ (?:more|common)'
    r"|During handling of the above|The above exception|goroutine [0-9]+ \[|created by \S+\.|\}\s*$"
    r"|[[:word:]./-]+\.[[:word:].()*]+\((?:0x[^)]*|\.\.\.|\{.*)?\)\s*$)"
)
"""A later line of a traceback of Python, Java, JavaScript, .NET or Go; #011 is syslog's tab."""

_LONGEST_PAUSE: Final = 1_000_000_000
"""Nanoseconds between two lines of a record; a program writes them at once."""


def continuing(lines: pl.DataFrame, streams: Sequence[str]) -> pl.Series:
    """Return which lines continue a record, if a collector has given each line its own time.

    `lines` has `message`, `end` in nanoseconds, and the columns `streams`, as for `joined`. A
    traceback begins a record, unless a warning or an error announces it.
    """

    def in_stream(values: pl.Expr) -> pl.Expr:
        return values.over(streams) if streams else values

    text, before, after = pl.col("message"), pl.col("before"), pl.col("after")
    lines = lines.with_columns(text.fill_null("")).with_columns(
        before=in_stream(text.shift()),
        after=in_stream(text.shift(-1)),
        is_soon=in_stream(pl.col("end").diff().is_between(0, _LONGEST_PAUSE)),
    )
    opens = text.str.contains(f"^{_PYTHON}") | (
        text.str.contains(f"^{_EXCEPTION}") & after.str.contains(r"^(?:\s|#011)*at ")
    )
    closes = before.str.starts_with("  ") & text.str.contains(rf"^{_ANY_CLASS}(?:: |\s*$)")
    announcements = headers_of(lines.select(pl.when(opens).then(before)).to_series())
    is_problem = severity(pl.lit(announcements["level"])).is_in(["WARN", "ERROR", "FATAL"])
    is_announced = is_problem | before.str.contains(r"^(?:\s*$|During handling|The above)")
    is_part = (
        text.str.contains(INSIDE_TRACEBACK)
        | (opens & is_announced)
        | (closes & ~opens.fill_null(value=False))
    )
    return lines.select((is_part & pl.col("is_soon")).fill_null(value=False)).to_series()


def joined(lines: pl.DataFrame, continues: pl.Series, streams: Sequence[str]) -> pl.Series:
    """Return the `message` of each line that begins a record, with those that continue it.

    `streams` are the columns that identify a writer; lines of several writers may alternate.
    """
    if not continues.any():
        return lines["message"]
    record = pl.when(~continues).then(pl.int_range(pl.len())).alias("record")
    parts = lines.select("message", *streams, record)
    record = pl.col("record").forward_fill()
    parts = parts.with_columns(record.over(streams) if streams else record).drop_nulls("record")
    text = pl.col("message").fill_null("").str.strip_chars_end("\r\n").str.join("\n")
    return parts.group_by("record").agg(text).sort("record")["message"]


def exceptions_of(messages: pl.Series) -> pl.Series:
    """Return the type of the exception for each message with a traceback.

    Of a chain, this is the exception that was raised last.
    """
    has_lines = messages.str.contains("\n", literal=True).fill_null(value=False)
    distinct = messages.filter(has_lines).unique()
    # The pattern of Python skips to the last frame, and then to the first line that names a class.
    of_python = distinct.str.extract(rf'(?sm).*^ *File "[^\n]*\n.*?^({_ANY_CLASS})(?:: |$)')
    of_others = distinct.str.extract(rf"({_EXCEPTION})(?:[: ][^\n]*)?\n(?:\s|#011)*at ")
    types = of_python.zip_with(distinct.str.contains(_PYTHON), of_others)
    return messages.replace_strict(distinct, types, default=None, return_dtype=pl.String)
