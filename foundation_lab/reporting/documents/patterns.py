"""The percentiles, the trend, the correlations and the anomalies of a recording, a line each.

The trend comes from the same `Evidence` as the answer, so that the two agree. These lines never
decide whether the answer reports trouble.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final, NamedTuple

import polars as pl

from foundation_lab.analytics.detection.anomalies import anomalies
from foundation_lab.analytics.named_series.grid import METRIC
from foundation_lab.analytics.named_series.table import series_of
from foundation_lab.analytics.relations.findings import in_brief
from foundation_lab.analytics.relations.what_users_see import explain
from foundation_lab.analytics.series.excursions import FEWEST_VALUES
from foundation_lab.analytics.series.latency_drift import Drift, drift_of
from foundation_lab.analytics.series.unusual_periods import periods_of_calls
from foundation_lab.formatting import duration_text
from foundation_lab.presentation.card import Card
from foundation_lab.recording.work.kinds import REQUESTS, Kind, work_named
from foundation_lab.reporting.answer.wording import as_sentence, drift_text, listed

if TYPE_CHECKING:
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.views.evidence import Evidence

_SLIGHTEST: Final = 1.02
"""The ratio from which a significant trend is stated; less hardly shows in three digits."""

_SHOWN: Final = (("p50", 0.5), ("p90", 0.9), ("p95", 0.95), ("p99", 0.99), ("maximum", 1.0))

_PERCENTILES, _TREND = "Percentiles", "Trend"
_CORRELATIONS, _ANOMALIES = "Correlations", "Anomalies"


class Pattern(NamedTuple):
    """The result of one analysis."""

    heading: str
    sentence: str


def patterns(evidence: Evidence) -> list[tuple[str, Card]]:
    """Return the results for the main work; none if that has no durations in seconds."""
    if evidence.work is None:
        return []
    kind, rows = evidence.work
    if kind == REQUESTS:
        trend = _trend_of_requests(evidence)
    else:
        drift = drift_of(evidence.at_usual_times(rows), _SLIGHTEST)
        trend = _trend(drift, f"the duration of {kind.plural}", kind.plural, _left_out(evidence))
    found = [
        _percentiles(evidence, kind, rows),
        trend,
        _correlations(evidence.sample),
        _anomalies(evidence, kind, rows),
    ]
    return [(heading, Card(headline)) for heading, headline in found]


def _percentiles(evidence: Evidence, kind: Kind, rows: pl.DataFrame) -> Pattern:
    durations = rows["duration"].filter(rows["outcome"] == "ok")
    work = work_named(evidence.recording, kind.name)
    which = f"successful {kind.plural}" if work.has_outcomes else kind.plural
    if not durations.count():
        return Pattern(_PERCENTILES, f"No {which} have a duration.")
    figures = [f"{name} {duration_text(durations.quantile(q, 'linear'))}" for name, q in _SHOWN]
    # Without this, a system that hangs would read as fast.
    left_out = (
        f" This leaves out {work.overdue_text} that never ended." if work.overdue_text else ""
    )
    return Pattern(_PERCENTILES, f"Of {which}: {', '.join(figures)}.{left_out}")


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
    if of_streams := _periods_of_streams(evidence, kind, rows):
        return Pattern(_ANOMALIES, as_sentence(listed(of_streams)))
    if evidence.is_searched and len(evidence.periods):
        return Pattern(_ANOMALIES, "Only the incidents stand out.")
    return Pattern(_ANOMALIES, f"No period stands out among the {kind.plural} that ended.")


def _periods_of_streams(evidence: Evidence, kind: Kind, rows: pl.DataFrame) -> list[str]:
    """Return a clause for each period of a single stream, which the other streams may drown."""
    if kind.group not in rows.columns or rows[kind.group].n_unique() == 1:
        return []
    periods = anomalies(rows).sort("count", descending=True, maintain_order=True)
    clock = evidence.recording.clock
    return [
        f"the {kind.plural} of {stream} were {finding} from {clock.period(start, end)}"
        for stream, finding, start, end in periods.select("stream", "finding", "time", "end").rows()
        if stream is not None
    ]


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
    """Return what goes with the latency and the failures of the streams that change most."""
    table = series_of(recording, for_pairs=True)
    # The names of metrics contain their labels, which a page may have to hide.
    table = replace(table, rows=table.rows.filter(pl.col("role") != METRIC))
    sentences = in_brief(explain(table, steps=0), table)
    return Pattern(_CORRELATIONS, " ".join(map(as_sentence, sentences)))
