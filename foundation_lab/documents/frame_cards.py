"""Notebook output for a dataframe or a single sentence."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.documents import markup
from foundation_lab.documents.layout import TextTable
from foundation_lab.prose import Note
from foundation_lab.units.clock import ModelClock
from foundation_lab.units.formatting import (
    UNITS,
    Unit,
    duration_text,
    joined,
    number_text,
    rate_text,
    share_text,
)
from foundation_lab.units.values import MISSING, PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping

    import polars as pl

    from foundation_lab.documents.card import Card

MOST_ROWS: Final = 24
"""The number of rows that fit on about one screen."""


def kind_of_time(unit: Unit) -> str:
    """Return the kind of a column of seconds that are shown as times on a `ModelClock`."""
    return f"time in {unit.symbol}"


FORMATS: Final[Mapping[str, Callable[[Any], str]]] = {
    "text": str,
    "count": number_text,
    "number": number_text,
    "seconds": duration_text,
    "share": share_text,
    "time": "{:,.3f} s".format,
    "timestamp": "{:,.3f}".format,
    "rate": lambda per_second: rate_text(per_second) if per_second else "0",
    **{kind_of_time(unit): ModelClock(unit=unit).text for unit in UNITS},
}
"""The formatter for each kind of column. ``timestamp`` is a time whose unit is unknown."""

TIMESTAMPS: Final = frozenset(
    {"time", "start", "end", "sent", "arrived", "handled", "first_at", "last_at", "peak_at"}
)
"""Columns that need more than three significant digits, or nearby times would look equal."""

_STORED_AS: Final = {
    **dict.fromkeys(map(kind_of_time, UNITS), "times in seconds"),
    "seconds": "durations in seconds",
    "rate": "rates per second",
    "share": "shares from 0 to 1",
}
_KIND_OF_UNIT: Final = {SECONDS: "seconds", PER_SECOND: "rate", SHARE: "share"}
_LONGEST_TEXT: Final = 120


def sentence_cell(sentence: str, footer: str = "") -> str:
    """Return the HTML of a result that is a single sentence."""
    return markup.cell(markup.paragraph(sentence), markup.small_print(footer))


def with_frame(
    card: Card,
    frame: pl.DataFrame,
    kinds: Mapping[str, str],
    *,
    most_rows: int = MOST_ROWS,
    hidden: Collection[str] = (),
    by_row: Collection[str] = (),
) -> Card:
    """Return a card with a dataframe as its table, and the frame's size and units in its footer.

    Args:
        card: The text around the table.
        frame: The rows to display.
        kinds: A key of `FORMATS` for each column whose unit is known.
        most_rows: Longer frames are truncated to their first and last rows.
        hidden: Columns that are counted but not displayed.
        by_row: Columns that are shown with the unit in the frame's column `unit`, in place of it.
    """
    if frame.is_empty():
        return replace(card, footer=(*card.footer, "no rows"))
    by_row = {*by_row} & {*frame.columns} if "unit" in frame.columns else ()
    shown = frame.drop({*hidden, "unit"} if by_row else hidden)
    formats = [_kind_of(name, dtype, kinds) for name, dtype in shown.schema.items()]

    def texts(part: pl.DataFrame) -> list[list[str]]:
        rows = []
        for row in part.iter_rows(named=True):
            own = dict.fromkeys(by_row, _KIND_OF_UNIT.get(row["unit"], "number")) if by_row else {}
            cells = zip(shown.columns, formats, strict=True)
            rows.append([_text(row[name], own.get(name, kind)) for name, kind in cells])
        return rows

    is_cut = len(shown) > most_rows + 1  # the ellipsis also takes up a row
    if is_cut:
        half = most_rows // 2
        rows = [*texts(frame.head(half)), ["…"] * shown.width, *texts(frame.tail(half))]
    else:
        rows = texts(frame)
    numeric = {name for name, dtype in shown.schema.items() if dtype.is_numeric()}
    size = f"{len(frame):,} × {frame.width} (rows × columns)" if is_cut or hidden else ""
    size += f"; {len(hidden)} columns are not shown" if hidden else ""
    used = {*formats, *(map(_KIND_OF_UNIT.get, frame["unit"].unique()) if by_row else ())}
    units = joined([text for kind, text in _STORED_AS.items() if kind in used])
    note = Note(size, units and f"the frame itself holds {units}")
    return replace(card, table=TextTable(shown.columns, rows, numeric), footer=(*card.footer, note))


def _kind_of(name: str, dtype: pl.DataType, kinds: Mapping[str, str]) -> str:
    # Other integers may be ids or status codes, so they get no rounding or thousands separators.
    if dtype.is_float() or (dtype.is_integer() and name == "count"):
        return kinds.get(name, "timestamp" if name in TIMESTAMPS else "number")
    return "text"


def _text(value: object, kind: str) -> str:
    text = MISSING if value is None else FORMATS[kind](value)
    return text if len(text) <= _LONGEST_TEXT else f"{text[: _LONGEST_TEXT - 1]}…"
