"""The same table in every file format."""

from __future__ import annotations

import bz2
import gzip
import sys
from datetime import datetime
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab.errors import InvalidFile, MissingExtra
from foundation_lab.tables.files import read_table
from foundation_lab.tables.parse_options import ParseOptions
from tests.tables.files import refusal, written

if TYPE_CHECKING:
    from pathlib import Path

PLAIN = "time,path\n0,/café\n1,007\n2,\n"
KEYS = ["/café", "007", None]


def keys(path: Path, **options: Any) -> list[str | None]:
    return read_table(path, ["time", "path"], ParseOptions(**options)).texts("path", "key_column")


@pytest.mark.parametrize(
    "content",
    [
        pytest.param(PLAIN.encode(), id="plain"),
        pytest.param(PLAIN.encode("utf-8-sig"), id="a byte-order mark"),
        pytest.param(PLAIN.encode("utf-16"), id="UTF-16"),
        pytest.param(PLAIN.encode("utf-16-le"), id="UTF-16 without a mark"),
        pytest.param(PLAIN.encode("utf-16-be"), id="the other UTF-16"),
        pytest.param(PLAIN.encode("cp1252"), id="a code page"),
        pytest.param(PLAIN.replace("\n", "\r\n").encode(), id="Windows"),
        pytest.param(PLAIN.replace("\n", "\r").encode(), id="an old Mac"),
        pytest.param(PLAIN.replace(",", ";").encode(), id="semicolons"),
        pytest.param(PLAIN.replace(",", "\t").encode("utf-16"), id="Unicode text of Excel"),
        pytest.param(PLAIN.replace(",", "|").encode(), id="bars"),
        pytest.param(("sep=;\n" + PLAIN.replace(",", ";")).encode(), id="a declared separator"),
        pytest.param(("Requests, by path\n\n" + PLAIN).encode(), id="a title"),
        pytest.param(PLAIN.replace("\n", "\n\n").encode(), id="empty lines"),
        pytest.param((PLAIN + ",\n ,\n").encode(), id="empty rows"),
        pytest.param(PLAIN.replace("time,path", " Time , PATH").encode(), id="other headings"),
        pytest.param(PLAIN.replace("\n", ",\n").encode(), id="an empty column"),
        pytest.param(PLAIN.replace("\n", ",\n").replace("path,", "path").encode(), id="ragged"),
        pytest.param(b'"time","path"\n"0","/caf\xc3\xa9"\n"1","007"\n"2",""\n', id="quotes"),
        pytest.param(
            b" time | path  \n------+-------\n 0 | /caf\xc3\xa9\n 1 | 007\n 2 | \n(3 rows)\n",
            id="psql",
        ),
        pytest.param(
            b"+---+---+\n| time | path |\n+---+---+\n| 0 | /caf\xc3\xa9 |\n| 1 | 007 |\n| 2 |  |\n"
            b"+---+---+\n",
            id="mysql",
        ),
        pytest.param(
            b"| time | path |\n| ---: |:-----|\n| 0 | /caf\xc3\xa9 |\n| 1 | 007 |\n| 2 |  |\n",
            id="Markdown",
        ),
        pytest.param(f"```csv\n{PLAIN}```\n".encode(), id="a code fence"),
        pytest.param(gzip.compress(PLAIN.encode()), id="gzip"),
        pytest.param(bz2.compress(PLAIN.encode()), id="bzip2"),
    ],
)
def test_file_format_does_not_change_the_values(tmp_path: Path, content: bytes) -> None:
    assert keys(written(tmp_path, content)) == KEYS


@pytest.mark.parametrize("name", ["a.tsv", "a.txt", "a.CSV", "a.csv.gz", "a.b.csv"])
def test_text_files_may_have_other_extensions(tmp_path: Path, name: str) -> None:
    assert keys(written(tmp_path, PLAIN, name)) == KEYS


def test_keys_are_read_as_text(tmp_path: Path) -> None:
    given = ["007", "7", "1.10", "1.1", "1e5", "true", "NaN", "null", "a;b"]
    path = written(tmp_path, "\n".join(["time,path", *(f"0,{each}" for each in given)]))
    assert keys(path) == given


def test_assumed_code_page_is_noted_and_can_be_set(tmp_path: Path) -> None:
    path = written(tmp_path, "time,path\n0,/дом\n".encode("cp1251"))
    assert keys(path, encoding="cp1251") == ["/дом"]
    (note,) = read_table(path, ["time"]).notes
    assert "not UTF-8, so read as cp1252: '/äîì' (set encoding if wrong)" in note
    assert "unknown encoding 'cp12'" in refusal(keys, path, encoding="cp12")
    path.write_bytes(b"time,path\n0,\x81\n")
    assert "line 2: byte 0x81 is not valid UTF-8. Save the file as CSV UTF-8" in refusal(keys, path)


def test_column_is_found_by_its_heading(tmp_path: Path) -> None:
    twice = written(tmp_path, "time,path,path,Path\n0,a,b,c\n")
    assert "columns 2 and 3 are both named 'path'. Rename one" in refusal(keys, twice)
    table = read_table(twice, ["time"])
    assert table.texts("path_duplicated_0", "key_column") == ["b"]
    assert table.texts("Path", "key_column") == ["c"]
    bare = written(tmp_path, "0,a\n1,b\n")
    assert "Add a header row above the first row (0, a)" in refusal(keys, bare)


