"""The opening of a report, and the findings that support it."""

# ruff: noqa: PLC0415  (`imports` loads the root cause analysis)
from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.overview.figures import figures_of
from foundation_lab.prose import statement_of
from foundation_lab.recording.declared_outcomes.cautions import cautions_on_failures
from foundation_lab.recording.missing_data.advisories import advisories_on
from foundation_lab.recording.missing_data.cautions import gaps_in
from foundation_lab.reporting.findings import agents, simulations
from foundation_lab.reporting.findings.components import busy_workers
from foundation_lab.reporting.findings.simulations import MOST_DEFECTS

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.reporting.findings.wording import Answer, Line

_MINOR: Final = {"Sources", "Reach", "Basis", "Queueing"}
"""The headings of those reasons that describe the method, or a bottleneck that does no harm."""


def answer(evidence: Evidence) -> Answer:
    """Return what happened, and whether something went wrong. Objectives have their own verdict."""
    run = evidence.recording
    if evidence.is_searched:
        from foundation_lab.reporting.findings import imports

        found = imports.answer(evidence)
    else:
        found = simulations.answer(evidence)
    card = found.card
    if not card.figures and evidence.overview is not None:
        # A defect or an error leads in place of the objectives, whose figures are then not shown.
        shows_misses = not run.facts.defects and run.facts.error is None
        figures = figures_of(evidence.overview._runs, omits_misses=shows_misses)
        own = evidence.overview._card
        card = replace(card, figures=figures, cautions=[*card.cautions, *own.cautions])
    # An analysis may repeat a caution on the data, but without its advice.
    cautions: dict[str, str] = {}
    for each in (*gaps_in(run.facts).values(), *cautions_on_failures(run), *card.cautions):
        cautions.setdefault(statement_of(each), each)
    for defect in run.facts.defects[:MOST_DEFECTS] if not evidence.is_searched else ():
        cautions.pop(defect.text, None)
    card = replace(card, cautions=list(cautions.values()), advisories=advisories_on(run))
    return found._replace(card=card)


def reasons(evidence: Evidence) -> list[Line]:
    """Return the evidence for the answer, as headings and sentences."""
    run = evidence.recording
    if evidence.is_searched:
        from foundation_lab.reporting.findings import imports

        lines = imports.reasons(evidence)
    else:
        lines = simulations.reasons(evidence)
    if evidence.weight > 1:
        share = f"one request in {evidence.weight:,}"
        lines.append(("Sample", f"Calls between services are estimated from {share}."))
    return [*lines, *busy_workers(run), *agents.reasons(run)]


def is_minor(heading: str, run: Recording) -> bool:
    """Return whether a reason belongs in the appendix."""
    is_random_draw = heading == "Slowest request" and run.facts.is_simulated
    return heading in _MINOR or is_random_draw
