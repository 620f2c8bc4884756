"""The forest plot of an experiment: a row for each setting, and a column for each metric."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from foundation_lab.charts.drawing.canvas import Canvas
from foundation_lab.charts.drawing.marks import Intervals, Marker, Points, vertical_rule
from foundation_lab.charts.drawing.row_panels import side_by_side
from foundation_lab.charts.palette import BLACK, BLUE, GREEN, GREY, ORANGE, RED, translucent
from foundation_lab.experiments.comparison.parameters import parameters_of
from foundation_lab.experiments.comparison.plot import Estimates, notes_on_runs, scaled_title
from foundation_lab.experiments.comparison.verdicts import NEEDS_SEEDS, needs_seeds, title_of

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.marks import Symbol
    from foundation_lab.experiments.comparison.plot import Options
    from foundation_lab.experiments.comparison.verdicts import Judged
    from foundation_lab.experiments.metrics import Metric
    from foundation_lab.experiments.results import Results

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

_ABOVE_ESTIMATE: Final = 0.22
"""The share of a row's height by which single runs lie above their estimate."""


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
        [name, panel.remark, *(f"black line: limit of {text}" for text in panel.limits.values())]
        for (_, name), panel in zip(scaled, panels, strict=True)
    ]

    canvas = Canvas(title, headings=[""] * len(columns), most_points=None)
    canvas.notes += notes_on_runs(results, panels, options.confidence)
    for number, (column, panel) in enumerate(zip(columns, panels, strict=True)):
        _add_marks(canvas, number, column, panel, factor=scaled[number][0])

    spans = [
        [factor * value for value in panel.drawn]
        for panel, (factor, _) in zip(panels, scaled, strict=True)
    ]
    return side_by_side(canvas, _names_of_rows(results, options), headings, spans)


def _names_of_rows(results: Results, options: Options) -> list[str]:
    names = results.labels
    for parameter in parameters_of(results.runs):
        if label := options.label(parameter.name):
            names = [name.replace(f"{parameter.short_name}=", f"{label}=", 1) for name in names]
    return names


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
    for limit in panel.limits:
        canvas.annotate(vertical_rule(factor * limit, BLACK, panel=number))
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
