"""Where the windows of dated data begin: as in pandas, they are counted from midnight.

Samples from 15:20 on get hourly windows at 15:00, 16:00 and so on. In a time zone, windows of whole
days follow the local clock, so one of them lasts 23 hours when summer time begins. They are laid
out evenly in *local seconds*, which skip that hour, and then converted back.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final
from zoneinfo import ZoneInfo

import polars as pl

from foundation_lab.recording.frames import dataframes
from foundation_lab.recording.inputs.frame_logs import zone_of
from foundation_lab.stream_metrics.items import DECIMALS, ROUNDING
from foundation_lab.units.clock import WallClock

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.stream_metrics.items import Items

_DAY: Final = 86_400


@dataclass(frozen=True)
class Calendar:
    """The edges of windows that begin `step` seconds apart, given the date of second 0."""

    zero: datetime
    step: float

    @classmethod
    def of(cls, source: object, step: float, zero: datetime | None = None) -> Calendar | None:
        """Return the calendar of a recording, or of a frame whose dates count from `zero`.

        The result is ``None`` if there are no dates.
        """
        zero = zero or WallClock.of(dataframes.start_of(source)).start
        if zero is None:
            return None
        if zero.tzinfo is UTC and (zone := zone_of(source)):
            zero = zero.astimezone(ZoneInfo(zone))
        return cls(zero, step)

    @property
    def midnight(self) -> float:
        """The midnight before second 0, in local seconds."""
        midnight = self.zero.replace(hour=0, minute=0, second=0, microsecond=0, fold=0)
        if self._follows_local_clock:  # Python subtracts dates of one zone by their local clock
            return (midnight - self.zero).total_seconds()
        return self._seconds_at(midnight)

    def first_edge(self, first: float, first_end: float = -math.inf) -> float:
        """Return where the first window of some data begins, which is usually before it does.

        A log that was rotated at 12:00 begins with a call from 11:59:58 that ended at 12:00:01.
        Of the time before 12:00 it has only such slow calls, which would make a false peak. So
        if nothing ended before the next edge, and that is near, the first window is the next one.
        The earlier calls then count in it.
        """
        passed = math.floor((self.local(first) + ROUNDING - self.midnight) / self.step)
        before, after = (self.actual(self.midnight + n * self.step) for n in (passed, passed + 1))
        is_sliver = after - first < self.step / 2 and first_end >= after - ROUNDING
        return after if is_sliver else before

    def local(self, seconds: float) -> float:
        """Convert seconds since second 0 to local seconds."""
        return float(self.all_local(pl.Series([float(seconds)])).item())

    def all_local(self, seconds: pl.Series) -> pl.Series:
        """Return `local` for many times."""
        if not self._follows_local_clock:
            return seconds
        microseconds = ((seconds + self.zero.timestamp()) * 1e6).round().cast(pl.Int64)
        dates = microseconds.cast(pl.Datetime("us", str(self.zero.tzinfo)))
        offsets = (dates.dt.base_utc_offset() + dates.dt.dst_offset()).dt.total_seconds()
        return seconds + offsets - (self.zero.utcoffset() or timedelta()).total_seconds()

    def actual(self, local: float) -> float:
        """Convert local seconds back. A time that occurs twice is the earlier one."""
        if self._follows_local_clock:
            return self._seconds_at(self.zero + timedelta(seconds=local))
        return round(local, DECIMALS) + 0.0  # the sum turns -0.0 into 0.0

    def all_actual(self, local: pl.Series) -> pl.Series:
        """Return `actual` for the edges of many windows."""
        if not self._follows_local_clock:
            return local.round(DECIMALS)
        return local.replace({edge: self.actual(edge) for edge in local.unique()})

    @property
    def _follows_local_clock(self) -> bool:
        return isinstance(self.zero.tzinfo, ZoneInfo) and self.step % _DAY == 0

    def _seconds_at(self, date: datetime) -> float:
        if date.tzinfo is None:
            return (date - self.zero).total_seconds()
        return (date.astimezone(UTC) - self.zero.astimezone(UTC)).total_seconds()


def first_end_of(streams: Iterable[Items]) -> float:
    """Return the time at which the first piece of work ended."""
    return min((float(items.end.min(initial=math.inf)) for items in streams), default=math.inf)
