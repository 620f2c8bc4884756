"""The windows of a chart over time."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from foundation_lab.analytics.named_series.grid import Grid
from foundation_lab.charts.shapes.curves import Curve
from foundation_lab.measures.items import Items
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.units.formatting import duration_text

if TYPE_CHECKING:
    from datetime import timedelta

    import polars as pl

    from foundation_lab.charts.drawing.timeline import Timeline
    from foundation_lab.measures.items import Numbers


class Windows:
    """Windows of a given or a round length that cover a time axis."""

    def __init__(self, timeline: Timeline, length: float | str | timedelta | None = None) -> None:
        self.timeline = timeline
        end = timeline.begin + timeline.span
        self.grid = Grid.over(timeline.begin, end, timeline.window(length))
        self.note = f"in windows of {duration_text(self.grid.length)}"

    def curve(self, name: str, values: Any, **options: Any) -> Curve:
        """Return a curve with a value for each window."""
        return Curve(name, self.grid.edges[:-1], values, ends=self.grid.edges[1:], **options)

    def rate(self, name: str, times: pl.Series, **options: Any) -> Curve:
        """Return how many of some times lie in each window, per second."""
        return self.curve(name, self.grid.rates(times.to_numpy())[0], **options)

    def finished_by_outcome(self, rows: pl.DataFrame) -> dict[str, Numbers]:
        """Return how many rows of work ended in each window, for each outcome that occurs."""
        parts = rows.select("time", "duration", "outcome").partition_by("outcome", as_dict=True)
        streams = {name: Items.of_rows(parts[name,]) for name in OUTCOMES if (name,) in parts}
        counts = self.grid.by_stream(self.grid.measure(streams, "finished")["finished"])
        return dict(zip(streams, counts, strict=True))
