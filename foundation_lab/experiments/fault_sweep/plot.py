"""The charts of a fault sweep: a heat map of its cells, or the faults of one schedule."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.timeline import Timeline
from foundation_lab.charts.palette import (
    GREEN,
    GREY,
    ORANGE,
    PURPLE,
    RED,
    colours_of,
    translucent,
)
from foundation_lab.charts.shapes.heat_map import Cell, heat_table
from foundation_lab.charts.shapes.lanes import lanes
from foundation_lab.experiments.fault_sweep import wording
from foundation_lab.experiments.fault_sweep.cells import own_length, place_of
from foundation_lab.experiments.fault_sweep.search import (
    DEFECT,
    DOWN,
    TOLERATED,
    UNDECIDED,
    VERDICTS,
)
from foundation_lab.prose import plain
from foundation_lab.units.clock import Clock

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.fault_sweep.cells import Timing
    from foundation_lab.experiments.fault_sweep.result import FaultSweep
    from foundation_lab.experiments.fault_sweep.search import Finding
    from foundation_lab.faults import Fault

_TITLE: Final = "Shortest fault that breaks the model"

_OF_SCHEDULE: Final = "Faults that break the rule"
_SPANS: Final = {"name": pl.String, "state": pl.String, "start": pl.Float64, "duration": pl.Float64}

_COLOURS: Final = (
    translucent(GREEN, 0.2),
    translucent(GREY, 0.3),
    translucent(ORANGE, 0.35),
    translucent(RED, 0.65),
    translucent(PURPLE, 0.6),
)
"""The colour of each of the `VERDICTS`. Every cell also says its verdict."""


def heat_map(found: FaultSweep) -> Chart:
    """Return the chart of `FaultSweep.plot`, with the worst target first."""
    if not found._findings:
        return empty_chart(_TITLE, found.headline)
    cells = {
        (" + ".join(each.cell.targets), _column(each, found)): Cell(
            VERDICTS.index(each.verdict), _label(each), _tooltip(each)
        )
        for each in found._findings
    }
    notes = [*wording.scope(found), *found.cautions[: found.interrupted]]
    return heat_table(
        _TITLE, cells, _COLOURS, finding=found.headline.removesuffix("."), notes=notes
    )


def timeline(
    faults: Sequence[Fault], timing: Timing, finding: str, broken_at: float = math.inf
) -> Chart:
    """Return the chart of `FaultSchedules.plot`, with a lane for each place that is struck."""
    if not faults:
        return empty_chart(_OF_SCHEDULE, finding)
    rows = [
        (place_of(each), wording.fault_text(each), each.start, own_length(each)) for each in faults
    ]
    spans = pl.DataFrame(rows, _SPANS, orient="row")
    spans = spans.with_columns(pl.col("duration").fill_null(timing.until - pl.col("start")))
    end = max(start + duration for start, duration in spans.select("start", "duration").rows())
    if math.isfinite(broken_at):
        end = max(end, broken_at)
    colours = dict.fromkeys(spans["state"], GREY) | colours_of(spans["state"])
    time = Timeline(Clock(), (timing.since, end))
    return lanes(_OF_SCHEDULE, time, spans, colours, finding=plain(finding), incidents=False)


def _tooltip(finding: Finding) -> str:
    """Return the durations behind a verdict, and what was missed."""
    if finding.verdict == TOLERATED:
        longest = finding.cell.durations[-1]
        return f"{TOLERATED} for {wording.length_text(longest)}" if longest else TOLERATED
    durations = _label(finding).replace("\n", ", ")
    return f"{durations} ({plain(wording.missed_text(finding))})"


def _column(finding: Finding, found: FaultSweep) -> str:
    """Return the fault, with the times that the user chose for it."""
    fault, durations = finding.cell.fault, finding.cell.durations
    text = wording.fault_text(fault)
    text += f" for {wording.length_text(durations[0])}" if fault.duration in durations else ""
    return text + ("" if fault.start == found._call.timing.start else f" at {fault.start:g} s")


def _label(finding: Finding) -> str:
    if finding.verdict in {TOLERATED, UNDECIDED}:
        return finding.verdict
    first = f"missed: {wording.length_text(finding.breaks_at)}"
    worst = {DOWN: "stays down", DEFECT: DEFECT}.get(finding.verdict)
    if worst is None:
        return first
    last = f"{worst}: {wording.length_text(finding.duration)}"
    return last if finding.duration == finding.breaks_at else f"{first}\n{last}"
