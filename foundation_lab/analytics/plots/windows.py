"""The windows of a recording's charts over time."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.named_series.grid import Grid

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.charts.drawing.timeline import Timeline
    from foundation_lab.measures.measure import Figures

_LOWER_BOUNDS: Final = "where work was still unfinished, the lines are lower bounds or have gaps"


def grid_of(timeline: Timeline, width: float) -> Grid:
    """Return the windows of a time axis."""
    return Grid.over(timeline.begin, timeline.begin + timeline.span, width)


def notes_on_bounds(measured: Iterable[Figures]) -> list[str]:
    """Return a note for a chart of `Figures.drawn`, if some of them are only lower bounds."""
    is_bound = any(
        (np.isnan(figures[name]) & ~np.isnan(low)).any()
        for figures in measured
        for name, low in figures.low.items()
    )
    return [_LOWER_BOUNDS] if is_bound else []
