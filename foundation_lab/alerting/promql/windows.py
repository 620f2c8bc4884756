"""Trailing windows over the series of a block, one window for each tick.

A sample that is exactly as old as the window is long counts in Prometheus 2, but not in 3.
"""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.alerting.promql.blocks import Block, Flags, Floats, Integers, Rows
    from foundation_lab.alerting.promql.store import SampleStore


class Extent(NamedTuple):
    """Which columns of a block each window spans; one value for each tick, or series and tick.

    Attributes:
        first: The first column.
        end: The column after the last one.
        samples: The number of columns, which may be 0.
    """

    first: Integers
    end: Integers
    samples: Integers

    @classmethod
    def of(cls, first: Integers, end: Integers) -> Extent:
        """Return an extent in which empty windows point to a column that exists."""
        count = np.maximum(end - first, 0)
        if count.all():
            return cls(first, end, count)
        return cls(np.where(count > 0, first, 0), np.where(count > 0, end, 1), count)


class Extrapolation(NamedTuple):
    """How far rates are extrapolated; all times are in seconds.

    Attributes:
        sampled: The time between the first and the last sample.
        half: Half the mean distance of the samples.
        near: The largest distance between a sample and an end of the window that is bridged.
        to_begin: The time between the beginning of the window and its first sample.
        after: How far the samples are extended at the end of the window.
        factor: By how much the change grows, if the series is older than the window.
        least: The least `sampled`, for a quick check of young counters.
        most: The largest `to_begin`.
    """

    sampled: Floats
    half: Floats
    near: Floats
    to_begin: Floats
    after: Floats
    factor: Floats
    least: float
    most: float


class Frame:
    """The windows that end at each tick, as far as they depend on the times of a block alone.

    Functions over the same windows share it. `seen` is, for each window, the time of the latest
    sample that is known when it is evaluated.
    """

    def __init__(
        self, block: Block, refs: Integers, seen: Integers, length: float, store: SampleStore
    ) -> None:
        self.version = store.version
        self.block = block
        self.refs = refs
        self.length = length
        self.begins = refs - round(length * 1000)
        self.first = np.searchsorted(block.times, self.begins + store.excluded, side="left")
        self.end = np.searchsorted(block.times, seen, side="right")
        self.extent = Extent.of(self.first, self.end)
        self.columns = block.size
        self._timing: Extrapolation | None = None

    def timing(self, extent: Extent) -> Extrapolation:
        """Return how far rates are extrapolated."""
        if extent is not self.extent:
            return self._timed(extent)
        if self._timing is None:
            self._timing = self._timed(extent)
        return self._timing

    def _timed(self, extent: Extent) -> Extrapolation:
        begins, ends = self.block.times[extent.first], self.block.times[extent.end - 1]
        sampled = (ends - begins) / 1000
        mean = sampled / (extent.samples - 1)
        half, near = mean / 2, mean * 1.1
        to_begin = (begins - self.begins) / 1000
        to_end = (self.refs - ends) / 1000
        after = np.where(to_end < near, to_end, half)
        factor = (sampled + np.where(to_begin < near, to_begin, half) + after) / sampled
        enough = extent.samples >= 2
        least = float(np.min(sampled, where=enough, initial=np.inf))
        most = float(np.max(to_begin, where=enough, initial=0.0))
        return Extrapolation(sampled, half, near, to_begin, after, factor, least, most)


class TickWindows:
    """The windows that end at each tick, over some series of one block.

    Attributes:
        frame: What they share with other series of the block.
        series: The number of series.
        extent: The columns of the windows.
        first: The first column of each window.
        end: The column after its last one.
        count: The number of samples.
        refs: The end of each window in milliseconds.
        length: The length of the windows in seconds.
    """

    def __init__(self, frame: Frame, rows: Rows) -> None:
        self._block = block = frame.block
        self._rows = rows
        self.frame = frame
        self.refs = frame.refs
        self.length = frame.length
        begins, ends = block.first[rows], block.end[rows]
        self.series = len(begins)
        self.extent = frame.extent
        if begins.max() > frame.first[0] or ends.min() < frame.end[-1]:
            first = np.maximum(frame.first, begins[:, None])
            self.extent = Extent.of(first, np.minimum(frame.end, ends[:, None]))
        self.first, self.end, self.count = self.extent

    def at(self, columns: Integers, kind: str = "values") -> Floats:
        """Return the samples in these columns, one row for each series."""
        if columns.ndim == 1:
            begin, count = int(columns[0]), len(columns)
            if count == 1:
                return self._read(kind, begin, begin + 1)
            if columns[-1] - begin == count - 1 and (np.diff(columns) == 1).all():
                return self._read(kind, begin, begin + count)
            least = int(columns.min())
            return self._read(kind, least, int(columns.max()) + 1)[:, columns - least]
        least = int(columns.min())
        read = self._read(kind, least, int(columns.max()) + 1)
        return np.take_along_axis(read, columns - least, axis=1)

    def times(self, columns: Integers) -> Integers:
        """Return the times of these columns in milliseconds."""
        return self._block.times[columns]

    def add_lost(self, change: Floats) -> None:
        """Add the values of counters before each reset to their changes over the windows.

        They are added one after the other, as in Prometheus: a difference of running totals would
        leave a remainder where a counter has not grown.
        """
        if self._block.resets(self._rows, 0, 0) is None:
            return
        before = self.at(self.first, "resets")
        count = self.at(self.end - 1, "resets") - before
        rows, ticks = np.nonzero(count > 0)
        if not len(rows):
            return
        begin, values = self.span()
        resets = self._read("resets", begin, begin + values.shape[1])
        where = np.nonzero(np.diff(resets, axis=1))
        lost = values[where]
        place = np.searchsorted(where[0], rows) + (before[rows, ticks] - resets[rows, 0]).astype(
            int
        )
        left = count[rows, ticks]
        for number in range(int(left.max())):
            more = left > number
            change[rows[more], ticks[more]] += lost[place[more] + number]

    def span(self) -> tuple[int, Floats]:
        """Return the first column of all windows, and all samples from there on."""
        begin = int(self.first.min())
        return begin, self._read("values", begin, int(self.end.max()))

    def each(self) -> Iterator[tuple[Floats, Flags, Integers]]:
        """Yield for each series a matrix: the samples of each window, which exist, and the times.

        Rows are ticks; missing samples stand at the end, and repeat the first one. Successive
        series with the same windows share the last two objects.
        """
        begin, values = self.span()
        most = int(self.count.max(initial=1))
        firsts, counts = np.atleast_2d(self.first, self.count)
        differs = (np.diff(firsts, axis=0) | np.diff(counts, axis=0)).any(axis=1)
        starts = [0, *(np.flatnonzero(differs) + 1).tolist()]
        for start, end in pairwise([*starts, self.series]):
            there = np.arange(most) < counts[start][:, None]
            places = firsts[start][:, None] + np.arange(most) * there
            times, columns = self._block.times[places], places - begin
            for row in range(start, end):
                yield values[row].take(columns, mode="clip"), there, times

    def _read(self, kind: str, begin: int, end: int) -> Floats:
        found: Floats = getattr(self._block, kind)(self._rows, begin, end)
        return found
