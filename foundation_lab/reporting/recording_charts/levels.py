"""Charts of the state of services over time: replicas, the depth of queues, and hit ratios."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

import numpy as np
import polars as pl

from foundation_lab.analytics.frames import require_recording
from foundation_lab.analytics.plots.utilisation import utilisation
from foundation_lab.analytics.plots.windows import grid_of
from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.chart import Axis, Chart
from foundation_lab.charts.drawing.labels import row_labels
from foundation_lab.charts.drawing.marks import Dash, Line, Marker, Steps
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import SERIES_COLOURS
from foundation_lab.recording.recording import Recording
from foundation_lab.telemetry import events
from foundation_lab.telemetry.event import Event
from foundation_lab.units.formatting import count_text, duration_text

MAX_SERVICES: Final = 6
"""The largest number of services in a chart."""

_DEPTH_CHANGES: Final[dict[type[Event], int]] = {
    events.queue.Published: 1,
    events.queue.Acknowledged: -1,
    events.queue.DeadLettered: -1,
    events.queue.Dropped: -1,
    events.queue.Redriven: -1,
}


def replicas(recording: Recording, *, wall_clock: bool | None = None) -> Chart:
    """Return the replicas that each autoscaler wanted, and those that were ready."""
    require_recording(recording)
    title = "Replicas"
    rows = recording.frame(events.autoscaler.Evaluated, ["time", "service_id", "desired", "ready"])
    if rows.is_empty():
        return empty_chart(title, "There is no autoscaler in this recording.")
    timeline = Timeline(recording, wall_clock=wall_clock)
    canvas = Canvas(title, timeline, Axis("replicas", from_zero=True), panel_height=180)
    canvas.notes.append("as each autoscaler saw them when it evaluated its metric")
    dashes: dict[str, Dash] = {"ready": "solid", "desired": "dot"}
    for name, own, colour in _services(rows, canvas):
        for column, dash in dashes.items():
            times, values = _to_the_end(own["time"], own[column], timeline)
            canvas.add(Steps(f"{name}: {column}", times, values, colour, width=2, dash=dash))
    return canvas.finish(has_joint_tooltip=True)


def queue_depth(recording: Recording, *, wall_clock: bool | None = None) -> Chart:
    """Return the messages in each queue, with those that consumers have not yet acknowledged.

    Without messages, it is the chart `utilisation`, which has the queues of other services.
    """
    require_recording(recording)
    title = "Queue depth"
    rows = _with_values(recording, _DEPTH_CHANGES)
    if rows.is_empty():
        others = utilisation(recording, wall_clock=wall_clock)
        return (
            others
            if others.marks
            else empty_chart(title, "No message was published in this recording.")
        )
    timeline = Timeline(recording, wall_clock=wall_clock)
    canvas = Canvas(title, timeline, Axis("messages", from_zero=True), panel_height=180)
    canvas.notes.append("published, and not yet acknowledged or removed")
    peaks = []
    for name, own, colour in _services(rows, canvas):
        depths = own["value"].cum_sum().clip(0)
        deepest = depths.arg_max() or 0
        peaks.append((depths[deepest], name, own["time"][deepest]))
        canvas.add(Steps(name, *_to_the_end(own["time"], depths, timeline), colour))
    depth, name, time = max(peaks)
    canvas.finding = (
        f"The queue {name} held up to {count_text(depth, 'message')}, at {timeline.text(time)}"
    )
    return canvas.finish(has_joint_tooltip=True)


def hit_ratio(recording: Recording, *, wall_clock: bool | None = None) -> Chart:
    """Return the share of each cache's lookups that were hits."""
    require_recording(recording)
    title = "Cache hit ratio"
    rows = _with_values(recording, {events.cache.Hit: 100, events.cache.Miss: 0})
    if rows.is_empty():
        return empty_chart(title, "No cache was used in this recording.")
    timeline = Timeline(recording, wall_clock=wall_clock)
    width = timeline.window(None)
    canvas = Canvas(title, timeline, Axis("hits (%)", range=(0, 100)), panel_height=180)
    canvas.notes.append(f"in windows of {duration_text(width)}")
    grid = grid_of(timeline, width)
    times = timeline.at(grid.middles)
    for name, own, colour in _services(rows, canvas):
        shares, _ = grid.means(own["time"].to_numpy(), own["value"].to_numpy())
        canvas.add(Line(name, times, shares, colour, width=2, marker=Marker(size=4), unit="%"))
    return canvas.finish(has_joint_tooltip=True)


def _with_values(recording: Recording, values: Mapping[type[Event], int]) -> pl.DataFrame:
    """Return `time` and `service_id` of some events in their order, each with its `value`."""
    columns = ["sequence", "time", "service_id"]
    frames = (
        recording.frame(event, columns).with_columns(value=pl.lit(value, pl.Int64))
        for event, value in values.items()
    )
    return pl.concat(frames).sort("sequence")


def _services(rows: pl.DataFrame, canvas: Canvas) -> Iterator[tuple[str, pl.DataFrame, str]]:
    """Yield the name, the rows and a colour of the busiest services; note if others are left."""
    parts = sorted(rows.partition_by("service_id"), key=len, reverse=True)
    if len(parts) > MAX_SERVICES:
        canvas.notes.append(f"the {MAX_SERVICES} busiest of {len(parts)}")
    labels = row_labels([own["service_id"][0] for own in parts[:MAX_SERVICES]])
    yield from zip(labels, parts, SERIES_COLOURS, strict=False)


def _to_the_end(
    times: pl.Series, levels: pl.Series, timeline: Timeline
) -> tuple[np.ndarray, np.ndarray]:
    """Return the points of steps whose last one lasts to the end of the recording."""
    values = np.append(levels.to_numpy(), levels[-1:]).astype(np.float64)
    return timeline.at(np.append(times.to_numpy(), timeline.end)), values
