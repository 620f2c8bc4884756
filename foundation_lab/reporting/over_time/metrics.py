"""The rates of events over time, and the metrics that were imported."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from typing import Final

import msgspec
import numpy as np
import polars as pl

from foundation_lab.analytics.inputs.frames import require_recording
from foundation_lab.analytics.plots.windows import AxisWindows
from foundation_lab.analytics.series.counters import IS_COUNTER, RATE
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.shapes.curve_marks import MOST_LINES
from foundation_lab.charts.shapes.curves import Curve, Panel
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.charts.shapes.scale import finite
from foundation_lab.recording.manifest.schema import SAMPLE, Facts
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.texts.redaction import HIDDEN, is_shown_of_metric
from foundation_lab.telemetry.pattern import StoredName
from foundation_lab.units.values import NUMBER, PER_SECOND

MOST_SERIES: Final = MOST_LINES
"""The largest number of lines in a chart."""

MOST_METRICS: Final = 24
"""The largest number of metrics in a report."""

_POINTS: Final = 500
"""The largest number of points in the line of an imported metric."""

_GAP: Final = 10
"""The multiple of the usual time between samples from which a line is interrupted."""

_LONGEST_NAME: Final = 100
"""Names and labels of metrics often differ only at their ends."""

_SCALES: Final = {"trillions": 1e12, "billions": 1e9, "millions": 1e6}


def event_rates(
    recording: Recording,
    *,
    window: float | str | timedelta | None = None,
    wall_clock: bool | None = None,
) -> Chart:
    """Plot events per second over time, with one line per event family.

    The family is the event name without its ``foundation.`` prefix and its last word. If there are
    more than 10 families, the 9 largest get a line each and the rest are combined.

    Args:
        recording: The recording.
        window: The window length, in seconds or as a string such as ``"5m"``.
        wall_clock: Whether the time axis shows wall-clock time.
    """
    require_recording(recording)
    title = "Events by family"
    counts = recording.counts
    if not counts:
        return empty_chart(title, "There are no events in this recording.")
    families: dict[str, list[str]] = {}
    for event in counts:
        families.setdefault(event.removeprefix("foundation.").rsplit(".", 1)[0], []).append(event)
    groups = sorted(families.items(), key=lambda group: (-sum(counts[e] for e in group[1]), group))
    if len(groups) > MOST_SERIES:
        groups, others = groups[: MOST_SERIES - 1], groups[MOST_SERIES - 1 :]
        groups.append((f"{len(others)} others", [event for _, own in others for event in own]))
    windows = AxisWindows(Timeline.of(recording, wall_clock=wall_clock), window)
    curves = []
    for name, own in groups:
        rows = pl.concat(recording.frame(StoredName(event), ["time"]) for event in own)
        curves.append(windows.rate(name, rows["time"]))
    panel = Panel("", PER_SECOND, curves, quantity="events")
    return lines(title, windows.timeline, [panel], notes=[windows.note])


def imported_metrics(recording: Recording) -> list[Chart]:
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
    timeline = Timeline.of(recording)
    return [
        _chart(timeline, name, samples.filter(metric=name), recording.facts, notes)
        for name in names[:MOST_METRICS]
    ]


def _chart(
    timeline: Timeline, name: str, samples: pl.DataFrame, facts: Facts, notes: list[str]
) -> Chart:
    value, quantity = pl.col("value"), "value"
    if samples.select(IS_COUNTER.all()).item():
        samples, quantity = samples.with_columns(value=RATE), "increase per second"
    highest = np.abs(finite(samples["value"])).max(initial=0)
    if scale := next((word for word, size in _SCALES.items() if highest >= 10 * size), None):
        samples, quantity = samples.with_columns(value / _SCALES[scale]), f"{quantity}, in {scale}"
    largest, on_others = _largest(samples, "labels")
    legends = _legends(list(largest), facts)
    curves = [
        Curve(legend or name, *_with_gaps(own.select("time", "value")))
        for legend, own in zip(legends, largest.values(), strict=True)
    ]
    panel = Panel("", NUMBER, curves, quantity=quantity, from_zero=False)
    title = shortened(name, _LONGEST_NAME)
    return lines(title, timeline, [panel], notes=[*on_others, *notes], most_points=_POINTS)


def _largest(samples: pl.DataFrame, key: str) -> tuple[dict[str, pl.DataFrame], list[str]]:
    """Return the series with the largest values by name, and a note if there are others."""
    known = samples.filter(pl.col("value").is_finite())
    names = known.group_by(key).agg(pl.max("value")).sort("value", key)[key]
    notes = []
    if len(names) > MOST_SERIES:
        notes.append(f"the {MOST_SERIES} largest of {len(names):,} series")
    shown = names.tail(MOST_SERIES).sort()
    return {name: samples.filter(pl.col(key) == name) for name in shown}, notes


def _with_gaps(points: pl.DataFrame) -> pl.DataFrame:
    """Add a null where samples are missing, unless a single point would be left without a line."""
    step = pl.col("time").diff()
    is_long = step > _GAP * step.median()
    is_gap = is_long & ~is_long.shift(1) & ~is_long.shift(-1)
    gaps = points.select((pl.col("time") - step / 2).filter(is_gap))
    return pl.concat([points, gaps], how="diagonal").sort("time", maintain_order=True)


def _legends(texts: Sequence[str], facts: Facts) -> list[str]:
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
