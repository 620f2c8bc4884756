"""Times in tables: the same instant in every format, and ambiguous values."""

from __future__ import annotations

from datetime import UTC, datetime, time, timedelta
from typing import TYPE_CHECKING
from zoneinfo import ZoneInfo

import polars as pl
import pytest

from foundation_lab.tables.files import read_table
from foundation_lab.tables.parse_options import ParseOptions
from tests.tables.files import refusal, seconds, written

if TYPE_CHECKING:
    from pathlib import Path

NINE = datetime(2026, 3, 15, 9, tzinfo=UTC)
HALF_PAST = NINE + timedelta(minutes=30)
EPOCH = int(NINE.timestamp())


@pytest.mark.parametrize(
    "time_format",
    [
        "%Y-%m-%d %H:%M:%S",
        "%Y-%m-%dT%H:%M",
        "%Y-%m-%dT%H:%M:%S.250Z",
        "%Y-%m-%d %H:%M:%S,250",
        "%Y-%m-%d %H:%M:%S+01:00",
        "%Y-%m-%d %H:%M:%S UTC",
        "%Y-%m-%d %H:%M:%S +0000 UTC",
        "%Y-%m-%d %H:%M CET",
        "%Y-%m-%dT%H:%M+01:00[Europe/Berlin]",
        "%Y/%m/%d %H:%M",
        "%Y%m%dT%H%M%SZ",
        "%G-W%V-%uT%H:%M",
        "%d.%m.%Y %H:%M",
        "%d.%m.%y %H:%M",
        "%d/%m/%Y %H:%M",
        "%m/%d/%Y %I:%M %p",
        "%d-%b-%Y %H:%M",
        "%d %B %Y, %H:%M:%S",
        "%B %d, %Y %I:%M %p",
        "%a, %d %b %Y %H:%M:%S GMT",
        "%a %b %d %H:%M:%S %Y",
        "%a %d %b %H:%M:%S CET %Y",
        "%a %b %d %Y %H:%M:%S GMT+0100 (Central European Standard Time)",
        "%a, %d %b %Y %H:%M:%S +0100 (CET)",
        "%Y-%m-%d %H:%M:%S.250 +0100 CET",
        "%b %d, %Y @ %H:%M:%S.000",
        "[%d/%b/%Y:%H:%M:%S +0000]",
        "%Y%m%d%H%M",
        "%Y%m%d%H%M%S",
        "%H:%M",
        "%H:%M:%S",
        "%I:%M %p",
    ],
)
def test_half_an_hour_is_1800_s_in_every_format(tmp_path: Path, time_format: str) -> None:
    assert seconds(tmp_path, f"{NINE:{time_format}}", f"{HALF_PAST:{time_format}}") == [0, 1800]


@pytest.mark.parametrize(
    ("unit", "times"),
    [
        ("s", [EPOCH, EPOCH + 1800]),
        ("ms", [EPOCH * 10**3, (EPOCH + 1800) * 10**3]),
        ("us", [EPOCH * 10**6, (EPOCH + 1800) * 10**6]),
        ("ns", [EPOCH * 10**9, (EPOCH + 1800) * 10**9]),
        ("days", [46096.375, 46096.3958333333]),
        ("days", [46096.375, 46096.39583]),
    ],
)
def test_unit_is_detected_from_the_size_of_numbers(
    tmp_path: Path, unit: str, times: list[float]
) -> None:
    texts = [str(each) for each in times]
    assert seconds(tmp_path, *texts, separator=",") == [0, 1800]
    assert seconds(tmp_path, *texts, separator=",", time_unit=unit) == [0, 1800]


@pytest.mark.parametrize(
    ("heading", "dates"),
    [
        ("time", ["2026-01", "2026-02"]),
        ("time", ["Jan 2026", "February 2026"]),
        ("time", ["Jan-26", "Feb-26"]),
        ("time", ["01/2026", "02/2026"]),
        ("time", ["01.2026", "02.2026"]),
        ("time", ["202601", "202602"]),
        ("Fiscal year", ["2025", "2026"]),
    ],
)
def test_months_and_years_mean_their_first_day(
    tmp_path: Path, heading: str, dates: list[str]
) -> None:
    path = written(tmp_path, "\n".join([f"{heading};n", *(f"{each};1" for each in dates)]))
    times = read_table(path, [heading]).times(heading, "time_column")
    days = 31 if len(dates[0]) > 4 else 365
    assert (times.dated, times.seconds.diff()[1]) == (True, days * 86_400)


def test_times_of_day_get_their_dates_from_another_column(tmp_path: Path) -> None:
    rows = ("2026-03-02;a;23:59:30", "2026-03-03;b;00:00:30", "2026-03-04;c;00:00:30")
    path = written(tmp_path, "\n".join(["date;key;time", *rows]))
    found = read_table(path, ["time"]).times("time", "time_column")
    assert (found.dated, found.seconds.diff().to_list()[1:]) == (True, [60, 86_400])
    path = written(tmp_path, path.read_text().replace("03-04", "03-03"))
    message = refusal(lambda: read_table(path, ["date"]).times("date", "time_column"))
    assert "Set time_column to 'time'" in message
    two = written(tmp_path, "time;from;to\n09:00;2026-03-02;2026-03-03\n")
    message = refusal(lambda: read_table(two, ["time"]).times("time", "time_column"))
    assert "'09:00' in 'time' has no date, but column 'from' contains dates. Rename" in message


