"""Read logs whose lines match the patterns of a `LineFormat`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.contents import Contents
from foundation_lab.formats.logs.appended_fields import with_duration
from foundation_lab.formats.logs.appended_labels import with_labels
from foundation_lab.formats.logs.line_formats import COMMON, FORMATS
from foundation_lab.formats.logs.lines import LINE, skip_lines, table_of
from foundation_lab.formats.logs.start_or_end import StartOrEnd
from foundation_lab.formats.tabular.call_tables import read_call_table
from foundation_lab.tables.agreement import deciding_lines

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

    from foundation_lab.formats.logs.line_formats import LineFormat
    from foundation_lab.formats.options import Options

_AT_ONCE: Final = 200_000
"""The number of lines whose fields wait as text before they are converted."""

_NO_DURATIONS: Final = (
    "no durations were found, so latency is unknown; end the log's format with one, such as "
    "$request_time (nginx) or %D (Apache)"
)


def format_of(lines: pl.Series, least: int = 1) -> LineFormat | None:
    """Return the format that most lines have, if there are at least so many."""
    for each in FORMATS:
        if each.is_csv and matching(lines.head(1), each).any():
            return each
    counts = {
        each: int(matching(lines, each).sum())
        for each in FORMATS
        if not each.is_csv and each is not COMMON
    }
    best = max(counts, key=counts.__getitem__)
    # The common format is loose. It also matches the lines of several others, even damaged ones.
    only_common = int(matching(lines, COMMON).sum()) - counts[best]
    if only_common > counts[best]:
        return COMMON if only_common >= least else None
    return best if counts[best] >= least else None


def matching(lines: pl.Series, form: LineFormat) -> pl.Series:
    """Return which lines are calls in a format."""
    found = pl.any_horizontal(lines.str.contains(pattern) for pattern in form.patterns)
    return pl.select(found.fill_null(value=False)).to_series()


def read_text_log(
    path: Path,
    blocks: Iterable[pl.DataFrame],
    form: LineFormat,
    options: Options,
    contents: Contents,
) -> None:
    """Read the calls in blocks of lines, as `lines_of` yields them."""
    waiting: list[pl.DataFrame] = []
    start_or_end = StartOrEnd(options)

    def convert() -> None:
        if waiting:
            table = table_of(path, pl.concat(waiting, how="diagonal"), options)
            dialect = form.dialect
            if form.time_is_open:
                dialect = start_or_end.applied(dialect, table)
            read_call_table(table, dialect, options, contents)
            waiting.clear()

    # The duration may have been added to the server's format later, so each block is searched.
    is_common = seeks_duration = form is COMMON
    for lines in blocks:
        if seeks_duration and (found := _with_duration(path, lines["text"], options, contents)):
            form, seeks_duration = found, False
        if form.time_is_open:
            start_or_end.compare(lines["text"])
        labelled = with_labels(lines, form.dialect, contents.attributes) if is_common else lines
        rows, left = _fields(labelled, form)
        if is_common and len(left):  # messages quote the lines as they were written
            left = lines.join(left, on=LINE, how="semi", maintain_order="left")
        wrong = left.filter(~pl.col("text").str.contains(form.others))
        skip_lines(path, wrong, "not a request in the format of the others", contents)
        others = len(left) - len(wrong)
        contents.count(path, "lines left out because they are comments or other messages", others)
        waiting.append(form.finish(rows))
        # Only the order of all rows shows which of two repeated hours a local time is in.
        if options.parsing.time_zone is None and sum(map(len, waiting)) > _AT_ONCE:
            convert()
    convert()
    start_or_end.explain(path, contents)
    if seeks_duration:
        contents.note(path, _NO_DURATIONS)


def _with_duration(
    path: Path, lines: pl.Series, options: Options, contents: Contents
) -> LineFormat | None:
    """Return `with_duration`; all parts of a large file get the same format."""

    def outline(sample: pl.Series) -> object:
        try:
            form = with_duration(path, sample, options, Contents())
        except InvalidFile:
            return "refused"
        return form and (form.patterns, form.dialect.columns, form.dialect.unit)

    return with_duration(path, deciding_lines("duration", lines, outline), options, contents)


def _fields(lines: pl.DataFrame, form: LineFormat) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Return the fields of the lines that match, with their other columns, and the other lines."""
    parts = []
    for pattern in form.patterns:
        fields = lines["text"].str.extract_groups(pattern).struct.unnest()
        found = fields.to_series().is_not_null()
        parts.append(
            fields.with_columns(lines.drop("text", *fields.columns, strict=False)).filter(found)
        )
        lines = lines.filter(~found)
        if lines.is_empty():
            break
    return parts[0] if len(parts) == 1 else pl.concat(parts, how="diagonal").sort(LINE), lines
