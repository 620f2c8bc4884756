"""A slider for each dimension of a grid, and the chosen setting beside the baseline.

Each position shows runs that were made; nothing is interpolated. The page holds the table of every
setting and its place in each chart. `sliders.js` only reveals one, so the view needs no kernel.
"""

from __future__ import annotations

import math
from collections import defaultdict
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.charts.drawing.marks import Line
from foundation_lab.charts.page.graphic import Graphic, graphic_of
from foundation_lab.charts.svg.coordinates import plots_of
from foundation_lab.charts.svg.elements import safe
from foundation_lab.documents import html
from foundation_lab.documents.blocks import Paragraph, Role
from foundation_lab.documents.table import Column, Table
from foundation_lab.experiments.harness.cells import DifferenceCell, Range, Value, unit_of
from foundation_lab.experiments.sweep.display.verdicts import TONES, marks_in
from foundation_lab.units.formatting import count_text
from foundation_lab.units.values import TEXT

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.documents.blocks import Block
    from foundation_lab.experiments.sweep.display.grid import Dimension, Grid
    from foundation_lab.experiments.sweep.display.verdicts import Judged
    from foundation_lab.experiments.sweep.results import Results

_MOST_METRICS: Final = 12
"""With more, the sliders and the last rows do not fit on a screen together."""

_LONGEST_VALUE: Final = 40
"""The characters that fit beside a slider."""

_LINE_PIXELS: Final = 32
"""The height of a slider or a row in a picture, which cannot measure the view."""


class _Spot(NamedTuple):
    """Where a setting is, in shares of a panel: a point, a row without `x`, or all of it."""

    panel: int
    x: float | None = None
    y: float | None = None


def following(chart: Chart, grid: Grid, labels: Sequence[str], rows: Sequence[int]) -> Graphic:
    """Return a chart that marks the setting at which the sliders stand.

    Args:
        chart: It has a row or a panel for each setting, or lines whose `texts` are their labels.
        grid: The settings.
        labels: Their names.
        rows: The setting of each row, if the chart has rows.
    """
    spots = defaultdict(list)
    for label, spot in _spots(chart, [labels[place] for place in rows]):
        spots[label].append(spot)
    graphic = graphic_of(chart)
    by_position = [spots[labels[place]] for place in grid.places.values()]
    return replace(graphic, data=graphic.data | {"spots": by_position})


def sliders(grid: Grid, results: Results, columns: Sequence[Judged]) -> Graphic:
    """Return the sliders of a grid. They start at the baseline, which is the first setting."""
    start = next(position for position, place in grid.places.items() if place == 0)
    controls = "".join(map(_slider, grid.dimensions, start))
    marks = [marks_in(column, results) for column in columns[:_MOST_METRICS]]
    settings = []
    for place in grid.places.values():
        hidden = ' hidden=""' if place else ""
        content = html.for_page(_blocks(results, columns, marks, place)).html
        settings.append(f'<div class="setting"{hidden}>{content}</div>')
    body = f'<div class="what-if"><div class="sliders">{controls}</div>{"".join(settings)}</div>'
    lines = len(grid.dimensions) + len(columns[:_MOST_METRICS]) + 3
    values = [dimension.values for dimension in grid.dimensions]
    title = "Sliders for the parameters"
    return Graphic(title, body, _LINE_PIXELS * lines, {"sliders": values}, ("sliders.js",))


def _spots(chart: Chart, rows: Sequence[str]) -> Iterator[tuple[str, _Spot]]:
    drawn = (
        each for each in zip(chart.panels, plots_of(chart), strict=True) if not each[0].is_text
    )
    for number, (panel, plot) in enumerate(drawn):
        if panel.x.time:
            yield panel.heading, _Spot(number)
        elif panel.y.has_names:
            for label, name in zip(rows, panel.y.categories or panel.y.ticks, strict=False):
                yield label, _Spot(number, y=round(plot.y.share(name), 4))
        else:
            for mark, xs, ys in plot.marks:
                if isinstance(mark, Line):
                    shares = plot.x.shares(xs[0]).round(4), plot.y.shares(ys[0]).round(4)
                    for label, x, y in zip(mark.texts, *shares, strict=False):
                        if math.isfinite(x + y):
                            yield label, _Spot(number, float(x), float(y))


def _slider(dimension: Dimension, start: int) -> str:
    name, value = safe(dimension.name), safe(dimension.values[start], _LONGEST_VALUE)
    longest = min(max(map(len, dimension.values)), _LONGEST_VALUE)
    return (
        f'<span>{name}</span><span><input class="control" type="range" aria-label="{name}" '
        f'max="{len(dimension.values) - 1}" value="{start}" autocomplete="off"/></span>'
        f'<b style="width:{longest + 1}ch">{value}</b><small>baseline {value}</small>'
    )


def _blocks(
    results: Results, columns: Sequence[Judged], marks: Sequence[Sequence[str]], place: int
) -> list[Block]:
    """Return the metrics of one setting beside those of the baseline, and how its runs ended."""
    shown = columns[:_MOST_METRICS]
    units = [unit_of(column.metric) for column in shown]
    pairs = [(column.metric, column.rows[place]) for column in shown]
    table = [
        Column("metric", [column.metric.title for column in shown], TEXT),
        Column("this setting", [Value.of(*pair) for pair in pairs], units),
        Column("baseline", [Value(each.metric, each.rows[0]["estimate"]) for each in shown], units),
        Column("difference", [_difference(column, place) for column in shown], units),
        Column("verdict", [each[place] for each in marks], TEXT),
    ]
    if results.trusts:
        ranges = [Range(metric, row["range_low"], row["range_high"]) for metric, row in pairs]
        table.insert(2, Column("range", ranges, units))
    return [Table(table), Paragraph(list(_on_runs(results, columns, place)), Role.FOOTER)]


def _difference(column: Judged, place: int) -> DifferenceCell:
    tone = TONES.get(column.verdicts[place])
    return DifferenceCell(column.metric, column.rows[place], column.movement(place), tone)


def _on_runs(results: Results, columns: Sequence[Judged], place: int) -> Iterator[str]:
    runs = results.runs[place]
    yield count_text(len(runs.finished), "run") + ("" if place else " of the baseline")
    if columns and (met := columns[0].rows[place]["met"]) is not None:
        yield f"{met} met all objectives and limits"
    if errors := [run.error for run in runs.finished if run.error]:
        yield f"{len(errors)} failed, the first with {errors[0]}"
    for column in columns[:_MOST_METRICS]:
        if missing := column.rows[place]["missing"]:
            yield f"{count_text(missing, 'run')} without a value for {column.metric.title}"
    if results.trusts:
        trust = results.trusts[place]
        yield f"busiest resource: {trust.busiest_text}"
        if trust.collapsed:
            yield f"collapsed: {trust.collapsed_text}"
    if others := columns[_MOST_METRICS:]:
        yield f"not shown: {count_text(len(others), 'further metric')}"
