"""The answer on a simulation: its defects, and what its faults did, or else the figures.

Nothing is searched for. Without a fault, a slow period may be a cold cache, a batch job or chance,
so it is described, and not called trouble.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.replays.periods import overlaps_any
from foundation_lab.formatting import joined
from foundation_lab.recording.work.kinds import (
    AGENT_MESSAGES,
    MODEL_CALLS,
    REQUESTS,
    SESSIONS,
    work_named,
)
from foundation_lab.reporting.answer import of_faults
from foundation_lab.reporting.answer.slowest_period import slowest_period
from foundation_lab.reporting.answer.streams import whole_of
from foundation_lab.reporting.answer.trouble import (
    backlogs,
    grave_trouble,
    other_trouble,
    overdue_work,
)
from foundation_lab.reporting.answer.wording import Answer, Line, as_sentence
from foundation_lab.reporting.answer.work import (
    USUAL_FAILURES,
    described,
    errors,
    failures_by_stream,
    has_failures,
    latencies,
    overall,
    rise,
)
from foundation_lab.reporting.of_agents.findings import unannounced
from foundation_lab.reporting.of_agents.idle_agents import silence
from foundation_lab.summary import bottleneck

if TYPE_CHECKING:
    from collections.abc import Callable

    import numpy as np

    from foundation_lab.analytics.metrics.ledger import Pieces
    from foundation_lab.analytics.replays.episodes import Effect
    from foundation_lab.reporting.views.evidence import Evidence
    from foundation_lab.summary.summary import Summary

_MOST_DEFECTS: Final = 2
"""The defects that open the answer. The findings list the others."""

_STATED_BY_AGENTS: Final = {SESSIONS.name, MODEL_CALLS.name, AGENT_MESSAGES.name}
"""The kinds of work whose failures `other_trouble` describes, with their reasons."""


def answer(evidence: Evidence, summary: Summary) -> Answer:
    """Return the defects of a run, what its faults did, and other trouble or else its figures."""
    faults, clock = evidence.faults, evidence.recording.clock
    opening = [each.text for each in evidence.recording.facts.defects[:_MOST_DEFECTS]]
    opening += _sentence(grave_trouble(evidence, summary))
    trouble = _unexplained_trouble(evidence, summary)
    anyway, has_losses, reach = (
        of_faults.trouble_without_faults(faults.counterfactual.ledger)
        if faults.counterfactual
        else of_faults.Anyway()
    )
    is_trouble = bool(opening or faults.harms or trouble or has_losses)

    if _is_about_a_model(summary):
        finding, has_backlog = bottleneck.finding(summary)
        rest = [as_sentence(each) for each in (*trouble, *rise(evidence), finding)]
        is_trouble = is_trouble or has_backlog
    elif not faults.findings:
        rest = _without_faults(evidence, trouble, is_broken=bool(opening))
    elif is_trouble or anyway:
        rest = _sentence(trouble + ([] if faults.counterfactual else rise(evidence)))
    else:
        rest = _sentence(_figures(evidence))
    lines = [" ".join([*anyway, *rest])]
    if faults.findings:
        # Trouble in the whole run comes before a slight fault, unless that touched more work.
        is_slight = all(
            harm.severity < USUAL_FAILURES and harm.reach < reach for harm in faults.harms[:1]
        )
        comes_second = is_slight and bool(anyway or trouble)
        lines.insert(comes_second, of_faults.worst_episode(faults, clock))
    if faults.obstacle and evidence.may_call_function:  # a cell is not expected to repeat a run
        lines.append(f"These figures come from this run alone, because {faults.obstacle}.")
    text = "\n".join(filter(None, [*opening, *lines]))
    return Answer(text, is_trouble, of_faults.other_episodes(faults, clock))


def reasons(evidence: Evidence, summary: Summary) -> list[Line]:
    """Return what the answer has no room for, the errors, and the slowest request."""
    lines = of_faults.reasons(evidence.faults, evidence.recording.clock)
    if further := evidence.recording.facts.defects[_MOST_DEFECTS:]:
        lines.insert(0, ("Other defects", "\n".join(each.text for each in further)))
    if _is_about_a_model(summary):
        return [*lines, *bottleneck.evidence(summary)]
    lines += errors(evidence, evidence.requests) if len(evidence.requests) else []
    for slowest in evidence.examples[:1]:
        lines += described(slowest, "Slowest request", evidence.recording.clock)
    if narrowest := bottleneck.among_services(summary):
        lines.append(("Bottleneck", f"{narrowest}."))
    if evidence.weight > 1:
        share = f"one request in {evidence.weight:,}"
        lines.append(("Sample", f"The calls between services come from {share}."))
    return lines


def _is_about_a_model(summary: Summary) -> bool:
    """Return whether the answer is about a SimPy model, because no service has requests."""
    has_only_resources = bool(summary.model_resources) and not summary.requests.started
    return summary.run.is_simpy_model or has_only_resources


def _sentence(clauses: list[str]) -> list[str]:
    """Return clauses as one sentence, or each as its own if commas would not keep them apart."""
    if any(", " in clause or ": " in clause for clause in clauses[:-1]):
        return [as_sentence(clause) for clause in clauses]
    return [as_sentence(joined(clauses, ", and "))] if clauses else []


def _unexplained_trouble(evidence: Evidence, summary: Summary) -> list[str]:
    """Return clauses on the trouble that the sentences before them leave out."""
    faults = evidence.faults
    failing = _fully_stated(faults.harms, "errors", lambda each: each.is_failed)
    hanging = _fully_stated(faults.harms, "unfinished", lambda each: each.is_overdue)
    counterfactual = {} if faults.counterfactual is None else faults.counterfactual.ledger.pieces
    failing_anyway = {
        name for name, each in counterfactual.items() if has_failures(each.ended_rows())
    }
    hanging |= {name for name, each in counterfactual.items() if each.is_overdue.any()}
    measured = faults.harms if faults.counterfactual else []
    is_explained = evidence.work is not None and evidence.work[0].name in failing_anyway
    waiting = overdue_work(evidence, hanging)
    # A backlog is the same work again, if that has been called overdue or has not recovered.
    if not (waiting or hanging or any(each.is_collapse for each in measured)):
        waiting = backlogs(summary)
    return [
        *([] if is_explained else _failures_beside_faults(evidence, summary)),
        *waiting,
        *other_trouble(evidence, summary, failing | failing_anyway | hanging),
    ]


def _fully_stated(
    harms: list[Effect], measure: str, is_lost: Callable[[Pieces], np.ndarray]
) -> set[str]:
    """Return the kinds of work whose losses the episodes account for, but for a usual few."""
    stated = Counter[str]()
    for effect in (each for each in harms if measure in each.harmed):
        stated[effect.pair.kind.name] += int(is_lost(effect.affected).sum())
    whole = {each.pair.kind.name: each.of_kind.after for each in harms}
    return {
        name
        for name, count in stated.items()
        if is_lost(whole[name]).sum() - count <= USUAL_FAILURES * len(whole[name])
    }


def _failures_beside_faults(evidence: Evidence, summary: Summary) -> list[str]:
    """Return a clause on the failures that no harmful fault accounts for, if there are many."""
    work = evidence.work
    if _is_about_a_model(summary):  # it may also call services
        work = (REQUESTS, evidence.requests) if len(evidence.requests) else None
    if work is None or work[0].name in _STATED_BY_AGENTS:
        return []
    kind, rows = work
    if spans := evidence.faults.spans:
        starts = rows["time"] - rows["duration"].fill_null(0)
        rows = rows.filter(~overlaps_any(starts.to_numpy(), rows["time"].to_numpy(), spans))
    clauses = failures_by_stream(evidence, kind, rows)
    if not (spans and clauses):
        return clauses
    outlasting: list[str] = []
    if evidence.faults.counterfactual is None:  # with a repeat, the spans reach to the recovery
        outlasting, rows = of_faults.aftermath(evidence, kind, rows)
        clauses = failures_by_stream(evidence, kind, rows) if outlasting else clauses
    return [*outlasting, *(f"at other times, {clause}" for clause in clauses)]


def _without_faults(evidence: Evidence, trouble: list[str], *, is_broken: bool) -> list[str]:
    """Return the sentences on a run in which no fault was injected."""
    if not (trouble or is_broken) and _does_nothing(evidence):
        return ["No request took any time or called a service; call services with 'yield from'."]
    sentences = [*_sentence(trouble), *map(as_sentence, _figures(evidence))]
    if not sentences:
        return [as_sentence(silence(evidence.recording) or _nothing_ended(evidence))]
    slowest = [] if trouble or is_broken else _slowest_period(evidence)
    return [*sentences, *unannounced(evidence.recording), "No fault was injected.", *slowest]


def _figures(evidence: Evidence) -> list[str]:
    """Return clauses on the main work, unless its losses are stated as trouble."""
    if evidence.work is None:
        return []
    kind, rows = evidence.work
    work = work_named(evidence.recording, kind.name)
    rises = rise(evidence, kind)
    if has_failures(rows) or len(work.overdue):
        return rises
    if not work.has_outcomes:
        return [f"the run has {kind.counted(len(rows))}{latencies(rows)}"]
    waiting = len(work.unfinished)  # these may be the slowest, and no figure includes them
    if waiting <= USUAL_FAILURES * len(rows):
        return [overall(evidence, kind, rows), *rises]
    began = whole_of(evidence, kind).counted(len(rows) + waiting)
    succeeded = len(rows.filter(outcome="ok"))
    return [
        f"of {began}, {waiting:,} had not ended and {succeeded:,} succeeded{latencies(rows)}",
        *rises,
    ]


def _slowest_period(evidence: Evidence) -> list[str]:
    """Return a sentence on the slowest period, if there is one."""
    if evidence.work is None:
        return []
    kind, rows = evidence.work
    period = slowest_period(evidence.recording, rows)
    return [] if period is None else [as_sentence(period.text(kind, evidence.recording.clock))]


def _does_nothing(evidence: Evidence) -> bool:
    """Return whether the requests ended at once, as they do without ``yield``."""
    if evidence.requests.is_empty() or evidence.requests["duration"].max():
        return False
    return set(evidence.sample.calls["kind"]) == {"client"}


def _nothing_ended(evidence: Evidence) -> str:
    """Return a clause that says why the answer has no figures."""
    work = evidence.main_work
    if work is None:
        return "this recording has no requests, messages, sessions or other timed work"
    if len(work.ended):  # a SimPy model does not state its unit of time
        return f"this recording has {work.kind.counted(len(work.ended))}"
    return f"no {work.kind.noun} ended in this recording"
