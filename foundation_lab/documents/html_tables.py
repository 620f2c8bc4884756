"""Tables as HTML, in which no number is out of sight on a phone or on paper.

``page.css`` has two layouts for a table that is too wide for a phone, and this module chooses one
from the widths of its texts. In a *stacked* row, each long text takes a line, and the numbers share
the next one below common headings. If they do not fit either, the row is *labelled*: its cells
wrap, each below its own heading.

A table that is too wide for A4 is printed in parts, each of which repeats the names of the rows.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.charts.drawing.texts import text_width
from foundation_lab.documents.cells import Changed, Phrase, is_strong
from foundation_lab.documents.html_text import BEFORE_UNIT, escaped

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.documents.html_text import Style
    from foundation_lab.documents.layout import TextTable

# Widths in multiples of the size of type, which is 12 px on a phone and 9 px on paper
_PHONE: Final = 358 / 12
_PAPER: Final = 700 / 9
_GAP: Final = 0.7
_GAP_WHEN_STACKED: Final = 0.34
_WRAPPED: Final = 11
"""The width to which a text of several words can be wrapped and still be read."""
_LONGEST_WORD: Final = 24
"""A wider word is broken."""

_BOLD: Final = 1.1
_HEADING: Final = 0.88
"""The width of a heading as a share of `text_width`. It is smaller, and has narrow letters."""

_LONGEST_IN_COLUMN: Final = 14
"""A text with more characters gets a line of its own on a phone."""

_BEFORE_LIMIT: Final = re.compile(r"(?<= )(?=[✓✗] [≤≥])")


class _Column(NamedTuple):
    """How a column is laid out.

    Attributes:
        cells: Its texts.
        look: The class of its cells.
        is_name: Whether it precedes the numbers, and so names its row.
        is_line: Whether its cells take a whole line in the layouts for narrow places.
        whole: Its width if no cell is wrapped.
        least: Its width if they are.
    """

    heading: str
    cells: Sequence[str]
    look: str
    is_name: bool
    is_line: bool
    whole: float
    least: float


def table_of(grid: TextTable, style: Style) -> str:
    """Return a table that scrolls sideways only on a wide screen."""
    columns = list(_columns(grid))
    if not style.is_page:
        return f"<div{style.look('scroll')}>{_table(columns, style)}</div>"
    whole, parts = _table(columns, style, _on_phone(columns)), _on_paper(columns)
    region = 'tabindex="0"'  # so that the keyboard can scroll it
    if len(parts) == 1:
        return f'<div class="scroll" {region}>{whole}</div>'
    printed = "".join(_table(part, style) for part in parts)
    return f'<div class="scroll wide" {region}>{whole}</div><div class="printed">{printed}</div>'


def _table(columns: Sequence[_Column], style: Style, layout: str = "") -> str:
    head, cells = "", []
    for column in columns:
        look, label = column.look, ""
        if layout and column.is_line:
            look += " line"
        if not column.is_name and (layout == "labelled" or (layout and column.is_line)):
            label = f' data-label="{escaped(column.heading)}"'
        start = f"<td{style.look(look)}{label}>"
        cells.append([f"{start}{_cell(text, column, style)}</td>" for text in column.cells])
        if look == "number":  # unlike a number, its heading may wrap on a narrow screen
            look = "above-number"
        head += f"<th{style.look(look)}>{escaped(column.heading)}</th>"
    body = "".join(f"<tr>{''.join(row)}</tr>" for row in zip(*cells, strict=True))
    attributes = style.look(f"grid {layout}".rstrip())
    if layout == "stacked":
        attributes += f' style="--n:{sum(not column.is_line for column in columns)}"'
    return f"<table{attributes}><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>"


def _columns(grid: TextTable) -> Iterator[_Column]:
    names = 1 + grid.is_grouped
    for at, (heading, *cells) in enumerate(zip(grid.headings, *grid.rows, strict=True)):
        texts = set(cells)
        # A long list, such as one of periods, must wrap as words do.
        is_number = heading in grid.numeric and max(map(_unbroken, texts)) <= _LONGEST_WORD
        of_heading = _HEADING * max(map(_width, heading.split()), default=0)
        whole = max(map(_width, texts))
        if is_number:
            look, least, names = "number", max(map(_unbroken, texts)), min(names, at)
        else:
            word = max((_width(word) for text in texts for word in text.split()), default=0)
            look, least = "words", max(min(whole, _WRAPPED), min(word, _LONGEST_WORD))
        if grid.is_grouped and not at:
            look = "group"
        is_long = not is_number and max(map(len, texts)) > _LONGEST_IN_COLUMN
        widths = max(of_heading, whole), max(of_heading, least)
        yield _Column(heading, cells, look, at < names, at < names or is_long, *widths)


def _on_phone(columns: Sequence[_Column]) -> str:
    """Return the class that selects the layout on a phone, unless the table fits as it is."""
    if sum(column.whole + _GAP for column in columns) <= _PHONE:
        return ""
    beside = [column.least + _GAP_WHEN_STACKED for column in columns if not column.is_line]
    return "stacked" if beside and sum(beside) <= _PHONE else "labelled"


def _on_paper(columns: Sequence[_Column]) -> list[list[_Column]]:
    """Divide the columns into as few parts as fit on paper."""
    names = [column for column in columns if column.is_name] or [columns[0]]
    parts = [[*names]]
    for column in columns[len(names) :]:
        width = sum(each.least + _GAP for each in (*parts[-1], column))
        if width > _PAPER and len(parts[-1]) > len(names):
            parts.append([*names])
        parts[-1].append(column)
    return parts


def _width(text: str) -> float:
    return text_width(text, _BOLD if is_strong(text) else 1)


def _unbroken(number: str) -> float:
    """Return the width of the widest part of a numeric cell that must stay on one line."""
    parts = _BEFORE_LIMIT.split(number)
    if isinstance(number, Changed):
        parts = [f"{number.before} →", number.after, *number.mark.split(), *number.remark.split()]
    size = _BOLD if is_strong(number) else 1
    return max(text_width(part, size) for part in parts)


def _cell(text: str, column: _Column, style: Style) -> str:
    if isinstance(text, Changed):
        return _change(text, style)
    if column.look == "number":
        content = _BEFORE_LIMIT.sub("<br/>", escaped(text))
    elif style.names.has_key(text) and (column.is_name or column.heading == "stream"):
        content = style.key(text) + style.name(text, tag="span")
    else:
        content = escaped(text)
    if isinstance(text, Phrase):
        content = BEFORE_UNIT.sub("&nbsp;", content)
    return f"<b>{content}</b>" if is_strong(text) else content


def _change(cell: Changed, style: Style) -> str:
    """Return a small "before", the "after", and below them the size of a significant change."""
    tone = style.look(cell.tone) if cell.tone else ""
    tag = "b" if cell.is_strong else "span"
    parts = [f"<{tag}{tone}>{style.unbroken(cell.after)}</{tag}>"]
    if cell.before:
        parts.insert(0, f"<small{style.look('before')}>{escaped(cell.before)} →</small>")
    remark = cell.remark and f"<span{style.look('remark')}>{escaped(cell.remark)}</span>"
    mark = cell.mark and f" <small{style.look('mark')}><span{tone}>{cell.mark}</span></small>"
    content = " ".join(parts) + remark + mark
    return content if style.is_page else f"<span{style.look('change')}>{content}</span>"
