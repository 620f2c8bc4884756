"""Arrivals read from tables, and the errors in such tables."""

from __future__ import annotations

from datetime import UTC, date, datetime, timedelta, timezone
from typing import TYPE_CHECKING, Any

import polars as pl
import pytest

from foundation_lab.errors import InvalidFile
from foundation_lab.scenario.load import load_scenario
from foundation_lab.scenario.sections.arrivals import (
    CountArrivals,
    FileArrivals,
    TimestampArrivals,
)

if TYPE_CHECKING:
    from pathlib import Path

    from foundation_lab.scenario.sections.base.table_section import Content

MONDAY = datetime(2026, 3, 2)  # noqa: DTZ001 - a time without a zone is what is tested


def spec(holds: str = "counts", **options: Any) -> FileArrivals:
    data = {"kind": "file", "file": "day.csv", "holds": holds, **options}
    return FileArrivals.model_validate(data)


def counts(path: Path, **options: Any) -> CountArrivals:
    arrivals = spec(**options).read(path, lambda _: None)
    assert isinstance(arrivals, CountArrivals)
    return arrivals


def timestamps(path: Path, **options: Any) -> list[float]:
    arrivals = spec("timestamps", **options).read(path, lambda _: None)
    assert isinstance(arrivals, TimestampArrivals)
    return arrivals.seconds


def table(folder: Path, *rows: str, columns: str = "timestamp,value") -> Path:
    path = folder / "day.csv"
    path.write_text("\n".join([columns, *rows, ""]), encoding="utf-8")
    return path


def refusal(path: Path, **options: Any) -> str:
    with pytest.raises(InvalidFile) as caught:
        spec(**{"holds": "counts", **options}).read(path, lambda _: None)
    message = str(caught.value)
    assert message.startswith(f"{path}: ")
    assert "\n" not in message
    return message.removeprefix(f"{path}: ")


# Times


@pytest.mark.parametrize(
    "spellings",
    [
        pytest.param(["2026-03-02 00:00:00", "2026-03-02 00:05:00"], id="with a space"),
        pytest.param(["2026-03-02T00:00", "2026-03-02T00:05"], id="without seconds"),
        pytest.param(["2026-03-02T00:00:00Z", "2026-03-02T00:05:00Z"], id="with Z"),
        pytest.param(["2026-03-02T00:00:00+02:00", "2026-03-01T22:05:00Z"], id="of two zones"),
        pytest.param(["2026-03-01T22:00:00-02:00", "2026-03-02 00:05:00"], id="with and without"),
        pytest.param(["1000", "1300"], id="whole seconds"),
        pytest.param(["1000", "1300.0"], id="seconds"),
    ],
)
def test_times_may_be_seconds_or_date_times_in_any_time_zone(
    tmp_path: Path, spellings: list[str]
) -> None:
    path = table(tmp_path, *(f"{spelling},1" for spelling in spellings))
    assert counts(path).starts == [0, 300]
    assert timestamps(path) == [0, 300]


@pytest.mark.parametrize(
    "times",
    [
        pytest.param([MONDAY, MONDAY + timedelta(days=1)], id="datetime"),
        pytest.param([date(2026, 3, 2), date(2026, 3, 3)], id="date"),
        pytest.param([0, 86400], id="int"),
        pytest.param([0.0, 86400.0], id="float"),
        pytest.param(["2026-03-02", "2026-03-03"], id="text"),
        pytest.param(
            [MONDAY.replace(tzinfo=UTC), (MONDAY + timedelta(days=1)).replace(tzinfo=UTC)],
            id="datetime of a zone",
        ),
    ],
)
def test_parquet_times_may_have_any_supported_column_type(tmp_path: Path, times: list[Any]) -> None:
    path = tmp_path / "day.parquet"
    pl.DataFrame({"timestamp": times, "value": [3, 4]}).write_parquet(path)
    arrivals = counts(path)
    assert (arrivals.starts, arrivals.counts, arrivals.interval) == ([0, 86400], [3, 4], 86400)


def test_parquet_times_with_a_time_zone_are_converted_to_seconds(tmp_path: Path) -> None:
    path = tmp_path / "day.parquet"
    zone = timezone(timedelta(hours=5))
    times = pl.Series([MONDAY, MONDAY + timedelta(hours=1)]).dt.replace_time_zone("Asia/Karachi")
    pl.DataFrame({"timestamp": times, "value": [1, 1]}).write_parquet(path)
    assert times.dt.epoch("s")[0] == MONDAY.replace(tzinfo=zone).timestamp()
    assert counts(path).starts == [0, 3600]


def test_fractions_of_a_second_are_preserved(tmp_path: Path) -> None:
    path = table(tmp_path, "2026-03-02T00:00:00.250,1", "2026-03-02T00:00:01.5,1")
    assert timestamps(path) == pytest.approx([0, 1.25], abs=1e-6)


