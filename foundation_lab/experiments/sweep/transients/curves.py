"""The mean latency of each stream over the course of a run, and its mean across seeds."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.rows import require_calls
from foundation_lab.analytics.series.grid import Grid
from foundation_lab.analytics.series.seed_means import mean_of
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.analytics.utilisation.reading import period_of
from foundation_lab.recording.faults.periods import fault_spans
from foundation_lab.recording.frames.time_units import has_unknown_unit
from foundation_lab.stream_metrics.items import Items
from foundation_lab.units.values import NUMBER, SECONDS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.stats.floats import Numbers
    from foundation_lab.recording.recording import Recording
    from foundation_lab.units.formatting import Unit


class Course(NamedTuple):
    """The edges of some windows, and the mean in each; NaN if a window has none."""

    edges: Numbers
    values: Numbers

    @property
    def middles(self) -> Numbers:
        """The middle of each window."""
        return np.asarray((self.edges[:-1] + self.edges[1:]) / 2)

    def at(self, times: Numbers) -> Numbers:
        """Return the means of the windows that contain some times."""
        is_inside = (self.edges[0] <= times) & (times <= self.edges[-1])
        return np.where(is_inside, self.values[self.edges[1:-1].searchsorted(times)], np.nan)


class InjectedFault(NamedTuple):
    """An injected fault."""

    start: float
    end: float
    kind: str
    service: str


class Curves(NamedTuple):
    """The curves of one run.

    Attributes:
        by_stream: The curve of each stream, or of each list that a model function returned.
        unit: The unit of their values, as `time_series` writes it. Lists have plain numbers.
        has_times: Whether the values have times, and not only an order.
        clock_unit: The unit of the run's `Clock`, if it has one.
        faults: Its injected faults.
    """

    by_stream: dict[str, Course]
    unit: str
    has_times: bool = True
    clock_unit: Unit | None = None
    faults: Sequence[InjectedFault] = ()

    @property
    def are_lists(self) -> bool:
        """Whether the run is the lists that a model function returned."""
        return self.unit == NUMBER


def curves_of(run: Recording | pl.DataFrame, windows: int) -> Curves:
    """Return the curves of a run, each with this many windows.

    Raises:
        ValueError: The run has no work.
    """
    if isinstance(run, pl.DataFrame):
        return _of_lists(run, windows)
    streams = {stream.name: stream.items for stream in streams_of(run)}
    if not streams:
        require_calls(run)
    begin, end = period_of(run)
    if np.isinf(end):  # a SimPy model ran until an infinite timeout ended
        end = max(items.start.max(initial=begin) for items in streams.values())
    return Curves(
        _measured(streams, begin, end, windows),
        "model time" if has_unknown_unit(run) else SECONDS,
        clock_unit=run.clock.unit,
        faults=[
            InjectedFault(*row) for row in fault_spans(run).select(*InjectedFault._fields).rows()
        ],
    )


def band(courses: Sequence[Course]) -> pl.DataFrame:
    """Return the middle `time` of each window, and the mean `value` with `low` and `high`."""
    # Runs that end when their work is done differ in length; the median one gives the windows.
    middles = sorted(courses, key=lambda course: course.edges[-1])[len(courses) // 2].middles
    by_window = np.array([course.at(middles) for course in courses]).T
    rows = [mean_of(values)[:3] for values in by_window]
    ends = pl.DataFrame(rows, dict.fromkeys(("value", "low", "high"), pl.Float64), orient="row")
    return ends.insert_column(0, pl.Series("time", middles))


def _of_lists(lists: pl.DataFrame, windows: int) -> Curves:
    names = ["duration"] if "duration" in lists else lists.drop("time", strict=False).columns
    has_times = "time" in lists
    times = lists["time"].to_numpy() if has_times else np.arange(len(lists), dtype=np.float64)
    is_timed = np.isfinite(times)
    times, none_failed = times[is_timed], np.zeros(is_timed.sum(), bool)
    streams = {
        name: Items.finished(times, lists[name].to_numpy()[is_timed], none_failed) for name in names
    }
    begin, end = (times.min(), times.max()) if len(times) else (0.0, 0.0)
    return Curves(_measured(streams, begin, end, windows), NUMBER, has_times)


def _measured(streams: dict[str, Items], begin: float, end: float, count: int) -> dict[str, Course]:
    grid = Grid(np.linspace(begin, end, count + 1), (end - begin) / count)
    means = grid.by_stream(grid.measure(streams, "mean").drawn("mean"))
    return {name: Course(grid.edges, own) for name, own in zip(streams, means, strict=True)}
