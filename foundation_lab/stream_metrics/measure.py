"""`measure`, the only code that evaluates the metrics."""

from __future__ import annotations

import math
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias

import numpy as np

from foundation_lab.stream_metrics.metrics import METRICS, UNITS
from foundation_lab.stream_metrics.study import Study
from foundation_lab.stream_metrics.tally import RunWork, Tally, lengths_of, tally_of
from foundation_lab.units.values import COUNT, Bounds

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping, Sequence

    from foundation_lab.stream_metrics.items import Items, Numbers
    from foundation_lab.stream_metrics.metrics import Metric
    from foundation_lab.stream_metrics.periods import Period
    from foundation_lab.stream_metrics.study import Replicate

Key: TypeAlias = Literal["setting", "seed", "stream"]

_INVISIBLE: Final = 1e-3
"""Bounds within this relative distance give one figure, because results show three digits."""

_LATENCIES_AT_ONCE: Final = 10_000_000
"""Overlapping windows repeat each latency many times, so only this many are sorted together."""


def measure(
    study: Study,
    *by: Key,
    periods: Sequence[Period] | Numbers | None = None,
    metrics: Iterable[str | Metric] = METRICS,
) -> Figures:
    """Return metrics for each group of work. Whatever `by` does not name is pooled.

    Args:
        study: The work.
        by: The keys of the groups, which are in order of first appearance.
        periods: The start and end of some periods, which may overlap. Each group then has a row for
            each of them, one after the other.
        metrics: The metrics to evaluate, as names in `METRICS` or as definitions.

    >>> from foundation_lab.stream_metrics.items import Items
    >>> web = Items.finished(np.array([1.0, 59.0]), np.array([1.0, 2.0]), np.zeros(2, bool))
    >>> minutes = measure(Study.of({"web": web}, (0, 120)), "stream", periods=[(0, 60), (60, 120)])
    >>> minutes["count"].tolist(), minutes["finished"].tolist(), minutes["p50"].tolist()
    ([2.0, 0.0], [1.0, 1.0], [1.5, nan])
    """
    edges = np.array([(-math.inf, math.inf)] if periods is None else periods, float).reshape(-1, 2)
    keys, tally = _tallied(study, by, edges)
    wanted = [METRICS[each] if isinstance(each, str) else each for each in metrics]
    bounds = np.concatenate([_bounds(part, wanted) for part in _in_parts(tally)], axis=2)
    low, high = ({one.name: row for one, row in zip(wanted, side, strict=True)} for side in bounds)
    return Figures([key for key in keys for _ in edges], low, high, tally)


def measure_stream(
    work: Items, horizon: Period, start: float = -math.inf, end: float = math.inf
) -> Metrics:
    """Return all metrics of one stream in one period, by default the whole run."""
    return measure(Study.of({"": work}, horizon), periods=[(start, end)]).rows[0]


def measure_tally(
    tally: Tally, metrics: Iterable[str | Metric] = METRICS, *, missing: int = 0
) -> Metrics:
    """Return metrics of a tally that has one row, including its `seconds`.

    Up to `missing` further items may belong to it, such as the unreadable records of a log. The
    bounds then span all from none of them to every one, with any outcome.

    >>> measure_tally(Tally.of_durations(np.ones(160)), missing=40).bounds("error_rate")
    Bounds(low=0.0, high=0.2)
    """
    cases = [tally, tally.with_missing(missing)] if missing else [tally]
    study = Study.of(dict(enumerate(cases)), (0, tally.seconds.item()))
    figures = measure(study, "stream", metrics=metrics)
    if missing:
        low = {name: np.fmin.reduce(each, keepdims=True) for name, each in figures.low.items()}
        high = {name: np.fmax.reduce(each, keepdims=True) for name, each in figures.high.items()}
        figures = Figures([()], low, high, cases[-1])
    return figures.rows[0]


@dataclass(frozen=True)
class Figures:
    """The result of `measure`, with an entry for each row. Undefined figures are NaN.

    Attributes:
        keys: The values of `by`.
        low: The lower bound of each metric, by name. Without unknown outcomes, it is the figure.
        high: The upper bound.
        tally: What they were computed from.
    """

    keys: Sequence[tuple[Any, ...]]
    low: Mapping[str, Numbers]
    high: Mapping[str, Numbers]
    tally: Tally

    def __getitem__(self, name: str) -> Numbers:
        """Return the figures of a metric, with NaN where its bounds differ visibly."""
        return self._values[name]

    def rows_between(self, first: int, last: int) -> Figures:
        """Return some successive rows, such as those of one stream."""
        low, high = (
            {name: column[first:last] for name, column in side.items()}
            for side in (self.low, self.high)
        )
        return Figures(self.keys[first:last], low, high, self.tally[first:last])

    def drawn(self, name: str) -> Numbers:
        """Return the lower bounds of a metric, with NaN where most outcomes are unknown.

        There, the bound is just the age of the waiting work. It falls towards the end of an
        overloaded run, which in a chart would look like a recovery.
        """
        is_mostly_unknown = 2 * (self.tally.unknown.size + self.tally.unsure) > self.tally.count
        return np.where(is_mostly_unknown, self[name], self.low[name])

    @cached_property
    def rows(self) -> list[Metrics]:
        """The same figures by row."""
        columns = {name: _as_numbers(name, column) for name, column in self._values.items()}
        rows = [dict(zip(columns, row, strict=True)) for row in zip(*columns.values(), strict=True)]
        bounds: list[dict[str, Bounds]] = [{} for _ in rows]
        for name, low in self.low.items() if self.tally.has_bounds else ():
            for at in np.flatnonzero(low < self.high[name]):
                bounds[at][name] = Bounds(low.item(at), self.high[name].item(at))
        return list(map(Metrics, rows, bounds))

    @cached_property
    def _values(self) -> dict[str, Numbers]:
        values = dict(self.low)
        if self.tally.has_bounds:
            for name, low in self.low.items():
                is_close = np.isclose(self.high[name], low, rtol=_INVISIBLE, atol=0)
                values[name] = np.where(is_close, low, np.nan)
        return values


