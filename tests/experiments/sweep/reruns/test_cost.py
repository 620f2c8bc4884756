"""A sweep computes only what was asked for."""

import pytest

from foundation_lab import lab
from foundation_lab.analytics.analyses.correlations import analysis as correlations
from foundation_lab.analytics.analyses.trends import analysis as trends
from tests.recording.mixed_model import mixed


def test_percentiles_run_no_other_analysis(monkeypatch):
    monkeypatch.delattr(trends, "histories_of")
    monkeypatch.delattr(correlations, "series_of_services")
    results = lab.sweep(mixed, seeds=2, until=5, workers=0)
    assert {"web", "jobs"} <= set(lab.percentiles(results).frame["stream"])


def test_a_consumer_has_the_same_counts_with_events_and_with_aggregates():
    results = lab.sweep(mixed, {"keep": ["events", "aggregates"]}, seeds=[1], until=5, workers=0)
    (exact,), (sketched,) = (runs.outcomes[1].consumers for runs in results.runs)
    assert (exact.started, exact.ok, exact.error) == (sketched.started, sketched.ok, sketched.error)
    assert exact.latency.p50 == pytest.approx(sketched.latency.p50, rel=0.01)
