"""Small files that unpack to much more than their size."""

from __future__ import annotations

import gzip
import struct
from typing import TYPE_CHECKING
from zipfile import ZIP_DEFLATED, ZipFile

import polars as pl
import pyarrow as pa
import pytest

from foundation_lab import formats
from foundation_lab.errors import InvalidFile
from foundation_lab.tables import files
from foundation_lab.tables.files import read_parts, read_table
from foundation_lab.tables.limits import ContentLimit
from tests.tables.files import refusal, written

if TYPE_CHECKING:
    from pathlib import Path


def packed(content: bytes, compression: str) -> bytes:
    buffer = pa.BufferOutputStream()
    with pa.CompressedOutputStream(buffer, compression) as stream:
        stream.write(content)
    return bytes(buffer.getvalue())


@pytest.mark.parametrize("compression", ["gzip", "bz2", "zstd"])
@pytest.mark.grid
@pytest.mark.usefixtures("one_worker_process")
def test_compressed_text_with_too_many_rows_is_refused(tmp_path: Path, compression: str) -> None:
    path = written(tmp_path, packed(b"0000000\n" * 50_000, compression) * 250)
    says = f"{path}: expands to more than 10,000,000 rows, the limit for a file of"
    assert says in refusal(read_table, path, ["time"])
    assert says in refusal(formats.read_calls, path)


def test_endless_line_is_refused(tmp_path: Path) -> None:
    path = written(tmp_path, packed(b"time;n\n" + b";" * 11_000_000, "zstd"))
    assert "characters in one line, the limit" in refusal(read_table, path, ["time"])


def test_limit_grows_with_the_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "BYTES", ContentLimit("bytes", 100, 10))
    varied = "\n".join(map(str, ["time", *range(1000)])).encode()
    assert read_table(written(tmp_path, packed(varied, "gzip")), ["time"]).frame.height == 1000
    path = written(tmp_path, packed(b"0" * len(varied), "gzip"))
    assert "bytes, the limit" in refusal(read_table, path, ["time"])


def test_five_million_lines_are_read_however_well_they_compress(tmp_path: Path) -> None:
    path = written(tmp_path, packed(b"time,n\n" + b"0,1\n" * 5_000_000, "zstd"))
    assert read_table(path, ["time"]).frame.height == 5_000_000


@pytest.mark.parametrize(("columns", "says"), [(2000, "values"), (200_000, "columns")])
def test_short_lines_below_many_headings_are_refused(
    tmp_path: Path, columns: int, says: str
) -> None:
    path = written(tmp_path, "time" + ",a" * columns + "\n0" * 100_000)
    assert f"{says}, the limit" in refusal(read_table, path, ["time"])


@pytest.mark.parametrize(
    ("length", "rows", "says"), [(0, 10**7 + 1, "rows"), (10**5, 7000, "bytes")]
)
def test_repetitive_parquet_file_is_refused(
    tmp_path: Path, length: int, rows: int, says: str
) -> None:
    path = tmp_path / "day.parquet"
    value = (
        pl.Series("time", ["x" * length], pl.Categorical) if length else pl.Series("time", [True])
    )
    value.new_from_index(0, rows).to_frame().write_parquet(path, statistics=False)
    assert f"{says}, the limit" in refusal(read_table, path, ["time"])


def open_document(rows: int, columns: int, text: str) -> dict[str, str]:
    content = (
        f'<table:table><table:table-row table:number-rows-repeated="{rows}"><table:table-cell/>'
        f'<table:table-cell office:value-type="string" table:number-columns-repeated="{columns}">'
        f"<text:p>{text}</text:p></table:table-cell></table:table-row></table:table>"
    )
    return {"content.xml": content}


@pytest.mark.parametrize(
    ("parts", "says"),
    [
        ({"xl/worksheets/sheet1.xml": '<sheetData><c r="XFD1048576"><v>1</v></c>'}, "cells, the"),
        (
            {
                "xl/worksheets/sheet1.xml": "<sheetData>" + '<c t="s"><v>0</v></c>' * 1000,
                "xl/sharedStrings.xml": f"<si><t>{'x' * 10**6}</t></si>",
            },
            "bytes, the",
        ),
        (
            {
                "xl/worksheets/sheet1.bin": struct.pack("<BBIBB3I", 0, 4, 10**6, 7, 12, 9999, 0, 0),
                "xl/sharedStrings.bin": bytes([19, 1, 0]),
            },
            "cells, the",
        ),
        (open_document(10**6, 1000, "x"), "cells, the"),
        (open_document(1000, 1, '<text:s text:c="1000000"/>'), "bytes, the"),
        ({"content.xml": "<"}, "not a readable workbook"),
    ],
)
def test_workbook_is_measured_before_it_is_read(
    tmp_path: Path, parts: dict[str, str | bytes], says: str
) -> None:
    pytest.importorskip("python_calamine")
    path = tmp_path / "day.xlsx"
    with ZipFile(path, "w", ZIP_DEFLATED) as book:
        for name, content in parts.items():
            book.writestr(name, content)
    assert says in refusal(read_table, path, ["time"])


def test_formatted_empty_cells_do_not_count(tmp_path: Path) -> None:
    path = tmp_path / "day.xlsx"
    with pytest.importorskip("xlsxwriter").Workbook(path) as book:
        sheet = book.add_worksheet()
        sheet.write_column(0, 0, ["time", 1])
        sheet.write_blank(5000, 16_000, None, book.add_format({"bold": True}))
        sheet.add_table("A1:A2", {"columns": [{"header": "time"}]})
        book.add_worksheet("Empty")
    assert read_table(path, ["time"]).frame.height == 1


def test_reader_of_parts_gets_the_refusal_before_it_has_parsed_much(tmp_path: Path) -> None:
    path = tmp_path / "access.log.gz"
    path.write_bytes(gzip.compress(b"GET /\n" * 10**6) * 11)
    parts = read_parts(path)
    next(parts)
    with pytest.raises(InvalidFile, match="10,000,000 rows"):
        next(parts)
    path.write_bytes(gzip.compress(b"GET /\n" * 10**6) * 3)
    assert sum(map(len, read_parts(path))) == 18 * 10**6
