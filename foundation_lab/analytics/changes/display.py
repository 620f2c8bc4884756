"""A comparison as blocks: its answer, its frame and tables, and its report."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

import polars as pl

from foundation_lab.analytics.changes import wording
from foundation_lab.analytics.changes.changed_metrics import METRIC_OF_MEASURE
from foundation_lab.analytics.changes.populations import NAMES
from foundation_lab.analytics.changes.redaction import for_pages
from foundation_lab.analytics.changes.verdict import verdict
from foundation_lab.documents.blocks import Figure, Section, without_repeats
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import Remarked
from foundation_lab.documents.table import Table
from foundation_lab.measures.open_figures import with_bounds
from foundation_lab.prose import Note, Verbatim
from foundation_lab.units.values import COUNT, NUMBER, PER_SECOND, Formatter

if TYPE_CHECKING:
    from foundation_lab.analytics.changes.result import Changes
    from foundation_lab.documents.blocks import Block

_SCHEMA: Final[dict[str, pl.DataType]] = {
    **dict.fromkeys(("setting", "stream", "metric"), pl.String()),
    **dict.fromkeys(("before", "after"), pl.Float64()),
    "significant": pl.Boolean(),
}
_OF_FINDINGS: Final = {"ratio": NUMBER, "low": NUMBER, "high": NUMBER, "requests": COUNT}


def card_of(result: Changes) -> Card:
    """Return the changes in the metrics of simulations, or else the sentences on real requests."""
    found = result._displayed
    if found is None:
        # Without measures, the verdict already has the notes, which are all the sentences.
        lines = result.sentences if result.measures else []
        findings = [line if isinstance(line, Note) else Verbatim(line) for line in lines]
        hidden = Table(is_displayed=False)
        return Card(verdict(result), hidden, findings=findings, advisories=result._advisories)
    if not result.measures:
        headline = "The two sides cannot be compared."
        return Card(headline, cautions=result.cautions, details=result._on_leaders)
    is_identical = result.replay is not None and not result.replay.differs
    return Card(
        wording.headline(found, is_identical=is_identical),
        wording.table(found),
        wording.footer(found),
        result.cautions,
        [*result._on_leaders, *wording.on_ignored_failures(found.ignored_failures or {})],
        advisories=result._advisories,
    )


def answer(result: Changes) -> list[Block]:
    """Return the verdicts on rules and objectives, if there are any, and then the changes."""
    metrics = result._card
    if result._objectives is not None:
        verdicts = result._objectives.card(result.headline)
    elif result._rules:
        verdicts = Card(result.headline)
    else:
        return metrics.blocks()
    if metrics.headline == verdicts.headline:
        metrics = replace(metrics, headline="")
    return [Section("", verdicts.blocks()), Section("", metrics.blocks())]


def report(result: Changes, *, with_overview: bool) -> list[Section]:
    """Return the answer without private values, the overview of the runs, and the chart."""
    result = for_pages(result)
    is_trouble = bool(result.regressions or result.undecided)
    stated: set[str] = set()
    metrics = metrics_table(result)
    sheets = [replace(metrics, is_displayed=False), _findings_table(result)]
    blocks = [*sheets, *without_repeats(answer(result), stated)]
    sections = [Section("", blocks, anchor="answer", tone="bad" if is_trouble else "neutral")]
    if with_overview and result._of_runs and (overview := result._of_runs.measured()):
        blocks = without_repeats(overview._blocks(), stated)
        sections.append(Section("Overview", blocks, anchor="overview"))
    # The answer on real requests has no table, so Markdown shows one in place of the chart.
    fallback = [_for_reading(metrics)] if result._overview is None else []
    return [*sections, Section("", [Figure(result._chart, fallback)], anchor="chart")]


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
    return Table.of_frame(frame, units, write=_formatter(result), name="metrics")


def _frame(rows: list[Any]) -> pl.DataFrame:
    frame = pl.DataFrame(rows, _SCHEMA, orient="row").fill_nan(None)
    sides = {"before": [row[-3] for row in rows], "after": [row[-2] for row in rows]}
    return with_bounds(frame, sides)


def _for_reading(metrics: Table) -> Table:
    """Return the `metrics_table` with significant values in bold, instead of a column for that."""
    columns = {column.name: column for column in metrics.columns}
    after, is_significant = columns["after"], columns.pop("significant").values
    marked = zip(after.values, is_significant, strict=True)
    values = [Remarked(value, "", is_strong=bool(mark)) for value, mark in marked]
    columns["after"] = replace(after, values=values)
    return replace(metrics, columns=list(columns.values()), has_sheet=False)


def _findings_table(result: Changes) -> Table:
    frame = result.table.with_columns(pl.col("same_as").list.join(" or "))
    by_row = [one._unit if one._verdict else _unit(one.measure) for one in result.findings]
    units = _OF_FINDINGS | _units_of_sides(frame, by_row)
    write = _formatter(result)
    return Table.of_frame(frame, units, write=write, name="changes", is_displayed=False)


def _units_of_sides(frame: pl.DataFrame, by_row: list[str]) -> dict[str, list[str]]:
    """Return the unit of each row, for the figures of both sides and for their bounds."""
    return {name: by_row for name in frame.columns if name.startswith(NAMES)}


def _unit(measure: str) -> str:
    if measure == "begun":
        return PER_SECOND
    return wording.unit_of(METRIC_OF_MEASURE.get(measure, measure))


def _formatter(result: Changes) -> Formatter:
    if result._overview is not None:
        return result._overview.write
    return Formatter(in_model_time=any(change.in_model_time for change in result.overall))
