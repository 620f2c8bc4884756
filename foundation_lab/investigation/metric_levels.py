"""Describes a recording that has metrics but no requests.

The meaning of a metric is unknown, so these sentences only describe it and never report a problem.
They omit labels, which a page may have to redact.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.analyses.api import trends
from foundation_lab.analytics.analyses.trends.templates import Shape
from foundation_lab.analytics.series.table import series_of
from foundation_lab.analytics.stats.decision import is_large_change
from foundation_lab.recording.manifest.schema import SAMPLE
from foundation_lab.units.formatting import nice_width, number_text
from foundation_lab.units.values import PER_SECOND

if TYPE_CHECKING:
    from foundation_lab.recording.events import Events

_MOST_LISTED: Final = 3
"""The metrics that are described. The others are only counted."""

_MOST_WINDOWS: Final = 500
"""A chart of a report shows no more values of a metric."""

_SECTIONS: Final = 10
"""The parts of a series whose medians are its levels. A briefer event is left to the charts."""

_FEWEST_VALUES: Final = 3
"""The values in each part; the median of fewer is a single sample."""

_DESCRIBED: Final = 0.5
"""The share of a series' range of levels from which a single step describes it."""


def course_of_metrics(recording: Events) -> str:
    """Return a clause on the metrics whose level doubles or halves, the largest change first."""
    table = series_of(recording.frame(SAMPLE))
    span = table.window * table.rows["time"].n_unique()
    if span > _MOST_WINDOWS * table.window:
        table = series_of(table.rows, nice_width(span, _MOST_WINDOWS))
    values = table.rows.drop_nulls("value")
    levels = _levels(values)
    if levels.is_empty():
        return "there are too few samples to see a change"
    changed = [row for row in levels.to_dicts() if is_large_change(row["low"], row["high"])]
    if not changed:
        return "the level of no metric doubles or halves"
    of_metrics = {row["measure"]: row for row in reversed(changed)}  # the largest of each
    largest = [row for row in changed if of_metrics[row["measure"]] is row]
    clauses = [
        _course(recording, values.filter(series=row["series"]), row["low"], row["high"])
        for row in largest[:_MOST_LISTED]
    ]
    if others := len(largest[_MOST_LISTED:]):
        clauses.append(f"the level doubles or halves in {others:,} more")
    return "; ".join(clauses)


def _levels(values: pl.DataFrame) -> pl.DataFrame:
    """Return the `low` and the `high` level of each series, the largest relative change first."""
    sections = (pl.len() // _FEWEST_VALUES).clip(upper_bound=_SECTIONS)
    section = (pl.int_range(pl.len()) * sections // pl.len()).over("series")
    low, high = pl.col("low"), pl.col("high")
    return (
        values.group_by("series", "measure", section.alias("section"), maintain_order=True)
        .agg(pl.median("value"))
        .group_by("series", "measure", maintain_order=True)
        .agg(low=pl.min("value"), high=pl.max("value"), sections=pl.len())
        .filter(pl.col("sections") > 1)
        .sort((low - high) / pl.max_horizontal(low.abs(), high.abs()), maintain_order=True)
    )


def _course(recording: Events, series: pl.DataFrame, low: float, high: float) -> str:
    """Return the largest step of one series, or its range if it changes gradually."""
    measure, subject, unit = series.select("measure", "subject", "unit").row(0)
    name = f"the rate of {measure}" if unit == PER_SECOND else measure
    name = name if subject is None else f"one series of {name}"
    step = _step(series.select("time", "value"))
    if step is None or abs(step.after - step.before) < _DESCRIBED * (high - low):
        return f"the level of {name} ranges from {number_text(low)} to {number_text(high)}"
    return (
        f"{name} {'rose' if step.after > step.before else 'fell'} from {number_text(step.before)} "
        f"to {number_text(step.after)} at {recording.clock.text(step.time)}"
    )


class _Step(NamedTuple):
    time: float
    before: float
    after: float


def _step(series: pl.DataFrame) -> _Step | None:
    """Return the first sample after the largest abrupt change of `lab.trends`, and both levels."""
    is_abrupt = pl.col("shape").is_in([Shape.STEP.value, Shape.TEMPORARY.value])
    changes = trends(series).frame.filter(is_abrupt)
    if changes.is_empty():
        return None
    start = changes.sort((pl.col("value") - pl.col("baseline")).abs())["start"][-1]
    # `trends` dates a change by its windows, each of which holds several samples.
    reach = max(len(series) // _SECTIONS, _FEWEST_VALUES)
    place = int(np.searchsorted(series["time"].to_numpy(), start))
    times, values = series[max(place - reach, 0) : place + reach].to_numpy().T
    # Deviations from the mean have one sign before a step and the other after it, so their running
    # sum is furthest from 0 at the step: 1, 1, 1, 5 gives -1, -2, -3.
    split = int(np.abs(np.cumsum(values - values.mean())[:-1]).argmax()) + 1
    return _Step(times[split], float(np.median(values[:split])), float(np.median(values[split:])))
