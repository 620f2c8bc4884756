"""The forest plot of an experiment: a row for each setting, and a column for each metric."""

from __future__ import annotations

import math
import textwrap
from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from foundation_lab.experiments.comparison.parameters import parameters_of
from foundation_lab.experiments.comparison.plot import Estimates, notes_on_runs, scaled_title
from foundation_lab.experiments.comparison.verdicts import NEEDS_SEEDS, needs_seeds, title_of
from foundation_lab.reporting.drawing.canvas import Canvas
from foundation_lab.reporting.drawing.chart import USUAL_MARGINS, Axis, Panel
from foundation_lab.reporting.drawing.labels import row_labels
from foundation_lab.reporting.drawing.marks import Intervals, Marker, Points, vertical_rule
from foundation_lab.reporting.drawing.scales import Scale
from foundation_lab.reporting.drawing.texts import text_height
from foundation_lab.reporting.palette import BLACK, BLUE, GREEN, GREY, ORANGE, RED, translucent

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.experiments.comparison.plot import Options
    from foundation_lab.experiments.comparison.verdicts import Judged
    from foundation_lab.experiments.metrics import Metric
    from foundation_lab.experiments.results import Results
    from foundation_lab.reporting.drawing.chart import Chart
    from foundation_lab.reporting.drawing.marks import Symbol

COLUMNS: Final = 3
"""The panels side by side. With more, the labels of their axes would touch."""

MOST_ROWS: Final = 16
"""The settings in a forest plot, which then fills about one screen."""

Style: TypeAlias = "tuple[str, str, Symbol]"
"""The name in the legend, the colour and the marker of a verdict."""

_STYLES: Final[dict[str | None, Style]] = {
    None: ("baseline", BLACK, "square"),
    "better": ("better", GREEN, "diamond"),
    "worse": ("worse", RED, "x"),
    "higher": ("higher", BLUE, "triangle-right"),
    "lower": ("lower", BLUE, "triangle-left"),
    NEEDS_SEEDS: (NEEDS_SEEDS, ORANGE, "circle-open"),
    "same": ("no clear difference", GREY, "circle"),
}

_ROW_PIXELS: Final = 44
"""The height of a row: single runs, below them the estimate, and below that its value."""

_ABOVE_ESTIMATE: Final = 0.22
"""The share of a row's height by which single runs lie above their estimate."""

_AXIS_PIXELS: Final = 30
"""The room for the labels below a panel."""

_GAP: Final = 0.05
"""The share of the width between two panels."""

_PADDING: Final = 0.15
"""The share of an axis beyond the values at each end, where the text of a value needs room."""

_TICKS: Final = 12
"""The labels that fit below the panels of one line."""

_DIGITS: Final = 6
"""Ticks are rounded to this many digits of the length of their axis, to be exact again."""

_HEADING_CHARACTERS: Final = 93
"""The characters of the headings that fit side by side."""


class Column(NamedTuple):
    """A metric, with the verdict on each setting and the style of each verdict."""

    metric: Metric
    verdicts: Sequence[str | None]
    styles: Mapping[str | None, Style]

    @classmethod
    def against_baseline(cls, judged: Judged) -> Column:
        """Return the column that compares each setting with the first."""
        others = (_verdict(judged, row) for row in range(1, len(judged.rows)))
        return cls(judged.metric, [None, *others], _STYLES)