@dataclass(frozen=True)
class Metrics:
    """One row of `Figures`. Each metric is an attribute, as in ``row.p99``.

    Attributes:
        values: The figure of each metric, or NaN if it is undefined or its bounds differ visibly.
        ranges: The bounds of those metrics that unknown outcomes could change at all.
    """

    values: Mapping[str, Any]
    ranges: Mapping[str, Bounds]

    if TYPE_CHECKING:  # the types of those that the code reads by name
        count: int = field(init=False)
        started: int = field(init=False)
        failed: int = field(init=False)
        stuck: int = field(init=False)
        in_flight: int = field(init=False)
        error_rate: float = field(init=False)
        throughput: float = field(init=False)
        mean: float = field(init=False)
        p50: float = field(init=False)
        p95: float = field(init=False)
        p99: float = field(init=False)
    else:

        def __getattr__(self, name: str) -> float:
            if name not in METRICS:
                raise AttributeError(name)
            return self.values[name]

    def bounds(self, name: str) -> Bounds:
        """Return the bounds of a metric, which are equal if its figure is certain."""
        return self.ranges.get(name, Bounds(self.values[name], self.values[name]))


def _tallied(study: Study, by: Sequence[str], edges: Numbers) -> tuple[list[Any], Tally]:
    """Return the key of each group, and a tally with a row for each group and period."""
    parts, keys = list[RunWork | Tally](), []
    seconds: dict[tuple[Any, ...], Numbers] = {}
    of_runs = [name for name in by if name != "stream"]
    run_keys = {}
    for run in study.runs:
        periods = edges.clip(*run.selected)
        names = {"setting": run.setting, "seed": run.seed}
        run_key = tuple(names[name] for name in of_runs)
        # A stream without work in one seed had no throughput there, so that seed's time counts.
        length = lengths_of(periods.clip(*run.horizon))
        seconds[run_key] = seconds.get(run_key, 0) + length
        for stream, work in run.streams.items():
            parts.append(_part(work, run, periods))
            keys.append(tuple(stream if name == "stream" else names[name] for name in by))
            run_keys[keys[-1]] = run_key

    tally = _stacked(parts)
    if len(run_keys) < len(keys):
        first_rows = {key: number * len(edges) for number, key in enumerate(run_keys)}
        targets = np.add.outer([first_rows[key] for key in keys], np.arange(len(edges)))
        tally = tally.pooled(targets.ravel(), len(run_keys) * len(edges))
    lengths = np.concatenate([np.empty(0), *(seconds[key] for key in run_keys.values())])
    return list(run_keys), replace(tally, seconds=lengths)


def _stacked(parts: Sequence[RunWork | Tally]) -> Tally:
    """Return the rows of all parts. Tallying many together costs little more than one alone."""
    of_items = [part for part in parts if isinstance(part, RunWork)]
    if parts and len(of_items) == len(parts):
        return tally_of(*of_items)
    return Tally.stacked([tally_of(one) if isinstance(one, RunWork) else one for one in parts])


def _part(work: Items | Tally, run: Replicate, periods: Numbers) -> RunWork | Tally:
    if not isinstance(work, Tally):
        return RunWork(work, run.horizon, periods)
    if run.tallied:
        rows = {period: row for row, period in enumerate(run.tallied)}
        return work.taken([rows[start, end] for start, end in periods.tolist()])
    if len(periods) != 1 or periods[0, 0] > run.horizon[0] or periods[0, 1] < run.horizon[1]:
        raise ValueError("A run that kept only totals has no periods. Use keep='events'.")
    return work


def _in_parts(tally: Tally) -> Iterator[Tally]:
    parts = tally.latencies.size.cumsum() // _LATENCIES_AT_ONCE
    if not parts.any():
        yield tally
        return
    for first, last in pairwise([0, *(np.flatnonzero(np.diff(parts)) + 1), len(tally)]):
        yield tally[first:last]


def _bounds(tally: Tally, metrics: Sequence[Metric]) -> Numbers:
    """Return the lower and the upper bounds, each with a row for each metric."""
    with np.errstate(divide="ignore", invalid="ignore"):
        values = np.array(
            [[one.value(case) for one in metrics] for case in tally.extremes()], float
        )
    return np.array([np.fmin.reduce(values), np.fmax.reduce(values)])


def _as_numbers(name: str, column: Numbers) -> list[Any]:
    if UNITS.get(name) != COUNT:
        return list(column.tolist())
    return [value if math.isnan(value) else int(value) for value in column.tolist()]
