"""Monthly rows, hourly rows around a clock change, and abbreviations out of their season."""

from datetime import UTC, date, datetime, timedelta

import polars as pl
import pytest

from foundation_lab.tables.times.calendar_rows import calendar_rows
from foundation_lab.tables.times.local_times import _after_change, _hourly
from foundation_lab.tables.times.zone_names import _offset

NIGHT = datetime(2026, 10, 25, tzinfo=UTC)


def days_of(*dates):
    rows = calendar_rows([datetime(2026, *each, tzinfo=UTC).timestamp() for each in dates])
    return [length / 86_400 for length in rows.lengths]


def test_rows_are_months_if_every_month_has_their_day():
    assert days_of((3, 28), (4, 28), (5, 28)) == [31, 30, 31]
    assert days_of((3, 29), (4, 29)) == [31, 31]
    assert days_of((3, 1), (3, 8)) == [7, 7]


@pytest.mark.parametrize(
    ("hours", "row", "expected"),
    [
        ([0, 1, 2, 2, 3, 4], 3, True),
        ([0.5, 1, 2, 2, 3, 4], 3, False),
        ([0, 1, 2, 2, 3, 4.5], 3, False),
        ([-0.5, 0, 1, 2, 2, 3, 4, 4.5], 4, True),
        ([0, 1, 2, 2, 2, 3], 3, False),
    ],
)
def test_repeated_hour_needs_three_hourly_rows_on_each_side(hours, row, expected):
    assert _hourly(pl.Series([NIGHT + timedelta(hours=each) for each in hours]), row) == expected


@pytest.mark.parametrize(
    ("minutes", "expected"),
    [
        ([10, 9, 20], []),
        ([10, 5, 20], [1, 2]),
        ([40, 10, 59, 1, 20], [3, 4]),
        ([40, 9, 50, 19], []),
        ([40, 20, 50, 30], []),
    ],
)
def test_of_several_steps_back_only_one_of_over_half_an_hour_is_the_clock_change(minutes, expected):
    assert _after_change([NIGHT + timedelta(minutes=each) for each in minutes]) == expected


@pytest.mark.parametrize(
    ("zone", "name", "day", "hours"),
    [
        ("Europe/Berlin", "CEST", date(2026, 1, 5), 2),
        ("Australia/Sydney", "AEDT", date(2026, 7, 5), 11),
        ("Europe/Berlin", "CEST", date(1970, 7, 5), 2),
    ],
)
def test_abbreviation_keeps_its_offset_out_of_season_and_before_its_time(zone, name, day, hours):
    assert _offset(zone, name, day) == timedelta(hours=hours)
