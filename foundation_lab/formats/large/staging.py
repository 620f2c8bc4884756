"""Read a chunk, and write its rows to files that are sorted by time."""

from __future__ import annotations

import os
import re
import shutil
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.errors import InvalidFile
from foundation_lab.formats.agents.services import may_have_agents
from foundation_lab.formats.assembly.consistency import check_times
from foundation_lab.formats.assembly.ordering import joined
from foundation_lab.formats.pieces import line_breaks
from foundation_lab.formats.recognition import OTLP, read_file
from foundation_lab.formats.traces.otlp import read_otlp
from foundation_lab.output.scratch import disk_named
from foundation_lab.tables.agreement import Exchange, Knowledge, reading_part

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from contextlib import AbstractContextManager
    from pathlib import Path

    import polars as pl

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.large.chunks import Chunk
    from foundation_lab.formats.options import Options

MARKED_EVERY = 1_000
"""The end of every so many rows is kept in memory, to divide the time into slices of equal size."""

_ROW_GROUP: Final = 20_000
"""A slice reads only the groups of its time, so a file that covers the whole day costs little."""

_LINE: Final = re.compile(r"(?<=: line )\d+|(?<=, line )\d+")


class Staged(NamedTuple):
    """A file of rows, and the ends of some: the first, every `MARKED_EVERY`-th, and the last."""

    path: Path
    rows: int
    marks: list[int]
    has_agents: bool


@dataclass
class ChunkFacts:
    """What a chunk had.

    Attributes:
        contents: All but the rows; lines are counted from the beginning of the chunk.
        staged: The rows.
        lines: The number of line breaks, if the chunk is a range.
        problem: Why the file was left out, or why the import must end.
        is_fatal: Which of the two it is.
        exchanges: What its texts found, and the answers for the whole file that they were given.
        last_end: The end of its last row, in nanoseconds since 1970.
    """

    contents: Contents
    staged: list[Staged] = field(default_factory=list)
    lines: int = 0
    problem: InvalidFile | None = None
    is_fatal: bool = False
    exchanges: list[Exchange] = field(default_factory=list)
    last_end: int | None = None

    @property
    def is_final(self) -> bool:
        """Whether it was read without an answer that other chunks can change."""
        return not any(each.answers for each in self.exchanges)


def stage(
    chunk: Chunk, options: Options, new: Callable[[], Contents], folder: Path, known: Knowledge
) -> ChunkFacts:
    """Read a chunk into contents from `new`, and write its rows into an empty folder.

    Raises:
        InvalidFile: The file was replaced or truncated.
    """
    shutil.rmtree(folder, ignore_errors=True)  # the chunk may have been read before
    folder.mkdir()
    reading = ChunkFacts(new())
    chunk.require_same_file()
    try:
        _Stager(chunk, options, new, folder, known, reading).read()
    except InvalidFile as error:  # only the caller knows the chunk's first line
        reading.problem, reading.is_fatal = error, True
    finally:
        chunk.require_same_file()
    return reading


def written(rows: pl.DataFrame, path: Path) -> Staged:
    """Write rows in the order of their ends; rows with equal ends keep their order."""
    rows = rows.sort("end", maintain_order=True)
    with disk_named(path):
        rows.write_parquet(path, compression="lz4", row_group_size=_ROW_GROUP)
    ends = rows["end"]
    return Staged(
        path, len(rows), [*ends.gather_every(MARKED_EVERY), ends[-1]], may_have_agents(rows).any()
    )


def moved(message: str, lines: int, renamed: tuple[Path, Path] | None = None) -> str:
    """Return a message with its line so many lines later, and with the original for a copy."""
    if renamed is not None:
        message = message.replace(str(renamed[0]), str(renamed[1]))
    return _LINE.sub(lambda number: str(int(number[0]) + lines), message, count=1)


@dataclass
class _Stager:
    """The arguments of `stage`, and its `result` so far."""

    chunk: Chunk
    options: Options
    new: Callable[[], Contents]
    folder: Path
    known: Knowledge
    result: ChunkFacts

    def read(self) -> None:
        chunk, contents = self.chunk, self.result.contents
        if chunk.way == "lines":
            self._read_texts()
            return
        contents.after_spans = partial(self._write, contents)
        try:
            if chunk.span is None:
                with self._next_part():
                    self.result.problem = chunk.file.read(self.options, contents)
            else:
                contents.note(chunk.file.path, OTLP.name)
                read_otlp(chunk.file.path, self._counted(chunk.parts()), contents)
        finally:
            contents.after_spans = None
        self._write(contents)

    def _next_part(self) -> AbstractContextManager[None]:
        span, exchanges = self.chunk.span, self.result.exchanges
        exchanges.append(Exchange(len(exchanges) if span is None else span[0]))
        return reading_part(self.known, exchanges[-1])

    def _read_texts(self) -> None:
        """Read all texts, also after a refusal, because a later one may show what was unclear."""
        refusals = []
        for headings, text in self.chunk.texts():
            try:
                with self._next_part():
                    self._read_copy(headings, text)
            except InvalidFile as error:
                if not self.result.exchanges[-1].answers:
                    raise
                refusals.append(error)
            finally:
                self.result.lines += text.count(b"\n")
        if refusals:
            raise refusals[0]

    def _counted(self, parts: Iterator[bytes]) -> Iterator[bytes]:
        for part in parts:
            self.result.lines += line_breaks(part)
            yield part

    def _read_copy(self, headings: bytes, text: bytes) -> None:
        """Read lines as a file with the original's name, which is the service of most logs."""
        chunk, own = self.chunk, self.new()
        copy = self.folder / "copy" / chunk.file.path.name
        copy.parent.mkdir(exist_ok=True)
        with disk_named(copy):
            copy.write_bytes(headings + text)
        changed = chunk.identity.changed  # it gives the year to lines without one
        os.utime(copy, (changed, changed))
        lines_above = self.result.lines - headings.count(b"\n")
        correct = partial(moved, lines=lines_above, renamed=(copy, chunk.file.path))
        try:
            read_file(copy, self.options, own)
        except InvalidFile as error:
            raise InvalidFile(*(correct(str(each)) for each in error.problems)) from None
        finally:
            copy.unlink()
        self._write(own)
        self.result.contents.merge(own, correct, chunk.file.path)

    def _write(self, contents: Contents) -> None:
        if not self.result.staged:  # the rest of a chunk has the same form
            check_times(self.chunk.file.path, contents)
        rows = joined(contents.take_frames())
        if len(rows):
            self.result.last_end = rows["end"][-1] if contents.dated == {True} else None
            self.result.staged.append(
                written(rows, self.folder / f"{len(self.result.staged)}.parquet")
            )
