"""A table of formatted cells, and its layout in a terminal."""

from __future__ import annotations

import math
import re
import unicodedata
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain, zip_longest
from operator import call
from textwrap import indent
from typing import Final

from foundation_lab.prose import wrapped
from foundation_lab.units.formatting import printable

_GAP: Final = "  "
_AFTER_ARROW: Final = re.compile("(?<=→) ")
_BEFORE_BOUND: Final = re.compile("(?<=at least) ")
_NARROWEST: Final = 10
"""The minimum width to which a text column is wrapped."""


@dataclass(frozen=True)
class TextTable:
    """A table of strings. The columns named in `numeric` are right-aligned.

    If `is_grouped` is true, the first cell names a group of rows and is empty in the rest of that
    group. In a terminal, the group name is printed on a separate line to save width.

    >>> print(TextTable(["stream", "p99"], [["web", "95 ms"]], {"p99"}).text())
    stream    p99
    web     95 ms
    """

    headings: Sequence[str] = ()
    rows: Sequence[Sequence[str]] = ()
    numeric: Collection[str] = ()
    is_grouped: bool = False

    def text(self, width: float = math.inf) -> str:
        """Render the table for a terminal, or return an empty string if it has no rows.

        The widest text columns are wrapped to fit `width`. If that is not enough, changes such as
        ``1 s → 2 s`` are broken after the arrow, and then bounds after "at least". A number always
        stays with its unit.

        >>> print(TextTable(["note", "p99"], [["slow at first", "95 ms"]], {"p99"}).text(17))
        note          p99
        slow at     95 ms
        first
        """
        if not self.rows:
            return ""
        if not self.is_grouped:
            return "\n".join(self._text_rows(width))
        cells = [row[1:] for row in self.rows]
        inner = replace(self, headings=self.headings[1:], rows=cells)._text_rows(width - len(_GAP))
        groups = ["", *(wrapped(row[0], width) for row in self.rows)]
        return "\n".join(
            line
            for group, row in zip(groups, inner, strict=True)
            for line in filter(None, [group, indent(row, _GAP)])
        )

    def _text_rows(self, width: float) -> Iterator[str]:
        """Yield the header and then each row. A row may span several lines."""
        sizes = self._column_widths(width)
        pads = [_right if heading in self.numeric else _left for heading in self.headings]
        for row in (self.headings, *self.rows):
            columns = map(self._lines, self.headings, row, sizes)
            yield "\n".join(
                _GAP.join(map(call, pads, line, sizes)).rstrip()
                for line in zip_longest(*columns, fillvalue="")
            )

    def _lines(self, heading: str, cell: str, size: int) -> list[str]:
        parts = [cell]
        if heading in self.numeric and len(printable(cell)) > size:
            parts = _AFTER_ARROW.split(cell)
        room = size + max(len(cell) - _width(cell), 0)  # `wrapped` counts accents too
        return [line for part in parts for line in wrapped(part, room).split("\n")]

    def _column_widths(self, width: float) -> list[int]:
        columns = [[*map(printable, each)] for each in zip(self.headings, *self.rows, strict=True)]
        sizes = [max(map(_width, column)) for column in columns]
        room = width - len(_GAP) * (len(sizes) - 1)
        texts = [place for place, name in enumerate(self.headings) if name not in self.numeric]
        while texts and sum(sizes) > room:
            widest = max(texts, key=sizes.__getitem__)
            if sizes[widest] <= _NARROWEST:
                break
            sizes[widest] -= 1
        for breaks in _AFTER_ARROW, _BEFORE_BOUND:
            for place in sorted(range(len(sizes)), key=sizes.__getitem__, reverse=True):
                if place not in texts and sum(sizes) > room:
                    columns[place] = [*chain(*map(breaks.split, columns[place]))]
                    sizes[place] = max(map(_width, columns[place]))
        return sizes


def _left(text: str, size: int) -> str:
    return text + " " * (size - _width(text))


def _right(text: str, size: int) -> str:
    return " " * (size - _width(text)) + text


def _width(text: str) -> int:
    """Return the columns that a text takes in a terminal: two for ``日``, none for an accent."""
    if text.isascii():
        return len(text)
    wide = sum(unicodedata.east_asian_width(each) in {"W", "F"} for each in text)
    combining = sum(unicodedata.category(each) == "Mn" for each in text)
    return len(text) + wide - combining
