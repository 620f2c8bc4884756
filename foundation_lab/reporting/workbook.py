"""Tables as a workbook for Excel. Text stays text: it becomes neither a formula nor a link."""

from __future__ import annotations

import io
import math
import re
from datetime import date
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.errors import MissingExtra, warn, warn_without_failing
from foundation_lab.output.ownership import DOCUMENT_DATE, REPORT_AUTHOR

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.reporting.sheet import Sheet
    from foundation_lab.reporting.tables import Table

SHEET_ROWS = 1_048_575
"""The largest number of rows in a sheet, without the heading."""

# Limits of Excel
_MOST_COLUMNS: Final = 16_384
_LONGEST_CELL: Final = 32_767
_LONGEST_NAME: Final = 31
_MOST_DIGITS: Final = 15
_FIRST_YEAR: Final = 1900
_HIGHEST_ROW: Final = 409
_NOT_IN_NAMES: Final = re.compile(r"[\[\]:*?/\\'\x00-\x1f\ud800-\udfff\ufffe\uffff]")
_NOT_IN_XML: Final = re.compile(r"[\ud800-\udfff]")
"""Lone surrogates, as in the names of some files; they are written as escapes."""

_HEADING_WIDTH: Final = 24
"""The characters in the first sheet's column of headings."""

_TEXT_WIDTH: Final = 100
"""The characters in its column of texts; both columns together fit the width of a screen."""

_LINE_POINTS: Final = 15
"""The default height of a row in Excel, which holds one line."""

_SMALL: Final = 0.1
_TINY: Final = 1e-4
"""Below these, three and six decimals would show fewer than three digits."""

_STYLES: Final[dict[str, dict[str, Any]]] = {
    "heading": {"bold": True, "text_wrap": True, "valign": "top"},
    "prose": {"text_wrap": True, "valign": "top", "align": "left"},
    "date": {"num_format": "yyyy-mm-dd hh:mm:ss"},
    "count": {"num_format": "#,##0"},
    "number": {"num_format": "#,##0.000"},
    "small number": {"num_format": "0.000###"},
    "seconds": {"num_format": "0.000000"},
    "time": {"num_format": "0.000000"},
    "share": {"num_format": "0.00%"},
}


def workbook(
    lists: Mapping[str, Sequence[tuple[str, Any]]],
    sheets: Sequence[Sheet],
    *,
    is_report: bool,
    numbers: bool = True,
) -> bytes:
    """Return a workbook; the same content gives the same bytes.

    Args:
        lists: The first sheets by name, each with headings and their values. A tuple holds lines.
        sheets: The further sheets.
        is_report: Whether a later report may replace the file, as long as nobody has edited it.
        numbers: Whether measurements are numbers, or else the text that other formats show.

    Raises:
        MissingExtra: XlsxWriter is not installed.
    """
    try:
        import xlsxwriter  # noqa: PLC0415  (the light installation lacks it)
    except ImportError as error:
        raise MissingExtra.of("xlsxwriter", "excel") from error
    content = io.BytesIO()  # XlsxWriter would hide errors of the disk in exceptions of its own
    options = {"nan_inf_to_errors": True, "in_memory": True, "remove_timezone": True}
    tables = [sheet.as_numbers() if numbers else sheet.as_text() for sheet in sheets]
    names = iter(_sheet_names([*lists, *(table.name for table in tables)]))
    with xlsxwriter.Workbook(content, options) as book:
        book.set_properties({"created": DOCUMENT_DATE, "author": REPORT_AUTHOR * is_report})
        styles = {name: book.add_format(style) for name, style in _STYLES.items()}
        for rows in lists.values():
            _write_list(book.add_worksheet(next(names)), rows, styles)
        for table in tables:
            _write_table(book.add_worksheet(next(names)), table, styles)
    return content.getvalue()


def cut_to(length: int, text: str) -> str:
    """Return the start of a text. Excel counts UTF-16 units, so an emoji has the length 2."""
    return text.encode("utf-16-le", "replace")[: 2 * length].decode("utf-16-le", "ignore")


def _sheet_names(wanted: list[str]) -> list[str]:
    """Return names that Excel allows; it tells them apart regardless of case."""
    names: dict[str, str] = {}
    for text in wanted:
        name = stem = cut_to(_LONGEST_NAME, _NOT_IN_NAMES.sub(" ", text).strip()) or "table"
        number = 1
        while name.lower() in names or name.lower() == "history":  # Excel reserves that name
            number += 1
            suffix = f" {number}"
            name = cut_to(_LONGEST_NAME - len(suffix), stem) + suffix
        names[name.lower()] = name
    return list(names.values())


