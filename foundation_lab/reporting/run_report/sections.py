"""The sections of the report on a run, in order. To add one, add a line to `_SECTIONS`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from foundation_lab.analytics.summaries.catalogue import COMPONENT_TABLES, MAIN_TABLES
from foundation_lab.documents.blocks import Section, without_repeats
from foundation_lab.prose import sentence
from foundation_lab.reporting.run_report import analyses, figures, source, tables, verdicts
from foundation_lab.reporting.run_report.request import Medium

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from foundation_lab.documents.blocks import Block
    from foundation_lab.reporting.run_report.request import ReportRequest


class Entry(NamedTuple):
    """A function that returns some blocks, and where they are shown. Elsewhere it is not called."""

    content: Callable[[ReportRequest], Iterable[Block]]
    media: Medium = Medium.FILES
    is_in_appendix: bool = False


_SECTIONS: Final = (
    Entry(source.context, Medium.ALL),
    Entry(verdicts.opening, Medium.ALL),
    Entry(verdicts.sheets, Medium.WORKBOOK),
    Entry(lambda request: request.own_sections),
    Entry(analyses.story),
    Entry(analyses.timeline, Medium.PAGE | Medium.CELL),
    Entry(figures.first_chart, Medium.PAGE),
    Entry(figures.waterfalls, Medium.PAGE),
    Entry(figures.incident_timeline, Medium.PAGE),
    Entry(figures.busiest_resources, Medium.CELL),
    Entry(verdicts.findings, Medium.ALL),
    Entry(analyses.inner_spans),
    Entry(analyses.with_news),
    Entry(verdicts.effects, Medium.ALL),
    Entry(source.actions, Medium.ALL),
    Entry(verdicts.objectives, ~Medium.WORKBOOK),
    Entry(analyses.whole_run, Medium.ALL),
    # These formats have no timeline, which shows most of the details.
    Entry(analyses.details, Medium.MARKDOWN | Medium.WORKBOOK),
    Entry(tables.in_cell, Medium.CELL),
    Entry(tables.in_terminal, Medium.TERMINAL),
    Entry(analyses.percentiles, Medium.WORKBOOK),
    Entry(analyses.details, Medium.PAGE, is_in_appendix=True),
    Entry(analyses.breakdown, is_in_appendix=True),
    Entry(analyses.without_news, is_in_appendix=True),
    Entry(verdicts.notes, is_in_appendix=True),
    Entry(tables.named(MAIN_TABLES[1:]), is_in_appendix=True),
    # The tables of components would swamp a pull request.
    Entry(tables.named(COMPONENT_TABLES), Medium.PAGE | Medium.WORKBOOK, is_in_appendix=True),
    Entry(figures.services, Medium.PAGE, is_in_appendix=True),
    Entry(figures.components, Medium.PAGE, is_in_appendix=True),
    Entry(figures.example_session, Medium.PAGE, is_in_appendix=True),
    Entry(figures.request_explorer, Medium.PAGE, is_in_appendix=True),
    Entry(source.origin, is_in_appendix=True),
    Entry(source.what_was_read, Medium.CELL),
)


def blocks_of(request: ReportRequest) -> list[Block]:
    """Return the report on a run. No caution or headline appears in it twice."""
    body: list[Block] = []
    appendix: list[Block] = []
    stated: set[str] = set()
    _build_calls_first(request)
    for entry in _SECTIONS:
        if request.medium not in entry.media or (entry.is_in_appendix and not request.has_appendix):
            continue
        blocks = entry.content(request)
        if blocks is not request.own_sections:  # an author's sections stay whole
            blocks = without_repeats(blocks, stated)
        (appendix if entry.is_in_appendix else body).extend(blocks)
        if entry.content is verdicts.opening:  # it has split them from their counterexamples
            stated.update(sentence(defect.text) for defect in request.run.facts.defects)
    if request.medium not in Medium.FILES:
        return body
    title = "Appendix: all analyses, tables and charts"
    folded = Section(title, appendix, anchor="appendix", is_folded=True)
    return [*body, folded, source.signature(request)]


def _build_calls_first(request: ReportRequest) -> None:
    """Build the table of all calls now if the appendix will need it.

    Otherwise, several earlier sections would each rebuild the calls of a few requests.
    """
    run = request.run
    if request.medium is not Medium.PAGE or not request.has_appendix or not run.facts.is_simulated:
        return
    if request.evidence.weight == 1 and not request.evidence.requests.is_empty():
        _ = run.calls
