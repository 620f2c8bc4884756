"""The findings on a simulation or an application: a headline, and a line for each further one.

A run with faults also has the fault table. A slow period or a trend may just be a cold cache or a
batch job, so it is mentioned but not reported as a problem.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.agents.idle_agents import silence
from foundation_lab.analytics.analyses import slow_spans
from foundation_lab.analytics.fault_effects.fault_table import without_copies
from foundation_lab.analytics.objectives.judge import TOO_LONG
from foundation_lab.analytics.overview.wording import summary
from foundation_lab.analytics.streams.account import requests_in
from foundation_lab.analytics.streams.end_to_end import is_derived, leading_streams
from foundation_lab.analytics.streams.ledger import items_of
from foundation_lab.analytics.summaries import incidents, waiting
from foundation_lab.analytics.summaries.simpy_models import model_resources
from foundation_lab.analytics.summaries.usage import service_usage
from foundation_lab.analytics.toolkit.journey_cautions import cautions_on_journeys
from foundation_lab.analytics.utilisation.reading import bottleneck_of
from foundation_lab.documents.card import Card
from foundation_lab.experiments.impact.ranking import leading_row
from foundation_lab.experiments.impact.table import fault_card, reaction_lines
from foundation_lab.experiments.impact.wording import noun_of
from foundation_lab.prose import code, sentence, sentences
from foundation_lab.recording.frames.time_units import formatter_of
from foundation_lab.recording.manifest.schema import COUNTEREXAMPLE
from foundation_lab.recording.reprs import cautions_on_run
from foundation_lab.recording.work.kinds import JOURNEYS, REQUESTS, Work, main_work
from foundation_lab.reporting.findings import changes, components
from foundation_lab.reporting.findings.agents import ended_twice, unannounced
from foundation_lab.reporting.findings.problems import (
    StreamProblem,
    batch_queues,
    kinds_in_fault_table,
    losses_in,
    problems_of,
)
from foundation_lab.reporting.findings.requests import all_errors, described
from foundation_lab.reporting.findings.wording import LISTED, Answer, Line, listed
from foundation_lab.stream_metrics.items import State
from foundation_lab.units.formatting import count_text, duration_text, share_text

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.findings.evidence import Evidence
    from foundation_lab.units.clock import WallClock

_MAJORITY: Final = 0.5
"""A bottleneck below this utilisation and share of the latency has headroom."""

MOST_DEFECTS: Final = 2
"""The number of defects that open the report. The rest are cautions."""

_SYMPTOMS: Final = {
    "stalled": "{noun}s stopped finishing at {time}",
    "stuck": "{affected:,} of {total} never finished",
    "failed": "{affected:,} of {total} failed ({share})",
    "too long": "{affected:,} {noun}s " + TOO_LONG,
    "late": "{affected:,} of {total} were delayed past the end of the run, taking up to {duration}",
    "backlog": "the run ended with a backlog: {affected:,} of {total} were still waiting",
}
_FAILED_OR_STUCK: Final = "{affected:,} of {total} failed or never finished ({share})"
_SCOPES: Final = {
    "run": "",
    "outside the faults": "outside the faults, ",
    "rerun": "even without faults, ",
}


def answer(evidence: Evidence) -> Answer:
    """Lead with a defect, a harmful fault or another problem, in this order."""
    run, faults = evidence.recording, evidence.faults
    defects, trouble, remarks = _defects(run), _trouble(evidence), _remarks(evidence)
    card = _with_faults(evidence) if faults.findings else _without_faults(evidence)
    usual, on_bottleneck = [card.headline, *card.findings], ""
    if _is_about_a_model(evidence):
        bottleneck, has_backlog = waiting.finding(run, batch_queues(run))
        remarks = [*_unserved(run), *remarks]
        if has_backlog:
            trouble += bottleneck
        elif card.headline or defects or trouble:
            on_bottleneck = sentences(bottleneck)
            remarks.insert(0, on_bottleneck)
        else:
            usual = bottleneck
    elif remarks and not (faults.findings or defects or trouble):
        usual = [remarks.pop(0)]

    if faults.violations:
        lines = [*usual, *defects, *trouble]
    elif faults.harms:
        lines = [*defects, *usual, *trouble]
    elif faults.findings:
        lines = [*defects, *trouble, *usual]
    else:
        lines = [*defects, *trouble] or usual

    cautions = [*cautions_on_run(run.facts), *card.cautions]
    card = replace(
        card,
        headline=sentence(lines[0]),
        details=lines[1:],
        findings=[*remarks, *unannounced(run)],
        cautions=[caution for caution in cautions if caution not in defects],
        figures=card.figures if lines[0] == card.headline else (),
    )
    return Answer(card, bool(defects or faults.harms or trouble), on_bottleneck)


def reasons(evidence: Evidence) -> list[Line]:
    """Return the reactions to faults, the losses, the slowest request and the bottleneck."""
    run, lines = evidence.recording, []
    if reactions := reaction_lines(evidence.faults.findings, formatter_of(run)):
        lines.append(("Reactions", "\n".join(map(sentence, reactions))))
    if _is_about_a_model(evidence):
        lines += waiting.evidence(run, batch_queues(run))
        return [line for line in lines if line != ("Note", f"made by {run.facts.function}.")]
    if len(evidence.requests):
        lines += all_errors(evidence)
    lines += components.lost_messages(run)
    if evidence.examples:
        # Drained requests count towards the percentiles, but their calls are not recorded.
        requests = items_of(Work(REQUESTS, run))
        is_slower = requests.duration > requests.elapsed[~requests.is_open].max(initial=0)
        late = int((requests.is_in(State.LATE_OK) & is_slower).sum())
        note = f" Excludes {count_text(late, 'slower request')} that finished after the run."
        for heading, text in described(evidence.examples[0], "Slowest request", run.clock):
            lines.append((heading, text + note if late else text))
    # The finding on workers says who waits for whom.
    if clauses := waiting.among_services(run, with_chain=not components.busy_workers(run)):
        lines.append(("Queueing" if _has_headroom(run) else "Bottleneck", sentences(clauses)))
    return lines


def _defects(run: Recording) -> list[str]:
    lines = []
    for defect in run.facts.defects[:MOST_DEFECTS]:
        statement, heading, events = defect.text.partition(COUNTEREXAMPLE)
        lines += [statement, heading.lstrip() + events] if events else [statement]
    if run.facts.error is not None:
        lines.append("the run ended with an error")
    return [*lines, *ended_twice(run)]


def _trouble(evidence: Evidence) -> list[str]:
    run, problems = evidence.recording, problems_of(evidence)
    stalled = {each.group for each in problems if each.symptom == "stalled"}
    return [
        *_lines(problems, run.clock),
        *components.causes_of_stalls(run, stalled),
        *components.other_trouble(evidence, kinds_in_fault_table(evidence)),
    ]


def _remarks(evidence: Evidence) -> list[str]:
    """Return what is worth knowing, but need not be a problem."""
    run = evidence.recording
    remarks = slow_spans.on_slowdowns(run, evidence.slowdowns)
    remarks += changes.headlines(evidence)
    if not evidence.slowdowns and slow_spans.has_inner_spans(run) and evidence.breakdown:
        remarks += slow_spans.on_largest_stages(run, evidence.breakdown)
    return remarks


def _is_about_a_model(evidence: Evidence) -> bool:
    """Return whether to report on a SimPy model, because no service has requests."""
    run = evidence.recording
    return evidence.is_simpy_model or bool(model_resources(run) and not requests_in(run)[0].started)


def _has_headroom(run: Recording) -> bool:
    """Return whether the bottleneck is mostly idle, and neither dominates latency nor loses work.

    Utilisation alone would not do: a resource that bursts overwhelm is idle between them.
    """
    found = bottleneck_of(run)
    usage = next((each for each in service_usage(run) if each.resource == found.resource), None)
    if usage is None or usage.utilisation is None or found.share is None:
        return False
    # No capacity would prevent the rejections during an outage.
    was_down = {each.name for each in incidents.services(run) if each.down_seconds}
    loses_work = (usage.rejected or usage.withdrawn) and found.resource not in was_down
    return max(usage.utilisation, found.share) < _MAJORITY and not loses_work


def _with_faults(evidence: Evidence) -> Card:
    faults = evidence.faults
    card = fault_card(evidence.recording, faults.findings, faults.rows, faults.violations)
    card = replace(card, findings=[*card.findings, *_other_harms(evidence)])
    # The notebook summary is not expected to rerun the model.
    if not (faults.obstacle and evidence.may_call_function):
        return card
    return replace(
        card, footer=[*card.footer, f"no rerun shows the causes, because {faults.obstacle}"]
    )


def _other_harms(evidence: Evidence) -> list[str]:
    """Name the streams in trouble that the headline on the faults leaves to their table."""
    faults = evidence.faults
    if not faults.harms:
        return []
    lead = leading_row(evidence.recording, faults.rows)
    named = [row for row in without_copies(faults.harms) if row.group is not None]
    stated = {row.group for row in named if not is_derived(row.kind)}
    rows = [
        row
        for row in named
        if not is_derived(row.kind) or (row.kind == JOURNEYS and row.group not in stated)
    ]
    lasting = {row.stream for row in rows if row.outcome == "not recovered"}
    others = {row.stream: row.stream in lasting for row in rows if row.stream != lead.stream}
    texts = [code(name) + " (not recovered)" * lasts for name, lasts in others.items()]
    return [f"also affected: {listed(texts, ', ')}"] if texts else []


def _without_faults(evidence: Evidence) -> Card:
    """Return the headline for a run in which nothing else stands out, and the cautions on it."""
    run = evidence.recording
    if _is_about_a_model(evidence):
        if not evidence.has_entities:
            return Card("", cautions=list(cautions_on_journeys(run, ())))
        if not leading_streams(run):
            return Card("")
    elif not evidence.has_latencies:
        return Card(silence(run) or _nothing_ended(run))
    elif _does_nothing(evidence):
        return Card("no request took any time or called a service; call services with `yield from`")
    return Card(summary(evidence.overview._runs) if evidence.overview else _nothing_ended(run))


def _unserved(run: Recording) -> list[str]:
    """Return a line for each declared entity of a SimPy model that has failures."""
    streams = leading_streams(run)
    losses = losses_in((stream.items for stream in streams), run, run.horizon)
    return [
        f"{'at least ' * (stuck + unknown > 0)}{errors:,} of "
        f"{count_text(total, f'{code(stream.group)} journey')} ({share_text(errors / total)}) "
        "ended without full service"
        for stream, (total, errors, stuck, unknown) in zip(streams, losses, strict=True)
        if errors
    ][:LISTED]


def _lines(problems: list[StreamProblem], clock: WallClock) -> list[str]:
    """Return a line for each problem, abbreviating if many streams share a symptom."""
    lines = []
    for symptom in dict.fromkeys(problem.symptom for problem in problems):
        alike = [problem for problem in problems if problem.symptom == symptom]
        lines += [_clause(problem, problems, clock) for problem in alike[:LISTED]]
        if others := alike[LISTED:]:
            lines[-1] += f"; likewise {count_text(len(others), 'more stream')}"
    return lines


def _clause(problem: StreamProblem, problems: list[StreamProblem], clock: WallClock) -> str:
    noun, template = noun_of(problem.kind, problem.group), _SYMPTOMS[problem.symptom]
    if problem.symptom == "failed":
        # The overview counts stuck work as failed, so this line must give the same sum.
        stream = "stuck", problem.kind, problem.group
        if stuck := next((each for each in problems if each[:3] == stream), None):
            problem = problem._replace(affected=problem.affected + stuck.affected)
            template = _FAILED_OR_STUCK
    opening = _SCOPES[problem.scope] + "at least " * problem.is_open
    return opening + template.format(
        noun=noun,
        affected=problem.affected,
        total=count_text(problem.total, noun),
        share=share_text(problem.affected / max(problem.total, 1)),
        time=clock.text(problem.seconds),
        duration=duration_text(problem.seconds),
    )


def _does_nothing(evidence: Evidence) -> bool:
    """Return whether the requests ended immediately, as they do if ``yield`` is missing."""
    main = main_work(evidence.recording)
    if main is None or main.kind != REQUESTS or items_of(main).elapsed.any():
        return False
    return set(evidence.sample.calls["kind"]) == {"client"}


def _nothing_ended(run: Recording) -> str:
    """Return a clause that explains why there are no metrics."""
    work = main_work(run)
    if work is None:
        return "this recording has no requests, messages, sessions or other timed work"
    if len(work.ended):  # the work of a SimPy model
        return f"this recording has {work.kind.counted(len(work.ended))}"
    return f"no {work.kind.noun} ended in this recording"
