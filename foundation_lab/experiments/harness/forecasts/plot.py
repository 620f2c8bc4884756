"""The chart of `lab.check`: each forecast with its range, beside what was observed."""

from __future__ import annotations

from typing import TYPE_CHECKING

from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.palette import BLACK, GREY
from foundation_lab.charts.shapes.dots import DotColumn, Dots, dots
from foundation_lab.experiments.harness.context import marked_if_partial, named
from foundation_lab.units.values import SECONDS, SHARE

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.harness.forecasts.validation import Checked


def chart_of(checked: Checked) -> Chart:
    """Return a row for each workload, and a column for each metric."""
    frame, results = checked.frame, checked.results
    title = named(results.name, "forecast and observation")
    if frame.is_empty():
        return empty_chart(title, checked.headline)
    workloads = frame["workload"].unique(maintain_order=True).to_list()
    rows, columns = range(len(workloads)), []
    for (metric,), own in frame.group_by("metric", maintain_order=True):
        marks = [
            Dots("nothing changes", rows, own["unchanged"], colour=GREY, symbol="circle-open"),
            Dots("forecast", rows, own["forecast"], interval=(own["range_low"], own["range_high"])),
            Dots("observed", rows, own["truth"], colour=BLACK, symbol="diamond"),
        ]
        columns.append(DotColumn(str(metric), SHARE if metric == "success" else SECONDS, marks))
    chart = dots(title, workloads, columns, finding=checked.headline)
    return marked_if_partial(chart, is_interrupted=results.interrupted)
