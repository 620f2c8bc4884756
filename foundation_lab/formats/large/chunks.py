"""Divide files into chunks that can be read independently, each with little memory.

| file | chunks |
|---|---|
| lines of OpenTelemetry's JSON | ranges of lines |
| other traces of OpenTelemetry, Jaeger or Zipkin | one, which is read as a stream |
| a log or a table in text | ranges of lines, each read as a copy below the headings |
| any other | one, which must fit into the memory |

A compressed file has no ranges. Its lines are divided while it is unpacked.
"""

from __future__ import annotations

import re
from contextlib import suppress
from itertools import pairwise
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

import polars as pl

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.assembly.ordering import joined
from foundation_lab.formats.contents import Contents
from foundation_lab.formats.large.estimate import HEAD, Size
from foundation_lab.formats.pieces import BETWEEN_DOCUMENTS
from foundation_lab.formats.recognition import read_file, reader_of_stream
from foundation_lab.formats.traces.otlp import read_otlp
from foundation_lab.tables.encodings import unicode_encoding
from foundation_lab.tables.files import PART, compression_of, read_parts
from foundation_lab.tables.layout import MAX_LINES_ABOVE

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from foundation_lab.formats.options import Options
    from foundation_lab.formats.sources import File

MEMORY = 200e6
"""The estimated memory of a chunk. A log's chunk then has enough lines to show its form."""

_LINE_BREAK: Final = re.compile(rb"\n(?=[^\s])")
"""A line that begins with a space continues a record, as those of a traceback do."""

_SEARCHED: Final = 1 << 16
"""The bytes that are read at once in the search for a cut."""


class Chunk(NamedTuple):
    """A part of a file.

    Attributes:
        file: The file.
        size: The estimate of the part.
        way: How it is read: as a whole file, as a ``stream`` of traces, or as ``lines`` of text.
        span: Its first byte and the one after its last; ``None`` for all of the file.
        headings: The lines at the top of the file that each copy of its lines begins with.
    """

    file: File
    size: Size
    way: Literal["whole", "stream", "lines"] = "whole"
    span: tuple[int, int] | None = None
    headings: bytes = b""

    def parts(self) -> Iterator[bytes]:
        """Yield its bytes in parts."""
        if self.span is None:
            yield from read_parts(self.file.path)
            return
        begin, end = self.span
        with self.file.path.open("rb") as file:
            file.seek(begin)
            while part := file.read(min(PART, end - file.tell())):
                yield part

    def texts(self) -> Iterator[bytes]:
        """Yield its lines in texts that each need about `MEMORY`."""
        most = self.size.unpacked * MEMORY / self.size.memory
        waiting, length = [], 0
        for part in self.parts():
            waiting.append(part)
            length += len(part)
            if self.span is None and length >= most:
                text = b"".join(waiting)
                cut = _last_cut(text)
                waiting, length = [text[cut:]], len(text) - cut
                if cut:
                    yield text[:cut]
        if length:
            yield b"".join(waiting)


def chunks_of(file: File, size: Size, options: Options, scratch: Path) -> list[Chunk]:
    """Return the chunks of a file; `scratch` is a folder for trials."""
    if size.memory <= MEMORY:
        return [Chunk(file, size)]
    head = next(read_parts(file.path, HEAD), b"")
    reader, is_utf8 = reader_of_stream(head), unicode_encoding(head).startswith("utf-8")
    if reader is not None:
        whole = Chunk(file, size, "stream")
        has_ranges = reader is read_otlp and unicode_encoding(head) == "utf-8"
        return _ranges(whole, BETWEEN_DOCUMENTS) if has_ranges else [whole]
    headings = _headings(scratch / file.path.name, head, options) if is_utf8 else None
    if headings is None:
        return [Chunk(file, size)]
    whole = Chunk(file, size, "lines", headings=headings)
    return [whole] if _has_quoted_line_breaks(head) else _ranges(whole, _LINE_BREAK)


def _ranges(whole: Chunk, cut: re.Pattern[bytes]) -> list[Chunk]:
    """Return a chunk in ranges that end with the pattern, if the file is not compressed."""
    path = whole.file.path
    if compression_of(path):
        return [whole]
    length = path.stat().st_size
    step = max(int(length * MEMORY / whole.size.memory), 1)
    cuts = [0]
    # A last range of a few lines would not show the form of a log.
    while cuts[-1] + 1.5 * step < length:
        found = _next_cut(path, cut, cuts[-1] + step, step)
        if found is None:
            break
        cuts.append(found)
    if len(cuts) == 1:
        return [whole]
    return [
        whole._replace(size=whole.size.times((end - begin) / length), span=(begin, end))
        for begin, end in pairwise((*cuts, length))
    ]


def _next_cut(path: Path, cut: re.Pattern[bytes], begin: int, most: int) -> int | None:
    """Return the end of the first match from a byte on; one large document has none."""
    overlap = 3  # a match may lie across two blocks
    with path.open("rb") as file:
        for position in range(begin, begin + max(most, _SEARCHED), _SEARCHED - overlap):
            file.seek(position)
            if found := cut.search(file.read(_SEARCHED)):
                return position + found.end()
    return None


def _has_quoted_line_breaks(text: bytes) -> bool:
    return any(line.count(b'"') % 2 for line in text.split(b"\n")[:-1])


def _last_cut(text: bytes) -> int:
    """Return where the last record begins, or 0; a line break in quotes belongs to a cell."""
    end, fallback = len(text) - 1, 0
    quotes = text.count(b'"', 0, end)
    while (previous := text.rfind(b"\n", 0, end)) >= 0 and len(text) - previous < _SEARCHED:
        quotes, end = quotes - text.count(b'"', previous, end), previous
        if _LINE_BREAK.match(text, end):
            if not quotes % 2:
                return end + 1
            fallback = fallback or end + 1
    return fallback or previous + 1  # a damaged line of a log has left the quotes uneven


def _headings(copy: Path, head: bytes, options: Options) -> bytes | None:
    """Return the first lines that the others need, or ``None`` if the lines are not independent.

    A trial decides, whatever the format is: the beginning of the file is read at once and in two
    halves, and both must give the same rows.
    """
    text = head[: _last_cut(head)]
    middle = _last_cut(text[: len(text) // 2])
    whole, first = _rows(copy, text, options), _rows(copy, text[:middle], options)
    if whole is None or first is None:
        return None
    lines = text[:middle].splitlines(keepends=True)
    for count in range(min(MAX_LINES_ABOVE, len(lines))):
        headings = b"".join(lines[:count])
        second = _rows(copy, headings + text[middle:], options)
        if second is not None and _times([first, second]) == _times([whole]):
            return headings
    return None


def _rows(copy: Path, text: bytes, options: Options) -> pl.DataFrame | None:
    """Return the calls and log records in a text, if it has nothing else."""
    copy.write_bytes(text)
    contents = Contents()
    with suppress(InvalidFile):
        read_file(copy, options, contents)
        rows = joined(contents.take_frames())
        return rows if len(rows) and not contents.has_samples else None
    return None


def _times(frames: list[pl.DataFrame]) -> list[tuple[object, ...]]:
    rows = joined(frames)
    return rows.select(pl.col("^(event|start|end|service|outcome)$")).sort(pl.all()).rows()
