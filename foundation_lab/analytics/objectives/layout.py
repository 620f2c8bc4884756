"""Turns a table of settings and objectives whichever way fits the page."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Final

from foundation_lab.presentation.table import Phrase, TextTable

_MOST_TURNED: Final = 2
"""Up to this many settings are columns, as in a before-and-after table."""

_MOST_COLUMNS: Final = 8
"""The objectives that fit side by side in a notebook cell, with wrapped headings."""

_PRINTED_WIDTH: Final = 100
"""The width for `print`, which does not know its terminal."""


@dataclass(frozen=True)
class Matrix(TextTable):
    """A table with a row per setting, which is transposed if it would be too wide."""

    def html(self) -> str:
        """Render the table as HTML."""
        settings, objectives = len(self.rows), len(self.headings[2:])
        is_turned = settings <= _MOST_TURNED or objectives > max(_MOST_COLUMNS, settings)
        return (self._turned(0, settings) if is_turned else self._upright()).html()

    def text(self, width: float = math.inf) -> str:
        """Render the table for a terminal. Settings that do not fit continue in further blocks."""
        width = width if math.isfinite(width) else _PRINTED_WIDTH
        upright = self._upright().text()
        if len(self.rows) > _MOST_TURNED and _fits(upright, width):
            return upright
        blocks, first = [], 0
        while first < len(self.rows):
            stop = first + 1
            while stop < len(self.rows) and self._has_room(first, stop + 1, width):
                stop += 1
            blocks.append(self._turned(first, stop).text(width))
            first = stop
        return "\n\n".join(blocks)

    def _upright(self) -> TextTable:
        return TextTable(self.headings, self.rows)

    def _turned(self, first: int, stop: int) -> TextTable:
        """Return some settings as columns."""
        (_, *labels), *rows = zip(self.headings, *self.rows[first:stop], strict=True)
        return TextTable([Phrase("objective"), *labels], rows)

    def _has_room(self, first: int, stop: int, width: float) -> bool:
        """Return whether some settings fit as columns, if only their labels are wrapped."""
        turned = self._turned(first, stop)
        longest_words = [max(label.split() or [""], key=len) for label in turned.headings]
        return _fits(TextTable(longest_words, turned.rows).text(), width)


def _fits(text: str, width: float) -> bool:
    return all(len(line) <= width for line in text.splitlines())
