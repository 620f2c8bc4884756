"""Import files in parts: the memory stays the same however many rows there are."""

from __future__ import annotations

import shutil
import weakref
from collections import Counter
from functools import partial
from itertools import accumulate
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.errors import TooLarge
from foundation_lab.formats.assembly.ordering import joined
from foundation_lab.formats.assembly.recordings import RowTotals, described, origin_of, require_rows
from foundation_lab.formats.large import slices
from foundation_lab.formats.large.agent_traces import restaged
from foundation_lab.formats.large.chunks import chunks_of
from foundation_lab.formats.large.estimate import bytes_text, total
from foundation_lab.formats.large.staging import moved, stage, written
from foundation_lab.formats.large.workers import PER_WORKER, ChunkWorkers
from foundation_lab.formats.recognition import HEAD
from foundation_lab.output.memory import free_bytes
from foundation_lab.output.progress import Progress
from foundation_lab.output.scratch import Scratch
from foundation_lab.recording.storage.parts import scan
from foundation_lab.tables.agreement import Knowledge
from foundation_lab.tables.files import read_parts

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.large.chunks import Chunk
    from foundation_lab.formats.large.estimate import Size
    from foundation_lab.formats.large.staging import ChunkFacts, Staged
    from foundation_lab.formats.large.workers import Execution, Result
    from foundation_lab.formats.options import Options
    from foundation_lab.formats.sources import File
    from foundation_lab.recording.recording import Recording

IN_MEMORY = 1.5e9
"""An import that would need more memory is done in parts, which is as fast from about here on."""

_MARGIN: Final = 2
"""The estimate is rough, so this multiple of it must be free."""

_DISK_PER_ROW: Final = 200
"""The bytes of a row in the staged and in the ordered files together."""

_MOST_SHARED: Final = 1_000_000
"""The rows of traces that lie in several slices; all of them are in memory at once."""


def needs_parts(sizes: list[Size]) -> bool:
    """Return whether files are too large for an import in memory."""
    return total(sizes).memory > min(IN_MEMORY, free_bytes() / _MARGIN)


