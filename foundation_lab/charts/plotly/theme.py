"""The style sheet that makes a figure follow the theme of JupyterLab or of an exported notebook.

The kernel does not know the theme, and the theme can change while a figure is shown. So the figure
keeps its light colours, and a hidden output after it replaces them in the browser. It also lets the
picture shrink to the width of a printed page, which nbconvert's own styles do not.
"""

from __future__ import annotations

from typing import Final

from foundation_lab.charts.palette import IN_DARK_THEME, SOFT, WHITE

_MARK: Final = "fl-figure-theme"
_STYLE_OUTPUT: Final = f".jp-OutputArea-child:has(> * > .{_MARK})"
_FIGURE_OUTPUT: Final = f".jp-OutputArea-child:has(+ * > * > .{_MARK})"
"""Both name the exact depth, because a widget nests its outputs within an output of the cell."""


def notebook_style() -> str:
    """Return the HTML of the output that follows a figure; it affects no other figure."""
    background, text = IN_DARK_THEME[WHITE], IN_DARK_THEME[SOFT]
    dark = [
        "color-scheme:dark;",
        f".main-svg:first-child,.modebar-group{{background:{background}!important}}",
        f".modebar-btn path{{fill:{text}!important}}",
        f".spikeline{{stroke:{text};stroke-width:1px}}",
    ]
    for light, replacement in IN_DARK_THEME.items():
        red, green, blue = bytes.fromhex(light.removeprefix("#"))
        for paint in ("fill", "stroke"):
            written_by_plotly = f'[style*="{paint}: rgb({red}, {green}, {blue})"]'
            dark.append(f"{written_by_plotly}{{{paint}:{replacement}!important}}")
    return (
        f'<style class="{_MARK}">{_STYLE_OUTPUT}{{display:none}}'
        f"{_FIGURE_OUTPUT} img{{max-width:100%;height:auto}}"
        f"[data-jp-theme-light=true] {_FIGURE_OUTPUT}{{color-scheme:only light}}"
        f"[data-jp-theme-light=false] {_FIGURE_OUTPUT}{{{''.join(dark)}}}</style>"
    )
