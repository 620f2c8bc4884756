"""Columns of seconds as columns of dates."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Final, Literal, TypeVar

import polars as pl

from foundation_lab.errors import UnknownName
from foundation_lab.recording.frames import dataframes

if TYPE_CHECKING:
    from collections.abc import Sequence

    import pandas as pd

    from foundation_lab.recording.events import Events
    from foundation_lab.units.clock import WallClock

Frame = TypeVar("Frame")
Unit = Literal["us", "ns"]

_YEAR: Final = 365 * 86_400
_FIRST_YEAR, _LAST_YEAR = 1678, 2261
"""The years whose dates can be held in nanoseconds."""

_TIMES: Final = ("time", "start", "end", "since")


def dated(given: Frame, clock: WallClock, columns: Sequence[str]) -> Frame:
    """Return a frame with dates in place of seconds; see `Recording.dated`."""
    clock.origin("dated()")
    frame = dataframes.to_polars(given)
    for name in columns:
        if name not in frame.columns:
            raise UnknownName.among("column", name, frame.columns)
    names = columns or _TIMES
    seconds = (
        dataframes.in_seconds(each) if each.dtype == pl.Duration else each
        for each in frame
        if each.name in names and (each.dtype.is_numeric() or each.dtype == pl.Duration)
    )
    result: Frame = dataframes.with_columns(given, [dates(each, clock) for each in seconds])
    return result


def indexed(calls: pl.DataFrame, recording: Events) -> pd.DataFrame:
    """Return calls for pandas, with dates or else timedeltas; see `Recording.to_pandas`."""
    clock, (since, until) = recording.clock, recording._extent
    year = 1970 if clock.start is None else clock.start.year
    fits_nanoseconds = year >= _FIRST_YEAR and year + until / _YEAR < _LAST_YEAR
    unit: Unit = "ns" if fits_nanoseconds else "us"
    times = [
        _lengths(each, unit) if clock.start is None else dates(each, clock, unit)
        for each in calls.select("start", "time")
    ]
    start = None if clock.start is None else dates(pl.Series([0.0]), clock).item().isoformat()
    facts = recording.facts
    source = dataframes.FrameOrigin(start, since, until, facts.sample_rate)
    return dataframes.indexed_by_time(calls.with_columns(times), source)


def dates(seconds: pl.Series, clock: WallClock, unit: Unit = "us") -> pl.Series:
    """Return times as dates in the zone of a clock; unchanged without wall-clock time.

    polars has zones only for offsets of whole hours. Other offsets give local dates without a zone.
    """
    if clock.start is None:
        return seconds
    first = pl.lit(clock.start.replace(tzinfo=None), pl.Datetime(unit))
    local = pl.select(pl.lit(_lengths(seconds, unit)) + first).to_series()
    offset = clock.start.utcoffset()
    if offset is None or offset % timedelta(hours=1):
        return local
    hours = offset // timedelta(hours=1)
    return local.dt.replace_time_zone(f"Etc/GMT{-hours:+}" if hours else "UTC")


def _lengths(seconds: pl.Series, unit: Unit) -> pl.Series:
    ticks = seconds * {"us": 1e6, "ns": 1e9}[unit]
    return ticks.round().cast(pl.Int64, strict=False).cast(pl.Duration(unit))
