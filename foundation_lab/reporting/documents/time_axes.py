"""Relabels the time axes of the user's charts in seconds, which the rest of a report uses."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Final

from foundation_lab.formatting import UNITS
from foundation_lab.reporting.drawing.chart import Axis, Chart
from foundation_lab.reporting.drawing.scales import round_step
from foundation_lab.reporting.svg.placing import plots_of

_TITLE: Final = re.compile(r"((?:virtual )?time) \((min|h|d)\)")
"""The titles that `Timeline` and `TimeColumn` give to an axis with a larger unit than seconds."""

_MOST_TICKS: Final = 8
"""As many ticks as the horizontal axes of other pictures have, so that long labels do not touch."""


def in_seconds(chart: Chart) -> Chart:
    """Return a chart whose time axes are labelled in seconds."""
    axes = [panel.x for panel in chart.panels]
    if not any(_TITLE.fullmatch(each.title) for each in axes):
        return chart
    scales = [plot.x for plot in plots_of(chart)]
    relabelled = {
        id(scale): _relabelled(axis, scale.share(0), scale.share(1))
        for axis, scale in zip(axes, scales, strict=True)
        if _TITLE.fullmatch(axis.title) and not axis.ticks
    }
    panels = []
    for panel, scale in zip(chart.panels, scales, strict=True):
        x = panel.x
        if labels := relabelled.get(id(scale)):  # panels that share an axis share its grid, too
            title = labels.title if x.title else ""
            x = replace(x, title=title, ticks=labels.ticks, tick_labels=labels.tick_labels)
        panels.append(replace(panel, x=x))
    return replace(chart, panels=panels)


def _relabelled(axis: Axis, share_of_zero: float, share_of_one: float) -> Axis:
    """Return an axis with ticks at round seconds, given where its values 0 and 1 lie."""
    name, symbol = _TITLE.findall(axis.title)[0]
    unit = next(each.seconds for each in UNITS if each.symbol == symbol)
    span = unit / (share_of_one - share_of_zero)
    first = -share_of_zero * span  # the seconds at the left end of the axis
    step = round_step(abs(span), _MOST_TICKS)
    low, high = sorted((first / step, (first + span) / step))
    seconds = [step * each for each in range(round(low), round(high) + 1)]
    labels = [f"{each:,.10g}" for each in seconds]
    ticks = [each / unit for each in seconds]
    return replace(axis, title=f"{name} (s)", ticks=ticks, tick_labels=labels)