def test_spaces_as_separators_are_reported(tmp_path: Path) -> None:
    path = written(tmp_path, "time  path\n0     a\n")
    message = "there is no column 'path'. Separate the values with commas"
    assert message in refusal(keys, path)


def test_line_with_too_many_values_is_named_in_the_error(tmp_path: Path) -> None:
    path = written(tmp_path, "Title\n\ntime,path\n0,a\n\n1,5,b\n")
    assert "line 6: expected 2 fields, got 3: '1,5,b'. Quote" in refusal(keys, path)


def test_line_numbers_match_those_of_editors(tmp_path: Path) -> None:
    path = written(tmp_path, 'Title\n\ntime,"the\npath"\n0,"two\nlines"\n\nsoon,b\n2,c\n3,d\n')
    message = refusal(lambda: read_table(path, ["time"]).times("time", "time_column"))
    assert "line 8: 'soon'" in message


# Workbooks


@pytest.fixture
def book(tmp_path: Path) -> Path:
    xlsxwriter = pytest.importorskip("xlsxwriter")
    pytest.importorskip("python_calamine")
    path = tmp_path / "day.xlsx"
    with xlsxwriter.Workbook(path, {"default_date_format": "yyyy-mm-dd hh:mm:ss.000"}) as made:
        made.add_worksheet("Notes").write(0, 0, "of the shop")
        sheet = made.add_worksheet("Data")
        sheet.write_row(2, 1, ["Time", "path", "n"])
        sheet.write_row(3, 1, [datetime(2026, 3, 2, 9, 0, 0, 250_000), "007", 12])  # noqa: DTZ001
        sheet.write_row(5, 1, [datetime(2026, 3, 2, 9, 0, 1), 7, 1.234])  # noqa: DTZ001
    return path


def test_workbook_sheet_is_found_by_its_headings(book: Path) -> None:
    table = read_table(book, ["time", "path"])
    assert table.times("time", "time_column").seconds.diff()[1] == pytest.approx(0.75)
    assert table.texts("path", "key_column") == ["007", "7"]
    assert table.numbers("n", "count_column").to_list() == [12, 1.234]
    assert "row 4: '2026-03-02T09:00:00.250000' in 'Time' is not a number" in refusal(
        lambda: table.numbers("Time", "count_column")
    )


def test_ambiguous_number_as_text_in_a_workbook_raises(tmp_path: Path) -> None:
    xlsxwriter = pytest.importorskip("xlsxwriter")
    path = tmp_path / "day.xlsx"
    with xlsxwriter.Workbook(path) as made:
        sheet = made.add_worksheet()
        sheet.write_column(0, 0, ["n", "1.234", "980"])
    message = refusal(lambda: read_table(path, ["n"]).numbers("n", "count_column"))
    assert "row 2: '1.234' in 'n' is ambiguous" in message


def test_missing_extra_for_workbooks_is_named(book: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "python_calamine", None)
    with pytest.raises(MissingExtra, match="extra 'excel'"):
        read_table(book, ["time"])


# Files without a table


@pytest.mark.parametrize(
    ("name", "content", "says"),
    [
        ("day.csv", "", "not a readable table (empty CSV)"),
        ("day.csv", "time,path\n", "the table has no rows"),
        ("day.csv.gz", gzip.compress(PLAIN.encode(), mtime=0)[:30], "not a readable table"),
        ("day.parquet", "PAR1", "not a readable table"),
        ("day.xlsx", "PK", "not a readable workbook"),
        ("day.pdf", "", "unsupported file type (.pdf). Use a .csv, .xlsx or .parquet file"),
        ("day", "", "no extension"),
    ],
)
def test_files_without_a_table_raise(
    tmp_path: Path, name: str, content: str | bytes, says: str
) -> None:
    path = written(tmp_path, content, name)
    message = refusal(keys, path)
    assert message.startswith(f"{path}: ")
    assert says in message


def test_text_that_is_not_a_table_is_not_blamed_on_its_ending(tmp_path: Path) -> None:
    (path := tmp_path / "shop.log").write_text("[web] started | 200\n")
    with pytest.raises(InvalidFile, match=r"not a table .* starts with '\[web\] started"):
        read_table(path, ["time"])


@pytest.mark.parametrize(
    ("text", "headings"),
    [
        ("when,type\n12:00,error\n12:01,trace\n", ["when", "type"]),
        ("unit,ms\ntime,95%\n12:00,7\n", ["time", "95%"]),
        ("Export,\nerror,95%\nfull,7\n", ["error", "95%"]),
        ("title,shop\nerror,count\nfull,7\n", ["error", "count"]),
    ],
)
def test_row_with_a_usual_heading_as_a_value_is_not_the_headings(
    tmp_path: Path, text: str, headings: list[str]
) -> None:
    (path := tmp_path / "export.csv").write_text(text)
    assert read_table(path, ["time", "error"]).headings == headings
