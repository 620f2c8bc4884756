"""The charts of a backtest and of an assessment."""

from __future__ import annotations

from itertools import cycle
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.chart import Axis, Chart
from foundation_lab.charts.drawing.incidents import FAULT_FILL
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.marks import (
    Arrow,
    Bars,
    Marker,
    Points,
    Position,
    Symbol,
    period,
)
from foundation_lab.charts.drawing.texts import LONGEST_ROW_NAME, shortened, span_text
from foundation_lab.charts.drawing.timeline import TimeColumn
from foundation_lab.charts.palette import (
    ALERT_COLOUR,
    BLUE,
    FAULT_COLOUR,
    SERIES_COLOURS,
    SOFT,
)
from foundation_lab.charts.shapes.lanes import lanes
from foundation_lab.prose import sentences, statements_of
from foundation_lab.recording.spans import ALERT_NAME
from foundation_lab.units.formatting import first_few, share_text, unit_of

if TYPE_CHECKING:
    from foundation_lab.alerting.assessment import Assessment
    from foundation_lab.alerting.history import AlertHistory

MOST_ALERTS = 2_000
"""The largest number of alerts in a chart; the longest ones are drawn."""

MOST_LABELS = 16
"""The largest number of points that have their settings written beside them."""

_LONGEST_SETTING = 60
_LABEL_DISTANCE = 24
"""The pixels between a point and its label."""

_LABEL_HEIGHT = 0.065
"""The height of a label as a share of the vertical axis."""

_LABEL_WIDTH = 0.5
"""The width of a label as a share of the largest number of false alarms."""

_FEW_FALSE_ALARMS = 8
"""The number of false alarms below which automatic ticks could be fractions."""


def alert_history(history: AlertHistory) -> Chart:
    """Return when the alerts of a backtest were pending and firing, with a row per rule and key."""
    title, cautions = "Alerts", statements_of(history.cautions)
    # A state lasts until the alert's next transition, or else to the end of the history.
    end = pl.col("time").shift(-1).over("alert_id").fill_null(history.until)
    spans = history.transitions.select(
        ALERT_NAME, "state", start="time", duration=end - pl.col("time")
    )
    has_waited = (pl.col("state") == "pending") & (pl.col("duration") > 0)
    spans = spans.filter(has_waited | (pl.col("state") == "firing"))
    if spans.is_empty():
        return empty_chart(title, sentences([history.headline, *cautions]))
    time = TimeColumn.of_period(history.clock, history.start, history.until)
    colours = {"pending": SOFT, "firing": ALERT_COLOUR}
    finding = history.headline.removesuffix(".")
    return lanes(title, time, spans, colours, finding=finding, notes=cautions)


def assessment(found: Assessment) -> Chart:
    """Return the alerts of sets of rules below the incidents, with one row for each set.

    Args:
        found: The result of `foundation_lab.alerting.assess`.
    """
    _require_assessment(found)
    title = "Alerts and incidents"
    alerts = found.alerts
    incidents = found.incidents.unique(["incident", "start", "end"], maintain_order=True)
    if alerts.is_empty() and incidents.is_empty():
        return empty_chart(title, "There was no incident, and no alert fired.")
    notes = []
    if alerts.height > MOST_ALERTS:
        notes.append(f"the longest {MOST_ALERTS:,} of {alerts.height:,} alerts")
        alerts = alerts.sort("duration", descending=True).head(MOST_ALERTS)
    ends = [*incidents["end"], *(alerts["start"] + alerts["duration"])]
    unit = unit_of(max(ends))
    rows = {name: row for row, name in enumerate(found.summary["rules"], start=1)}
    alerts = alerts.with_columns(row=pl.col("rules").replace_strict(rows, return_dtype=pl.Int64))
    incidents = incidents.with_columns(
        row=0,
        rule=pl.col("incident").replace("", "incident"),
        duration=pl.col("end") - pl.col("start"),
    )
    canvas = Canvas(
        title,
        Axis(f"time ({unit.symbol})", from_zero=True),
        _rows_of_sets(found.summary),
        panel_height=30 + 60 * (len(rows) + 1),
        most_points=None,
    )
    canvas.notes += notes
    for name, spans, colour in (
        ("incident", incidents, FAULT_COLOUR),
        ("alert during an incident", alerts.filter("useful"), BLUE),
        ("alert without an incident", alerts.filter(~pl.col("useful")), ALERT_COLOUR),
    ):
        bars = Bars(
            name,
            spans["row"].to_list(),
            spans["duration"].to_numpy() / unit.seconds,
            colour,
            is_horizontal=True,
            starts=spans["start"].to_numpy() / unit.seconds,
            width=0.6,
            rim=2,
            texts=[span_text(*row) for row in spans.select("rule", "start", "duration").rows()],
            shows_values=False,
        )
        canvas.add(bars)
    for start, end in incidents.select("start", "end").iter_rows():
        canvas.annotate(period(start / unit.seconds, end / unit.seconds, FAULT_FILL))
    return canvas.finish(bars="overlay")


