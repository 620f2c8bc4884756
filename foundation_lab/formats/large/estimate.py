"""An estimate of the rows in files and of the memory that they need, from their beginnings."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from foundation_lab.tables.files import read_parts, unpacked_size

HEAD: Final = 1 << 18
"""The bytes at the beginning of a file in which rows are counted."""

_PER_SPAN: Final = 600
_PER_BYTE_OF_SPANS: Final = 1.2
"""The bytes of memory at the peak of an import, for each span and for each byte of the file. A span
of 600 bytes was measured at 1.2 kB."""

_PER_LINE: Final = 300
_PER_BYTE_OF_LINES: Final = 0.4
"""The same for a log, of which only some fields are kept. Lines of 55 to 700 bytes were measured at
200 to 360 bytes."""

_PER_BYTE_OF_DOCUMENT: Final = 4
"""The same for other JSON: its text, the decoded values, and the rows."""

_MEASURED_FILES: Final = 10
"""Of many files with one ending, so many are measured; they stand for the others."""

_SPAN: Final = re.compile(rb'"(?:startTimeUnixNano|startTime|localEndpoint)"')
_PRETTY_JSON: Final = re.compile(rb'\s*[\[{]\s*\n\s+[\[{"]')
_BINARY_ROW: Final = 100
"""The bytes of a short span in protobuf; other binary formats are rarely large."""


class Size(NamedTuple):
    """The estimated content of files.

    Attributes:
        unpacked: The bytes without compression.
        rows: The spans or lines.
        memory: The bytes that an import in memory needs.
    """

    unpacked: float
    rows: float
    memory: float

    @classmethod
    def of(cls, unpacked: float, rows: float, *, are_lines: bool = False) -> Size:
        """Return the size of spans, or of the lines of a log or a table."""
        if are_lines:
            return cls(unpacked, rows, rows * _PER_LINE + unpacked * _PER_BYTE_OF_LINES)
        return cls(unpacked, rows, rows * _PER_SPAN + unpacked * _PER_BYTE_OF_SPANS)

    def times(self, factor: float) -> Size:
        """Return the size of a part or of a multiple."""
        return Size(*(value * factor for value in self))


def sizes_of(paths: Sequence[Path]) -> list[Size]:
    """Return the size of each file."""
    by_ending = defaultdict(list)
    for path in paths:
        by_ending[path.suffix].append(path)
    sizes: dict[Path, Size] = {}
    for alike in by_ending.values():
        step = -(-len(alike) // _MEASURED_FILES)
        sizes |= (measured := {path: size_of(path) for path in alike[::step]})
        stored = sum(path.stat().st_size for path in measured) or 1
        per_byte = total(list(measured.values())).times(1 / stored)
        sizes |= {path: per_byte.times(path.stat().st_size) for path in alike if path not in sizes}
    return [sizes[path] for path in paths]


def total(sizes: Sequence[Size]) -> Size:
    """Return the sum of sizes."""
    return Size(*map(sum, zip(Size(0, 0, 0), *sizes, strict=True)))


def size_of(path: Path) -> Size:
    """Return the size of a file; 0 if it is damaged, which its reader will report."""
    try:
        head = next(read_parts(path, HEAD), b"")
        if head.startswith(b"PAR1"):
            return _size_of_parquet(path)
        unpacked = unpacked_size(path)
    except (OSError, ValueError):
        return Size(0, 0, 0)
    heads = unpacked / max(len(head), 1)
    if spans := len(_SPAN.findall(head)):
        return Size.of(unpacked, spans * heads)
    if b"\0" in head:
        return Size.of(unpacked, unpacked / _BINARY_ROW)
    lines = head.count(b"\n")
    if not lines or _PRETTY_JSON.match(head):  # one document, which is read whole
        return Size(unpacked, 0, unpacked * _PER_BYTE_OF_DOCUMENT)
    return Size.of(unpacked, lines * heads, are_lines=True)


def _size_of_parquet(path: Path) -> Size:
    import pyarrow.parquet as pq  # noqa: PLC0415  (rarely needed)

    metadata = pq.read_metadata(path.absolute())
    groups = map(metadata.row_group, range(metadata.num_row_groups))
    return Size.of(sum(group.total_byte_size for group in groups), metadata.num_rows)


def bytes_text(size: float) -> str:
    """Return a number of bytes with a unit.

    >>> bytes_text(350e6), bytes_text(31.25e9)
    ('350 MB', '31.2 GB')
    """
    return f"{size / 1e6:,.0f} MB" if size < 1e9 else f"{size / 1e9:,.1f} GB"
