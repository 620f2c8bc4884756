"""The charts of components and metrics that a report shows below its first screen."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from foundation_lab.analytics.plots import utilisation as usage
from foundation_lab.analytics.usage.reading import MOST_SORTED_EVENTS
from foundation_lab.reporting.recording_charts import agents, levels, line_charts, timelines
from foundation_lab.reporting.recording_charts.imported_metrics import imported_metrics
from foundation_lab.telemetry.events.queue import Published
from foundation_lab.telemetry.events.simpy import is_simpy_model

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.recording.recording import Recording


class ChartOfRecording(Protocol):
    """A function that returns a chart, which has no marks if the recording has no data for it."""

    def __call__(self, recording: Recording, *, wall_clock: bool | None = None) -> Chart:
        """Return the chart."""


CHARTS: dict[str, ChartOfRecording] = {
    "coordination": agents.coordination,
    "utilisation": usage.utilisation_in_report,
    "breakers": timelines.breakers,
    "pools": line_charts.pools,
    "replicas": levels.replicas,
    "queue_depth": levels.queue_depth,
    "hit_ratio": levels.hit_ratio,
    "incidents": timelines.incidents,
}
"""The charts of every report in order, by the names of their sections."""


def charts_in_report(recording: Recording, *, wall_clock: bool | None = None) -> dict[str, Chart]:
    """Return the usual charts that have data, then those of imported metrics."""
    usual = {} if is_simpy_model(recording.counts) else dict(CHARTS)  # it has its own view
    if len(recording) > MOST_SORTED_EVENTS:
        usual.pop("utilisation", None)
    if Published.event_name not in recording.counts:  # it would repeat the utilisation
        usual.pop("queue_depth", None)
    charts = {name: draw(recording, wall_clock=wall_clock) for name, draw in usual.items()}
    charts = {name: chart for name, chart in charts.items() if chart.marks}
    for number, chart in enumerate(imported_metrics(recording, wall_clock=wall_clock)):
        charts[f"imported_{number}"] = chart
    return charts
