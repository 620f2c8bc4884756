"""Tables as HTML, in which no number is out of sight on a phone or on paper.

``page.css`` has two layouts for a table that is too wide, and this module chooses one from the
lengths of its texts. In a *stacked* row, each long text takes a line, and the numbers share the
next one below common headings. If they do not fit either, the row is *labelled*: its cells wrap,
each below its own heading.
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

_BOLD: Final = 1.1
_HEADING: Final = 0.88
"""The width of a heading as a share of `text_width`. It is smaller, and has narrow letters."""

_LONGEST_IN_COLUMN: Final = 14
"""A text with more characters gets a line of its own on a phone."""

_BEFORE_LIMIT: Final = re.compile(r"(?<= )(?=[✓✗] [≤≥])")


class _Column(NamedTuple):
    """How a column is laid out.

    Attributes:
        look: The class of its cells.
        is_name: Whether it precedes the numbers, and so names its row.
        is_line: Whether its cells take a whole line in the layouts for narrow places.
        whole: Its width if no cell is wrapped.
        least: Its width if they are.
    """

    heading: str
    look: str
    is_name: bool
    is_line: bool
    whole: float
    least: float


def table_of(grid: TextTable, style: Style) -> str:
    """Return a table that scrolls sideways only on a wide screen."""
    columns = list(_columns(grid))
    layouts = _layouts(columns) if style.is_page else []
    head, starts = "", []
    for column in columns:
        look, label = column.look, ""
        if layouts and column.is_line:
            look += " line"
        if layouts and not column.is_name and (column.is_line or "labelled" in layouts):
            label = f' data-label="{escaped(column.heading)}"'
        starts.append(f"<td{style.look(look)}{label}>")
        if look == "number":  # unlike a number, its heading may wrap on a narrow screen
            look = "above-number"
        head += f"<th{style.look(look)}>{escaped(column.heading)}</th>"
    body = "".join(_row(row, starts, columns, style) for row in grid.rows)

    region, table = "", style.look(" ".join(["grid", *layouts]))
    if style.is_page:
        region = ' tabindex="0"'  # so that the keyboard can scroll it
    if "stacked" in layouts:
        table += f' style="--n:{sum(not column.is_line for column in columns)}"'
    return (
        f"<div{style.look('scroll')}{region}><table{table}>"
        f"<thead><tr>{head}</tr></thead><tbody>{body}</tbody></table></div>"
    )


def _columns(grid: TextTable) -> Iterator[_Column]:
    names = 1 + grid.is_grouped
    for at, (heading, *cells) in enumerate(zip(grid.headings, *grid.rows, strict=True)):
        is_number = heading in grid.numeric
        texts = set(cells)
        of_heading = _HEADING * max(map(_width, heading.split()), default=0)
        whole = max(map(_width, texts))
        if is_number:
            look, least, names = "number", max(map(_unbroken, texts)), min(names, at)
        else:
            look, least = "words", min(whole, _WRAPPED)
        if grid.is_grouped and not at:
            look = "group"
        is_long = not is_number and max(map(len, texts)) > _LONGEST_IN_COLUMN
        widths = max(of_heading, whole), max(of_heading, least)
        yield _Column(heading, look, at < names, at < names or is_long, *widths)


def _layouts(columns: Sequence[_Column]) -> list[str]:
    """Return the class that selects the layout on a phone, and ``wide`` if paper needs it too."""
    if sum(column.whole + _GAP for column in columns) <= _PHONE:
        return []
    if sum(column.least + _GAP for column in columns) > _PAPER:
        return ["labelled", "wide"]
    beside = [column.least + _GAP_WHEN_STACKED for column in columns if not column.is_line]
    return ["stacked" if beside and sum(beside) <= _PHONE else "labelled"]


def _width(text: str) -> float:
    return text_width(text, _BOLD if is_strong(text) else 1)


def _unbroken(number: str) -> float:
    """Return the width of the widest part of a numeric cell that must stay on one line."""
    parts = _BEFORE_LIMIT.split(number)
    if isinstance(number, Changed):
        parts = [f"{number.before} →", number.after, *number.mark.split(), *number.remark.split()]
    size = _BOLD if is_strong(number) else 1
    return max(text_width(part, size) for part in parts)


def _row(
    texts: Sequence[str], starts: Sequence[str], columns: Sequence[_Column], style: Style
) -> str:
    cells = (
        f"{start}{_cell(text, style, is_number=column.look == 'number')}</td>"
        for text, start, column in zip(texts, starts, columns, strict=True)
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
