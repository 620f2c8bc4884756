"""Selects the metrics to chart for an experiment, and chooses between curves and a forest plot."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.inputs.arguments import require_confidence
from foundation_lab.charts.drawing.canvas import empty_chart
from foundation_lab.charts.drawing.texts import as_title
from foundation_lab.charts.shapes.dots import COLUMNS, MOST_LABELLED_ROWS
from foundation_lab.errors import UnknownName
from foundation_lab.experiments.harness.context import marked_if_partial, named
from foundation_lab.experiments.sweep.display.conclusion import (
    LEAST_FOR_A_CURVE,
    completed_runs,
    listed,
    main_finding,
)
from foundation_lab.experiments.sweep.display.forest import ForestColumn, forest_chart
from foundation_lab.experiments.sweep.display.parameters import parameters_of, varied
from foundation_lab.experiments.sweep.display.plot import (
    curves_chart,
    subject_of,
)
from foundation_lab.experiments.sweep.display.verdicts import findings, is_large

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.sweep.display.plot import Options
    from foundation_lab.experiments.sweep.display.verdicts import Judged
    from foundation_lab.experiments.sweep.results import Results

_MOST_CURVE_PANELS: Final = 4
"""The metrics whose curves are drawn by default, which then fill about one screen."""

_OF_MAIN_WORK: Final = ("success", "mean", "p99")
"""The metrics whose value a subtitle states if it is the same in every run."""

_MOST_NAMED: Final = 2
"""The unchanged metrics that a subtitle names; more are only counted."""


def chart_of(results: Results, names: Sequence[str], options: Options) -> Chart:
    """Return the chart of `Results.plot`, whose title says what changed most.

    Raises:
        UnknownName: An option names a parameter or metric that the experiment does not have.
    """
    require_confidence(options.confidence)
    columns = findings(results, names)
    known = [parameter.name for parameter in parameters_of(results.runs)]
    known += [metric.name for metric in results.metrics(*names)]
    known += [column.metric.name for column in columns]
    for name in options.labels or ():
        if name not in known:
            raise UnknownName.among("parameter or metric of the plot", name, known)

    chart = chart_of_columns(results, columns, options, draws_all=bool(names or results.chosen))
    if chart.marks and not (results.shortfall or results.interrupted):
        return replace(chart, finding=as_title(main_finding(results, columns)))
    return chart


def chart_of_columns(
    results: Results, columns: Sequence[Judged], options: Options, *, draws_all: bool
) -> Chart:
    """Return the chart of all columns, or of those that say most; notes name the others."""
    results = results._with_final_success
    is_forest = _suits_a_forest(results, options)
    most = COLUMNS if is_forest else _MOST_CURVE_PANELS
    shown = list(columns) if draws_all else _most_telling(columns)[:most]
    metrics = [column.metric for column in shown]
    title = named(results.name, subject_of(metrics, parameters_of(results.runs)))
    if results.shortfall:
        title = f"Only {completed_runs(results)} · {title}"
    if not shown:
        chart = empty_chart(title, results.shortfall or "No runs completed.")
    elif is_forest:
        judged = [ForestColumn.against_baseline(column, results) for column in shown]
        chart = forest_chart(results, judged, title, options)
    else:
        chart = curves_chart(results, metrics, title, options)
    others = [column for column in columns if column.metric not in metrics]
    chart = replace(chart, notes=(*chart.notes, *_notes_on(others)))
    return marked_if_partial(chart, is_interrupted=results.interrupted)


def _suits_a_forest(results: Results, options: Options) -> bool:
    """Return whether the settings are a few alternatives, and no option asks for two axes."""
    asks_for_axes = any(option is not None for option in (options.x, options.log_x, options.log_y))
    has_number = any(parameter.numbers for parameter in varied(results.runs))
    has_curve = has_number and len(results.runs) >= LEAST_FOR_A_CURVE
    return 1 < len(results.runs) <= MOST_LABELLED_ROWS and not has_curve and not asks_for_axes


def _most_telling(columns: Sequence[Judged]) -> list[Judged]:
    """Return the metrics that differ, then the user's own, then those that may differ much.

    If there are none, the result is the metrics that are not the same in every run.
    """
    telling = [
        column
        for column in columns
        if column.differs or column.metric.is_measured or _may_differ_much(column)
    ]
    telling.sort(key=lambda column: not column.differs)
    varying = [column for column in columns if not _is_constant(column)]
    return telling or varying or list(columns)


def _may_differ_much(column: Judged) -> bool:
    baseline, *others = column.rows
    differences = (row["difference"] for row in others if row["difference"] is not None)
    return any(is_large(column.metric, size, baseline["estimate"]) for size in differences)


def _is_constant(column: Judged) -> bool:
    values = {row[end] for row in column.rows for end in ("lowest", "highest")}
    return len(values) == 1 and sum(row["runs"] for row in column.rows) > 1


def _notes_on(others: Sequence[Judged]) -> list[str]:
    """Return which metrics have no panel, and whether they differ."""
    notes = []
    if differing := [column.metric.title for column in others if column.differs]:
        notes.append(f"also different: {listed(differing)}")
    alike = []
    for column in others:
        lowest = column.rows[0]["lowest"]
        if column.metric.name in _OF_MAIN_WORK and _is_constant(column) and lowest is not None:
            notes.append(f"{column.metric.title} always {column.metric.text(lowest)}")
        elif any(column.verdicts) and not column.differs:
            alike.append(column.metric.title)
    if alike:
        which = listed(alike) if len(alike) <= _MOST_NAMED else f"{len(alike)} other metrics"
        notes.append(f"no clear difference in {which}")
    return notes
