"""Known values, written as programs and locales write them, and read back.

The property: a table is read right, or refused with an option, with which it is read right.
TABLE_EXAMPLES sets the number of tables for each property.
"""

from __future__ import annotations

import csv
import os
from datetime import UTC, datetime, timedelta
from itertools import accumulate
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from hypothesis import HealthCheck, assume, given, settings, strategies as st

from foundation_lab.errors import InvalidFile
from foundation_lab.tables.files import read_table
from foundation_lab.tables.parse_options import ParseOptions

seeded = settings(
    max_examples=int(os.environ.get("TABLE_EXAMPLES", "60")),
    derandomize=True,
    deadline=None,
    suppress_health_check=list(HealthCheck),
)
separators = st.sampled_from(",;\t|")
instants = st.integers(640_000_000, 2_100_000_000)  # 1990 to 2036
ZONES = (
    "Europe/Berlin", "Europe/London", "Europe/Dublin", "America/Chicago", "America/Santiago",
    "Africa/Cairo", "Asia/Beirut", "Atlantic/Azores", "Australia/Adelaide",
)  # fmt: skip


def read_back(columns: dict[str, list[str]], separator: str, **remedies: Any) -> list[float]:
    """Return the first column, with only those options that refusals ask for."""
    name, options = next(iter(columns)), {}
    with TemporaryDirectory() as folder:
        path = Path(folder, "table.csv")
        with path.open("w", newline="", encoding="utf-8") as file:
            rows = zip(*columns.values(), strict=True)
            csv.writer(file, delimiter=separator).writerows([columns, *rows])
        while True:
            table = read_table(path, [name], ParseOptions(**options))
            try:
                if name == "value":
                    return table.numbers(name, "column").to_list()
                return table.times(name, "column").seconds.to_list()
            except InvalidFile as error:
                asked = [key for key in remedies if f"set {key}" in str(error).lower()]
                if not asked:
                    raise
                options[asked[0]] = remedies.pop(asked[0])


@seeded
@given(
    values=st.lists(st.just(0) | st.integers(-2000, 20_000) | st.integers(0, 10**8), min_size=1),
    places=st.integers(0, 4),
    marks=st.sampled_from([".", ",", ".,", ",.", ",\u202f", ".'"]),
    separator=separators,
    other=st.sampled_from(["a", "12.5"]),
)
def test_numbers_are_read_back(
    values: list[int], places: int, marks: str, separator: str, other: str
) -> None:
    # Without any sign of the locale, 1.250 between commas has decimals.
    assume(not (marks == ",." and separator in ",|" and other == "a"))
    local = str.maketrans({".": marks[0], ",": marks[1:]})
    wanted = [each / 10**places for each in values]
    texts = [f"{each:,.{places}f}".translate(local) if each else "0" for each in wanted]
    columns = {"value": texts, "other": [other.translate(local)] * len(texts)}
    assert read_back(columns, separator, decimal="point" if marks[0] == "." else "comma") == wanted


@seeded
@given(
    first=instants,
    step=st.sampled_from([1, 7, 60, 300, 3600, 10_800, 86_400]),
    gaps=st.lists(st.integers(1, 4), max_size=20),
    digits=st.sampled_from([10, 11, 13, 15, 17]),
    heading=st.sampled_from(["timestamp", "time", "Date"]),
)
def test_day_numbers_are_read_back(
    first: int, step: int, gaps: list[int], digits: int, heading: str
) -> None:
    wanted = [n * step for n in accumulate(gaps, initial=first // step)]
    texts = [f"{25_569 + each / 86_400:.{digits}g}" for each in wanted]
    found = read_back({heading: texts}, ",", time_unit="days")
    assert found == pytest.approx(wanted, abs=0.5, rel=0)


@seeded
@given(
    first=st.sampled_from([0, 2025, 46_083, 200_105, 20_260_302, 250_000_000]),
    gaps=st.lists(st.sampled_from([1, 3, 0.5, 353.9]), max_size=5),
    word=st.sampled_from(["elapsed", "time"]),
    unit=st.sampled_from([("s", 1), ("ms", 1e3), ("us", 1e6), ("ns", 1e9)]),
)
def test_unit_in_the_heading_holds_for_any_size(
    first: int, gaps: list[float], word: str, unit: tuple[str, float]
) -> None:
    values = list(accumulate(gaps, initial=first))
    found = read_back({f"{word}_{unit[0]}": list(map(str, values))}, ",")
    assert found == [each / unit[1] for each in values]


@seeded
@given(
    first=st.integers(1_300_000_000, 2_000_000_000),
    gaps=st.lists(st.integers(0, 10**7), max_size=6),
    zone=st.sampled_from(
        [*ZONES, "Asia/Shanghai", "Asia/Kolkata", "Asia/Kathmandu", "Asia/Tokyo", "Europe/Moscow"]
    ),
    form=st.sampled_from(
        [
            "%a %b %d %H:%M:%S %Z %Y",
            "%a %d %b %Y %I:%M:%S %p %Z",
            "%Y-%m-%d %H:%M:%S %z %Z",
            "%Y-%m-%d %H:%M:%S.%f %z %Z m=+0.000012345",
            "%d-%m-%y %H:%M:%S %Z",
            "%d/%m/%Y %H:%M:%S%z",
        ]
    ),
)
def test_times_with_zones_are_read_back(first: int, gaps: list[int], zone: str, form: str) -> None:
    wanted = list(accumulate(gaps, initial=first))
    texts = [f"{datetime.fromtimestamp(each, ZoneInfo(zone)):{form}}" for each in wanted]
    assert read_back({"time": texts}, ",", time_zone=zone, date_order="dmy") == wanted


@seeded
@given(
    zone=st.sampled_from([*ZONES, "America/Havana"]),
    month=st.sampled_from([1, 7]),
    step=st.sampled_from([300, 1800, 3600]),
    direction=st.sampled_from([1, -1]),
    form=st.sampled_from(["%Y-%m-%d %H:%M:%S", "%d.%m.%Y %H:%M", "%Y%m%d%H%M"]),
)
def test_local_times_around_a_clock_change_are_read_back(
    zone: str, month: int, step: int, direction: int, form: str
) -> None:
    local, day = ZoneInfo(zone), datetime(2024, month, 1, tzinfo=UTC)
    offset = day.astimezone(local).utcoffset()
    while day.astimezone(local).utcoffset() == offset:
        day += timedelta(hours=6)
    wanted = [day.timestamp() + n for n in range(-36_000, 14_400, step)][::direction]
    texts = [f"{datetime.fromtimestamp(each, local):{form}}" for each in wanted]
    assert read_back({"time": texts}, ",", time_zone=zone) == wanted
