"""Abbreviated time zones, such as CET and JST, with their offsets from the time zone database."""

from __future__ import annotations

from datetime import date, datetime, time, timedelta
from typing import TYPE_CHECKING, Final
from zoneinfo import ZoneInfo

import polars as pl

if TYPE_CHECKING:
    from foundation_lab.tables.table import Table

_USED: Final = {
    "America/St_Johns": "NST NDT", "America/Halifax": "AST ADT", "America/New_York": "EST EDT",
    "America/Chicago": "CST CDT", "America/Denver": "MST MDT", "America/Los_Angeles": "PST PDT",
    "America/Anchorage": "AKST AKDT", "America/Adak": "HST HDT",
    "Europe/London": "BST", "Europe/Lisbon": "WET WEST", "Europe/Berlin": "CET CEST",
    "Europe/Helsinki": "EET EEST", "Europe/Moscow": "MSK",
    "Africa/Lagos": "WAT", "Africa/Maputo": "CAT", "Africa/Nairobi": "EAT",
    "Africa/Johannesburg": "SAST",
    "Asia/Jerusalem": "IST IDT", "Asia/Karachi": "PKT", "Asia/Jakarta": "WIB",
    "Asia/Makassar": "WITA", "Asia/Jayapura": "WIT", "Asia/Hong_Kong": "HKT", "Asia/Seoul": "KST",
    "Asia/Tokyo": "JST",
    "Australia/Perth": "AWST", "Australia/Adelaide": "ACST ACDT", "Australia/Sydney": "AEST AEDT",
    "Pacific/Auckland": "NZST NZDT",
}  # fmt: skip
ZONES: Final = {name: zone for zone, names in _USED.items() for name in names.split()}
"""A zone that uses each abbreviation."""

AMBIGUOUS: Final = {
    "CST": ("America/Chicago, Asia/Shanghai or America/Havana", {"CDT", "EST", "MST", "PST"}),
    "IST": ("Asia/Kolkata, Europe/Dublin or Asia/Jerusalem", {"IDT"}),
    "AST": ("America/Halifax or Asia/Riyadh", {"ADT", "EST"}),
}
"""The meanings of abbreviations, and the others in a column that confirm the one in `ZONES`."""

RARER: Final = {"PST": "Asia/Manila", "CDT": "America/Havana", "BST": "Asia/Dhaka"}
"""Second meanings that are rare enough for a note instead of a refusal."""

_RECENT_YEAR: Final = 2024
"""A year in which all the abbreviations of `ZONES` were in use. It serves for dates at which a zone
did not yet use one, or no longer does."""


def named_offsets(table: Table, column: pl.Series, clock: pl.Series, names: pl.Series) -> pl.Series:
    """Return the offsets from UTC that abbreviations stand for; null in rows without one.

    Args:
        table: The table; the meaning in its `time_zone` has priority.
        column: The texts, for error messages.
        clock: The local date-times.
        names: The abbreviations in upper case.

    Raises:
        InvalidFile: An abbreviation is unknown or ambiguous.
    """
    rows = pl.DataFrame({"name": names, "day": clock.dt.date()})
    distinct = rows.drop_nulls().unique(maintain_order=True)
    present, given = set(distinct["name"]), table.parse_options.time_zone
    offsets = []
    for name, day in distinct.iter_rows():
        offset = None if given is None else _offset(given, name, day)
        if offset is None:
            if name in AMBIGUOUS and present.isdisjoint(AMBIGUOUS[name][1]):
                problem = f"has an ambiguous time zone, {name}. Set time_zone to"
                table.refuse_value(column, names == name, f"{problem} {AMBIGUOUS[name][0]}")
            if name not in ZONES:
                problem = (
                    f"has an unknown time zone, {name}. Replace it with a UTC offset such as "
                    "+08:00, or remove it and set time_zone."
                )
                table.refuse_value(column, names == name, problem)
            if name in RARER:
                table.note(f"{name} read as in {ZONES[name]} (set time_zone for {RARER[name]})")
            offset = _offset(ZONES[name], name, day)
        offsets.append(offset)
    distinct = distinct.with_columns(offset=pl.Series(offsets, dtype=pl.Duration("us")))
    return rows.join(distinct, on=["name", "day"], how="left", maintain_order="left")["offset"]


def _offset(zone: str, name: str, day: date) -> timedelta | None:
    """Return the offset that an abbreviation has in a zone, or ``None`` if it is not used there."""
    # Summer time applies in the middle of either January or July, depending on the hemisphere.
    seasons = [date(year, month, 15) for year in (day.year, _RECENT_YEAR) for month in (1, 7)]
    for each in (day, *seasons):
        noon = datetime.combine(each, time(12), ZoneInfo(zone))
        if name == _UNLISTED.get(zone, str(noon.tzname()).upper()):
            return noon.utcoffset()
    return None


_UNLISTED: Final = {"Asia/Riyadh": "AST", "Asia/Dhaka": "BST"}
"""Abbreviations in local use, for which the database has only an offset."""
