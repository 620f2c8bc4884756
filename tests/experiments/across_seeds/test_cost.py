"""A sweep computes only what was asked for."""

from foundation_lab import lab
from foundation_lab.analytics.analyses.correlations import analysis as correlations
from foundation_lab.analytics.analyses.trends import analysis as trends
from foundation_lab.recording.aggregates.tally import Tally
from tests.recording.mixed_model import mixed


def test_percentiles_run_no_other_analysis(monkeypatch):
    monkeypatch.delattr(trends, "history_of")
    monkeypatch.delattr(correlations, "series_of_services")
    results = lab.sweep(mixed, seeds=2, until=5, workers=0)
    assert {"web", "jobs"} <= set(lab.percentiles(results).frame["stream"])


def test_a_consumer_is_measured_from_queue_events_alone(monkeypatch):
    def consumers(keep):
        results = lab.sweep(mixed, {"keep": [keep]}, seeds=[1], until=5, workers=0)
        (jobs,) = results.runs[0].outcomes[1].consumers
        return jobs.started, jobs.ok, jobs.error, jobs.latency

    expected, add, counted = consumers("aggregates"), Tally.add, set()

    def spy(tally, batches):
        counted.update(batch.event.rpartition(".")[0] for batch in batches)
        add(tally, batches)

    monkeypatch.setattr(Tally, "add", spy)
    assert consumers("events") == expected
    assert counted == {"foundation.queue"}
