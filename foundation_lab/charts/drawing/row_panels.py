"""Panels side by side that share their rows, as in a forest plot."""

from __future__ import annotations

import math
import textwrap
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.chart import USUAL_MARGINS, Axis, Panel
from foundation_lab.charts.drawing.labels import row_labels
from foundation_lab.charts.drawing.scales import Scale
from foundation_lab.charts.drawing.texts import text_height

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.canvas import Canvas
    from foundation_lab.charts.drawing.chart import Chart

COLUMNS: Final = 3
"""The panels side by side. With more, the labels of their axes would touch."""

MOST_ROWS: Final = 16
"""The rows of a panel, which then fills about one screen."""

_ROW_PIXELS: Final = 44
"""The height of a row, with room for points and a value below them."""

_AXIS_PIXELS: Final = 30
"""The room for the labels below a panel."""

_GAP: Final = 0.05
"""The share of the width between two panels."""

_PADDING: Final = 0.15
"""The share of an axis beyond the values at each end, where the text of a value needs room."""

_TICKS: Final = 12
"""The labels that fit below the panels of one line."""

_DIGITS: Final = 6
"""Ticks are rounded to this many digits of the length of their axis, to be exact again."""

_HEADING_CHARACTERS: Final = 93
"""The characters of the headings that fit side by side."""


def side_by_side(
    canvas: Canvas,
    names: Sequence[str],
    headings: Sequence[Sequence[str]],
    values: Sequence[Sequence[float]],
) -> Chart:
    """Finish a canvas whose marks have the number of a row as their vertical position.

    Args:
        canvas: The marks of all panels.
        names: The name of each row.
        headings: The lines above each panel.
        values: The numbers that each panel's horizontal axis must span.
    """
    across = min(len(values), COLUMNS)
    lines = math.ceil(len(values) / across)
    titles = [
        "\n".join(textwrap.fill(text, _HEADING_CHARACTERS // across) for text in own if text)
        for own in headings
    ]
    above = round(max(map(text_height, titles))) + _AXIS_PIXELS
    rows_height = _ROW_PIXELS * len(names)
    height = lines * (rows_height + above) - above
    width = (1 - _GAP * (across - 1)) / across
    rows = Axis(
        range=(len(names) - 0.4, -0.4),
        ticks=range(len(names)),
        tick_labels=row_labels(names),
        is_fixed=True,
    )
    placed = []
    for number, (title, own) in enumerate(zip(titles, values, strict=True)):
        line, place = divmod(number, across)
        left, top = place * (width + _GAP), 1 - line * (rows_height + above) / height
        placed.append(
            Panel(
                _values_axis(own, _TICKS // across),
                replace(rows, is_labelled=place == 0),
                title,
                across=(left, min(left + width, 1)),
                upward=(max(top - rows_height / height, 0), top),
            )
        )
    margins = USUAL_MARGINS._replace(top=USUAL_MARGINS.top + above - _AXIS_PIXELS)
    chart = canvas.finish(margins=margins)
    return replace(chart, panels=placed, height=height + margins.top + margins.bottom)


def _values_axis(values: Sequence[float], most_ticks: int) -> Axis:
    """Return an axis with its own ticks, since the usual ones are too many for a narrow panel."""
    low, high = min(values, default=0), max(values, default=0)
    padding = _PADDING * (high - low or abs(high) or 1)
    low, high = low - padding, high + padding
    ticks = (low + tick.share * (high - low) for tick in Scale.between(low, high).ticks(most_ticks))
    digits = _DIGITS - math.floor(math.log10(high - low))
    return Axis(range=(low, high), ticks=[round(tick, digits) + 0.0 for tick in ticks])
