"""Tables as HTML, in which no number is out of sight on a phone or on paper.

``page.css`` has two layouts for a table that is too wide, and this module chooses one from the
lengths of its texts. In a *stacked* row, each long text takes a line, and the numbers share the
next one below common headings. If they do not fit either, the row is *labelled*: its cells wrap,
each below its own heading.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from foundation_lab.documents.cells import Changed, Phrase, is_strong
from foundation_lab.documents.html_text import BEFORE_UNIT, escaped

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.documents.html_text import Style
    from foundation_lab.documents.layout import TextTable

# Widths in characters, of a phone at 12 px and of A4 at 9 px in the widest of the usual fonts
_PHONE: Final = 46
_PAPER: Final = 118
_GAP: Final = 1
_LONGEST_IN_COLUMN: Final = 14
"""A longer text gets a line of its own on a phone."""
_WRAPPED: Final = 20
"""The width to which paper can wrap a text of several words."""

_BEFORE_LIMIT: Final = re.compile(r"(?<= )(?=[✓✗] [≤≥])")


def table_of(grid: TextTable, style: Style) -> str:
    """Return a table that scrolls sideways only on a wide screen."""
    columns = list(zip(*grid.rows, strict=True))
    looks = ["number" if heading in grid.numeric else "words" for heading in grid.headings]
    if grid.is_grouped:
        looks[0] = "group"
    attributes, labels = style.look("grid"), [""] * len(looks)
    if style.is_page:
        lines = [
            look != "number" and (at == 0 or max(map(len, column)) > _LONGEST_IN_COLUMN)
            for at, (look, column) in enumerate(zip(looks, columns, strict=True))
        ]
        layouts = _layouts(grid, columns, lines)
        attributes = f' class="{" ".join(["grid", *layouts])}" style="--n:{lines.count(False)}"'
        if layouts:
            looks = [f"{look} line" if lines[at] else look for at, look in enumerate(looks)]
            labels = _labels(grid.headings, lines, is_for_all="labelled" in layouts)
    # Unlike a number, its heading may wrap on a narrow screen.
    head = "".join(
        f"<th{style.look('above-number' if look == 'number' else look)}>{escaped(heading)}</th>"
        for heading, look in zip(grid.headings, looks, strict=True)
    )
    starts = [f"<td{style.look(look)}{label}>" for look, label in zip(looks, labels, strict=True)]
    body = "".join(_row(row, starts, looks, style) for row in grid.rows)
    region = ' tabindex="0"' if style.is_page else ""  # so that the keyboard can scroll it
    return (
        f"<div{style.look('scroll')}{region}><table{attributes}>"
        f"<thead><tr>{head}</tr></thead><tbody>{body}</tbody></table></div>"
    )


def _layouts(grid: TextTable, columns: Sequence[Sequence[str]], lines: Sequence[bool]) -> list[str]:
    """Return the classes that select the layout on a phone, and ``wide`` if paper needs it too."""
    whole, beside, printed = 0, 0, 0
    for heading, column, is_line in zip(grid.headings, columns, lines, strict=True):
        longest, least = max(map(len, column)), _longest_word([heading])
        whole += _GAP + max(least, longest)
        if heading in grid.numeric:
            least = max(least, *map(_unbroken, column))
        else:
            least = max(least, _longest_word(column), min(longest, _WRAPPED))
        printed += _GAP + least
        if not is_line:
            beside += _GAP + least
    if whole <= _PHONE:
        return []
    if printed > _PAPER:
        return ["labelled", "wide"]
    return ["stacked" if beside <= _PHONE else "labelled"]


def _longest_word(texts: Sequence[str]) -> int:
    return max((len(word) for text in texts for word in text.split()), default=0)


def _unbroken(number: str) -> int:
    """Return the length of the longest part of a numeric cell that must stay on one line."""
    if isinstance(number, Changed):
        return max(len(number.before) + len(" →"), len(number.after), len(number.mark))
    return max(map(len, _BEFORE_LIMIT.split(number)))


def _labels(headings: Sequence[str], lines: Sequence[bool], *, is_for_all: bool) -> list[str]:
    """Return the attribute by which each cell names its column. A row's name needs none."""
    labels = [f' data-label="{escaped(heading)}"' for heading in headings]
    names = next((at for at, is_line in enumerate(lines) if not is_line), 1)
    for at, is_line in enumerate(lines):
        if at < min(names, 1) or not (is_for_all or (is_line and at >= names)):
            labels[at] = ""
    return labels


def _row(texts: Sequence[str], starts: Sequence[str], looks: Sequence[str], style: Style) -> str:
    cells = (
        f"{start}{_cell(text, style, is_number=look == 'number')}</td>"
        for text, start, look in zip(texts, starts, looks, strict=True)
    )
    return f"<tr>{''.join(cells)}</tr>"


def _cell(text: str, style: Style, *, is_number: bool) -> str:
    if isinstance(text, Changed):
        return _change(text, style)
    if is_number:
        content = _BEFORE_LIMIT.sub("<br>", escaped(text))
    elif style.names.has_key(text):
        content = style.key(text) + style.name(text, tag="span")
    else:
        content = escaped(text)
    if isinstance(text, Phrase):
        content = BEFORE_UNIT.sub("&nbsp;", content)
    return f"<b>{content}</b>" if is_strong(text) else content


def _change(cell: Changed, style: Style) -> str:
    """Return a small "before", the "after", and below them the size of a significant change."""
    parts = [escaped(cell.after)]
    tone = style.look(cell.tone) if cell.tone else ""
    if cell.is_strong:
        parts[0] = f"<b{tone}>{parts[0]}</b>"
    if cell.before:
        parts.insert(0, f"<small{style.look('before')}>{escaped(cell.before)} →</small>")
    remark = cell.remark and f"<span{style.look('remark')}>{escaped(cell.remark)}</span>"
    mark = cell.mark and f" <small{style.look('mark')}><span{tone}>{cell.mark}</span></small>"
    return " ".join(parts) + remark + mark
