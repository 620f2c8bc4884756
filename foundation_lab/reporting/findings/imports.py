"""The findings on imported telemetry, based on a search for incidents.

Naming the wrong service would send the reader to the wrong place, so a service is named only if the
evidence is strong.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

import polars as pl

from foundation_lab.analytics.objectives.verdicts import objectives
from foundation_lab.documents.card import Card
from foundation_lab.investigation.metric_levels import course_of_metrics
from foundation_lab.investigation.request_totals import totals_of
from foundation_lab.investigation.result import (
    UNKNOWN_OUTCOMES,
    basis,
    can_have_cause,
    further_clues,
    meaning_of_gap,
)
from foundation_lab.investigation.sources.freezes import STOOD_STILL
from foundation_lab.investigation.timeline import describe_cause
from foundation_lab.prose import plain, sentence
from foundation_lab.recording.schema import SAMPLE
from foundation_lab.recording.work import checks
from foundation_lab.recording.work.kinds import MESSAGES, REQUESTS, kind_named, work_named
from foundation_lab.reporting.findings import changes
from foundation_lab.reporting.findings.components import busy_workers, other_trouble
from foundation_lab.reporting.findings.requests import (
    USUAL_FAILURES,
    described,
    errors,
    failing_route,
    has_failures,
    overall,
)
from foundation_lab.reporting.findings.wording import Answer, Line, listed
from foundation_lab.units.formatting import count_text, duration_text, share_text

if TYPE_CHECKING:
    from foundation_lab.investigation import Investigation
    from foundation_lab.reporting.findings.evidence import Evidence

_MOST_LATE_REQUESTS: Final = 3
"""A period lasts to the end of the recording if at most this many sampled requests end after it. So
few may be the last requests of the period itself, and do not show a recovery."""


def answer(evidence: Evidence) -> Answer:
    """Return what went wrong, when, and which service is probably the cause."""
    run = evidence.recording
    other = [*map(plain, other_trouble(evidence)), *_failed_checks(evidence)]
    if evidence.search.found.start is None:
        headline, is_trouble = _without_incident(evidence, other)
    else:
        headline, is_trouble = _change(evidence), True
        if also := [*_trouble_at_other_times(evidence), *other]:
            headline += f" Also: {'; '.join(also)}."

    if run.facts.unknown_outcomes:
        headline += f" {UNKNOWN_OUTCOMES}"
    elif evidence.requests.is_empty() and (totals := totals_of(run)):
        headline = f"{headline} {sentence(totals.text)}" if is_trouble else sentence(totals.text)
        is_trouble |= totals.failed > USUAL_FAILURES * totals.requests
    return Answer(Card(headline, findings=changes.headlines(evidence)), is_trouble)


def reasons(evidence: Evidence) -> list[Line]:
    """Return the details that follow the answer: evidence, errors and slow requests."""
    lines = [*_causes(evidence), *clues(evidence.search.found)]
    if evidence.examples:
        lines += _errors_and_recovery(evidence)
    # A request that a freeze held up seems to have spent the time in whichever call was open.
    if (
        evidence.examples
        and not evidence.search.found.services["reason"].str.starts_with(STOOD_STILL).any()
    ):
        lines += described(evidence.examples[0], "Slowest request", evidence.search.found.clock)
        lines += _slow_in_period(evidence)
    share = f"one request in {evidence.weight:,}"
    if scope := evidence.search.found.scope:
        exact = f" All requests are counted, but calls between services are estimated from {share}."
        lines.append(("Sample", scope + exact * (evidence.weight > 1)))
    elif evidence.weight > 1:
        lines.append(("Sample", f"Calls between services are estimated from {share}."))
    return lines


def clues(found: Investigation) -> list[Line]:
    """Return the further clues and the sources that were examined, as headings and sentences."""
    in_answer = _affected(found)
    texts = "\n".join(f"{text}." for text in further_clues(found) if text not in in_answer)
    named = {"Clues": texts, "Sources": basis(found), "Reach": found.reach}
    return [(heading, text) for heading, text in named.items() if text]


def _without_incident(evidence: Evidence, other: list[str]) -> tuple[str, bool]:
    """Return how the work went as a whole, and whether that is trouble."""
    found, rises = evidence.search.found, _rises(evidence)
    is_trouble = found.during.errors > USUAL_FAILURES or bool(rises)
    facts = []
    if len(evidence.requests):
        facts = [*rises, overall(evidence, REQUESTS, evidence.requests)]
    if evidence.weight == 1 and len(
        messages := work_named(evidence.recording, MESSAGES.name).ended
    ):
        facts.append(overall(evidence, MESSAGES, messages))
        is_trouble |= has_failures(messages)

    if is_trouble or other:
        text = "; ".join([*facts, *other] if is_trouble else [*other, *facts])
    elif not facts:
        text = _without_requests(evidence)
    else:
        text = ": ".join(filter(None, [_all_clear(evidence), "; ".join(facts)]))
    begins_with_event_name = re.match(r"[a-z][\w.]*[._]\w+ events?\b", text)
    return sentence(f"the {text}" if begins_with_event_name else text), is_trouble or bool(other)


def _all_clear(evidence: Evidence) -> str:
    """Return the words for a search without incidents; none if any section has a finding."""
    run, found = evidence.recording, evidence.search.found
    if "traces" not in found.examined:
        return "too few requests to find a change"
    if len(found.other_changes) or len(found.clues) or changes.headlines(evidence):
        return ""
    if busy_workers(run) or not all(verdict.met for verdict in objectives(run)):
        return ""
    if found.unexamined or not found.has_outcomes or changes.has_correlation(evidence):
        return "no period stands out"
    return "nothing unusual"


def _without_requests(evidence: Evidence) -> str:
    """Return what metrics or logs show in which the search has found no incident."""
    found = evidence.search.found
    if not (sources := {*found.examined, *found.unexamined}):
        return "no request ended in this recording"
    has = f"this recording has {' and '.join(sorted(sources))} but no requests"
    if SAMPLE in evidence.recording.counts:
        return f"{has}; {course_of_metrics(evidence.recording)}"
    if len(found.other_changes) or changes.headlines(evidence):
        return has
    return f"{has}; {'no period stands out' if found.examined else 'there is too little to search'}"


def _rises(evidence: Evidence) -> list[str]:
    """Return clauses such as "latency rose steadily from about 40 ms to 60 ms"."""
    return [
        f"{subject} rose{' steadily' * drift.is_steady} "
        f"from about {duration_text(drift.first)} to {duration_text(drift.last)}"
        for subject, drift in evidence.search.rises.items()
    ]


def _failed_checks(evidence: Evidence) -> list[str]:
    """Return a clause for each kind of a load test's checks that has failures."""
    clauses = []
    for name in filter(evidence.recording.counts.__contains__, checks.NOUNS):
        outcomes = evidence.recording.frame(name, ["outcome"])["outcome"]
        if failed := int((outcomes != "ok").sum()):
            clauses.append(f"{failed:,} of {kind_named(name).counted(len(outcomes))} failed")
    return clauses


