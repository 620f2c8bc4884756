"""The parts of a panel in an HTML page: axis labels, stepped areas, bands and legends.

Shapes are SVG that stretches to any width. Text is HTML positioned in percent, so it keeps its
size. The positions come from `drawing.scales`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.charts.drawing.scales import Numbers, Tick
from foundation_lab.charts.drawing.texts import text_width
from foundation_lab.charts.svg.elements import safe

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable


_LONGEST_KEY: Final = 120
"""The characters that fit into one line of a legend."""

_DIGITS: Final = 6
"""Values are rounded to this many decimals before a comparison, which float errors must not tip."""


def settled(values: Numbers) -> Numbers:
    """Return values without float errors, so that equal ones are equal on every machine."""
    return values.round(_DIGITS)


def area(shares: Numbers, style: str, steps: int = 25) -> str:
    """Return a stepped area with one unit of width for each share; any share above 0 is visible.

    The area stands on y = 100, and a share of 1 reaches y = 0. Heights are rounded up to one of
    `steps` levels, so that neighbours often share a line and the path is short.
    """
    known = np.nan_to_num(shares).clip(0, 1)
    levels = np.ceil(steps * settled(known))
    tops = 100 - levels * (100 / steps)
    changes = np.flatnonzero(np.diff(tops, prepend=100))
    if not len(changes):
        return ""
    outline = "".join(f"H{x}V{tops[x]:g}" for x in changes)
    return f'<path class="{style}" d="M0 100{outline}H{len(tops)}V100z"/>'


def cells(chosen: Numbers, top: int, height: int) -> str:
    """Return the path of a row of cells, in which neighbours share a rectangle."""
    changes = np.flatnonzero(np.diff(chosen, prepend=False, append=False))
    runs = changes.reshape(-1, 2).tolist()
    return "".join(f"M{left} {top}H{right}v{height}H{left}z" for left, right in runs)


def stripe(start: float, end: float, tip: str, style: str = "band") -> str:
    """Return a band between two shares of a panel's width; it keeps a width of 2 pixels."""
    left, right = (100 * min(max(share, 0), 1) for share in (start, end))
    place = f"left:{left:.4g}%;width:{right - left:.4g}%"
    return f'<i class="{style}" title="{safe(tip, _LONGEST_KEY)}" style="{place}"></i>'


def x_axis(ticks: Iterable[Tick]) -> str:
    """Return the labels of a horizontal axis."""
    return f'<div class="axis">{_labels(ticks, "left")}</div>'


def y_axis(ticks: Collection[Tick]) -> str:
    """Return the labels of a vertical axis, in a column that is wide enough for them."""
    widest = max((text_width(tick.text) for tick in ticks), default=0)
    return f'<div class="scale" style="width:{widest:.0f}px">{_labels(ticks, "bottom")}</div>'


def legend(entries: Iterable[tuple[str, str]]) -> str:
    """Return a legend of CSS backgrounds and their meanings."""
    keys = ""
    for colour, text in entries:
        sample = f'<i style="background:{colour}"></i>'
        keys += f"<span>{sample}{safe(text, _LONGEST_KEY)}</span>"
    return f'<div class="legend">{keys}</div>'


def _labels(ticks: Iterable[Tick], side: str) -> str:
    return "".join(
        f'<span style="{side}:{100 * share:z.1f}%">{safe(text)}</span>' for share, text in ticks
    )
