"""Tables of finished texts, which a terminal and the cell of a notebook show alike."""

from __future__ import annotations

import html
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from foundation_lab.formatting import count_text

_MOST_ROWS: Final = 24
"""The rows of a table in a notebook, which fill about one screen."""


class Table(NamedTuple):
    """A title, and the texts of each row by heading."""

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
        """Return whether a column holds single figures, and neither names nor intervals."""
        return heading != self.headings[0] and not any("[" in row[heading] for row in self.rows)

    def html(self) -> str:
        """Return the table for a notebook, which supplies the styles."""

        def line(tag: str, texts: Iterable[str]) -> str:
            cells = (
                f'<{tag} style="padding:.5em;text-align:{side}">{_escaped(text)}</{tag}>'
                for text, side in zip(texts, sides, strict=True)
            )
            return f"<tr>{''.join(cells)}</tr>"

        sides = ["right" if self.is_right_aligned(each) else "left" for each in self.headings]
        body = "".join(line("td", row.values()) for row in self.rows[:_MOST_ROWS])
        table = (
            f'<p><strong>{_escaped(self.title)}</strong></p><table style="margin:0 0 1em">'
            f"<thead>{line('th', self.headings)}</thead><tbody>{body}</tbody></table>"
        )
        if others := self.rows[_MOST_ROWS:]:
            table += f"<p>Not shown: {count_text(len(others), 'further row')}.</p>"
        return table


class Tables(NamedTuple):
    """A result as tables, with a sentence on the whole and with notes."""

    tables: list[Table]
    headline: str = ""
    notes: Sequence[str] = ()

    def html(self, verdict: str = "", *, is_folded: bool = False) -> str:
        """Return the output of a notebook's cell, which begins with the verdict or the headline.

        If it is folded, only the first table is seen at first.
        """
        tables = [table.html() for table in self.tables]
        if is_folded and (others := tables[1:]):
            summary = f"<summary>{count_text(len(others), 'more table')}</summary>"
            tables = [tables[0], f"<details>{summary}{''.join(others)}</details>"]
        opening = f'<p style="font-size:1.15em">{_escaped(verdict)}</p>' if verdict else ""
        notes = "<br>".join(map(_escaped, self.notes))
        return f"{opening}<p>{_escaped(self.headline)}</p>{''.join(tables)}<p>{notes}</p>"


def _escaped(text: str) -> str:
    """Return a text for a notebook, where MathJax would read dollar signs as a formula."""
    printable = "".join(each if each.isprintable() else " " for each in text)
    return html.escape(printable).replace("$", "<span>$</span>")