def _change(evidence: Evidence) -> str:
    """Return what changed, for which requests, and why."""
    found = evidence.search.found
    parts = [found.sentences[0].removesuffix("."), *_affected(found)]
    if _is_only_a_rise(evidence):
        parts[0] = _rises(evidence)[0].capitalize()
    if found.before.errors > USUAL_FAILURES and (route := failing_route(evidence)):
        parts.append(f"in the whole recording, {route}")
    is_strong = found.evidence == "strong"
    if found.is_overload:
        bottleneck = f", and the bottleneck is {found.service}" if is_strong else ""
        parts.append(f"the evidence points to the traffic: {found.traffic}{bottleneck}")
        return f"{'; '.join(parts)}."
    if found.traffic is not None:
        parts.append(found.traffic)
    if found.confidence == "low":
        parts.append("this may be chance")
    parts += filter(None, [meaning_of_gap(found)])
    return f"{'; '.join(parts + _cause(found) if can_have_cause(found) else parts)}."


def _cause(found: Investigation) -> list[str]:
    """Return a clause on the cause of the change, or none if it would add no information."""
    if found.has_one_service:  # it is often named after its file, and its callees are not recorded
        return []
    if found.evidence != "strong":
        return ["the cause is unclear"]
    if _has_alternatives(found):
        return [f"the evidence points mostly to {found.service}"]
    return [] if found.affected else [f"the evidence points to {found.service} or behind it"]


