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
from foundation_lab.formats.assembly.recordings import Tally, described, origin_of, require_rows
from foundation_lab.formats.large import slices
from foundation_lab.formats.large.agent_traces import restaged
from foundation_lab.formats.large.chunks import chunks_of
from foundation_lab.formats.large.estimate import bytes_text, total
from foundation_lab.formats.large.staging import moved, stage, written
from foundation_lab.formats.large.workers import PER_WORKER, Workers
from foundation_lab.output.memory import free_bytes
from foundation_lab.output.progress import Progress
from foundation_lab.output.scratch import Scratch
from foundation_lab.recording.storage.parts import scan

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from pathlib import Path

    from foundation_lab.formats.contents import Contents
    from foundation_lab.formats.large.chunks import Chunk
    from foundation_lab.formats.large.estimate import Size
    from foundation_lab.formats.large.staging import Staged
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
            with Workers(self._execution, largest) as workers:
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
                f"{largest.file.path}: needs about {bytes_text(needed)} of memory, and "
                f"{bytes_text(free)} are available. This format is read a file at a time; export "
                f"it as {int(_MARGIN * needed / free) + 1} or more files, and give their folder"
            )
        if free < min(PER_WORKER, _MARGIN * size.memory * selection.sample_rate):
            rate = _round_down(free / _MARGIN / size.memory)
            raise TooLarge(
                f"{chunks[0].file.path}: about {size.rows:,.0f} rows need {bytes_text(PER_WORKER)} "
                f"of memory even in parts, and {bytes_text(free)} are available; free some, or "
                f"read a sample with sample_rate={rate:g}"
            )
        disk, free_disk = size.rows * _DISK_PER_ROW, shutil.disk_usage(self._folder).free
        if not selection.is_period and disk * selection.sample_rate > free_disk:
            raise TooLarge(
                f"{chunks[0].file.path}: about {size.rows:,.0f} rows need {bytes_text(disk)} in "
                f"{self._folder.parent}, and {bytes_text(free_disk)} are free; use another disk, a "
                f"start and an end, or sample_rate={_round_down(free_disk / 2 / disk):g}"
            )
        return needed

    def _staged(self, workers: Workers, chunks: list[Chunk]) -> tuple[list[Path], list[Staged]]:
        """Read all chunks; return the files that were not left out, and the staged rows."""
        contents, folder = self.contents, self._folder / "staged"
        folder.mkdir()
        steps = [
            partial(stage, chunk, self._options, self._new, folder / str(number))
            for number, chunk in enumerate(chunks)
        ]
        files, staged, problems, lines = [], [], [], 0
        for chunk, result in zip(chunks, _with_bar(workers, steps, "read"), strict=True):
            is_continued = chunk.span is not None and chunk.span[0] > 0
            lines = lines if is_continued else 0
            correct = partial(moved, lines=lines)
            if result.problem is not None and result.is_fatal:
                raise type(result.problem)(*(correct(str(e)) for e in result.problem.problems))
            contents.merge(result.contents, correct)
            staged += result.staged
            lines += result.lines
            if result.problem is not None:
                problems.append(result.problem)
            elif not is_continued:
                files.append(chunk.file.path)
        if not files:
            raise problems[0]
        self._compare_readings()
        if len(samples := joined([contents.take_samples()])):
            staged.append(written(samples, folder / "samples.parquet"))
        return files, staged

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
                path, f"parts of it were read differently ({'; '.join(readings)}); set one of these"
            )

    def _assembled(self, workers: Workers, files: list[Path], staged: list[Staged]) -> Recording:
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
        linked = list(_with_bar(workers, steps, "link"))
        for each in linked:
            contents.merge(each.contents, str)
        tally = Tally(
            origin,
            until=linked[-1].until,
            repeated=repeated + sum(each.repeated for each in ordered),
            rates=sum((each.rates for each in linked), Counter()),
        )
        return described([each.part for each in linked], files, contents, tally, keep_alive=self)

    def _ordered(self, workers: Workers, staged: list[Staged]) -> list[slices.Ordered]:
        selection = self.contents.selection
        outside = selection.traces_outside(
            pl.concat([scan(e.path) for e in staged], how="diagonal")
        )
        steps = [
            partial(slices.order, each, selection, outside, self._folder / f"{number}.parquet")
            for number, each in enumerate(slices.slices_of(staged))
        ]
        ordered = [each for each in _with_bar(workers, steps, "sort") if each is not None]
        shutil.rmtree(self._folder / "staged")
        return ordered

    def _shared(
        self, workers: Workers, ordered: list[slices.Ordered], offsets: list[int], first: Path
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
                    f"{first}: more than {_MOST_SHARED:,} rows have correlation ids that last for "
                    "a long time, as those of sessions do. Give a start and an end, or for a log "
                    "or a table correlation_id=none"
                )
        return pl.concat(frames, how="diagonal")

    def _for_linking(self) -> Contents:
        """Return contents that know how all files were read, and have no notes yet."""
        own, whole = self._new(), self.contents
        own.nested, own.origins, own.all_timings = whole.nested, whole.origins, whole.all_timings
        return own


def _with_bar(
    workers: Workers, steps: Sequence[Callable[[], Result]], verb: str
) -> Iterator[Result]:
    with Progress(f"import: {verb}", "parts") as bar:
        for done, result in enumerate(workers.each(steps), start=1):
            bar.update(done, len(steps))
            yield result


def _round_down(share: float) -> float:
    """Return the largest power of ten that is not above a share."""
    return 10.0 ** int(f"{share:e}".split("e")[1])