@pytest.mark.parametrize(
    ("heading", "times", "step"),
    [
        ("elapsed_ms", ["0", "250.5"], 0.2505),
        ("elapsedMs", ["0", "2000000000"], 2_000_000),
        ("Time (µs)", ["1", "2000001"], 2),
        ("minute", ["58", "59"], 60),
        ("Time [h]", ["0", "1.5"], 5400),
        ("day", ["1", "2"], 86_400),
        ("timestamp_ms", ["1772442000", "1772442001"], 1),
        ("time", ["0", "1"], 1),
    ],
)
def test_unit_is_detected_from_the_heading(
    tmp_path: Path, heading: str, times: list[str], step: float
) -> None:
    table = read_table(written(tmp_path, "\n".join([heading, *times])), [heading])
    assert table.times(heading, "time_column").seconds.diff()[1] == step


@pytest.mark.parametrize(("heading", "scale"), [("elapsed_ms", 0.001), ("minute", 60)])
def test_unit_in_the_heading_is_ignored_if_the_scale_converts_it(
    tmp_path: Path, heading: str, scale: float
) -> None:
    table = read_table(written(tmp_path, f"{heading}\n0\n5\n"), [heading])
    assert table.times(heading, "time_column", scale).seconds.to_list() == [0, 5]


def test_hours_get_their_dates_from_another_column(tmp_path: Path) -> None:
    path = written(tmp_path, "Date,Hour\n20/03/2026,23\n21/03/2026,0\n")
    found = read_table(path, ["hour"]).times("hour", "time_column")
    assert (found.dated, found.seconds.diff()[1]) == (True, 3600)


def test_small_numbers_are_seconds(tmp_path: Path) -> None:
    assert seconds(tmp_path, "40000", "40300.5", separator=",") == [0, 300.5]
    assert seconds(tmp_path, "40000.123456", "40001.234567") == pytest.approx([0, 1.111111])


def test_size_of_numbers_is_ignored_if_the_scale_converts_them(tmp_path: Path) -> None:
    path = written(tmp_path, f"time\n{EPOCH * 1000}\n{EPOCH * 1000 + 5000}\n")
    table = read_table(path, ["time"])
    assert table.times("time", "time_column", scale=0.001).seconds.diff()[1] == 5000
    assert table.times("time", "time_column", scale=0.1).seconds.diff()[1] == 5
    path = written(tmp_path, "time\n0\n1000000000000\n")
    for scale in (1e-9, 1e-3):
        seconds_ = read_table(path, ["time"]).times("time", "time_column", scale).seconds
        assert seconds_.to_list() == [0, 1e12]
    for days in ("46083.375\n46083.5", "20260302\n20260303", "46083\n46084"):
        table = read_table(written(tmp_path, f"time\n{days}\n"), ["time"])
        assert table.times("time", "time_column", scale=86_400).seconds.diff()[1] <= 1


@pytest.mark.parametrize(
    ("times", "says"),
    [
        (["01/02/2026", "02/02/2026"], "'01/02/2026' in 'time' is ambiguous"),
        (["15/03/26", "16/03/26"], "Set date_order to dmy or ymd"),
        (["13/02/2026", "02/14/2026"], "has a different day/month order from most rows"),
        (["46083", "46084"], "date (2026-03-02) or a number of seconds. Set time_unit"),
        (
            ["0", "1772442000000"],
            "0 in 'time' is far smaller than other timestamps, such as 1772442000000",
        ),
        (
            ["0", "1772442000"],
            "0 in 'time' is far smaller than other timestamps, such as 1772442000",
        ),
        (
            ["1772442000", "1772442001000"],
            "1772442000 in 'time' is far smaller than other timestamps, such as 1772442001000",
        ),
        (["1.77244E+12", "1.77244E+12"], "'1.77244E+12' in 'time' has lost its last digits"),
        (["2025", "2026"], "2025 in 'time' is ambiguous: it could be a year"),
        (["Jan-26", "Jan-27"], "'Jan-26' in 'time' is not a valid timestamp. Use"),
        (["23:55", "00:05", "00:10"], "the times are out of order and have no date"),
        (["23:55", "00:05"], "the times are out of order and have no date"),
        (
            ["2026-03-15", "Total"],
            (
                "'Total' in 'time' is not a valid timestamp. Use a format such as "
                "2026-01-31 12:00:00, or remove the row"
            ),
        ),
        (["1000", "1001", "soon"], "'soon' in 'time' does not match the time format"),
    ],
)
def test_ambiguous_or_invalid_time_raises(tmp_path: Path, times: list[str], says: str) -> None:
    message = refusal(seconds, tmp_path, *times)
    assert message.startswith(f"{tmp_path / 'day.csv'}: line ")
    assert says in message


