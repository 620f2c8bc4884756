"""A model whose main work is messages."""

from foundation_lab import Backend, Consumer, Queue, Simulation, Workload, poisson


def messages(seed, keep, *, has_client=False):
    sim = Simulation(seed=seed, keep=keep)
    jobs, db = Queue(sim, "jobs"), Backend(sim, "db", service_time=12, concurrency=50)
    Consumer(sim, "worker", jobs, lambda message: db.request(), concurrency=50)
    if has_client:
        Workload(sim, "web", poisson(rate=1), lambda: jobs.publish("photo"))
    for _ in range(0 if has_client else 5):
        sim.process(jobs.publish("photo"))
    sim.run(until=30)
    return sim
