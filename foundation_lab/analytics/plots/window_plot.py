"""The plot of `lab.percentiles(window=...)`: each stream's latency, and any errors below it."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.analytics.explore.wording.phrases import column_label
from foundation_lab.analytics.plots import analysis_curves as curve_plots
from foundation_lab.analytics.plots.seed_plots import BANDS
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.marks import Dash, Line, Marker
from foundation_lab.charts.palette import (
    BLUE,
    GREEN,
    GREY,
    ORANGE,
    PINK,
    PURPLE,
    RED,
    SERIES_COLOURS,
    SKY,
)
from foundation_lab.errors import UnknownName
from foundation_lab.recording.objectives.names import is_same_key

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.explore.result import Curve, PlotData
    from foundation_lab.charts.drawing.chart import Chart

_MOST_STREAMS: Final = 6
_MOST_MARKERS: Final = 60
"""With more windows, their markers would merge into a thick line."""

_COUNTS: Final = ("count", "error_rate", "throughput")
_COLOURS: Final = {"error_rate": RED, "mean": GREY}
_OF_PERCENTILES: Final = (PURPLE, BLUE, SKY, GREEN, ORANGE, PINK)
_DASHES: Final[tuple[Dash, ...]] = ("solid", "dash", "dot", "dashdot")


def window_chart(data: PlotData, names: Sequence[str] = ()) -> Chart:
    """Draw the latency and any errors, or only the metrics and streams in `names`."""
    streams = list(dict.fromkeys(curve.panel for curve in data.curves))
    metrics = list(dict.fromkeys(curve.metric for curve in data.curves))
    names = [next((one for one in metrics if is_same_key(name, one)), name) for name in names]
    for name in names:
        if name not in {*streams, *metrics}:
            raise UnknownName.among("metric or stream", name, [*metrics, *streams])
    streams = [name for name in streams if name in names] or streams
    variants = data.variants[: len(SERIES_COLOURS)]
    curves = [
        curve
        for curve in data.curves
        if curve.panel in streams[:_MOST_STREAMS] and curve.variant in variants
    ]
    chosen = [curve for curve in curves if curve.metric in names]
    panels = _panels(chosen or _usual(curves, variants), data)

    canvas, axis = curve_plots.canvas_for(data, list(panels))
    for shown, every, noun in (
        (_MOST_STREAMS, len(streams), "streams"),
        (len(variants), len(data.variants), "runs or settings"),
    ):
        if shown < every:
            canvas.notes.append(f"the first {shown} of {every} {noun}")
    drawn = [curve for own in panels.values() for curve in own]
    if any(curve.band and np.isfinite(curve.band).any() for curve in drawn):
        canvas.notes.append(BANDS)
    for panel, own in enumerate(panels.values()):
        unit, factor = curve_plots.set_value_axis(canvas, panel, own, data)
        styles = [_style(curve, own, variants) for curve in own]
        labels = labels_of(name for name, _, _ in styles)
        for curve, (name, colour, dash) in zip(own, styles, strict=True):
            times = axis.at(curve_plots.axis_times(curve.times, data))
            line = Line(labels[name], times, curve.values * factor, colour, dash=dash)
            marker = Marker(4) if len(times) <= _MOST_MARKERS else None
            line = replace(line, panel=panel, unit=unit, marker=marker)
            curve_plots.draw(canvas, curve, line, factor)
    return canvas.finish()


def _usual(curves: Sequence[Curve], variants: Sequence[str]) -> list[Curve]:
    """Return each stream's latencies, followed by its error rate if it failed in any run."""
    errors = [curve for curve in curves if curve.metric == "error_rate"]
    failing = {curve.panel for curve in errors if (curve.values > 0).any()}
    hidden = (*_COUNTS, "mean") if len(variants) > 1 else _COUNTS  # several runs crowd a panel
    usual = [curve for curve in curves if curve.metric not in hidden]
    usual += [curve for curve in errors if curve.panel in failing]
    streams = [curve.panel for curve in curves]
    return sorted(usual, key=lambda curve: streams.index(curve.panel))


def _panels(curves: Sequence[Curve], data: PlotData) -> dict[str, list[Curve]]:
    """Group curves by heading. Latencies differ too much between streams to share an axis."""
    panels: dict[str, list[Curve]] = {}
    for curve in curves:
        quantity = column_label(curve.metric) if curve.metric in _COUNTS else data.quantity
        panels.setdefault(f"{curve.panel} {quantity}".rstrip(), []).append(curve)
    return panels


def _style(curve: Curve, panel: Sequence[Curve], variants: Sequence[str]) -> tuple[str, str, Dash]:
    """Return a line's name, colour and dash. Colours tell runs apart, or else metrics."""
    metrics = list(dict.fromkeys(each.metric for each in reversed(panel)))  # the tail comes first
    rank, label = metrics.index(curve.metric), column_label(curve.metric)
    if len(variants) > 1:
        colour = SERIES_COLOURS[variants.index(curve.variant)]
        return f"{label}, {curve.variant}", colour, _DASHES[rank % len(_DASHES)]
    colour = _COLOURS.get(curve.metric, _OF_PERCENTILES[rank % len(_OF_PERCENTILES)])
    return label, colour, "dash" if curve.metric == "mean" and rank else "solid"
