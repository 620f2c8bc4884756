"""The charts of a backtest and of an assessment."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import polars as pl

from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Chart
from foundation_lab.charts.drawing.incidents import with_periods
from foundation_lab.charts.drawing.labels import labels_of
from foundation_lab.charts.drawing.texts import LONGEST_ROW_NAME
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import (
    ALERT_COLOUR,
    BLUE,
    FAULT_COLOUR,
    SOFT,
)
from foundation_lab.charts.shapes.dots import DotColumn, Dots, dots
from foundation_lab.charts.shapes.lanes import lanes
from foundation_lab.prose import sentences, statements_of
from foundation_lab.recording.counts_over_time import ALERT_NAME
from foundation_lab.units.clock import clock_in
from foundation_lab.units.formatting import share_text, unit_of
from foundation_lab.units.values import COUNT, SECONDS

if TYPE_CHECKING:
    from foundation_lab.alerting.assessment import Assessment
    from foundation_lab.alerting.history import AlertHistory


_USEFUL = "alert during an incident"
_FALSE = "alert without an incident"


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
    time = Timeline(history.clock, (history.start, history.until))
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
    is_useful = pl.when("useful").then(pl.lit(_USEFUL)).otherwise(pl.lit(_FALSE))
    spans = pl.concat(
        [
            incidents.select(
                "start",
                duration=pl.col("end") - pl.col("start"),
                name=pl.lit(""),
                state=pl.lit("incident"),
                text=pl.col("incident").replace("", "incident"),
            ),
            alerts.select("start", "duration", name="rules", state=is_useful, text="rule"),
        ],
        how="vertical_relaxed",
    )
    labels, short = {"": "incidents"}, labels_of(found.summary["rules"], LONGEST_ROW_NAME)
    for name, recall, precision in found.summary["rules", "recall", "precision"].rows():
        labels[name] = f"{short[name]}\n{share_text(recall)} found, {share_text(precision)} useful"
    end = max(spans["start"] + spans["duration"])
    time = Timeline(clock_in(unit_of(end), None, end), (0, end))
    colours = {"incident": FAULT_COLOUR, _USEFUL: BLUE, _FALSE: ALERT_COLOUR}
    chart = lanes(title, time, spans, colours, labels=labels)
    return with_periods(chart, "", incidents["start", "end"].rows())


def alert_settings(found: Assessment) -> Chart:
    """Return the time to detect and the false alarms, with a row for each rule and set of rules.

    Args:
        found: The result of `foundation_lab.alerting.assess`, such as for the sets of `vary`.
    """
    _require_assessment(found)
    title = "Time to detect and false alarms"
    rows = found.by_rule.drop_nulls("time_to_detect")
    if rows.is_empty():
        return empty_chart(title, "No rule found an incident.")
    notes = ["left is better"]
    if missing := found.by_rule.height - rows.height:
        notes.append(f"not drawn: {missing} of {found.by_rule.height} that found no incident")
    rows = rows.with_columns(is_missing=pl.col("found") < pl.col("incidents"))
    rows = rows.sort("is_missing", "false_alarms", "time_to_detect", maintain_order=True)
    whole, partial = (rows.with_row_index().filter(is_missing=each) for each in (False, True))
    texts = [f"finds {some} of {every}" for some, every in partial["found", "incidents"].rows()]
    columns = []
    for name, unit in (("time_to_detect", SECONDS), ("false_alarms", COUNT)):
        good = Dots("finds every incident", whole["index"].to_list(), whole[name])
        bad = Dots("misses incidents", partial["index"].to_list(), partial[name], symbol="x")
        bad = replace(bad, colour=ALERT_COLOUR, labels=texts if unit == SECONDS else ())
        columns.append(DotColumn(name.replace("_", " "), unit, [good, bad], is_magnitude=True))
    names = rows["rules"]
    if rows["rule"].n_unique() > 1:
        names = rows["rule"] + ": " + names
    return dots(title, names.to_list(), columns, notes=notes)


def _require_assessment(found: object) -> None:
    if not hasattr(found, "by_rule"):  # the class imports this module
        raise TypeError(f"found must be the result of alerting.assess, got {type(found).__name__}.")
