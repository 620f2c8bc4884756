"""The verdict on a run, the findings that support it, and its tables of faults and objectives."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Literal

from foundation_lab.documents.blocks import KeyFigures, Paragraph, Role, Section
from foundation_lab.prose import Verbatim
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.missing_data.cautions import gaps_in
from foundation_lab.reporting.findings.opening import is_minor
from foundation_lab.reporting.run_report import analyses, source, tables
from foundation_lab.reporting.run_report.request import Medium

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.documents.blocks import Block
    from foundation_lab.documents.card import Card
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.reporting.findings.wording import Line
    from foundation_lab.reporting.run_report.request import ReportRequest


def opening(request: ReportRequest) -> Iterator[Section]:
    """Yield the verdict with its cautions and its key figures."""
    card, verdicts = _with_objectives(request), request.verdicts
    is_trouble = request.answer.is_trouble or (verdicts is not None and not verdicts.all_met)
    title = "What went wrong" if is_trouble else "What happened"
    tone: Literal["good", "bad", "neutral"] = "bad" if is_trouble else "neutral"
    if request.medium in Medium.SCREENS:
        title = ""
        if not is_trouble and not _may_miss_trouble(request.evidence):
            tone = "good"
    cautions = [*source.cautions_on_recording(request.run), *card.cautions]
    blocks: list[Block] = [
        Paragraph([card.headline], Role.HEADLINE),
        *(Paragraph([each]) for each in card.details),
        *(Paragraph([each], Role.CAUTION) for each in cautions),
        KeyFigures(card.figures),
    ]
    yield Section(title, blocks, anchor="answer", tone=tone)


def findings(request: ReportRequest) -> Iterator[Section]:
    """Yield the evidence for the verdict and the model. A screen has only what takes no time."""
    card, bottleneck = request.answer.card, request.answer.bottleneck
    advice = [Paragraph([each], Role.ADVISORY) for each in card.advisories]
    if request.medium in Medium.SCREENS:
        every = [Paragraph([each]) for each in card.findings]
        yield Section("", [*every, *advice], anchor="evidence")
        return
    also = [Paragraph([each]) for each in card.findings if each != bottleneck]
    blocks = [
        *_listed([("Bottleneck", bottleneck)] if bottleneck else []),
        *_listed(line for line in request.reasons if not is_minor(line[0], request.run)),
        *analyses.in_brief(request),
        Section("Also", [*also, *advice]),
        Section("Model", list(source.model(request))),
    ]
    yield Section("Evidence", blocks, anchor="evidence")


def effects(request: ReportRequest) -> Iterator[Section]:
    """Yield the table of the faults."""
    card = request.answer.card
    yield Section("", [card.table, Paragraph(card.footer, Role.METHOD)], anchor="effects")


def objectives(request: ReportRequest) -> Iterator[Section]:
    """Yield the verdicts and the error budgets, if the run has objectives."""
    if verdicts := request.verdicts:
        table = replace(verdicts.card.table, title="Service level objectives")
        blocks: list[Block] = [table, Paragraph(verdicts.card.footer, Role.METHOD)]
        yield Section("", blocks, anchor="objectives", tone="good" if verdicts.all_met else "bad")


def sheets(request: ReportRequest) -> list[Block]:
    """Return the tables of faults and objectives for a workbook, led by that of the verdict."""
    if request.verdicts and not request.verdicts.all_met:
        return [*objectives(request), *tables.of_faults(request)]
    return [*tables.of_faults(request), *objectives(request)]


def notes(request: ReportRequest) -> Iterator[Section]:
    """Yield the remarks on the method, and the findings that need no action."""
    lines = (line for line in request.reasons if is_minor(line[0], request.run))
    yield Section("Notes", _listed(lines), anchor="method")


def _with_objectives(request: ReportRequest) -> Card:
    """Return the answer, led by any objectives that were not met.

    Only a defect or a violated rule precedes them, since it puts all figures in doubt.
    """
    card, verdicts, facts = request.answer.card, request.verdicts, request.run.facts
    if verdicts is None:
        return card
    own = verdicts.card
    card = replace(card, cautions=[*own.cautions, *card.cautions])
    if verdicts.all_met or facts.defects or facts.error is not None:
        return replace(card, details=[*card.details, own.headline])
    return replace(
        card,
        headline=own.headline,
        details=[Verbatim(card.headline), *card.details],
        figures=[*verdicts.misses, *card.figures],
    )


def _may_miss_trouble(evidence: Evidence) -> bool:
    """Return whether the data is doubtful, or a fault looks harmless only for lack of a rerun."""
    run = evidence.recording
    is_doubtful = run.facts.unknown_outcomes or cautions_on_failures(run) or gaps_in(run.facts)
    return bool(is_doubtful or evidence.faults.obstacle)


def _listed(lines: Iterable[Line]) -> list[Section]:
    return [
        Section(heading, [Paragraph([Verbatim(each)]) for each in text.split("\n")])
        for heading, text in lines
    ]
