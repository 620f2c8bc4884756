"""Finds the time column of a dataframe, using the headings that `lab.read` knows.

A file of metrics must have times, so `lab.read` falls back on its first column. A dataframe may
hold measurements alone, so here both a column's name and its values must fit.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

import polars as pl

from foundation_lab.analytics.inputs.frames import default_time
from foundation_lab.analytics.toolkit.query import Query
from foundation_lab.recording.frames import dataframes
from foundation_lab.tables.frame_table import FrameTable
from foundation_lab.tables.headings import DATES
from foundation_lab.tables.roles.columns import find, letters
from foundation_lab.tables.roles.log_columns import LogColumns
from foundation_lab.tables.roles.time_columns import (
    ELAPSED,
    TIME_HEADINGS,
    are_unix_times,
    count_time,
    is_ordered,
    numbers_in,
    unlisted_times,
)
from foundation_lab.tables.table import FEW_VALUES
from foundation_lab.tables.times.clocks import CLOCK


class TimeChoice(NamedTuple):
    """A time column. It `is_stated` by `time=` or by a convention that all analyses follow."""

    name: str
    is_stated: bool = False


def choose_time(rows: pl.DataFrame, frame: object, query: Query) -> TimeChoice | None:
    """Return the time column of `rows`, which were converted from `frame`."""
    if query.time != "time":
        return TimeChoice(dataframes.column_name(query.time), is_stated=True)
    stated = default_time(rows, frame)
    if stated in rows.columns:
        if better := _instead_of(rows, stated, query):
            return TimeChoice(better)
        return TimeChoice(stated, is_stated=True)
    flat = pl.DataFrame([column for column in rows if not column.dtype.is_nested()])
    if flat.width <= 1:
        return None
    names = (name for name in _candidates(flat) if name not in {query.column, *query.groups})
    return next((TimeChoice(name) for name in names if name is not None), None)


def may_be_data(rows: pl.DataFrame, time: TimeChoice) -> bool:
    """Return whether a recognised time column could equally be a sorted parameter or result.

    Examples are a temperature `T`, the `hours` of training, or the `Time` that each size took.
    """
    if time.is_stated or not rows[time.name].dtype.is_numeric() or are_unix_times(rows[time.name]):
        return False
    if letters(time.name) == "time":
        return time.name != rows.columns[0]
    is_named_as_time = time.name == "t" or "time" in letters(time.name)
    return not is_named_as_time and ELAPSED.fullmatch(time.name.strip()) is not None


def _instead_of(rows: pl.DataFrame, stated: str, query: Query) -> str | None:
    """Return the true time column if the conventional one holds only days, or a measurement."""
    if rows.schema[stated].is_temporal() and find([stated], DATES):
        clock = find(rows.columns, ["time"])
        return clock if clock and rows[clock].cast(pl.String).str.contains(CLOCK).all() else None
    if stated != "time" or "duration" in rows.columns or not rows[stated].dtype.is_numeric():
        return None
    # A ping log has `timestamp` and `time`, the round trip. If `time` were a clock too, sorting by
    # the other column would put it in order.
    other = find(rows.drop(stated).columns, TIME_HEADINGS)
    if other is None or query.column == stated:
        return other
    numbers = numbers_in(rows[stated])
    is_clock = (
        numbers is None or count_time(numbers) or is_ordered(rows.sort(other, stated)[stated])
    )
    return None if is_clock or are_unix_times(rows[stated]) else other


def _candidates(rows: pl.DataFrame) -> Iterator[str | None]:
    """Yield the columns that may hold the times, starting with the best evidence."""
    log = LogColumns.of(rows)
    dialect, roles = log.dialect, log.roles
    for name in filter(
        None, [roles.get("start"), roles.get("time"), find(rows.columns, TIME_HEADINGS)]
    ):
        # `Time` alone often means the time taken, and then its numbers rise and fall.
        is_clear = dialect.marks or letters(name) != "time" or "duration" in roles
        has_clocks = (
            rows[name].head(FEW_VALUES).cast(pl.String).str.contains(r"\d[:/]\d|\d-\d").any()
        )
        if is_clear or has_clocks or are_unix_times(rows[name]) or is_ordered(rows[name]):
            yield name
    yield from unlisted_times(FrameTable.of(rows))
