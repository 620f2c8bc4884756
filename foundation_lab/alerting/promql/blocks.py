"""Samples of one metric as matrices: one row for each series, one column for each time.

Series that are sampled together share one `Block` and thus one axis of times, so that windows are
searched once for all of them. A series that misses a sample moves to a block of its own.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import compress
from typing import Any, Final, TypeAlias

import numpy as np
from numpy.typing import NDArray

from foundation_lab.alerting.promql.labels import Keys, Labels, accepted
from foundation_lab.telemetry.promql.selector import LOOKBACK, Matcher

Floats: TypeAlias = NDArray[np.float64]
Integers: TypeAlias = NDArray[np.int64]
Flags: TypeAlias = NDArray[np.bool_]
Rows: TypeAlias = "slice | Integers"

_STALE_BITS: Final = 0x7FF0000000000002
STALE: Final = float(np.array([_STALE_BITS], np.uint64).view(np.float64)[0])
"""The value with which Prometheus marks the end of a series; one of many NaNs."""

NOT_STALE: Final = 2**62
"""The time at which a sample without a stale marker becomes stale."""

LOOKBACK_MS: Final = round(LOOKBACK * 1000)
"""Milliseconds for which the last sample of a series is valid without a newer one."""

_CANDIDATES: Final = 8
"""The number of blocks, the largest first, that a new series may join."""


class Piece:
    """New samples of one series; stale markers end the validity of the sample before them."""

    def __init__(self, labels: Labels, times: Integers, values: Floats) -> None:
        self.labels = labels
        self.given = times, values
        self.ends: Integers | None = None
        self.ended_at = NOT_STALE
        stale = values.view(np.uint64) == _STALE_BITS
        if stale.any():
            kept = np.flatnonzero(~stale)
            self.ends = np.full(len(kept), NOT_STALE)
            # The number of kept samples before each marker; the last one before it ends there.
            before = np.searchsorted(kept, np.flatnonzero(stale))
            for number, time in zip(before[::-1], times[stale][::-1], strict=True):
                if number:
                    self.ends[number - 1] = time
                else:
                    self.ended_at = int(time)
            times, values = times[kept], values[kept]
        self.times = times
        self.values = values


class Block:
    """Series that were sampled at the same times; each may begin later and end earlier.

    Attributes:
        labels: The labels of each series.
        size: The number of times.
        first: The index of the first sample of each series.
        end: The index after its last sample.
        lookback: Milliseconds for which a sample is valid without a newer one or a stale marker.
    """

    def __init__(self, times: Integers, pieces: Sequence[Piece]) -> None:
        self.size = len(times)
        self.lookback = LOOKBACK_MS
        self.labels: Keys = Keys()
        self.first = np.zeros(0, np.int64)
        self.end = np.zeros(0, np.int64)
        self._times = times.copy()
        self._values: Floats = np.zeros((0, self.size))
        self._ends: Integers | None = None
        self._resets: Floats | None = None
        self._counted = 0  # the number of columns whose resets are known
        self._chosen: dict[tuple[Matcher, ...], tuple[Rows, Keys]] = {}
        self.add(0, pieces)

    @property
    def times(self) -> Integers:
        """Milliseconds, ascending."""
        return self._times[: self.size]

    def chosen(self, matchers: tuple[Matcher, ...], version: int) -> tuple[Rows, Keys]:
        """Return the rows of the series that meet all conditions, and their labels."""
        if not matchers:
            return slice(None), self.labels
        found = self._chosen.get(matchers)
        if found is None:
            rows = [
                row for row, labels in enumerate(self.labels) if accepted(labels, matchers, version)
            ]
            whole = len(rows) == len(self.labels)
            keys = self.labels if whole else Keys(self.labels[row] for row in rows)
            found = self._chosen[matchers] = (slice(None) if whole else np.array(rows, int), keys)
        return found

    def values(self, rows: Rows, begin: int, end: int) -> Floats:
        """Return the samples in a range of columns."""
        return self._values[: len(self.labels), begin:end][rows]

    def ends(self, rows: Rows, begin: int, end: int) -> Integers | None:
        """Return when the samples become stale; ``None`` if none of the block does."""
        return None if self._ends is None else self._ends[: len(self.labels), begin:end][rows]

    def resets(self, rows: Rows, begin: int, end: int) -> Floats | None:
        """Return for counters the number of resets so far; ``None`` without resets."""
        if self._counted < self.size:
            self._count_resets(self._counted)
            self._counted = self.size
        return None if self._resets is None else self._resets[: len(self.labels), begin:end][rows]

    def place_of(self, times: Integers) -> int | None:
        """Return the column at which the block has exactly these times; ``None`` if nowhere."""
        if not self.size or times[0] < self._times[0] or times[-1] > self._times[self.size - 1]:
            return None
        begin = int(np.searchsorted(self.times, times[0]))
        same = self.times[begin : begin + len(times)]
        return begin if np.array_equal(same, times) else None

    def add(self, begin: int, pieces: Sequence[Piece]) -> None:
        """Add new series whose samples begin at a column."""
        known, end = len(self.labels), begin + len(pieces[0].times)
        self.labels = Keys((*self.labels, *(piece.labels for piece in pieces)))
        self._chosen.clear()
        self.first = np.append(self.first, np.full(len(pieces), begin))
        self.end = np.append(self.end, np.full(len(pieces), end))
        self._reserve()
        for row, piece in enumerate(pieces, known):
            self._values[row, begin:end] = piece.values
            self._mark(row, begin, piece)
        self._counted = min(self._counted, begin)

    def append(self, times: Integers, rows: Integers, pieces: Sequence[Piece]) -> None:
        """Add later samples of some of the series, whose last sample is in the last column."""
        begin, self.size = self.size, self.size + len(times)
        self._reserve()
        self._times[begin : self.size] = times
        self.end[rows] = self.size
        self._values[rows, begin : self.size] = [piece.values for piece in pieces]
        for row, piece in zip(rows, pieces, strict=True):
            if piece.ends is not None or piece.ended_at != NOT_STALE:
                self._mark(int(row), begin, piece)

    def add_column(self, time: int, values: Floats) -> None:
        """Add one later sample of each series."""
        column, self.size = self.size, self.size + 1
        self._reserve()
        self._times[column] = time
        self._values[: len(values), column] = values
        self.end[:] = self.size

    def end_series(self, row: int, time: int) -> None:
        """Make the last sample of a series stale from a time on."""
        last = int(self.end[row]) - 1
        ends = self._with_ends()
        ends[row, last] = min(ends[row, last], time)

    def taken(self, row: int) -> Piece:
        """Return the samples of a series, and remove it from the block."""
        begin, end = int(self.first[row]), int(self.end[row])
        piece = Piece(self.labels[row], self.times[begin:end], self._values[row, begin:end].copy())
        if self._ends is not None:
            piece.ends = self._ends[row, begin:end].copy()
        rest = [each for each in range(len(self.labels)) if each != row]
        self.labels = Keys(self.labels[each] for each in rest)
        self._chosen.clear()
        self.first, self.end = self.first[rest], self.end[rest]
        self._values = self._values[rest]
        self._ends = None if self._ends is None else self._ends[rest]
        self._resets = None if self._resets is None else self._resets[rest]
        return piece

    def forget(self, time: int) -> None:
        """Remove samples before a time, if they are more than half of all."""
        old = int(np.searchsorted(self.times, time))
        if old > 64 and 2 * old > self.size:
            self._times = self._times[old:].copy()
            self._values = self._values[:, old:].copy()
            self._ends = None if self._ends is None else self._ends[:, old:].copy()
            self._resets = None if self._resets is None else self._resets[:, old:].copy()
            self.size -= old
            self._counted = max(self._counted - old, 0)
            self.first, self.end = np.maximum(self.first - old, 0), np.maximum(self.end - old, 0)

    def _mark(self, row: int, begin: int, piece: Piece) -> None:
        if piece.ended_at != NOT_STALE and begin > self.first[row]:
            ends = self._with_ends()
            ends[row, begin - 1] = min(ends[row, begin - 1], piece.ended_at)
        if piece.ends is not None:
            self._with_ends()[row, begin : begin + len(piece.ends)] = piece.ends

    def _with_ends(self) -> Integers:
        if self._ends is None:
            self._ends = np.full(self._values.shape, NOT_STALE)
        return self._ends

    def _count_resets(self, begin: int) -> None:
        """Count the decreases from a column on, continuing the earlier ones."""
        before, count = max(begin - 1, 0), len(self.labels)
        values = self._values[:count, before : self.size]
        falls = values[:, 1:] < values[:, :-1]
        if self._resets is None:
            if not falls.any():
                return
            self._resets = np.zeros(self._values.shape)
        # A series has no sample before its first column.
        falls &= np.arange(before, self.size - 1) >= self.first[:, None]
        resets = self._resets[:count, before : self.size]
        resets[:, 1:] = resets[:, :1] + np.cumsum(falls, axis=1)

    def _reserve(self) -> None:
        """Make room for all rows and columns; both grow by half."""
        rows, columns = self._values.shape
        if len(self.labels) > rows:
            rows = max(len(self.labels), rows + rows // 2)
        if self.size > columns:
            columns = max(self.size, columns + columns // 2 + 64)
        if (rows, columns) == self._values.shape:
            return
        self._times = _grown(self._times[None], (1, columns), 0)[0]
        self._values = _grown(self._values, (rows, columns), 0.0)
        if self._ends is not None:
            self._ends = _grown(self._ends, (rows, columns), NOT_STALE)
        if self._resets is not None:
            self._resets = _grown(self._resets, (rows, columns), 0.0)


class MetricTable:
    """All samples of one metric."""

    def __init__(self) -> None:
        self.blocks: list[Block] = []
        self._places: dict[Labels, Block] = {}
        self._order: tuple[Keys, Integers] | None = None

    @property
    def series(self) -> int:
        """The number of series."""
        return len(self._places)

    def extend(self, pieces: Iterable[Piece]) -> None:
        """Add samples; of two for the same series and time, the first one is kept."""
        self._order = None
        groups: list[list[Piece]] = []
        for piece in sorted(pieces, key=lambda each: each.labels):
            if self._overlaps(piece):
                self._insert(piece)
                continue
            if not len(piece.times):
                self._end(piece)
                continue
            group = next((each for each in groups if _same(each[0].times, piece.times)), None)
            if group is None:
                groups.append([piece])
            else:
                group.append(piece)
        for group in sorted(groups, key=lambda each: -len(each[0].times)):
            self._add(group)

    def add_column(self, time: int, keys: Keys, values: Floats) -> bool:
        """Add a sample of each series of the only block; return whether that was possible.

        These must be all series of the block, and none may have missed a sample.
        """
        if self._order is None or self._order[0] is not keys:
            block = self.blocks[0] if len(self.blocks) == 1 else None
            if block is None or len(keys) != len(block.labels) or (block.end != block.size).any():
                return False
            if any(self._places.get(labels) is not block for labels in keys):
                return False
            places = {labels: place for place, labels in enumerate(keys)}
            self._order = keys, np.array([places[labels] for labels in block.labels])
        self.blocks[0].add_column(time, values[self._order[1]])
        return True

    def forget(self, time: int) -> None:
        """Remove old samples, and the blocks without later ones."""
        for block in self.blocks:
            block.forget(time)
        for block in [each for each in self.blocks if not each.size or each.times[-1] < time]:
            self.blocks.remove(block)
            for labels in block.labels:
                del self._places[labels]

    def _overlaps(self, piece: Piece) -> bool:
        """Return whether a series has later samples already, because two rules write it."""
        block = self._places.get(piece.labels)
        if block is None or not len(piece.given[0]):
            return False
        end = block.end[block.labels.row(piece.labels)]
        return bool(end and piece.given[0][0] <= block.times[end - 1])

    def _insert(self, piece: Piece) -> None:
        """Merge samples into those of a series; a value prevails over a stale marker."""
        old = self._taken(piece.labels)
        markers = old.times[:0] if old.ends is None else old.ends[old.ends != NOT_STALE]
        times = np.concatenate([old.times, piece.given[0], markers])
        values = np.concatenate([old.values, piece.given[1], np.full(len(markers), STALE)])
        times, first = np.unique(times, return_index=True)
        self._place([Piece(piece.labels, times, values[first])])

    def _taken(self, labels: Labels) -> Piece:
        block = self._places.pop(labels)
        whole = block.taken(block.labels.row(labels))
        if not block.labels:
            self.blocks.remove(block)
        return whole

    def _end(self, piece: Piece) -> None:
        block = self._places.get(piece.labels)
        if block is not None:
            block.end_series(block.labels.row(piece.labels), piece.ended_at)

    def _add(self, group: list[Piece]) -> None:
        times = group[0].times
        known: dict[int, list[Piece]] = {}
        new = []
        for piece in group:
            block = self._places.get(piece.labels)
            if block is None:
                new.append(piece)
            else:
                known.setdefault(id(block), []).append(piece)
        for pieces in known.values():
            block = self._places[pieces[0].labels]
            rows = [block.labels.row(piece.labels) for piece in pieces]
            on_time = [block.end[row] == block.size for row in rows]
            if any(on_time):
                kept = np.array(list(compress(rows, on_time)))
                block.append(times, kept, list(compress(pieces, on_time)))
            # The block has had samples that the others have missed.
            new += [
                self._moved(each) for each, there in zip(pieces, on_time, strict=True) if not there
            ]
        self._place(new)

    def _moved(self, piece: Piece) -> Piece:
        """Return all samples of a series, taken from its block."""
        whole = self._taken(piece.labels)
        count = len(whole.times)
        ends = np.full(count + len(piece.times), NOT_STALE)
        if whole.ends is not None:
            ends[:count] = whole.ends
        if count:
            ends[count - 1] = min(ends[count - 1], piece.ended_at)
        if piece.ends is not None:
            ends[count:] = piece.ends
        whole.ends = ends if (ends != NOT_STALE).any() else None
        whole.times = np.concatenate([whole.times, piece.times])
        whole.values = np.concatenate([whole.values, piece.values])
        return whole

    def _place(self, pieces: list[Piece]) -> None:
        """Add new series to a block with the same times, or to a new one."""
        while pieces:
            times = pieces[0].times
            same = [piece for piece in pieces if _same(piece.times, times)]
            pieces = [piece for piece in pieces if not _same(piece.times, times)]
            for block in self.blocks[:_CANDIDATES]:
                begin = block.place_of(times)
                if begin is not None:
                    block.add(begin, same)
                    break
            else:
                block = Block(times, same)
                self.blocks.append(block)
            self._places |= dict.fromkeys((piece.labels for piece in same), block)


def _same(one: Integers, other: Integers) -> bool:
    return (
        len(one) == len(other)
        and one[0] == other[0]
        and one[-1] == other[-1]
        and np.array_equal(one, other)
    )


def _grown(matrix: NDArray[Any], shape: tuple[int, int], filler: float) -> NDArray[Any]:
    grown = np.full(shape, filler, matrix.dtype)
    grown[: matrix.shape[0], : matrix.shape[1]] = matrix
    return grown
