"""A queue that several tenants share."""

from foundation_lab import Consumer, Queue, ServiceError, Simulation, Workload, poisson


def shared(seed=1, *, workers=1, priority=False, others=None, objectives=None, drops=False):
    """`web` has the tenants gold and free, and `batch` floods the queue as the tenant noisy."""
    sim = Simulation(seed)
    jobs = Queue(sim, "jobs", visibility_timeout=None)

    def handle(_message):
        yield sim.timeout(0.1)

    def flood():
        if drops and sim.stream("drops").random() < 0.5:
            raise ServiceError("refused")
        return jobs.publish("bulk") if sim.now < 5 else sim.sleep(0)

    Consumer(sim, "workers", jobs, handle, concurrency=workers)
    mix = {"tenant": others or {"gold": 1, "free": 1}, "zone": "us east.1"}
    Workload(
        sim, "web", poisson(3), lambda: jobs.publish("x", importance=int(priority)), attributes=mix
    )
    Workload(sim, "batch", poisson(16), flood, attributes={"tenant": "noisy"})
    if objectives:
        sim.add_objectives(at_most=objectives)
    return sim
