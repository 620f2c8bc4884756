"""The figure of `lab.compare`: each finding over the time of both sides.

Sides that share a clock, such as a run and its replay, are drawn over each other.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.changes.changed_metrics import METRIC_OF_MEASURE, Move, Overview
from foundation_lab.analytics.changes.panels import Panel
from foundation_lab.analytics.changes.populations import NAMES
from foundation_lab.analytics.changes.redaction import for_pages
from foundation_lab.analytics.changes.wording import panel_title, unit_of as unit_of_metric
from foundation_lab.analytics.plots.seed_plots import BANDS, add_with_band
from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.incidents import faults_of
from foundation_lab.charts.drawing.marks import Line, Marker, period
from foundation_lab.charts.drawing.texts import shortened
from foundation_lab.charts.drawing.timeline import TimeColumn, time_axis
from foundation_lab.charts.palette import BLACK, BLUE, GREY, RED, translucent
from foundation_lab.prose import plain
from foundation_lab.units.formatting import plural, unit_of
from foundation_lab.units.values import PER_SECOND, SECONDS, SHARE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.changes.result import Change, Changes
    from foundation_lab.charts.drawing.chart import Chart

MAX_PANELS: Final = 8

_LONGEST_HEADING: Final = 125
_HEADING_ROOM: Final = 16
"""The pixels that keep the first panel's heading apart from the subtitle."""

_TITLE: Final = "What changed, and for whom"
_AXIS_NAMES: Final = {
    "latency": "median",
    "wait": "mean time in system",
    "tail": "slow outliers",
    "errors": "failed",
    "traffic": "share",
    "in_flight": "not yet ended",
}


def changes(result: Changes) -> Chart:
    """Return a panel for each finding; without findings, for latency and errors of all requests."""
    result = for_pages(result)
    if result._overview is None or not result.measures:
        return _of_findings(result)
    chart = _of_simulations(result, result._overview)
    notes = (result._overview.scope, *chart.notes, *result.cautions)
    return replace(chart, finding=result.headline.removesuffix("."), notes=notes)


def _of_findings(result: Changes) -> Chart:
    changed = (*result.findings, *result.undecided)
    shown = (changed or result.overall)[:MAX_PANELS]
    if not shown:
        return empty_chart(_TITLE, result.sentences[0])
    blocks = len(shown[0].blocks)
    half = blocks / 2
    time = Axis(
        range=(0, blocks),
        ticks=(half / 2, half * 3 / 2),
        tick_labels=("before", "after"),
        grid=None,
    )
    has_one_clock = all(each.blocks["time"].count() for each in shown)
    if has_one_clock:
        time = time_axis(None, None, in_model_time=shown[0].in_model_time)
        time = replace(time, from_zero=True)
    panels = [
        (
            change,
            _scale(change),
            f"{'undecided: ' * (change in result.undecided)}{change._subject}: {change.summary}",
        )
        for change in shown
    ]
    canvas = Canvas(_TITLE, time, headings=[""] * len(panels), panel_height=150, gap=55)
    if not changed:
        canvas.notes.append("no group changed by more than it varies over time")
    if len(changed) > MAX_PANELS:
        canvas.notes.append(f"the first {MAX_PANELS} of {len(changed)} findings")
    for panel, (change, (name, unit, factor), _) in enumerate(panels):
        canvas.set_axes(panel, y=Axis(f"{name} ({unit})", from_zero=True))
        if not has_one_clock:
            canvas.annotate(period(half, blocks, translucent(GREY, 0.1), panel=panel))
        lines = _over_each_other if has_one_clock else _one_after_the_other
        for line in lines(change, is_regression=change in result.regressions):
            canvas.add(_scaled(line, panel, unit, factor))
    return _with_headings(canvas.finish().dated_by("end"), [heading for *_, heading in panels])


def _of_simulations(result: Changes, found: Overview) -> Chart:
    """Return a panel for each metric that moved most, and for each slice."""
    shown: list[Panel | Change] = [*found.panels, *found.slices]
    hidden, in_model_time = len(shown) - MAX_PANELS, found.write.in_model_time
    shown = shown[:MAX_PANELS]
    if not shown:
        return empty_chart(_TITLE, plain(result.headline))
    span = pl.Series([time for run in found.backdrops for time in run.horizon], dtype=pl.Float64)
    runs = [TimeColumn(span, in_model_time=in_model_time, backdrop=run) for run in found.backdrops]
    axis = time_axis(None, found.write.clock._unit, in_model_time=in_model_time)
    time = runs[-1] if runs else replace(axis, from_zero=True)
    canvas = Canvas(_TITLE, time, headings=[""] * len(shown), panel_height=190, gap=60)
    canvas.notes += [BANDS] * found.has_seeds
    canvas.notes += [f"{hidden} further changes are not drawn"] if hidden > 0 else []
    canvas.notes += ["groups within a stream are dated by their end"] * bool(found.slices)
    if any(panel.metric == "throughput" for panel in found.panels[:MAX_PANELS]):
        canvas.notes.append("throughput is dated by the end")
    headings = []
    for place, subject in enumerate(shown):
        if isinstance(subject, Panel):
            longest = np.nan_to_num(subject.course.select(NAMES).to_numpy()).max()
            name, unit, factor = _scale_of(subject.metric, longest, in_model_time=in_model_time)
            lines = _of_panel(subject, has_regression=bool(result.regressions))
            headings.append(subject.text)
        else:
            name, unit, factor = _scale(subject)
            lines = _over_each_other(subject, is_regression=subject.is_regression)
            headings.append(panel_title(Move.of_slice(subject), found.write))
        canvas.set_axes(place, y=Axis(f"{name} ({unit})" if unit else name, from_zero=True))
        if subject.period:
            canvas.annotate(period(*subject.period, translucent(GREY, 0.15), panel=place))
        for side, line in enumerate(lines):
            scaled = _scaled(line, place, unit, factor)
            if isinstance(subject, Panel) and found.has_seeds:
                low, high = (subject.course[f"{NAMES[side]}_{end}"] for end in ("low", "high"))
                add_with_band(canvas, scaled, low.to_numpy() * factor, high.to_numpy() * factor)
            else:
                canvas.add(scaled)
    chart = canvas.finish().dated_by("start")
    return _with_headings(_with_faults_of(runs[0], chart) if runs else chart, headings)


