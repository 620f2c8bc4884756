"""The samples that rules read: those of a source, and those that rules have written."""

from __future__ import annotations

from functools import lru_cache
from itertools import chain
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.alerting.promql import PROMETHEUS, checked_version
from foundation_lab.alerting.promql.blocks import MetricTable, Piece
from foundation_lab.alerting.promql.labels import BOUNDS, NAME, Keys, accepts, as_scraped, labels_of
from foundation_lab.alerting.promql.spacing import lookback_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from foundation_lab.alerting.promql.blocks import Block, Integers
    from foundation_lab.alerting.promql.labels import Labels
    from foundation_lab.telemetry.metrics.series import Latest, Series, SeriesSource
    from foundation_lab.telemetry.promql.selector import Selector

_ALWAYS: Final = 10**13
"""More milliseconds than any recording has."""


class SampleStore:
    """Samples by metric. New samples of the source are read once, with `read`.

    Args:
        source: Where the samples come from.
        names: The metrics to read; others are read when a selector first needs them.
        reach: How far back rules look, in seconds.
        every: The step of subqueries that name none, in seconds.
        prometheus: The major version of Prometheus.
        epoch: The Unix time of time 0.
        imported: Whether the samples were exported from a real system; see `lookback_of`.

    Attributes:
        excluded: The milliseconds at the beginning of a window that do not belong to it: windows
            are closed in Prometheus 2, and left-open in Prometheus 3.
        written: The tables that rules write, by metric. They hide that metric of the source.
    """

    def __init__(
        self,
        source: SeriesSource,
        names: Iterable[str],
        reach: float,
        every: float = 15.0,
        *,
        prometheus: int = PROMETHEUS,
        epoch: float = 0.0,
        imported: bool = False,
    ) -> None:
        self._source = source
        self.version = checked_version(prometheus)
        self.excluded = int(self.version > 2)
        self.epoch = epoch
        self.imported = imported
        self.written: dict[str, list[MetricTable]] = {}
        self._reach = round(reach * 1000)
        self.step = round(every * 1000)
        self._until: int | None = None
        self._since = 0
        self._tables = {name: MetricTable() for name in names}
        self._latest = getattr(source, "latest", None)  # only samples of events have it
        self._scraped = self._latest is not None and self.version > 2
        self._keys: dict[str, tuple[Sequence[Mapping[str, str]], Keys]] = {}

    @property
    def names(self) -> list[str]:
        """All metrics of the rules and, as far as it lists them, of the source."""
        return sorted({*getattr(self._source, "names", self._tables), *self.written})

    def tables(self, selector: Selector) -> list[MetricTable]:
        """Return the samples of the metrics that a selector names."""
        if selector.name:
            return self._named(selector.name)
        wanted = [each for each in selector.matchers if each.name == NAME]
        names = (n for n in self.names if all(accepts(each, n, self.version) for each in wanted))
        return [table for name in names for table in self._named(name)]

    def blocks(self, selector: Selector) -> list[Block]:
        """Return the blocks that have series of a selector."""
        blocks = (block for table in self.tables(selector) for block in table.blocks)
        return [block for block in blocks if block.chosen(selector.matchers, self.version)[1]]

    def _named(self, name: str) -> list[MetricTable]:
        if name in self.written:
            return self.written[name]
        if name not in self._tables:
            self._tables[name] = MetricTable()
            if self._until is not None:
                self._select(name, self._since, self._until)
        return [self._tables[name]]

    @property
    def series(self) -> int:
        """The largest number of series that a metric has."""
        tables = self._tables.values()
        return max([table.series for table in tables], default=0)

    def read(self, start: int, end: int, *, latest: bool = False) -> None:
        """Read the samples up to `end` (ms) that are new, for ticks from `start` on.

        With `latest`, the source has sampled each series once since the last call.
        """
        if self.imported:  # the step of a series is known only from all its samples
            start, end = -_ALWAYS, _ALWAYS
        since = start - self._reach if self._until is None else self._until + 1
        if end < since:
            return
        if self._until is None:
            self._since = since
        for name in self._tables:
            if not (latest and self._add_latest(name, since, end)):
                self._select(name, since, end)
        self._until = end

    def _select(self, name: str, since: int, end: int) -> None:
        found = self._source.select(name, (since - 0.5) / 1000, (end + 0.4) / 1000)
        self._tables[name].extend(_pieces(found, since, end, scraped=self._scraped))
        if self.imported:
            for block in self._tables[name].blocks:
                block.lookback = lookback_of(block)

    def _add_latest(self, name: str, since: int, end: int) -> bool:
        """Add a sample of each series, and return whether these are all new samples."""
        latest: Latest | None = None if self._latest is None else self._latest(name)
        if latest is None or self._until is None:
            return False
        if not latest.labels:
            return True
        now = round(latest.time * 1000)
        labels, keys = self._keys.get(name, (None, Keys()))
        if labels is not latest.labels:
            keys = Keys(
                _labels(name, tuple(each.items()), scraped=self._scraped) for each in latest.labels
            )
            self._keys[name] = latest.labels, keys
        return since <= now <= end and self._tables[name].add_column(now, keys, latest.values)

    def forget(self, tick: int) -> None:
        """Remove samples that no later tick needs, at most once in five minutes."""
        if tick - self._reach - self._since < 300_000:
            return
        self._since = tick - self._reach
        for table in chain(self._tables.values(), *self.written.values()):
            table.forget(self._since)


def _pieces(found: Iterable[Series], since: int, end: int, *, scraped: bool) -> Iterator[Piece]:
    for series in found:
        times = np.rint(np.asarray(series.times, float) * 1000).astype(np.int64)
        values = np.asarray(series.values, float)
        if len(times) != len(values):
            raise ValueError(
                f"Series {series.name}{dict(series.labels)} has {len(times)} timestamps but "
                f"{len(values)} values. Pass one value per timestamp."
            )
        if len(times) > 1:
            times, values = _ascending(series, times, values)
        if len(times) and (times[0] < since or times[-1] > end):
            inside = slice(np.searchsorted(times, since), np.searchsorted(times, end, "right"))
            times, values = times[inside], values[inside]
        if len(times):
            labels = _labels(series.name, tuple(series.labels.items()), scraped=scraped)
            yield Piece(labels, times, values)


def _ascending(series: Series, times: Integers, values: np.ndarray) -> tuple[Integers, np.ndarray]:
    steps = np.diff(times)
    if (steps > 0).all():
        return times, values
    if (steps < 0).any():
        at = int(np.flatnonzero(steps < 0)[0])
        raise ValueError(
            f"Series {series.name}{dict(series.labels)} is out of order: time "
            f"{times[at + 1] / 1000:g} follows {times[at] / 1000:g}. Sort the samples by time."
        )
    # Prometheus keeps the first of several samples within a millisecond.
    kept = np.concatenate([[True], steps > 0])
    return times[kept], values[kept]


@lru_cache(maxsize=2**14)
def _labels(name: str, labels: tuple[tuple[str, str], ...], *, scraped: bool) -> Labels:
    bounds = {label: as_scraped(value) for label, value in labels if scraped and label in BOUNDS}
    return labels_of({**dict(labels), **bounds, NAME: name})
