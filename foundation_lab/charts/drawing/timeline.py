"""Time axes: that of a recording with its windows, and that of a column of times.

Both show what `Clock.text` writes: the wall clock, or else seconds or the unit of a `ModelClock`.
"""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any

import numpy as np
import polars as pl

from foundation_lab.charts.drawing.chart import Axis, RunTime
from foundation_lab.charts.drawing.scales import round_step
from foundation_lab.recording.dataframes import Backdrop, backdrop_of, unit_in
from foundation_lab.recording.dates import dates
from foundation_lab.units.clock import Clock, clock_in
from foundation_lab.units.formatting import nice_width
from foundation_lab.units.quantities import seconds as in_seconds

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.marks import Values
    from foundation_lab.recording.events import Events
    from foundation_lab.units.formatting import Unit

MAX_WINDOWS = 1_500
"""The largest number of windows in a chart."""


class Timeline:
    """The time axis of a chart of a recording.

    Args:
        recording: The recording.
        wall_clock: Whether the axis shows wall-clock time; by default, if there is one.

    Raises:
        ValueError: `wall_clock` is set and the recording has no wall-clock start.
    """

    def __init__(self, recording: Events, *, wall_clock: bool | None = None) -> None:
        self.recording = recording
        self.begin, self.end = recording._extent
        self.backdrop = backdrop_of(recording)
        self._start = _instant(recording.facts.start) if wall_clock else None
        if wall_clock is None:
            self._start = recording.clock.start
        self._clock = clock_in(unit_in(self.backdrop), self._start, self.span)

    @property
    def span(self) -> float:
        """The length of the recording in seconds; 1 if it is empty."""
        return self.end - self.begin if self.end > self.begin else 1.0

    @property
    def title(self) -> str:
        """The title of the axis, with its unit."""
        return self.axis.title

    @property
    def axis(self) -> Axis:
        """The axis, which spans the whole recording."""
        first, last = self.at([self.begin, self.begin + self.span])
        time = RunTime(self._clock, self.begin, self.begin + self.span)
        if self._start is None:
            return replace(time_axis(self.backdrop), range=(first, last), time=time)
        title = f"wall clock ({self._start.tzname()})" if self._start.tzinfo else "wall clock"
        return Axis(title, "date", range=(first, last), time=time)

    def at(self, seconds: Values | pl.Series) -> Any:
        """Return the positions of virtual times on the axis."""
        times = np.asarray(seconds, dtype=np.float64)
        if self._start is None:
            return times
        microseconds = np.round(times * 1e6).astype("timedelta64[us]")
        return np.datetime64(self._start.replace(tzinfo=None), "us") + microseconds

    def of_seconds(self, seconds: pl.Series) -> Any:
        """Return the positions of seconds since the start of the run."""
        return self.at(seconds)

    def text(self, seconds: float) -> str:
        """Return a time as it is found on the axis."""
        return self._clock.text(seconds)

    def length(self, seconds: Values | pl.Series) -> Any:
        """Return the lengths of durations on the axis."""
        durations = np.asarray(seconds, dtype=np.float64)
        return durations if self._start is None else durations * 1e3

    def window(self, width: float | str | timedelta | None) -> float:
        """Return the width of a window in seconds; by default a round one for 48 to 120 windows.

        Raises:
            ValueError: `width` is not above 0, or makes more than 1 500 windows.
        """
        if width is None:
            return round_step(self.span, 120) if unit_in(self.backdrop) else nice_width(self.span)
        width = in_seconds(width, "window")
        if not width > 0 or self.span / width > MAX_WINDOWS:
            least = nice_width(self.span, MAX_WINDOWS)
            raise ValueError(
                f"window={width!r} must divide {self.span:g} s into 1 to {MAX_WINDOWS} windows. "
                f"Use at least {least:g}."
            )
        return width


