"""Computes the samples of one metric at regular ticks from its events.

A sample covers the events up to and including its tick. If more events arrive at the instant of the
last tick, that sample is recomputed. Values are summed in event order, first within a tick and then
across ticks, so a sample does not depend on how often it was computed.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, ClassVar, Generic, NamedTuple, TypeVar

import numpy as np

from foundation_lab.recording.aggregates.tally import Texts
from foundation_lab.recording.metrics.distributions import Distributions
from foundation_lab.recording.metrics.grouping import Labels, Numbering, matches
from foundation_lab.telemetry.metrics.metric import Counter, Gauge, Histogram, Metric, Summary
from foundation_lab.telemetry.promql.notation import number_text
from foundation_lab.telemetry.unmatched import Selection, WantedTexts
from foundation_lab.units.instants import latest

if TYPE_CHECKING:
    from numpy.typing import NDArray

    from foundation_lab.recording.aggregates.sketch import Floats
    from foundation_lab.recording.metrics.grouping import Ints
    from foundation_lab.recording.metrics.rows import NamedEvents, Wanted

    Block = NDArray[np.float64]
    """One row per series, one column per tick; NaN before a series begins."""


class Levels:
    """Samples of series in the last `keep` ticks; ``None`` keeps all.

    The ticks from `begin` to before `end` are in memory.
    """

    def __init__(self, keep: int | None) -> None:
        self.begin = self.end = 0
        self._keep = keep
        self._cells = np.full((0, 0), np.nan)

    def before(self, tick: int, series: int) -> Floats:
        """Return the samples of the tick before `tick`, NaN for series that did not exist."""
        samples = np.full(series, np.nan)
        if self.begin < tick <= self.end:
            known = self._cells[:, tick - 1 - self.begin]
            samples[: min(series, len(known))] = known[:series]
        return samples

    def put(self, tick: int, block: Block) -> None:
        """Store samples from `tick` on, in place of earlier ones from there."""
        if self.begin == self.end:
            self.begin = tick
        self.end = tick + block.shape[1]
        late = max(0, self.first - tick)  # more ticks than are kept
        tick, block = tick + late, block[:, late:]
        rows, columns = self._cells.shape
        if len(block) > rows or self.end - self.begin > columns:
            self._grow(len(block), tick)
        self._cells[: len(block), tick - self.begin : self.end - self.begin] = block

    def hold(self, tick: int, width: int) -> None:
        """Repeat the samples of the tick before `tick`."""
        self.put(tick, self.before(tick, len(self._cells))[:, None].repeat(width, axis=1))

    def between(self, begin: int, end: int) -> tuple[int, Block]:
        """Return the samples of the ticks from `begin` to before `end`, and the first such tick."""
        begin = max(begin, self.first)
        end = max(begin, min(end, self.end))
        return begin, self._cells[:, begin - self.begin : end - self.begin]

    @property
    def first(self) -> int:
        """The first tick that is kept."""
        return self.begin if self._keep is None else max(self.begin, self.end - self._keep)

    def _grow(self, rows: int, tick: int) -> None:
        """Replace the array by a larger one that holds the ticks to keep before `tick`."""
        begin, known = self.first, len(self._cells)
        cells = np.full(
            (known if rows <= known else max(rows, 2 * known), 2 * (self.end - begin) + 16), np.nan
        )
        cells[:known, : tick - begin] = self._cells[:, begin - self.begin : tick - self.begin]
        self.begin, self._cells = begin, cells


M = TypeVar("M", bound=Metric)


class Exposed(NamedTuple):
    """Samples under one name.

    Attributes:
        levels: The samples; the rows of a series are consecutive.
        label: The name of the label by which the parts differ, such as ``le``, if any.
        parts: The values of that label; each has a row.
        rows: The number of rows of a series.
    """

    levels: Levels
    label: str | None = None
    parts: tuple[str, ...] = ("",)
    rows: int = 1

    def row(self, series: int) -> int:
        """Return the row of the first part of a series; the parts are its last rows."""
        return (series + 1) * self.rows - len(self.parts)


class SeriesEvents(NamedTuple):
    """The time, the number of the series and the value of each event."""

    times: Floats
    series: Ints
    values: Floats


class TickEvents(NamedTuple):
    """The events of `width` ticks from `first` on; see `SeriesEvents`.

    `columns` has the tick of each event, counted from `first`.
    """

    first: int
    width: int
    columns: Ints
    series: Ints
    values: Floats


class MetricTrack(ABC, Generic[M]):
    """The samples of one metric; `every` and `keep` are those of `Samples`.

    Attributes:
        tick: The next tick.
        series: The number of each series by its label values.
        exposed: The samples by the name under which rules find them.
        problems: Why events were ignored or lack a label, as the rest of a warning.
        wanted: The texts in its conditions, some of which may be misspelt.
        skips_negatives: Whether negative values are ignored instead of ending the run.
        has_events: Whether any event was fed.
        has_values: Whether any of them had a value.
    """

    holds: ClassVar[bool] = True
    """Whether samples stay the same without events."""

    def __init__(self, metric: M, every: float, keep: int | None) -> None:
        self.metric = metric
        self.tick = 0
        self.problems = {
            f"cannot apply its condition on {field!r}. In where=, pass a value, a list or a range."
            for field, wanted in metric.where.items()
            if isinstance(wanted, Mapping) or callable(wanted)
        }
        title = f"{type(metric).__name__} {metric.name!r}"
        self.wanted = WantedTexts(Selection(title, metric.event, is_pattern=False), metric.where)
        self.skips_negatives = False
        self.has_events = self.has_values = False
        self.series: dict[Labels, int] = {}
        self._numbering = Numbering(self.series)
        self._every = every
        self._events: list[SeriesEvents] = []
        self._last: SeriesEvents | None = None  # the events of the last tick
        self.exposed = dict(zip(metric.names, self._expose(keep), strict=True))

    def feed(self, rows: NamedEvents) -> None:
        """Add events, in order of their times."""
        metric, times = self.metric, rows.times
        fields = [rows.texts[field] for field in metric.by]
        values = np.ones(len(times)) if metric.value is None else rows.numbers[metric.value]
        tests = [matches(rows.texts[field], wanted) for field, wanted in metric.where.items()]
        for field, missing in self.wanted.missing.items():
            codes, known = rows.texts[field].codes, rows.texts[field].texts
            for code in np.unique(codes[codes >= 0]).tolist() if missing else ():
                self.wanted.see(field, known[code])
        if metric.value is not None:
            tests.append(~np.isnan(values))
        self.has_events |= len(times) > 0
        self.has_values = self.has_values or not np.isnan(values).all()
        self._note_unusable(rows.unusable)
        if tests:
            chosen = np.logical_and.reduce(tests)
            if self.skips_negatives and (values[chosen] < 0).any():
                chosen &= values >= 0
                self.problems.add(
                    f"ignored negative values of {metric.value!r}, because a counter cannot "
                    "decrease. Use a Gauge or a Histogram."
                )
            if not chosen.all():
                times, values = times[chosen], values[chosen]
                fields = [Texts(texts.codes[chosen], texts.texts) for texts in fields]
        if len(times):
            self._events.append(
                SeriesEvents(times, self._numbering.numbers(fields, len(times)), values)
            )

    def advance(self, last: int) -> None:
        """Calculate the samples up to a tick."""
        begin = latest((self.tick - 1) * self._every)
        if self._last is not None and self._events and self._events[0].times[0] <= begin:
            self._events.insert(0, self._last)  # more events at the instant of the last tick
            self.tick -= 1
        width = last + 1 - self.tick
        if width <= 0:
            return
        if self.holds and not self._events and self._last is not None:
            for exposed in self.exposed.values():
                exposed.levels.hold(self.tick, width)
            self.tick, self._last = last + 1, _NONE
            return
        if len(self._events) == 1:
            times, series, values = self._events[0]
        else:
            times, series, values = map(np.concatenate, zip(_NONE, *self._events, strict=True))
        if width == 1 and (not len(times) or times[-1] <= latest(last * self._every)):
            # In a running simulation, all new events belong to the next tick.
            columns, final, due = np.zeros(len(times), np.int64), 0, len(times)
        else:
            ends = np.array([latest(tick * self._every) for tick in range(self.tick, last + 1)])
            columns = ends.searchsorted(times)
            final, due = columns.searchsorted((width - 1, width))
        self._calculate(TickEvents(self.tick, width, columns[:due], series[:due], values[:due]))
        self._last = SeriesEvents(times[final:due], series[final:due], values[final:due])
        self._events = (
            [SeriesEvents(times[due:], series[due:], values[due:])] if due < len(times) else []
        )
        self.tick = last + 1

    def _note_unusable(self, unusable: Wanted) -> None:
        if self.metric.value in unusable.numbers:
            self.problems.add(
                f"ignored values of {self.metric.value!r} that are not numbers. Emit an int, "
                "float, Decimal or timedelta."
            )
        for field in unusable.texts:
            if field in self.metric.fields:
                self.problems.add(
                    f"treated values of {field!r} as missing, because non-integer numbers and "
                    "collections cannot be labels. Emit a string, bool or integer."
                )

    def _expose(self, keep: int | None) -> tuple[Exposed, ...]:
        return (Exposed(Levels(keep)),)

    @abstractmethod
    def _calculate(self, period: TickEvents) -> None:
        """Calculate the samples of the next ticks."""

    def _add(self, exposed: Exposed, period: TickEvents) -> None:
        """Add values to running totals, in which each part includes the parts before it."""
        first, width, columns, places, values = period
        series, parts = len(self.series), len(exposed.parts)
        cells, size = places * width + columns, series * parts * width
        sums: NDArray[np.float64] = np.bincount(cells, values, size).astype(float, copy=False)
        sums = sums.reshape(series, parts, width)
        if parts > 1:
            sums = sums.cumsum(axis=1)
        totals = sums.reshape(-1, width)
        before = exposed.levels.before(first, len(totals))
        new = np.isnan(before)
        has_new = new.any()
        if has_new:
            before[new] = 0.0
        totals[:, 0] += before
        if width > 1:
            totals = totals.cumsum(axis=1)
        if has_new and self.metric.by:  # a series without labels is known before its first event
            seen = np.bincount(cells, minlength=size).reshape(series, parts, width).any(axis=1)
            exists = np.logical_or.accumulate(seen.repeat(parts, axis=0), axis=1)
            totals[new[:, None] & ~exists] = np.nan
        exposed.levels.put(first, totals)


_NONE = SeriesEvents(np.empty(0), np.empty(0, dtype=np.int64), np.empty(0))


class CounterTrack(MetricTrack[Counter]):
    """The running total of a counter."""

    def _calculate(self, period: TickEvents) -> None:
        if not self.metric.by:
            self.series.setdefault((), 0)
        if (period.values < 0).any():
            place = int(np.argmax(period.values < 0))
            tick = (int(period.columns[place]) + period.first) * self._every
            raise ValueError(
                f"Counter {self.metric.name!r} received {period.values[place]:g} in the "
                f"{self._every:g} s before {tick:g} s, but a counter cannot decrease. Use a Gauge "
                "instead."
            )
        (total,) = self.exposed.values()
        self._add(total, period)


class GaugeTrack(MetricTrack[Gauge]):
    """The last value, which holds until the next one."""

    def _calculate(self, period: TickEvents) -> None:
        (exposed,) = self.exposed.values()
        block = np.full((len(self.series), period.width + 1), np.nan)
        block[:, 0] = exposed.levels.before(period.first, len(self.series))
        block[period.series, period.columns + 1] = period.values  # of several, the last one remains
        places = np.where(np.isnan(block), 0, np.arange(period.width + 1))
        held = np.take_along_axis(block, np.maximum.accumulate(places, axis=1), axis=1)
        exposed.levels.put(period.first, held[:, 1:])


class HistogramTrack(MetricTrack[Histogram]):
    """Cumulative counts by upper bound, the sum and the count."""

    def _expose(self, keep: int | None) -> tuple[Exposed, ...]:
        bounds = (*map(number_text, self.metric.buckets), "+Inf")
        buckets = Exposed(Levels(keep), "le", bounds, len(bounds))
        return buckets, Exposed(Levels(keep)), Exposed(buckets.levels, rows=len(bounds))

    def _calculate(self, period: TickEvents) -> None:
        if not self.metric.by:
            self.series.setdefault((), 0)
        series, values = period.series, period.values
        buckets, total, _ = self.exposed.values()  # the count is that of the last bucket
        places = series * len(buckets.parts) + np.searchsorted(self.metric.buckets, values)
        self._add(buckets, period._replace(series=places, values=np.ones(len(values))))
        self._add(total, period)


class SummaryTrack(MetricTrack[Summary]):
    """Quantiles of the values in a window that ends with the tick."""

    holds: ClassVar[bool] = False

    def _expose(self, keep: int | None) -> tuple[Exposed, ...]:
        self._window = max(1, round(self.metric.window / self._every))
        self._distributions = Distributions(None if keep is None else keep + self._window)
        quantiles = tuple(map(number_text, self.metric.quantiles))
        return (Exposed(Levels(keep), "quantile", quantiles, len(quantiles)),)

    def _calculate(self, period: TickEvents) -> None:
        first, width, columns, series, values = period
        self._distributions.put(first, columns + first, series, values)
        (exposed,) = self.exposed.values()
        quantiles = self.metric.quantiles
        block = np.full((len(self.series), len(quantiles), width), np.nan)
        for column in range(width):
            end = first + column + 1
            for number in self.series.values():
                found = self._distributions.between(end - self._window, end, number)
                if found.count:
                    block[number, :, column] = [found.quantile(q) for q in quantiles]
        exposed.levels.put(first, block.reshape(-1, width))


def track_of(metric: Metric, every: float, keep: int | None) -> MetricTrack[Any]:
    """Return the track of a metric; see `MetricTrack`."""
    kinds: dict[type[Metric], type[MetricTrack[Any]]] = {
        Counter: CounterTrack,
        Gauge: GaugeTrack,
        Histogram: HistogramTrack,
        Summary: SummaryTrack,
    }
    kind = next(kinds[cls] for cls in type(metric).__mro__ if cls in kinds)
    return kind(metric, every, keep)
