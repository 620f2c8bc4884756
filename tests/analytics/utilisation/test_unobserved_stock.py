"""A request that waits at a plain SimPy store or container leaves the bottleneck unknown."""

import pytest
import simpy

import foundation_lab as fl
from foundation_lab import lab


def doubts_with(serve):
    sim = fl.Simulation(seed=1)
    fl.Workload(sim, "web", fl.poisson(9), serve(sim))
    sim.run(until=10)
    return lab.breakdown(sim.recording).cautions


@pytest.mark.parametrize(("size", "is_doubted"), [(1, True), (99, False)])
@pytest.mark.parametrize("is_store", [True, False])
def test_waits_at_a_pool_are_not_taken_for_service(is_store, size, is_doubted):
    def serve(sim):
        pool = simpy.Store(sim) if is_store else simpy.Container(sim)
        for _ in range(size):
            pool.put(1)

        def request():
            yield pool.get() if is_store else pool.get(1)
            yield sim.timeout(0.1)
            yield pool.put(1)

        return request

    assert bool(doubts_with(serve)) == is_doubted


def test_an_idle_worker_at_a_store_raises_no_doubt():
    def serve(sim):
        audit = simpy.Store(sim)

        def worker():
            while True:
                yield audit.get()

        def request():
            yield sim.timeout(0.1)
            yield audit.put(1)

        sim.process(worker())
        return request

    assert not doubts_with(serve)
