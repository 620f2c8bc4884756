"""Complete the times of log lines, many of which have no year, and some no date."""

from __future__ import annotations

from calendar import isleap
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple
from zoneinfo import ZoneInfo

import polars as pl

from foundation_lab.recording.texts.headers import CLOCK, MONTH_NUMBERS, MONTHS
from foundation_lab.tables.agreement import end_of_earlier_files, with_later
from foundation_lab.units.quantities import date_of

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.formats.contents import Contents

_WITHOUT_YEAR: Final = (
    rf"^(?:[A-Z][a-z]{{2}} )??(?<month>{'|'.join(MONTHS)}|[0-9]{{2}})[ -]*(?<day>[0-9]{{1,2}}) "
    rf"(?<clock>{CLOCK})$"
)
_EPOCH: Final = r"^[0-9]{10,19}(?:\.[0-9]+)?$"


class _Reference(NamedTuple):
    """An instant that the log is taken to end before.

    Attributes:
        source: What it was taken from, and how the user can change it.
        latest_day: For lines without a year, the last day that they can have.
        latest_time: For lines without a date, the last time that they can have.
    """

    source: str
    latest_day: datetime
    latest_time: datetime


def completed(times: pl.Series, path: Path, zone: str | None, contents: Contents) -> pl.Series:
    """Return the times of lines as texts with a full date; `contents` gets a note on each guess."""
    times = times.str.replace(r"(:[0-9]{2}:[0-9]{2})[,:]([0-9]{3,})", "$1.$2")
    times = _from_epoch(times.str.replace(" - ", " ", literal=True))
    if zone is None and times.str.contains(rf"(?:^|[ T]){CLOCK}(?: [0-9]{{4}})?$").any():
        contents.note(path, "times without a zone were read as UTC (set time_zone if wrong)")
    lacks_year, lacks_date = times.str.contains(_WITHOUT_YEAR), times.str.contains(f"^{CLOCK}$")
    if not (lacks_year.any() or lacks_date.any()):
        return times
    reference = _reference(times, path, zone, contents)
    for lacks, complete, what, digits in (
        (lacks_year, _with_years, "year", len("2026")),
        (lacks_date, _with_dates, "date", len("2026-03-02")),
    ):
        if lacks.any():
            whole = complete(times.filter(lacks), reference)
            times = times.scatter(lacks.arg_true(), whole)
            guess = (
                f"the {what} of the last one was guessed as {whole[-1][:digits]}, from "
                f"{reference.source}"
            )
            contents.note(path, f"lines have no {what}; {guess}")
    return times


def _from_epoch(times: pl.Series) -> pl.Series:
    """Return the times with dates for numbers since 1970, whose first ten digits are seconds."""
    is_number = times.str.contains(_EPOCH)
    if not is_number.any():
        return times
    digits = times.filter(is_number).str.replace(".", "", literal=True)
    microseconds = digits.str.pad_end(16, "0").str.head(16).cast(pl.Int64)
    texts = microseconds.cast(pl.Datetime("us")).dt.to_string("%Y-%m-%dT%H:%M:%S%.6fZ")
    return times.scatter(is_number.arg_true(), texts)


def _reference(times: pl.Series, path: Path, zone: str | None, contents: Contents) -> _Reference:
    def local(seconds: float) -> datetime:
        return date_of(seconds, ZoneInfo(zone) if zone else UTC).replace(tzinfo=None)

    def around(source: str, instant: datetime) -> _Reference:
        return _Reference(source, instant + timedelta(days=183), instant + timedelta(hours=12))

    plain = times.str.head(19).str.replace("T", " ").str.replace_all("/", "-")
    own = plain.str.to_datetime("%Y-%m-%d %H:%M:%S", strict=False).drop_nulls()
    if len(own):
        return around("the lines that have one", own[-1])
    ends = [frame["end"][-1] for frame in contents.frames if len(frame)]
    end = ends[-1] if ends and contents.dated == {True} else end_of_earlier_files()
    if end is not None:
        return around("what was read before", local(end / 1e9))
    changed = local(path.stat().st_mtime)
    source = "the time of the file's last change (if wrong, give a file with dates before this one)"
    # The writer's clock may be up to 14 hours ahead of UTC.
    ahead = timedelta(minutes=1) if zone else timedelta(hours=14)
    return _Reference(source, changed + ahead, changed + ahead)


def _with_years(times: pl.Series, reference: _Reference) -> pl.Series:
    parts = times.str.extract_groups(_WITHOUT_YEAR).struct.unnest()
    months = parts["month"].replace(MONTH_NUMBERS)
    days = months + "-" + parts["day"].str.zfill(2)
    latest = reference.latest_day
    all_months = with_later("months", months.cast(pl.Int64))
    ends_later = with_later("after the latest day", days > f"{latest:%m-%d}")[-1]
    # A step of more than half a year is a shorter step across New Year.
    steps = all_months.diff().fill_null(0)
    new_years = ((steps < -6).cast(pl.Int64) - (steps > 6).cast(pl.Int64)).cum_sum()
    years: pl.Series = new_years.head(len(times)) - new_years[-1] + latest.year - ends_later
    leap_years = years.filter(days == "02-29")
    if len(leap_years):
        years -= next(back for back in range(8) if isleap(leap_years[-1] - back))
    return years.cast(pl.String) + "-" + days + " " + parts["clock"]


def _with_dates(times: pl.Series, reference: _Reference) -> pl.Series:
    hours = times.str.extract("^([0-9]+)").cast(pl.Int64)
    half_days = times.str.ends_with("PM").cast(pl.Int64)
    hours = (hours % 12 + 12 * half_days).zip_with(times.str.ends_with("M"), hours)
    hours = with_later("hours", hours)
    steps = hours.diff().fill_null(0)
    # Threads and the end of summer time set the hour back by one, also from 0 to 23.
    is_next_day, is_late_line = steps < -1, steps == 23
    days = (is_next_day.cast(pl.Int64) - is_late_line.cast(pl.Int64)).cum_sum()
    latest = reference.latest_time
    last_day = latest.date() - timedelta(days=hours[-1] > latest.hour)
    dates = pl.select(pl.lit(last_day) + pl.duration(days=days - days[-1])).to_series()
    return dates.head(len(times)).cast(pl.String) + " " + times
