"""The chart of `lab.find`: the estimates of the values that were tried, against their limits."""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING

from foundation_lab.charts.shapes.curves import Curve, LimitLine, Panel, Parameter
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.experiments.harness.cells import FRAME_UNITS
from foundation_lab.experiments.harness.context import marked_if_partial, named
from foundation_lab.experiments.harness.settings import as_text

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.find.api import Found


def chart_of(found: Found) -> Chart:
    """Return a panel for each limit, with the intervals by which the search decided."""
    values = found.steps["value"]
    places = values.to_list()
    if values.has_nulls() or not values.dtype.is_numeric():
        places = list(map(as_text, places))
    by_limit = defaultdict(list)
    for place, check in zip(places, found._checks, strict=True):
        by_limit[check.limit].append((place, check))
    panels = []
    for limit, steps in by_limit.items():
        x, checks = zip(*steps, strict=True)
        y, low, high, _ = zip(*(check.interval for check in checks), strict=True)
        metric = checks[0].metric
        panel = Panel(
            "",
            FRAME_UNITS[metric.unit],
            [Curve("", x, y, interval=(low, high))],
            quantity=metric.title,
            limits=[LimitLine(limit.value, f"limit {metric.text(limit.value)}")],
            from_zero=limit.is_upper,
        )
        panels.append(panel)
    title = named(found.results.name, f"estimates by {found.name}")
    chart = lines(title, Parameter(found.name), panels, finding=found.headline)
    return marked_if_partial(chart, is_interrupted=found.results.interrupted)
