"""The heat map of a fault sweep, with a row per target and a column per fault."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.palette import GREEN, ORANGE, PURPLE, RED, translucent
from foundation_lab.charts.shapes.heat_map import Cell, heat_table
from foundation_lab.experiments.fault_sweep import wording
from foundation_lab.experiments.fault_sweep.search import DEFECT, DOWN, TOLERATED, VERDICTS
from foundation_lab.prose import plain

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.fault_sweep.result import FaultSweep
    from foundation_lab.experiments.fault_sweep.search import Finding

_TITLE: Final = "Shortest fault that breaks the model"

_COLOURS: Final = (
    translucent(GREEN, 0.2),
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
    if finding.verdict == TOLERATED:
        return TOLERATED
    first = f"missed: {wording.length_text(finding.breaks_at)}"
    worst = {DOWN: "stays down", DEFECT: DEFECT}.get(finding.verdict)
    if worst is None:
        return first
    last = f"{worst}: {wording.length_text(finding.duration)}"
    return last if finding.duration == finding.breaks_at else f"{first}\n{last}"
