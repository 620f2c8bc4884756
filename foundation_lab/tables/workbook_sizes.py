"""Measures zipped workbooks before they are read.

calamine allocates every cell up to the last row and column with a value, and copies a shared or
repeated text into each of its cells. A few kilobytes can therefore take all memory.
"""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple
from xml.parsers import expat
from zipfile import BadZipFile, ZipFile, is_zipfile

from foundation_lab.errors import InvalidFile
from foundation_lab.tables.limits import AS_CSV, BYTES, CELLS

_FILLED_CELL = re.compile(rb"""r=["']([A-Za-z]{1,7})(\d{1,10})["'][^<>/]*>(?!</)""")
_SHARED_TEXT = re.compile(rb"""t=["']s["'][^<>]*>\s*<(?:\w+:)?v>(\d{1,10})""")
_END_OF_TEXT = re.compile(rb"</(?:\w+:)?si>|<(?:\w+:)?si\s*/>")


class _Size(NamedTuple):
    """The number of cells, and the bytes of the texts that are copied into them."""

    cells: int
    text: int


def check_size(path: Path) -> None:
    """Raise `InvalidFile` if a zipped workbook is above the limits, or is damaged."""
    if not is_zipfile(path):
        return
    cells = text = 0
    try:
        with ZipFile(path) as book:
            BYTES.check(path, sum(part.file_size for part in book.infolist()), AS_CSV)
            for size in _sizes(path, book):
                cells, text = cells + size.cells, text + size.text
                CELLS.check(
                    path,
                    cells,
                    f"{AS_CSV} Alternatively, delete any stray cells far outside the table.",
                )
                BYTES.check(path, text, AS_CSV)
    # zipfile raises RuntimeError for passwords and unknown compressions.
    except (BadZipFile, zlib.error, expat.ExpatError, RuntimeError) as error:
        raise unreadable(path, error) from error


def unreadable(path: Path, error: Exception) -> InvalidFile:
    """Return the error for a damaged workbook."""
    return InvalidFile(f"{path}: not a readable workbook ({error}). Save it again.")


def _sizes(path: Path, book: ZipFile) -> Iterator[_Size]:
    """Yield the sizes of the sheets."""
    lengths: list[int] = []
    for part in sorted(book.infolist(), key=lambda p: "sharedstrings" not in p.filename.lower()):
        with book.open(part) as file:
            content = file.read(part.file_size)  # fails if the part is longer than declared
        name = part.filename.lower()
        if name.endswith("sharedstrings.xml"):
            CELLS.check(path, content.count(b"si>") // 2 + content.count(b"si/>"), AS_CSV)
            lengths = [len(each) for each in _END_OF_TEXT.split(content)]
        elif name.endswith("sharedstrings.bin"):
            lengths = [len(data) for kind, data in _records(content) if kind == _TEXT]
        elif name == "content.xml":
            yield _OpenDocument().size(content)
        elif re.search(r"sheets/sheet[^/]*\.bin$", name):
            yield _of_xlsb(content, lengths)
        elif b"sheetData" in content:
            yield _of_xlsx(content, lengths)


def _of_xlsx(sheet: bytes, lengths: list[int]) -> _Size:
    height, columns = 0, set()
    for cell in _FILLED_CELL.finditer(sheet):
        columns.add(cell[1])
        height = max(height, int(cell[2]))
    width = max(map(_column_number, columns), default=0)
    shared = (int(cell[1]) for cell in _SHARED_TEXT.finditer(sheet))
    text = sum(lengths[index] for index in shared if index < len(lengths))
    return _Size(max(height * width, sheet.count(b"</c>")), text)  # addresses are optional


def _column_number(letters: bytes) -> int:
    return sum((letter - ord("@")) * 26**n for n, letter in enumerate(reversed(letters.upper())))


_ROW, _VALUES, _SHARED, _TEXT = 0, range(2, 12), 7, 19
"""Types of records in .xlsb: a row, cells with values, a cell with a shared text, such a text."""


def _of_xlsb(sheet: bytes, lengths: list[int]) -> _Size:
    row = height = width = text = 0
    for kind, data in _records(sheet):
        number = int.from_bytes(data[:4], "little") + 1
        if kind == _ROW:
            row = number
        elif kind in _VALUES:
            height, width = max(height, row), max(width, number)
        if kind == _SHARED and (index := int.from_bytes(data[8:12], "little")) < len(lengths):
            text += lengths[index]
    return _Size(height * width, text)


def _records(content: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield the types and data of records; type and length have seven bits in each byte."""
    header = re.compile(rb"([\x80-\xff]?[\x00-\x7f])([\x80-\xff]{0,3}[\x00-\x7f])")
    position = 0
    while found := header.match(content, position):
        kind, length = (
            sum((byte & 0x7F) << 7 * n for n, byte in enumerate(each)) for each in found.groups()
        )
        position = found.end() + length
        yield kind, content[found.end() : position]


class _OpenDocument:
    """Measures the sheets of an .ods file, in which rows, cells and spaces can be repeated."""

    def __init__(self) -> None:
        self._cells = self._text = 0
        self._row = self._column = self._height = self._width = 0
        self._rows = self._columns = 1

    def size(self, content: bytes) -> _Size:
        parser = expat.ParserCreate()
        parser.StartElementHandler = self._element
        parser.CharacterDataHandler = lambda text: self._add_text(len(text))
        parser.Parse(content, True)  # noqa: FBT003  (expat has no keyword for it)
        return _Size(self._cells + self._height * self._width, self._text)

    def _element(self, name: str, attributes: dict[str, str]) -> None:
        if name == "table:table":
            self._cells += self._height * self._width
            self._row = self._height = self._width = 0
        elif name == "table:table-row":
            self._rows = _repeats(attributes, "table:number-rows-repeated")
            self._row, self._column = self._row + self._rows, 0
        elif name.endswith("table-cell"):
            self._columns = _repeats(attributes, "table:number-columns-repeated")
            self._column += self._columns
            if any(key.startswith("office:") for key in attributes):
                self._height, self._width = self._row, max(self._width, self._column)
                self._add_text(len(attributes.get("office:string-value", "")))
            else:
                self._columns = 0
        elif name == "text:s":
            self._add_text(_repeats(attributes, "text:c"))

    def _add_text(self, length: int) -> None:
        self._text += length * self._rows * self._columns


def _repeats(attributes: dict[str, str], name: str) -> int:
    text = attributes.get(name, "")[:20]
    return int(text) if text.isdecimal() else 1