class TimeColumn:
    """The time axis for a column of seconds, durations or dates.

    Args:
        times: The column.
        in_model_time: Whether its numbers are those of a SimPy model, which states no unit.
        backdrop: That of the run which the times are of.
        start: The date of second 0 of that run, in ISO 8601.
        unit: That of the run's `ModelClock`, if `backdrop` does not tell it.

    Attributes:
        axis: The axis, with the unit or the time zone in its title.
        backdrop: That of the run, if its seconds have a place on the axis.
    """

    def __init__(
        self,
        times: pl.Series,
        *,
        in_model_time: bool = False,
        backdrop: Backdrop | None = None,
        start: str | None = None,
        unit: Unit | None = None,
    ) -> None:
        has_dates = times.dtype.is_temporal() and times.dtype != pl.Duration
        self._clock = Clock.of(start if has_dates else None)
        if has_dates:
            zone, name = _zone(times), "time" if backdrop is None or start is None else "wall clock"
            self.axis = Axis(f"{name} ({zone})" if zone else name, "date")
        else:
            has_no_unit = in_model_time and not times.dtype.is_temporal()
            self.axis = time_axis(backdrop, unit, in_model_time=has_no_unit)
        has_place = not in_model_time and (start is not None or not has_dates)
        self.backdrop = backdrop if has_place and times.count() else None
        if self.backdrop is not None:
            first, last = self._range(times, self.backdrop.horizon)
            self.axis = replace(self.axis, range=(first, last))
            if first is not None:
                clock = clock_in(self.axis.drawn_in, self._clock.start, self.backdrop.horizon[1])
                time = RunTime(clock, self._seconds(first), self._seconds(last))
                self.axis = replace(self.axis, time=time)

    @classmethod
    def of_period(cls, clock: Clock, start: float, end: float) -> TimeColumn:
        """Return an axis from one second to another, with dates if the clock has them."""
        edges = pl.Series([start, max(end, start + 1)], dtype=pl.Float64)
        origin = None if clock.start is None else clock.start.isoformat()
        column = cls(edges if origin is None else dates(edges, clock), start=origin)
        column.axis = replace(
            column.axis, range=tuple(column.of_seconds(edges)), time=RunTime(clock, *edges)
        )
        return column

    def of_seconds(self, seconds: pl.Series) -> Any:
        """Return the positions of seconds since the start of the run."""
        return self.at(seconds if self._clock.start is None else dates(seconds, self._clock))

    def length(self, seconds: pl.Series) -> Any:
        """Return the lengths of durations on the axis; one of dates counts milliseconds."""
        return seconds.to_numpy() * (1 if self._clock.start is None else 1e3)

    def at(self, times: pl.Series) -> Any:
        """Return the positions of times on the axis."""
        if times.dtype == pl.Duration:
            return (times.dt.total_microseconds() / 1e6).to_numpy()
        if times.dtype == pl.Datetime:
            return times.dt.replace_time_zone(None).to_numpy()  # numpy would convert it to UTC
        if times.dtype.is_temporal():
            return times.to_numpy()
        return times.cast(pl.Float64).to_numpy()

    def _seconds(self, position: Any) -> float:
        if self._clock.start is None:
            return float(position)
        return float((position - self.of_seconds(pl.Series([0.0]))[0]) / np.timedelta64(1, "s"))

    def _range(self, times: pl.Series, horizon: tuple[float, float]) -> tuple[Any, Any]:
        """Return the whole run, as in its other charts, unless the times are of a small part."""
        first, last = self.at(times.drop_nulls().sort()[[0, -1]])
        begin, end = self.of_seconds(pl.Series(horizon, dtype=pl.Float64))
        if first == last or 2 * (last - first) >= end - begin:
            first, last = min(first, begin), max(last, end)
        return (first, last) if first < last else (None, None)


def time_axis(
    backdrop: Backdrop | None, unit: Unit | None = None, *, in_model_time: bool = False
) -> Axis:
    """Return the axis for the times in the frames of a run, of which a backdrop may be known."""
    if in_model_time:
        return Axis("time (model units)")
    if unit := unit or unit_in(backdrop):
        return Axis(f"time ({unit.symbol})", drawn_in=unit)
    return Axis("time (s)" if backdrop is None or backdrop.is_imported else "virtual time (s)")


def _zone(dates: pl.Series) -> str | None:
    zone: str | None = getattr(dates.dtype, "time_zone", None)
    if zone and zone.startswith("Etc/GMT") and dates.count():  # these names have the opposite sign
        return str(dates.drop_nulls().head(1).dt.strftime("UTC%:z").item())
    return zone


def _instant(start: str | None) -> datetime:
    if start is None:
        raise ValueError(
            "wall_clock=True needs a recording with a wall-clock start. Use Simulation(start=...), "
            "or omit wall_clock."
        )
    return datetime.fromisoformat(start)
