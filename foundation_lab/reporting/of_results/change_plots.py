"""The figure of `analytics.what_changed`: each finding over the time of both sides.

Sides that share a clock, such as a run and its replay, are drawn over each other.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np
import polars as pl

from foundation_lab.analytics.changes.redaction import for_pages
from foundation_lab.analytics.changes.statements import Statement
from foundation_lab.analytics.changes.verdict import finding_clause, verdict
from foundation_lab.formatting import unit_of
from foundation_lab.reporting.drawing.canvas import Canvas, empty_chart
from foundation_lab.reporting.drawing.chart import Axis
from foundation_lab.reporting.drawing.incidents import faults_of
from foundation_lab.reporting.drawing.marks import Line, Marker, period
from foundation_lab.reporting.drawing.texts import shortened
from foundation_lab.reporting.drawing.timeline import TimeColumn
from foundation_lab.reporting.of_results.parts import floats
from foundation_lab.reporting.of_results.seed_plots import BANDS, add_with_band
from foundation_lab.reporting.palette import BLACK, BLUE, GREY, RED, translucent

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.changes.result import Change, Changes, OfStreams
    from foundation_lab.reporting.drawing.chart import Chart

MAX_PANELS: Final = 8

_LONGEST_HEADING: Final = 125
_HEADING_ROOM: Final = 16
"""The pixels that keep the first panel's heading apart from the subtitle."""

_ENDS: Final = ("low", "high")
_TITLE: Final = "What changed, and for whom"
_SHARES: Final = {
    "tail": "slow outliers",
    "errors": "failed",
    "traffic": "share",
    "unfinished": "never ended",
}
_DURATIONS: Final = {"latency": "median", "wait": "mean wait"}


def changes(result: Changes) -> Chart:
    """Return a panel for each finding; without findings, for latency and errors of all requests."""
    result = for_pages(result)
    if result.of_streams and result.measures:
        return _of_runs(result, result.of_streams)
    return _of_findings(result)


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
        time = Axis("time (model units)" if shown[0].in_model_time else "time (s)", from_zero=True)
    canvas = Canvas(_TITLE, time, headings=[""] * len(shown), panel_height=150, gap=55)
    if result.across_seeds is not None:
        canvas.notes += [caution.partition(";")[0] for caution in result.across_seeds.cautions]
        canvas.notes += [] if changed else ["nothing changed by more than it varies by seed"]
        canvas.notes += [result.across_seeds.rows, BANDS]
    elif not changed:
        canvas.notes.append("no group changed by more than it varies over time")
    if len(changed) > MAX_PANELS:
        canvas.notes.append(f"the first {MAX_PANELS} of {len(changed)} findings")
    for panel, change in enumerate(shown):
        name, unit, factor = _scale(change)
        canvas.set_axes(panel, y=Axis(f"{name} ({unit})", from_zero=True))
        if not has_one_clock:
            canvas.annotate(period(half, blocks, translucent(GREY, 0.1), panel=panel))
        lines = _over_each_other if has_one_clock else _one_after_the_other
        for side, line in enumerate(lines(change, is_regression=change in result.regressions)):
            values = np.asarray(line.y, dtype=np.float64) * factor
            scaled = replace(line, y=values, panel=panel, unit=unit, marker=Marker(4))
            if change.seeds:
                ends = change.blocks.partition_by("side", maintain_order=True)[side]
                add_with_band(canvas, scaled, *(floats(ends[end]) * factor for end in _ENDS))
            else:
                canvas.add(scaled)
    texts = [
        f"{'undecided: ' if each in result.undecided else ''}{each._subject}: {each.summary}"
        for each in shown
    ]
    return _with_headings(canvas.finish(), texts)


