"""The successful requests over time, in a low chart for each setting."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import BLACK
from foundation_lab.charts.shapes.curves import Curve, Panel, Shading
from foundation_lab.charts.shapes.scale import first
from foundation_lab.charts.shapes.timeline import timeline
from foundation_lab.experiments.harness.cells import MOST_SETTINGS
from foundation_lab.experiments.sweep.display.verdicts import TimeSeries
from foundation_lab.recording.frames.dataframes import Backdrop, backdrop_of_runs, backdrop_of_seeds
from foundation_lab.units.clock import WallClock
from foundation_lab.units.values import PER_SECOND

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.sweep.results import Results

_TITLE: Final = "Successful requests per second"
_HEIGHT: Final = 60


def successes_over_time(results: Results) -> Chart | None:
    """Return the chart of all requests. The runs must have kept events."""
    kept = {
        label: with_events
        for label, runs in results._by_label.items()
        if (with_events := [run for run in runs if run.windows])
    }
    if not kept:
        return None
    notes: list[str] = []
    labels = first(list(kept), MOST_SETTINGS, "settings", notes)
    series = {label: [TimeSeries.of(run) for run in kept[label]] for label in labels}
    every = [each for of_seeds in series.values() for each in of_seeds]
    top = max(float(each.throughput.max()) for each in every)
    period = 0.0, max(float(each.ends[-1]) for each in every)
    if len(every) > len(series):
        notes.append("the median of the seeds, within a band from the lowest to the highest")
    if any(kept[label][0].faults for label in labels):
        notes.append("faults are shaded")

    rows = []
    for label, of_seeds in series.items():
        spans = [Shading(*fault) for fault in kept[label][0].faults]
        panel = Panel(label, PER_SECOND, [_curve(of_seeds)], quantity="successful requests")
        rows.append(replace(panel, spans=spans, floor=top, height=_HEIGHT))
    backdrop = Backdrop(
        period,
        is_imported=False,
        injected=(),
        cleared=(),
        has_time_unit=False,
        warm_up=results.runs[0].warm_up,
    )
    by_setting = {
        label: backdrop_of_seeds([backdrop._replace(actions=run.actions) for run in kept[label]])
        for label in labels
    }
    time = Timeline(WallClock(), period, backdrop_of_runs(by_setting))
    return timeline(_TITLE, time, rows, notes=notes)


def _curve(of_seeds: list[TimeSeries]) -> Curve:
    low, median, high = np.quantile([each.throughput for each in of_seeds], [0, 0.5, 1], axis=0)
    band, windows = (low, high) if of_seeds[1:] else None, of_seeds[0]
    return Curve(
        "", windows.starts, median, kind="steps", ends=windows.ends, interval=band, colour=BLACK
    )
