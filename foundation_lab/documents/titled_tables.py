"""Several tables with titles, such as one for each metric of a sweep."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from foundation_lab.documents import markup
from foundation_lab.documents.card import Card
from foundation_lab.documents.frame_cards import MOST_ROWS
from foundation_lab.documents.layout import TextTable
from foundation_lab.units.formatting import count_text


class Table(NamedTuple):
    """A titled table whose rows map headings to formatted values."""

    title: str
    rows: list[dict[str, str]]

    @classmethod
    def of(cls, title: str, rows: Iterable[dict[str, str]]) -> Table:
        """Return a table without the columns that are empty in all rows."""
        rows = list(rows)
        used = [name for first in rows[:1] for name in first if any(row[name] for row in rows)]
        return cls(title, [{name: row[name] for name in used} for row in rows])

    @property
    def headings(self) -> list[str]:
        """The names of the columns."""
        return list(self.rows[0]) if self.rows else []

    def is_right_aligned(self, heading: str) -> bool:
        """Return whether a column contains single numbers rather than names or intervals."""
        return heading != self.headings[0] and not any("[" in row[heading] for row in self.rows)

    def layout(self) -> TextTable:
        """Return the cells, without the title."""
        rows = [list(row.values()) for row in self.rows]
        return TextTable(self.headings, rows, set(filter(self.is_right_aligned, self.headings)))

    def html(self) -> str:
        """Return the `card` for a notebook."""
        return self.card().html()

    def card(self) -> Card:
        """Return the title and the first rows."""
        shown, others = self._replace(rows=self.rows[:MOST_ROWS]), len(self.rows[MOST_ROWS:])
        footer = [f"not shown: {count_text(others, 'further row')}"] if others else []
        return Card(self.title, shown.layout(), footer)


class Tables(NamedTuple):
    """A result made up of several tables, with an overall headline and notes."""

    tables: list[Table]
    headline: str = ""
    notes: Sequence[str] = ()

    def html(self) -> str:
        """Render the result for a notebook."""
        tables = (table.html() for table in self.tables)
        notes = map(markup.paragraph, self.notes)
        return markup.cell(markup.paragraph(self.headline), *tables, *notes)


class Detailed(NamedTuple):
    """Some cards, and the tables that follow them."""

    cards: Sequence[Card]
    details: Tables
