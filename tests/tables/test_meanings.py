"""The evidence that decides between two meanings, and refusals that name row and reason."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any

import polars as pl
import pytest

from foundation_lab import formats
from foundation_lab.scenario.sections.base.trace_files import read_counts, read_numbers
from foundation_lab.tables.files import read_table
from foundation_lab.tables.parse_options import ParseOptions
from tests.tables.files import numbers, refusal, seconds, written

if TYPE_CHECKING:
    from pathlib import Path


def first_column(folder: Path, rows: str) -> list[float]:
    """Return the first column of rows that are separated by spaces."""
    table = read_table(written(folder, rows.replace(" ", "\n")), ["n", "latency"])
    return table.numbers(table.headings[0], "column").to_list()


def times(folder: Path, heading: str, *rows: str, **options: Any) -> list[float]:
    path = written(folder, "\n".join([heading, *rows]))
    return list(read_table(path, [heading], ParseOptions(**options)).times(heading, "time").seconds)


@pytest.mark.parametrize(
    ("rows", "read"),
    [
        ("n;x 1.250;12,5ms 0;-", [1250, 0]),
        ("n;x 1.250;12.5 0;3", [1.25, 0]),
        ("n;x 1.250;12,5 1,250;3", [1250, 1.25]),
        ("n,x 1.250,a 0,b 30,c", [1.25, 0, 30]),
        ("n,x 1.250,192.168.100.200", [1.25]),
        ("latency,x 1.250,02.03.2026 300,03.03.2026", [1.25, 300]),
        ("n;x 1,02,300;a 75,250;b \u22125;c", [102_300, 75_250, -5]),
    ],
)
def test_evidence_decides_the_decimal_mark(tmp_path: Path, rows: str, read: list[float]) -> None:
    assert first_column(tmp_path, rows) == read


@pytest.mark.parametrize(
    "rows",
    [
        "n;x 0;a 1.250;b",
        "n;x 60;a 1,250;b",
        'n,x 1.250,"12,5"',
        "n,x 980,a 1.250,b",
        "n,x 1.250,02.03.2026",
        "n;version 1.250;1.1",
        "n;x 1.250;02.03",
    ],
)
def test_undecided_mark_is_refused_with_both_meanings(tmp_path: Path, rows: str) -> None:
    assert "1.25 (decimal separator) or 1250 (thousands" in refusal(first_column, tmp_path, rows)


def test_refusal_names_the_row_with_the_other_mark(tmp_path: Path) -> None:
    assert "line 4: '1.5'" in refusal(numbers, tmp_path, "12,5", "13,5", "1.5")
    assert "not a number with a decimal comma" in refusal(numbers, tmp_path, "1.5", decimal="comma")
    assert "xxx...' in 'n'" in refusal(numbers, tmp_path, "x" * 1000)


@pytest.mark.parametrize(
    "values", [[12, 9, 11, 10, 8, 50], [125, 125, 250, 500, 1000], [100, 200, 100, 300, 700]]
)
def test_value_that_is_a_sum_by_chance_is_read_with_a_note(
    tmp_path: Path, values: list[int]
) -> None:
    table = read_table(written(tmp_path, "\n".join(map(str, ["N", *values]))), ["n"])
    assert table.numbers("n", "column").to_list() == values
    assert "is the sum of the rows above, and was read as a value" in table.notes[0]


@pytest.mark.parametrize(
    ("heading", "rows", "step"),
    [
        ("date", ["47739", "47742"], 3 * 86_400),
        ("day", ["20260228", "20260301"], 86_400),
        ("hour", ["46083", "46083.04167"], 3600),
        ("time", ["46083.0035", "46083.0069", "46083.0104"], 300),
        ("minutes", ["46083", "46084"], 60),
        ("Time (min)", ["0", "2"], 120),
        ("elapsed", ["200105", "200108"], 3),
        ("second_of_day", ["46083", "46084"], 1),
        ("time", ["43200", "43260"], 60),
        ("time", ["60000", "60003"], 3),
        ("elapsed_ms", ["1.250,5", "2.250,5"], 1),
        ("time", ["0", "1h30m"], 5400),
        ("time", ["23:10:00", "1 day, 1:10:00"], 7200),
    ],
)
def test_heading_and_rows_decide_the_unit(
    tmp_path: Path, heading: str, rows: list[str], step: float
) -> None:
    found = times(tmp_path, heading, *rows)
    assert found[1] - found[0] == pytest.approx(step)


def test_heading_that_contradicts_the_size_is_refused(tmp_path: Path) -> None:
    assert "could be us, or s since 1970" in refusal(times, tmp_path, "time_us", "1772442000")


@pytest.mark.parametrize(
    "text",
    [
        "2026-03-31 24:00",
        "1 avril 2026",
        "31. März 2026 um 24:00",
        "1 de abril de 2026",
        "2026年4月1日",
        "2026-Q2",
        "Q2 2026",
        "01APR2026:00:00:00",
        "1. 4. 2026",
        "2026-04-01 01:00 GMT+1",
        "2026-04-01 05:30 UTC +5:30",
        "2026-04-01 12:00 a. m.",
        "2026-04-01 09:00 JST",
        "2026-04-01 01:00 BST",
    ],
)
def test_regional_spellings_give_the_same_instant(tmp_path: Path, text: str) -> None:
    assert times(tmp_path, "time", text) == [datetime.fromisoformat("2026-04-01T00Z").timestamp()]


@pytest.mark.parametrize(
    ("rows", "says"),
    [
        (["2026-03-02 09:00 CST"], "Set time_zone to America/Chicago, Asia/Shanghai"),
        (["2026-03-02 09:00 XYZT"], "unknown time zone, XYZT. Replace it with a UTC offset"),
        (["13-03-26 09:05:30"], "2026-03-13 or 2013-03-26), because the year could come"),
        (["03/14/2026", "03/15/2026", "Total"], "line 4: 'Total'"),
        (["27/02/2026", "30/02/2026"], "line 3: '30/02/2026' in 'time' is not a valid timestamp"),
        (["09:00", "soon"], "line 3: 'soon'"),
        (["1", "2", "inf"], "line 4: 'inf'"),
        (["47739", "47742"], "(2030-09-13) or a number of seconds. Set time_unit to days or s"),
    ],
)
def test_refusal_names_row_and_reason(tmp_path: Path, rows: list[str], says: str) -> None:
    assert says in refusal(seconds, tmp_path, *rows)


def test_batches_keep_the_rows_in_order(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("foundation_lab.tables.times.date_texts.BATCH", 2)
    rows = ["01/03/2026 09:00 CET", "02/03/2026 08:00Z", "13/03/2026 17:00 JST"]
    assert seconds(tmp_path, *rows) == [0, 86_400, 12 * 86_400]


def in_berlin(folder: Path, clocks: str) -> list[float]:
    rows = [f"2026-10-25 {each}" for each in clocks.split()]
    return seconds(folder, *rows, time_zone="Europe/Berlin")


@pytest.mark.parametrize(
    ("clocks", "read"),
    [
        ("03:10 02:10 02:50", [0, -3600, -4800]),
        ("01:50 02:10:01 02:10 02:50 02:10", [0, 1201, 1200, 3600, 4800]),
        ("01:59 02:59:58 02:00 02:59:59 02:00:01", [0, 3658, 3660, 3659, 3661]),
        ("01:30 02:30 02:00 03:00 " * 2, [0, 3600, 5400, 9000] * 2),
    ],
)
def test_order_of_rows_decides_the_repeated_hour(
    tmp_path: Path, clocks: str, read: list[float]
) -> None:
    assert in_berlin(tmp_path, clocks) == read


@pytest.mark.parametrize(
    "clocks", ["02:30:12 02:30:12", "02:30:12 02:30:11", "02:50 02:05 02:45 02:10"]
)
def test_undecided_repeated_hour_is_refused(tmp_path: Path, clocks: str) -> None:
    assert "occurred twice" in refusal(in_berlin, tmp_path, f"01:10 {clocks} 03:45")


def test_day_without_a_midnight_has_23_hours(tmp_path: Path) -> None:
    path = written(tmp_path, "day,n\n20240425,1\n20240426,1\n20240427,1\n")
    counts = read_counts(
        path,
        time_column="day",
        count_column="n",
        interval=None,
        count_scale=1,
        time_scale=1,
        parse_options=ParseOptions(time_zone="Africa/Cairo"),
    )
    assert counts.interval == [86_400, 82_800, 86_400]


@pytest.mark.parametrize(
    ("rows", "read"),
    [
        (["12,5ms", "1.250,5 ms", "0", "1m30s", "1,5h"], [0.0125, 1.2505, 0, 90, 5400]),
        (["1.250ms"], [0.00125]),
        (["1h30m"], [5400]),
        (["0:00:01.5", "0 days 00:01:00"], [1.5, 60]),
    ],
)
def test_cells_may_state_their_unit(tmp_path: Path, rows: list[str], read: list[float]) -> None:
    path = written(tmp_path, "start;duration_ms\n" + "".join(f"0;{each}\n" for each in rows))
    assert read_numbers(path, "duration_ms", "column") == pytest.approx(read)
    assert sorted(formats.read_calls(path).calls["duration"]) == pytest.approx(sorted(read))
    assert "Remove 'scale'" in refusal(read_numbers, path, "duration_ms", "column", 0.001)


def test_short_headings_of_spans_are_found_beside_their_partners(tmp_path: Path) -> None:
    path = written(tmp_path, "trace,span,parent,start,end\nt,a,,0,3\nt,b,a,1,2\n")
    calls = formats.read_calls(path).calls.sort("start")
    assert list(calls["duration"]) == [3, 1]
    assert list(calls["parent"].is_null()) == [True, False]


def test_cell_without_a_unit_among_others_is_refused(tmp_path: Path) -> None:
    path = written(tmp_path, "n\n5ms\n7\n")
    assert "line 3: '7' in 'n' does not match the duration" in refusal(
        read_numbers, path, "n", "column"
    )


def test_typed_durations_ignore_the_unit_in_the_heading(tmp_path: Path) -> None:
    pl.DataFrame({"wait_ms": [timedelta(seconds=2)]}).write_parquet(tmp_path / "a.parquet")
    assert read_numbers(tmp_path / "a.parquet", "wait_ms", "column") == [2]


def test_workbook_cells_keep_their_values(tmp_path: Path) -> None:
    path = tmp_path / "day.xlsx"
    with pytest.importorskip("xlsxwriter").Workbook(path) as book:
        sheet = book.add_worksheet()
        sheet.write_column(0, 0, ["time", 0.5, 1.25, 50], book.add_format({"num_format": "[h]:mm"}))
        sheet.write_column(0, 1, ["cells", 1.234, 980, 1])
        sheet.write_column(0, 2, ["mixed", 1.234, "1.234", "2,5"])
    table = read_table(path, ["time"], ParseOptions(decimal="comma"))
    assert list(table.times("time", "column").seconds) == [43_200, 108_000, 4_320_000]
    assert list(table.numbers("cells", "column")) == [1.234, 980, 1]
    assert list(table.numbers("mixed", "column")) == [1.234, 1234, 2.5]
