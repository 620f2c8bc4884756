"""Turns a table of settings and their figures whichever way fits the page; see `Table.can_turn`."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import Final

from foundation_lab.documents.layout import TextTable

MOST_TURNED: Final = 2
"""Up to this many settings are columns, as in a before-and-after table."""

_MOST_COLUMNS: Final = 9
"""The columns of figures that fit side by side in a notebook cell, with wrapped headings."""

_PRINTED_WIDTH: Final = 100
"""The width for `print`, which does not know its terminal."""

_LEAST_FOR_NAMES: Final = 24
"""The width to which headings may be wrapped, so that a table fits."""


@dataclass(frozen=True)
class Matrix(TextTable):
    """A table as a page shows it, which a terminal may transpose or split to fit its width.

    Attributes:
        upright: The same cells with a row for each setting.
    """

    upright: TextTable = field(default_factory=TextTable)

    @classmethod
    def of(cls, upright: TextTable) -> Matrix:
        """Lay out a table that has a row for each setting."""
        settings = len(upright.rows)
        figures = len(upright.numeric)
        upright = TextTable(upright.headings, upright.rows)  # only text columns can be wrapped
        is_turned = settings <= MOST_TURNED or figures > max(_MOST_COLUMNS, settings + 1)
        shown = _turned(upright, 0, settings) if is_turned else upright
        return cls(shown.headings, shown.rows, shown.numeric, upright=upright)

    def text(self, width: float = math.inf) -> str:
        """Render the table for a terminal. Settings that do not fit continue in further blocks."""
        width = width if math.isfinite(width) else _PRINTED_WIDTH
        settings = len(self.upright.rows)
        short = [heading[:_LEAST_FOR_NAMES] for heading in self.upright.headings]
        if settings > MOST_TURNED and _fits(TextTable(short, self.upright.rows).text(), width):
            return self.upright.text(width)
        blocks, first = [], 0
        while first < settings:
            stop = first + 1
            while stop < settings and _has_room(_turned(self.upright, first, stop + 1), width):
                stop += 1
            blocks.append(_turned(self.upright, first, stop).text(width))
            first = stop
        return "\n\n".join(blocks)


def _turned(upright: TextTable, first: int, stop: int) -> TextTable:
    """Return some settings as columns."""
    headings, *rows = zip(upright.headings, *upright.rows[first:stop], strict=True)
    return TextTable(headings, rows)


def _has_room(turned: TextTable, width: float) -> bool:
    """Return whether a table fits if only its first column is wrapped."""
    headings, *rows = (
        [name[:_LEAST_FOR_NAMES], *cells] for name, *cells in (turned.headings, *turned.rows)
    )
    return _fits(TextTable(headings, rows).text(), width)


def _fits(text: str, width: float) -> bool:
    return all(len(line) <= width for line in text.splitlines())
