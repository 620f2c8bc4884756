"""The entries of a chart's legend."""

from __future__ import annotations

from typing import Final, NamedTuple, assert_never

import numpy as np

from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.marks import (
    Band,
    Bars,
    Box,
    Heat,
    Line,
    Mark,
    Marker,
    Points,
    Symbol,
)
from foundation_lab.charts.svg import colour_scale, elements
from foundation_lab.units.formatting import number_text

KEY_WIDTH: Final = 20
"""The width in pixels of the widest shape."""

_LARGEST_MARKER: Final = 11
_WIDEST_LINE: Final = 5
"""The round end of a wider one would reach its label."""

_SQUARE: Final = "M-5-5H5V5H-5z"


class Key(NamedTuple):
    """A shape around the origin, and its meaning."""

    shape: str
    text: str


def keys_of(chart: Chart) -> list[Key]:
    """Return the entries for named boxes, and for the marks that no caption names."""
    named = {caption.name for panel in chart.panels for caption in panel.captions}
    listed = (mark for mark in chart.marks if mark.in_legend and mark.name not in named)
    keys = [key for mark in listed for key in _keys(mark)]
    boxes = (guide for guide in chart.guides if isinstance(guide, Box) and guide.name)
    keys += [Key(swatch(box.colour, box.outline), box.name) for box in boxes]
    return list(dict.fromkeys(keys))


def swatch(colour: str, outline: str | None = None) -> str:
    """Return the shape that stands for an area."""
    return elements.area(_SQUARE, colour, outline)


def _keys(mark: Mark) -> list[Key]:
    match mark:
        case Line() if mark.is_filled:
            shape = elements.shading(_SQUARE, mark.colour, mark.opacity)
            shape += elements.stroke(_SQUARE, mark.colour)
        case Line():
            path = f"M{-KEY_WIDTH / 2:g} 0h{KEY_WIDTH}"
            shape = elements.stroke(path, mark.colour, min(mark.width, _WIDEST_LINE), mark.dash)
        case Points():
            symbol = _first_symbol(mark.marker)
            size = min(np.max(mark.marker.size, initial=0), _LARGEST_MARKER)
            shape = elements.markers(mark.colour, elements.marker("0", "0", symbol, size))
        case Bars() if mark.is_hatched:
            shape = elements.hatched(swatch(mark.colour)) + elements.stroke(_SQUARE, mark.colour)
        case Bars() | Band():
            shape = swatch(mark.colour)
        case Heat():
            return _shade_keys(mark)
        case _:
            assert_never(mark)
    return [Key(shape, mark.name)]


def _first_symbol(marker: Marker) -> Symbol:
    if isinstance(marker.symbol, str):
        return marker.symbol
    return marker.symbol[0] if len(marker.symbol) else "circle"


def _shade_keys(heat: Heat) -> list[Key]:
    """Return the colours of the lowest, the middle and the highest value."""
    lowest, highest = colour_scale.limits(heat)
    keys = []
    for share in (0, 0.5, 1):
        colour = colour_scale.shade(heat, share * colour_scale.STEPS)
        value = number_text(lowest + share * (highest - lowest))
        keys.append(Key(swatch(colour), f"{value} {heat.name}".rstrip()))
    return keys
