"""A sweep's headline names the settings that cannot keep up."""

from foundation_lab import Backend, ClosedLoop, Consumer, Queue, Simulation, Workload, lab, poisson
from foundation_lab.experiments.cautions.run_length import overloaded_work


def depot(seed, packers):
    sim = Simulation(seed)
    parcels = Queue(sim, "parcels")
    Consumer(sim, "packer", parcels, lambda _: sim.sleep(0.6), concurrency=packers)
    Workload(sim, "web", poisson(2.5), lambda: parcels.publish("parcel"))
    scanner = Backend(sim, "scanner", concurrency=1, service_time=1)
    ClosedLoop(sim, "clerks", users=3, think_time=0.1, call=scanner.request)  # busy, but stable
    return sim


def test_only_a_growing_backlog_is_an_overload():
    results = lab.sweep(depot, {"packers": [4, 1]}, seeds=2, until=60, workers=0)
    assert ["parcels" in overloaded_work(runs.finished) for runs in results.runs] == [False, True]
    assert "overloaded with `packers=1`" in results.headline
    assert sum("backlog" in each and "parcels" in each for each in results.cautions) == 1
