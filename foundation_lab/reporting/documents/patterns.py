"""The percentiles, the trend, the correlations and the anomalies of a recording, a line each.

The trend comes from the same `Evidence` as the answer, so that the two agree. These lines never
decide whether the answer reports trouble.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab import analytics
from foundation_lab.analytics.investigation.attribution import find_inner_services
from foundation_lab.analytics.series.excursions import FEWEST_VALUES
from foundation_lab.analytics.series.latency_drift import Drift, drift_of
from foundation_lab.analytics.series.unusual_periods import periods_of_calls
from foundation_lab.formatting import duration_text
from foundation_lab.recording.call_roles import kinds_with_role
from foundation_lab.recording.calls import incoming_among
from foundation_lab.recording.work.kinds import REQUESTS, SESSIONS, Kind, work_named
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

_SLIGHTEST: Final = 1.02
"""The ratio from which a significant trend is stated; less hardly shows in three digits."""

_SHOWN: Final = (("p50", 0.5), ("p90", 0.9), ("p95", 0.95), ("p99", 0.99), ("maximum", 1.0))

_PERCENTILES, _TREND = "Percentiles", "Trend"
_CORRELATIONS, _ANOMALIES = "Correlations", "Anomalies"


class Pattern(NamedTuple):
    """The result of one analysis."""

    heading: str
    sentence: str


def patterns(evidence: Evidence) -> list[Pattern]:
    """Return the results for the main work; none if that has no durations in seconds."""
    if evidence.work is None:
        return []
    kind, rows = evidence.work
    if kind == REQUESTS:
        trend = _trend_of_requests(evidence)
    else:
        drift = drift_of(evidence.at_usual_times(rows), _SLIGHTEST)
        trend = _trend(drift, f"the duration of {kind.plural}", kind.plural, _left_out(evidence))
    is_of_agents = kind.name == SESSIONS.name
    correlations = _of_sessions(kind, rows) if is_of_agents else _correlations(evidence.sample)
    return [
        _percentiles(evidence, kind, rows),
        trend,
        correlations,
        _anomalies(evidence, kind, rows),
    ]


def _percentiles(evidence: Evidence, kind: Kind, rows: pl.DataFrame) -> Pattern:
    durations = rows["duration"].filter(rows["outcome"] == "ok")
    has_outcomes = work_named(evidence.recording, kind.name).has_outcomes
    which = f"successful {kind.plural}" if has_outcomes else kind.plural
    if not durations.count():
        return Pattern(_PERCENTILES, f"No {which} have a duration.")
    figures = [f"{name} {duration_text(durations.quantile(q, 'linear'))}" for name, q in _SHOWN]
    return Pattern(_PERCENTILES, f"Of {which}: {', '.join(figures)}.")


def _anomalies(evidence: Evidence, kind: Kind, rows: pl.DataFrame) -> Pattern:
    """Name the periods that `analytics.anomalies` finds, the largest first."""
    if evidence.weight > 1 and kind == REQUESTS:
        rows = evidence.sample.requests
    if len(rows) < FEWEST_VALUES:
        return Pattern(_ANOMALIES, f"There are too few {kind.plural} to tell.")
    periods = periods_of_calls(rows).sort("count", descending=True, maintain_order=True)
    texts = [
        f"{finding} from {evidence.recording.clock.period(start, end)}"
        for finding, start, end in periods.select("finding", "time", "end").rows()
    ]
    if texts:
        return Pattern(_ANOMALIES, f"The {kind.plural} were {listed(texts)}.")
    if evidence.is_searched and len(evidence.periods):
        return Pattern(_ANOMALIES, "Only the incidents stand out.")
    return Pattern(_ANOMALIES, f"No period stands out among the {kind.plural} that ended.")


def _trend_of_requests(evidence: Evidence) -> Pattern:
    """Return the trend of all requests, or else those of single clients."""
    drifts = evidence.hidden_drifts or {"latency": evidence.drift}
    (subject, drift), *others = drifts.items()
    if drift is not None and drift.trend is None:
        drift = drift_of(evidence.at_usual_times(evidence.requests), _SLIGHTEST)
    trend = _trend(drift, subject, "requests", _left_out(evidence))
    further = [f"The {name} {drift_text(each)}." for name, each in others if each]
    if evidence.hidden_drifts:
        further.append("This does not show when all requests are taken together.")
    return trend._replace(sentence=" ".join([trend.sentence, *further]))


def _of_sessions(kind: Kind, sessions: pl.DataFrame) -> Pattern:
    subject = f"The duration of {kind.plural}"
    if len(sessions) < FEWEST_VALUES:
        return Pattern(_CORRELATIONS, "There are too few sessions to tell.")
    pairs = analytics.correlations(sessions, ["duration", "lost"], max_lag=0)
    clear = pairs.filter(pl.col("p_value") < _SIGNIFICANCE)["correlation"]
    sentence = f"{subject} is not clearly correlated with lost messages."
    if len(clear):
        sentence = f"{subject} is correlated with lost messages ({clear[0]:.2f})."
    return Pattern(_CORRELATIONS, sentence)


def _left_out(evidence: Evidence) -> str | None:
    if not evidence.passing_periods:
        return None
    return "the unusual periods" if evidence.is_searched else "the faults"


def _trend(drift: Drift | None, subject: str, rows: str, left_out: str | None) -> Pattern:
    if drift is None:
        return Pattern(_TREND, f"Too few successful {rows} have a duration to look for a trend.")
    start = f"Apart from {left_out}, {subject}" if left_out else subject[0].upper() + subject[1:]
    if drift.trend is None:
        return Pattern(_TREND, f"{start} has no clear trend.")
    manner = "" if drift.is_steady else ", but not evenly"
    return Pattern(_TREND, f"{start} {drift_text(drift)}{manner}.")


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
        return Pattern(_CORRELATIONS, sentence)
    exception = ", unless one calls the other" if len(strong) else ""
    sentence = f"No two services clearly become slow and fast together{scope}{exception}."
    return Pattern(_CORRELATIONS, sentence)


def _nested_pairs(calls: pl.DataFrame) -> set[frozenset[str]]:
    """Return the pairs of a caller and a callee; the duration of one includes the other's."""
    callers = calls.select(parent="sequence", caller="service")
    edges = calls.join(callers, on="parent").select("caller", "service", is_wait=False)
    inner = find_inner_services(edges)
    return {frozenset((caller, callee)) for caller in inner for callee in inner[caller]}
