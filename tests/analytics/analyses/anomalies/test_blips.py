"""Only a separate blip ranks below a long anomaly; the errors of that incident keep their place."""

from types import SimpleNamespace

import pytest

from foundation_lab.analytics.analyses.anomalies.analysis import SubjectAnomaly, _is_blip
from foundation_lab.analytics.analyses.anomalies.findings import ERROR_RATE, RISE, Anomaly
from tests.analytics.analyses.anomalies.by_hand import findings


@pytest.mark.parametrize(
    ("kind", "start", "is_demoted"),
    [(ERROR_RATE, 50, True), (ERROR_RATE, 150, False), (ERROR_RATE, 250, True), (RISE, 150, True)],
)
def test_errors_during_an_overload_are_not_demoted(kind, start, is_demoted):
    brief, overload = Anomaly(kind, start, start + 2, [], []), Anomaly(RISE, 100, 200, [], [])
    subject = SimpleNamespace(seeds=[findings()])
    assert _is_blip(SubjectAnomaly(subject, brief), beside=overload) == is_demoted
