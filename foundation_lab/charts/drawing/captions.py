"""Where the labels beside a panel stand, so that none touches another."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.charts.drawing.heading import TITLE_LEFT
from foundation_lab.charts.drawing.marks import Label, Position, Share
from foundation_lab.charts.drawing.scales import Scale
from foundation_lab.charts.drawing.texts import text_width, wrapped_to
from foundation_lab.charts.palette import SOFT

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from foundation_lab.charts.drawing.chart import Caption, Chart, ChartPanel

# Sizes in pixels
COLUMN: Final = 248
"""The width of the column of captions."""
LINE: Final = 16
_KEY: Final = 8
_TEXT: Final = 22
"""Where the key and the text of a caption begin in a picture."""
_ROOM: Final = 256
"""The room for a line by `text_width`, which is about a fifth more than usual fonts need."""
_ABOVE_CHART: Final = 16
"""The room for the label of the highest point."""
_SIZES: Final = {"chart": 14, "text": 14, "section": 16}
_EDGE: Final = 0.02
"""The share of an axis that a picture adds at each end, since plotly cuts a line on the edge."""


class Spot(NamedTuple):
    """A caption with its pixels below the top of the panel: that of its line, and its own top."""

    caption: Caption
    line: float
    top: float


def height_of(captions: Iterable[Caption]) -> int:
    """Return the pixels that some captions need above each other."""
    return LINE * sum(len(wrapped_to(caption.text, _ROOM)) for caption in captions)


def spots_of(captions: Sequence[Caption], y: Scale, height: float) -> list[Spot]:
    """Return captions from top to bottom, each as near to the end of its line as the rest allow.

    Captions that would overlap are first pushed down. Those that then leave the panel are pushed
    up again. Lines that end at 90, 95 and 100 px of 100 get their captions at 68, 84 and 100 px.
    """
    lines = [height * (1 - _share(caption, y)) for caption in captions]
    # Lines that end at about the same height keep their given order.
    order = sorted(range(len(captions)), key=lambda n: round(2 * lines[n] / LINE))
    sizes = [height_of([captions[n]]) for n in order]
    tops, free = [], -LINE / 2
    for n, size in zip(order, sizes, strict=True):
        tops.append(max(lines[n] - LINE / 2, free))
        free = tops[-1] + size
    free = height + LINE / 2
    for place in reversed(range(len(order))):
        free = tops[place] = min(tops[place], free - sizes[place])
    return [Spot(captions[n], lines[n], top) for n, top in zip(order, tops, strict=True)]


def _share(caption: Caption, y: Scale) -> float:
    share = math.nan if caption.at is None else y.share(caption.at)
    return min(max(share, 0), 1) if math.isfinite(share) else 1


def with_captions_drawn(chart: Chart, scales: Sequence[Scale]) -> Chart:
    """Return the chart of a picture, with labels for its captions and its timeline's headings."""
    whole = chart.height - chart.margins.top - chart.margins.bottom
    labels, panels = [], []
    for number, (panel, y) in enumerate(zip(chart.panels, scales, strict=True)):
        height = whole * (panel.upward[1] - panel.upward[0])
        labels += [replace(label, panel=number) for label in _captions(panel, y, height)]
        labels += _heading(panel, chart.margins.left)
        panels.append(panel if panel.form == "plain" else _as_in_picture(panel))
    for number, panel in enumerate(panels[1:]):  # a picture's ruler cannot stay in view
        if panel.form == "section" and not panels[number].is_text:
            x = replace(panels[number].x, is_labelled=True)
            panels[number] = replace(panels[number], x=x)
    beside = (_TEXT + text_width(each.text) for each in labels if each.at.x == Share(1))
    right = max(chart.margins.right, min(math.ceil(max(beside, default=0)), COLUMN))
    guides = [*chart.guides, *labels]
    return replace(chart, panels=panels, guides=guides, margins=chart.margins._replace(right=right))


def _as_in_picture(panel: ChartPanel) -> ChartPanel:
    y = panel.y
    if not panel.is_text:
        ends = Scale(y).number_at
        y = replace(y, range=(ends(-_EDGE), ends(1 + _EDGE)))
    return replace(panel, y=y, heading="")


def _heading(panel: ChartPanel, margin: int) -> list[Label]:
    """Return a timeline's heading, placed in the whole chart: plotly omits panels without marks."""
    if panel.form == "plain":
        return []
    bottom, top = map(Share, panel.upward)
    label = Label(panel.heading, Position(Share(0), bottom, -6), SOFT, side="right", edge="bottom")
    if not panel.is_strip:
        at = Position(Share(0), top, TITLE_LEFT - margin, 0 if panel.is_text else _ABOVE_CHART)
        text, size = f"{panel.heading} {panel.remark}".rstrip(), _SIZES[panel.form]
        label = Label(text, at, size=size, side="left", edge="bottom", bold=panel.heading)
    return [replace(label, panel=None)]


def _captions(panel: ChartPanel, y: Scale, height: float) -> Iterator[Label]:
    for caption, _, top in spots_of(panel.captions, y, height):
        at = Position(Share(1), Share(1), _KEY, -round(top))
        if caption.colour:
            key = "□" if caption.is_dashed else "■"
            yield Label(key, at, caption.colour, side="left", edge="top")
        text, at = "\n".join(wrapped_to(caption.text, _ROOM)), at._replace(right=_TEXT)
        yield Label(text, at, side="left", edge="top", bold=caption.name)
