"""The chart of a gate: for each objective, a dot for every seed and a line at the limit."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.objectives.many_values import excerpt_of
from foundation_lab.analytics.objectives.table import UNITS
from foundation_lab.analytics.plots.objectives import objective_chart
from foundation_lab.charts.drawing.marks import Marker, Points
from foundation_lab.charts.palette import GOOD, RED
from foundation_lab.charts.shapes.curves import Curve, LimitLine, Panel, Parameter
from foundation_lab.charts.shapes.lines import lines
from foundation_lab.experiments.harness.context import named
from foundation_lab.experiments.sweep.display.objectives import table_of, tightest_first
from foundation_lab.prose import plain
from foundation_lab.units.formatting import count_text

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.analytics.objectives.table import Check, ObjectiveCell
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.marks import Mark, Symbol
    from foundation_lab.experiments.sweep.results import Results

_STYLES: Final[dict[str, tuple[str, Symbol]]] = {"met": (GOOD, "circle"), "missed": (RED, "x")}

_MOST_PANELS: Final = 4
"""The objectives that fill about one screen. The table has all of them."""

_BEFORE: Final = 0.04
_BEHIND: Final = 0.15
"""The room beside the first and the last seed, as shares of their distance."""


def chart_of(results: Results) -> Chart:
    """Return a panel for each objective, the missed ones first."""
    # An interrupted gate has no verdict, but each of its runs has.
    table = table_of(replace(results, interrupted=False))
    (runs,), (setting,) = results.runs, table.settings
    title = named(results.name, "objectives by seed")
    if len(runs.seeds) == 1:
        return objective_chart(table, is_whole=False)
    seeds = [seed for seed in runs.seeds if seed in runs.outcomes]
    checks = [
        (seed, check) for seed, run in zip(seeds, setting.runs, strict=True) for check in run or ()
    ]
    shown = (table.rows[0][target] for target in excerpt_of(table).targets)
    cells = [cell for cell in tightest_first(shown) if cell.values]
    constant = [cell for cell in cells if cell.verdict == "met" and len(set(cell.values)) == 1]
    if len(constant) == len(cells):  # the distance to the limit is then all there is to see
        constant = []
    panels = [_panel(cell, checks) for cell in cells if cell not in constant]
    notes = [f"{cell.target.subject} was {cell.figure} with every seed" for cell in constant]
    chart = lines(
        title, Parameter("seed", is_log=False), panels, notes=notes, most_panels=_MOST_PANELS
    )
    if not panels:
        return chart
    # The labels of the limits stand at the right end, so no dot must.
    width = max(max(seeds) - min(seeds), 1)
    ends = min(seeds) - _BEFORE * width, max(seeds) + _BEHIND * width
    wider = [replace(panel, x=replace(panel.x, range=ends)) for panel in chart.panels]
    return replace(chart, panels=wider, marks=_enlarged(chart.marks))


def _panel(cell: ObjectiveCell, checks: Sequence[tuple[int, Check]]) -> Panel:
    target, curves = cell.target, []
    for verdict, is_met in (("met", True), ("missed", False)):
        points = [
            (seed, check.observed)
            for seed, check in checks
            if check.target == target and check.observed is not None and check.met == is_met
        ]
        if points:
            seeds, values = zip(*sorted(points), strict=True)
            curves.append(Curve(verdict, seeds, values, kind="points", colour=_STYLES[verdict][0]))
    unknown = cell.runs - len(cell.values)
    remark = f" ({count_text(unknown, 'run')} without a value)" if unknown else ""
    return Panel(
        plain(target.subject) + target.scope + remark,
        UNITS[target.unit],
        curves,
        limits=[LimitLine(limit, f"limit {target.limit_text(limit)}") for limit in target.limits],
        from_zero=target.at_least is None,  # 99 % and 100 % must not look alike
    )


def _enlarged(marks: Sequence[Mark]) -> list[Mark]:
    """Restyle the dots, which `lines` draws as the pale cloud behind an estimate."""
    styled: list[Mark] = []
    listed = set()
    for mark in marks:
        if isinstance(mark, Points) and mark.name in _STYLES:
            colour, symbol = _STYLES[mark.name]
            is_first = mark.name not in listed
            styled.append(
                replace(mark, colour=colour, marker=Marker(9, symbol), in_legend=is_first)
            )
            listed.add(mark.name)
    return styled
