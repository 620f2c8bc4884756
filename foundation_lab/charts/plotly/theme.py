"""The style sheets that make our figures follow the theme of a notebook or of a report.

The kernel does not know the theme, and the theme can change while a figure is shown. So the figure
keeps its light colours, and a hidden output after it replaces them in the browser. It also lets the
picture shrink to the width of a printed page, which nbconvert's own styles do not.
"""

from __future__ import annotations

from typing import Final

from foundation_lab.charts.palette import BLACK, IN_DARK_THEME, SOFT, WHITE

_MARK: Final = "fl-figure-theme"
_STYLE_OUTPUT: Final = f".jp-OutputArea-child:has(> * > .{_MARK})"
_FIGURE_OUTPUT: Final = f".jp-OutputArea-child:has(+ * > * > .{_MARK})"
"""Both name the exact depth, because a widget nests its outputs within an output of the cell."""

_DARK_SNAPSHOT: Final = ".plot-img{filter:invert(.92) hue-rotate(180deg) saturate(1.4)}"
"""A reopened notebook shows plotly's bitmap of a figure until the pointer enters it. No rule
reaches its colours, so their brightness is inverted, and their hues are turned back."""


def notebook_style(*, can_darken: bool = True) -> str:
    """Return the HTML of the output that follows a figure; it affects no other figure."""
    dark = _dark_colours() + _DARK_SNAPSHOT if can_darken else ""
    return (
        f'<style class="{_MARK}">{_STYLE_OUTPUT}{{display:none}}'
        f"{_FIGURE_OUTPUT} img{{max-width:100%;height:auto}}"
        f"[data-jp-theme-light=true] {_FIGURE_OUTPUT}{{color-scheme:only light}}"
        f"[data-jp-theme-light=false] {_FIGURE_OUTPUT}{{color-scheme:dark;{dark}}}</style>"
    )


def page_style() -> str:
    """Return the style sheet of a report with a figure that has our template."""
    rule = f".plotly-figure.ours{{{_dark_colours()}}}"
    return f"<style>@media screen and (prefers-color-scheme:dark){{{rule}}}</style>"


def _dark_colours() -> str:
    """Return rules that replace our colours, and the black of a user's addition, in a figure."""
    background, text = IN_DARK_THEME[WHITE], IN_DARK_THEME[SOFT]
    rules = [
        f".main-svg:first-child,.modebar-group{{background:{background}!important}}",
        f".modebar-btn path{{fill:{text}!important}}",
        f".spikeline{{stroke:{text};stroke-width:1px}}",
    ]
    for light, dark in (IN_DARK_THEME | {"#000000": IN_DARK_THEME[BLACK]}).items():
        rgb = f"rgb{tuple(bytes.fromhex(light[1:]))}"
        for paint in ("fill", "stroke"):
            # Only the stripes of a hatch have their colour as an attribute.
            written_by_plotly = f'[style*="{paint}: {rgb}"],pattern>[{paint}="{rgb}"]'
            rules.append(f"{written_by_plotly}{{{paint}:{dark}!important}}")
    return "".join(rules)
