"""`lab.trends`, which classifies how each subject's latency and error rate change over time."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.analyses.trends import wording
from foundation_lab.analytics.analyses.trends.findings import TrendFinding, Trends, find_trends
from foundation_lab.analytics.analyses.trends.history import (
    ERROR_RATE,
    Topic,
    TrendHistory,
    TrendSubject,
    histories_of,
    replicates,
)
from foundation_lab.analytics.stats.decision import Conclusion
from foundation_lab.analytics.streams.unfinished import Unfinished
from foundation_lab.analytics.toolkit import (
    ROW_UNIT,
    SECONDS,
    SLOPE,
    STREAM,
    TEXT,
    TIME,
    Curve,
    Row,
    growing_backlog,
    on_durations,
    where_it_grows,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.analytics.analyses.trends.change import TrendChange
    from foundation_lab.analytics.toolkit import Analysis, Label, Source, Survey

_CONFIDENCE: Final = 0.95

_COLUMNS: Final = {
    "metric": TEXT,
    "shape": TEXT,
    "start": TIME,
    "end": TIME,
    "baseline": ROW_UNIT,
    "value": ROW_UNIT,
    "slope": SLOPE,
    "outcome": TEXT,
}


def examine(source: Source) -> dict[Label, TrendHistory]:
    """Return the windowed metrics of each subject."""
    source.require_times()
    subjects, unfinished = {}, _unfinished_by_subject(source)
    for one in source.subjects:
        label = one.label
        topic = Topic(label.name, label.quantity, label.unit, source.scope.write)
        subjects[label] = TrendSubject(topic, one.work, unfinished.get(label, Unfinished()))
    histories = histories_of(list(subjects.values()), source.scope.period, source.scope.backdrop)
    return dict(zip(subjects, histories, strict=True))


def conclude(
    survey: Survey[dict[Label, TrendHistory]],
    confirm: Callable[[list[TrendFinding]], TrendFinding | None],
) -> Analysis:
    """Return a row for each subject and each error rate that changed, largest change first.

    `confirm` picks the first finding whose outlier `lab.anomalies` reports.
    """
    subjects, trends = list(survey.by_subject(dict)), judge(survey)
    rows, curves = [], []
    for found in trends.rows:
        variant, label, _ = subjects[found.group]
        if label.is_untimed and found.metric != ERROR_RATE and found is not trends.lead:
            continue
        changes = found.staircase.changes if found.staircase else [found.change]
        rows += [Row(variant, label, _values(found, change), found.unit) for change in changes]
        curves.append(_curve(found, variant.name))
    headline, outcome = wording.headline(trends), trends.outcome
    growing = [one for one in survey.leftovers if one.work.is_growing]
    if growing and outcome is Conclusion.NOT_FOUND:  # no row belongs to it, as with `by="service"`
        headline += f", but {growing_backlog(growing[0].name, where_it_grows(growing))}"
        outcome = Conclusion.UNDECIDED
    elif growing and survey.is_sweep and not (trends.rows and trends.lead.has_backlog):
        headline += f"; {growing_backlog(growing[0].name, where_it_grows(growing))}"
    footer = on_durations(row.label for row in rows)
    # With a heavy tail, one window is far above the others by chance. So a peak needs a test that
    # confirms it, or a fault at that time.
    confirmed = confirm(trends.outliers)
    peaks = [confirmed] if confirmed else [one for one in trends.outliers if one.peaks_during_fault]
    return survey.result(
        "trends",
        headline,
        _COLUMNS,
        rows,
        outcome=outcome,
        footer=[*footer, *wording.on_omitted_windows(trends)],
        cautions=[
            *wording.cautions(trends._replace(outliers=peaks), is_anomaly=bool(confirmed)),
            *wording.on_further_incidents(trends),
        ],
        curves=curves,
    )


def judge(survey: Survey[dict[Label, TrendHistory]]) -> Trends:
    """Combine the seeds of each subject, and rank the trends."""
    subjects = list(survey.by_subject(dict))
    trends = find_trends(
        [replicates(seeds, variant.phrase) for variant, _, seeds in subjects], _CONFIDENCE
    )
    leading = {
        group for group, (variant, label, _) in enumerate(subjects) if variant.scope.leads(label)
    }
    return trends.led_by(leading)


def _unfinished_by_subject(source: Source) -> dict[Label, Unfinished]:
    """Return the unfinished work that may hide a rise in each subject's durations."""
    if not source.parents or source.scope.keys[0] != STREAM:
        return dict(source.scope.unfinished)
    # Unfinished work has no row, so it may belong to any group of its stream.
    of_stream = {label.key: work for label, work in source.scope.unfinished}
    labels = [subject.label for subject in source.subjects if subject.label.unit == SECONDS]
    return {label: of_stream.get(label.key[:1], Unfinished()) for label in labels}


def _values(found: TrendFinding, change: TrendChange) -> dict[str, Any]:
    shape = None if found.p_value is None or found.has_backlog else change.shape.value
    verdict = {"metric": found.metric, "shape": shape, "outcome": found.outcome.value}
    return change._asdict() | verdict


def _curve(found: TrendFinding, variant: str) -> Curve:
    band = found.band(_CONFIDENCE) if len(found.seeds) > 1 else None
    times, values = found.windows.middles, found.windows.values
    curve = Curve(wording.subject(found), variant, found.unit, times, values, band, found.fitted)
    return curve._replace(subject=found.topic.name)
