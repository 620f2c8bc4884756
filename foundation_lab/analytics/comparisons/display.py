"""A comparison as blocks: its answer, its frame and tables, and its report."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.comparisons import figures, wording
from foundation_lab.analytics.comparisons.changed_metrics import METRIC_OF_MEASURE
from foundation_lab.analytics.comparisons.charts import charted
from foundation_lab.analytics.comparisons.populations import NAMES
from foundation_lab.analytics.comparisons.redaction import for_pages
from foundation_lab.analytics.comparisons.verdict import card_of_search
from foundation_lab.analytics.overview.chart import method_of, overlays, resources_chart
from foundation_lab.documents.blocks import Figure, Paragraph, Role, Section, without_repeats
from foundation_lab.documents.card import Card
from foundation_lab.documents.table import Table
from foundation_lab.stream_metrics.open_figures import with_bounds
from foundation_lab.units.values import COUNT, NUMBER, PER_SECOND

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.analytics.comparisons.result import Changes
    from foundation_lab.analytics.overview.result import Overview
    from foundation_lab.charts.drawing.chart import Chart
    from foundation_lab.charts.page.graphic import Graphic
    from foundation_lab.documents.blocks import Block

_SCHEMA: Final[dict[str, pl.DataType]] = {
    **dict.fromkeys(("setting", "stream", "metric"), pl.String()),
    **dict.fromkeys(("before", "after"), pl.Float64()),
    "significant": pl.Boolean(),
}
_OF_FINDINGS: Final = {"ratio": NUMBER, "low": NUMBER, "high": NUMBER, "requests": COUNT}


def card_of(result: Changes) -> Card:
    """Return the changes in the metrics of simulations, or else those that the search found."""
    found = result._displayed
    if not result.measures:
        headline = "The two sides cannot be compared."
        card = Card(headline, cautions=result.cautions, details=result._on_leaders)
    elif found is None:
        card = card_of_search(result)
    else:
        is_identical = result.replay is not None and not result.replay.differs
        card = Card(
            wording.headline(found, is_identical=is_identical),
            wording.table(found),
            wording.footer(found),
            result.cautions,
            [*result._on_leaders, *wording.on_ignored_failures(found.ignored_failures or {})],
            figures=figures.of_simulations(found),
        )
    return replace(card, context=result._context, advisories=result._advisories)


def answer(result: Changes, *charts: Block, cautions: Sequence[str] = ()) -> list[Block]:
    """Return the result under one verdict, which is on a rule or an objective if one changed."""
    card, headline, objectives = result._card, result.headline, result._objectives
    verdicts = Card(headline) if objectives is None else objectives.card(headline)
    of_verdicts = figures.of_verdicts(result._rules, objectives.flips if objectives else ())
    is_stated = card.headline == headline or _is_stated_by_verdict(result)
    details = [] if is_stated else [_on_metrics(result)]
    labels = {each.label for each in of_verdicts}
    card = replace(
        card,
        headline=headline,
        details=[*details, *verdicts.details, *card.details],
        cautions=list(dict.fromkeys([*card.cautions, *cautions])),
        figures=[*of_verdicts, *(each for each in card.figures if each.label not in labels)],
        findings=[*verdicts.findings, *card.findings],
    )
    *blocks, method = card.blocks(*charts)
    if objectives is not None:
        blocks.insert(blocks.index(card.table), replace(verdicts.table, title="Objectives"))
    return [*blocks, method]


def _is_stated_by_verdict(result: Changes) -> bool:
    """Return whether the headline on an objective has the only change that the metrics' one has."""
    found, flips = result._displayed, result._objectives.flips if result._objectives else ()
    if result._rules or not flips or found is None or found.leading_skip:
        return False
    if len(found.leading) != 1 or any(row.presence for row in found.rows):
        return False
    (move,), flip = found.leading, flips[0]
    if move.row.setting != flip.step.setting:
        return False
    if flip.after.verdict != "missed" and wording.harm_in(found, flip.step.setting):
        return bool(move.is_harm)  # good news is followed by the harm
    target = flip.after.target
    is_same = target.metric == f"{move.row.name}.{move.metric}" and not target.scope
    return is_same and move.row.period is None and flip.after.verdict != "undecided"


def _on_metrics(result: Changes) -> str:
    """Return the headline of the metrics, for below one that has said what was changed."""
    overview = result._overview and replace(result._overview, edits="")
    return replace(result, _overview=overview)._card.headline