def test_timestamps_are_sorted_and_start_at_0(tmp_path: Path) -> None:
    assert timestamps(table(tmp_path, "30", "10", "20", "20", columns="timestamp")) == [
        0,
        10,
        10,
        20,
    ]


def test_time_scale_applies_to_times_and_intervals(tmp_path: Path) -> None:
    path = table(tmp_path, "0,1", "300,1", "600,1")
    arrivals = counts(path, time_scale=0.1)
    assert arrivals.starts == pytest.approx([0, 30, 60])
    assert arrivals.interval == pytest.approx(30)
    assert counts(path, time_scale=0.1, interval=300).interval == pytest.approx(30)
    assert timestamps(path, time_scale=2) == [0, 600, 1200]


# Counts and intervals


def test_counts_may_be_fractional_and_scaled(tmp_path: Path) -> None:
    path = table(tmp_path, "0,1", "60,2.5", "120,0")
    assert counts(path).counts == [1, 2.5, 0]
    assert counts(path, count_scale=0.5).counts == [0.5, 1.25, 0]


def test_fractional_count_after_1000_integers_is_preserved(tmp_path: Path) -> None:
    path = table(tmp_path, *(f"{minute * 60},1" for minute in range(1000)), "60000,0.5")
    assert counts(path).counts[-1] == 0.5


@pytest.mark.parametrize(
    ("times", "interval"),
    [
        pytest.param([0, 300, 600, 900], 300, id="none missing"),
        pytest.param([0, 300, 3000, 3300], 300, id="a gap"),
        pytest.param([0, 300, 1500], 300, id="as many gaps as neighbours"),
        pytest.param([0, 0.1, 0.2, 0.3, 0.9], 0.1, id="decimals"),
    ],
)
def test_missing_rows_do_not_change_the_interval(
    tmp_path: Path, times: list[float], interval: float
) -> None:
    arrivals = counts(table(tmp_path, *(f"{at},5" for at in times)))
    assert arrivals.interval == interval
    assert arrivals.starts == pytest.approx(times)


def test_explicit_interval_is_used(tmp_path: Path) -> None:
    assert counts(table(tmp_path, "0,5"), interval=60).interval == 60
    assert counts(table(tmp_path, "0,5", "300,5"), interval=60).interval == 60


@pytest.mark.parametrize(
    ("rows", "options", "says"),
    [
        pytest.param(["0,5"], {}, "Cannot infer the interval", id="one row"),
        pytest.param(["0,5", "0,6"], {}, "Cannot infer the interval", id="one time"),
        pytest.param(
            ["0,5", "300,5", "600,5", "700,5"],
            {},
            "line 5: This row starts 100 s after the previous one, but the interval is 300 s",
            id="an overlap",
        ),
        pytest.param(
            ["0,5", "300,5", "300,5"],
            {},
            "line 4: This row starts 0 s after the previous one",
            id="a time twice",
        ),
        pytest.param(["0,5", "300,5"], {"interval": 301}, "interval is 301 s", id="too long"),
        pytest.param(
            ["300,5", "0,5", "600,5", "650,5"],
            {},
            "line 5: This row starts 50 s after the previous one",
            id="an overlap of unsorted rows",
        ),
        pytest.param(
            ["2026-01-01,5", "2026-01-31,5", "2026-03-02,5", "2026-03-31,5"],
            {},
            "line 5: This row starts 29 days after the previous one, but other rows are 30",
            id="other months",
        ),
    ],
)
def test_unknown_or_overlapping_intervals_are_rejected(
    tmp_path: Path, rows: list[str], options: dict[str, Any], says: str
) -> None:
    assert says in refusal(table(tmp_path, *rows), **options)


@pytest.mark.parametrize(
    ("dates", "days"),
    [
        pytest.param("2026-01-01 2026-02-01 2026-03-01 2026-04-01", [31, 28, 31, 30], id="months"),
        pytest.param("2026-04-01 2026-02-01 2026-01-01", [31, 28, 30], id="a month of silence"),
        pytest.param("2026-02-01 2026-03-01", [28, 31], id="two months"),
        pytest.param("2026-01-31 2026-02-28 2026-03-31", [31, 28, 31], id="ends of months"),
        pytest.param("2025-03-31 2025-06-30 2025-09-30", [90, 91, 92], id="ends of quarters"),
        pytest.param("2023-01-01 2024-01-01 2025-01-01", [365, 366, 365], id="years"),
    ],
)
def test_monthly_and_longer_intervals_follow_the_calendar(
    tmp_path: Path, dates: str, days: list[int]
) -> None:
    arrivals = counts(table(tmp_path, *(f"{each},5" for each in dates.split())))
    assert arrivals.interval == [each * 86_400 for each in days]
    assert counts(table(tmp_path, "2026-01-01,5", "2026-02-01,5"), interval=60).interval == 60


