"""The part of the telemetry that the user asked for: a period, and a sample of the traces."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from datetime import UTC, datetime, time, tzinfo
from typing import Final
from zlib import crc32
from zoneinfo import ZoneInfo

import polars as pl

from foundation_lab.errors import InvalidFile
from foundation_lab.recording.excerpt import LONGEST_TRACE
from foundation_lab.units.clock import (
    LATEST,
    Moment,
    WallClock,
    clock_time,
    date_time,
    elapsed,
    iso,
    nanoseconds,
)

_MARGIN: Final = LONGEST_TRACE * 10**9
"""The nanoseconds around a period within which rows are read, so that its traces are whole."""

_HASHES: Final = 2**32

_DISTINGUISHING: Final = ("end", "start", "operation", "message")
"""The columns by which a row without an id is chosen. The service may be the name of the file."""


class TimesAreDates(InvalidFile):
    """The period was taken for seconds on the files' own scale, but the files have dates."""


@dataclass(frozen=True)
class AskedPeriod:
    """A period as the user wrote it. Dates and times of day without an offset are in `time_zone`.

    Raises:
        ValueError: A limit is not a time, or the period is empty.
    """

    start: Moment | None = None
    end: Moment | None = None
    time_zone: str | None = None

    def __post_init__(self) -> None:
        first, last = (_nanosecond(limit) for limit in self.limits())
        if not self.needs_clock and first is not None and last is not None and first >= last:
            raise ValueError(f"end={self.end!r} is not after start={self.start!r}")

    @property
    def zone(self) -> tzinfo:
        """The zone of times that have no offset."""
        return ZoneInfo(self.time_zone) if self.time_zone else UTC

    @property
    def has_lengths(self) -> bool:
        """Whether a limit is a time since the start."""
        return any(isinstance(limit, float) for limit in self.limits())

    @property
    def needs_clock(self) -> bool:
        """Whether the limits mean nothing until it is known when the telemetry begins and ends."""
        has_dates = any(isinstance(limit, datetime) for limit in self.limits())
        has_time_of_day = any(isinstance(limit, time) for limit in self.limits())
        return has_time_of_day or (has_dates and self.has_lengths)

    def limits(self) -> list[datetime | time | float | None]:
        """Return the start and the end, each as a date, a time of day or seconds."""
        return [self._read(self.start, "start"), self._read(self.end, "end")]

    def dated(self, clock: WallClock) -> AskedPeriod:
        """Return the period with dates as limits, for telemetry that has this clock.

        Raises:
            ValueError: The telemetry has no dates, or a time of day occurs on several of its days.
        """
        if clock.start is None:
            raise ValueError("the timestamps have no dates. Specify start and end in seconds.")
        local = WallClock.of(clock.start.astimezone(self.zone), clock.length)

        def as_date(moment: Moment | None, argument: str) -> datetime | None:
            if moment is None:
                return None
            return date_time(moment, self.zone) or local.instant(local.seconds(moment, argument))

        return replace(self, start=as_date(self.start, "start"), end=as_date(self.end, "end"))

    def _read(self, moment: Moment | None, argument: str) -> datetime | time | float | None:
        if moment is None:
            return None
        if (given := date_time(moment, self.zone) or clock_time(moment)) is not None:
            return given
        seconds = elapsed(moment, argument)
        if abs(seconds) * 1e9 > LATEST:
            raise ValueError(
                f"{argument}={moment!r} is out of range. Use a date or a smaller offset from the "
                "start."
            )
        return seconds


