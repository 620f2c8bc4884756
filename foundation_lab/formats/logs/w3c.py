"""Read logs whose line ``#Fields:`` names the columns: IIS, CloudFront, Tomcat, and also Zeek."""

from __future__ import annotations

import re
from itertools import pairwise
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formats.call_tables import read_call_table
from foundation_lab.formats.columns import choose
from foundation_lab.formats.dialects import W3C, Dialect
from foundation_lab.formats.logs.lines import LINE, lines_of, skip_lines, table_of

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.options import Options

FIELDS: Final = r"(?i)^#\s?fields[:\t]"

_ZEEK: Final = Dialect("log of Zeek", columns="start=ts duration=duration|rtt", unit="s")


def read_w3c(path: Path, options: Options, contents: Contents) -> None:
    """Read the calls in a log; its fields may change whenever the server restarts."""
    names: list[str] = []
    date = None
    for lines in lines_of(path, options.parsing.encoding):
        directives = lines["text"].str.starts_with("#").arg_true()
        for above, below in pairwise((-1, *directives, len(lines))):
            directive = lines["text"][above] if above >= 0 else ""
            if re.match(FIELDS, directive):
                names = re.sub(FIELDS, "", directive).split()
            elif found := re.match(r"#Date:\s*(\S+)", directive):
                date = found[1]
            if below > above + 1:
                rows = _rows(path, lines[above + 1 : below], names, contents)
                if len(rows):
                    _read_rows(path, rows, date, options, contents)


def _rows(path: Path, lines: pl.DataFrame, names: list[str], contents: Contents) -> pl.DataFrame:
    text = lines["text"]
    values = text.str.split("\t" if "\t" in text[0] else " ")
    fits = values.list.len() == len(names)
    quoted = text.str.contains('"', literal=True).any()
    if not fits.all():  # quoted values with spaces, or aligned columns
        values = values.zip_with(fits, text.str.extract_all(r'"(?:[^"]|"")*"|\S+'))
        fits = values.list.len() == len(names)
    skip_lines(path, lines.filter(~fits), f"not the {len(names)} values of #Fields", contents)
    values = values.filter(fits)
    columns = {name: values.list.get(number) for number, name in enumerate(names)}
    rows = pl.DataFrame({**columns, LINE: lines[LINE].filter(fits)})
    return rows.with_columns(pl.col(pl.String).str.strip_chars('"')) if quoted else rows


def _read_rows(
    path: Path, rows: pl.DataFrame, date: str | None, options: Options, contents: Contents
) -> None:
    dialect = _ZEEK if "ts" in rows else W3C
    if "time" in rows and ("date" in rows or date) and len(rows["time"][0]) < 19:
        day = pl.col("date") if "date" in rows else pl.lit(date)
        zone = "" if options.parsing.time_zone else "Z"  # the format prescribes UTC
        rows = rows.with_columns(time=day + " " + pl.col("time") + zone)
    taken = choose(rows.columns, dialect, {}).get("duration")
    if dialect is W3C and taken:
        # The format has seconds with decimals; IIS writes whole milliseconds.
        seconds = "x-edge-location" in rows or rows[taken].str.contains(".", literal=True).any()
        dialect = dialect._replace(unit="s" if seconds else "ms")
    read_call_table(table_of(path, rows, options), dialect, options, contents)
