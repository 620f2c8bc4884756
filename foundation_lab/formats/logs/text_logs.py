"""Read logs whose lines match the patterns of a `LineFormat`."""

from __future__ import annotations

import re
from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.call_tables import read_call_table
from foundation_lab.formats.logs.line_formats import COMMON, FORMATS, QUOTED, WITHOUT_HEADINGS
from foundation_lab.formats.logs.lines import LINE, skip_lines, table_of
from foundation_lab.formats.options import NO_COLUMN
from foundation_lab.tables.headings import named_unit

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.logs.line_formats import LineFormat
    from foundation_lab.formats.options import Options


def format_of(lines: pl.Series, least: int = 1) -> LineFormat | None:
    """Return the format that most lines have, if there are at least so many."""
    for each in WITHOUT_HEADINGS:
        if matching(lines.head(1), each).any():
            return each
    counts = [int(matching(lines, each).sum()) for each in FORMATS]
    # The common format also matches the lines of S3 and Envoy, even those that were cut short.
    counts[-1] -= max(counts[:-1])
    return FORMATS[counts.index(max(counts))] if max(counts) >= least else None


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

    def convert() -> None:
        if waiting:
            table = table_of(path, pl.concat(waiting, how="diagonal"), options)
            read_call_table(table, form.dialect, options, contents)
            waiting.clear()

    for lines in blocks:
        if form is COMMON:
            form = _with_durations(path, lines["text"], options, contents)
        rows, left = _fields(lines, form)
        wrong = left.filter(~pl.col("text").str.contains(form.others))
        skip_lines(path, wrong, "no request in the format of the others", contents)
        waiting.append(form.finish(rows))
        # Only the order of all rows shows which of two repeated hours a local time is in.
        if options.parsing.time_zone is None and sum(map(len, waiting)) > 200_000:
            convert()
    convert()


def _fields(lines: pl.DataFrame, form: LineFormat) -> tuple[pl.DataFrame, pl.DataFrame]:
    """Return the fields of the lines that match, and the other lines."""
    parts = []
    for pattern in form.patterns:
        fields = lines["text"].str.extract_groups(pattern).struct.unnest()
        found = fields.to_series().is_not_null()
        parts.append(fields.with_columns(lines[LINE]).filter(found))
        lines = lines.filter(~found)
        if lines.is_empty():
            break
    return parts[0] if len(parts) == 1 else pl.concat(parts, how="diagonal").sort(LINE), lines


# -- The duration among the fields that servers append to the common or combined format ------------

SAMPLE: Final = 300
"""The number of lines that are examined."""

FIRST: Final = 8
"""The number of the first field after those of the common format."""

_FIELD = rf'(?:{QUOTED}|[^ "][^ ]*)'
_NUMBER = r"[0-9]+(?:\.[0-9]+)?"
_VALUE = re.compile(rf'"?(?:([A-Za-z_]+)[=:]"?)?[\[(]?({_NUMBER})([nuµm]?s)?[\])",]*')
_KEY = re.compile(r"(rt|req(uest)?_?time|response_?time|duration|latency|elapsed|took)(_?[mun]?s)?")


class _Numbers(NamedTuple):
    """The numbers in one field, with the unit that the field shows."""

    name: str
    values: list[str]
    unit: str | None


def _with_durations(
    path: Path, lines: pl.Series, options: Options, contents: Contents
) -> LineFormat:
    """Return the common format with the field of the duration, or `COMMON` to search further lines.

    Raises:
        InvalidFile: The unit is unknown, or the field that the user named has no numbers.
    """
    given = options.headings.get("duration")
    if given == NO_COLUMN:
        return COMMON
    fields = _numeric_fields(lines.gather_every(len(lines) // SAMPLE + 1))
    listed = ", ".join(f"{each.name} ({each.values[0]})" for each in fields)
    if given is not None:
        likely = [each for each in fields if each.name == given]
        if not likely:
            raise InvalidFile(
                f"{path}: no field {given!r} with numbers; there are: {listed or 'none'}"
            )
    else:
        unnamed = [each for each in fields if each.name.startswith("field_")]
        likely = (
            [each for each in fields if _KEY.fullmatch(each.name.lower())]
            or [each for each in unnamed if each.unit]
            or (unnamed if len(unnamed) == 1 else [])
        )
    if not likely:
        if fields:
            contents.skip(
                path, "all lines", f"{listed}; if one is the duration, set duration and unit"
            )
        return COMMON._replace() if fields else COMMON  # a copy ends the search
    # The time of the request includes those of upstream servers, which may be rounded up by 1 ms.
    sums = [sum(map(float, each.values)) for each in likely]
    least = max(sums) - 0.0011 * max(len(each.values) for each in likely)
    field = next(each for each, total in zip(likely, sums, strict=True) if total >= least)
    if field.unit is None and options.unit is None:
        message = (
            f"{path}: {field.values[0]!r} in {field.name} may be a duration; set unit to us "
            f"(Apache's %D), ms or s (%T), or set duration={NO_COLUMN}"
        )
        raise InvalidFile(message)
    return _format(field)


def _numeric_fields(lines: pl.Series) -> list[_Numbers]:
    rests = lines.str.extract_groups(f"{COMMON.patterns[-1]}(?<rest>.*)").struct.field("rest")
    found: dict[str, list[re.Match[str] | None]] = defaultdict(list)
    for rest in rests.drop_nulls():
        texts = re.findall(_FIELD, rest)
        for number, (text, after) in enumerate(zip(texts, [*texts[1:], ""], strict=False), FIRST):
            value = _VALUE.fullmatch(text + after if after in {"us", "ms", "s"} else text)
            found[value[1] if value and value[1] else f"field_{number}"].append(value)
    fields = []
    for name, matches in found.items():
        values = [each for each in matches if each and float(each[2]) < 1e9]  # no times since 1970
        if 2 * len(values) > len(matches):
            numbers, units = [each[2] for each in values], {each[3] for each in values} - {None}
            # nginx writes seconds with three decimals, and the ratio of compression with two.
            seconds = any(len(each.partition(".")[2]) > 2 for each in numbers)
            unit = name.rpartition("_")[2] if named_unit(name) else "s" if seconds else None
            fields.append(_Numbers(name, numbers, "/".join(sorted(units)) or unit))
    return fields


def _format(field: _Numbers) -> LineFormat:
    suffix = "[nuµm]?s" if "/" in (field.unit or "") else ""
    value = rf'"?[\[(]?(?<{field.name}>{_NUMBER}{suffix})'
    if field.name.startswith("field_"):
        before = int(field.name.removeprefix("field_")) - FIRST
        rest = rf"(?: +{_FIELD}){{{before}}} +{value}"
    else:
        rest = rf'.*[ "]{field.name}[=:]{value}'
    # nginx logs the end of a request; Apache, Tomcat and Traefik log its start, and whole numbers.
    role = "time" if any("." in each for each in field.values) else "start"
    dialect = COMMON.dialect._replace(columns=f"{role}=time duration={field.name}", unit=field.unit)
    return COMMON._replace(
        dialect=dialect, patterns=tuple(f"{each}(?:{rest})?" for each in COMMON.patterns)
    )
