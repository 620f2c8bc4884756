"""The plot of `lab.compare`: each finding over the time of both sides.

Sides that share a clock, such as a run and its replay, are drawn over each other.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.comparisons import panels as of_streams
from foundation_lab.analytics.comparisons.changed_metrics import (
    METRIC_OF_MEASURE,
    ChangeTable,
    Move,
)
from foundation_lab.analytics.comparisons.populations import NAMES
from foundation_lab.analytics.comparisons.redaction import for_pages
from foundation_lab.analytics.comparisons.wording import panel_title, unit_of
from foundation_lab.analytics.toolkit.wording.phrases import column_label
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.incidents import lanes_of, lanes_of_runs, placed
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import BLACK, BLUE, GREY, RED
from foundation_lab.charts.shapes.curves import Curve, Panel, Shading
from foundation_lab.charts.shapes.lines import BANDS, lines
from foundation_lab.prose import plain
from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import plural

if TYPE_CHECKING:
    from foundation_lab.analytics.comparisons.result import Change, Changes
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.shapes.scale import Data
    from foundation_lab.recording.frames.dataframes import Backdrop

_TITLE: Final = "What changed, and for whom"


def changes(result: Changes) -> Chart:
    """Return a panel for each finding; without findings, for latency and errors of all requests."""
    result = for_pages(result)
    if result._overview is None or not result.measures:
        return _of_findings(result._of_metrics)
    return replace(_of_simulations(result, result._overview), finding=result.headline)


def _of_findings(result: Changes) -> Chart:
    changed = (*result.findings, *result.undecided)
    shown = changed or result.overall
    if not shown:
        return empty_chart(_TITLE, " ".join(result.notes))
    in_model_time, blocks = shown[0].in_model_time, len(shown[0].blocks)
    clock = Timeline(WallClock(), in_model_time=in_model_time)
    clock.axis = replace(clock.axis, from_zero=True)
    has_one_clock = all(each.blocks["time"].count() for each in shown)
    if not has_one_clock:
        middles = (blocks / 4, blocks * 3 / 4)
        clock.axis = Axis(range=(0, blocks), ticks=middles, tick_labels=NAMES, grid=None)
    panels = []
    for change in shown:
        heading = panel_title(Move.of_slice(change), result._write)
        heading = f"undecided: {heading}" if change in result.undecided else heading
        is_regression = change in result.regressions
        panel = _of_slice(change, heading, is_regression=is_regression)
        if not has_one_clock:
            curves = _one_after_the_other(change, is_regression=is_regression)
            panel = replace(panel, curves=curves, spans=[Shading(0, blocks / 2)])
        panels.append(panel)
    notes = [] if changed else ["no group had a change that is large and significant"]
    return lines(_TITLE, clock, panels, notes=notes, dated_by="end")


def _of_simulations(result: Changes, found: ChangeTable) -> Chart:
    """Return a panel for each metric that moved most and for each slice, the headline's first."""
    write = found.write
    panels = [
        (each.move, _of_stream(each, has_regression=bool(result.regressions)))
        for each in found.panels
    ]
    for change in found.slices:
        move = Move.of_slice(change)
        panel = _of_slice(change, panel_title(move, write), is_regression=change.is_regression)
        panels.append(
            (move, replace(panel, spans=[Shading(*change.period)] if change.period else []))
        )
    if not panels:
        return empty_chart(_TITLE, plain(result.headline))
    leading = list(map(_subject, found.leading))
    panels.sort(key=lambda pair: _subject(pair[0]) not in leading)

    notes = [BANDS] if found.has_seeds else []
    if found.slices:
        notes.append("groups within a stream are dated by their end")
    if any(panel.metric == "throughput" for panel in found.panels):
        notes.append("throughput is dated by the end")
    span = pl.Series([time for run in found.backdrops for time in run.horizon], dtype=pl.Float64)
    backdrops: list[Backdrop | None] = [*found.backdrops] or [None]
    runs = [
        Timeline.around(span, write.clock, run, in_model_time=write.in_model_time)
        for run in backdrops
    ]
    runs[-1].axis = replace(runs[-1].axis, from_zero=True)
    chart = lines(_TITLE, runs[-1], [panel for _, panel in panels], notes=notes, dated_by="start")
    lanes = lanes_of_runs([("before", lanes_of(runs[0])), ("after", lanes_of(runs[-1]))])
    return replace(chart, lanes=placed(lanes, runs[-1]))


def _subject(move: Move) -> tuple[object, ...]:
    return move.row.setting, move.row.name, move.row.period, move.metric


def _of_stream(panel: of_streams.Panel, *, has_regression: bool) -> Panel:
    course, period = panel.course, panel.move.row.period
    sides = [
        _before(course["time"], course["before"]),
        _after(course["time"], course["after"], is_regression=panel.is_harm and has_regression),
    ]
    if "before_low" in course.columns:
        sides = [
            replace(side, interval=(course[f"{name}_low"], course[f"{name}_high"]), is_filled=False)
            for side, name in zip(sides, NAMES, strict=True)
        ]
    spans = [Shading(*period)] if period else []
    # The heading names the metric, unless another one is drawn in its place.
    quantity = "" if panel.metric == panel.move.metric else column_label(panel.metric)
    return Panel(panel.text, unit_of(panel.metric), sides, quantity=quantity, spans=spans)


def _of_slice(change: Change, heading: str, *, is_regression: bool) -> Panel:
    """Return a line for each side; with a group, also one for the others afterwards."""
    before, after = change.blocks.partition_by("side", maintain_order=True)
    curves = [
        _before(before["time"], before["slice"]),
        _after(after["time"], after["slice"], is_regression=is_regression),
    ]
    if after["others"].count():
        name = f"other {plural(change.noun)}, after"
        curves.append(
            Curve(name, after["time"], after["others"], colour=BLACK, dash="dot", width=1.5)
        )
    quantity = "median" if change._hides_in_median else ""
    unit = unit_of(METRIC_OF_MEASURE.get(change.measure, change.measure))
    return Panel(heading, unit, curves, quantity=quantity)


def _one_after_the_other(change: Change, *, is_regression: bool) -> list[Curve]:
    """Return a line through both sides for the group, and one for the others."""
    own = ("regression", RED) if is_regression else (f"these {plural(change.noun)}", BLUE)
    styles = {"others": (f"other {plural(change.noun)}", GREY), "slice": own}
    return [
        Curve(label, change.blocks["block"] + 0.5, change.blocks[column], colour=colour)
        for column, (label, colour) in styles.items()
        if change.blocks[column].count()
    ]


def _before(times: Data, values: Data) -> Curve:
    return Curve("before", times, values, colour=GREY, width=1.5, is_filled=True)


def _after(times: Data, values: Data, *, is_regression: bool | None) -> Curve:
    name, colour = ("after, a regression", RED) if is_regression else ("after", BLUE)
    return Curve(name, times, values, colour=colour, width=2)
