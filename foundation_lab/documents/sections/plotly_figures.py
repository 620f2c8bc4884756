"""A plotly figure in a report, whose page has neither WebGL nor a network.

An unedited figure of ours is drawn like the report's other charts. Any other one is left to
plotly's script, which adds almost 5 MB to the page, but is the only one to know all its attributes.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from plotly.io import to_json

from foundation_lab.charts.page.graphic import PLOTLY, in_script
from foundation_lab.charts.plotly.figure import chart_of
from foundation_lab.charts.plotly.templates import theme_of
from foundation_lab.charts.plotly.theme import page_style
from foundation_lab.documents.blocks import Figure, Markup, Paragraph, Role
from foundation_lab.documents.foreign_html import visible_text
from foundation_lab.errors import warn
from foundation_lab.telemetry.masking import shown_text

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.documents.blocks import Block

_WITHOUT_WEBGL: Final = {"scattergl": "scatter", "scatterpolargl": "scatterpolar"}
"""Plotly Express chooses the first of each pair by itself, above 1,000 rows."""

_NEEDS: Final = {
    **dict.fromkeys(
        ("scatter3d", "surface", "mesh3d", "cone", "streamtube", "volume", "isosurface"), "WebGL"
    ),
    **dict.fromkeys(("splom", "parcoords", "pointcloud", "heatmapgl"), "WebGL"),
    **{
        trace + base: "WebGL and online map data"
        for trace in ("scatter", "choropleth", "density")
        for base in ("map", "mapbox")
    },
    **dict.fromkeys(("scattergeo", "choropleth"), "online map data"),
}

_NO_SCRIPT: Final = "<noscript>This figure needs scripts, which this viewer blocks.</noscript>"
"""JupyterLab runs none in a page that it opens, until the user clicks "Trust HTML"."""


def blocks_of(figure: Any, omitted: Callable[[str], Block]) -> list[Block]:
    """Return a figure, for which text formats have what `omitted` makes of its title."""
    chart = chart_of(figure)
    if chart is None:
        return [Figure(partial(_for_plotly, figure), [omitted(_title_of(figure))])]
    # The report says nothing else about it, so it keeps its finding and its cautions.
    title, about = chart.finding or chart.title, chart.notes
    if chart.finding:
        about = (chart.title, *about)
    shown = replace(chart, title=title, finding="", notes=[" · ".join(about)], cautions=())
    cautions = (Paragraph([each], Role.CAUTION) for each in dict.fromkeys(chart.cautions))
    return [*cautions, Figure(lambda: shown, [omitted(title)])]


def _for_plotly(figure: Any) -> Markup:
    """Return a figure as the data for plotly's script."""
    content = figure.to_dict()
    for part in (content, *content.get("frames", ())):
        for trace in part.get("data", ()):
            kind = trace.get("type")
            if kind in _NEEDS:
                problem = f"Charts of type {kind} need {_NEEDS[kind]}, which reports do not support"
                remedy = "Pass IPython.display.Image(figure.to_image()) instead."
                warn(f"{problem}. {remedy}", UserWarning)
                return Markup(f"<p>Figure omitted. {problem}.</p>")
            if kind in _WITHOUT_WEBGL:
                trace["type"] = _WITHOUT_WEBGL[kind]
    text = in_script(to_json(_without_secrets(content), validate=False))
    theme = theme_of(content["layout"])
    data = f'<script type="application/json">{text}</script>'
    style = page_style() if theme == "ours" else ""
    return Markup(f'{style}<div class="plotly-figure {theme}">{data}</div>{_NO_SCRIPT}', PLOTLY)


def _title_of(figure: Any) -> str:
    """Return the title of a figure as plain text, or else the titles of its axes."""
    layout = figure.layout
    axes = filter(None, [layout.yaxis.title.text, layout.xaxis.title.text])
    return visible_text(layout.title.text or " by ".join(axes))


def _without_secrets(value: Any) -> Any:
    if isinstance(value, dict):  # arrays of numbers are in base64
        return value if "bdata" in value else {k: _without_secrets(v) for k, v in value.items()}
    if isinstance(value, list | tuple) or getattr(value, "dtype", None) == "O":
        return list(map(_without_secrets, value))
    return shown_text(value) if isinstance(value, str) else value
