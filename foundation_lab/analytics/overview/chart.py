"""The timeline of an overview: a chart for each metric of the streams, and a row per component."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.analytics.overview.component_rows import component_rows
from foundation_lab.analytics.overview.curves import Lines, has_bounds
from foundation_lab.analytics.overview.faults import marked, shown_period
from foundation_lab.analytics.overview.kinds import RESOURCE, STREAM
from foundation_lab.analytics.overview.stream_charts import overlay_charts, stream_charts
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.shapes.timeline import timeline
from foundation_lab.recording.work.kinds import OBSERVED
from foundation_lab.stream_metrics.open_figures import GAPS
from foundation_lab.units.values import SECONDS

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.overview.runs import ShownRuns
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.shapes.timeline import Row


def chart_of(runs: ShownRuns, title: str) -> Chart:
    """Return the whole timeline, in the unit or on the clock of the runs."""
    lines = Lines(runs)
    return _chart(lines, title, [*stream_charts(lines), *component_rows(lines)])


def overlays(runs: ShownRuns, charted: Sequence[tuple[str, str]]) -> Chart:
    """Return a chart of all runs for each pair of a stream and a metric.

    A latency without windows of its own, such as p95 or the mean, is shown by the nearest one.
    """
    lines = Lines(runs)
    return _chart(
        lines, "Changes over time", overlay_charts(lines, charted) or stream_charts(lines)
    )


def resources_chart(runs: ShownRuns) -> Chart | None:
    """Return only the rows of the resources and other components, if there are any."""
    lines = Lines(runs)
    rows = component_rows(lines)
    return _chart(lines, "Resources", rows) if rows else None


def method_of(runs: ShownRuns) -> list[str]:
    """Return the clauses on how to read the timeline."""
    length = runs.write.value(runs.windows.length, SECONDS)
    window = f"window of {length} time units" if runs.write.in_model_time else f"{length} window"
    is_observed = any(label.quantity in OBSERVED.values() for label in runs.labels)
    waits = ", waits at their end" if runs.by_name(RESOURCE) else ""
    clauses = [
        f"lines and peaks are per {window}",
        f"work is plotted at its start{waits}",
        f"a gap in {'duration' if is_observed else 'latency'} means no successes",
    ]
    if any(has_bounds(track, *track.windows) for _, track in runs.rows(STREAM)):
        clauses.append(GAPS)
    if shown_period(runs) != runs.period:
        clauses.append("all figures exclude the warm-up")
    return clauses


def _chart(lines: Lines, title: str, rows: Sequence[Row]) -> Chart:
    runs = lines.runs
    write, backdrop = runs.write, runs.every[0].scope.backdrop
    axis = Timeline(write.clock, shown_period(runs), backdrop, in_model_time=write.in_model_time)
    axis.names = lines.names
    return timeline(title, axis, rows, lanes=marked(runs))
