"""Reads data for scenarios from tables: counts per interval, arrival times, traces and samples."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple
from zoneinfo import ZoneInfo

import numpy as np
import polars as pl

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.sections.base.coarse_times import spread_of
from foundation_lab.scenario.sections.base.table_section import Content
from foundation_lab.tables.files import read_table
from foundation_lab.tables.headings import DAY, unit_in
from foundation_lab.tables.numbers import extremes, in_unit
from foundation_lab.tables.times.calendar_rows import calendar_rows
from foundation_lab.units.formatting import count_text
from foundation_lab.workloads.arrivals import ROUNDING

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.scenario.sections.base.table_section import Note
    from foundation_lab.tables.parse_options import ParseOptions
    from foundation_lab.tables.table import Table
    from foundation_lab.tables.times.seconds import Times

SHORTEST_MONTH = 28 * DAY

FEWEST_SPREAD = 30
"""A table with fewer arrivals may be written by hand, and its equal times may be meant as equal."""


class IntervalCounts(NamedTuple):
    """The number of requests in each interval; the first interval begins at 0.

    Attributes:
        counts: The number of requests in each interval.
        interval: The length of all intervals in seconds, or a list with the length of each.
        starts: The start of each interval in seconds.
    """

    counts: list[float]
    interval: float | list[float]
    starts: list[float]


def read_counts(
    path: Path,
    *,
    time_column: str,
    count_column: str,
    interval: float | None,
    count_scale: float,
    time_scale: float,
    parse_options: ParseOptions | None = None,
    note: Note | None = None,
) -> IntervalCounts:
    """Return the counts in a table, sorted by time.

    Intervals without a row have no requests.

    Args:
        path: The file.
        time_column: The column of times.
        count_column: The column of counts.
        interval: The length of an interval in seconds, before `time_scale` is applied. If ``None``,
            the months or days of the calendar if the rows follow them, and otherwise the most
            frequent distance between two rows.
        count_scale: Factor for all counts.
        time_scale: Factor for all times.
        parse_options: Options for parsing the values; by default they are detected.
        note: Called with a summary of the table.

    Raises:
        InvalidFile: The file cannot be read, a column is missing, or a value is invalid; the
            message names the file, the line and the column, and suggests a correction.
    """
    table = read_table(path, [time_column, count_column], parse_options)
    times = table.times(time_column, "time_column", time_scale)
    counts = _from_0(table, table.numbers(count_column, "count_column"), "counts") * count_scale
    order = times.seconds.arg_sort()
    seconds = times.seconds.gather(order)
    rows = None
    if interval is None and times.dated:
        rows = calendar_rows(seconds.to_list(), ZoneInfo(table.parse_options.time_zone or "UTC"))
    length: float | list[float]
    if rows is not None and len(set(rows.lengths)) > 1:
        length = [each * time_scale for each in rows.lengths]
        starts = [(each - rows.starts[0]) * time_scale for each in rows.starts]
        end = starts[-1] + length[-1]
    else:
        length = _interval(table, interval, seconds, order) * time_scale
        starts = ((seconds - seconds[0]) * time_scale).to_list()
        end = starts[-1] + length
    if note is not None:
        note(_content(table, times, float(counts.sum()), end))
    return IntervalCounts(counts.gather(order).to_list(), length, starts)


def read_numbers(
    path: Path,
    name: str,
    option: str,
    scale: float | None = None,
    *,
    parse_options: ParseOptions | None = None,
    note: Note | None = None,
) -> list[float]:
    """Return a column of durations in seconds, in the order of the file.

    `option` is the key of the scenario that names the column, for error messages. `scale` converts
    the numbers to seconds; without it, their unit is that in the cells or the column heading, or
    else seconds. Other arguments and errors are those of `read_counts`.
    """
    table = read_table(path, [name], parse_options)
    stated = table.durations(name, option)
    numbers = table.numbers(name, option) if stated is None else stated.alias(name)
    numbers = _from_0(table, numbers, "durations")
    if scale is None:
        numbers = in_unit(numbers, unit_in(name) if stated is None else 1)
    elif stated is not None and table.column(name, option).dtype == pl.String:
        table.refuse(0, f"The values in {name!r} already include a unit. Remove 'scale'.")
    else:
        numbers = numbers * scale
    if note is not None:
        low, high = extremes(numbers)
        text = f"{count_text(len(numbers), 'row')} from {low:g} to {high:g} s"
        note(Content("; ".join([text, *table.notes])))
    return numbers.to_list()


def read_gaps(
    path: Path,
    name: str,
    option: str,
    *,
    spread: bool = True,
    parse_options: ParseOptions | None = None,
    note: Note | None = None,
) -> list[float]:
    """Return a column of seconds between arrivals; the arguments are those of `read_times`."""
    contents: list[Content] = []
    gaps = read_numbers(path, name, option, parse_options=parse_options, note=contents.append)
    (content,) = contents
    times = np.cumsum([0.0, *gaps])
    may_spread = spread and len(gaps) >= FEWEST_SPREAD and any(gaps)
    if may_spread and (found := spread_of(times)):
        gaps = np.diff(np.sort(times + found.offsets)).tolist()
        content = Content(f"{content.text}; {found.text}")
    if note is not None:
        note(content)
    return gaps


def read_times(
    path: Path,
    name: str,
    option: str,
    scale: float = 1.0,
    *,
    spread: bool = True,
    parse_options: ParseOptions | None = None,
    note: Note | None = None,
) -> list[float]:
    """Return a column of times, sorted, in seconds since the first one.

    With `spread`, times from a coarse clock are spread within its ticks; see `coarse_times`.

    `scale` is a factor for all times. Other arguments and errors are those of `read_numbers`.
    """
    table = read_table(path, [name], parse_options)
    times = table.times(name, option, scale)
    arrivals, remarks = _arrivals(times, spread=spread)
    seconds = (arrivals.sort() * scale).to_list()
    if note is not None:
        note(_content(table, times, len(seconds), seconds[-1], *remarks))
    return seconds


def read_trace(
    path: Path,
    times: str,
    keys: str | None,
    speed: float = 1.0,
    *,
    spread: bool = True,
    period: float | None = None,
    parse_options: ParseOptions | None = None,
    note: Note | None = None,
) -> list[tuple[float, str | None]]:
    """Return the time and key of each request in a trace, in the order of the file.

    Times are in seconds since the earliest request. Keys are text, or ``None`` if there is none.
    With `spread`, times from a coarse clock are spread within its ticks; see `coarse_times`. Those
    that it moves beyond the `period` of a round come at the beginning of the round.

    `times` and `keys` name the columns. The replay will be faster by the factor `speed`; the
    returned times are not divided by it. Other arguments and errors are those of `read_counts`.
    """
    table = read_table(path, [times] if keys is None else [times, keys], parse_options)
    found = table.times(times, "time_column", 1 / speed)
    arrivals, remarks = _arrivals(found, spread=spread)
    first, last = extremes(found.seconds)
    if remarks and period is not None and period >= last - first:
        arrivals %= period
    seconds = arrivals.to_list()
    asked = [None] * len(seconds) if keys is None else table.texts(keys, "key_column")
    if note is not None:
        note(_content(table, found, len(seconds), max(seconds) / speed, *remarks))
    return list(zip(seconds, asked, strict=True))


def _arrivals(times: Times, *, spread: bool) -> tuple[pl.Series, list[str]]:
    """Return the seconds since the earliest arrival, and remarks on what was changed."""
    seconds = times.seconds - times.seconds.min()
    found = spread_of(seconds.to_numpy()) if spread and len(seconds) >= FEWEST_SPREAD else None
    if found is None:
        return seconds, []
    moved = seconds + pl.Series(found.offsets)
    return moved - moved.min(), [found.text]


def _content(table: Table, times: Times, requests: float, end: float, *remarks: str) -> Content:
    span = times.span(table.parse_options.time_zone)
    text = f"{count_text(len(times.seconds), 'row')} from {span}, {requests:,.10g} requests"
    return Content("; ".join([text, *remarks, *table.notes]), end)


def _from_0(table: Table, numbers: pl.Series, what: str) -> pl.Series:
    wrong = numbers < 0
    if wrong.any():
        value = f"{numbers.filter(wrong)[0]:g} in {numbers.name!r}"
        table.refuse_first(wrong, f"Found {value}, but {what} must not be negative.")
    return numbers


def _interval(table: Table, given: float | None, times: pl.Series, order: pl.Series) -> float:
    """Return the length of an interval in seconds, before scaling.

    Raises:
        InvalidFile: The length cannot be determined, or two intervals overlap.
    """
    distances = times.diff().drop_nulls().round(6)
    usual = distances.filter(distances > 0).mode().sort()
    if given is None and usual.is_empty():
        raise InvalidFile(
            f"{table.path}: Cannot infer the interval from the timestamps. Set 'interval'."
        )
    interval = float(usual[0]) if given is None else given
    overlaps = (distances < interval * (1 - ROUNDING)).arg_true()
    if len(overlaps):
        distance = distances[overlaps[0]]
        message = (
            f"This row starts {distance:g} s after the previous one, but the interval is "
            f"{interval:g} s. Remove the row, or set 'interval'."
        )
        shortest = extremes(distances)[0]
        if given is None and shortest >= SHORTEST_MONTH:
            message = (
                f"This row starts {distance / DAY:g} days after the previous one, but other rows "
                f"are {interval / DAY:g} days apart. For monthly data, set "
                f"interval={shortest:.0f} (the shortest month)."
            )
        table.refuse(int(order[overlaps[0] + 1]), message)
    return interval
