"""Documents as a workbook: the sentences on the first sheet, and then a sheet for each table.

Text stays text: it becomes neither a formula nor a link.
"""

from __future__ import annotations

import io
import math
import re
from dataclasses import replace
from datetime import date
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.documents import author_cells, sheets, text as plain_text
from foundation_lab.documents.blocks import (
    METHOD_TITLE,
    Context,
    KeyFigures,
    Listing,
    Paragraph,
    Prose,
    Role,
    Section,
    without_figures,
)
from foundation_lab.documents.order import in_reading_order
from foundation_lab.documents.sheets import cut_to
from foundation_lab.documents.table import Table
from foundation_lab.errors import MissingExtra, warn, warn_without_failing
from foundation_lab.output.ownership import DOCUMENT_DATE, REPORT_AUTHOR
from foundation_lab.prose import plain
from foundation_lab.telemetry.masking import shown_text
from foundation_lab.units.values import COUNT, SECONDS, SHARE, TEXT, TIME

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.sheets import SheetColumn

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
    "verdict": {"bold": True, "text_wrap": True, "valign": "top", "align": "left"},
    "date": {"num_format": "yyyy-mm-dd hh:mm:ss"},
    COUNT: {"num_format": "#,##0"},
    "number": {"num_format": "#,##0.000"},
    "small number": {"num_format": "0.000###"},
    SECONDS: {"num_format": "0.000000"},
    TIME: {"num_format": "0.000000"},
    SHARE: {"num_format": "0.00%"},
}


class _Entry(NamedTuple):
    """A text or a table, and the nearest heading above it."""

    heading: str
    content: str | Table
    style: str = "prose"
    is_authors: bool = False


def render(
    title: str, blocks: Sequence[Block], *, numbers: bool = True, is_report: bool = True
) -> bytes:
    """Return a document as a workbook. The same content gives the same bytes.

    Args:
        title: The title, which begins the first sheet.
        blocks: The content.
        numbers: Whether measurements are numbers, or else the text that other formats show.
        is_report: Whether a later report may replace the file, as long as nobody has edited it.

    Raises:
        MissingExtra: XlsxWriter is not installed.
    """
    try:
        import xlsxwriter  # noqa: PLC0415  (the light installation lacks it)
    except ImportError as error:
        raise MissingExtra.of("xlsxwriter", "excel") from error
    content = io.BytesIO()  # XlsxWriter would hide errors of the disk in exceptions of its own
    options = {"nan_inf_to_errors": True, "in_memory": True, "remove_timezone": True}
    entries = list(_entries(in_reading_order(blocks), "", numbers=numbers))
    tables = _tables(entries)
    wanted = (table.name or entries[at].heading or title for at, table in tables.items())
    first, *names = _sheet_names(["answer", *wanted])
    for at, name in zip(tables, names, strict=True):  # an author's text may refer to the table
        text = f"See the sheet “{name}”." if entries[at].is_authors else ""
        entries[at] = entries[at]._replace(content=text)
    spread = sheets.as_numbers if numbers else sheets.as_text
    with xlsxwriter.Workbook(content, options) as book:
        book.set_properties({"created": DOCUMENT_DATE, "author": REPORT_AUTHOR * is_report})
        styles = {name: book.add_format(style) for name, style in _STYLES.items()}
        _write_texts(book.add_worksheet(first), title, entries, styles)
        for name, table in zip(names, tables.values(), strict=True):
            _write_table(book.add_worksheet(name), spread(table), styles)
    return content.getvalue()


def _entries(blocks: Sequence[Block], heading: str, *, numbers: bool) -> Iterator[_Entry]:
    """Yield each text, and each table that has rows."""
    for block in without_figures(blocks):
        match block:
            case Section():
                for entry in _entries(block.blocks, block.title or heading, numbers=numbers):
                    yield entry._replace(is_authors=entry.is_authors or block.is_authors)
            case Paragraph(role=Role.METHOD):
                yield _Entry(METHOD_TITLE, plain(block.text))
            case Paragraph(role=Role.HEADLINE):
                yield _Entry(heading or "Verdict", plain(block.text), "verdict")
            case _:
                yield from (_Entry(heading, part) for part in _parts(block, numbers=numbers))


