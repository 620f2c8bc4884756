"""The sections in words: the objectives, the opening, and the findings that support it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

from foundation_lab.analytics.judging.run_verdicts import verdict_table
from foundation_lab.documents.blocks import Paragraph, Section
from foundation_lab.prose import Verbatim
from foundation_lab.recording.failures.cautions import cautions_on_failures
from foundation_lab.recording.missing_data import gaps_in
from foundation_lab.reporting.findings.opening import answer, is_minor
from foundation_lab.reporting.run_report.request import Medium

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.reporting.findings.wording import Line
    from foundation_lab.reporting.run_report.request import Request


def objectives(request: Request) -> Iterator[Section]:
    """Yield the verdicts and the error budgets, if the run has objectives."""
    if verdicts := verdict_table(request.run, request.evidence.faults.splits):
        title = "Service level objectives" if request.medium in Medium.FILES else ""
        tone: Literal["good", "bad"] = "good" if verdicts.all_met else "bad"
        yield Section(title, verdicts.card.blocks(), anchor="objectives", tone=tone)


def opening(request: Request) -> Iterator[Section]:
    """Yield the answer to "what happened?"."""
    card, is_trouble = answer(request.evidence)
    title = "What went wrong" if is_trouble else "What happened"
    tone: Literal["good", "bad", "neutral"] = "bad" if is_trouble else "neutral"
    if request.medium in Medium.SCREENS:
        title = ""
        if not is_trouble and not _may_miss_trouble(request.evidence):
            tone = "good"
    yield Section(title, card.blocks(), anchor="answer", tone=tone)


def findings(request: Request) -> Iterator[Section]:
    """Yield the evidence for the opening."""
    lines = (line for line in request.reasons if not is_minor(line[0], request.run))
    yield Section("Findings", _listed(lines), anchor="evidence")


def notes(request: Request) -> Iterator[Section]:
    """Yield the remarks on the method, and the findings that need no action."""
    lines = (line for line in request.reasons if is_minor(line[0], request.run))
    yield Section("Notes", _listed(lines), anchor="method")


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
