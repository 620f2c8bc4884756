"""The keys of lines in logfmt, such as ``level=info path=/cart status=200``, as columns."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formats.attributes import MAX_FIELDS, AttributeFilter
from foundation_lab.formats.logs.layouts.variables import ISO
from foundation_lab.formats.logs.line_formats import QUOTED
from foundation_lab.formats.logs.lines import LINE, read_lines, skip_lines
from foundation_lab.formats.tabular.further_columns import further_heading
from foundation_lab.tables.roles.columns import HEADINGS, find, letters

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

_PAIR: Final = rf"(?:^| )[A-Za-z_@][-A-Za-z0-9_.]*=(?:{QUOTED}|[^ ]*)"
ENDS_WITH_PAIRS: Final = rf"(?:{_PAIR} *){{3}}$"
"""The pattern of a line in logfmt; a sentence may end with one or two pairs."""
_BEFORE: Final = rf"^(?:[^=]*? )??({ISO})"
"""The time that a platform or a container runtime writes before the pairs."""
_TIME_BEFORE: Final = "time before the pairs"


def is_logfmt(lines: pl.Series) -> bool:
    """Return whether most of some lines end with at least three pairs."""
    return 2 * lines.str.contains(ENDS_WITH_PAIRS).sum() > len(lines)


def logfmt_columns(
    path: Path, wanted: Iterable[str], encoding: str | None, contents: Contents
) -> tuple[pl.DataFrame, str]:
    """Return a row for each line, with its `LINE`, and the keys of the first line.

    The `wanted` keys are read whatever their case and separators. `contents` receives the lines
    without pairs.
    """
    wanted, frames, first_keys = tuple(wanted), [], ""
    for lines in read_lines(path, encoding):
        pairs = _pairs(lines)
        has_pairs = pl.col(LINE).is_in(pairs[LINE].implode())
        skip_lines(path, lines.filter(~has_pairs), "expected key=value pairs", contents)
        first = pairs.filter(pl.col(LINE) == pl.col(LINE).min())
        first_keys = first_keys or ", ".join(first["key"])[:1000]
        frames.append(_rows(lines.filter(has_pairs), pairs, wanted, contents.attributes))
    return _with_time(pl.concat(frames, how="diagonal")), first_keys


def columns_of_pairs(
    lines: pl.DataFrame, wanted: Iterable[str], attributes: AttributeFilter
) -> pl.DataFrame:
    """Return the rows of `logfmt_columns` for some lines, as `read_lines` yields them."""
    return _with_time(_rows(lines, _pairs(lines), wanted, attributes))


def _rows(
    lines: pl.DataFrame, pairs: pl.DataFrame, wanted: Iterable[str], attributes: AttributeFilter
) -> pl.DataFrame:
    """Return a column for each wanted key; if a line repeats a key, the last value counts."""
    names = {"t", *map(letters, wanted)}
    given = pairs["key"].unique(maintain_order=True).to_list()
    keys = [key for key in given if letters(key) in names]
    others = [key for key in given if key not in keys and attributes.wants_field(key)]
    further = others[:MAX_FIELDS] + list(filter(attributes.wants_surplus, others[MAX_FIELDS:]))
    rows = lines.select(LINE, pl.col("text").str.extract(_BEFORE).alias(_TIME_BEFORE))
    for (key,), own in pairs.filter(pl.col("key").is_in(keys + further)).group_by("key"):
        values = own.select(LINE, _unquoted(pl.col("value")).alias(str(key)))
        rows = rows.join(values.unique(LINE, keep="last"), LINE, "left", maintain_order="left")
    labels = (rows[key].alias(further_heading(key)) for key in further)
    return rows.select(LINE, _TIME_BEFORE, *sorted(keys), *labels)


def _pairs(lines: pl.DataFrame) -> pl.DataFrame:
    """Return a row with `LINE`, ``key`` and ``value`` for each pair."""
    parts = pl.col("text").str.strip_prefix(" ").str.splitn("=", 2)
    return (
        lines.select(LINE, pl.col("text").str.extract_all(_PAIR))
        .filter(pl.col("text").list.len() > 0)
        .explode("text")
        .select(LINE, key=parts.struct[0], value=parts.struct[1])
    )


def _unquoted(value: pl.Expr) -> pl.Expr:
    inside = value.str.strip_prefix('"').str.strip_suffix('"').str.replace_all(r'\\(["\\])', "$1")
    return pl.when(value.str.starts_with('"')).then(inside).when(value != "").then(value)


def _with_time(rows: pl.DataFrame) -> pl.DataFrame:
    """Add ``time`` if no usual key has it: Grafana's ``t``, or the time before the pairs."""
    before = rows.drop_in_place(_TIME_BEFORE)
    if find(rows.columns, (*HEADINGS["time"], *HEADINGS["start"])):
        return rows
    times = rows.get_column("t", default=before)
    return rows.with_columns(time=times) if times.count() else rows
