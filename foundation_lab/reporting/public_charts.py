"""Turns a function that returns a chart into one of `reporting.charts`."""

from collections.abc import Callable
from functools import wraps
from inspect import signature
from typing import ParamSpec

from foundation_lab._interface.garbage import RareCollections
from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.plotly.figure import Figure, figure_of
from foundation_lab.recording.inputs import opens_paths

Arguments = ParamSpec("Arguments")


def as_figure(
    draw: Callable[Arguments, Chart], *, checks_keywords: bool = True
) -> Callable[Arguments, Figure]:
    """Return a public function that returns the chart of `draw` as a figure."""
    explaining = opens_paths(explains_keywords(draw) if checks_keywords else draw)

    @wraps(draw)
    def figure(*arguments: Arguments.args, **options: Arguments.kwargs) -> Figure:
        with RareCollections():
            return figure_of(explaining(*arguments, **options))

    figure.__module__ = "foundation_lab.reporting.charts"  # where pickle looks for it
    figure.__signature__ = signature(draw).replace(return_annotation="go.Figure")  # type: ignore[attr-defined]
    return figure
