"""Values that Excel cannot hold become text, and long texts are cut with a warning."""

import io
import re
import zipfile
from datetime import date
from decimal import Decimal

import pytest
from python_calamine import CalamineWorkbook

from foundation_lab.reporting.sheet import Sheet
from foundation_lab.reporting.tables import Column, Table
from foundation_lab.reporting.workbook import workbook


def read_back(*values):
    table = Table("data", "Data", (Column("value", "text"),), tuple((each,) for each in values), "")
    content = workbook({}, [Sheet(table)], is_report=False)
    heading, *rows = (
        CalamineWorkbook.from_filelike(io.BytesIO(content))
        .get_sheet_by_index(0, load_merged_cells=False)
        .to_python()
    )
    assert heading == ["value"]
    return [value for (value,) in rows]


def test_numbers_and_dates_beyond_excel_become_text():
    pairs = [
        (10**15 - 1, 10**15 - 1),
        (-(10**15), "-1000000000000000"),
        (1e20, 1e20),
        (Decimal("1.23456789012345000"), 1.23456789012345),
        (Decimal("1.234567890123456"), "1.234567890123456"),
        (date(1900, 6, 1), date(1900, 6, 1)),
        (date(1899, 6, 1), "1899-06-01"),
        ("a\udc80b", "a\\udc80b"),
        ("<r>x</r>", "<r>x</r>"),
    ]
    given, expected = zip(*pairs, strict=True)
    assert read_back(*given) == list(expected)
    assert read_back(True)[0] is True  # noqa: FBT003


def test_text_is_cut_to_the_length_that_excel_counts():
    assert read_back("a" * 32_767) == ["a" * 32_767]
    with pytest.warns(UserWarning, match="truncated to Excel's limit of 32,767 characters"):
        assert read_back("😀" * 16_384) == ["😀" * 16_383]


def test_rows_of_the_first_sheet_are_high_enough_for_their_text():
    facts = {"a" * 24: "b" * 100, "c" * 25: "d", "e": "f" * 201}
    with zipfile.ZipFile(
        io.BytesIO(workbook({"Answer": list(facts.items())}, [], is_report=True))
    ) as archive:
        sheet = archive.read("xl/worksheets/sheet1.xml").decode()
    assert re.findall(r'<col [^>]*width="(\d+)', sheet) == ["24", "100"]
    assert re.findall(r'<row r="(\d)"[^>]* ht="(\d+)', sheet) == [("2", "30"), ("3", "45")]