class LargeImport:
    """One import in parts.

    Args:
        options: The user's options for reading.
        new: Returns empty contents, with the user's selection.
        execution: Where the work is done.

    Attributes:
        contents: What was found, without the rows.
    """

    def __init__(self, options: Options, new: Callable[[], Contents], execution: Execution) -> None:
        self._options, self._new, self._execution = options, new, execution
        self.contents = new()
        self._scratch = Scratch.temporary(execution.scratch)
        self._folder = self._scratch.folder.absolute()
        self._remove = weakref.finalize(self, self._scratch.remove)

    def run(self, files: list[File], sizes: list[Size]) -> Recording:
        """Return the recording of files; its parts are on disk as long as it exists.

        Raises:
            TooLarge: The memory or the disk is too small.
            InvalidFile: See `recording_of`.
        """
        try:
            chunks = [
                chunk
                for file, size in zip(files, sizes, strict=True)
                for chunk in chunks_of(file, size, self._options, self._folder)
            ]
            largest = self._require_room(chunks)
            with ChunkWorkers(self._execution, largest) as workers:
                return self._assembled(workers, *self._staged(workers, chunks))
        except BaseException:
            self._remove()
            raise

    def _require_room(self, chunks: list[Chunk]) -> float:
        """Return the memory of the largest chunk, if the memory and the disk suffice."""
        free, selection = free_bytes(), self.contents.selection
        whole = [chunk for chunk in chunks if chunk.way == "whole"]
        largest = max(whole, key=lambda chunk: chunk.size.memory, default=None)
        needed = 0 if largest is None else largest.size.memory
        size = total([chunk.size for chunk in chunks])
        if self._execution.executor is None and largest is not None and needed > free:
            raise TooLarge(
                f"{largest.file.path}: needs about {bytes_text(needed)} of memory, but only "
                f"{bytes_text(free)} are available. Files in this format must be loaded whole. "
                f"Export the data as {int(_MARGIN * needed / free) + 1} or more files, and pass "
                "their directory."
            )
        if free < min(PER_WORKER, _MARGIN * size.memory * selection.sample_rate):
            rate = _round_down(free / _MARGIN / size.memory)
            raise TooLarge(
                f"{chunks[0].file.path}: about {size.rows:,.0f} rows need {bytes_text(PER_WORKER)} "
                f"of memory even in chunks, but only {bytes_text(free)} are available. Free some "
                f"memory, or import a sample with sample_rate={rate:g}"
            )
        disk, free_disk = size.rows * _DISK_PER_ROW, shutil.disk_usage(self._folder).free
        if not selection.is_period and disk * selection.sample_rate > free_disk:
            raise TooLarge(
                f"{chunks[0].file.path}: about {size.rows:,.0f} rows need {bytes_text(disk)} in "
                f"{self._folder.parent}, but only {bytes_text(free_disk)} are free. Use another "
                "disk, select a period with start and end, or set "
                f"sample_rate={_round_down(free_disk / 2 / disk):g}"
            )
        return needed

    def _staged(
        self, workers: ChunkWorkers, chunks: list[Chunk]
    ) -> tuple[list[Path], list[Staged]]:
        """Read all chunks; return the files that were not left out, and the staged rows."""
        contents, folder = self.contents, self._folder / "staged"
        folder.mkdir()
        results = self._agreed_results(workers, chunks, folder)
        files, staged, problems = [], [], []
        for number, (chunk, result) in enumerate(zip(chunks, results, strict=True)):
            if result.is_fatal:
                _refuse(chunks, results, number)
            correct = partial(moved, lines=_lines_above(chunks, results, number))
            contents.merge(result.contents, correct)
            staged += result.staged
            if result.problem is not None:
                problems.append(result.problem)
            elif not chunk.is_continued:
                files.append(chunk.file.path)
        if not files:
            raise problems[0]
        self._compare_readings()
        if len(samples := joined([contents.take_samples()])):
            staged.append(written(samples, folder / "samples.parquet"))
        return files, staged

    def _agreed_results(
        self, workers: ChunkWorkers, chunks: list[Chunk], folder: Path
    ) -> list[ChunkFacts]:
        """Read each chunk until it was read with what all chunks of its file have shown."""
        known = {chunk.file: _knowledge_of(chunk) for chunk in chunks if not chunk.is_continued}
        results: dict[int, ChunkFacts] = {}

        def step(number: int) -> Callable[[], ChunkFacts]:
            chunk, own_folder = chunks[number], folder / str(number)
            so_far = known[chunk.file].copy()
            return partial(stage, chunk, self._options, self._new, own_folder, so_far)

        waiting, verb = list(range(len(chunks))), "read"
        while waiting:
            read = _with_bar(workers, map(step, waiting), verb, len(waiting))
            for number, result in zip(waiting, read, strict=True):
                results[number] = result
                if result.is_fatal and result.is_final:
                    _refuse(chunks, list(results.values()), number)
                for exchange in result.exchanges:
                    exchange.add_to(known[chunks[number].file])
            waiting, verb = _outdated(chunks, list(results.values()), known), "read again"
        return list(results.values())

    def _compare_readings(self) -> None:
        """Add a doubt if the chunks of a log did not agree on the meaning of its times."""
        timings = self.contents.all_timings
        paths = Counter(timing.path for timing in timings)
        for path in (path for path, count in paths.items() if count > 1):
            readings = (
                " ".join(
                    f"{name}={value}"
                    for name, value in timing._asdict().items()
                    if value and name != "path"
                )
                for timing in timings
                if timing.path == path
            )
            self.contents.doubt(
                path,
                f"chunks of the file were parsed inconsistently ({'; '.join(readings)}); set one "
                "of these options explicitly",
            )

    def _assembled(
        self, workers: ChunkWorkers, files: list[Path], staged: list[Staged]
    ) -> Recording:
        contents = self.contents
        require_rows(files, contents, len(staged))
        staged, repeated = restaged(staged, self._folder / "staged" / "agents")
        ordered = self._ordered(workers, staged)
        require_rows(files, contents, len(ordered))
        offsets = [0, *accumulate(each.rows for each in ordered)][:-1]
        shared = self._shared(workers, ordered, offsets, files[0])
        origin = origin_of(min(each.first_time for each in ordered), contents)
        link = partial(slices.link, origin=origin, first=files[0])
        steps = [
            partial(link, own.path, offset, context, contents=self._for_linking())
            for own, offset in zip(ordered, offsets, strict=True)
            for context in [slices.context_of(own, offset, shared)]
        ]
        linked = list(_with_bar(workers, steps, "link", len(steps)))
        for each in linked:
            contents.merge(each.contents, str)
        tally = RowTotals(
            origin,
            until=linked[-1].until,
            repeated=repeated + sum(each.repeated for each in ordered),
            rates=sum((each.rates for each in linked), Counter()),
        )
        return described([each.part for each in linked], files, contents, tally, keep_alive=self)

    def _ordered(self, workers: ChunkWorkers, staged: list[Staged]) -> list[slices.Ordered]:
        selection = self.contents.selection
        outside = selection.traces_outside(
            pl.concat([scan(e.path) for e in staged], how="diagonal")
        )
        steps = [
            partial(slices.order, each, selection, outside, self._folder / f"{number}.parquet")
            for number, each in enumerate(slices.slices_of(staged))
        ]
        ordered = [
            each for each in _with_bar(workers, steps, "sort", len(steps)) if each is not None
        ]
        shutil.rmtree(self._folder / "staged")
        return ordered

    def _shared(
        self, workers: ChunkWorkers, ordered: list[slices.Ordered], offsets: list[int], first: Path
    ) -> pl.DataFrame:
        """Return the rows that several slices need."""
        traces = slices.bridging_traces(ordered)
        is_one_caller = len(set().union(*(each.callers for each in ordered))) == 1
        if is_one_caller and True not in self.contents.nested:
            traces = traces.clear()  # no call encloses another, whatever the ids stand for
        links = pl.concat(each.links for each in ordered).unique()
        steps = [
            partial(slices.shared_rows, own.path, offset, traces, links)
            for own, offset in zip(ordered, offsets, strict=True)
        ]
        frames, count = [], 0
        for rows in workers.each(steps):
            frames.append(rows)
            if (count := count + len(rows)) > _MOST_SHARED:
                raise TooLarge(
                    f"{first}: more than {_MOST_SHARED:,} rows have long-lived correlation ids, "
                    "such as session ids. Select a period with start and end or, for a log or "
                    "table, set correlation_id=none."
                )
        return pl.concat(frames, how="diagonal")

    def _for_linking(self) -> Contents:
        """Return contents that know how all files were read, and have no notes yet."""
        own, whole = self._new(), self.contents
        own.nested, own.origins, own.all_timings = whole.nested, whole.origins, whole.all_timings
        return own


