"""The title of a picture, and the headings of its panels. Neither plotly nor SVG wraps text."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.marks import Label, Position, Share
from foundation_lab.charts.drawing.texts import (
    BETWEEN_WORDS,
    LONGEST_TOOLTIP,
    shortened,
    text_height,
    text_width,
)
from foundation_lab.charts.palette import BLACK
from foundation_lab.prose import plain, sentence, statements_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.charts.drawing.chart import Chart

TITLE_LEFT: Final = 12
_TITLE_SIZES: Final = range(18, 13, -1)
"""From the size of a page's headings down to that of its text."""
SUBTITLE_SIZE: Final = 12
_HEADING_SIZE: Final = 14

_WIDTH: Final = 820
"""The pixels of a line by `text_width`. Real text is a tenth narrower, and with its indentation
fits a cell of JupyterLab beside the file browser, in a window of 1,200 pixels."""

_SLACK: Final = 1.2
"""Lines of about equal length may be longer than their mean by this factor, which is a word."""

_AFTER_CLAUSE: Final = re.compile(r"(?<=[.;:,]) ")


def with_heading_wrapped(chart: Chart) -> Chart:
    """Return a chart with its finding as the title, and with room for all lines of its heading.

    A title takes one line. If it is too long even in small type, its last clauses continue in the
    subtitle. A finding that cannot be split gives way to the topic; any other title is wrapped.
    """
    (title, rest), notes = _first_line(chart.finding or chart.title), chart.notes
    if not title:
        title, rest = chart.title, chart.finding
    elif chart.finding:
        notes = (chart.title, *notes)
    below = [[rest], notes, *([each] for each in _cautions(chart))]
    subtitle = "\n".join(filter(None, (_wrapped(each, SUBTITLE_SIZE) for each in below)))
    lines = _wrapped([title], title_size(title)), subtitle
    room = max(
        0, round(_height(*lines) - _height("", ""))
    )  # the margin has room for a line of each
    return replace(
        chart,
        title=lines[0],
        finding="",
        notes=[subtitle],
        cautions=(),
        height=chart.height + room,
        margins=chart.margins._replace(top=chart.margins.top + room),
    )


def title_size(title: str) -> int:
    """Return the largest size at which a title fits one line, or else the smallest."""
    fitting = (size for size in _TITLE_SIZES if text_width(title, size) <= _WIDTH)
    return _TITLE_SIZES[-1] if "\n" in title else next(fitting, _TITLE_SIZES[-1])


def headings_of(chart: Chart) -> list[Label]:
    """Return the heading of each panel."""
    labels = []
    for panel in (each for each in chart.panels if each.heading):
        corner = Position(Share(panel.across[0]), Share(panel.upward[1]))
        label = Label(panel.heading, corner, BLACK, size=_HEADING_SIZE, panel=None)
        labels.append(replace(label, side="left", edge="bottom"))
    return labels


def _cautions(chart: Chart) -> list[str]:
    texts = (plain(sentence(each)) for each in statements_of(chart.cautions))
    return [f"⚠ {text}" for text in dict.fromkeys(texts)]


def _first_line(text: str) -> tuple[str, str]:
    """Return as many clauses of a text as fit a title, which may be none, and the rest."""
    clauses = _AFTER_CLAUSE.split(text)
    for count in range(len(clauses), 0, -1):
        line = " ".join(clauses[:count])
        if text_width(line, _TITLE_SIZES[-1]) <= _WIDTH and line.count("(") <= line.count(")"):
            return line, " ".join(clauses[count:])
    return "", text


def _height(title: str, subtitle: str) -> float:
    return text_height(title, title_size(title)) + text_height(subtitle, SUBTITLE_SIZE)


def _wrapped(texts: Iterable[str], size: float) -> str:
    """Return some texts in lines; each is broken only if it needs more than a line for itself."""
    lines: list[str] = []
    for text in filter(None, texts):
        if lines and text_width(joined := f"{lines[-1]} · {text}", size) <= _WIDTH:
            lines[-1] = joined
        else:
            lines += [line for given in text.split("\n") for line in _lines(given, size)]
    return "\n".join(lines)


def _lines(text: str, size: float) -> list[str]:
    """Return the fewest lines for a text; the last one is not left with a single word."""
    words = BETWEEN_WORDS.split(shortened(text, LONGEST_TOOLTIP))
    full = _filled(words, size, _WIDTH)
    even = _filled(words, size, min(_WIDTH, _SLACK * text_width(text, size) / len(full)))
    return [piece for line in min(even, full, key=len) for piece in _pieces(line, size)]


def _filled(words: list[str], size: float, width: float) -> list[str]:
    lines = words[:1]
    for word in words[1:]:
        if text_width(f"{lines[-1]} {word}", size) <= width:
            lines[-1] += f" {word}"
        else:
            lines.append(word)
    return lines


def _pieces(line: str, size: float) -> Iterator[str]:
    """Yield a line in as many parts as it needs, since a single word may be too long."""
    start = 0
    if text_width(line, size) > _WIDTH:
        for end in range(1, len(line)):
            if text_width(line[start : end + 1], size) > _WIDTH:
                yield line[start:end]
                start = end
    yield line[start:]
