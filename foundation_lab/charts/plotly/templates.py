"""Our plotly template, and how to tell whether a figure has another one.

Plain text has no colour of its own, so it follows a template that the user sets.
"""

from __future__ import annotations

import re
from typing import Any, Final, Literal

from foundation_lab.charts.palette import (
    AXIS,
    BLACK,
    BLUE,
    FILL,
    GREY,
    GRID,
    NAME_COLOURS,
    SKY,
    SOFT,
    WHITE,
)
from foundation_lab.charts.svg.elements import channels

_MID_GREY: Final = 128

_AXIS: Final = {
    "automargin": True,
    "gridcolor": GRID,
    "linecolor": AXIS,
    "zerolinecolor": AXIS,
    "spikecolor": SOFT,
    "spikethickness": 1,
    "ticklabelstandoff": 4,
    "tickfont": {"color": SOFT},
    "title": {"font": {"color": SOFT, "size": 12}, "standoff": 10},
}
TEMPLATE: Final = {
    "layout": {
        "font": {"color": BLACK, "size": 12},
        "title": {"subtitle": {"font": {"color": SOFT}}},
        "paper_bgcolor": WHITE,
        "plot_bgcolor": WHITE,
        "colorway": (*NAME_COLOURS, SKY, GREY, BLACK),
        "colorscale": {"sequential": [[0, FILL], [1, BLUE]]},
        "xaxis": _AXIS,
        "yaxis": _AXIS,
        "hoverlabel": {
            "align": "left",
            "bgcolor": WHITE,
            "bordercolor": AXIS,
            "font": {"color": BLACK},
        },
        "shapedefaults": {"line": {"color": BLACK}},
        "annotationdefaults": {"arrowcolor": BLACK, "arrowhead": 0, "arrowwidth": 1},
    },
    "data": {"heatmap": [{"type": "heatmap", "colorbar": {"outlinewidth": 0, "thickness": 12}}]},
}
"""The look of the pages. What a user adds takes it too, and so follows a dark theme."""


def is_dark(template: dict[str, Any]) -> bool:
    """Return whether a template has light text. Its background may be transparent."""
    colour = template.get("layout", {}).get("font", {}).get("color", BLACK).lower()
    parts = channels(re.sub(r"^#(.)(.)(.)$", r"#\1\1\2\2\3\3", colour))
    if parts is None:
        return "white" in colour or "light" in colour
    return sum(parts[:3]) / 3 > _MID_GREY


def theme_of(layout: dict[str, Any]) -> Literal["ours", "light", "dark"]:
    """Return whose colours a figure has. Only ours can be exchanged when a page turns dark."""
    template = layout.get("template", {})
    if "color" in layout.get("font", {}):
        template = {"layout": layout}
    if is_dark(template):
        return "dark"
    is_ours = template.get("layout", {}).get("font", {}).get("color") == BLACK
    return "ours" if is_ours and "paper_bgcolor" not in layout else "light"
