"""Read tables from workbooks of spreadsheet programs."""

from __future__ import annotations

import re
from datetime import date, datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Any

import polars as pl

from foundation_lab.errors import InvalidFile, MissingExtra
from foundation_lab.tables.layout import plain
from foundation_lab.tables.limits import AS_CSV, CELLS
from foundation_lab.tables.table import Table
from foundation_lab.tables.workbook_sizes import check_size, unreadable

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from foundation_lab.tables.parse_options import ParseOptions

_MAY_BE_NUMBER = re.compile(r"\W*\d")


def read_workbook(path: Path, wanted: Sequence[str], parse_options: ParseOptions) -> Table:
    """Return the table on the only sheet that has the wanted headings.

    Cells become text: date-times in ISO 8601, durations as 25:10:00, integers without decimals.

    Raises:
        InvalidFile: The file is not a workbook or is too large, or several sheets have the
            headings.
        MissingExtra: The package that reads workbooks is not installed.
    """
    try:
        from python_calamine import CalamineError, load_workbook  # noqa: PLC0415  (an extra)
    except ImportError:
        raise MissingExtra.of("python-calamine", "excel") from None
    check_size(path)
    sheets, cells = {}, 0
    try:
        book = load_workbook(path)
        for name in book.sheet_names:
            sheet = book.get_sheet_by_name(name, load_merged_cells=False)
            cells += (sheet.total_height + 1) * (sheet.total_width + 1)
            CELLS.check(path, cells, AS_CSV)  # for .xls, which is not zipped
            sheets[name] = sheet.to_python(skip_empty_area=False)
    except CalamineError as error:
        raise unreadable(path, error) from error
    found = {name: row for name, rows in sheets.items() if (row := _headings(rows, wanted)) >= 0}
    if len(found) > 1:
        raise InvalidFile(
            f"{path}: the sheets {' and '.join(map(repr, found))} each contain the required "
            "columns. Save the one you need as a separate file."
        )
    name, row = next(iter(found.items()), (next(iter(sheets), ""), 0))
    return _table(path, sheets.get(name, []), row, parse_options)


def _headings(rows: list[list[Any]], wanted: Sequence[str]) -> int:
    """Return the index of the first row with all wanted headings, or -1."""
    names = {plain(name) for name in wanted}
    found = (n for n, row in enumerate(rows) if names <= {plain(str(cell)) for cell in row})
    return next(found, -1)


def _table(path: Path, rows: list[list[Any]], above: int, parse_options: ParseOptions) -> Table:
    headings = [_text(cell) or "" for cell in rows[above]] if rows else []
    texts = [
        (column, cell)
        for row in rows[above + 1 :]
        for column, cell in enumerate(row)
        if isinstance(cell, str) and cell and _MAY_BE_NUMBER.match(cell)
    ]
    written = {column for column, _ in texts}
    # Numeric cells among numbers that are stored as text get the decimal mark of those.
    comma = written if parse_options.decimal == "comma" else ()
    filled = [
        (number, cells)
        for number, row in enumerate(rows[above + 1 :], above + 2)
        if any(cells := [_text(cell, comma=n in comma) for n, cell in enumerate(row)])
    ]
    names = [f"{number}" for number, _ in enumerate(headings)]
    frame = pl.DataFrame(
        [cells for _, cells in filled], schema=dict.fromkeys(names, pl.String), orient="row"
    )
    line = partial(_row, [number for number, _ in filled])
    decimals = not any(re.fullmatch(r"\s*\d{1,3}\.\d{3}\s*", text) for _, text in texts)
    numeric = frozenset(map(plain, headings)) - {plain(headings[n]) for n in written}
    return Table(path, frame, headings, parse_options, decimals, line, numeric=numeric)


def _row(numbers: list[int], row: int) -> str:
    return f"row {numbers[row]}"


def _text(cell: Any, *, comma: bool = False) -> str | None:
    if isinstance(cell, float):
        return (
            str(int(cell)) if cell.is_integer() else str(cell).replace(".", "," if comma else ".")
        )
    if isinstance(cell, timedelta) and cell.days > 0:
        hours, rest = divmod(cell, timedelta(hours=1))
        return f"{hours}{str(rest).removeprefix('0')}"
    if isinstance(cell, date | datetime):
        return cell.isoformat()
    if isinstance(cell, bool):
        return str(cell).lower()
    return str(cell) or None
