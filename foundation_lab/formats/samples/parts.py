"""The samples of a series that one file or answer has, before they are joined with others."""

from __future__ import annotations

from array import array
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final, Literal, NamedTuple, TypeAlias

import msgspec
import numpy as np
from numpy.typing import NDArray

Times: TypeAlias = NDArray[np.int64]
"""Nanoseconds."""

Pairs: TypeAlias = tuple[tuple[str, str], ...]
"""Names and values, sorted by name."""

UNNAMED: Final = "value"
"""The name of a metric that has none, such as the result of ``rate(...)``."""


class SampleSource(NamedTuple):
    """An answer or a file with samples.

    Attributes:
        path: The file.
        kind: An ``answer`` of a server has all samples of its period, so a missing one ends its
            series. A ``table`` of such answers shows this only where another series has a value.
            Any other ``export`` marks the ends itself, or has none.
        position: Which of the answers in the file it is.
    """

    path: Path
    kind: Literal["answer", "table", "export"]
    position: str = ""


class Key(NamedTuple):
    """What the samples of a part have in common.

    Attributes:
        metric: The name of the metric.
        labels: Its labels.
        source: Where the samples were found.
        alias: Another name by which rules find the metric.
        are_changes: Whether each value is the change since the last one.
        process: The attributes of the process that measured, which are not labels.
        counter: What distinguishes counters of one name within processes with equal attributes.
    """

    metric: str
    labels: Pairs
    source: SampleSource
    alias: str | None = None
    are_changes: bool = False
    process: Pairs = ()
    counter: Pairs = ()


class SamplePart(msgspec.Struct):
    """Samples in the order of their times, which are in nanoseconds; a stale marker is NaN."""

    key: Key
    times: Times
    values: NDArray[np.float64]
    stale: NDArray[np.bool_]

    @property
    def period(self) -> tuple[int, int]:
        """The times of the first and the last sample."""
        return int(self.times[0]), int(self.times[-1])


class GrowingPart:
    """The samples of a part while files are read, in 17 bytes each."""

    __slots__ = ("_stale", "_times", "_values")

    def __init__(self) -> None:
        self._times, self._values, self._stale = array("q"), array("d"), array("b")

    def add(self, time: int, value: float | None) -> None:
        """Add a sample; ``None`` is a stale marker."""
        self._times.append(time)
        self._values.append(np.nan if value is None else value)
        self._stale.append(value is None)

    def add_all(self, times: Times, values: NDArray[np.float64]) -> None:
        """Add samples that are not stale markers."""
        self._times.frombytes(times.tobytes())
        self._values.frombytes(values.tobytes())
        self._stale.frombytes(bytes(len(times)))

    def extend(self, other: GrowingPart) -> None:
        """Add the samples of another part."""
        self._times += other._times
        self._values += other._values
        self._stale += other._stale

    def finished(self, key: Key) -> SamplePart:
        """Return the part."""
        times = np.frombuffer(self._times, np.int64)
        values, stale = np.frombuffer(self._values), np.frombuffer(self._stale, np.bool_)
        order = times.argsort(kind="stable")
        return SamplePart(key, times[order], values[order], stale[order])


def pairs_of(attributes: Mapping[str, Any]) -> Pairs:
    """Return the attributes that have a value; values other than texts become JSON."""
    return tuple(
        (name, value if isinstance(value, str) else msgspec.json.encode(value).decode())
        for name, value in sorted(attributes.items())
        if value is not None
    )