def test_options_resolve_ambiguous_times(tmp_path: Path) -> None:
    dates = ["01/02/2026", "02/02/2026"]
    assert seconds(tmp_path, *dates, date_order="dmy") == [0, 86_400]
    assert seconds(tmp_path, *dates, date_order="mdy") == [0, 31 * 86_400]
    assert seconds(tmp_path, "46083", "46084", time_unit="days") == [0, 86_400]


# Clock changes

AUTUMN = [f"2026-10-25 {each}" for each in ("01:30", "02:00", "02:30", "02:00", "02:30", "03:00")]
SPRING = [f"2026-03-29 {each}" for each in ("01:00", "01:30", "03:00", "03:30", "04:00")]


def test_times_with_a_zone_are_converted_across_clock_changes(tmp_path: Path) -> None:
    half_hours = [1800.0 * k for k in range(6)]
    assert seconds(tmp_path, *AUTUMN, time_zone="Europe/Berlin") == half_hours
    assert seconds(tmp_path, *SPRING, time_zone="Europe/Berlin") == half_hours[:5]
    newest_first = seconds(tmp_path, *reversed(AUTUMN), time_zone="Europe/Berlin")
    assert newest_first == [-each for each in half_hours]
    hourly = [f"2026-10-25 {hour}:00" for hour in ("01", "02", "02", "03")]
    assert seconds(tmp_path, *hourly, time_zone="Europe/Berlin") == [0, 3600, 7200, 10800]


def test_clock_change_in_times_without_a_zone_raises(tmp_path: Path) -> None:
    assert "line 5: the time goes back to 2026-10-25 02:00:00, which looks" in refusal(
        seconds, tmp_path, *AUTUMN
    )
    message = refusal(seconds, tmp_path, *SPRING)
    assert "line 4: the hour before 2026-03-29 03:00:00 is missing, which looks" in message
    assert "Set time_zone, for example to Europe/Berlin, or to UTC" in message
    assert seconds(tmp_path, *SPRING, time_zone="UTC")[2] == 7200
    hour = timedelta(hours=1)
    local = [datetime(2024, 1, 1, tzinfo=UTC) + k * hour for k in range(3 * 8760)]
    berlin = [f"{each.astimezone(ZoneInfo('Europe/Berlin')):%Y-%m-%d %H:%M}" for each in local]
    assert "the time goes back to 2024-10-27 02:00:00" in refusal(seconds, tmp_path, *berlin)
    assert seconds(tmp_path, *berlin, time_zone="Europe/Berlin")[-1] == 3600 * (len(local) - 1)


def test_repeated_or_skipped_local_times_raise(tmp_path: Path) -> None:
    once = ["2026-10-25 01:00", "2026-10-25 02:00", "2026-10-25 03:00"]
    message = refusal(seconds, tmp_path, *once, time_zone="Europe/Berlin")
    assert "line 3: 2026-10-25 02:00:00 occurred twice in Europe/Berlin" in message
    never = ["2026-03-29 01:30", "2026-03-29 02:30"]
    message = refusal(seconds, tmp_path, *never, time_zone="Europe/Berlin")
    assert "line 3: 2026-03-29 02:30:00 does not exist in Europe/Berlin" in message


def test_missing_hour_at_another_time_is_not_a_clock_change(tmp_path: Path) -> None:
    times = [each.replace("03-29", "03-30") for each in SPRING]
    assert seconds(tmp_path, *times) == [0, 1800, 7200, 9000, 10800]


# Typed columns


@pytest.mark.parametrize(
    "times",
    [
        pytest.param([time(9), time(9, 30)], id="times of day"),
        pytest.param([timedelta(0), timedelta(minutes=30)], id="durations"),
        pytest.param([NINE, HALF_PAST], id="instants"),
        pytest.param([NINE.replace(tzinfo=None), HALF_PAST.replace(tzinfo=None)], id="local"),
        pytest.param(["2026-03-15 09:00", "2026-03-15 09:30"], id="text"),
        pytest.param([EPOCH * 10**9, (EPOCH + 1800) * 10**9], id="nanoseconds"),
    ],
)
def test_parquet_files_may_have_times_of_every_type(tmp_path: Path, times: list[object]) -> None:
    path = tmp_path / "day.parquet"
    pl.DataFrame({"time": times}).write_parquet(path)
    found = read_table(path, ["time"], ParseOptions(time_zone="Europe/Berlin"))
    assert found.times("time", "time_column").seconds.diff()[1] == 1800


def test_categorical_columns_are_read_as_text(tmp_path: Path) -> None:
    path = tmp_path / "day.parquet"
    times = pl.Series("time", ["2026-03-15 09:00", "2026-03-15 09:30"], dtype=pl.Categorical)
    pl.DataFrame([times]).write_parquet(path)
    assert read_table(path, ["time"]).times("time", "time_column").seconds.diff()[1] == 1800
