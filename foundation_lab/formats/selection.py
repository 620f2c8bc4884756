"""The part of the telemetry that the user asked for: a period, and a sample of the traces."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final, TypeAlias
from zlib import crc32
from zoneinfo import ZoneInfo

import polars as pl

from foundation_lab.formats.schema import iso, nanoseconds
from foundation_lab.recording.excerpt import LONGEST_TRACE

if TYPE_CHECKING:
    from collections.abc import Iterable

Moment: TypeAlias = str | datetime | float
"""A date with a time, or seconds in files without dates."""

_MARGIN: Final = LONGEST_TRACE * 10**9
"""The nanoseconds around a period within which rows are read, so that its traces are whole."""

_HASHES: Final = 2**32

_DISTINGUISHING: Final = ("end", "start", "operation", "message")
"""The columns by which a row without an id is chosen. The service may be the name of the file."""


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
    def of(
        cls,
        start: Moment | None,
        end: Moment | None,
        sample_rate: float | str | None,
        time_zone: str | None,
    ) -> Selection:
        """Return the selection that the user's arguments describe.

        Raises:
            ValueError: An argument is not a time or a share, or the period is empty.
        """
        first, last = (
            None if value is None else _nanosecond(name, value, time_zone)
            for name, value in (("start", start), ("end", end))
        )
        kinds = {isinstance(each, str | datetime) for each in (start, end) if each is not None}
        if len(kinds) > 1:
            raise ValueError(f"start={start!r}, end={end!r}: give two dates, or two numbers")
        if first is not None and last is not None and first >= last:
            raise ValueError(f"end={end!r} is not after start={start!r}")
        return cls(first, last, _share(sample_rate), has_dates=False not in kinds)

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
            f"sample_rate={value!r} is not a share above 0 and up to 1; for 1 in 100, give 0.01"
        )
    return share


def _nanosecond(argument: str, value: Moment, time_zone: str | None) -> int:
    """Return a moment in nanoseconds; a date without an offset is in the time zone, or in UTC."""
    try:
        if not isinstance(value, str | datetime):
            return round(timedelta(seconds=value).total_seconds() * 1e6) * 1000
        instant = datetime.fromisoformat(value) if isinstance(value, str) else value
    except (TypeError, ValueError, OverflowError):
        raise ValueError(
            f"{argument}={value!r} is not a date with a time; write it as 2026-03-02T12:05, or "
            "give a number of seconds for files without dates"
        ) from None
    if instant.tzinfo is None:
        instant = instant.replace(tzinfo=ZoneInfo(time_zone) if time_zone else UTC)
    return nanoseconds(instant.isoformat())
