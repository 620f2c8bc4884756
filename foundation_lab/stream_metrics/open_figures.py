"""Figures that work of unknown outcome leaves open, and how results show them.

Rankings, searches and plots need a number even then. So such a figure is a number between its
bounds that also carries them. Text shows the bounds, and a frame has null in its place. A p99 of
"at least 66 s" still misses a limit of 50 s, and is worse than one of 20 ms.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

import numpy as np
import polars as pl

from foundation_lab.stream_metrics.items import Items, State
from foundation_lab.stream_metrics.measure import Figures, Key, Metrics, measure
from foundation_lab.stream_metrics.metrics import METRICS
from foundation_lab.stream_metrics.study import Replicate, Study
from foundation_lab.units.values import Bounds, OpenFigure

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping, Sequence

    from polars.datatypes import DataTypeClass

    from foundation_lab.stream_metrics.items import Numbers
    from foundation_lab.stream_metrics.periods import Period

AT_LEAST: Final = "_at_least"
AT_MOST: Final = "_at_most"
"""The suffixes of the columns that have the bounds of another."""

GAPS: Final = "a line has a gap where outcomes are unknown"
"""Lower bounds fall to 0 towards the end of a run, which would look like a recovery."""


def with_numbers(metrics: Metrics, assumed: Metrics | None = None) -> Metrics:
    """Return metrics whose open figures have their `assumed` value, or else their lower bound."""
    figures = {
        name: OpenFigure.between(*bounds, None if assumed is None else assumed.values[name])
        for name, bounds in metrics.ranges.items()
        if math.isnan(metrics.values[name])
    }
    return Metrics({**metrics.values, **figures}, {})


def column_of(figures: Figures, name: str) -> list[float]:
    """Return a metric of all rows, with the lower bound standing in for an open figure."""
    low, high = figures.low[name], figures.high[name]
    column: list[float] = low.tolist()
    for at in np.flatnonzero(np.isnan(figures[name]) & (low < high)):
        column[at] = OpenFigure.between(column[at], high.item(at))
    return column


def as_searched(work: Items) -> Items:
    """Return work as searches take it: what looks stuck has failed, and a backlog has no outcome.

    Lower bounds would hide a hang, whose error rate is at least 0. Of the work that has
    ended, only the known failures count.
    """
    if work.is_unsure is not None:
        work = replace(work, is_unsure=None)
    is_overdue, is_draining = work.is_in(State.OVERDUE), work.is_in(State.DRAINING)
    if not (is_overdue.any() or is_draining.any()):
        return work
    return work.with_state(is_overdue, State.STUCK).with_state(is_draining, State.IN_FLIGHT)


def measure_for_search(
    study: Study,
    *by: Key,
    periods: Sequence[Period] | Numbers | None = None,
    metrics: Collection[str] = METRICS,
) -> list[Metrics]:
    """Return the rows of `measure`, in which open figures have their value `as_searched`."""
    rows = measure(study, *by, periods=periods, metrics=metrics).rows
    if not any(row.ranges for row in rows):
        return rows
    runs = list(map(_searched_run, study.runs))
    assumed = measure(Study(runs), *by, periods=periods, metrics=metrics).rows
    return list(map(with_numbers, rows, assumed))


def _searched_run(run: Replicate) -> Replicate:
    items = {key: work for key, work in run.streams.items() if isinstance(work, Items)}
    return replace(run, streams={key: as_searched(work) for key, work in items.items()})


def bounds_of(value: float) -> Bounds:
    """Return the bounds of any figure, which are equal unless it is open."""
    return value.bounds if isinstance(value, OpenFigure) else Bounds(value, value)


def nearest(before: float, after: float) -> tuple[float, float]:
    """Return the least change that two figures allow, which is none if their bounds overlap."""
    old, new = bounds_of(before), bounds_of(after)
    if new.low > old.high:
        return float(old.high), float(new.low)
    if new.high < old.low:
        return float(old.low), float(new.high)
    if math.isnan(before) or math.isnan(after):
        return before, after
    return float(before), float(before)


def gap_between(before: float, after: float) -> float:
    """Return the size of the `nearest` change.

    >>> gap_between(OpenFigure.between(66, math.inf), 2), gap_between(OpenFigure.between(1, 3), 2)
    (-64.0, 0.0)
    """
    before, after = nearest(before, after)
    return 0.0 if before == after else after - before  # both may be infinite


def went(before: float, after: float, *, up: bool) -> bool:
    """Return whether a figure moved in a direction, whatever the work of unknown outcome does."""
    before, after = nearest(before, after)
    return after > before if up else after < before


def has_open(values: Iterable[Any]) -> bool:
    """Return whether any value of a column is open."""
    return OpenFigure in map(type, values)


def without_open(values: Sequence[Any]) -> list[Any]:
    """Return the values of a column, with ``None`` for those that are open."""
    if not has_open(values):
        return list(values)
    return [None if isinstance(value, OpenFigure) else value for value in values]


def with_bounds(frame: pl.DataFrame, columns: Mapping[str, Sequence[Any]]) -> pl.DataFrame:
    """Return a frame without the open figures of some columns, followed by their bounds."""
    for name, values in columns.items():
        dtype = frame.schema[name].base_type()
        if bounds := bound_columns(name, values, dtype):
            certain = pl.Series(name, without_open(values), pl.Float64, strict=False)
            frame = frame.with_columns(certain.fill_nan(None).cast(dtype), *bounds)
    return frame


def bound_columns(name: str, values: Sequence[Any], dtype: DataTypeClass) -> list[pl.Series]:
    """Return the columns with the bounds of another, or none if all its figures are certain.

    They are null beside a certain figure, and so is an infinite upper bound.
    """
    if not has_open(values):
        return []
    ends = zip(*(getattr(value, "bounds", (None, None)) for value in values), strict=True)
    return [
        pl.Series(name + suffix, own, pl.Float64).replace(math.inf, None).cast(dtype)
        for suffix, own in zip((AT_LEAST, AT_MOST), ends, strict=True)
    ]
