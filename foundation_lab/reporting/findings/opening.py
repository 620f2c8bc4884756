"""The key findings in plain sentences, shown at the top of a report and at the end of a run.

The faults in a simulation are known, so `simulated_runs` lists them with their effects. Imported
telemetry has no such record, so `imported_requests` reports the incidents that a search detected.
For an application, `slow_spans` adds the inner spans that took the time.
"""

# ruff: noqa: PLC0415  (`imported_requests` loads the root cause analysis)
from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.calls import agent_findings as of_agents
from foundation_lab.analytics.objectives.indicators.doubts import doubt_on
from foundation_lab.analytics.run_tables.summary import without_objectives
from foundation_lab.prose import statement_of, statements_of
from foundation_lab.recording.advisories import advisories_on
from foundation_lab.recording.failures.cautions import cautions_on_failures
from foundation_lab.recording.missing_data import gaps_in
from foundation_lab.recording.objectives.stored import objectives_in
from foundation_lab.reporting.findings import simulations as simulated_runs
from foundation_lab.reporting.findings.wording import LISTED, Answer, Line, listed

if TYPE_CHECKING:
    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.reporting.findings.evidence import Evidence

__all__ = ["Answer", "answer", "reasons"]

_NOTABLE_SHARE_OF_RUN: Final = 0.01
"""If all workers are busy for less of a run, too few requests wait to move even the p99."""

_NOTABLE_SECONDS: Final = 10
"""In a long run, this much time without a free worker is an incident all the same."""


def answer(evidence: Evidence, summary: Summary) -> Answer:
    """Return what happened, and whether something went wrong."""
    return _with_cautions_on_data(evidence, summary, shown=[])


def answer_below_verdicts(evidence: Evidence, summary: Summary) -> Answer:
    """Return the `answer` without the missed objectives, which the table above it has."""
    run = evidence.recording
    objectives = objectives_in(run.facts) if cautions_on_failures(run) else []
    shown: list[str | None] = [doubt_on(run, objective) for objective in objectives]
    return _with_cautions_on_data(evidence, without_objectives(summary), shown)


def reasons(evidence: Evidence, summary: Summary) -> list[Line]:
    """Return the evidence for the answer, as headings and sentences."""
    recording = evidence.recording
    if evidence.is_searched:
        from foundation_lab.reporting.findings import imports as imported_requests

        lines = imported_requests.reasons(evidence)
    else:
        lines = simulated_runs.reasons(evidence, summary)
    notable = min(_NOTABLE_SHARE_OF_RUN * (summary.run.end - summary.run.begin), _NOTABLE_SECONDS)
    busy = [server for server in summary.servers if (server.all_busy or 0) > notable]
    if full := [server.finding for server in busy if server.finding]:
        lines.append(("Workers", "\n".join(full[:LISTED])))
    lines += of_agents.reasons(recording, summary)
    if alerts := [f"{each.rule} at {recording.clock.text(each.start)}" for each in summary.alerts]:
        lines.append(("Alerts", f"{listed(alerts)}."))
    return lines


def _with_cautions_on_data(evidence: Evidence, summary: Summary, shown: list[str | None]) -> Answer:
    """Return the answer with those cautions once and in full, unless they are `shown` above."""
    run, found = evidence.recording, _answer(evidence, summary)
    own = [*gaps_in(run.facts).values(), *cautions_on_failures(run)]
    others = [each for each in found.card.cautions if statement_of(each) not in statements_of(own)]
    cautions = [*(each for each in own if each not in shown), *others]
    advisories = advisories_on(run)
    return found._replace(card=replace(found.card, cautions=cautions, advisories=advisories))


def _answer(evidence: Evidence, summary: Summary) -> Answer:
    if evidence.is_searched:
        from foundation_lab.reporting.findings import imports as imported_requests

        return imported_requests.answer(evidence, summary)
    return simulated_runs.answer(evidence, summary)
