"""Reads a table of incidents, against which alert rules are assessed."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final
from zoneinfo import ZoneInfo, available_timezones

import msgspec

from foundation_lab.alerting import Incident
from foundation_lab.errors import InvalidFile
from foundation_lab.tables.files import read_table
from foundation_lab.tables.headings import DAY
from foundation_lab.tables.numbers import extremes
from foundation_lab.tables.parse_options import ParseOptions
from foundation_lab.tables.table import Table, without_remedy
from foundation_lab.tables.times.number_times import YEAR_1970, YEAR_2100
from foundation_lab.units.clock import WallClock, clock_time
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

_TIMESTAMP: Final = 1e9
"""The number from which a time is a Unix timestamp; no recording is 31 years long."""


def incidents_in(path: Path, clock: WallClock, note: Callable[[str], object]) -> list[Incident]:
    """Return the incidents in a table with the columns start, end and optionally name.

    Times are seconds of the recording, dates, times of day, Unix timestamps, or the day numbers of
    a spreadsheet. A date without a time zone is in that of the clock. Incidents outside the
    recording are left out with a note, since no rule could find them.

    Raises:
        InvalidFile: A time cannot be read, or is a date and the clock has none.
    """
    table = read_table(path, ["start", "end"], ParseOptions(time_zone=_zone(clock)))
    starts, ends = _as_days(table, clock) or (_seconds(table, e, clock) for e in ("start", "end"))
    named = any(heading.strip().lower() == "name" for heading in table.headings)
    names = table.texts("name", "name") if named else [None] * len(starts)
    found = []
    for row, (start, end, name) in enumerate(zip(starts, ends, names, strict=True)):
        if not reached(start, end):
            table.refuse(row, "The incident ends before it starts. Check its start and end times.")
        if reached(0, end) and reached(start, clock.length):
            found.append(Incident(start, end, name or ""))
    for text in table.notes:
        note(f"{path}: {text}")
    if len(found) < len(starts):
        period = clock.period(0, clock.length, date=True)
        note(
            f"{path}: Skipped {len(starts) - len(found)} of {len(starts)} incidents because they "
            f"are outside the recording ({period})."
        )
    return found


def _as_days(table: Table, clock: WallClock) -> tuple[list[float], list[float]] | None:
    """Return the starts and ends in seconds of the recording, if they are days of a spreadsheet.

    They are if an incident then begins and ends near the recording. For seconds to do so, both
    would have to be nearly the number of that very day.
    """
    if clock.start is None:
        return None
    in_days = replace(
        table, parse_options=msgspec.structs.replace(table.parse_options, time_unit="days")
    )
    try:
        if not all(_are_days(*extremes(table.numbers(name, name))) for name in ("start", "end")):
            return None
    except InvalidFile:  # they are not numbers
        return None
    origin = clock.start.timestamp()
    starts, ends = ((in_days.times(name, name).seconds - origin) for name in ("start", "end"))
    is_near = (starts > -DAY) & (ends < clock.length + DAY)
    if not is_near.any():
        return None
    table.note("times were read as spreadsheet serial dates")
    return starts.to_list(), ends.to_list()


def _are_days(lowest: float, highest: float) -> bool:
    return lowest >= YEAR_1970 and highest < YEAR_2100


def _seconds(table: Table, name: str, clock: WallClock) -> list[float]:
    """Return a column of times in seconds of the recording."""
    texts = table.texts(name, name)
    if all(map(clock_time, texts)):
        _need_date(table, clock)
        return [_on_clock(table, row, name, str(text), clock) for row, text in enumerate(texts)]
    if not _has_date(texts[0] or "") and (lengths := table.durations(name, name)) is not None:
        return lengths.to_list()
    try:
        numbers: list[float] = table.numbers(name, name).to_list()
    except InvalidFile:
        if not _has_date(texts[0] or ""):
            raise
    else:
        if clock.start is None or min(numbers) < _TIMESTAMP:
            if max(numbers) > clock.length:
                table.note("numbers were read as seconds since the start of the recording")
            return numbers
    _need_date(table, clock)
    origin, remedy = clock.origin(name), "Use timestamps such as 2026-01-31T12:00:00Z."
    if origin.utcoffset() and table.parse_options.time_zone is None:
        table.refuse(0, f"No time zone has the recording's offset, {clock.zone}. {remedy}")
    try:
        instants = table.times(name, name).seconds
    except InvalidFile as error:
        # The remedies of tables name options that only scenarios have.
        raise InvalidFile(f"{without_remedy(str(error))}. {remedy}") from None
    return [each - origin.timestamp() for each in instants]


def _has_date(text: str) -> bool:
    """Return whether a text has at least the three parts of a date."""
    return len("".join(each if each.isalnum() else " " for each in text).split()) >= 3


def _on_clock(table: Table, row: int, name: str, text: str, clock: WallClock) -> float:
    try:
        return clock.seconds(text, name)
    except ValueError as error:
        table.refuse(row, str(error))


def _need_date(table: Table, clock: WallClock) -> None:
    if clock.start is None:
        message = "The incidents have dates, but the recording does not. Set its date with --start"
        table.refuse(0, f"{message}, or specify the incident times in seconds.")


def _zone(clock: WallClock) -> str | None:
    """Return a time zone with the clock's offset; ``None`` for UTC, or if there is none."""
    offset = None if clock.start is None else clock.start.utcoffset()
    if not offset:
        return None
    if not offset % timedelta(hours=1):
        return f"Etc/GMT{-offset // timedelta(hours=1):+d}"  # these names have the opposite sign
    # Other offsets have no name of their own. Summer time must not change them during the run.
    ends = clock.instant(0), clock.instant(clock.length)
    for name in sorted(available_timezones()):
        if all(end.astimezone(ZoneInfo(name)).utcoffset() == offset for end in ends):
            return name
    return None