def _parts(block: Block, *, numbers: bool) -> Iterator[str | Table]:
    match block:
        case Table(has_sheet=True) if len(block):
            yield replace(block, name=block.name or block.title)
        case Context():
            yield plain(block.text)
        case KeyFigures():
            yield from (plain(KeyFigures([each]).text) for each in block.shown)
        case Paragraph():
            yield plain(plain_text.labelled(block))
        case Listing(text):
            yield text
        case Prose():
            yield from author_cells.parts_of(block, numbers=numbers)


def _tables(entries: Sequence[_Entry]) -> dict[int, Table]:
    """Return the tables by their places. The verdict's comes first, even before an author's."""
    found = {at: each.content for at, each in enumerate(entries) if isinstance(each.content, Table)}
    ours = [at for at in found if not entries[at].is_authors]
    return {at: found[at] for at in [*ours[:1], *found]}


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


def _write_texts(sheet: Any, title: str, entries: Sequence[_Entry], styles: dict[str, Any]) -> None:
    """Write a row for each text. A heading stands only beside the first of its texts."""
    sheet.set_column(0, 0, _HEADING_WIDTH)
    sheet.set_column(1, 1, _TEXT_WIDTH)
    sheet.fit_to_pages(1, 0)
    rows = [_Entry("Report", title, "verdict"), *(each for each in entries if each.content)]
    for row, entry in enumerate(rows):
        heading, text = entry.heading, str(entry.content)
        if row and heading == rows[row - 1].heading:
            heading = ""
        _write_text(sheet, row, 0, heading, styles["heading"])
        _write_text(sheet, row, 1, text, styles[entry.style])
        lines = max(_lines(heading, _HEADING_WIDTH), _lines(text, _TEXT_WIDTH))
        sheet.set_row(row, min(lines * _LINE_POINTS, _HIGHEST_ROW))


def _lines(text: str, width: int) -> int:
    return sum(max(math.ceil(len(line) / width), 1) for line in text.split("\n"))


def _write_table(sheet: Any, columns: Sequence[SheetColumn], styles: dict[str, Any]) -> None:
    height = len(columns[0].values)
    if height > SHEET_ROWS or len(columns) > _MOST_COLUMNS:
        warn_without_failing(
            f"The table on sheet {sheet.name!r} ({height:,} × {len(columns):,}) was "
            f"truncated to Excel's limit of {SHEET_ROWS:,} rows and {_MOST_COLUMNS:,} columns. To "
            "keep all of it, write the table as CSV or Parquet.",
            UserWarning,
        )
    for place, column in enumerate(columns[:_MOST_COLUMNS]):
        _write_text(sheet, 0, place, column.heading, styles["heading"])
        sheet.set_column(place, place, 28 if column.unit == TEXT else 12)
        for row, value in enumerate(column.values[:SHEET_ROWS], start=1):
            if isinstance(value, float) and math.isnan(value):
                continue  # it would be #NUM!, which breaks formulas
            _write_cell(sheet, row, place, value, styles.get(_style_of(value, column.unit)))
    sheet.freeze_panes(1, 1)


def _style_of(value: Any, unit: str) -> str:
    if isinstance(value, date):
        return "date"
    if unit in {TEXT, COUNT, SECONDS, TIME, SHARE}:
        return unit
    if isinstance(value, int):
        return COUNT
    if isinstance(value, float) and 0 < abs(value) < _SMALL:
        return "small number" if abs(value) >= _TINY else "general"
    return "number"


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
    text = _NOT_IN_XML.sub(lambda found: ascii(found[0])[1:-1], shown_text(text))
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
