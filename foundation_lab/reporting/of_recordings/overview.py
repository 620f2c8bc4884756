"""The picture on the first screen of a report: how long the main work took, and how it ended."""

from __future__ import annotations

from typing import Final

import polars as pl

from foundation_lab.formatting import duration_text, window_for
from foundation_lab.recording.recording import Recording
from foundation_lab.recording.work.kinds import Kind
from foundation_lab.reporting.drawing.canvas import Canvas
from foundation_lab.reporting.drawing.chart import Axis, Chart
from foundation_lab.reporting.drawing.timeline import Timeline
from foundation_lab.reporting.of_recordings.comparison import windows_of
from foundation_lab.reporting.of_recordings.line_charts import outcome_bars, percentile_lines

_PERCENTILES: Final = ("p50", "p99")
"""The picture shows the same percentiles as the key figures above it."""


def overview(recording: Recording, kind: Kind, ended: pl.DataFrame) -> Chart:
    """Return the latency above the outcomes of some work, given `time`, `outcome` and `duration`.

    Work without durations, or without a success, has only the panel of outcomes.
    """
    timeline = Timeline(recording, wall_clock=False)  # the page labels the axis by its clock
    width = window_for(len(ended), timeline.span)
    rows = ended.select("time", "outcome", "duration")
    successful = windows_of(rows.filter(outcome="ok"), timeline, width, "duration")
    lines = percentile_lines(successful, timeline, _PERCENTILES)

    measure = "latency" if (rows["outcome"] == "ok").all() else "latency of the successful ones"
    headings = [f"{measure} ({lines[0].unit})"] if lines else []
    headings.append(f"{kind.plural} per second")
    title = f"{kind.plural[0].upper()}{kind.plural[1:]} over time"
    canvas = Canvas(title, timeline, Axis(from_zero=True), headings=headings)
    for line in lines:
        canvas.add(line)
    for bars in outcome_bars(rows, recording.facts, timeline, width, panel=len(headings) - 1):
        canvas.add(bars)
    canvas.notes.append(f"in windows of {duration_text(width)}")
    return canvas.finish(has_joint_tooltip=True)
