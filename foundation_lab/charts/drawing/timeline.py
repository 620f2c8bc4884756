"""The time axis of all charts.

It shows what `WallClock.text` writes: the wall clock, or else seconds or the unit of a `WallClock`.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np
import polars as pl

from foundation_lab.charts.drawing.chart import Axis, RunTime
from foundation_lab.charts.names import NameStyles
from foundation_lab.recording.frames.dataframes import Backdrop, backdrop_of, unit_in
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.units.clock import WallClock, clock_in
from foundation_lab.units.formatting import SECOND

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.marks import Values
    from foundation_lab.recording.events import Events


class Timeline:
    """Places seconds since the start, or a column of dates, on an axis.

    Args:
        clock: Decides between dates, seconds and a model's own unit.
        period: The seconds at the two ends. Without it, the axis ends just behind the data.
        backdrop: That of the run whose faults the chart shows. It needs a `period`.
        in_model_time: Whether the times are those of a SimPy model that states no unit.

    Attributes:
        axis: The axis, with the unit or the time zone in its title.
        begin, end: The `period`.
        span: Its length in seconds; 1 if it is empty.
        recording: The run whose alerts the chart shows, if any.
        names: The colours and labels of that run's names, if a plot has set them.
    """

    def __init__(
        self,
        clock: WallClock,
        period: tuple[float, float] | None = None,
        backdrop: Backdrop | None = None,
        *,
        in_model_time: bool = False,
    ) -> None:
        self.backdrop, self.in_model_time = backdrop, in_model_time
        self.recording: Events | None = None
        self.names = NameStyles()
        self.begin, self.end = period or (0.0, 0.0)
        self.span = self.end - self.begin if self.end > self.begin else 1.0
        self.clock = clock_in(clock.unit or unit_in(backdrop), clock.start, clock.length)
        self.axis = Axis(self._title(), "linear" if clock.start is None else "date")
        if period is not None:
            ends = self.begin, self.begin + self.span
            time = None if in_model_time else RunTime(self.clock, *ends)
            self.axis = replace(self.axis, range=tuple(self.at(ends)), time=time)

    @classmethod
    def of(
        cls,
        recording: Events,
        period: tuple[float, float] | None = None,
        *,
        wall_clock: bool | None = None,
    ) -> Timeline:
        """Return the axis of a recording. By default, it shows all of it, on its own clock.

        Raises:
            ValueError: `wall_clock` is set and the recording has no wall-clock start.
        """
        clock = recording.clock
        if wall_clock is not None:
            clock = WallClock.of(recording.facts.start if wall_clock else None, clock.length)
        if wall_clock and clock.start is None:
            raise ValueError(
                "wall_clock=True needs a recording with a wall-clock start. Use "
                "Simulation(start=...), or omit wall_clock."
            )
        period, backdrop = period or recording._extent, backdrop_of(recording)
        timeline = cls(clock, period, backdrop, in_model_time=has_unknown_unit(recording))
        timeline.recording = recording
        return timeline

    @classmethod
    def around(
        cls, times: pl.Series, clock: WallClock, backdrop: Backdrop | None, *, in_model_time: bool
    ) -> Timeline:
        """Return the axis for a column of seconds, durations or dates.

        Like the other charts of their run, it shows all of it, unless they cover a small part.
        """
        if not times.dtype.is_temporal() or times.dtype == pl.Duration:
            clock = clock_in(clock.unit, None, clock.length)
        elif clock.start is None:  # dates without a run
            timeline, zone = cls(WallClock()), _zone(times)
            timeline.axis = Axis(f"time ({zone})" if zone else "time", "date")
            return timeline
        period = None
        if backdrop is not None and times.count() and not in_model_time:
            (first, last), (begin, end) = _extremes(times, clock), backdrop.horizon
            if first == last or 2 * (last - first) >= end - begin:
                first, last = min(first, begin), max(last, end)
            period, clock = (first, last), replace(clock, length=end)
        is_without_unit = in_model_time and not times.dtype.is_temporal()
        return cls(clock, period, backdrop, in_model_time=is_without_unit)

    def at(self, times: Values | pl.Series) -> Any:
        """Return the positions of seconds since the start, or of a column of dates or durations."""
        if isinstance(times, pl.Series):
            if times.dtype == pl.Duration:
                return self.at(times.dt.total_microseconds() / 1e6)
            if times.dtype == pl.Datetime:
                return times.dt.replace_time_zone(None).to_numpy()  # numpy would convert to UTC
            if times.dtype.is_temporal():
                return times.to_numpy()
        if self.clock.start is None:
            return self.length(times)
        microseconds = np.round(1e3 * self.length(times)).astype("timedelta64[us]")
        return np.datetime64(self.clock.start.replace(tzinfo=None), "us") + microseconds

    def length(self, seconds: Values | pl.Series) -> Any:
        """Return the lengths of durations on the axis; one of dates counts milliseconds."""
        unit = (self.clock.unit or SECOND).seconds if self.clock.start is None else 1e-3
        return np.asarray(seconds, dtype=np.float64) / unit

    def _title(self) -> str:
        if self.clock.start is not None:
            return f"wall clock ({self.clock.zone})" if self.clock.zone else "wall clock"
        if self.in_model_time:
            return "time (model units)"
        if unit := self.clock.unit:
            return f"time ({unit.symbol})"
        is_real = self.backdrop is None or self.backdrop.is_imported
        return "time (s)" if is_real else "virtual time (s)"


def _extremes(times: pl.Series, clock: WallClock) -> list[float]:
    """Return the first and the last time of a column, in seconds since the start."""
    ends = times.drop_nulls().sort()[[0, -1]]
    if clock.start is not None:
        ends = ends.cast(pl.Datetime) if ends.dtype == pl.Date else ends.dt.replace_time_zone(None)
        ends -= clock.start.replace(tzinfo=None)
    return list(map(float, Timeline(WallClock()).at(ends)))


def _zone(dates: pl.Series) -> str | None:
    zone: str | None = getattr(dates.dtype, "time_zone", None)
    if zone and zone.startswith("Etc/GMT") and dates.count():  # these names have the opposite sign
        return str(dates.drop_nulls().head(1).dt.strftime("UTC%:z").item())
    return zone
