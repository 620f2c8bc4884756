"""The faults and alerts of a chart: which ones it holds, and the shapes that stand for them."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np
import polars as pl

from foundation_lab.charts.drawing.chart import Alert, Axis, Fault
from foundation_lab.charts.drawing.marks import Box, Label, Marker, Points, Position, Share, period
from foundation_lab.charts.drawing.texts import (
    LONGEST_ROW_NAME,
    LONGEST_TITLE,
    LONGEST_TOOLTIP,
    shortened,
    some_names,
    text_width,
)
from foundation_lab.charts.palette import (
    ALERT_COLOUR,
    BLACK,
    FAULT_COLOUR,
    RESOLVED_COLOUR,
    translucent,
)
from foundation_lab.prose import plain
from foundation_lab.recording.fault_names import name_faults
from foundation_lab.recording.fault_spans import fault_spans
from foundation_lab.recording.spans import alert_spans, merge_spans

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.marks import Symbol, Value
    from foundation_lab.charts.drawing.timeline import Timeline
    from foundation_lab.recording.dataframes import Backdrop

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
"""The number of bands, and of alerts, up to which each gets a label."""

_NARROWEST: Final = 620
"""The pixels of the time axis on a printed page, or in a narrow cell."""

_NAME_SIZE: Final = 11
_LINE_HEIGHT: Final = 14
_MARKER_SIZE: Final = 11
_MARKER_ROWS: Final = 3


def faults_of(time: Timeline) -> tuple[list[Fault], list[str]]:
    """Return `faults_between` the ends of an axis, at their positions on it."""
    if time.axis.range[0] is None:
        return [], []
    faults, notes = faults_between(time.backdrop, time.begin, time.begin + time.span)
    return [Fault(kind, service, *time.at(span)) for kind, service, *span in faults], notes


def faults_between(
    run: Backdrop | None, first: float, last: float
) -> tuple[list[Fault], list[str]]:
    """Return the faults between two seconds by their start, and notes on those left out."""
    if run is None or not run.injected:
        return [], []
    spans = bands = fault_spans(run).filter(pl.col("start") <= last, pl.col("end") >= first)
    notes = []
    if spans.height > MANY_BANDS:
        bands = merge_spans(spans, ["service", "kind", "plan"], (last - first) / MAX_BANDS)
        if bands.height < spans.height:
            notes.append(f"{spans.height:,} faults, adjacent ones merged")
    longest = bands.sort("duration", descending=True, maintain_order=True).head(MAX_BANDS)
    if longest.height < bands.height:
        notes.append(f"the longest {longest.height} of {bands.height:,} faults")
    shown = longest.sort("start", maintain_order=True)
    starts, ends = (shown[end].clip(first, last) for end in ("start", "end"))
    return list(map(Fault, shown["kind"], shown["service"], starts, ends)), notes


def alerts_of(timeline: Timeline) -> tuple[list[Alert], list[str]]:
    """Return the alerts for a chart, and notes on those that it leaves out."""
    if timeline.recording is None:
        return [], []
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


def label_of(faults: Sequence[Fault]) -> str:
    """Return one line on some faults, in which each kind is named once."""
    pairs = ((fault.kind, shortened(fault.service)) for fault in faults)
    return shortened(plain(name_faults(pairs)), LONGEST_TITLE)


def with_periods(chart: Chart, name: str, periods: Sequence[tuple[float, float]]) -> Chart:
    """Return a chart over a run's time with some periods, in seconds, shaded like faults."""
    time = chart.panels[0].x.time
    if time is None:
        return chart
    boxes = []
    for seconds in periods:
        start, end = (Share((each - time.start) / (time.end - time.start)) for each in seconds)
        corners = Position(start, Share(0)), Position(end, Share(1))
        boxes.append(Box(*corners, FAULT_FILL, name=name, panel=None))
    return replace(chart, guides=[*boxes, *chart.guides])


def bands_of(faults: Sequence[Fault]) -> dict[tuple[Value, Value], str]:
    """Return the label of each period with a fault; faults of the same period share one."""
    at_once: dict[tuple[Value, Value], list[Fault]] = {}
    for fault in faults:
        at_once.setdefault((fault.start, fault.end), []).append(fault)
    return {span: label_of(own) for span, own in at_once.items()}


