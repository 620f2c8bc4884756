"""The answer on a simulation: what each injected fault did, or else the figures.

Nothing is searched for. Without a fault, a slow period may be a cold cache, a batch job or chance,
so it is described, and not called trouble.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.formatting import duration_text
from foundation_lab.recording.work.kinds import (
    KINDS,
    MESSAGES,
    MODEL_CALLS,
    REQUESTS,
    SESSIONS,
    work_named,
    work_of,
)
from foundation_lab.reporting.answer.slowest_period import slowest_period
from foundation_lab.reporting.answer.trouble import other_trouble
from foundation_lab.reporting.answer.wording import Answer, Line, as_sentence
from foundation_lab.reporting.answer.work import (
    USUAL_FAILURES,
    described,
    errors,
    has_failures,
    latencies,
    overall,
    rise,
    slowest_within,
)
from foundation_lab.reporting.impact.periods import overlaps_any
from foundation_lab.reporting.of_agents.idle_agents import silence
from foundation_lab.summary import bottleneck

if TYPE_CHECKING:
    from foundation_lab.reporting.impact.account import Account
    from foundation_lab.reporting.views.evidence import Evidence
    from foundation_lab.summary.summary import Summary

_MOST_FAULTS: Final = 4
"""The number of faults whose sentences leave room for the picture on the first screen."""

_STATED_BY_AGENTS: Final = {SESSIONS.name, MODEL_CALLS.name}
"""The kinds of work whose failures `other_trouble` describes, with their reasons."""


def answer(evidence: Evidence, summary: Summary) -> Answer:
    """Return a line for each fault and one for other trouble, or else the figures of the run."""
    faults = evidence.faults.accounts
    trouble = _failures_beside_faults(evidence, summary) + _left_unfinished(evidence)
    trouble += other_trouble(evidence, summary)
    is_trouble = bool(trouble) or any(each.is_trouble for each in faults)
    lines = _on_faults(evidence)

    if _is_about_a_model(summary):
        finding, has_backlog = bottleneck.finding(summary)
        lines.append(as_sentence("; ".join([*trouble, *rise(evidence), finding])))
        return Answer("\n".join(lines), is_trouble or has_backlog)
    if not faults:
        return Answer(_without_faults(evidence, trouble), is_trouble)
    if any(each.is_trouble for each in faults):
        lines += [f"Also: {'; '.join(trouble)}."] if trouble else []
    elif clauses := [*trouble, *_figures(evidence)]:  # trouble stands before harmless faults
        lines.insert(0 if trouble else len(lines), as_sentence("; ".join(clauses)))
    return Answer("\n".join(lines), is_trouble)


def reasons(evidence: Evidence, summary: Summary) -> list[Line]:
    """Return the faults that the answer has no room for, the errors, and the slowest request."""
    faults, lines = evidence.faults, []
    if further := [each for each in faults.accounts if each not in _most_harmful(evidence)]:
        lines.append(("Other faults", "\n".join(each.sentence for each in further)))
    if _is_about_a_model(summary):
        return [*lines, *bottleneck.evidence(summary)]
    lines += errors(evidence, evidence.requests) if len(evidence.requests) else []
    for slowest in evidence.examples[:1]:
        lines += described(slowest, "Slowest request", evidence.recording.clock)
    if faults.accounts and faults.obstacle is None and evidence.main_work is not None:
        method = "The run was repeated without each fault, with the same seed and the other faults."
        lines.append(("Basis", f'{method} Figures after "instead of" are those of that repeat.'))
    if evidence.weight > 1:
        share = f"one request in {evidence.weight:,}"
        lines.append(("Sample", f"The calls between services come from {share}."))
    return lines


def _is_about_a_model(summary: Summary) -> bool:
    """Return whether the answer is about a SimPy model, because no service has requests."""
    has_only_resources = bool(summary.model_resources) and not summary.requests.started
    return summary.run.is_simpy_model or has_only_resources


def _on_faults(evidence: Evidence) -> list[str]:
    """Return a sentence for each of the most harmful faults, and any limits of these sentences."""
    faults, shown = evidence.faults, _most_harmful(evidence)
    lines = [each.sentence for each in shown]
    if len(shown) < len(faults.accounts):
        lines.append(f"In all, {len(faults.accounts):,} faults were injected; the report has each.")
    if faults.obstacle:
        lines.append(f"These figures compare periods of this one run, because {faults.obstacle}.")
    return lines


def _most_harmful(evidence: Evidence) -> list[Account]:
    """Return the faults that did the most harm, as many as the answer shows, in order of time."""
    every = evidence.faults.accounts
    chosen = sorted(every, key=lambda each: each.harm, reverse=True)[:_MOST_FAULTS]
    return [each for each in every if each in chosen]


def _failures_beside_faults(evidence: Evidence, summary: Summary) -> list[str]:
    """Return a clause on the failures that no harmful fault accounts for, if there are many."""
    work = evidence.work
    if _is_about_a_model(summary):  # it may also call services
        work = (REQUESTS, evidence.requests) if len(evidence.requests) else None
    if work is None or work[0].name in _STATED_BY_AGENTS:
        return []
    kind, rows = work
    spans = [span for each in evidence.faults.accounts if each.is_trouble for span in each.spans]
    if spans:
        times = rows.select(start=pl.col("time") - pl.col("duration").fill_null(0), end="time")
        rows = rows.filter(~overlaps_any(times, spans))
    if not has_failures(rows):
        return []
    return [("at other times, " if spans else "") + overall(evidence, kind, rows)]


def _left_unfinished(evidence: Evidence) -> list[str]:
    """Return clauses on messages, and on the user's own main work, that should long have ended."""
    clauses, (_, until) = [], evidence.recording.horizon
    for work in work_of(evidence.recording):
        is_own = work.kind.name not in KINDS and work == evidence.main_work
        if (is_own or work.kind == MESSAGES) and work.in_seconds and len(work.overdue):
            waiting, age = len(work.unfinished), duration_text(until - work.overdue["start"][0])
            total = work.kind.counted(waiting + len(work.ended))
            clauses.append(f"{waiting:,} of {total} remained unfinished, the oldest for {age}")
    return clauses


