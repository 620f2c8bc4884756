"""The curve of a metric over the course of a run, and the band around its mean across seeds."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import polars as pl

from foundation_lab.analytics.stats.floats import Numbers
from foundation_lab.experiments.across_seeds.work import Subject
from foundation_lab.presentation.values import NUMBER, SECONDS
from foundation_lab.recording.aggregates import intervals


class Course(NamedTuple):
    """The edges of some windows, and the mean in each; NaN if a window has none."""

    edges: Numbers
    values: Numbers

    @classmethod
    def of(
        cls, times: Numbers, values: Numbers, period: tuple[float, float], windows: int
    ) -> Course:
        """Return the mean of the values in each window of a period."""
        edges, order = np.linspace(*period, windows + 1), np.argsort(times, kind="stable")
        parts = np.split(values[order], times[order].searchsorted(edges[1:-1]))
        return cls(edges, np.array([own.mean() if len(own) else np.nan for own in parts]))

    def at(self, times: Numbers) -> Numbers:
        """Return the means of the windows that contain some times."""
        is_inside = (self.edges[0] <= times) & (times <= self.edges[-1])
        return np.where(is_inside, self.values[self.edges[1:-1].searchsorted(times)], np.nan)


def band(courses: Sequence[Course], confidence: float) -> pl.DataFrame:
    """Return the middle `time` of each window, and the mean `value` with `low` and `high`."""
    # Runs that end when their work is done differ in length; the median one gives the windows.
    edges = sorted((course.edges for course in courses), key=lambda own: own[-1])[len(courses) // 2]
    middles = (edges[:-1] + edges[1:]) / 2
    by_window = np.array([course.at(middles) for course in courses]).T
    rows = [mean_of(values, confidence, is_share=False) for values in by_window]
    ends = pl.DataFrame(rows, dict.fromkeys(("value", "low", "high"), pl.Float64), orient="row")
    return ends.insert_column(0, pl.Series("time", middles))


def mean_of(
    values: Numbers, confidence: float, *, is_share: bool
) -> tuple[float | None, float | None, float | None]:
    """Return the mean of the values that are known, and the ends of its interval."""
    known = values[np.isfinite(values)]
    mean, low, high, _ = (intervals.share if is_share else intervals.mean)(
        known.tolist(), confidence
    )
    if low is not None and known.min() >= 0:  # a latency, a rate or a queue
        low = max(low, 0.0)
    return mean, low, high


def line(
    courses: Sequence[Course], series: str, setting: str, unit: str, confidence: float
) -> pl.DataFrame:
    """Return a `band` as rows of `AcrossSeeds.lines`."""
    return band(courses, confidence).with_columns(
        series=pl.lit(series), setting=pl.lit(setting), unit=pl.lit(unit)
    )


def unit_of(subject: Subject) -> str:
    """Return the unit of the values, as `time_series` writes it."""
    if subject.in_model_time:
        return "model time"
    return SECONDS if subject.is_seconds else NUMBER
