"""The time axis of a shape."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeAlias

import polars as pl

from foundation_lab.charts.drawing.timeline import TimeColumn, Timeline
from foundation_lab.charts.shapes.scale import floats
from foundation_lab.recording.dates import dates

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.shapes.scale import Data
    from foundation_lab.recording.dataframes import Backdrop
    from foundation_lab.units.values import Formatter

Time: TypeAlias = Timeline | TimeColumn
"""The axis of a recording, with its faults and alerts, or that of a result from `time_of`."""


def time_of(write: Formatter, period: Sequence[float], backdrop: Backdrop | None = None) -> Time:
    """Return the axis for a period, on the clock of `write` and with the faults of `backdrop`."""
    seconds, clock = pl.Series(period, dtype=pl.Float64), write.clock
    return TimeColumn(
        seconds if clock.start is None else dates(seconds, clock),
        in_model_time=write.in_model_time,
        backdrop=backdrop,
        start=None if clock.start is None else clock.start.isoformat(),
        unit=clock._unit,
    )


def positions(time: Time, times: Data) -> Any:
    """Return where seconds since the start, or a column of dates or durations, lie on an axis."""
    if isinstance(times, pl.Series) and times.dtype.is_temporal():
        return time.at(times)
    return time.of_seconds(pl.Series(floats(times)))
