"""A chart within a page: its panels in HTML that adapts to any width, with zoom and tooltips.

The script of the views zooms by widening the panels. For its tooltip, the horizontal axis is
divided into windows, and the page holds the value of each mark in each window.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

import numpy as np

from foundation_lab.charts.drawing.incidents import label_of
from foundation_lab.charts.drawing.marks import Bars, Line, Points, Steps
from foundation_lab.charts.drawing.texts import some_names
from foundation_lab.charts.page.graphic import Graphic
from foundation_lab.charts.palette import (
    ALERT_COLOUR,
    FAULT_COLOUR,
    RESOLVED_COLOUR,
    translucent,
)
from foundation_lab.charts.svg import elements
from foundation_lab.charts.svg.coordinates import plots_of
from foundation_lab.charts.svg.elements import safe
from foundation_lab.charts.svg.frame import Frame
from foundation_lab.charts.svg.legend import KEY_WIDTH, Key, keys_of, swatch
from foundation_lab.charts.svg.panels import stripe, x_axis, y_axis
from foundation_lab.charts.svg.time_axis import Windows

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.chart import Chart, Fault, Panel
    from foundation_lab.charts.drawing.marks import Value
    from foundation_lab.charts.drawing.scales import Numbers, Scale
    from foundation_lab.charts.svg.coordinates import Placed, Plot
    from foundation_lab.units.clock import Clock

_WINDOWS: Final = 200
"""The largest number of windows; each is then a few pixels wide."""

_TICKS: Final = 5
"""The number of labels of an axis that do not touch each other on a narrow screen."""

# Nominal sizes of a panel in pixels
_WIDTH: Final = 1000
_SINGLE_HEIGHT: Final = 170
_STACKED_HEIGHT: Final = 110
_ROW_HEIGHT: Final = 28
_HEADING_HEIGHT: Final = 28

_PRINTED_HEIGHT: Final = 800
"""The pixels of a page that a chart may fill, leaving room for its title, axis and legend."""

Span: TypeAlias = tuple[float, float]

_INCIDENT: Final = "incident"
_BAND: Final = swatch(translucent(FAULT_COLOUR, 0.25))

ZOOM_CONTROL: Final = (
    '<div class="zooming control"><small>drag or press + to zoom</small>'
    '<button hidden="">zoom out</button></div>'
)


class _Ruler(NamedTuple):
    """A horizontal axis.

    Attributes:
        html: Its labels.
        texts: The value at the start of each window.
        share: The width of a window as a share of the axis.
    """

    html: str
    texts: list[str]
    share: float


def inline(
    chart: Chart, horizon: tuple[float, float], clock: Clock, incidents: Sequence[Span] = ()
) -> Graphic:
    """Return a chart of a recording as a view; `horizon` and `clock` label its timeline.

    The periods of `incidents` are shaded like the chart's faults.
    """
    windows = Windows(horizon, clock, _WINDOWS)
    plots = [_with_periods(plot, windows) for plot in plots_of(chart)]
    bands = "".join(windows.band(*each, _INCIDENT) for each in incidents)
    rows, values = [], []
    for number, (panel, plot) in enumerate(zip(chart.panels, plots, strict=True)):
        ruler = _ruler(plot.x, windows)
        if plot.marks:
            rows.append(_panel(chart, number, plot, bands))
            values.append(_values(plot, ruler))
        if panel.follows is None:
            rows.append(f"<span></span>{ruler.html}")
            # The ticks of a timeline have units, so it needs a title only to say how work is dated.
            x = replace(panel.x, title="time") if panel.x.time else panel.x
            if x.dated_by or not x.time:
                rows.append(f'<span></span><small class="x-title">{safe(x.full_title)}</small>')
    legend = legend_of(chart, has_incidents=bool(bands))
    body = f'<div class="chart themed"{_fit_to_page(chart, plots)}>{"".join(rows)}</div>{legend}'
    if any(plot.x is not plots[0].x for plot in plots):  # the script zooms a single axis
        return Graphic(chart.title, body, chart.height)
    is_timeline = plots[0].x.axis.time is not None
    data = {"values": values, "clock": ruler.texts, "share": ruler.share, "timeline": is_timeline}
    return Graphic(chart.title, ZOOM_CONTROL + body, chart.height, data, ("chart.js",))


def _ruler(scale: Scale, windows: Windows) -> _Ruler:
    if scale.axis.time:
        times = [windows.text(edge) for edge in windows.edges[:-1]]
        return _Ruler(windows.axis(), times, windows.width / windows.span)
    texts = [scale.text_at(window / _WINDOWS) for window in range(_WINDOWS)]
    return _Ruler(x_axis(scale.ticks(_TICKS)), texts, 1 / _WINDOWS)


def _with_periods(plot: Plot, windows: Windows) -> Plot:
    """Give the spans on a timeline tooltips in the page's clock, which the chart does not know."""
    marks = []
    for placed in plot.marks:
        mark = placed.mark
        is_span = isinstance(mark, Bars) and mark.is_horizontal and mark.starts is not None
        if is_span and plot.x.axis.time:
            starts, ends = (windows.begin + windows.span * plot.x.shares(placed.xs)).round(9)
            periods = map(windows.clock.period, starts.tolist(), ends.tolist())
            mark = replace(mark, texts=[f"{mark.name}: {period}" for period in periods])
        marks.append(placed._replace(mark=mark))
    return plot._replace(marks=marks)


