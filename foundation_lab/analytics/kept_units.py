"""Units that stay with a result when its rows or columns are selected.

A column of a derived frame is shown with a unit only if it still has its name, and only values that
the result had under that name. A column that was scaled or summed is thus shown as plain numbers,
never with a wrong unit.
"""

from __future__ import annotations

import os
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.documents.card import Card
from foundation_lab.documents.frame_cards import FORMATS, MOST_ROWS, with_frame
from foundation_lab.prose import Note, statements_of

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

_MOST_CELLS: Final = 100_000
"""Values are compared in Python, which takes a tenth of a second for this many."""

_STORED_AS: Final = Note("", "the frame itself holds durations in seconds and shares from 0 to 1")


class Units(NamedTuple):
    """The units of a result.

    Attributes:
        rows: The result as it was computed.
        kinds: For each column with a unit: ``seconds``, ``share`` or ``number``, or a list with one
            of these for each row.
        key: The column that decides the unit of a row, if there are such lists.
    """

    rows: pl.DataFrame
    kinds: Mapping[str, str | Sequence[str]]
    key: str | None = None

    def kinds_of(self, frame: pl.DataFrame) -> dict[str, list[str]]:
        """Return the kind of each cell, for the columns of a derived frame where it is certain."""
        if max(rows.height * rows.width for rows in (frame, self.rows)) > _MOST_CELLS:
            return {}
        found = {name: _kinds_of_cells(frame, name, self) for name in frame.columns}
        return {name: kinds for name, kinds in found.items() if kinds}

    def card_of(self, frame: pl.DataFrame, most_rows: int | None = None) -> Card | None:
        """Return a frame derived from the result, with its units; ``None`` if none is certain."""
        known = self.kinds_of(frame)
        if not known:
            return None
        uniform = {name: kinds[0] for name, kinds in known.items() if len(set(kinds)) == 1}
        mixed = [
            pl.Series(name, map(_text, frame[name], kinds))
            for name, kinds in known.items()
            if name not in uniform
        ]
        configured = int(os.environ.get("POLARS_FMT_MAX_ROWS") or 0)  # set by `pl.Config`
        most_rows = most_rows or (frame.height if configured < 0 else configured) or MOST_ROWS
        card = with_frame(Card(""), frame.with_columns(mixed), uniform, most_rows=most_rows)
        return replace(card, footer=[*statements_of(card.footer), _STORED_AS]) if mixed else card


def _kinds_of_cells(frame: pl.DataFrame, name: str, units: Units) -> list[str] | None:
    """Return the kind of each value of a column; ``None`` if that of any is in doubt."""
    given = units.kinds.get(name)
    if given is None or name not in units.rows.columns or not frame.schema[name].is_numeric():
        return None
    key = units.key if units.key in frame.columns else None

    def cells(rows: pl.DataFrame) -> list[tuple[str, str]]:
        # As text, because NaN differs from itself.
        keys = [None] * rows.height if key is None else rows[key]
        return [(repr(row), repr(value)) for row, value in zip(keys, rows[name], strict=True)]

    kinds = [given] * units.rows.height if isinstance(given, str) else given
    possible: dict[tuple[str, str], set[str]] = {}
    for cell, kind in zip(cells(units.rows), kinds, strict=True):
        possible.setdefault(cell, set()).add(kind)
    is_empty = frame[name].is_null()
    shown = [cell for cell, skip in zip(cells(frame), is_empty, strict=True) if not skip]
    choices = [possible.get(cell, set()) for cell in shown]
    # A new value has no unit, and one such as 1 may have had two: 100 % and 1 s.
    if not choices or any(len(choice) != 1 for choice in choices):
        return None
    decided = [kind for (kind,) in choices]
    in_order = iter(decided)
    return [decided[0] if skip else next(in_order) for skip in is_empty]


def _text(value: float | None, kind: str) -> str | None:
    return None if value is None else FORMATS[kind](value)