def forest_chart(
    results: Results, columns: Sequence[Column], title: str, options: Options
) -> Chart:
    """Return the estimates of some metrics with their intervals, coloured by their verdicts."""
    across = min(len(columns), COLUMNS)
    lines = math.ceil(len(columns) / across)
    linear = replace(options, log_y=False)
    panels = [Estimates(column.metric, results, linear) for column in columns]
    sizes = [max(map(abs, panel.ends), default=0) for panel in panels]
    scaled = [
        scaled_title(
            title_of(column.metric), options.label(column.metric.name), column.metric.unit, [size]
        )
        for column, size in zip(columns, sizes, strict=True)
    ]
    headings = [
        "\n".join(
            textwrap.fill(text, _HEADING_CHARACTERS // across)
            for text in filter(None, [name, panel.remark])
        )
        for (_, name), panel in zip(scaled, panels, strict=True)
    ]

    canvas = Canvas(title, headings=[""] * len(columns), most_points=None)
    canvas.notes += notes_on_runs(results, panels, options.confidence)
    for number, (column, panel) in enumerate(zip(columns, panels, strict=True)):
        _add_marks(canvas, number, column, panel, factor=scaled[number][0])

    above = round(max(map(text_height, headings))) + _AXIS_PIXELS
    rows_height = _ROW_PIXELS * len(results.runs)
    height = lines * (rows_height + above) - above
    width = (1 - _GAP * (across - 1)) / across
    rows = _rows_axis(results, options)
    placed = []
    for number, (panel, (factor, _)) in enumerate(zip(panels, scaled, strict=True)):
        line, place = divmod(number, across)
        left, top = place * (width + _GAP), 1 - line * (rows_height + above) / height
        placed.append(
            Panel(
                _values_axis([factor * value for value in panel.drawn], _TICKS // across),
                replace(rows, is_labelled=place == 0),
                headings[number],
                across=(left, min(left + width, 1)),
                upward=(max(top - rows_height / height, 0), top),
            )
        )
    margins = USUAL_MARGINS._replace(top=USUAL_MARGINS.top + above - _AXIS_PIXELS)
    chart = canvas.finish(margins=margins)
    return replace(chart, panels=placed, height=height + margins.top + margins.bottom)


def _rows_axis(results: Results, options: Options) -> Axis:
    names = results.labels
    for parameter in parameters_of(results.runs):
        if label := options.label(parameter.name):
            names = [name.replace(f"{parameter.short_name}=", f"{label}=", 1) for name in names]
    return Axis(
        range=(len(names) - 0.4, -0.4),
        ticks=range(len(names)),
        tick_labels=row_labels(names),
        is_fixed=True,
    )


def _values_axis(values: Sequence[float], most_ticks: int) -> Axis:
    """Return an axis with its own ticks, since the usual ones are too many for a narrow panel."""
    low, high = min(values, default=0), max(values, default=0)
    padding = _PADDING * (high - low or abs(high) or 1)
    low, high = low - padding, high + padding
    ticks = (low + tick.share * (high - low) for tick in Scale.between(low, high).ticks(most_ticks))
    digits = _DIGITS - math.floor(math.log10(high - low))
    return Axis(range=(low, high), ticks=[round(tick, digits) + 0.0 for tick in ticks])


def _verdict(column: Judged, place: int) -> str:
    return NEEDS_SEEDS if needs_seeds(column, place) else column.verdicts[place] or "same"


def _add_marks(
    canvas: Canvas, number: int, column: Column, panel: Estimates, factor: float
) -> None:
    def scaled(value: float | None) -> float | None:
        return None if value is None else factor * value

    if panel.shows_runs:
        runs = [(row, *run) for row, own in enumerate(panel.by_seed) for run in own.items()]
        canvas.add(
            Points(
                "",
                [factor * value for _, _, value in runs],
                [row - _ABOVE_ESTIMATE for row, _, _ in runs],
                translucent(GREY, 0.7),
                marker=Marker(5),
                texts=[f"seed {seed}: {column.metric.text(value)}" for _, seed, value in runs],
                shows_values=False,
                panel=number,
            )
        )
    if (baseline := scaled(panel.found[0].estimate)) is not None:
        canvas.annotate(vertical_rule(baseline, translucent(GREY, 0.5), panel=number))
    for verdict, (name, colour, symbol) in column.styles.items():
        rows = [
            row
            for row, found in enumerate(panel.found)
            if column.verdicts[row] == verdict and found.estimate is not None
        ]
        if not rows:
            continue
        estimates, lows, highs = zip(*(panel.found[row][:3] for row in rows), strict=True)
        canvas.add(
            Points(
                name,
                list(map(scaled, estimates)),
                rows,
                colour,
                marker=Marker(10, symbol),
                x_intervals=Intervals(list(map(scaled, lows)), list(map(scaled, highs))),
                labels=list(map(column.metric.text, estimates)),
                texts=list(map(column.metric.range_text, lows, highs)),
                shows_values=False,
                panel=number,
            )
        )
