"""The heat map of a fault sweep, with a row per target and a column per fault."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

from foundation_lab.charts.drawing.canvas import Canvas, empty_chart
from foundation_lab.charts.drawing.chart import USUAL_MARGINS, Axis
from foundation_lab.charts.drawing.marks import Heat, Label, Position, Share
from foundation_lab.charts.drawing.texts import LONGEST_TOOLTIP, shortened
from foundation_lab.charts.palette import GREEN, ORANGE, PURPLE, RED, translucent
from foundation_lab.experiments.fault_sweep import wording
from foundation_lab.experiments.fault_sweep.search import DEFECT, DOWN, TOLERATED, VERDICTS
from foundation_lab.prose import plain
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.fault_sweep.result import FaultSweep
    from foundation_lab.experiments.fault_sweep.search import Finding

_TITLE: Final = "Shortest fault that breaks the model"

_COLOURS: Final = (
    (0, translucent(GREEN, 0.2)),
    (1 / 3, translucent(ORANGE, 0.35)),
    (2 / 3, translucent(RED, 0.65)),
    (1, translucent(PURPLE, 0.6)),
)
"""The colour of each of the `VERDICTS`. Every cell also says its verdict."""

_ROW_PIXELS: Final = 44

_MOST_TARGETS: Final = 80
"""Pairs can give thousands of rows. Those with the worst verdicts are drawn."""


def heat_map(found: FaultSweep, title: str | None) -> Chart:
    """Return the chart of `FaultSweep.plot`, with the worst target first."""
    if not found._findings:
        return empty_chart(title or _TITLE, found.headline)
    cells = {
        (" + ".join(each.cell.targets), _column(each, found)): each for each in found._findings
    }
    targets = list(dict.fromkeys(target for target, _ in cells))
    rows, columns = targets[:_MOST_TARGETS], sorted({column for _, column in cells})
    shades = np.full((len(rows), len(columns)), np.nan)
    labels, tooltips = (np.full(shades.shape, "", dtype=object) for _ in range(2))
    for (target, column), finding in cells.items():
        if target in rows:
            place = rows.index(target), columns.index(column)
            shades[place], labels[place] = VERDICTS.index(finding.verdict), _label(finding)
            tooltips[place] = shortened(
                plain(wording.missed_text(finding)) or TOLERATED, LONGEST_TOOLTIP
            )

    x = Axis(scale="category", grid=None, is_labelled=False)
    y = Axis(scale="category", grid=None, is_reversed=True)
    canvas = Canvas(title or _TITLE, x, y, panel_height=_ROW_PIXELS * len(rows), most_points=None)
    canvas.finding = "" if title else found.headline.removesuffix(".")
    canvas.notes += [found.headline] if title else []
    canvas.notes += [*wording.scope(found), *found.cautions[: found.interrupted]]
    if hidden := len(targets) - len(rows):
        canvas.notes.append(f"not drawn: {count_text(hidden, 'milder target')}")
    heat = Heat(
        "",
        columns,
        rows,
        shades,
        _COLOURS,
        lowest=0,
        highest=len(VERDICTS) - 1,
        labels=labels,
        cell_texts=tooltips,
        in_legend=False,
    )
    canvas.add(heat)
    for column in columns:  # above the cells, since there may be many rows
        above = Position(column, Share(1), up=4)
        canvas.annotate(Label(column.replace(" (", "\n("), above, edge="bottom"))
    return canvas.finish(margins=USUAL_MARGINS._replace(top=USUAL_MARGINS.top + 50, bottom=40))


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