# -- Panels ----------------------------------------------------------------------------------------


def _panel(chart: Chart, number: int, plot: Plot, bands: str) -> str:
    """Return the cells of the grid for a panel: its heading, its vertical axis and its content."""
    panel = chart.panels[number]
    ticks = plot.y.ticks(_TICKS)
    height = _height(chart, panel, plot)
    frame = Frame(plot, _WIDTH, height)
    guides = [guide for guide in chart.guides if guide.panel in {number, None}]
    drawn = frame.grid((), ticks) + frame.content(guides) + frame.remarks(guides)
    incidents = bands + _incidents(chart, plot.x) if panel.x.time else ""
    heading = ", ".join(filter(None, [panel.heading, panel.y.title]))
    return (
        (f"<span></span><small>{safe(heading)}</small>" if heading else "")
        + y_axis(ticks)
        + f'<div tabindex="0" class="panel values" style="height:{height}px">'
        + f'<div class="zoom"><div>{incidents}<svg>{drawn}</svg></div></div></div>'
    )


def _height(chart: Chart, panel: Panel, plot: Plot) -> int:
    if _has_rows(panel):
        return _ROW_HEIGHT * max(len(plot.y.ticks(_TICKS)), 1)
    return _SINGLE_HEIGHT if len(chart.panels) == 1 else _STACKED_HEIGHT


def _fit_to_page(chart: Chart, plots: Sequence[Plot]) -> str:
    """Return the attribute that shrinks a tall chart in print, so that it is not split."""
    drawn = (pair for pair in zip(chart.panels, plots, strict=True) if pair[1].marks)
    height = sum(_height(chart, *pair) + _HEADING_HEIGHT for pair in drawn)
    return f' style="--fit:{_PRINTED_HEIGHT / height:.2f}"' if height > _PRINTED_HEIGHT else ""


def _has_rows(panel: Panel) -> bool:
    return panel.y.scale == "category" or bool(panel.y.tick_labels)


def _incidents(chart: Chart, scale: Scale) -> str:
    """Return faults as bands and alerts as dotted lines."""

    def lines(style: str, events: list[tuple[Value, str]]) -> list[str]:
        first_in_percent: dict[int, str] = {}  # lines closer than that would merge
        for time, tip in events:
            at = scale.share(time)
            first_in_percent.setdefault(int(100 * at), stripe(at, at, tip, style))
        return list(first_in_percent.values())

    at_once: dict[Span, list[Fault]] = {}
    for fault in chart.faults:
        span = scale.share(fault.start), scale.share(fault.end)
        at_once.setdefault(span, []).append(fault)
    bands = [stripe(*span, label_of(faults)) for span, faults in at_once.items()]
    fired = [(alert.start, alert.description) for alert in chart.alerts]
    resolved = [(alert.end, alert.description) for alert in chart.alerts if alert.end is not None]
    return "".join([*bands, *lines("fires", fired), *lines("resolved", resolved)])


