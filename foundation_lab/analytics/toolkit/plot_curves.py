"""The curves of an analysis over time, with their bands, fitted lines and anomalies."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.toolkit.wording.phrases import column_label
from foundation_lab.charts import palette
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.shapes import curves as shapes
from foundation_lab.charts.shapes.lines import BANDS, MOST_PANELS, lines
from foundation_lab.errors import UnknownName
from foundation_lab.prose import plain
from foundation_lab.recording.frames.dates import dates
from foundation_lab.recording.objectives.names import is_same_key

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.toolkit.result import Curve, PlotData
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.marks import Dash


_MOST_FINDINGS: Final = 4

_COUNTS: Final = ("count", "error_rate", "throughput")
_DASHES: Final[tuple[Dash, ...]] = ("solid", "dash", "dot", "dashdot")


def curve_chart(data: PlotData) -> Chart:
    """Return a panel for each of the first metrics, with a line for each run or setting."""
    panels = []
    for heading in dict.fromkeys(curve.panel for curve in data.curves):
        own = [curve for curve in data.curves if curve.panel == heading]
        own.sort(key=lambda curve: data.variants.index(curve.variant))
        spans = [
            shapes.Shading(*span, "anomaly", palette.UNUSUAL_COLOUR, group=curve.variant)
            for curve in own
            for span in curve.spans
        ]
        drawn = [_drawn(curve, (data.colours or {}).get(curve.subject, "")) for curve in own]
        panels.append(shapes.Panel(plain(heading), own[0].unit, drawn, spans=spans))
    return _chart(data, panels, _MOST_FINDINGS)


def window_chart(data: PlotData, names: Sequence[str]) -> Chart:
    """Draw each stream's latency and any errors, or only the metrics and streams in `names`."""
    streams = list(dict.fromkeys(curve.panel for curve in data.curves))
    metrics = list(dict.fromkeys(curve.metric for curve in data.curves))
    names = [next((one for one in metrics if is_same_key(name, one)), name) for name in names]
    for name in names:
        if name not in {*streams, *metrics}:
            raise UnknownName.among("metric or stream", name, [*metrics, *streams])
    streams = [name for name in streams if name in names] or streams
    curves = [curve for curve in data.curves if curve.panel in streams]
    are_several = len(data.variants) > 1
    chosen = [curve for curve in curves if curve.metric in names]

    # Latencies differ too much between streams to share an axis.
    by_heading: dict[str, list[Curve]] = {}
    for curve in chosen or _usual(curves, streams, are_several=are_several):
        quantity = column_label(curve.metric) if curve.metric in _COUNTS else data.quantity
        by_heading.setdefault(f"{curve.panel} {quantity}".rstrip(), []).append(curve)
    panels = [
        shapes.Panel(heading, own[0].unit, _styled(own, data))
        for heading, own in by_heading.items()
    ]
    return _chart(data, panels, MOST_PANELS + _MOST_FINDINGS)


def _chart(data: PlotData, panels: Sequence[shapes.Panel], most_panels: int) -> Chart:
    times = np.concatenate([data.scope.period, *(curve.times for curve in data.curves)])
    has_bands = any(curve.band and np.isfinite(curve.band).any() for curve in data.curves)
    write = data.scope.write
    ends = dates(pl.Series([times.min(), times.max()]), write.clock)
    return lines(
        data.title,
        Timeline.around(ends, write.clock, data.scope.backdrop, in_model_time=write.in_model_time),
        panels,
        notes=[BANDS] if has_bands else [],
        dated_by="start" if data.quantity else "",  # the samples of a series have no duration
        plural="runs or settings",
        most_panels=most_panels,
    )


def _drawn(curve: Curve, colour: str = "") -> shapes.Curve:
    drawn = shapes.Curve(curve.variant, curve.times, curve.values, colour=colour)
    return replace(drawn, interval=curve.band, fitted=curve.fitted)


def _usual(curves: Sequence[Curve], streams: list[str], *, are_several: bool) -> list[Curve]:
    """Return each stream's latencies, followed by its error rate if it failed in any run."""
    errors = [curve for curve in curves if curve.metric == "error_rate"]
    failing = {curve.panel for curve in errors if (curve.values > 0).any()}
    hidden = (*_COUNTS, "mean") if are_several else _COUNTS  # several runs crowd a panel
    usual = [curve for curve in curves if curve.metric not in hidden]
    usual += [curve for curve in errors if curve.panel in failing]
    return sorted(usual, key=lambda curve: streams.index(curve.panel))


def _styled(curves: Sequence[Curve], data: PlotData) -> list[shapes.Curve]:
    """Return the curves of a panel. Dashes tell metrics apart, and colours runs or streams."""
    metrics = list(dict.fromkeys(each.metric for each in reversed(curves)))  # the tail comes first
    metrics.sort(key=lambda metric: metric == "mean")
    styled = []
    for curve in curves:
        label, dash = (
            column_label(curve.metric),
            _DASHES[metrics.index(curve.metric) % len(_DASHES)],
        )
        drawn = replace(_drawn(curve), name=f"{label}, {curve.variant}", group=curve.variant)
        if len(data.variants) == 1:
            colour = (data.colours or {}).get(curve.panel, palette.BLUE)
            drawn = replace(_drawn(curve, colour), name=label)
        styled.append(replace(drawn, dash=dash))
    return styled
