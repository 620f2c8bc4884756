"""Lays the grid of an overview out as HTML, which fits any width and can span printed pages."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.overview.figure import in_seconds
from foundation_lab.charts.drawing.texts import LONGEST_TITLE, text_width
from foundation_lab.charts.page.graphic import asset
from foundation_lab.charts.page.inline import ZOOM_CONTROL, legend_of
from foundation_lab.charts.svg.coordinates import plots_of
from foundation_lab.charts.svg.elements import safe
from foundation_lab.charts.svg.frame import Frame
from foundation_lab.charts.svg.panels import x_axis, y_axis
from foundation_lab.charts.svg.time_axis import Windows
from foundation_lab.documents.view import View
from foundation_lab.prose import sentences

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.overview.grid import Cell, Grid
    from foundation_lab.analytics.overview.runs import Runs
    from foundation_lab.charts.drawing.scales import Tick
    from foundation_lab.charts.svg.coordinates import Plot

_WIDTH: Final = 240
"""The nominal pixels of a panel. It stretches with its column."""

_TIME_TICKS: Final = 4
_TICK_SIZE: Final = 11
_LONGEST_NOTES: Final = 500


def view_of(grid: Grid, runs: Runs, page_period: tuple[float, float] | None = None) -> View:
    """Return the grid. It zooms with the other charts of a page if they show the same period."""
    chart, write = in_seconds(grid, runs), runs.write
    first, last = runs.period
    windows = Windows(runs.period, write.clock)
    ticks = (windows.scale if write.in_model_time else windows).ticks(_TIME_TICKS)
    axis = x_axis(ticks)
    plots, rows = iter(plots_of(chart)), []
    for row in grid.rows:
        cells = "".join(_cell(cell, next(plots), row.height, axis) for cell in row.cells)
        rows.append(f"<div><b>{safe(row.name, LONGEST_TITLE)}</b>{cells}</div>")
    sizes = {"gutter": grid.gutter, "margin": grid.margin, "least": _least_width(ticks)}
    style = f"--columns:{grid.columns}" + "".join(f";--{name}:{px}px" for name, px in sizes.items())
    classes = "overview themed heat" if grid.margin else "overview themed"
    body = (
        f"<style>{asset('overview.css')}</style>"
        f'<div class="keys">{legend_of(chart)}{ZOOM_CONTROL}</div>'
        f'<div class="{classes}" style="{style}">{"".join(rows)}</div>'
        f'<p class="soft">{safe(sentences(grid.notes), _LONGEST_NOTES)}</p>'
    )
    starts = first + runs.windows.length * np.arange(runs.window_count)
    data = {
        "values": [cell.tooltips for row in grid.rows for cell in row.cells],
        "clock": [write.time(start) for start in starts.tolist()],
        "share": runs.windows.length / (last - first),
        "timeline": runs.period == page_period,
        "ticks": _TIME_TICKS,
    }
    return View("Overview", body, chart.height, data, ("chart.js",))


def _least_width(ticks: Sequence[Tick]) -> int:
    """Return the pixels that a panel needs so that the labels of its times do not touch."""
    gap = min((later.share - earlier.share for earlier, later in pairwise(ticks)), default=1)
    return round(max((text_width(tick.text, _TICK_SIZE) for tick in ticks), default=0) / gap)


def _cell(cell: Cell, plot: Plot, height: int, axis: str) -> str:
    ticks = plot.y.ticks(len(cell.y.ticks)) if cell.y.tick_labels else []
    frame = Frame(plot, _WIDTH, height)
    drawn = frame.grid((), ticks) + frame.content(())
    panel = (
        f'<div tabindex="0" class="panel" style="height:{height}px">{y_axis(ticks)}'
        f'<div class="zoom"><div><svg>{drawn}</svg></div></div></div>'
    )
    title = "<br/>".join(map(safe, cell.title.splitlines()))
    return f"<div><small>{title}</small>{panel}{axis}</div>" if title else f"<div>{panel}</div>"
