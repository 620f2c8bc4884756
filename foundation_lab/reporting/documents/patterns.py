"""The four analyses as the findings of a report.

They are the results that `lab` returns, and that the report's opening quotes, so all three agree.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

import numpy as np

from foundation_lab.analytics.analyses import api
from foundation_lab.analytics.analyses.correlations import analysis as correlations
from foundation_lab.analytics.explore.dispatch import survey_of
from foundation_lab.analytics.explore.query import Query
from foundation_lab.analytics.outcomes import Outcome
from foundation_lab.analytics.streams.streams import streams_of
from foundation_lab.experiments.anomalies import anomalies as find_anomalies
from foundation_lab.recording.schema import SAMPLE
from foundation_lab.recording.time_arguments import seconds_for

if TYPE_CHECKING:
    from foundation_lab.analytics.explore.result import Analysis
    from foundation_lab.documents.card import Card
    from foundation_lab.recording.recording import Recording
    from foundation_lab.reporting.findings.evidence import Evidence


def patterns(evidence: Evidence) -> list[tuple[str, Card]]:
    """Return the headings and cards of `analyses_of`."""
    return [(heading, result._card) for heading, result in analyses_of(evidence)]


def analyses_of(evidence: Evidence) -> list[tuple[str, Analysis]]:
    """Return each analysis with its heading; none without latencies or SimPy entities."""
    if not (evidence.has_latencies or evidence.has_entities):
        return []
    results = [
        ("Percentiles", evidence.analysis(api.percentiles)),
        ("Trend", evidence.analysis(api.trends)),
        *_correlations(evidence),
    ]
    anomalies = evidence.analysis(find_anomalies)
    # The incidents of an import may also come from its logs and metrics.
    has_incidents = evidence.is_searched and len(evidence.periods)
    if anomalies.outcome == Outcome.FOUND or not has_incidents:
        results.append(("Anomalies", anomalies))
    return results


def _correlations(evidence: Evidence) -> list[tuple[str, Analysis]]:
    """Correlate the whole run, or a part of one whose calls are too many to load.

    A sample of requests would not do, since it distorts queue lengths and counts of failures.
    """
    run = evidence.recording
    if evidence.weight == 1:
        return [("Correlations", _correlated(run))]
    first, last = run.horizon
    length = (last - first) / evidence.weight
    onsets = evidence.analysis(find_anomalies).frame["start"].drop_nulls()
    middle = onsets[0] if len(onsets) else np.median(evidence.requests["time"].to_numpy())
    start = min(max(float(middle) - length / 2, first), last - length)
    part = run.between(seconds_for(run, start), seconds_for(run, start + length))
    if not streams_of(part):
        return []
    result = _correlated(part)
    scope = f"only {run.clock.period(start, start + length)} of this large run was correlated"
    card = replace(result._card, cautions=(scope, *result._card.cautions))
    return [("Correlations", replace(result, _card=card))]


def _correlated(run: Recording) -> Analysis:
    if SAMPLE not in run.counts:
        return api.correlations(run)
    # The names of metrics contain their labels, which a page may have to hide.
    examine = partial(correlations.examine, with_metrics=False)
    return correlations.conclude(survey_of("correlations", run, Query(), examine))
