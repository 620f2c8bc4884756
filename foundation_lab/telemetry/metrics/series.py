"""Samples of a metric: collected from events, imported, or calculated by a rule."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple, Protocol

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    import numpy as np
    from numpy.typing import NDArray


@dataclass(frozen=True, slots=True)
class Series:
    """The samples of one metric with one set of labels.

    Attributes:
        name: The metric, such as ``request_finished_total``.
        labels: Label values by label name, without the metric's name.
        times: Seconds, ascending.
        values: One value for each time.
    """

    name: str
    labels: Mapping[str, str]
    times: Sequence[float]
    values: Sequence[float]


class Latest(NamedTuple):
    """The newest samples of one metric, all taken at the same time.

    Attributes:
        time: Seconds.
        labels: The labels of each series; the same object as before if no series was added.
        values: One value for each series.
    """

    time: float
    labels: Sequence[Mapping[str, str]]
    values: NDArray[np.float64]


class SeriesSource(Protocol):
    """Anything that finds series by name: a live service, a recording, an imported file.

    To support selectors without a metric name, a source also needs the attribute ``names``, a list
    of all metrics.
    """

    def select(self, name: str, start: float, end: float) -> Iterable[Series]:
        """Return the series of a metric, with their samples in ``start <= time <= end``."""
        ...


def source_of(series: SeriesSource | Sequence[Series]) -> SeriesSource:
    """Return a source as it is, and given series as a source."""
    return _Given(series) if isinstance(series, Sequence) else series


class _Given:
    """A source of given series."""

    def __init__(self, series: Sequence[Series]) -> None:
        self._series = tuple(series)
        self.names = sorted({each.name for each in series})

    def select(self, name: str, start: float, end: float) -> Iterable[Series]:
        """Return the series of a metric; see `SeriesSource`."""
        for each in self._series:
            if each.name == name:
                first, last = bisect_left(each.times, start), bisect_right(each.times, end)
                yield Series(name, each.labels, each.times[first:last], each.values[first:last])