@dataclass(frozen=True)
class Selection:
    """A period and a sample; by default everything.

    Attributes:
        start: The first nanosecond of the period.
        end: The nanosecond after it.
        sample_rate: The share of the traces.
        has_dates: Whether the period was given by dates.
    """

    start: int | None = None
    end: int | None = None
    sample_rate: float = 1.0
    has_dates: bool = True

    @classmethod
    def of(cls, period: AskedPeriod, sample_rate: float | str | None) -> Selection:
        """Return the selection for a period of two dates, or of two times since the start.

        Raises:
            ValueError: The sample rate is not a share.
        """
        first, last = (_nanosecond(limit) for limit in period.limits())
        return cls(first, last, _share(sample_rate), has_dates=not period.has_lengths)

    @property
    def is_period(self) -> bool:
        """Whether there is a start or an end."""
        return self.start is not None or self.end is not None

    def period_text(self) -> str:
        """Return the period in words."""
        limits = (("from", self.start), ("until", self.end))
        return " ".join(
            f"{word} {iso(time) if self.has_dates else f'{time / 1e9:g} s'}"
            for word, time in limits
            if time is not None
        )

    def in_sample(self, traces: Iterable[str]) -> list[bool]:
        """Return for each id of a trace whether the sample has it; the same in every file and run.

        The id is hashed, because collectors sample by its own bits, and the two samples must be
        independent. Leading zeros do not count, since some tracers leave them out.
        """
        limit = self.sample_rate * _HASHES
        return [crc32(trace.lstrip("0").encode()) < limit for trace in traces]

    def sample_of(self, rows: pl.DataFrame) -> pl.DataFrame:
        """Return the calls or log records of the sample."""
        if self.sample_rate == 1 or rows.is_empty():
            return rows
        return rows.filter(pl.Series(self.in_sample(_identities(rows))))

    def is_near(self, time: int) -> bool:
        """Return whether a call that begins at this nanosecond may belong to the period."""
        is_early = self.start is not None and time < self.start - _MARGIN
        return not is_early and (self.end is None or time < self.end + _MARGIN)

    def near(self, rows: pl.DataFrame) -> pl.DataFrame:
        """Return the rows for which `is_near` holds."""
        if not self.is_period or rows.is_empty():
            return rows
        return rows.filter(self._contains(_beginning(rows.columns), _MARGIN))

    def traces_outside(self, rows: pl.LazyFrame) -> pl.Series:
        """Return the ids of the traces among the rows that began before or after the period."""
        columns = rows.collect_schema().names()
        if not self.is_period or "correlation_id" not in columns:
            return pl.Series(dtype=pl.String)
        traces = rows.select("correlation_id", began=_beginning(columns)).drop_nulls()
        is_outside = ~self._contains(pl.col("began"), 0)
        in_question = traces.filter(is_outside).select("correlation_id").unique()
        outside = (
            traces.join(in_question, on="correlation_id", how="semi")
            .group_by("correlation_id")
            .agg(pl.min("began"))
            .filter(is_outside)
        )
        return outside.collect(engine="streaming")["correlation_id"]

    def of_period(self, rows: pl.DataFrame, traces_outside: pl.Series) -> pl.DataFrame:
        """Return the rows of the period: those of its traces, and others that begin in it."""
        is_inside = self._contains(_beginning(rows.columns), 0)
        if "correlation_id" in rows:
            is_of_other = pl.col("correlation_id").is_in(traces_outside.implode())
            is_inside = (~is_of_other).fill_null(is_inside)
        return rows.filter(is_inside)

    def _contains(self, time: pl.Expr, margin: int) -> pl.Expr:
        after_start = pl.lit(value=True) if self.start is None else time >= self.start - margin
        return after_start if self.end is None else after_start & (time < self.end + margin)


def _beginning(columns: list[str]) -> pl.Expr:
    return pl.coalesce("start", "end") if "start" in columns else pl.col("end")


def _identities(rows: pl.DataFrame) -> list[str]:
    """Return the id of each row's trace; for a row without one, its values and its repetition.

    So a row is chosen whatever part of a file is read, unless equal rows lie in several parts.
    """
    if "correlation_id" in rows and not rows["correlation_id"].has_nulls():
        return rows["correlation_id"].to_list()
    values = pl.concat_str(
        (name for name in _DISTINGUISHING if name in rows), separator=" ", ignore_nulls=True
    )
    known = rows.select(pl.col("^correlation_id$"), values=values)
    own = pl.concat_str("values", pl.int_range(pl.len()).over("values"), separator=" ")
    identity = pl.coalesce("correlation_id", own) if "correlation_id" in rows else own
    return known.select(identity).to_series().to_list()


def _share(value: float | str | None) -> float:
    try:
        share = 1.0 if value is None else float(value)
    except (TypeError, ValueError):
        share = 0.0
    if isinstance(value, bool) or not 0 < share <= 1:
        raise ValueError(
            f"sample_rate={value!r} must be above 0 and at most 1. To keep 1 in 100, use 0.01."
        )
    return share


def _nanosecond(limit: datetime | time | float | None) -> int | None:
    if isinstance(limit, datetime):
        return nanoseconds(limit.isoformat())
    return round(limit * 1e6) * 1000 if isinstance(limit, float) else None
