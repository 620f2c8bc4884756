"""The windows that all series of one table share, and the rows of a series on them."""

from __future__ import annotations

import math
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.stats.floats import Numbers, rounding_error, tolerance
from foundation_lab.stream_metrics.items import ROUNDING
from foundation_lab.stream_metrics.measure import measure
from foundation_lab.stream_metrics.periods import windows_between
from foundation_lab.stream_metrics.study import Study

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.analytics.inputs.calendar_windows import Calendar
    from foundation_lab.stream_metrics.items import Items
    from foundation_lab.stream_metrics.measure import Figures

STREAM: Final = "stream"
SERVICE: Final = "service"
METRIC: Final = "metric"
"""The roles of series: what users see, what may explain it, and what only its name describes."""

SCHEMA: Final = {
    "time": pl.Float64,
    "series": pl.String,
    "subject": pl.String,
    "measure": pl.String,
    "role": pl.String,
    "unit": pl.String,
    "value": pl.Float64,
    "count": pl.Int64,
}
"""The columns of the table; `time_series` describes them."""

_MOST_WINDOWS: Final = 5_000_000
"""More windows than this, counted over all streams, would fill the memory."""

_SHORTEST_REST: Final = 60.0
"""The seconds from which the end of dated data gets a window of its own, however long those are."""


def max_rows(samples: int) -> int:
    """Return the size up to which a table of samples is padded with empty windows.

    Small inputs may grow a hundredfold, and large ones fivefold, which covers nights and weekends.
    """
    return max(10_000, min(100 * samples, 1_000_000 + 5 * samples))


class Measured(NamedTuple):
    """One series, with a value and a count for each window; NaN stands for no value."""

    subject: str
    measure: str
    role: str
    unit: str
    values: Numbers
    counts: Numbers


@dataclass(frozen=True)
class Grid:
    """Windows of one length that cover a period.

    Attributes:
        edges: The start of each window, and the end of the last one.
        length: The usual length of a window.
        start: The time that names the first window, if the data does not begin exactly then.
    """

    edges: Numbers
    length: float
    start: float | None = None

    @classmethod
    def over(cls, first: float, last: float, length: float, streams: int = 1) -> Grid:
        """Return the windows of a period.

        A rest of less than half a window joins the last one. On its own, its few values would look
        like an outlier.

        Raises:
            ValueError: There are too many for this number of `streams`.

        >>> Grid.over(0, 21, 10).edges.tolist(), Grid.over(0, 25, 10).edges.tolist()
        ([0.0, 10.0, 21.0], [0.0, 10.0, 20.0, 25.0])
        """
        count = max(int((last - first) / length + 1 / 2), 1)
        if count * streams > _MOST_WINDOWS:
            raise ValueError(
                f"A window of {length:g} would produce {count:,} windows, which is too many. Use "
                "a longer window, or select a period with recording.between(start, end)."
            )
        end = last if last > first else first + length
        return cls(np.append(first + length * np.arange(count, dtype=float), end), length)

    @classmethod
    def on(
        cls, calendar: Calendar, first: float, last: float, first_end: float, streams: int = 1
    ) -> Grid:
        """Return the windows of a dated period; see `Calendar.first_edge` for `first_end`.

        The first window covers only the time that has data, so that its rates are true.
        """
        start, length = calendar.first_edge(first, first_end), calendar.step
        # `over` joins up to half a window to the last one, but a morning is no part of yesterday.
        end = calendar.local(last) + max(length / 2 - _SHORTEST_REST, 0)
        even = cls.over(calendar.local(start), end, length, streams).edges
        inner = calendar.all_actual(pl.Series(even[1:-1])).to_numpy()
        end = last if last > first else start + length
        return cls(np.concatenate([[first], inner, [end]]), length, start)

    @property
    def starts(self) -> Numbers:
        """The time that names each window."""
        return self.edges[:-1] if self.start is None else np.append(self.start, self.edges[1:-1])

    def __len__(self) -> int:
        return len(self.edges) - 1

    @property
    def lengths(self) -> Numbers:
        """The length of each window."""
        return np.diff(self.edges)

    @property
    def middles(self) -> Numbers:
        """The middle of each window."""
        return np.asarray((self.edges[:-1] + self.edges[1:]) / 2)

    def measure(self, streams: Mapping[Any, Items], *metrics: str) -> Figures:
        """Return some metrics of each stream in each window; see `by_stream`."""
        # Floats hold Unix timestamps less precisely than `measure` assumes.
        error = rounding_error(pl.Series(self.edges[[0, -1]]))
        edges = np.append(self.edges[:-1] - error * (error > ROUNDING), self.edges[-1])
        study = Study.of(streams, (-math.inf, edges[-1]))  # earlier work is in no window
        return measure(study, "stream", periods=windows_between(edges), metrics=metrics)

    def by_stream(self, figures: Numbers) -> Numbers:
        """Return the figures of a metric with a row for each stream."""
        return figures.reshape(-1, len(self))

    def sums(self, times: Numbers, values: Numbers | None = None) -> Numbers:
        """Return for each window the sum of the values at its times; without any, their number."""
        is_inside = (times >= self.edges[0] - self._slack) & (times <= self.edges[-1] + self._slack)
        windows = self.numbers(times[is_inside])
        return np.bincount(windows, None if values is None else values[is_inside], len(self))

    def numbers(self, times: Numbers) -> Numbers:
        """Return the number of the window of each time within the period."""
        return self.edges[1:-1].searchsorted(times + self._slack, "right")

    @cached_property
    def _slack(self) -> float:
        return tolerance(pl.Series(self.edges[[0, -1]]), self.length) * self.length

    def means(self, times: Numbers, values: Numbers) -> tuple[Numbers, Numbers]:
        """Return for each window the mean of its values, and their number."""
        counts = self.sums(times)
        return self.sums(times, values) / np.where(counts, counts, np.nan), counts

    def rates(self, times: Numbers) -> tuple[Numbers, Numbers]:
        """Return for each window the number of its times per second, and that number."""
        counts = self.sums(times)
        return counts / self.lengths, counts

    def under_way(self, starts: Numbers, ends: Numbers) -> tuple[Numbers, Numbers]:
        """Return for each window how many spans were open on average, and how many touch it."""
        edges = self.edges - self.edges[0]  # sums of Unix timestamps would lose their decimals

        def passed(times: Numbers) -> tuple[Numbers, Numbers]:
            """Return for each edge the number of earlier times, and the sum of their ages."""
            ordered = np.sort(times - self.edges[0])
            counts = ordered.searchsorted(edges)
            return counts, counts * edges - np.append(0, ordered.cumsum())[counts]

        (begun, since_starts), (ended, since_ends) = passed(starts), passed(ends)
        means = np.diff(since_starts - since_ends) / np.diff(edges)
        return means.round(9).clip(0), begun[1:] - ended[:-1]

    def rows(self, series: list[Measured]) -> pl.DataFrame:
        """Return the table of some series."""
        if not series:
            return pl.DataFrame(schema=SCHEMA)
        labels = pl.DataFrame(
            [one[:4] for one in series], ["subject", "measure", "role", "unit"], orient="row"
        ).with_columns(series=pl.format("{} of {}", "measure", "subject"))
        rows = labels[np.arange(len(series)).repeat(len(self))].with_columns(
            time=np.tile(self.starts, len(series)),
            value=pl.Series(np.concatenate([one.values for one in series]), nan_to_null=True),
            count=np.concatenate([one.counts for one in series]),
        )
        return rows.select(pl.col(name).cast(dtype) for name, dtype in SCHEMA.items())
