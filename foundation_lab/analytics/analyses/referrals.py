"""Checks that `lab.trends` and `lab.anomalies` agree before one refers the user to the other.

They use different tests, so either can miss what the other notices in passing. The other analysis
runs only if there is something to refer to, because it may have to rerun a sweep.
"""

from __future__ import annotations

from functools import cache, partial
from typing import TYPE_CHECKING, Any

from foundation_lab.analytics.analyses.anomalies import analysis as anomalies
from foundation_lab.analytics.analyses.trends import analysis as trends
from foundation_lab.analytics.analyses.trends.history import ERROR_RATE
from foundation_lab.analytics.analyses.trends.templates import Shape
from foundation_lab.analytics.inputs.runs import Sweep
from foundation_lab.analytics.stats.decision import Conclusion
from foundation_lab.analytics.toolkit import sources_of, survey_of

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from foundation_lab.analytics.analyses.trends.findings import TrendFinding
    from foundation_lab.analytics.toolkit import Query


def shown_by_trends(
    data: Any, query: Query, drifting: Sequence[anomalies.Tested]
) -> list[anomalies.Tested]:
    """Return the subjects for which `lab.trends` reports a lasting change in the same direction."""
    if not drifting:
        return []
    shown = {
        (row.topic.variant, row.topic.name, row.change.value > row.change.baseline)
        for row in trends.judge(survey_of("trends", data, query, trends.examine)).rows
        if row.metric != ERROR_RATE
        if row.outcome is Conclusion.FOUND and row.change.shape in {Shape.GRADUAL, Shape.STEP}
    }
    return [own for own in drifting if (own.variant.phrase, own.label.name, own.drift > 0) in shown]


def first_shown_by_anomalies(
    data: Any, query: Query, peaks: Sequence[TrendFinding]
) -> TrendFinding | None:
    """Return the first metric whose outlying window `lab.anomalies` reports."""
    if not peaks:
        return None
    search = _search_by_name(data, query)

    def is_shown(peak: TrendFinding) -> bool:
        start, end = peak.windows.edges[peak.outlier :][:2]
        return any(
            (subject.variant.phrase, subject.label.name) == (peak.topic.variant, peak.topic.name)
            and not anomaly.is_silence
            and (anomaly.kind == ERROR_RATE) == (peak.metric == ERROR_RATE)
            and not (anomaly.end < start or end < anomaly.start)  # times that vary by seed are NaN
            for subject, anomaly in search(peak.topic.name).entries
        )

    return next(filter(is_shown, peaks), None)


def _search_by_name(data: Any, query: Query) -> Callable[[str], anomalies.PooledFindings]:
    """Return a function that finds at least the anomalies of one subject.

    A whole search is kept for `lab.anomalies` and reports. It therefore costs less if there is only
    one subject, or if each search would rerun a sweep.
    """
    survey = None if isinstance(data, Sweep) else sources_of(data, query)
    if survey is None or all(len(one.replicates[0].subjects) == 1 for one in survey.variants):
        whole = anomalies.judge(survey_of("anomalies", data, query, anomalies.examine))
        return lambda _: whole

    @cache
    def search(name: str) -> anomalies.PooledFindings:
        return anomalies.judge(survey.mapped(partial(anomalies.examine, only=name)))

    return search
