"""The ruler above a chart over time, which names its lanes, and the marks below those names."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import numpy as np

from foundation_lab.charts.drawing.chart import Axis, ChartPanel, Lane
from foundation_lab.charts.drawing.incidents import merged
from foundation_lab.charts.drawing.marks import Label, Marker, Points, Position, Rule, Share, period
from foundation_lab.charts.drawing.texts import LONGEST_ROW_NAME, shortened, text_width
from foundation_lab.charts.palette import (
    ALERT_COLOUR,
    BAND,
    BLACK,
    RED,
    RESOLVED_COLOUR,
)

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.marks import Guide, Symbol, Value

_MANY_BANDS: Final = 60
"""With more bands, those that overlap become one, and a picture has no bars on its ruler."""

_MOST_LINES: Final = 24
"""The lines of more actions would hide the curves, so then only the ruler marks them."""

_MOST_ALERTS: Final = 6
"""The number of alerts, or else of their rules, up to which a picture names each."""

# Sizes in pixels
LANE_HEIGHT: Final = 24
_NARROWEST: Final = 560
"""The time axis of a picture on a printed page, or in a narrow cell."""
_NAME_HEIGHT: Final = 22
_BETWEEN_NAMES: Final = 8
_MARKER_SIZE: Final = 11
_MARKER_ROWS: Final = 3


class Seat(NamedTuple):
    """The row of a lane on the ruler, and where its name begins, as a share of the axis."""

    row: int
    left: float
    is_flipped: bool = False


def seats_of(
    chart: Chart, lanes: Sequence[Lane], pixels: float, *, flips: bool = False
) -> list[Seat]:
    """Give each lane the first row in which neither its name nor its bars touch those of another.

    A name begins above its first bar, or further left if it would otherwise leave the axis.
    A picture of unknown width `flips` such a name of an action, so that it ends at its mark.
    """
    rows: list[list[tuple[float, float]]] = []
    seats = []
    for lane in lanes:
        start, end = (share_of(chart, at) for at in (lane.spans[0][0], lane.spans[-1][1]))
        width = (text_width(f"{lane.what} {lane.note}") + _BETWEEN_NAMES) / pixels
        left = max(min(start, 1 - width), 0)
        if is_flipped := flips and lane.is_action and start >= width and start > left:
            left = start - width
        right = max(left + width, end)
        free = (all(right < one or other < left for one, other in row) for row in [*rows, []])
        number = list(free).index(True)
        rows += [[]] * (number == len(rows))
        rows[number].append((left, right))
        seats.append(Seat(number, left, is_flipped))
    return seats


def shaded_periods(chart: Chart) -> Sequence[tuple[Value, Value]]:
    """Return the periods that are shaded through all panels."""
    lanes = [lane for lane in chart.lanes if not lane.is_action]
    spans = {span for lane in lanes for span in lane.spans if span[0] != span[1]}
    if len(spans) <= _MANY_BANDS:
        return sorted(spans)
    start, _ = next(iter(spans))
    return merged(list(spans), gap=start - start)  # a gap of 0, in seconds or between dates


def moments_of(chart: Chart) -> list[tuple[Value, str]]:
    """Return the times at which a line crosses all panels, each with its colour."""
    moments = [(at, lane) for lane in chart.lanes for at, end in lane.spans if at == end]
    has_room = len(moments) <= _MOST_LINES
    return [(at, lane.colour) for at, lane in moments if has_room or not lane.is_action]


def share_of(chart: Chart, times: Any) -> Any:
    """Return numbers or dates as shares of the time axis."""
    first, last = np.array(chart.panels[0].x.range)
    return (times - first) / (last - first)


def with_ruler_drawn(chart: Chart) -> Chart:
    """Return the chart of a picture, with marks and guides in place of its lanes and alerts."""
    lanes = [lane for lane in chart.lanes if lane.what] + _lanes_of_alerts(chart)
    seats = seats_of(chart, lanes, _NARROWEST, flips=True)
    rows = max((seat.row + 1 for seat in seats), default=0)
    lowest = 24 if chart.panels[0].heading else 6
    guides: list[Guide] = [period(*span, BAND, panel=None) for span in shaded_periods(chart)]
    for at, colour in moments_of(chart):
        guides.append(Rule(Position(at, Share(0)), Position(at, Share(1)), colour, panel=None))
    for lane, seat in zip(lanes, seats, strict=True):
        guides += _on_ruler(chart, lane, seat, lowest + LANE_HEIGHT * (rows - 1 - seat.row))
    panels = list(chart.panels)
    if chart.alerts:
        shares = Axis(range=(0, 1), is_visible=False, is_fixed=True)
        panels.append(
            ChartPanel(panels[0].x, shares, upward=panels[0].upward, follows=0, is_overlay=True)
        )
    room = rows and LANE_HEIGHT * (rows - 1) + lowest + _NAME_HEIGHT
    return replace(
        chart,
        panels=panels,
        marks=[*chart.marks, *_alert_markers(chart, panel=len(panels) - 1)],
        guides=[*chart.guides, *guides],
        lanes=(),
        alerts=(),
        height=chart.height + room,
        margins=chart.margins._replace(top=chart.margins.top + room),
    )


def _on_ruler(chart: Chart, lane: Lane, seat: Seat, up: int) -> Iterator[Guide]:
    """Yield the name of a lane and its bars, some pixels above the panels."""
    start, text = lane.spans[0][0], f"{lane.what} {lane.note}".rstrip()
    colour = RED if lane.colour == RED else BLACK
    name = Label(text, Position(start, Share(1), up=up + 3), colour, side="left", edge="bottom")
    if seat.is_flipped:
        name = replace(name, side="right")
    elif seat.left < share_of(chart, start):
        name = replace(name, at=name.at._replace(x=Share(1)), side="right")
    yield replace(name, bold=lane.what, panel=None)
    pixels = chart.height - chart.margins.top - chart.margins.bottom
    height = Share(1 + up / pixels)
    bands = sum(len(each.spans) for each in chart.lanes if not each.is_action)
    for start, end in lane.spans if lane.is_action or bands <= _MANY_BANDS else ():
        if start != end:
            ends = Position(start, height), Position(end, height)
            yield Rule(*ends, lane.colour, width=4, dash="solid", panel=None)
        elif lane.is_action:
            low, high = (Position(start, Share(1 + (up + side) / pixels)) for side in (-3, 3))
            yield Rule(low, high, lane.colour, width=2, dash="solid", panel=None)


def _lanes_of_alerts(chart: Chart) -> list[Lane]:
    """Return a lane for each of a few alerts, or for each rule's first."""
    alerts = chart.alerts
    if len(alerts) > _MOST_ALERTS:
        alerts = list({alert.rule: alert for alert in reversed(alerts)}.values())
    if len(alerts) > _MOST_ALERTS:
        return []
    return [
        Lane(shortened(rule, LONGEST_ROW_NAME), "", ((start, start),), colour=ALERT_COLOUR)
        for start, rule in sorted((alert.start, alert.rule) for alert in alerts)
    ]


def _alert_markers(chart: Chart, panel: int) -> list[Points]:
    bottom, top = chart.panels[0].upward
    panel_height = (top - bottom) * (chart.height - chart.margins.top - chart.margins.bottom)
    fired = [(alert.start, alert.description) for alert in chart.alerts]
    resolved = [(alert.end, alert.description) for alert in chart.alerts if alert.end is not None]

    def markers(name: str, events: list[tuple[Value, str]], colour: str, symbol: Symbol) -> Points:
        times = np.array([time for time, _ in events])
        heights = 1 - _rows(share_of(chart, times)) * _MARKER_SIZE / panel_height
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
