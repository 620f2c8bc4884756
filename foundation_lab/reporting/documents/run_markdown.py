"""The report on a run as Markdown: the text and the main tables of its page, without charts."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from foundation_lab.analytics.objectives.slos.table import verdict_table
from foundation_lab.documents import markdown
from foundation_lab.documents.card import Card
from foundation_lab.documents.frame_cards import MOST_ROWS
from foundation_lab.documents.layout import TextTable
from foundation_lab.reporting.documents import overviews, run_parts
from foundation_lab.reporting.documents.cards import first_rows
from foundation_lab.reporting.documents.findings import above_overview, findings_of
from foundation_lab.reporting.documents.labels import labelled
from foundation_lab.reporting.findings.opening import answer_below_verdicts

if TYPE_CHECKING:
    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.documents.findings import Findings
    from foundation_lab.reporting.documents.sections import Sections
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.reporting.tables import Table
    from foundation_lab.units.clock import Clock


def run_markdown(
    recording: Recording,
    *,
    sections: Sections,
    title: str | None,
    appendix: bool,
    command: str | None,
    wall_clock: bool | None,
    summary: Summary | None,
    evidence: Evidence | None,
) -> str:
    """Return the Markdown that `write_report` writes; see there for the arguments."""
    clock = run_parts.clock_of(recording, wall_clock=wall_clock)
    summary, evidence = run_parts.basis(recording, summary, evidence)
    run, breakdown = evidence.recording, evidence.breakdown
    verdicts = verdict_table(run, evidence.faults)
    opening = above_overview(answer_below_verdicts(evidence, summary), evidence)
    findings, details = findings_of(evidence, summary, opening.card)
    if (overview := overviews.of_run(run, clock)) is not None:
        overview = overviews.for_readers(
            overview, opening.card, *[verdicts.card] if verdicts else []
        )
    return markdown.blocks(
        markdown.heading(run.facts.name if title is None else title, 1),
        markdown.card(_scope(run, summary, clock)),
        _section("Service level objectives", markdown.card(verdicts.card)) if verdicts else "",
        _section(run_parts.heading_of(opening), markdown.card(opening.card)),
        "" if overview is None else _section("Overview", overviews.markdown_of(overview)),
        sections.markdown(),
        _section("Findings", _findings(findings)),
        _section(
            f"{evidence.timed} breakdown",
            markdown.card(replace(breakdown._card, advisories=()).without_advice()),
        )
        if breakdown
        else "",
        _section("Appendix", _appendix(run, summary, details, clock)) if appendix else "",
        _section("Reproducing the run", markdown.code_block(command or "")),
        f"Recording digest: {markdown.code(summary.run.digest)}",
    )


def _section(title: str, content: str) -> str:
    return content and markdown.blocks(markdown.heading(title), content)


def _scope(run: Recording, summary: Summary, clock: Clock) -> Card:
    about = summary.run
    scope = about.length if about.is_simpy_model else run_parts.period_of(run, clock)
    if not about.is_imported:
        scope = f"a simulation of {scope} with seed {about.seed}"
    if about.call:
        scope += f", made by {about.call}"
    errors = [f"the run ended with {about.error}"] if about.error else []
    return Card("", details=[scope], cautions=[*run_parts.cautions_of(run, summary), *errors])


def _findings(findings: Findings) -> str:
    return markdown.blocks(markdown.definitions(findings.lines), markdown.cards(findings.cards))


def _appendix(run: Recording, summary: Summary, details: Findings, clock: Clock) -> str:
    """Return the analyses and the main tables. Those of components would swamp a pull request."""
    main, _ = run_parts.tables_of(run, summary)
    tables = [labelled(table) for table in main if table.name != "objectives"]
    cards = [(table.title, _card_of(table, clock)) for table in tables]
    return markdown.blocks(_findings(details), markdown.cards(cards))


def _card_of(table: Table, clock: Clock) -> Card:
    headings, kinds = zip(*table.columns, strict=True)
    rows = [
        [run_parts.cell_on(clock, *cell) for cell in zip(row, kinds, strict=True)]
        for row in table.rows
    ]
    numeric = {name for name, kind in table.columns if kind != "text"}
    return first_rows(Card("", TextTable(headings, rows, numeric), [table.note]), MOST_ROWS)
