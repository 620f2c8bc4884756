"""Vectorised searches and sums over times, each of which has an owner such as a process."""

from __future__ import annotations

from typing import Any, TypeAlias

import numpy as np

Array: TypeAlias = np.ndarray[Any, np.dtype[Any]]


def integers(packed: bytes) -> Array:
    """Unpack 32-bit integers."""
    return np.frombuffer(packed, np.int32).astype(np.int64)


def pairs(packed: bytes) -> tuple[Array, Array]:
    """Unpack pairs of integers into two arrays."""
    both = integers(packed)
    return both[::2], both[1::2]


def marked(size: int, positions: Array) -> Array:
    """Return a boolean mask that is true at `positions`."""
    mask = np.zeros(size, bool)
    mask[positions] = True
    return mask


def keys(owners: Array, times: Array | float) -> Array:
    """Encode (owner, time) pairs as complex numbers, which numpy sorts lexicographically."""
    both = np.empty(len(owners), complex)
    both.real, both.imag = owners, times
    return both


class OwnerIndex:
    """An index of records by owner and time.

    Args:
        owners, times: The owner and the time of each record.
        records: The record numbers. Defaults to their indices.
    """

    def __init__(self, owners: Array, times: Array, records: Array | None = None) -> None:
        own = keys(owners, times)
        order = np.argsort(own, kind="stable")
        self._keys = np.append(own[order], np.inf)
        self._records = np.append(order if records is None else records[order], [-1])

    def at(self, owners: Array, times: Array) -> Array:
        """Return each owner's first record at exactly the given time, or -1."""
        sought = keys(owners, times)
        places = self._keys.searchsorted(sought)
        return np.where(self._keys[places] == sought, self._records[places], -1)

    def before(self, owners: Array, times: Array) -> Array:
        """Return each owner's last record before the given time, or -1."""
        places = self._keys.searchsorted(keys(owners, times)) - 1
        return np.where(self._keys[places].real == owners, self._records[places], -1)

    def time_after(self, owners: Array, times: Array) -> Array:
        """Return the time of each owner's first record after the given time, or inf."""
        found = self._keys[self._keys.searchsorted(keys(owners, times), "right")]
        return np.where(found.real == owners, found.imag, np.inf)

    def between(self, owner: int, first: float, last: float) -> list[int]:
        """Return one owner's records from `first` to `last`, inclusive."""
        begin = self._keys.searchsorted(complex(owner, first))
        end = self._keys.searchsorted(complex(owner, last), "right")
        found: list[int] = self._records[begin:end].tolist()
        return found


def covered(size: int, owners: Array, starts: Array, ends: Array) -> Array:
    """Return the total time covered by each owner's intervals, counting overlaps once."""
    has_length = ends > starts
    owners, starts, ends = owners[has_length], starts[has_length], ends[has_length]
    order = np.argsort(keys(owners, starts), kind="stable")
    owners, starts, ends = owners[order], starts[order], ends[order]
    before = np.roll(np.maximum.accumulate(keys(owners, ends)), 1)
    before[:1] = -1
    begins = np.where(before.real == owners, np.maximum(starts, before.imag), starts)
    return np.bincount(owners, (ends - begins).clip(0), size).astype(float)


def spread(values: Array, sources: Array, targets: Array) -> Array:
    """Propagate maxima along links, so that no value is smaller than any value upstream of it.

    One pass is enough if the links are in topological order.
    """
    while (values[sources] > values[targets]).any():
        listed = values.tolist()
        for source, target in zip(sources.tolist(), targets.tolist(), strict=True):
            if listed[source] > listed[target]:  # noqa: PLR1730  (a call takes twice as long)
                listed[target] = listed[source]
        values = np.array(listed, values.dtype)
    return values
