"""A table of formatted cells, laid out as text or as HTML."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from foundation_lab.formatting import printable
from foundation_lab.presentation.markup import escaped


class Strong(str):
    """A cell that HTML shows in bold, such as a metric that changed significantly."""

    __slots__ = ()


@dataclass(frozen=True)
class TextTable:
    """Headings and rows of text. The columns named in `numeric` are aligned to the right.

    If it `is_grouped`, the first cell names a group of rows, and is empty in the group's further
    rows. A terminal shows that name on a line of its own, to save width.

    >>> print(TextTable(["stream", "p99"], [["web", "95 ms"]], {"p99"}).text())
    stream    p99
    web     95 ms
    """

    headings: Sequence[str] = ()
    rows: Sequence[Sequence[str]] = ()
    numeric: Collection[str] = ()
    is_grouped: bool = False

    def text(self) -> str:
        """Return the table for a terminal; nothing if it has no rows."""
        if not self.rows:
            return ""
        if self.is_grouped:
            return self._grouped_text()
        columns = []
        for column in zip(self.headings, *self.rows, strict=True):
            cells = [printable(cell) for cell in column]
            pad = str.rjust if column[0] in self.numeric else str.ljust
            width = max(map(len, cells))
            columns.append([pad(cell, width) for cell in cells])
        return "\n".join("  ".join(line).rstrip() for line in zip(*columns, strict=True))

    def html(self) -> str:
        """Return the table for a notebook or a report; nothing if it has no rows."""
        if not self.rows:
            return ""
        body = "".join(self._row("td", row) for row in self.rows)
        return (
            '<div style="overflow-x:auto"><table style="margin:8px 0 4px;table-layout:auto">'
            f"<thead>{self._row('th', self.headings)}</thead><tbody>{body}</tbody></table></div>"
        )

    def _grouped_text(self) -> str:
        cells = [row[1:] for row in self.rows]
        inner = replace(self, headings=self.headings[1:], rows=cells, is_grouped=False)
        groups = ["", *(printable(row[0]) for row in self.rows)]
        return "\n".join(
            f"{group}\n  {line}" if group else f"  {line}"
            for group, line in zip(groups, inner.text().split("\n"), strict=True)
        )

    def _row(self, tag: str, texts: Sequence[str]) -> str:
        cells = []
        for heading, text in zip(self.headings, texts, strict=True):
            side = "right;white-space:nowrap" if heading in self.numeric else "left"
            content = f"<b>{escaped(text)}</b>" if isinstance(text, Strong) else escaped(text)
            # The padding is Jupyter's; other front ends, such as marimo, add none.
            cells.append(f'<{tag} style="padding:.5em;text-align:{side}">{content}</{tag}>')
        return f"<tr>{''.join(cells)}</tr>"
