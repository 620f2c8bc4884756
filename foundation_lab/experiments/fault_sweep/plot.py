"""The charts of a fault sweep: a bar for each fault, or the faults of one schedule."""

from __future__ import annotations

import math
from collections import defaultdict
from dataclasses import replace
from itertools import groupby
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.chart import Axis
from foundation_lab.charts.drawing.labels import numbered, row_labels
from foundation_lab.charts.drawing.marks import Bars, Label, Position, Share, vertical_rule
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import GREY, ORANGE, PURPLE, RED, colours_of, translucent
from foundation_lab.charts.shapes.lanes import lanes
from foundation_lab.charts.shapes.scale import first
from foundation_lab.experiments.fault_sweep import wording
from foundation_lab.experiments.fault_sweep.cells import own_length, place_of
from foundation_lab.experiments.fault_sweep.search import DEFECT, DOWN, MISSED, TOLERATED, UNDECIDED
from foundation_lab.experiments.harness.context import marked_if_partial, named
from foundation_lab.prose import plain
from foundation_lab.units.clock import WallClock
from foundation_lab.units.formatting import duration_text

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.fault_sweep.cells import MeasuredTime
    from foundation_lab.experiments.fault_sweep.result import FaultSweep
    from foundation_lab.experiments.fault_sweep.search import CellFinding
    from foundation_lab.faults import Fault

_SPANS: Final = {"name": pl.String, "state": pl.String, "start": pl.Float64, "duration": pl.Float64}

_COLOURS: Final = {
    TOLERATED: translucent(GREY, 0.2),
    UNDECIDED: translucent(ORANGE, 0.5),
    MISSED: translucent(RED, 0.25),
    DOWN: translucent(RED, 0.6),
    DEFECT: translucent(PURPLE, 0.45),
}
"""They are translucent, so that the text within a bar can be read in either theme."""

_MARGIN: Final = 0.04
"""The share of a schedule's length that follows its last moment."""

_MOST_BARS: Final = 60
_BAR_PIXELS: Final = 26


def bar_chart(found: FaultSweep) -> Chart:
    """Return the chart of `FaultSweep.plot`, with the worst fault first.

    Each duration takes one step of the axis, so 100 ms is as visible as 20 s. A bar spans the
    durations of its fault, and changes its colour at the shortest one with a worse verdict.
    """
    title = named(found.name, "outcome by duration of the fault")
    if not found._findings:
        return marked_if_partial(empty_chart(title, found.headline), is_interrupted=True)
    notes = list(found.cautions[: found.interrupted])
    findings = first(found._findings, _MOST_BARS, "faults", notes)
    steps = sorted({duration for each in findings for duration in each.cell.durations})
    names = numbered(row_labels([_name(each, found) for each in findings]))
    x = Axis(
        "duration of the fault",
        range=(-0.5, len(steps) - 0.5),
        ticks=range(len(steps)),
        tick_labels=list(map(wording.length_text, steps)),
        is_fixed=True,
    )
    y = Axis(scale="category", categories=names, is_reversed=True, grid=None)
    canvas = Canvas(title, x, y, panel_height=_BAR_PIXELS * (len(names) + 1))
    canvas.finding, canvas.notes = found.headline, notes
    parts = defaultdict(list)
    for name, finding in zip(names, findings, strict=True):
        for verdict, shortest, longest in _stretches(finding):
            start, end = steps.index(shortest), steps.index(longest) + 1
            words = "up to" if verdict == TOLERATED else "from"
            length = wording.length_text(longest if verdict == TOLERATED else shortest)
            text = f"{words} {length}" if finding.cell.durations[1:] else length
            parts[verdict].append((name, start - 0.5, end - start, text))
    for verdict in filter(parts.get, _COLOURS):
        rows, starts, lengths, texts = zip(*parts[verdict], strict=True)
        bars = Bars(
            verdict,
            rows,
            lengths,
            _COLOURS[verdict],
            is_horizontal=True,
            starts=starts,
            labels=texts if verdict != TOLERATED else (),
            texts=[f"{row}: {verdict} {text}" for row, text in zip(rows, texts, strict=True)],
            shows_values=False,
        )
        canvas.add(bars)
    return marked_if_partial(canvas.finish(bars="overlay"), is_interrupted=found.interrupted)


def timeline(
    title: str,
    faults: Sequence[Fault],
    timing: MeasuredTime,
    finding: str,
    broken_at: float = math.inf,
) -> Chart:
    """Return the chart of `FaultSchedules.plot`, with a lane for each place that is struck."""
    if not faults:
        return empty_chart(title, finding)
    rows = [
        (place_of(each), wording.fault_text(each), each.start, own_length(each)) for each in faults
    ]
    spans = pl.DataFrame(rows, _SPANS, orient="row")
    spans = spans.with_columns(pl.col("duration").fill_null(timing.until - pl.col("start")))
    end = max(start + duration for start, duration in spans.select("start", "duration").rows())
    if math.isfinite(broken_at):
        end = max(end, broken_at)
    colours = dict.fromkeys(spans["state"], GREY) | colours_of(spans["state"])
    time = Timeline(WallClock(), (timing.since, end + _MARGIN * (end - timing.since)))
    chart = lanes(title, time, spans, colours, finding=plain(finding), incidents=False)
    if not math.isfinite(broken_at):
        return chart
    (at,) = time.at([broken_at])
    text = f"✗ broken at {duration_text(broken_at)}"
    label = Label(text, Position(at, Share(1)), RED, side="right", edge="bottom")
    return replace(chart, guides=(*chart.guides, vertical_rule(at, RED), label))


def _stretches(finding: CellFinding) -> Iterator[tuple[str, float, float]]:
    """Yield each verdict that some durations have, with the shortest and the longest of them."""
    thresholds = {DEFECT: finding.defect_at, DOWN: finding.stays_down_at, MISSED: finding.breaks_at}

    def verdict_at(duration: float) -> str:
        reached = (each for each, at in thresholds.items() if at is not None and at <= duration)
        return next(reached, UNDECIDED if finding.verdict == UNDECIDED else TOLERATED)

    for verdict, group in groupby(finding.cell.durations, verdict_at):
        durations = list(group)
        yield verdict, durations[0], durations[-1]


def _name(finding: CellFinding, found: FaultSweep) -> str:
    """Return a fault with its targets, and with its start if the user chose that."""
    fault, text = finding.cell.fault, wording.label_of(finding.cell)
    return text if fault.start == found._call.timing.start else f"{text} at {fault.start:g} s"
