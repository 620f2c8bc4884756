"""The model function that the programs and commands of this release name as ``model.py:shop``."""

from foundation_lab import Backend, CustomService, Outage, Simulation, Window, Workload, exponential, inject, invoke, poisson


class Gateway(CustomService):
    def __init__(self, sim, name):
        super().__init__(sim, name)
        self.workers = sim.Resource(4)

    def call(self, fn):
        with self.workers.request() as turn:
            yield turn
            yield from self.work(0.01)
            return (yield from invoke(fn))


def shop(seed=1, concurrency=1, outage=(4, 2), password=""):
    sim = Simulation(seed, name="shop")
    front = Gateway(sim, "front")
    db = Backend(sim, "db", concurrency=concurrency, service_time=exponential(mean=0.1))
    Workload(sim, "web", poisson(rate=6), lambda: front.call(db.request))
    inject(sim, db, Outage(), when=Window(start=outage[0], duration=outage[1]))
    return sim
