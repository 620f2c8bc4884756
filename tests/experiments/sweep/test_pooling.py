"""A sweep's estimates describe the work of all its seeds together, as `lab.percentiles` does."""

import pytest

from foundation_lab import Backend, Simulation, Workload, constant_rate, lab
from tests.experiments.harness.models import sweep_here


def uneven(seed, keep="events"):
    """Seed 0 has a tenth of the requests of seed 1, and they are slower and often fail."""
    sim = Simulation(seed, keep=keep)
    db = Backend(sim, "db", service_time=[0.4, 0.1][seed], error_rate=[0.5, 0][seed], concurrency=9)
    Workload(sim, "web", constant_rate([1, 10][seed]), db.request)
    if seed:
        Workload(sim, "app", constant_rate(2), db.request)
    return sim


@pytest.mark.parametrize("keep", ["events", "aggregates"])
@pytest.mark.parametrize("stream", ["web", "app"])
def test_estimates_pool_the_work(keep, stream):
    expected = lab.percentiles(sweep_here(uneven, seeds=2, until=30)).frame.filter(stream=stream)
    results = sweep_here(uneven, {"keep": [keep]}, seeds=2, until=30)
    for key in ("error_rate", "throughput", "p50", "p99"):
        estimate = results.summary(f"{stream}.{key}")["estimate"].item()
        assert estimate == pytest.approx(expected[key].item(), rel=0.01)


def test_mean_weighs_each_seed_by_its_successes_but_counts_are_averaged():
    results = sweep_here(uneven, seeds=2, until=30)
    slow, quick = (run.clients[0] for run in results.runs[0].finished)
    mean, count = results.summary("web.mean", "web.count")["estimate"]
    assert mean == pytest.approx((0.4 * slow.ok + 0.1 * quick.ok) / (slow.ok + quick.ok))
    assert count == (slow.count + quick.count) / 2