# -- Legend ----------------------------------------------------------------------------------------


def legend_of(chart: Chart, *, has_incidents: bool = False) -> str:
    """Return the legend of a chart as HTML."""
    keys = keys_of(chart)
    if has_incidents:
        keys.append(Key(_BAND, _INCIDENT))
    if chart.alerts:
        rules = some_names(alert.rule for alert in chart.alerts)
        keys.append(Key(_dotted(ALERT_COLOUR), f"alert fires: {rules}"))
    if any(alert.end is not None for alert in chart.alerts):
        keys.append(Key(_dotted(RESOLVED_COLOUR), "alert resolved"))
    if chart.faults:
        keys.append(Key(_BAND, f"fault on: {label_of(chart.faults)}"))
    box = f"{-KEY_WIDTH / 2:g} -6 {KEY_WIDTH} 12"
    entries = (
        f'<span><svg viewBox="{box}">{key.shape}</svg>{safe(key.text, 200)}</span>' for key in keys
    )
    return f'<div class="legend themed">{"".join(entries)}</div>'


def _dotted(colour: str) -> str:
    return elements.stroke("M0-5V6", colour, width=2, dash="dot")


# -- Values for the tooltip ------------------------------------------------------------------------


def _values(plot: Plot, ruler: _Ruler) -> list[tuple[str, list[float]]]:
    """Return the name of each mark with its value in each window, where it has one."""
    if plot.y.axis.scale not in {"linear", "log"} or plot.y.axis.tick_labels:
        return []
    middles = (np.arange(len(ruler.texts)) + 0.5) * ruler.share
    found = []
    for placed in plot.marks:
        values = _in_windows(placed, plot.x, middles)
        if values is not None:
            name = placed.mark.name + (", highest" if isinstance(placed.mark, Points) else "")
            found.append((name, [float(f"{value:.4g}") for value in values.tolist()]))
    return found


def _in_windows(placed: Placed, scale: Scale, middles: Numbers) -> Numbers | None:
    """Return a mark's values at the `middles` of the windows; None if it has no single value."""
    mark, shares = placed.mark, scale.shares(placed.xs)
    if isinstance(mark, Bars) and not mark.is_horizontal:
        return _at_nearest(shares.mean(axis=0), np.array(mark.lengths, dtype=float), middles)
    if isinstance(mark, Steps):
        order = np.argsort(shares[0], kind="stable")
        passed = np.searchsorted(shares[0, order], middles, side="right")
        return np.asarray(np.append(np.nan, placed.ys[0, order])[passed])
    if isinstance(mark, Line):
        return _at_nearest(shares[0], placed.ys[0], middles)
    if isinstance(mark, Points):
        is_inside = (shares[0] >= 0) & (shares[0] <= 1)
        windows = np.searchsorted((middles[:-1] + middles[1:]) / 2, shares[0, is_inside], "right")
        highest = np.full(len(middles), np.nan)
        np.fmax.at(highest, windows, placed.ys[0, is_inside])
        return highest
    return None


def _at_nearest(shares: Numbers, values: Numbers, middles: Numbers) -> Numbers:
    """Return the value of the nearest point; NaN well before the first one and after the last."""
    known = np.flatnonzero(np.isfinite(shares))
    order = known[np.argsort(shares[known], kind="stable")]
    if not len(order):
        return np.full(len(middles), np.nan)
    shares, values = shares[order], values[order]
    nearest = np.searchsorted((shares[:-1] + shares[1:]) / 2, middles)
    reach = max(np.diff(shares).max() if len(shares) > 1 else 1, middles[0])
    return np.where(np.abs(shares[nearest] - middles) <= reach, values[nearest], np.nan)
