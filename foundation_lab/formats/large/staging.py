"""Read a chunk, and write its rows to files that are sorted by time."""

from __future__ import annotations

import os
import re
import shutil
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
    from collections.abc import Callable, Iterator, Sequence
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


class Reading(NamedTuple):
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
    staged: list[Staged]
    lines: int = 0
    problem: InvalidFile | None = None
    is_fatal: bool = False
    exchanges: Sequence[Exchange] = ()
    last_end: int | None = None

    @property
    def is_final(self) -> bool:
        """Whether it was read without an answer that other chunks can change."""
        return not any(each.answers for each in self.exchanges)


def stage(
    chunk: Chunk, options: Options, new: Callable[[], Contents], folder: Path, known: Knowledge
) -> Reading:
    """Read a chunk into contents from `new`, and write its rows into an empty folder.

    Raises:
        InvalidFile: The file was replaced or truncated.
    """
    shutil.rmtree(folder, ignore_errors=True)  # the chunk may have been read before
    folder.mkdir()
    stager = _Stager(chunk, options, new, folder, known)
    chunk.require_same_file()
    try:
        problem, is_fatal = stager.read(), False
    except InvalidFile as error:  # only the caller knows the chunk's first line
        problem, is_fatal = error, True
    finally:
        chunk.require_same_file()
    found = stager.contents, stager.staged, stager.lines
    return Reading(*found, problem, is_fatal, stager.exchanges, stager.last_end)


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


class _Stager:
    def __init__(
        self,
        chunk: Chunk,
        options: Options,
        new: Callable[[], Contents],
        folder: Path,
        known: Knowledge,
    ) -> None:
        self._chunk, self._options, self._new, self._folder = chunk, options, new, folder
        self._known = known
        self.contents = new()
        self.staged: list[Staged] = []
        self.exchanges: list[Exchange] = []
        self.lines = 0
        self.last_end: int | None = None

    def read(self) -> InvalidFile | None:
        """Read the chunk; return the reason if its file is left out."""
        chunk, problem = self._chunk, None
        if chunk.way == "lines":
            self._read_texts()
            return None
        self.contents.after_spans = partial(self._write, self.contents)
        try:
            if chunk.span is None:
                with self._next_part():
                    problem = chunk.file.read(self._options, self.contents)
            else:
                self.contents.note(chunk.file.path, OTLP.name)
                read_otlp(chunk.file.path, self._counted(chunk.parts()), self.contents)
        finally:
            self.contents.after_spans = None
        self._write(self.contents)
        return problem

    def _next_part(self) -> AbstractContextManager[None]:
        span = self._chunk.span
        self.exchanges.append(Exchange(len(self.exchanges) if span is None else span[0]))
        return reading_part(self._known, self.exchanges[-1])

    def _read_texts(self) -> None:
        """Read all texts, also after a refusal, because a later one may show what was unclear."""
        refusals = []
        for headings, text in self._chunk.texts():
            try:
                with self._next_part():
                    self._read_copy(headings, text)
            except InvalidFile as error:
                if not self.exchanges[-1].answers:
                    raise
                refusals.append(error)
            finally:
                self.lines += text.count(b"\n")
        if refusals:
            raise refusals[0]

    def _counted(self, parts: Iterator[bytes]) -> Iterator[bytes]:
        for part in parts:
            self.lines += line_breaks(part)
            yield part

    def _read_copy(self, headings: bytes, text: bytes) -> None:
        """Read lines as a file with the original's name, which is the service of most logs."""
        chunk, own = self._chunk, self._new()
        copy = self._folder / "copy" / chunk.file.path.name
        copy.parent.mkdir(exist_ok=True)
        with disk_named(copy):
            copy.write_bytes(headings + text)
        changed = chunk.identity.changed  # it gives the year to lines without one
        os.utime(copy, (changed, changed))
        lines_above = self.lines - headings.count(b"\n")
        correct = partial(moved, lines=lines_above, renamed=(copy, chunk.file.path))
        try:
            read_file(copy, self._options, own)
        except InvalidFile as error:
            raise InvalidFile(*(correct(str(each)) for each in error.problems)) from None
        finally:
            copy.unlink()
        self._write(own)
        self.contents.merge(own, correct, chunk.file.path)

    def _write(self, contents: Contents) -> None:
        if not self.staged:  # the rest of a chunk has the same form
            check_times(self._chunk.file.path, contents)
        rows = joined(contents.take_frames())
        if len(rows):
            self.last_end = rows["end"][-1] if contents.dated == {True} else None
            self.staged.append(written(rows, self._folder / f"{len(self.staged)}.parquet"))
