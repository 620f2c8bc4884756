"""Charts of the metrics in imported telemetry."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec
import polars as pl

from foundation_lab.analytics.named_series.counters import IS_COUNTER, RATE
from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import row_labels
from foundation_lab.charts.drawing.marks import Line
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import SERIES_COLOURS
from foundation_lab.recording.schema import SAMPLE
from foundation_lab.recording.texts.redaction import HIDDEN, is_shown_of_metric

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.recording.recording import Recording
    from foundation_lab.recording.schema import Facts

MOST_METRICS: Final = 24
"""The largest number of metrics in a report."""

_POINTS: Final = 500
"""The largest number of points in a line."""

_GAP: Final = 10
"""The multiple of the usual time between samples from which a line is interrupted."""

_LONGEST_NAME: Final = 100
"""Names and labels of metrics often differ only at their ends."""

_SCALES: Final = {"trillions": 1e12, "billions": 1e9, "millions": 1e6}


def imported_metrics(recording: Recording, *, wall_clock: bool | None = None) -> list[Chart]:
    """Return a chart for each of the first metrics by name, except for buckets of histograms."""
    if SAMPLE not in recording.counts:
        return []
    samples = recording.frame(SAMPLE).filter(~pl.col("metric").str.ends_with("_bucket"))
    if "alias" in samples:
        samples = samples.with_columns(
            metric=pl.coalesce(pl.col("alias").replace("value", None), "metric")
        )
    names = samples.drop_nulls("value")["metric"].unique().sort()
    notes = []
    if len(names) > MOST_METRICS:
        notes.append(f"{MOST_METRICS} of {len(names):,} metrics are shown")
    timeline = Timeline(recording, wall_clock=wall_clock)
    return [
        _chart(timeline, name, samples.filter(metric=name), notes) for name in names[:MOST_METRICS]
    ]


def _chart(timeline: Timeline, name: str, samples: pl.DataFrame, notes: list[str]) -> Chart:
    value, unit = pl.col("value"), "value"
    if samples.select(IS_COUNTER.all()).item():
        samples = samples.with_columns(value=RATE)
        unit = "increase per second"
    known = samples.filter(value.is_finite())
    largest = known.select(value.abs().max()).item() or 0
    if scale := next((word for word, size in _SCALES.items() if largest >= 10 * size), None):
        samples, unit = samples.with_columns(value / _SCALES[scale]), f"{unit}, in {scale}"
    sizes = known.group_by("labels").agg(value.max()).sort("value", "labels")
    shown = sizes["labels"].tail(len(SERIES_COLOURS)).sort()
    canvas = Canvas(shortened(name, _LONGEST_NAME), timeline, Axis(unit), most_points=_POINTS)
    names = [each or name for each in _legends(shown, timeline.recording.facts)]
    legends = row_labels(names, _LONGEST_NAME)
    for text, legend, colour in zip(shown, legends, SERIES_COLOURS, strict=False):
        own = _with_gaps(samples.filter(labels=text).select("time", "value"))
        times, values = timeline.at(own["time"]), own["value"].to_numpy()
        canvas.add(Line(legend, times, values, colour))
    if len(shown) < len(sizes):
        canvas.notes.append(f"the {len(shown)} largest of {len(sizes):,} series")
    canvas.notes += notes
    return canvas.finish()


def _with_gaps(points: pl.DataFrame) -> pl.DataFrame:
    """Add a null where samples are missing, unless a single point would be left without a line."""
    step = pl.col("time").diff()
    is_long = step > _GAP * step.median()
    is_gap = is_long & ~is_long.shift(1) & ~is_long.shift(-1)
    gaps = points.select((pl.col("time") - step / 2).filter(is_gap))
    return pl.concat([points, gaps], how="diagonal").sort("time", maintain_order=True)


def _legends(texts: pl.Series, facts: Facts) -> list[str]:
    """Return the labels in which series differ, given all their labels as JSON."""
    series = [msgspec.json.decode(each, type=dict[str, str]) for each in texts]

    def shown(label: str, value: str) -> str:
        """Return a value, or its number among the values of a label that may be private."""
        values = list(dict.fromkeys(each.get(label) for each in series))
        return value if is_shown_of_metric(label, facts) else f"{HIDDEN}{values.index(value) + 1}"

    return [
        ", ".join(
            f"{label}={shown(label, value)}"
            for label, value in own.items()
            if any(each.get(label) != value for each in series)
        )
        for own in series
    ]