def _scaled(line: Line, panel: int, unit: str, factor: float) -> Line:
    values = np.asarray(line.y, dtype=np.float64) * factor
    return replace(line, y=values, panel=panel, unit=unit, marker=Marker(4))


def _with_faults_of(before: TimeColumn, chart: Chart) -> Chart:
    """Return a chart of the later run that also has the faults of the earlier one."""
    earlier, _ = faults_of(before)
    faults = [*chart.faults, *(fault for fault in earlier if fault not in chart.faults)]
    notes = [] if earlier == list(chart.faults) else ["the runs have different faults"]
    faults.sort(key=lambda fault: fault.start)
    return replace(chart, faults=faults, notes=(*chart.notes, *notes))


def _with_headings(chart: Chart, texts: Sequence[str]) -> Chart:
    """Return a chart with sentences above its panels, which are too long for a canvas."""
    panels = [
        replace(panel, heading=shortened(text, _LONGEST_HEADING))
        for panel, text in zip(chart.panels, texts, strict=True)
    ]
    margins = chart.margins._replace(top=chart.margins.top + _HEADING_ROOM)
    return replace(chart, panels=panels, margins=margins, height=chart.height + _HEADING_ROOM)


def _of_panel(panel: Panel, *, has_regression: bool) -> list[Line]:
    time, before, after = panel.course.select("time", *NAMES).to_numpy().T
    is_regression = panel.is_harm and has_regression
    label, colour = ("after, a regression", RED) if is_regression else ("after", BLUE)
    return [
        Line("before", time, before, BLACK, dash="dash"),
        Line(label, time, after, colour, width=2),
    ]


def _over_each_other(change: Change, *, is_regression: bool) -> list[Line]:
    """Return a line for each side; with a group, also one for the others afterwards."""
    before, after = change.blocks.partition_by("side", maintain_order=True)
    label, colour = ("after, a regression", RED) if is_regression else ("after", BLUE)
    lines = [
        Line("before", before["time"].to_numpy(), before["slice"].to_numpy(), BLACK, dash="dash"),
        Line(label, after["time"].to_numpy(), after["slice"].to_numpy(), colour, width=2),
    ]
    if after["others"].count():
        points = after["time"].to_numpy(), after["others"].to_numpy()
        lines.append(Line(f"other {plural(change.noun)}, after", *points, GREY))
    return lines


def _one_after_the_other(change: Change, *, is_regression: bool) -> list[Line]:
    """Return a line through both sides for the group, and one for the others."""
    middles = change.blocks["block"].to_numpy() + 0.5
    own = ("regression", RED) if is_regression else (f"these {plural(change.noun)}", BLUE)
    styles = {"others": (f"other {plural(change.noun)}", GREY), "slice": own}
    return [
        Line(label, middles, change.blocks[column].to_numpy(), colour)
        for column, (label, colour) in styles.items()
        if change.blocks[column].count()
    ]


def _scale(change: Change) -> tuple[str, str, float]:
    longest = max(change.before, change.after)
    name, unit, factor = _scale_of(change.measure, longest, in_model_time=change.in_model_time)
    return plural(change.noun) if change.measure == "rate" else name, unit, factor


def _scale_of(metric: str, longest: float, *, in_model_time: bool) -> tuple[str, str, float]:
    """Return what the vertical axis shows, its unit, and the factor that converts to the unit."""
    name = _AXIS_NAMES.get(metric, metric.replace("_", " "))
    unit = unit_of_metric(METRIC_OF_MEASURE.get(metric, metric))
    if unit == PER_SECOND:
        return name, "per model unit" if in_model_time else "1/s", 1
    if unit != SECONDS:
        return (name, "%", 100) if unit == SHARE else (name, "", 1)
    if in_model_time:
        return name, "model units", 1
    return name, unit_of(longest).symbol, 1 / unit_of(longest).seconds