def _knowledge_of(chunk: Chunk) -> Knowledge:
    """Return what is known of a file before its first chunk is read."""
    if chunk.way != "lines":
        return Knowledge()
    chunk.require_same_file()
    return Knowledge(head=next(read_parts(chunk.file.path, HEAD), b""))


def _outdated(
    chunks: list[Chunk], results: list[ChunkFacts], known: dict[File, Knowledge]
) -> list[int]:
    """Tell each file where the earlier ones end; return the chunks that must be read again."""
    numbers, last_end = [], None
    for number, (chunk, result) in enumerate(zip(chunks, results, strict=True)):
        if not chunk.is_continued:
            known[chunk.file].end_before = last_end
        if any(each.is_outdated(known[chunk.file]) for each in result.exchanges):
            numbers.append(number)
        last_end = last_end if result.last_end is None else result.last_end
    return numbers


def _lines_above(chunks: list[Chunk], results: list[ChunkFacts], number: int) -> int:
    """Return the lines of its file that come before a chunk."""
    first = number
    while chunks[first].is_continued:
        first -= 1
    return sum(result.lines for result in results[first:number])


def _refuse(chunks: list[Chunk], results: list[ChunkFacts], number: int) -> None:
    """Raise the problem of a chunk, with the line that it has in the whole file."""
    problem, lines = results[number].problem, _lines_above(chunks, results, number)
    if problem is not None:
        raise type(problem)(*(moved(str(each), lines) for each in problem.problems))


def _with_bar(
    workers: ChunkWorkers, steps: Iterable[Callable[[], Result]], verb: str, count: int
) -> Iterator[Result]:
    with Progress(f"import: {verb}", "parts") as bar:
        for done, result in enumerate(workers.each(steps), start=1):
            bar.update(done, count)
            yield result


def _round_down(share: float) -> float:
    """Return the largest power of ten that is not above a share."""
    return 10.0 ** int(f"{share:e}".split("e")[1])
