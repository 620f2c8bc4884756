"""Tables of log records whose headings also have other meanings, such as ``Body`` or ``Status``."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formats.messages.records import MESSAGES, OF_RECORDS
from foundation_lab.recording.texts.levels import severity
from foundation_lab.tables.roles.columns import find

if TYPE_CHECKING:
    from foundation_lab.tables.table import Table

_TEXTS: Final = (
    "content",
    "body",
    "text",
    "log_message",
    "log_line",
    "_raw",
    "RenderedDescription",
)
_BESIDE_LEVELS: Final = ("description", "details", "event")
"""Headings of messages only in a table that has levels."""
_SAMPLE: Final = 1000
"""The number of rows that show what a column contains."""


def with_usual_headings(table: Table) -> Table:
    """Return a table with the headings ``message`` and ``level``, if its values show them."""
    sample = table.frame.head(_SAMPLE).select(pl.col(pl.String))
    names = {}
    has_level = find(table.frame.columns, OF_RECORDS["level"]) is not None
    status = find(sample.columns, ["status"])
    if status and not has_level and _are_levels(sample[status]):
        names[status], has_level = "level", True
    level = find(sample.columns, OF_RECORDS["level"])
    is_log = level is not None and _are_levels(sample[level])
    text = find(sample.columns, (*_TEXTS, *_BESIDE_LEVELS) if is_log else _TEXTS)
    if text and not find(table.frame.columns, MESSAGES):
        are_sentences = 2 * sample[text].str.contains(r"\p{L}\S* \S+ \S").sum() > len(sample)
        if has_level or are_sentences:
            names[text] = "message"
    if not names:
        return table
    notes = [f"the column {heading!r} was read as {role}" for heading, role in names.items()]
    headings = [names.get(each, each) for each in table.headings]
    frame = table.frame.rename(names)
    return replace(table, frame=frame, headings=headings, notes=[*table.notes, *notes])


def _are_levels(values: pl.Series) -> bool:
    """Return whether values are levels; ``error`` and ``success`` alone are outcomes of calls."""
    words = values.drop_nulls().str.to_lowercase()
    are_known = not pl.select(severity(pl.lit(words))).to_series().has_nulls()
    return are_known and words.is_in(["info", "warn", "warning", "debug"]).any()
