"""`lab.trends`, which classifies how each subject's latency and error rate change over time."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from foundation_lab.analytics.explore.result import Curve
from foundation_lab.analytics.explore.study import ROW_SLOPE, ROW_UNIT, Row
from foundation_lab.analytics.shapes.findings import Finding, find_trends
from foundation_lab.analytics.shapes.history import History, Topic, history_of, replicates
from foundation_lab.analytics.wording import trends as wording
from foundation_lab.analytics.wording.phrases import LATENCY_EXCLUDES_FAILURES
from foundation_lab.presentation.values import TEXT, TIME

if TYPE_CHECKING:
    from foundation_lab.analytics.explore.result import Analysis
    from foundation_lab.analytics.explore.source import Source
    from foundation_lab.analytics.explore.study import Study
    from foundation_lab.analytics.explore.subjects import Label

_CONFIDENCE: Final = 0.95

_COLUMNS: Final = {
    "metric": TEXT,
    "shape": TEXT,
    "start": TIME,
    "end": TIME,
    "baseline": ROW_UNIT,
    "value": ROW_UNIT,
    "slope": ROW_SLOPE,
    "outcome": TEXT,
}


def examine(source: Source) -> dict[Label, History]:
    """Return the windowed metrics of each subject."""
    source.require_times()
    histories = {}
    for subject in source.subjects:
        label = subject.label
        topic = Topic(label.name, label.quantity, label.unit, source.scope.write)
        histories[label] = history_of(
            topic, subject.work, source.scope.period, source.scope.backdrop
        )
    return histories


def conclude(study: Study[dict[Label, History]]) -> Analysis:
    """Return a row for each subject and each error rate that changed, largest change first."""
    subjects = list(study.by_subject(dict))
    trends = find_trends(
        [replicates(seeds, variant.phrase) for variant, _, seeds in subjects], _CONFIDENCE
    )
    leading = {
        group for group, (variant, label, _) in enumerate(subjects) if variant.scope.leads(label)
    }
    trends = trends.led_by(leading)
    rows, curves = [], []
    for found in trends.rows:
        variant, label, _ = subjects[found.group]
        rows.append(Row(variant, label, _values(found), found.unit))
        curves.append(_curve(found, variant.name))
    return study.result(
        "trends",
        wording.headline(trends),
        _COLUMNS,
        rows,
        outcome=trends.outcome,
        footer=[LATENCY_EXCLUDES_FAILURES] if any(row.label.has_outcomes for row in rows) else [],
        cautions=wording.cautions(trends),
        curves=curves,
    )


def _values(found: Finding) -> dict[str, Any]:
    shape = None if found.p_value is None else found.change.shape.value
    verdict = {"metric": found.metric, "shape": shape, "outcome": found.outcome.value}
    return found.change._asdict() | verdict


def _curve(found: Finding, variant: str) -> Curve:
    band = found.band(_CONFIDENCE) if len(found.seeds) > 1 else None
    times, values = found.windows.middles, found.windows.values
    return Curve(wording.subject(found), variant, found.unit, times, values, band, found.fitted)
