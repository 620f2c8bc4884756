"""The faults and alerts of a chart: which ones it holds, and the shapes that stand for them."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final

import numpy as np

from foundation_lab.reporting.drawing.chart import Alert, Axis, Fault
from foundation_lab.reporting.drawing.marks import Label, Marker, Points, Position, Share, period
from foundation_lab.reporting.drawing.texts import LONGEST_ROW_NAME, LONGEST_TOOLTIP, shortened
from foundation_lab.reporting.palette import (
    ALERT_COLOUR,
    BLACK,
    FAULT_COLOUR,
    RESOLVED_COLOUR,
    translucent,
)
from foundation_lab.summary.spans import alert_spans, fault_spans, merge_spans

if TYPE_CHECKING:
    from foundation_lab.reporting.drawing.chart import Chart
    from foundation_lab.reporting.drawing.marks import Box, Symbol, Value
    from foundation_lab.reporting.drawing.timeline import Timeline

MANY_BANDS: Final = 60
"""The number of faults above which occurrences close to each other are drawn as one band."""

MAX_BANDS: Final = 240
"""The largest number of bands in a chart, one for every few pixels; the longest ones are drawn.

Occurrences of one fault are merged if the gap between them is less than the length of the time axis
divided by this number.
"""

MAX_ALERTS: Final = 500
"""The largest number of alerts in a chart; the first ones are drawn."""

FAULT_FILL: Final = translucent(FAULT_COLOUR, 0.16)
_FAULT_OUTLINE: Final = translucent(FAULT_COLOUR, 0.5)

_MOST_NAMES: Final = 6
"""The number of faults, and of alerts, up to which their names take only a few lines."""

_CHARACTERS: Final = 85
"""The number of characters that fit above the panels of a printed page."""

_LINE_HEIGHT: Final = 14
_MARKER_SIZE: Final = 11
_MARKER_ROWS: Final = 3


def faults_of(timeline: Timeline) -> tuple[list[Fault], list[str]]:
    """Return the faults for a chart by their start, and notes on those that it leaves out."""
    spans = bands = fault_spans(timeline.recording)
    notes = []
    if spans.height > MANY_BANDS:
        bands = merge_spans(spans, ["service", "kind", "plan"], timeline.span / MAX_BANDS)
        if bands.height < spans.height:
            notes.append(f"{spans.height:,} faults, adjacent ones merged")
    longest = bands.sort("duration", descending=True, maintain_order=True).head(MAX_BANDS)
    if longest.height < bands.height:
        notes.append(f"the longest {longest.height} of {bands.height:,} faults")
    shown = longest.sort("start", maintain_order=True)
    starts, ends = timeline.at(shown["start"]), timeline.at(shown["end"])
    return list(map(Fault, shown["kind"], shown["service"], starts, ends)), notes


def alerts_of(timeline: Timeline) -> tuple[list[Alert], list[str]]:
    """Return the alerts for a chart, and notes on those that it leaves out."""
    spans = alert_spans(timeline.recording)
    alerts = []
    for row in spans.head(MAX_ALERTS).iter_rows(named=True):
        description = f"{row['severity']}: {row['rule']} [{row['key']}]"
        if row["value"] is not None:
            description += f", value {round(row['value'], 4)}"
        start, end = timeline.at([row["start"], row["end"]])
        description = shortened(description, LONGEST_TOOLTIP)
        alerts.append(Alert(row["rule"], description, start, None if row["open"] else end))
    if len(alerts) < spans.height:
        return alerts, [f"the first {len(alerts):,} of {spans.height:,} alerts"]
    return alerts, []


def with_incidents_drawn(chart: Chart) -> Chart:
    """Return the chart with marks and guides in place of its faults and alerts.

    Faults become bands, alerts become markers on the upper edge, and a few of both are named above
    the panels.
    """
    names = _names(chart)
    room = max((round(name.at.up) + _LINE_HEIGHT for name in names), default=0)
    panels = list(chart.panels)
    if chart.alerts:
        shares = Axis(range=(0, 1), is_visible=False, is_fixed=True)
        panels.append(replace(panels[0], y=shares, heading="", follows=0, is_overlay=True))
    return replace(
        chart,
        panels=panels,
        marks=[*chart.marks, *_alert_markers(chart, panel=len(panels) - 1)],
        guides=[*chart.guides, *_fault_bands(chart), *names],
        faults=(),
        alerts=(),
        height=chart.height + room,
        margins=chart.margins._replace(top=chart.margins.top + room),
    )


def _fault_bands(chart: Chart) -> list[Box]:
    """Return a band for each period of a fault; faults of the same period share one."""
    spans = dict.fromkeys((fault.start, fault.end) for fault in chart.faults)
    bands = (period(*span, FAULT_FILL, outline=_FAULT_OUTLINE, panel=None) for span in spans)
    return [replace(band, name="fault on") for band in bands]


def _alert_markers(chart: Chart, panel: int) -> list[Points]:
    bottom, top = chart.panels[0].upward
    panel_height = (top - bottom) * (chart.height - chart.margins.top - chart.margins.bottom)
    fired = [(alert.start, alert.description) for alert in chart.alerts]
    resolved = [(alert.end, alert.description) for alert in chart.alerts if alert.end is not None]

    def markers(name: str, events: list[tuple[Value, str]], colour: str, symbol: Symbol) -> Points:
        times = np.array([time for time, _ in events])
        heights = 1 - _rows(_share(chart, times)) * _MARKER_SIZE / panel_height
        return Points(
            name,
            times,
            heights,
            colour,
            marker=Marker(_MARKER_SIZE, symbol),
            texts=[description for _, description in events],
            shows_values=False,
            panel=panel,
        )

    found = []
    if fired:
        found.append(markers("alert fires", fired, ALERT_COLOUR, "triangle-down"))
    if resolved:
        found.append(markers("alert resolved", resolved, RESOLVED_COLOUR, "triangle-up-open"))
    return found


def _rows(shares: Any) -> Any:
    """Return a row for each marker, so that markers close to each other remain visible."""
    rows = np.zeros(len(shares))
    for earlier, later in pairwise(np.argsort(shares, kind="stable")):
        if shares[later] - shares[earlier] < 1 / _CHARACTERS:
            rows[later] = (rows[earlier] + 1) % _MARKER_ROWS
    return rows


def _names(chart: Chart) -> list[Label]:
    """Return the names of faults and alerts above the panels, each in the lowest free line."""
    above_panels = 20 if any(panel.heading for panel in chart.panels) else 6
    free_from: list[float] = []  # for each line, as a share of the time axis
    labels = []
    for time, name, colour in sorted(_named_incidents(chart)):
        text = shortened(name, LONGEST_ROW_NAME)
        start = _share(chart, time)
        width = (len(text) + 2) / _CHARACTERS
        fits = start + width <= 1
        left = start if fits else start - width
        line = next((n for n, free in enumerate(free_from) if free <= left), len(free_from))
        free_from[line : line + 1] = [left + width]
        at = Position(time, Share(1), up=above_panels + _LINE_HEIGHT * line)
        label = Label(text, at, colour, size=11, edge="bottom", panel=None)
        labels.append(replace(label, side="left" if fits else "right"))
    return labels


def _named_incidents(chart: Chart) -> list[tuple[Value, str, str]]:
    """Return time, name and colour of a few faults and alerts; of many, each rule's first."""
    named = []
    if len(chart.faults) <= _MOST_NAMES:
        named += [(each.start, f"{each.kind} {each.service}", BLACK) for each in chart.faults]
    alerts = chart.alerts
    if len(alerts) > _MOST_NAMES:
        alerts = list({each.rule: each for each in reversed(alerts)}.values())
    if len(alerts) <= _MOST_NAMES:
        named += [(each.start, each.rule, ALERT_COLOUR) for each in alerts]
    return named


def _share(chart: Chart, times: Any) -> Any:
    """Return numbers or dates as shares of the time axis."""
    first, last = np.array(chart.panels[0].x.range)
    return (times - first) / (last - first)
