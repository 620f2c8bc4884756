"""The findings on imported telemetry, based on a search for incidents.

An incident is described in the sentences of `lab.investigate`. This module adds what the whole
recording shows, such as a steady rise or failures at normal times.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from foundation_lab.analytics.fault_effects.degradation import TOLERANCE
from foundation_lab.analytics.verdicts.single_run import verdict_on
from foundation_lab.documents.blocks import KeyFigure
from foundation_lab.documents.card import Card
from foundation_lab.documents.cells import movement
from foundation_lab.investigation.metric_levels import course_of_metrics
from foundation_lab.investigation.request_totals import totals_of
from foundation_lab.investigation.result import (
    UNKNOWN_OUTCOMES,
    basis,
    further_clues,
)
from foundation_lab.investigation.sources.freezes import STOOD_STILL
from foundation_lab.prose import Verbatim, sentence
from foundation_lab.recording.frames.time_units import formatter_of
from foundation_lab.recording.manifest.schema import SAMPLE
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
from foundation_lab.reporting.findings.wording import Answer, Line
from foundation_lab.units.formatting import count_text, duration_text, share_text
from foundation_lab.units.values import SECONDS, SHARE

if TYPE_CHECKING:
    from foundation_lab.reporting.findings.evidence import Evidence

_MOST_LATE_REQUESTS: Final = 3
"""A period lasts to the end of the recording if at most this many sampled requests end after it. So
few may be the last requests of the period itself, and do not show a recovery."""


_OF_INCIDENT: Final = (
    ("errors", "error rate", SHARE),
    ("p50", "p50", SECONDS),
    ("p99", "p99", SECONDS),
)


def answer(evidence: Evidence) -> Answer:
    """Return what went wrong, when, and which service is probably the cause."""
    run, found = evidence.recording, evidence.search.found
    other = [*other_trouble(evidence), *_failed_checks(evidence)]
    details: list[str] = []
    findings: list[str] = []
    if found.start is None:
        headline, is_trouble = _without_incident(evidence, other)
    else:
        headline, is_trouble = found.headline, True
        if _is_only_a_rise(evidence):
            headline = sentence(_rises(evidence)[0])
        on_cause = {*found._answer(), found.overdue}
        for each in found.sentences[1:]:
            if each != UNKNOWN_OUTCOMES:
                (details if each in on_cause else findings).append(Verbatim(each))
        details += map(sentence, [*_trouble_at_other_times(evidence), *other])

    if run.facts.unknown_outcomes:
        headline += f" {UNKNOWN_OUTCOMES}"
    elif evidence.requests.is_empty() and (totals := totals_of(run)):
        headline = f"{headline} {sentence(totals.text)}" if is_trouble else sentence(totals.text)
        is_trouble |= totals.failed > USUAL_FAILURES * totals.requests
    findings += changes.headlines(evidence)
    card = Card(headline, details=details, findings=findings, figures=_figures(evidence))
    return Answer(card, is_trouble)


def reasons(evidence: Evidence) -> list[Line]:
    """Return the details that follow the answer: errors, slow requests and what was searched."""
    found, lines = evidence.search.found, []
    if found.start is None:  # or else the answer has them
        clues = "\n".join(f"{text}." for text in further_clues(found))
        named = {
            "Clues": clues,
            "Sources": basis(found),
            "Reach": found.reach,
            "Scope": found.scope,
        }
        lines += [(heading, text) for heading, text in named.items() if text]
    if evidence.examples:
        lines += _errors_and_recovery(evidence)
    # A request that a freeze held up seems to have spent the time in whichever call was open.
    if evidence.examples and not found.services["reason"].str.starts_with(STOOD_STILL).any():
        lines += described(evidence.examples[0], "Slowest request", found.clock)
        lines += _slow_in_period(evidence)
    return lines


def _figures(evidence: Evidence) -> list[KeyFigure]:
    """Return how all requests fared in the worst incident, and how long it lasted."""
    found, write = evidence.search.found, formatter_of(evidence.recording)
    if found.start is None or found.end is None or _is_only_a_rise(evidence):
        return []
    if not (found.during.total and found.before.total):
        return []
    figures = []
    for field, label, unit in _OF_INCIDENT[not found.has_outcomes :]:
        usual, value = getattr(found.before, field), getattr(found.during, field)
        if usual is None or value is None:
            continue
        figure = KeyFigure(
            f"{label} in the incident",
            write.value(value, unit),
            f"from {write.value(usual, unit)}",
        )
        # A rise that comparisons would tolerate is no harm.
        if value > max((1 + TOLERANCE) * usual, USUAL_FAILURES * (unit == SHARE)):
            figure = figure._replace(tone="bad", mark=movement(usual, value, unit))
        figures.append(figure)
    length = write.value(found.end - found.start, SECONDS)
    return [*figures, KeyFigure("duration", length, count_text(found.during.total, "request"))]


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
    if busy_workers(run) or verdict_on(run).fails:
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


def _is_only_a_rise(evidence: Evidence) -> bool:
    """Return whether the worst period is merely the end of a steady rise."""
    found = evidence.search.found
    is_of_requests = len(found.periods) > 0 and found.backlog is None
    return is_of_requests and found.start not in evidence.search.periods["start"]


def _trouble_at_other_times(evidence: Evidence) -> list[str]:
    """Return what was wrong with requests outside the incidents."""
    found, drift = evidence.search.found, evidence.search.drift
    texts = []
    if drift is not None and not _is_only_a_rise(evidence):
        has_passed = (found.start, found.end) in evidence.search.passing_periods
        if drift.is_steady or has_passed:  # or else the rise is the period itself
            texts += _rises(evidence)
    if found.before.errors <= USUAL_FAILURES:
        return texts
    if "failed instead of" not in found.headline or _is_only_a_rise(evidence):
        texts.append(f"{share_text(found.before.errors)} of the requests failed at normal times")
    if route := failing_route(evidence):
        texts.append(f"in the whole recording, {route}")
    return texts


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
