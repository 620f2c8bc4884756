"""The calls of each client's successful journeys, by which a comparison notices skipped steps."""

from foundation_lab import Backend, Cache, Simulation, Workload, lab, timestamps
from foundation_lab.analytics.comparisons.skipped_steps import reach_in


def test_calls_and_cache_hits_are_counted_for_each_client():
    sim = Simulation(seed=1)
    db, cache = Backend(sim, "db", service_time=0.1), Cache(sim, "cache", ttl=100)
    Workload(sim, "web", timestamps([1, 2, 3, 4]), lambda: cache.call(db.request, key="page"))
    Workload(sim, "batch", timestamps([5, 6]), db.request)
    reach = reach_in(lab.run(sim, until=10))
    assert (reach["web"].calls, reach["web"].hits) == ({"db": 1, "cache": 3}, 3)
    assert (reach["batch"].calls, reach["batch"].hits) == ({"db": 2}, 0)
