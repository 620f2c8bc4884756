"""The changes of state that alert rules go through on given series."""

from foundation_lab.alerting.on_series.evaluator import SeriesEvaluator
from foundation_lab.alerting.on_series.rules import AlertRule, RecordingRule, RuleGroup
from foundation_lab.telemetry.metrics.series import Series
from tests.alerting.promql.drawn import Source


def story(*rules: AlertRule | RecordingRule | RuleGroup, given: list[Series]) -> list[object]:
    """Return the changes, evaluated at once; tick by tick they are the same."""
    whole = SeriesEvaluator(rules, Source(given)).evaluate(300)
    single = SeriesEvaluator(rules, Source(given))
    assert [step for tick in range(21) for step in single.evaluate_at(15.0 * tick)] == whole
    return [(step.time, step.alert_id, step.state) for step in whole]
