"""The report on a run as a workbook: its findings on the first sheet, then a sheet per table."""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from foundation_lab.analytics.objectives.slos.budget_table import budget_table
from foundation_lab.experiments.impact.table import fault_frame
from foundation_lab.prose import plain
from foundation_lab.recording.time_units import formatter_of
from foundation_lab.reporting.documents import overviews
from foundation_lab.reporting.documents.cards import text_without_table, without_table
from foundation_lab.reporting.documents.labels import labelled
from foundation_lab.reporting.documents.patterns import analyses_of
from foundation_lab.reporting.documents.result_sheets import (
    analysis_sheet,
    fault_sheet,
    summary_sheet,
)
from foundation_lab.reporting.documents.run_parts import (
    basis,
    cautions_of,
    heading_of,
    period_of,
    tables_of,
)
from foundation_lab.reporting.findings.opening import answer, reasons
from foundation_lab.reporting.workbook import workbook

if TYPE_CHECKING:
    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.documents.sections import Sections
    from foundation_lab.reporting.findings.evidence import Evidence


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
    texts, own_sheets = sections.for_workbook()
    analyses = analyses_of(evidence)
    if evidence.breakdown is not None:
        analyses.append(("Breakdown", evidence.breakdown))
    rows = [
        (heading_of(found), text_without_table(found.card)),
        *(("Caution", text) for text in cautions_of(run, summary)),
        *((heading, plain(text)) for heading, text in reasons(evidence, summary)),
        *((heading, text_without_table(without_table(result))) for heading, result in analyses),
        *texts,
        ("Report", f"{run.facts.name if title is None else title}, {period_of(run, run.clock)}"),
    ]
    lists = {"answer": rows, "run": list(msgspec.to_builtins(summary.run).items())}

    faults, write = evidence.faults, formatter_of(run)
    main, components = tables_of(run, summary)
    main.append(budget_table(run, faults.splits))
    impact = fault_frame(faults.rows) if faults.impact is None else faults.impact.table
    details = [
        *(summary_sheet(labelled(table), summary, write) for table in main),
        fault_sheet(impact, run).named("impact"),
        *(analysis_sheet(result).named(heading.lower()) for heading, result in analyses),
        *(summary_sheet(labelled(table), summary, write) for table in components),
    ]
    sheets = [*overviews.sheets_of(overviews.of_run(run)), *own_sheets]
    sheets += [sheet for sheet in details if sheet.table.rows]
    return workbook(lists, sheets, is_report=True, numbers=numbers)
