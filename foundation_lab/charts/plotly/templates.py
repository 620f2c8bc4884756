"""Makes figures follow plotly's templates, which do not reach colours that a figure sets itself.

Plain text therefore has no colour of its own. Lines, bands and coloured labels do, so a figure
exchanges those for their `palette.IN_DARK_THEME` counterparts whenever it gets a dark template.
"""

from __future__ import annotations

import re
from typing import Any, Final, Literal

from plotly.io import templates

from foundation_lab.charts.palette import (
    AXIS,
    BLACK,
    BLUE,
    FILL,
    GREY,
    GRID,
    IN_DARK_THEME,
    NAME_COLOURS,
    SKY,
    SOFT,
    WHITE,
    translucent,
)
from foundation_lab.charts.svg.elements import channels

_IN_LIGHT_THEME: Final = {dark: light for light, dark in IN_DARK_THEME.items()}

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
_TEMPLATE: Final = {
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


def initial_template() -> dict[str, Any]:
    """Return the user's default template if it is dark, and otherwise our light one."""
    name = templates.default
    if name not in (None, "plotly"):  # plotly's own default is light, and slow to load
        template: dict[str, Any] = (
            templates[name] if isinstance(name, str) else name
        ).to_plotly_json()
        if is_dark(template):
            return template
    return _TEMPLATE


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


def recolour(figure: Any, *, dark: bool) -> None:
    """Replace the palette's colours in a figure with those of one theme."""
    colours = IN_DARK_THEME if dark else _IN_LIGHT_THEME
    # We use white only in boxed labels. Elsewhere, the user chose it for the dark background.
    without_white = {old: new for old, new in colours.items() if WHITE not in {old, new}}
    layout = figure.layout
    for part in (*figure.data, *layout.shapes, *layout.annotations):
        attributes = part.to_plotly_json()
        if changes := _changes(attributes, colours if "bgcolor" in attributes else without_white):
            part.update(changes)


def _changes(attributes: dict[str, Any], colours: dict[str, str]) -> dict[str, Any]:
    """Return the nested attributes whose colours are to be replaced, with their new values."""
    found = {}
    for key, value in attributes.items():
        if isinstance(value, dict):
            if inner := _changes(value, colours):
                found[key] = inner
        elif "color" in key and isinstance(value, str | list):
            new = _replaced(value, colours)
            if new != value:
                found[key] = new
    return found


def _replaced(value: Any, colours: dict[str, str]) -> Any:
    """Return a colour with its opacity, or a colour scale, in the other theme."""
    if isinstance(value, list):
        return [_replaced(each, colours) for each in value]
    if not isinstance(value, str) or (parts := channels(value)) is None:
        return value
    *rgb, opacity = parts
    new = colours.get("#" + "".join(f"{round(each):02x}" for each in rgb))
    if new is None:
        return value
    return new if value.startswith("#") else translucent(new, opacity)
