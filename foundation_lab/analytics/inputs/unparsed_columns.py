"""Cautions about columns that `read_csv` leaves unparsed, such as ``4.6%``."""

from __future__ import annotations

from typing import Any, Final

import polars as pl

from foundation_lab.prose import Note, code
from foundation_lab.recording.frames import dataframes
from foundation_lab.units.formatting import first_few

_SAMPLE: Final = 100
_MEASUREMENT: Final = r"^\s*-?\d[\d.,]*\s*(?:%|[mµun]?s|[kKMG]i?B)\s*$"


def cautions_on_columns(frame: Any, *, are_all_used: bool) -> list[str]:
    """Return a caution for the ignored columns, if the analysis is meant to use them all."""
    if not (are_all_used and dataframes.is_frame(frame)) or isinstance(frame, pl.LazyFrame):
        return []
    if not (names := measurements_as_text(dataframes.to_polars(frame.head(_SAMPLE)))):
        return []
    statement = f"numbers stored as text were not analysed: {first_few(map(code, names), 3)}"
    return [Note(statement, "convert them, or use `lab.read`")]


def measurements_as_text(rows: pl.DataFrame) -> list[str]:
    """Return the columns that mostly hold numbers with units."""
    texts = rows.head(_SAMPLE).select(pl.col(pl.String))
    return [
        column.name
        for column in texts
        if 2 * column.str.contains(_MEASUREMENT).sum() > column.count()
    ]