def test_daily_and_monthly_intervals_include_daylight_saving_changes(tmp_path: Path) -> None:
    path = table(tmp_path, "2026-03-28,5", "2026-03-29,5", "2026-03-30,5")
    arrivals = counts(path, time_zone="Europe/Berlin", time_scale=0.5)
    assert arrivals.interval == [12 * 3600, 11.5 * 3600, 12 * 3600]
    assert arrivals.starts == [0, 12 * 3600, 23.5 * 3600]
    path = table(tmp_path, "2026-02-01,5", "2026-03-01,5")
    hours = [28 * 24, 31 * 24 - 1]
    assert counts(path, time_zone="Europe/Berlin").interval == [each * 3600 for each in hours]


# Errors


@pytest.mark.parametrize(
    ("rows", "says"),
    [
        pytest.param(["0,5", "60,-1"], "line 3: Found -1 in 'value', but counts", id="negative"),
        pytest.param(["0,5", "60,"], "line 3: missing value in 'value'", id="no count"),
        pytest.param(["0,5", ",5"], "line 3: missing value in 'timestamp'", id="no time"),
        pytest.param(["0,5", "60,many"], "line 3: 'many' in 'value' is not a number", id="a word"),
        pytest.param(["0,5", "60,inf"], "line 3: inf in 'value'", id="infinite"),
        pytest.param(
            ["nan,5", "60,5"],
            "line 2: 'nan' in 'timestamp' is not a valid timestamp",
            id="not a number",
        ),
        pytest.param(
            ["2026-03-02 00:00,5", "03/02/2026 00:05,5"],
            "line 3: '03/02/2026 00:05' in 'timestamp' is ambiguous",
            id="another spelling",
        ),
        pytest.param(
            ["noon,5"], "line 2: 'noon' in 'timestamp' is not a valid timestamp", id="no date"
        ),
        pytest.param([], "the table has no rows", id="headings only"),
    ],
)
def test_invalid_value_is_reported_with_its_line(
    tmp_path: Path, rows: list[str], says: str
) -> None:
    assert says in refusal(table(tmp_path, *rows))


def test_missing_column_is_reported_with_a_suggestion(tmp_path: Path) -> None:
    path = table(tmp_path, "0,5", columns="timestamps,values")
    assert refusal(path) == (
        "there is no column 'timestamp'. Did you mean 'timestamps'? (set time_column)"
    )
    assert refusal(path, time_column="timestamps") == (
        "there is no column 'value'. Did you mean 'values'? (set count_column)"
    )
    assert "timestamps, values (set" in refusal(path, time_column="x")


def test_columns_may_have_other_names(tmp_path: Path) -> None:
    path = table(tmp_path, "7,0", "8,60", columns="n,t")
    assert counts(path, time_column="t", count_column="n").counts == [7, 8]


def test_rows_may_be_in_any_order(tmp_path: Path) -> None:
    arrivals = counts(table(tmp_path, "600,3", "0,1", "300,2"))
    assert (arrivals.starts, arrivals.counts) == ([0, 300, 600], [1, 2, 3])


# Notes about a file


def test_summary_of_the_file_has_its_rows_period_and_requests(tmp_path: Path) -> None:
    contents: list[Content] = []
    path = table(tmp_path, "1772442000000,10", "1772442300000,11.5")
    spec().read(path, contents.append)
    spec("timestamps").read(path, contents.append)
    times = "2 rows from 2026-03-02 09:00:00 to 2026-03-02 09:05:00 UTC"
    summaries = [(each.text, each.end) for each in contents]
    assert summaries == [(f"{times}, 21.5 requests", 600), (f"{times}, 2 requests", 300)]


@pytest.mark.parametrize(
    ("horizon", "covers"),
    [(600, ""), (3600, "; the data covers only 600 s of the 3600 s run, and no requests arrive")],
)
def test_note_says_if_the_file_covers_only_part_of_the_run(
    tmp_path: Path, horizon: float, covers: str
) -> None:
    table(tmp_path, "0,5", "300,5")
    scenario = tmp_path / "shop.yaml"
    scenario.write_text(
        f"{{name: a, description: b, seed: 1, horizon: {horizon}, services: {{db: {{kind: backend, "
        "service_time: 1}}, workloads: {web: {call: [db], arrivals: "
        "{kind: file, file: day.csv, holds: counts}}}}"
    )
    notes: list[str] = []
    load_scenario(scenario, note=notes.append)
    (note,) = notes
    assert note.startswith(f"day.csv: 2 rows from 0 to 300 s, 10 requests{covers}")
    assert ("cover" in note) == bool(covers)
