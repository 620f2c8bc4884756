"""What a report can show of plotly's figures. Its page has neither WebGL nor a network."""

from __future__ import annotations

from typing import Any, Final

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


def without_webgl(figure: Any) -> Any:
    """Return a figure in which traces for WebGL are replaced by their equivalents for SVG."""
    if not any(trace.type in _WITHOUT_WEBGL for trace in figure.data):
        return figure
    from plotly.graph_objects import Figure  # noqa: PLC0415  (only for a user's figure)

    content = figure.to_dict()
    traces = [
        each | {"type": _WITHOUT_WEBGL.get(each["type"], each["type"])} for each in content["data"]
    ]
    return Figure(traces, content["layout"], skip_invalid=True)


def obstacle(figure: Any) -> str | None:
    """Return why a report cannot show a figure; ``None`` if it can."""
    kind = next((trace.type for trace in figure.data if trace.type in _NEEDS), None)
    return kind and f"Charts of type {kind} need {_NEEDS[kind]}, which reports do not support"