def _without_faults(evidence: Evidence, trouble: list[str]) -> str:
    """Return the answer on a run in which no fault was injected."""
    if not trouble and _does_nothing(evidence):
        return "No request took any time or called a service; call services with 'yield from'."
    clauses = [*trouble, *_figures(evidence)]
    if not clauses:
        return as_sentence(silence(evidence.recording) or _nothing_ended(evidence))
    slowest = _slowest_period(evidence)
    return f"{as_sentence('; '.join(clauses))} No fault was injected{slowest}."


def _figures(evidence: Evidence) -> list[str]:
    """Return clauses on the main work, unless its failures are stated as trouble."""
    if evidence.work is None:
        return []
    kind, rows = evidence.work
    work = work_named(evidence.recording, kind.name)
    rises = rise(evidence, kind)
    if has_failures(rows):
        return rises
    if not work.has_outcomes:
        return [f"the run has {kind.counted(len(rows))}{latencies(rows)}"]
    waiting = len(work.unfinished)  # these may be the slowest, and no figure includes them
    if waiting <= USUAL_FAILURES * len(rows):
        return [overall(evidence, kind, rows), *rises]
    began = kind.counted(len(rows) + waiting)
    succeeded = len(rows.filter(outcome="ok"))
    return [
        f"of {began}, {waiting:,} had not ended and {succeeded:,} succeeded{latencies(rows)}",
        *rises,
    ]


def _slowest_period(evidence: Evidence) -> str:
    """Return the end of a sentence, on the slowest period and on where its time went."""
    if evidence.work is None:
        return ""
    kind, rows = evidence.work
    period = slowest_period(evidence.recording, rows)
    if period is None:
        return ""
    text = f"; {period.text(kind, evidence.recording.clock)}"
    example = slowest_within(evidence, period.start, period.end) if kind == REQUESTS else None
    return (
        f"{text}; one of the slowest spent {example.spent}" if example and example.spent else text
    )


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
