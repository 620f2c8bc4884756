"""The forest plot of an experiment: a row for each setting, and a column for each metric."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple, TypeAlias

from foundation_lab.charts.palette import BLACK, BLUE, GREEN, GREY, ORANGE, RED
from foundation_lab.charts.shapes import dots
from foundation_lab.experiments.sweep.display.parameters import parameters_of, varied
from foundation_lab.experiments.sweep.display.plot import Estimates, notes_on_runs
from foundation_lab.experiments.sweep.display.verdicts import marks_in

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from foundation_lab.analytics.run_metrics.metrics import RunMetric
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.drawing.marks import Symbol
    from foundation_lab.experiments.sweep.display.plot import Options
    from foundation_lab.experiments.sweep.display.verdicts import Judged
    from foundation_lab.experiments.sweep.results import Results

Style: TypeAlias = "tuple[str, str, Symbol]"
"""The name in the legend, the colour and the marker of a verdict."""

_LONGEST_ROW: Final = 30
"""The characters that a picture has room for beside a row."""

_STYLES: Final[dict[str | None, Style]] = {
    None: ("baseline", BLACK, "square"),
    "better": ("better", GREEN, "diamond"),
    "worse": ("worse", RED, "x"),
    "higher": ("higher", BLUE, "triangle-right"),
    "lower": ("lower", BLUE, "triangle-left"),
    **{
        f"possibly {verdict}": (f"possibly {verdict}", ORANGE, "circle-open")
        for verdict in ("better", "worse", "higher", "lower")
    },
    "": ("no clear difference", GREY, "circle"),
}


class ForestColumn(NamedTuple):
    """A metric, with the verdict on each setting and the style of each verdict."""

    metric: RunMetric
    verdicts: Sequence[str | None]
    styles: Mapping[str | None, Style]

    @classmethod
    def against_baseline(cls, judged: Judged, results: Results) -> ForestColumn:
        """Return the column that compares each setting with the first."""
        return cls(judged.metric, [None, *marks_in(judged, results)[1:]], _STYLES)


def forest_chart(
    results: Results, columns: Sequence[ForestColumn], title: str, options: Options
) -> Chart:
    """Return the estimates of some metrics with their intervals, coloured by their verdicts."""
    linear = replace(options, log_y=False)
    panels = [Estimates(column.metric, results, linear) for column in columns]
    notes = notes_on_runs(results, panels, options.confidence)
    drawn = list(map(_column, columns, panels))
    rows, parameters = _names_of_rows(results, options), varied(results.runs)
    if parameters[1:] and max(map(len, rows)) > _LONGEST_ROW:  # the values must stay visible
        rows = [*map(", ".join, zip(*(each.texts for each in parameters), strict=True))]
        names = (options.label(each.name) or each.short_name for each in parameters)
        notes = [f"rows: {', '.join(names)}", *notes]
    return dots.dots(title, rows, drawn, notes=notes)


def _names_of_rows(results: Results, options: Options) -> list[str]:
    names = results.labels
    for parameter in parameters_of(results.runs):
        if label := options.label(parameter.name):
            names = [name.replace(f"{parameter.short_name}=", f"{label}=", 1) for name in names]
    return names


def _column(column: ForestColumn, panel: Estimates) -> dots.DotColumn:
    marks = []
    if panel.shows_runs:
        runs = [(row, *run) for row, own in enumerate(panel.by_seed) for run in own.items()]
        of_runs, seeds, values = zip(*runs, strict=True)
        texts = [f"seed {seed}" for seed in seeds]
        marks.append(dots.Dots("", of_runs, values, texts=texts, are_runs=True))
    for verdict, (name, colour, symbol) in column.styles.items():
        if rows := [row for row, own in enumerate(column.verdicts) if own == verdict]:
            values, *ends = zip(*(panel.found[row][:3] for row in rows), strict=True)
            labels = list(map(column.metric.text, values))
            plain = dots.Dots(name, rows, values, interval=(ends[0], ends[1]), labels=labels)
            marks.append(replace(plain, colour=colour, symbol=symbol))
    limits = [f"black line: limit of {text}" for text in panel.limits.values()]
    return dots.DotColumn(
        panel.quantity,
        panel.unit,
        marks,
        remarks=[panel.remark, *limits],
        limits=list(panel.limits),
        baseline=panel.found[0].estimate,
    )
