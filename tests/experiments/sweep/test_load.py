"""How busy a run was, and whether it was long enough for that."""

import pytest

from foundation_lab import Server, Simulation, Workload, lab, timestamps
from foundation_lab.analytics.run_metrics.load import MeanLoad, cannot_have_settled


@pytest.mark.parametrize(
    ("utilisation", "finished", "is_short"),
    [
        ({}, 1, False),
        ({"db": 0.6}, 1, False),
        ({"db": 0.61}, 1, True),
        # At 75 %, 4 * 0.75 / 0.25**2 = 48 requests count as one, and 28 * 48 = 1344.
        ({"db": 0.75, "web": 0.1}, 1343, True),
        ({"db": 0.75, "web": 0.1}, 1344, False),
    ],
)
def test_busiest_resource_decides_how_many_requests_a_run_needs(utilisation, finished, is_short):
    assert cannot_have_settled(MeanLoad(utilisation, {}), finished) == is_short


@pytest.mark.parametrize(
    ("keep", "warm_up", "busy"),
    [("events", None, 0.3), ("aggregates", None, 0.3), ("events", 0.5, 0.2)],
)
def test_load_of_a_server_counts_from_the_warm_up(keep, warm_up, busy):
    def model(seed):
        sim = Simulation(seed, keep=keep)
        pay = Server(sim, "api", workers=2).endpoint(lambda call: call.work(0.1), "pay")
        Workload(sim, "web", timestamps([0, 0.2, 0.7]), pay)
        return sim

    (outcome,) = lab.sweep(model, seeds=1, until=1, warm_up=warm_up, workers=0).runs[0].finished
    assert outcome.load.in_progress == pytest.approx({"api": busy})
    assert outcome.load.utilisation == pytest.approx({"workers of api": busy / 2})
    assert outcome.events["foundation.request.finished"] == (1 if warm_up else 3)
