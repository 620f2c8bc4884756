"""The charts that a report shows below its first screen."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.plots.utilisation import utilisation_in_report
from foundation_lab.analytics.utilisation.reading import MOST_SORTED_EVENTS
from foundation_lab.recording.counts_over_time import alert_spans
from foundation_lab.reporting.over_time import agents, components
from foundation_lab.reporting.over_time.metrics import imported_metrics
from foundation_lab.telemetry.events.queue import Published
from foundation_lab.telemetry.events.simpy import is_simpy_model

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.recording.recording import Recording

CHARTS: Final[dict[str, Callable[[Recording], Chart]]] = {
    "coordination": agents.coordination,
    "utilisation": utilisation_in_report,
    "breakers": components.breakers,
    "pools": components.pools,
    "replicas": components.replicas,
    "queue_depth": components.queue_depth,
    "hit_ratio": components.hit_ratio,
    "incidents": components.incidents,
}
"""By the names of their sections."""

_IN_OVERVIEW: Final = {"utilisation", "breakers", "pools", "replicas", "queue_depth", "hit_ratio"}


def charts_in_report(recording: Recording, *, has_overview: bool = False) -> dict[str, Chart]:
    """Return the usual charts that have data and repeat nothing, then those of imported metrics."""
    omitted = set(CHARTS) if is_simpy_model(recording.counts) else set()  # it has its own view
    if has_overview:
        omitted |= _IN_OVERVIEW
        if alert_spans(recording).is_empty():  # the overview has the faults
            omitted.add("incidents")
    if len(recording) > MOST_SORTED_EVENTS:
        omitted |= {"utilisation", "pools"}
    if Published.event_name not in recording.counts:  # it would repeat the utilisation
        omitted.add("queue_depth")
    charts = {}
    for name, draw in CHARTS.items():
        if name not in omitted and (chart := draw(recording)).marks:
            charts[name] = chart
    for number, chart in enumerate(imported_metrics(recording)):
        charts[f"imported_{number}"] = chart
    return charts
