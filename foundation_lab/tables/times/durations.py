"""Durations whose cells name their unit, such as 12,5ms, 1h30m and 0:01:30."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.tables.decimal_marks import SAMPLE
from foundation_lab.tables.numbers import text_as_numbers
from foundation_lab.tables.times.clocks import clock_times
from foundation_lab.units.quantities import as_seconds

if TYPE_CHECKING:
    from foundation_lab.tables.table import Table

_WITH_UNIT = r"^\s*(?<number>[+-]?[\d.,'\u2019\s]*\d)\s*(?<unit>\p{L}+)\s*$"
_HOURS_TO_SECONDS = r":\d\d:[\d.,]+\s*$"
"""The end of a duration such as 0:01:30; 1:30 may be hours or minutes."""


def read_durations(table: Table, column: pl.Series) -> pl.Series | None:
    """Return a column of text in seconds, or ``None`` if most of its cells name no unit.

    Raises:
        InvalidFile: A value is not a duration, or its decimal mark is ambiguous.
    """
    if column.head(1).str.contains(_HOURS_TO_SECONDS).all():
        clocks = column.str.contains(_HOURS_TO_SECONDS)
        if clock_times(column.filter(clocks)) is not None:
            table.refuse_value(
                column,
                ~clocks,
                "does not match the duration format of other rows. Use a value such as 0:01:30.",
            )
            return clock_times(column)
    first = column.filter(column != "0").head(SAMPLE).str.replace(r"\d[\d.,'\u2019\s]*", "1")
    if not len(first) or 2 * sum(_seconds(each) is not None for each in first) < len(first):
        return None
    parts = column.str.extract_groups(_WITH_UNIT).struct.unnest()
    units = {unit: as_seconds(f"1{unit}") for unit in parts["unit"].drop_nulls().unique()}
    lengths = parts["unit"].replace_strict(units, default=None, return_dtype=pl.Float64)
    # Programs write units, and write decimal points whatever the separator of the file is.
    numbers = text_as_numbers(replace(table, decimals=True), parts["number"].alias(column.name))
    seconds = numbers * lengths.cast(pl.Float64)
    others = {text: _seconds(text) for text in column.filter(seconds.is_null()).unique()}
    if others:
        seconds = seconds.fill_null(
            column.replace_strict(others, default=None, return_dtype=pl.Float64)
        )
    problem = (
        "does not match the duration format of other rows. Include a unit, as in 200ms or 1h30m."
    )
    table.refuse_value(column, seconds.is_null(), problem)
    return seconds


def _seconds(text: str) -> float | None:
    """Return a text with units in seconds; only 0 needs no unit."""
    seconds = as_seconds(text.replace(",", "."))
    return seconds if seconds == 0 or text.rstrip()[-1:].isalpha() else None