def _of_runs(result: Changes, found: OfStreams) -> Chart:
    """Return a panel for each statement of the verdict on two simulations, with its figure."""
    shown: list[Statement | Change] = [*(found.statements or found.overview), *found.slices]
    hidden = len(shown) - MAX_PANELS
    shown = shown[:MAX_PANELS]
    if not shown:
        return empty_chart(_TITLE, verdict(result))
    span = pl.Series([time for run in found.backdrops for time in run.horizon], dtype=pl.Float64)
    before, after = (
        TimeColumn(span, in_model_time=found.in_model_time, backdrop=run) for run in found.backdrops
    )
    canvas = Canvas(_TITLE, after, headings=[""] * len(shown), panel_height=190, gap=60)
    if result.replay:
        canvas.notes += [f"with {result.replay.change}"] if result.replay.change else []
        canvas.notes.append(f"seed {result.replay.seed}")
    if found.overview:
        canvas.notes.append("undecided" if found.undecided else "no difference stands out")
    canvas.notes += [f"{hidden} further changes are not drawn"] if hidden > 0 else []
    headings = []
    for panel, subject in enumerate(shown):
        if isinstance(subject, Statement):
            name, unit, factor = _scale_of_figure(subject, in_model_time=found.in_model_time)
            lines, heading = _of_statement(subject), subject.text
        else:
            name, unit, factor = _scale(subject)
            lines = _over_each_other(subject, is_regression=subject.is_regression)
            heading = finding_clause(subject)
        headings.append(heading[0].upper() + heading[1:])
        canvas.set_axes(panel, y=Axis(f"{name} ({unit})" if unit else name, from_zero=True))
        if subject.period:
            canvas.annotate(period(*subject.period, translucent(GREY, 0.15), panel=panel))
        for line in lines:
            values = np.asarray(line.y, dtype=np.float64) * factor
            canvas.add(replace(line, y=values, panel=panel, unit=unit, marker=Marker(4)))
    canvas.finding = headings[0] if found.statements else ""
    return _with_headings(_with_faults_of(before, canvas.finish()), headings)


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


def _of_statement(statement: Statement) -> list[Line]:
    time, before, after = (column.to_numpy() for column in statement.course)
    label, colour = ("after, a regression", RED) if statement.is_harm else ("after", BLUE)
    return [
        Line("before", time, before, BLACK, dash="dash"),
        Line(label, time, after, colour, width=2),
    ]


def _scale_of_figure(statement: Statement, *, in_model_time: bool) -> tuple[str, str, float]:
    """Return the name of a statement's figure, its unit, and the factor that converts to that."""
    name = statement.figure.replace("_", " ")
    match statement.figure:
        case "success":
            return name, "%", 100
        case "left_waiting":
            return "not yet ended", "", 1
        case "throughput":
            return name, "per model unit" if in_model_time else "1/s", 1
    if in_model_time:
        return name, "model units", 1
    durations = statement.course.select("before", "after").to_numpy()
    unit = unit_of(float(np.nan_to_num(durations).max()))
    return name, unit.symbol, 1 / unit.seconds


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
        lines.append(Line(f"other {change.noun}s, after", *points, GREY))
    return lines


def _one_after_the_other(change: Change, *, is_regression: bool) -> list[Line]:
    """Return a line through both sides for the group, and one for the others."""
    middles = change.blocks["block"].to_numpy() + 0.5
    own = ("regression", RED) if is_regression else (f"these {change.noun}s", BLUE)
    styles = {"others": (f"other {change.noun}s", GREY), "slice": own}
    return [
        Line(label, middles, change.blocks[column].to_numpy(), colour)
        for column, (label, colour) in styles.items()
        if change.blocks[column].count()
    ]


def _scale(change: Change) -> tuple[str, str, float]:
    """Return what the vertical axis shows, its unit, and the factor that converts to the unit."""
    if change.measure in _SHARES:
        return _SHARES[change.measure], "%", 100
    if change.measure not in _DURATIONS:
        return f"{change.noun}s", "per model unit" if change.in_model_time else "1/s", 1
    if change.in_model_time:
        return _DURATIONS[change.measure], "model units", 1
    unit = unit_of(max(change.before, change.after))
    return _DURATIONS[change.measure], unit.symbol, 1 / unit.seconds
