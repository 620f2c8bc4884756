"""The sections that show the results of `lab`'s analyses.

Each appears once: in the body if it adds to the opening, and otherwise in the appendix.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.analyses.breakdown.selection import leading_spans
from foundation_lab.analytics.analyses.slow_spans import has_inner_spans
from foundation_lab.analytics.overview import tables
from foundation_lab.analytics.stats.decision import Conclusion
from foundation_lab.documents.blocks import Figure, Paragraph, Role, Section
from foundation_lab.documents.table import Table
from foundation_lab.experiments.explain.problem import problem_named
from foundation_lab.reporting.findings import changes
from foundation_lab.reporting.findings.faults import spare_reruns
from foundation_lab.reporting.findings.wording import LISTED
from foundation_lab.reporting.run_report.request import Medium

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.card import Card
    from foundation_lab.documents.result import Result
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.run_report.request import ReportRequest

_RESTATED: Final = (
    "the largest change is reported above",
    "this analysis measures its own intervals",
)

_MOST_STREAMS: Final = 20
"""The streams that a notebook cell or the terminal lists."""


def result_of(
    analyse: Callable[[Recording], Result],
) -> Callable[[ReportRequest], Iterator[Section]]:
    """Return the content of a section that shows any analysis of the run under its own title."""

    def content(request: ReportRequest) -> Iterator[Section]:
        result = analyse(request.run)
        yield _section(result, list(result._blocks()))

    return content


def story(request: ReportRequest) -> Iterator[Section]:
    """Yield `lab.explain` for the first problem, with the reruns that `lab.impact` has left."""
    run, faults = request.run, request.evidence.faults
    problem = problem_named(run.facts, None)
    if problem is None or not run.facts.is_simulated or not problem.has_steps:
        return
    from foundation_lab.experiments.explain.api import explanation_of  # noqa: PLC0415  (rarely needed)

    reruns = spare_reruns(run, faults)
    essential = {
        fault.plan
        for violation in faults.violations
        if violation.needed and violation.rule == f"the rule '{problem.rule}'"
        for fault in violation.faults
    }
    result = explanation_of(run, reruns=reruns, essential=essential)
    yield Section(result._topic, result._blocks(), anchor="explanation")


def timeline(request: ReportRequest) -> Iterator[Section]:
    """Yield the chart of `lab.overview`, unless the run has no work or that would take too long."""
    if (result := request.overview) is not None and request.has_timeline:
        yield Section("", result._timeline(), anchor="overview")


def whole_run(request: ReportRequest) -> Iterator[Section]:
    """Yield the metrics of each stream."""
    if (result := request.overview) is None:
        return
    card = result._card
    table = card.table.head(_MOST_STREAMS) if request.medium in Medium.SCREENS else card.table
    if request.run.facts.files and request.medium is not Medium.WORKBOOK:
        table = table.without({"in_flight"})  # files have only ended work
    cautions = [Paragraph([each], Role.CAUTION) for each in card.cautions]
    yield Section("", [table, *cautions, Paragraph(card.footer, Role.METHOD)], anchor="totals")


def details(request: ReportRequest) -> Iterator[Section]:
    """Yield the exact peaks, the errors of each stream, and the figures of the components."""
    if (result := request.overview) is not None:
        yield Section(tables.DETAILS, tables.details(result._runs), anchor="details")


def in_brief(request: ReportRequest) -> Iterator[Section]:
    """Yield the headlines of the correlations and the breakdown. The appendix has the rest."""
    evidence = request.evidence
    if evidence.has_streams and evidence.correlations is not None and _explains(request):
        yield _in_brief(evidence.correlations._title, evidence.correlations._card)
    if evidence.breakdown is not None and not has_inner_spans(request.run):
        yield _in_brief(_title_of_breakdown(request), evidence.breakdown._card)


def percentiles(request: ReportRequest) -> Iterator[Section]:
    """Yield the table of `lab.percentiles`, whose figures a page has in the overview."""
    if request.evidence.has_streams:
        result = request.evidence.percentiles
        yield _section(result, [result._card.table])


def with_news(request: ReportRequest) -> Iterator[Section]:
    """Yield the anomalies and trends that the sections above do not have."""
    evidence = request.evidence
    if not evidence.has_streams:
        return
    for result, new, _ in changes.additions(evidence):
        if new:  # the headline describes the first row
            card = result._card if new[0] == 0 else replace(result._card, headline="Other changes:")
            table = replace(
                card.table, excerpt=new[: LISTED + 1], selection="which are not described above"
            )
            yield _section(result, replace(card, table=table).blocks())


def without_news(request: ReportRequest) -> Iterator[Section]:
    """Yield the others, and the correlations."""
    evidence = request.evidence
    if not evidence.has_streams:
        return
    for result, new, restated in changes.additions(evidence):
        # The incidents of an import may also come from its logs and metrics.
        is_contradicted = result is evidence.anomalies and result.outcome != Conclusion.FOUND
        if not new and not (is_contradicted and evidence.incidents):
            yield _section(result, _unless_restated(result._card, restated).blocks())
    if evidence.correlations is not None:
        yield _section(evidence.correlations, evidence.correlations._card.blocks())


def inner_spans(request: ReportRequest) -> Iterator[Section]:
    """Yield the stages of nested spans, since the timeline cannot show which is part of which."""
    if has_inner_spans(request.run):
        yield from _breakdown(request)


def breakdown(request: ReportRequest) -> Iterator[Section]:
    """Yield the stages of SimPy entities, or of journeys that outlast their response."""
    if not has_inner_spans(request.run):
        yield from _breakdown(request)


def _breakdown(request: ReportRequest) -> Iterator[Section]:
    if (result := request.evidence.breakdown) is None:
        return
    card, chart = result._card, Figure(lambda: replace(result._chart(), notes=()))
    folded = Section("Table", [card.table], is_folded=request.medium is Medium.PAGE)
    blocks = replace(card, table=Table(), figures=()).blocks(chart, folded)
    yield Section(_title_of_breakdown(request), blocks, anchor="breakdown")


def _title_of_breakdown(request: ReportRequest) -> str:
    is_of_processes = request.evidence.has_entities and not leading_spans(request.run)
    return "Lifetime breakdown" if is_of_processes else "Latency breakdown"


def _section(result: Result, blocks: list[Block]) -> Section:
    return Section(result._title, blocks, anchor=result._title.lower().replace(" ", "-"))


def _unless_restated(card: Card, restated: list[int]) -> Card:
    """Return a card without its headline if that gives other figures for a stated incident."""
    return replace(card, headline="", details=_RESTATED) if 0 in restated else card


def _in_brief(title: str, card: Card) -> Section:
    cautions = (Paragraph([each], Role.CAUTION) for each in card.cautions)
    return Section(title, [Paragraph([card.headline, *card.details]), *cautions])


def _explains(request: ReportRequest) -> bool:
    """Return whether there is a correlation, other than the sources of errors in the findings."""
    result = request.evidence.correlations
    if result is None or result.frame.is_empty():
        return False
    first = result.frame.row(0, named=True)
    headings = [heading for heading, _ in request.reasons]
    lists_failures = any(heading.startswith(("Errors", "Failed ")) for heading in headings)
    is_repeated = lists_failures and first.get("failures") is not None
    return first["outcome"] == Conclusion.FOUND and not is_repeated