def _write_list(sheet: Any, rows: Sequence[tuple[str, Any]], styles: dict[str, Any]) -> None:
    sheet.set_column(0, 0, _HEADING_WIDTH)
    sheet.set_column(1, 1, _TEXT_WIDTH)
    sheet.fit_to_pages(1, 0)
    for row, (heading, given) in enumerate(rows):
        value = ("\n".join(given) or None) if isinstance(given, tuple) else given
        _write_cell(sheet, row, 0, heading, styles["heading"])
        _write_cell(sheet, row, 1, value, styles["prose"])
        lines = max(_lines(heading, _HEADING_WIDTH), _lines(str(value), _TEXT_WIDTH))
        sheet.set_row(row, min(lines * _LINE_POINTS, _HIGHEST_ROW))


def _lines(text: str, width: int) -> int:
    return sum(max(math.ceil(len(line) / width), 1) for line in text.split("\n"))


def _write_table(sheet: Any, table: Table, styles: dict[str, Any]) -> None:
    if len(table.rows) > SHEET_ROWS or len(table.columns) > _MOST_COLUMNS:
        warn_without_failing(
            f"The table on sheet {sheet.name!r} ({len(table.rows):,} × {len(table.columns):,}) was "
            f"truncated to Excel's limit of {SHEET_ROWS:,} rows and {_MOST_COLUMNS:,} columns. To "
            "keep all of it, write the table as CSV or Parquet.",
            UserWarning,
        )
    for place, column in enumerate(table.columns):
        unit = " (s)" if column.kind in ("seconds", "time") else ""
        _write_text(sheet, 0, place, f"{column.name}{unit}", styles["heading"])
        sheet.set_column(place, place, 28 if column.kind == "text" else 12)
    for row, values in enumerate(table.rows[:SHEET_ROWS], start=1):
        for place, (value, column) in enumerate(zip(values, table.columns, strict=True)):
            if isinstance(value, float) and math.isnan(value):
                continue  # it would be #NUM!, which breaks formulas
            _write_cell(sheet, row, place, value, styles.get(_style_of(value, column.kind)))
    sheet.freeze_panes(1, 1)


def _style_of(value: Any, kind: str) -> str:
    if isinstance(value, date):
        return "date"
    if kind == "number" and isinstance(value, int):
        return "count"
    if kind == "number" and isinstance(value, float) and 0 < abs(value) < _SMALL:
        return "small number" if abs(value) >= _TINY else "general"
    return kind


def _write_cell(sheet: Any, row: int, place: int, value: Any, style: Any) -> None:
    """Write a value; a number or a date that Excel cannot hold becomes text."""
    if isinstance(value, bool):
        sheet.write_boolean(row, place, value, style)
    elif isinstance(value, int | float | Decimal) and not _is_beyond_excel(value):
        sheet.write_number(row, place, value, style)
    elif isinstance(value, date) and value.year >= _FIRST_YEAR:
        sheet.write_datetime(row, place, value, style)
    elif value is not None:
        _write_text(sheet, row, place, str(value), style)


def _is_beyond_excel(number: float | Decimal) -> bool:
    """Return whether a number is infinite, or is exact, like an id, and would be rounded."""
    if isinstance(number, float):
        return math.isinf(number)
    if isinstance(number, Decimal):
        digits = "".join(map(str, number.as_tuple().digits))
        return len(digits.rstrip("0")) > _MOST_DIGITS
    return abs(number) >= 10**_MOST_DIGITS


def _write_text(sheet: Any, row: int, place: int, text: str, style: Any) -> None:
    text = _NOT_IN_XML.sub(lambda found: ascii(found[0])[1:-1], text)
    if (kept := cut_to(_LONGEST_CELL, text)) != text:
        problem = (
            f"A cell on sheet {sheet.name!r} was truncated to Excel's limit of {_LONGEST_CELL:,} "
            "characters"
        )
        warn(f"{problem}. To keep the full text, write the table as CSV or Parquet.", UserWarning)
        text = kept
    if text.startswith("<r>") and text.endswith("</r>"):
        # XlsxWriter would take this for its own XML, but it escapes the pieces of a rich text.
        sheet.write_rich_string(row, place, text[0], text[1], text[2:], *filter(None, [style]))
    else:
        sheet.write_string(row, place, text, style)
