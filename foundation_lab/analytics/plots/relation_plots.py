"""Plots of the calls and events of requests."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import polars as pl

from foundation_lab.analytics.display import About
from foundation_lab.analytics.frames import Timed
from foundation_lab.analytics.plots.parts import MOST_ROWS, floats, in_rows
from foundation_lab.charts.drawing.canvas import MAX_POINTS
from foundation_lab.charts.drawing.chart import Axis, Chart
from foundation_lab.charts.drawing.labels import numbered, row_labels
from foundation_lab.charts.drawing.marks import Bars, Marker, Points
from foundation_lab.charts.drawing.texts import call_name, shortened
from foundation_lab.charts.drawing.timeline import TimeColumn
from foundation_lab.charts.palette import OUTCOME_COLOURS
from foundation_lab.telemetry.event import event_text
from foundation_lab.units.formatting import duration_text, unit_of


def critical_path(given: pl.DataFrame, _about: About) -> Chart:
    """Return the steps of a request as bars over time, in the rows of their services."""
    steps = Timed.of(given, column="duration", also=["start"]).rows
    begin = steps["start"].min() or 0.0
    unit = unit_of(float(steps["duration"].sum()))
    labels = _service_labels(steps)
    order = list(dict.fromkeys(_services(steps.sort("start"), labels)))
    time = Axis(f"time since the start ({unit.symbol})")
    canvas = in_rows("What the request waited for", time, order, row_height=30)
    for outcome, colour in OUTCOME_COLOURS.items():
        own = steps.filter(outcome=outcome)
        if own.is_empty():
            continue
        bars = Bars(
            outcome,
            _services(own, labels),
            floats(own["duration"] / unit.seconds),
            colour,
            is_horizontal=True,
            starts=floats((own["start"] - begin) / unit.seconds),
            labels=[duration_text(each) for each in own["duration"]],
        )
        canvas.add(bars)
    return canvas.finish(bars="overlay")


def events(rows: pl.DataFrame, about: About) -> Chart:
    """Return events over time, in the rows of their services."""
    shown = rows.head(MAX_POINTS)
    names = row_labels(shown["service"].fill_null("-").to_list())
    time = TimeColumn(shown["time"], in_model_time=about.in_model_time, unit=about.shown_unit)
    canvas = in_rows("Events", time.axis, list(dict.fromkeys(names)), row_height=30)
    if len(shown) < len(rows):
        canvas.notes.append(f"the first {len(shown):,} of {len(rows):,} events")
    texts = [shortened(event_text(name)) for name in shown["event"]]
    canvas.add(Points("", time.at(shown["time"]), names, marker=Marker(size=9), texts=texts))
    return canvas.finish()


def self_times(calls: pl.DataFrame, _about: About) -> Chart:
    """Return the sum of the self times of each service, the largest first."""
    totals = (
        calls.group_by("kind", "service")
        .agg(pl.col("self_time").sum())
        .sort("self_time", "kind", "service", descending=[True, False, False])
    )
    shown = totals.head(MOST_ROWS)
    names = _services(shown, _service_labels(shown))
    unit = unit_of(float(shown["self_time"].max() or 0.0))  # type: ignore[arg-type]
    x = Axis(f"sum of the self times ({unit.symbol})")
    canvas = in_rows("Self time of the services", x, names)
    if len(shown) < len(totals):
        canvas.notes.append(f"the first {len(shown)} of {len(totals)} services")
    canvas.add(Bars("", names, floats(shown["self_time"] / unit.seconds), is_horizontal=True))
    return canvas.finish()


# -- private ---------------------------------------------------------------------------------------


def _services(rows: pl.DataFrame, labels: Mapping[tuple[Any, ...], str]) -> list[str]:
    return [labels[_called(call)] for call in rows.iter_rows(named=True)]


def _service_labels(rows: pl.DataFrame) -> dict[tuple[Any, ...], str]:
    names = {_called(call): call_name(call) for call in rows.iter_rows(named=True)}
    return dict(zip(names, numbered([*names.values()]), strict=True))


def _called(call: dict[str, Any]) -> tuple[Any, ...]:
    """Return what `call_name` tells apart, at its full length."""
    has_operation = call.get("operation") not in {None, "", call["service"]}
    return call["service"], call["operation" if has_operation else "kind"]
