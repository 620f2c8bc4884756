"""The forest plot of a ranking."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.charts.drawing.texts import as_title
from foundation_lab.charts.palette import GREEN, GREY, RED
from foundation_lab.charts.shapes.dots import MOST_LABELLED_ROWS
from foundation_lab.experiments.harness.context import marked_if_partial, named
from foundation_lab.experiments.sweep.best.ranking import BEST, COULD_BE_BEST, EXCLUDED, WORSE
from foundation_lab.experiments.sweep.display.forest import ForestColumn, Style, forest_chart
from foundation_lab.experiments.sweep.display.plot import Options

if TYPE_CHECKING:
    from collections.abc import Mapping

    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.experiments.sweep.best.ranking import Ranking

_STYLES: Final[dict[str | None, Style]] = {
    BEST: (BEST, GREEN, "diamond"),
    COULD_BE_BEST: (COULD_BE_BEST, GREEN, "diamond"),
    WORSE: (WORSE, GREY, "circle"),
    EXCLUDED: (EXCLUDED, RED, "x"),
}


def chart_of(ranking: Ranking, headline: str, labels: Mapping[str, str] | None) -> Chart:
    """Return the chart of `Best.plot`."""
    results = ranking.results
    places = list(ranking.rows)[:MOST_LABELLED_ROWS]
    chart = forest_chart(
        replace(results, runs=[results.runs[place] for place in places]),
        [ForestColumn(ranking.metric, list(map(ranking.verdict, places)), _STYLES)],
        named(results.name, f"settings ranked by {ranking.metric.title}"),
        Options(confidence=ranking.confidence, labels=labels),
    )
    notes = [*chart.notes, "verdicts use paired differences, so intervals may overlap"]
    if len(places) < len(results.runs):
        notes.append(f"the first {len(places)} of {len(results.runs):,} settings")
    chart = replace(chart, finding=as_title(headline.removesuffix(".")), notes=tuple(notes))
    return marked_if_partial(chart, is_interrupted=results.interrupted)
