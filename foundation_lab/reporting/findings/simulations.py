"""The key findings for a simulation: a headline, a table, and one line per further finding.

A run with faults shows the fault table, and any other run shows the `lab.percentiles` table. A slow
period or a trend may just be a cold cache or a batch job, so it is mentioned but not reported as a
problem.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.analyses import api
from foundation_lab.analytics.analyses.slow_spans import slowdowns, span_lines
from foundation_lab.analytics.calls.agent_findings import ended_twice, unannounced
from foundation_lab.analytics.calls.idle_agents import silence
from foundation_lab.analytics.explore.journey_cautions import cautions_on_journeys
from foundation_lab.analytics.objectives.judge import TOO_LONG
from foundation_lab.analytics.run_tables import bottleneck
from foundation_lab.analytics.streams.end_to_end import leading_streams
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.documents.card import Card
from foundation_lab.experiments.anomalies import anomalies as find_anomalies
from foundation_lab.experiments.impact.table import fault_card, reaction_lines
from foundation_lab.experiments.impact.wording import noun_of
from foundation_lab.measures.measure import measure_stream
from foundation_lab.prose import code, sentence, statement_of, statements_of
from foundation_lab.recording.schema import COUNTEREXAMPLE
from foundation_lab.recording.time_units import formatter_of
from foundation_lab.recording.work.kinds import REQUESTS
from foundation_lab.reporting.findings.components import lost_messages, other_trouble
from foundation_lab.reporting.findings.problems import (
    Problem,
    batch_queues,
    kinds_in_fault_table,
    problems_of,
)
from foundation_lab.reporting.findings.requests import described, errors
from foundation_lab.reporting.findings.stalls import causes_of_stalls
from foundation_lab.reporting.findings.wording import LISTED, Answer, Line
from foundation_lab.units.formatting import count_text, duration_text, share_text

if TYPE_CHECKING:
    from foundation_lab.analytics.run_tables.summary import Summary
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.units.clock import Clock

_MOST_DEFECTS: Final = 2
"""The number of defects that open the summary. The findings list the rest."""

_SYMPTOMS: Final = {
    "stalled": "{noun}s stalled at {time}",
    "stuck": "{affected:,} of {total} never finished",
    "failed": "{affected:,} of {total} failed ({share})",
    "too long": "{affected:,} {noun}s " + TOO_LONG,
    "late": "{affected:,} of {total} were delayed past the end of the run, taking up to {duration}",
    "backlog": "the run ended with a backlog: {affected:,} of {total} were still waiting",
}
_SCOPES: Final = {
    "run": "",
    "outside the faults": "outside the faults, ",
    "rerun": "even without faults, ",
}


def answer(evidence: Evidence, summary: Summary) -> Answer:
    """Lead with a defect, a harmful fault or another problem, in this order."""
    run, faults = evidence.recording, evidence.faults
    texts = [defect.text for defect in run.facts.defects[:_MOST_DEFECTS]]
    defects = [line for text in texts for line in _apart_from_counterexample(text)]
    defects += [] if summary.run.error is None else ["the run ended with an error"]
    defects += ended_twice(run)
    problems = problems_of(evidence, summary)
    trouble = [*_lines(problems, run.clock), *causes_of_stalls(run, summary, problems)]
    trouble += other_trouble(evidence, summary, kinds_in_fault_table(evidence))
    remarks, on_spans = _patterns(evidence), span_lines(evidence)
    remarks = [*on_spans, *remarks] if slowdowns(evidence) else [*remarks, *on_spans]
    if _is_about_a_model(summary):
        finding, has_backlog = bottleneck.finding(summary, batch_queues(run))
        trouble += [finding] if has_backlog else []
        remarks = [*([] if has_backlog else [finding]), *_unserved(evidence), *remarks]

    card = Card("")
    if faults.findings:
        card = _with_faults(evidence)
    elif not _is_about_a_model(summary):
        card = _without_faults(evidence)
    elif evidence.has_entities:
        card = evidence.analysis(api.percentiles)._card.without_advice()
        remarks = [card.headline, *remarks] if leading_streams(run) else remarks
    else:
        card = Card("", cautions=list(cautions_on_journeys(run, ()))).without_advice()
    if faults.violations:
        lines = [card.headline, *defects, *trouble, *remarks]
    elif faults.harms:
        lines = [*defects, card.headline, *trouble, *remarks]
    elif faults.findings:
        lines = [*defects, *trouble, card.headline, *remarks]
    else:
        lines = [*defects, *trouble, *remarks] or [card.headline]
    cautions = [caution for caution in card.cautions if caution not in {*texts, *defects}]
    # An analysis may repeat a plausibility check, but without the advice.
    checks = [each.note for each in run.facts._all_cautions]
    stated = statements_of(checks)
    cautions = [*checks, *(each for each in cautions if statement_of(each) not in stated)]
    findings = [*lines[1:], *card.findings]
    card = replace(card, headline=sentence(lines[0]), findings=findings, cautions=cautions)
    return Answer(card, bool(defects or faults.harms or trouble))


def _apart_from_counterexample(defect: str) -> list[str]:
    statement, heading, events = defect.partition(COUNTEREXAMPLE)
    return [statement, heading.lstrip() + events] if events else [statement]


def reasons(evidence: Evidence, summary: Summary) -> list[Line]:
    """Return further defects, the reactions to faults, the losses and the slowest request."""
    lines = []
    if further := evidence.recording.facts.defects[_MOST_DEFECTS:]:
        lines.append(("Other defects", "\n".join(each.text for each in further)))
    if reactions := reaction_lines(evidence.faults.findings, formatter_of(evidence.recording)):
        lines.append(("Reactions", "\n".join(map(sentence, reactions))))
    if _is_about_a_model(summary):
        run = evidence.recording
        return [*lines, *bottleneck.evidence(summary, batch_queues(run))]
    lines += errors(evidence, evidence.requests) if len(evidence.requests) else []
    lines += lost_messages(evidence.recording)
    for slowest in evidence.examples[:1]:
        # Drained requests count towards the percentiles, but their calls are not recorded.
        drained = count_text(summary.requests.late, "slow request")
        note = f" Excludes {drained} that finished after the run." if summary.requests.late else ""
        found = described(slowest, "Slowest request", evidence.recording.clock)
        lines += [(heading, text + note) for heading, text in found]
    if narrowest := bottleneck.among_services(summary):
        lines.append(("Bottleneck", f"{narrowest}."))
    if evidence.weight > 1:
        share = f"one request in {evidence.weight:,}"
        lines.append(("Sample", f"Calls between services are estimated from {share}."))
    return lines


def _is_about_a_model(summary: Summary) -> bool:
    """Return whether to report on a SimPy model, because no service has requests."""
    has_only_resources = bool(summary.model_resources) and not summary.requests.started
    return summary.run.is_simpy_model or has_only_resources


def _with_faults(evidence: Evidence) -> Card:
    faults = evidence.faults
    card = fault_card(evidence.recording, faults.findings, faults.rows, faults.violations)
    if not faults.obstacle:
        return card
    reason = f"no rerun shows the causes, because {faults.obstacle}"
    # The notebook summary is not expected to rerun the model.
    return replace(card, footer=[*card.footer, reason]) if evidence.may_call_function else card


def _without_faults(evidence: Evidence) -> Card:
    if not evidence.has_latencies:
        return Card(silence(evidence.recording) or _nothing_ended(evidence))
    if _does_nothing(evidence):
        return Card("no request took any time or called a service; call services with `yield from`")
    card = evidence.analysis(api.percentiles)._card.without_advice()
    is_simulated = evidence.recording.facts.is_simulated
    footer = [*card.footer, "no fault was injected"] if is_simulated else card.footer
    return replace(card, footer=footer, findings=unannounced(evidence.recording))


def _patterns(evidence: Evidence) -> list[str]:
    """Return the headlines of the report's own findings on a slow period and on a drift."""
    if any(row.is_harmed for row in evidence.faults.rows):
        return []
    if not (evidence.has_latencies or evidence.has_entities):
        return []
    anomalies, trends = evidence.analysis(find_anomalies), evidence.analysis(api.trends)
    headlines = [anomalies.headline] if anomalies.outcome == "found" else []
    # Both analyses find a step or an incident, which is stated only once.
    if trends.outcome == "found" and (not headlines or trends.frame["shape"][0] == "gradual"):
        headlines.insert(0, trends.headline)
    return headlines


