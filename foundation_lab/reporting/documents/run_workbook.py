"""The report on a run as a workbook: its findings on the first sheet, then a sheet per table."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec
import polars as pl

from foundation_lab.presentation.prose import plain
from foundation_lab.presentation.values import NUMBER, PER_SECOND, SECONDS
from foundation_lab.recording.recording import Recording
from foundation_lab.reporting.documents import overviews
from foundation_lab.reporting.documents.cards import sheet_of, text_without_table, without_table
from foundation_lab.reporting.documents.patterns import analyses_of
from foundation_lab.reporting.documents.result_sheets import Sheet, analysis_sheet, fault_sheet
from foundation_lab.reporting.documents.run_parts import (
    basis,
    cautions_of,
    heading_of,
    period_of,
    tables_of,
)
from foundation_lab.reporting.documents.units import (
    unit_of_kind,
    unit_of_verdict,
    with_units,
)
from foundation_lab.reporting.impact.table import fault_frame
from foundation_lab.reporting.key_findings import answer, reasons
from foundation_lab.reporting.key_findings.tiles import tiles
from foundation_lab.reporting.workbook import workbook
from foundation_lab.summary.slos.budget_table import table_of_splits

if TYPE_CHECKING:
    from collections.abc import Sequence

    from foundation_lab.reporting.documents.sections import Sections
    from foundation_lab.reporting.tables import Table
    from foundation_lab.reporting.tile import Tile
    from foundation_lab.reporting.views.evidence import Evidence
    from foundation_lab.summary.description import Column
    from foundation_lab.summary.objectives import Verdict
    from foundation_lab.summary.summary import Summary

_OBJECTIVES: Final = {
    "objective": pl.String,
    "observed": pl.Float64,
    "verdict": pl.String,
    "at least": pl.Float64,
    "at most": pl.Float64,
    "reason": pl.String,
}
_KEY_METRICS: Final = {"metric": pl.String, "value": pl.Float64, "detail": pl.String}

_DURATIONS: Final = ("wait", "hold", "lifetime")
"""The last words of the headings under which a SimPy model's tables have durations."""


def run_workbook(
    recording: Recording,
    *,
    sections: Sections,
    title: str | None,
    numbers: bool,
    summary: Summary | None,
    evidence: Evidence | None,
) -> bytes:
    """Return the workbook that `write_report` writes; see there for the arguments."""
    summary, evidence = basis(recording, summary, evidence)
    run, found = evidence.recording, answer(evidence, summary)
    texts, own_tables, last = sections.for_workbook(numbers=numbers)
    analyses, key_metrics = analyses_of(evidence), tiles(evidence, summary)
    if evidence.breakdown is not None:
        analyses.append(("Breakdown", evidence.breakdown))
    cards = {heading: result._card.without_advice() for heading, result in analyses}
    rows = [
        (heading_of(found), text_without_table(found.card)),
        *(("Caution", text) for text in cautions_of(run, summary)),
        *((heading, plain(text)) for heading, text in reasons(evidence, summary)),
        *((tile.name, f"{tile.value} ({tile.detail})") for tile in key_metrics if not numbers),
        *(
            (heading, text_without_table(without_table(result) if numbers else cards[heading]))
            for heading, result in analyses
        ),
        *texts,
        ("Report", f"{run.facts.name if title is None else title}, {period_of(run, run.clock)}"),
    ]
    lists = {"answer": rows, "run": list(msgspec.to_builtins(summary.run).items())}

    main, components = tables_of(run, summary, as_sheets=True)
    together, splits = evidence.faults.for_sheets()
    components.append(table_of_splits(run, splits))
    impact = fault_sheet(fault_frame(together), run).table("impact", numbers=numbers)
    if numbers:
        main = [_key_metrics(key_metrics, summary), *(_numeric(each, summary) for each in main)]
        components = [_numeric(each, summary) for each in components]
        results = [analysis_sheet(one).table(name.lower(), numbers=True) for name, one in analyses]
    else:
        results = [sheet_of(heading, card) for heading, card in cards.items()]
    of_run = [*main, impact, *results, *components]
    tables = [*own_tables, *(table for table in of_run if table.rows), *last]
    tables += overviews.sheets_of(overviews.of_run(run))
    if evidence.faults.impact and (added := evidence.faults.impact._added_rows):
        tables.append(
            fault_sheet(fault_frame(added), run).table("impact of each fault", numbers=numbers)
        )
    return workbook(lists, tables, is_report=True, blank_nan=numbers)


def objectives_sheet(verdicts: Sequence[Verdict]) -> Sheet:
    """Return the observed value and the limits of each objective."""
    rows = [
        (each.objective, each.observed, each.verdict, each.at_least, each.at_most, each.undecided)
        for each in verdicts
    ]
    frame = pl.DataFrame(rows, _OBJECTIVES, orient="row")
    return Sheet(frame, {"observed": tuple(map(unit_of_verdict, verdicts))})


def _key_metrics(found: Sequence[Tile], summary: Summary) -> Table:
    rows = [(tile.name, tile.number, tile.detail) for tile in found]
    frame = pl.DataFrame(rows, _KEY_METRICS, orient="row")
    sheet = Sheet(frame, {"value": [tile.unit for tile in found]}, summary.run.in_model_time)
    return sheet.table("key metrics", numbers=True)


def _numeric(table: Table, summary: Summary) -> Table:
    """Return a table of the summary with numbers and units throughout."""
    if table.name == "objectives":
        return objectives_sheet(summary.objectives).table(table.name, numbers=True)
    units = {column.name: _unit(column) for column in table.columns}
    return with_units(table, units, in_model_time=summary.run.in_model_time)


def _unit(column: Column) -> str:
    if column.kind != "number":
        return unit_of_kind(column.kind)
    if column.name == "throughput":
        return PER_SECOND
    return SECONDS if column.name.endswith(_DURATIONS) else NUMBER