def main_chart(result: Changes, overview: Overview | None) -> list[Block]:
    """Return the runs over each other for each key figure, or else the comparison's own plot."""
    if not result.measures:
        return []
    found = for_pages(result)._displayed
    if overview is None or found is None or not (lines := charted(found, overview._runs)):
        return [Figure(partial(_untitled, result._chart))]
    runs = overview._runs
    return [
        Figure(partial(_untitled, overlays, runs, lines)),
        Paragraph(method_of(runs), Role.METHOD),
    ]


def _untitled(draw: Callable[..., Chart | None], *arguments: object) -> Graphic | None:
    """Return a chart without its title, since each of its parts has a heading."""
    from foundation_lab.charts.page.graphic import graphic_of  # noqa: PLC0415  (slow to load)

    chart = draw(*arguments)
    return None if chart is None else graphic_of(chart, has_title=False)


def report(result: Changes, overview: Overview | None) -> list[Section]:
    """Return the answer without private values, and then the evidence of the runs' overview."""
    result = for_pages(result)
    sheets = [replace(metrics_table(result), is_displayed=False), _findings_table(result)]
    blocks = [*sheets, *answer(result, *main_chart(result, overview))]
    is_trouble = bool(result.regressions or result.undecided)
    section = Section("", blocks, anchor="answer", tone="bad" if is_trouble else "neutral")
    return with_evidence([section], overview)


def with_evidence(sections: Sequence[Section], overview: Overview | None) -> list[Section]:
    """Append the resources of some runs, and an appendix with all else of their overview."""
    if overview is None:
        return list(sections)
    runs, stated = overview._runs, set[str]()
    without_repeats(sections, stated)
    of_streams = partial(_untitled, overlays, runs, ())
    blocks = [
        replace(block, draw=of_streams) if isinstance(block, Figure) else block
        for block in without_repeats(overview._blocks_beside_objectives(), stated)
    ]
    rest = Section("", blocks, anchor="overview")
    return [
        *sections,
        Section("", [Figure(partial(_untitled, resources_chart, runs))], anchor="resources"),
        Section("Appendix: the other charts and tables", [rest], anchor="appendix", is_folded=True),
    ]


def metrics_frame(result: Changes) -> pl.DataFrame:
    """Return `Changes.frame`, with `setting`. It has a row for each cell, or each finding."""
    rows: list[tuple[Any, ...]] = []
    if (found := result._displayed) is not None:
        for row, cells in found.cells().items():
            name = row.name + wording.period_suffix(row, found.write)
            rows += [(row.setting, name, metric, *cell) for metric, cell in cells.items()]
        return _frame(rows)
    for one in (*result.findings, *result.undecided, *result.overall):
        metric = METRIC_OF_MEASURE.get(one.measure, one.measure)
        is_significant = one in result.findings or (one in result.overall and one._is_clear)
        rows.append((one.setting, one.slice, metric, one.before, one.after, is_significant))
    if None in result._error_rates and result.overall:  # shown, though they cannot be compared
        whole = result.overall[0]
        rows.append((whole.setting, whole.slice, "error_rate", *result._error_rates, False))
    return _frame(rows).unique(["setting", "stream", "metric"], keep="first", maintain_order=True)


def metrics_table(result: Changes) -> Table:
    """Return `Changes.frame` with its units."""
    frame = result.frame
    units = _units_of_sides(frame, list(map(_unit, frame["metric"])))
    return Table.of_frame(frame, units, write=result._write, name="metrics")


def _frame(rows: list[Any]) -> pl.DataFrame:
    frame = pl.DataFrame(rows, _SCHEMA, orient="row").fill_nan(None)
    sides = {"before": [row[-3] for row in rows], "after": [row[-2] for row in rows]}
    return with_bounds(frame, sides)


def _findings_table(result: Changes) -> Table:
    frame = result.table.with_columns(pl.col("same_as").list.join(" or "))
    by_row = [one._unit if one._verdict else _unit(one.measure) for one in result.findings]
    units = _OF_FINDINGS | _units_of_sides(frame, by_row)
    return Table.of_frame(frame, units, write=result._write, name="changes", is_displayed=False)


def _units_of_sides(frame: pl.DataFrame, by_row: list[str]) -> dict[str, list[str]]:
    """Return the unit of each row, for the figures of both sides and for their bounds."""
    return {name: by_row for name in frame.columns if name.startswith(NAMES)}


def _unit(measure: str) -> str:
    if measure == "begun":
        return PER_SECOND
    return wording.unit_of(METRIC_OF_MEASURE.get(measure, measure))
