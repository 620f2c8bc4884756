"""Limits for files that unpack to much more than their size.

polars and calamine end the process when they run out of memory, so files are measured before they
are read. Each limit grows with the size of the file; a large file of real data stays below it.
"""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

from foundation_lab.errors import InvalidFile


class ContentLimit(NamedTuple):
    """A limit for the content of a file.

    Attributes:
        what: The things that are counted.
        always: The number that any file may contain.
        per_byte: The number allowed for each byte of the file, if that gives more.
    """

    what: str
    always: int
    per_byte: int

    def check(self, path: Path, count: float, remedy: str) -> None:
        """Raise `InvalidFile` if a count is above the limit for a file."""
        if count <= self.always:
            return
        size = path.stat().st_size
        most = max(self.always, self.per_byte * size)
        if count > most:
            raise InvalidFile(
                f"{path}: expands to more than {most:,} {self.what}, the limit for a file of "
                f"{size:,} bytes. {remedy}"
            )


BYTES = ContentLimit("bytes", 600_000_000, 100)
ROWS = ContentLimit("rows", 10_000_000, 1)
COLUMNS = ContentLimit("columns", 100_000, 0)
VALUES = ContentLimit("values", 100_000_000, 10)
LINE = ContentLimit("characters in one line", 10_000_000, 1)
CELLS = ContentLimit("cells", 20_000_000, 1)
"""For workbooks, whose cells become Python objects; empty cells before the last one count."""

AS_CSV = "Save only the rows and columns that you need as an uncompressed CSV file."