def _is_only_a_rise(evidence: Evidence) -> bool:
    """Return whether the worst period is merely the end of a steady rise."""
    found = evidence.search.found
    is_of_requests = len(found.periods) > 0 and found.backlog is None
    return is_of_requests and found.start not in evidence.search.periods["start"]


def _trouble_at_other_times(evidence: Evidence) -> list[str]:
    """Return what was wrong with requests outside the worst period."""
    found = evidence.search.found
    has_passed = (
        (found.start, found.end) in evidence.search.passing_periods
        if evidence.search.drift
        else False
    )
    is_steady = evidence.search.drift is not None and evidence.search.drift.is_steady
    is_separate = has_passed or is_steady  # or else the rise is the period itself
    texts = _rises(evidence) if is_separate and not _is_only_a_rise(evidence) else []
    others = evidence.search.incidents.filter(pl.col("start") != found.start, ~pl.col("is_spike"))
    if found.recurrence:
        texts.append(f"this {found.recurrence}")
        others = others.filter(pl.col("finding") != found.incidents["finding"][0])
    if len(others):
        texts.append(f"{count_text(len(others), 'other period')} stood out")
    texts += filter(None, [found.spikes])
    states_failures = "failed instead of" in found.sentences[0] and not _is_only_a_rise(evidence)
    if found.before.errors > USUAL_FAILURES and not states_failures:
        texts.append(f"{share_text(found.before.errors)} of the requests failed at normal times")
    return texts


def _has_alternatives(found: Investigation) -> bool:
    """Return whether the cause was chosen among several services, or from logs and metrics."""
    return len(found.services) > 1 or found.clues["source"].ne("traces").any()


def _affected(found: Investigation) -> list[str]:
    """Name the requests that became worse. Their figures are left out if a cause is named next."""
    if not found.affected or found.evidence != "strong" or not _has_alternatives(found):
        return list(found.affected[:1])
    conditions, _, _figures = found.affected[0].rpartition(": ")
    return [f"it affected {conditions}"]


def _causes(evidence: Evidence) -> list[Line]:
    """Return the evidence for the cause, the next best candidate, and the other incidents."""
    found = evidence.search.found
    if found.start is None:
        return []
    lines = [("Evidence", "No service stands out enough to be named.")]
    if found.has_one_service:
        lines = [("Evidence", "The recording shows only one service, so no cause is named.")]
    if found.evidence == "strong":
        lines = [("Evidence", f"{found.reason_for(str(found.service))}.")]
        if found.runner_up is not None:
            lines.append(("Runner-up", f"{found.reason_for(found.runner_up)}."))
        elif len(found.services) > 1:
            lines.append(("Runner-up", "No other service explains any of it."))
    elif found.service is not None and found.clues["source"].ne("traces").any():
        lines.append(("Best clue", f"{found.reason_for(found.service)}."))
        if found.runner_up is not None:
            lines.append(("Next clue", f"{found.reason_for(found.runner_up)}."))
    others = []
    for each in evidence.search.incidents.filter(pl.col("start") != found.start).iter_rows(
        named=True
    ):
        cause = describe_cause(each)
        note = f" ({cause})" if cause.startswith("probably") else ""
        others.append(found.clock.period(each["start"], each["end"]) + note)
    return [*lines, ("Other periods", f"{listed(others)}.")] if others else lines


def _errors_and_recovery(evidence: Evidence) -> list[Line]:
    """Return the errors of the changed period, and whether it lasts to the end."""
    found, rows, lines = evidence.search.found, evidence.requests, []
    if found.start is None or found.end is None:
        return []
    if found.during.errors > USUAL_FAILURES:
        lines += errors(evidence, rows.filter(rows["time"].is_between(found.start, found.end)))
    if (rows["time"] > found.end).sum() <= evidence.weight * _MOST_LATE_REQUESTS:
        lines.append(("Recovery", "The system did not recover before the end of the recording."))
    return lines


def _slow_in_period(evidence: Evidence) -> list[Line]:
    """Describe a slow request of the worst period, if the slowest of all lies outside it."""
    found = evidence.search.found
    if found.start is None or found.end is None:
        return []
    under_way = (
        each
        for each in evidence.examples
        if found.start <= each.request["time"] and each.request["start"] <= found.end
    )
    inside = next(under_way, None)
    if inside is None or inside is evidence.examples[0]:
        return []
    return described(inside, "A slow one in the period", found.clock)
