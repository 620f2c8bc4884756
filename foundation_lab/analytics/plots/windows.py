"""The windows of a recording's charts over time."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.analytics.inputs.calendar_windows import Calendar, first_end_of
from foundation_lab.analytics.series.grid import Grid
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.charts.drawing.scales import round_step
from foundation_lab.charts.shapes.curves import Curve
from foundation_lab.stream_metrics.items import Items
from foundation_lab.telemetry.call_parts import OUTCOMES
from foundation_lab.units.formatting import model_time_text, nice_width
from foundation_lab.units.quantities import seconds

if TYPE_CHECKING:
    from collections.abc import Iterable
    from datetime import timedelta

    import polars as pl

    from foundation_lab.charts.drawing.timeline import Timeline
    from foundation_lab.stream_metrics.items import Numbers
    from foundation_lab.stream_metrics.measure import Figures

_LOWER_BOUNDS: Final = "where work was still unfinished, the lines are lower bounds or have gaps"


_MOST_WINDOWS: Final = 1_500


class AxisWindows:
    """Windows of a given or a round length that cover a time axis."""

    def __init__(self, timeline: Timeline, length: float | str | timedelta | None = None) -> None:
        self.timeline = timeline
        end = timeline.begin + timeline.span
        step, zero = _checked(timeline, length), timeline.clock.start
        if (
            length is not None
            and zero
            and (calendar := Calendar.of(timeline.recording, step, zero))
        ):
            self.grid = Grid.on(calendar, timeline.begin, end, _first_end(timeline))
        else:
            self.grid = Grid.over(timeline.begin, end, step)
        text = model_time_text(self.grid.length, in_model_time=timeline.in_model_time)
        self.note = f"in windows of {text}"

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


def notes_on_bounds(measured: Iterable[Figures]) -> list[str]:
    """Return a note for a chart of `Figures.drawn`, if some of them are only lower bounds."""
    is_bound = any(
        (np.isnan(figures[name]) & ~np.isnan(low)).any()
        for figures in measured
        for name, low in figures.low.items()
    )
    return [_LOWER_BOUNDS] if is_bound else []


def _first_end(timeline: Timeline) -> float:
    """Return when the first work of a log ended. A simulation is complete from its start."""
    run = timeline.recording
    if run is None or run.facts.is_simulated:
        return timeline.begin
    return first_end_of(stream.items for stream in streams_of(run))


def _checked(timeline: Timeline, given: float | str | timedelta | None) -> float:
    """Return the seconds of a window; by default a round number for 48 to 120 windows."""
    span = timeline.span
    if given is None:
        return round_step(span, 120) if timeline.clock.unit else nice_width(span)
    length = seconds(given, "window")
    if not length > 0 or span / length > _MOST_WINDOWS:
        raise ValueError(
            f"window={length!r} must divide {span:g} s into 1 to {_MOST_WINDOWS} windows. "
            f"Use at least {nice_width(span, _MOST_WINDOWS):g}."
        )
    return length