def _unserved(evidence: Evidence) -> list[str]:
    """Return a line for each declared entity of a SimPy model that has failures."""
    run = evidence.recording
    streams = leading_streams(run)
    measured = [(one.group, measure_stream(one.items, run.horizon)) for one in streams]
    return [
        f"{metrics.failed:,} of {count_text(metrics.count, f'{code(name)} journey')} "
        f"({share_text(metrics.error_rate)}) ended without full service"
        for name, metrics in measured
        if metrics.failed
    ][:LISTED]


def _lines(problems: list[Problem], clock: Clock) -> list[str]:
    """Return a line for each problem, abbreviating if many streams share a symptom."""
    lines = []
    for symptom in dict.fromkeys(problem.symptom for problem in problems):
        alike = [problem for problem in problems if problem.symptom == symptom]
        lines += [_clause(problem, clock) for problem in alike[:LISTED]]
        if others := alike[LISTED:]:
            lines[-1] += f"; likewise {count_text(len(others), 'more stream')}"
    return lines


def _clause(problem: Problem, clock: Clock) -> str:
    noun = noun_of(problem.kind, problem.group)
    return _SCOPES[problem.scope] + _SYMPTOMS[problem.symptom].format(
        noun=noun,
        affected=problem.affected,
        total=count_text(problem.total, noun),
        share=share_text(problem.affected / max(problem.total, 1)),
        time=clock.text(problem.seconds),
        duration=duration_text(problem.seconds),
    )


def _does_nothing(evidence: Evidence) -> bool:
    """Return whether the requests ended immediately, as they do if ``yield`` is missing."""
    main = evidence.main_work
    if main is None or main.kind != REQUESTS or items_of(main).elapsed.any():
        return False
    return set(evidence.sample.calls["kind"]) == {"client"}


def _nothing_ended(evidence: Evidence) -> str:
    """Return a clause that explains why there are no metrics."""
    work = evidence.main_work
    if work is None:
        return "this recording has no requests, messages, sessions or other timed work"
    if len(work.ended):  # the work of a SimPy model
        return f"this recording has {work.kind.counted(len(work.ended))}"
    return f"no {work.kind.noun} ended in this recording"
