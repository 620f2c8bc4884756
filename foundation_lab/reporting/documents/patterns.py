"""The trend and the correlations of a recording, in a sentence each.

The trend comes from the same `Evidence` as the answer, so that the two agree.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab import analytics
from foundation_lab.analytics.investigation.blame import find_inner_services
from foundation_lab.analytics.series.drift import LEAST_CHANGE, Drift, drift_of
from foundation_lab.analytics.series.excursions import FEWEST_VALUES
from foundation_lab.formatting import share_text
from foundation_lab.recording.call_roles import kinds_with_role
from foundation_lab.recording.calls import incoming_among
from foundation_lab.recording.sessions.words import noun_for
from foundation_lab.reporting.answer.wording import drift_text, listed

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.views.evidence import Evidence

_MOST_SERVICES: Final = 8
"""The services with the most calls that are compared; each further pair makes the test stricter."""

_STRONG: Final = 0.5
"""The correlation that is conventionally called large (Cohen, 1988)."""

_SIGNIFICANCE: Final = 0.01
"""The p-value, corrected for the number of pairs, below which a correlation is named. Every report
makes this test, so it is stricter than the usual 0.05."""

_TREND, _CORRELATIONS = "Trend", "Correlations"


class Pattern(NamedTuple):
    """The result of one analysis, and whether it found something."""

    heading: str
    sentence: str
    is_found: bool = False


def patterns(evidence: Evidence) -> list[Pattern]:
    """Return the two results for requests, or else for sessions of agents, or else none."""
    if len(evidence.requests):
        return [_trend_of_requests(evidence), _correlations(evidence.sample)]
    return _of_sessions(evidence) if len(evidence.recording.sessions) else []


def _trend_of_requests(evidence: Evidence) -> Pattern:
    """Return the trend of all requests, or else those of single clients."""
    drifts = evidence.hidden_drifts or {"latency": evidence.drift}
    (subject, drift), *others = drifts.items()
    trend = _trend(drift, subject, "requests", _left_out(evidence))
    further = [f"The {name} {drift_text(each)}." for name, each in others if each]
    if evidence.hidden_drifts:
        further.append("This does not show when all requests are taken together.")
    return trend._replace(sentence=" ".join([trend.sentence, *further]))


def _of_sessions(evidence: Evidence) -> list[Pattern]:
    sessions = evidence.recording.sessions
    subject = f"the duration of {noun_for(sessions['protocol'].unique())}s"
    drift = drift_of(evidence.at_usual_times(sessions))
    trend = _trend(drift, subject, "sessions", _left_out(evidence))
    if len(sessions) < FEWEST_VALUES:
        return [trend, Pattern(_CORRELATIONS, "There are too few sessions to tell.")]
    pairs = analytics.correlations(sessions, ["duration", "lost"], max_lag=0)
    clear = pairs.filter(pl.col("p_value") < _SIGNIFICANCE)["correlation"]
    sentence = f"{subject.capitalize()} is not clearly correlated with lost messages."
    if len(clear):
        sentence = f"{subject.capitalize()} is correlated with lost messages ({clear[0]:.2f})."
    return [trend, Pattern(_CORRELATIONS, sentence, is_found=len(clear) > 0)]


def _left_out(evidence: Evidence) -> str | None:
    if not evidence.passing_periods:
        return None
    return "the unusual periods" if evidence.is_searched else "the faults"


def _trend(drift: Drift | None, subject: str, rows: str, left_out: str | None) -> Pattern:
    if drift is None:
        return Pattern(_TREND, f"Too few successful {rows} have a duration to look for a trend.")
    start = f"Apart from {left_out}, {subject}" if left_out else subject[0].upper() + subject[1:]
    if drift.trend is None:
        is_level = max(drift.first, drift.last) <= LEAST_CHANGE * min(drift.first, drift.last)
        limit = f"trend of more than {share_text(LEAST_CHANGE - 1)}"
        return Pattern(_TREND, f"{start} has no {limit if is_level else 'clear trend'}.")
    manner = "" if drift.is_steady else ", but not evenly"
    return Pattern(_TREND, f"{start} {drift_text(drift)}{manner}.", is_found=True)


def _correlations(recording: Recording) -> Pattern:
    """Compare the services that do work; a client or a wrapper only repeats what it calls."""
    every = recording.calls.select("sequence", "parent", "time", "service", "kind", "duration")
    calls = incoming_among(every).drop_nulls(["service", "duration"])
    if not recording.facts.files:
        calls = calls.filter(~pl.col("kind").is_in(kinds_with_role(recording, "client", "wrapper")))
    counts = calls.group_by("service").len().sort("len", "service", descending=[True, False])
    if len(counts) <= 1:
        return Pattern(_CORRELATIONS, "There are fewer than two services to compare.")
    busiest = counts["service"].head(_MOST_SERVICES).implode()
    rows = calls.filter(pl.col("service").is_in(busiest)).select("time", "service", "duration")
    pairs = analytics.correlations(rows, "duration", by="service", max_lag=0)
    if not pairs["correlation"].count():
        reason = "they have too few calls, or their durations hardly vary"
        return Pattern(_CORRELATIONS, f"The services cannot be compared: {reason}.")

    strength = pl.col("correlation").abs()
    strong = pairs.filter(strength >= _STRONG, pl.col("p_value") < _SIGNIFICANCE)
    strongest = strong.sort(strength, descending=True, maintain_order=True)
    nested = _nested_pairs(every) if len(strong) else set()
    texts = [
        f"{first} {'with' if correlation > 0 else 'against'} {second} ({correlation:.2f})"
        for first, second, correlation in strongest.select("first", "second", "correlation").rows()
        if frozenset((first, second)) not in nested
    ]
    scope = ""
    if len(counts) > _MOST_SERVICES:
        scope = f", among the {_MOST_SERVICES} busiest of {len(counts):,}"
    if texts:
        sentence = f"The mean durations of services are correlated{scope}: {listed(texts)}."
        return Pattern(_CORRELATIONS, sentence, is_found=True)
    exception = ", unless one calls the other" if len(strong) else ""
    sentence = f"No two services clearly become slow and fast together{scope}{exception}."
    return Pattern(_CORRELATIONS, sentence)


def _nested_pairs(calls: pl.DataFrame) -> set[frozenset[str]]:
    """Return the pairs of a caller and a callee; the duration of one includes the other's."""
    callers = calls.select(parent="sequence", caller="service")
    edges = calls.join(callers, on="parent").select("caller", "service", is_wait=False)
    inner = find_inner_services(edges)
    return {frozenset((caller, callee)) for caller in inner for callee in inner[caller]}
