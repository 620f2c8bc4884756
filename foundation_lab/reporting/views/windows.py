"""The windows of time in which a view counts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypeAlias

import numpy as np

from foundation_lab.charts.drawing.scales import Numbers, Scale, round_step
from foundation_lab.stream_metrics.items import DECIMALS
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.periods import windows_between
from foundation_lab.stream_metrics.study import Study

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.stream_metrics.items import Items
    from foundation_lab.units.clock import WallClock

Row: TypeAlias = dict[str, Any]

_DIGITS: Final = 6
"""Values are rounded to this many decimals before a comparison, which float errors must not tip."""


class ViewWindows:
    """A time axis, divided into at most `most` windows of a round width.

    Attributes:
        begin, span: The start and the length of the axis in seconds.
        scale: The positions of times.
        width: The seconds of a window.
        count: The number of windows.
        edges: The bounds of the windows in seconds. A short remainder belongs to the last window.
        bounds: The `edges` without rounding errors. They decide to which window a time belongs.
    """

    def __init__(self, horizon: tuple[float, float], clock: WallClock, most: int = 120) -> None:
        begin, end = horizon
        self.begin = begin
        self.span = end - begin if end > begin else 1.0
        self.clock = clock
        self.scale = Scale.between(begin, begin + self.span)
        self.width = round_step(self.span, most)
        self.count = max(round(self.span / self.width), 1)
        starts = self.width * np.arange(self.count)
        self.edges = begin + np.append(starts, self.span)
        inner = self.edges[1:-1].round(DECIMALS)
        self.bounds = np.array([begin, *inner, max(end, self.edges[-1])])

    def of(self, times: Any) -> Numbers:
        """Return the window of each time; the nearest one for a time outside the axis."""
        return np.asarray(np.searchsorted(self.bounds[1:-1], times, side="right"), dtype=np.int64)

    def measure(self, streams: Mapping[Any, Items], *metrics: str) -> dict[str, Numbers]:
        """Return some metrics as `Figures.drawn`, with a row for each stream."""
        study = Study.of(streams, (self.bounds[0], self.bounds[-1]))
        figures = measure(study, "stream", periods=windows_between(self.bounds), metrics=metrics)
        return {name: figures.drawn(name).reshape(-1, self.count) for name in metrics}

    def text(self, seconds: float) -> str:
        """Return a time as the sentences of an investigation write it."""
        return self.clock.text(float(seconds))


def settled(values: Numbers) -> Numbers:
    """Return values without float errors, so that equal ones are equal on every machine."""
    return values.round(_DIGITS)