def _rows_of_sets(summary: pl.DataFrame) -> Axis:
    """Return an axis with a row for the incidents, and below it one for each set of rules."""
    names, labels = ["incidents"], labels_of(summary["rules"], LONGEST_ROW_NAME)
    for name, recall, precision in summary.select("rules", "recall", "precision").iter_rows():
        quality = f"{share_text(recall)} found, {share_text(precision)} useful"
        names.append(f"{labels[name]}\n{quality}")
    return Axis(
        range=(len(names) - 0.5, -0.5), ticks=range(len(names)), tick_labels=names, grid=None
    )


def alert_settings(found: Assessment) -> Chart:
    """Return time to detect against false alarms, with a point for each rule and set of rules.

    Args:
        found: The result of `foundation_lab.alerting.assess`, such as for the sets of `vary`.
    """
    _require_assessment(found)
    title = "Time to detect and false alarms"
    rows = found.by_rule.drop_nulls("time_to_detect")
    if rows.is_empty():
        return empty_chart(title, "No rule found an incident.")
    notes = ["lower left is better", "an open circle is a rule that missed incidents"]
    if missing := found.by_rule.height - rows.height:
        notes.append(f"not drawn: {missing} of {found.by_rule.height} that found no incident")
    unit = unit_of(max(rows["time_to_detect"]))
    same = ("rule", "false_alarms", "time_to_detect", "found", "incidents")
    points = rows.group_by(same, maintain_order=True).agg("rules")
    most = max(1, *rows["false_alarms"])
    false_alarms = Axis(
        "false alarms",
        range=(-0.05 * most, 1.4 * most),  # the labels need room on the right
        step=1 if most < _FEW_FALSE_ALARMS else None,
    )
    time_to_detect = Axis(f"time to detect ({unit.symbol})", from_zero=True)
    canvas = Canvas(title, false_alarms, time_to_detect, panel_height=350, most_points=None)
    canvas.notes += notes
    points = points.with_columns(pl.col("time_to_detect") / unit.seconds)
    colours = dict(zip(points["rule"].unique(maintain_order=True), cycle(SERIES_COLOURS)))
    for rule, colour in colours.items():
        canvas.add(_settings_of(rule, points.filter(rule=rule), colour))
    if points.height <= MOST_LABELS:
        _label_points(canvas, points, colours, most)
    return canvas.finish()


def _settings_of(rule: str, points: pl.DataFrame, colour: str) -> Points:
    texts = []
    symbols: list[Symbol] = []
    for point in points.iter_rows(named=True):
        settings = [shortened(name, _LONGEST_SETTING) for name in point["rules"]]
        result = f"{point['found']} found, {point['false_alarms']} false alarms"
        texts.append("\n".join([*settings, result]))
        symbols.append("circle" if point["found"] == point["incidents"] else "circle-open")
    return Points(
        shortened(rule),
        points["false_alarms"].to_numpy(),
        points["time_to_detect"].to_numpy(),
        colour,
        marker=Marker(11, symbols),
        texts=texts,
        shows_values=False,
    )


def _label_points(canvas: Canvas, points: pl.DataFrame, colours: dict[str, str], most: int) -> None:
    """Write the settings beside their points; a label that would cover another moves up."""
    line = _LABEL_HEIGHT * (max(points["time_to_detect"]) or 1)
    placed: list[tuple[float, float]] = []
    for point in points.sort("time_to_detect", maintain_order=True).iter_rows(named=True):
        x, y = point["false_alarms"], point["time_to_detect"]
        in_the_way = [height for at, height in placed if abs(at - x) < _LABEL_WIDTH * most]
        height = max([y, *(each + line for each in in_the_way)])
        placed.append((x, height))
        text = first_few((shortened(rule, _LONGEST_SETTING) for rule in point["rules"]), 1)
        if point["found"] < point["incidents"]:
            text += f" (finds {point['found']} of {point['incidents']})"
        start = Position(x, height, right=_LABEL_DISTANCE)
        colour = colours[point["rule"]]
        canvas.annotate(
            Arrow(start, Position(x, y), colour, has_head=False, gaps=(0, 6), text=text)
        )


def _require_assessment(found: object) -> None:
    if not hasattr(found, "by_rule"):  # the class imports this module
        raise TypeError(f"found must be the result of alerting.assess, got {type(found).__name__}.")