def with_incidents_drawn(chart: Chart) -> Chart:
    """Return the chart with marks and guides in place of its faults and alerts.

    Faults become bands, alerts become markers on the upper edge, and a few of both are named above
    the panels.
    """
    bands = _bands(chart)
    names = [band.label for band in bands if band.label is not None]
    names += _names_of_alerts(chart, first_line=int(bool(names)))
    room = max((round(name.at.up) + _LINE_HEIGHT for name in names), default=0)
    panels = list(chart.panels)
    if chart.alerts:
        shares = Axis(range=(0, 1), is_visible=False, is_fixed=True)
        panels.append(replace(panels[0], y=shares, heading="", follows=0, is_overlay=True))
    return replace(
        chart,
        panels=panels,
        marks=[*chart.marks, *_alert_markers(chart, panel=len(panels) - 1)],
        guides=[*chart.guides, *(band.box for band in bands), *names],
        faults=(),
        alerts=(),
        height=chart.height + room,
        margins=chart.margins._replace(top=chart.margins.top + room),
    )


class _Band(NamedTuple):
    box: Box
    label: Label | None = None


def _bands(chart: Chart) -> list[_Band]:
    """Return a band for each period of a fault.

    All labels stand in one line. They are the names if these fit, and otherwise numbers that the
    legend explains. If not even numbers fit, only the legend names the faults.
    """
    at_once = bands_of(chart.faults)
    names = list(at_once.values())
    numbers = {name: str(number) for number, name in enumerate(dict.fromkeys(names), 1)}
    boxes = [period(*span, FAULT_FILL, outline=_FAULT_OUTLINE, panel=None) for span in at_once]
    starts = [start for start, _ in at_once]

    if labels := _in_one_line(chart, starts, names):
        keys = ["fault on"] * len(names)
    elif labels := _in_one_line(chart, starts, [numbers[name] for name in names]):
        keys = [f"{numbers[name]}: {name}" for name in names]
    else:
        key = shortened(f"fault on: {some_names(names)}", LONGEST_TITLE)
        return [_Band(replace(box, name=key)) for box in boxes]
    return [
        _Band(replace(box, name=key), label)
        for box, key, label in zip(boxes, keys, labels, strict=True)
    ]


def _in_one_line(chart: Chart, starts: Sequence[Value], texts: Sequence[str]) -> list[Label]:
    """Return a label at each start; none at all if two of them would touch."""
    placed = [_placed(chart, start, text, BLACK) for start, text in zip(starts, texts, strict=True)]
    fit = all(one.right <= other.left for one, other in pairwise(placed))
    if fit and 0 < len(placed) <= _MOST_NAMES and placed[0].left >= 0:
        return [name.label for name in placed]
    return []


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
        if shares[later] - shares[earlier] < _MARKER_SIZE / _NARROWEST:
            rows[later] = (rows[earlier] + 1) % _MARKER_ROWS
    return rows


def _names_of_alerts(chart: Chart, first_line: int) -> list[Label]:
    """Return the names of a few alerts, or of each rule's first, each in the lowest free line."""
    alerts = chart.alerts
    if len(alerts) > _MOST_NAMES:
        alerts = list({alert.rule: alert for alert in reversed(alerts)}.values())
    if len(alerts) > _MOST_NAMES:
        return []
    free_from: list[float] = []  # for each line, as a share of the time axis
    labels = []
    for start, rule in sorted((alert.start, alert.rule) for alert in alerts):
        label, left, right = _placed(chart, start, shortened(rule, LONGEST_ROW_NAME), ALERT_COLOUR)
        line = next((n for n, free in enumerate(free_from) if free <= left), len(free_from))
        free_from[line : line + 1] = [right]
        up = label.at.up + _LINE_HEIGHT * (first_line + line)
        labels.append(replace(label, at=label.at._replace(up=up)))
    return labels


class _Placed(NamedTuple):
    """A label with its two ends, as shares of the time axis."""

    label: Label
    left: float
    right: float


def _placed(chart: Chart, time: Value, text: str, colour: str) -> _Placed:
    """Return a label above the panels that begins at a time, or ends there if it lacks room."""
    at = Position(time, Share(1), up=20 if any(panel.heading for panel in chart.panels) else 6)
    label = Label(text, at, colour, size=_NAME_SIZE, side="left", edge="bottom", panel=None)
    start, width = _share(chart, time), text_width(f"{text} ", _NAME_SIZE) / _NARROWEST
    if start + width <= 1:
        return _Placed(label, start, start + width)
    return _Placed(replace(label, side="right"), start - width, start)


def _share(chart: Chart, times: Any) -> Any:
    """Return numbers or dates as shares of the time axis."""
    first, last = np.array(chart.panels[0].x.range)
    return (times - first) / (last - first)
