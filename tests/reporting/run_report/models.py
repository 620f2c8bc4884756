"""A client of one database, whose requests may fail, queue or hang."""

import foundation_lab as fl
from foundation_lab import lab


def shop(name="web", error_rate=0.0, hanging=0.0, service_time=0.05, **options):
    def model(seed=1):
        sim = fl.Simulation(seed)
        times, dice = fl.exponential(service_time), sim.stream("hanging")
        db = fl.Backend(sim, "db", service_time=times, error_rate=error_rate)

        def request():
            if dice.random() < hanging:
                yield sim.event()
            yield from db.request()

        fl.Workload(sim, name, fl.poisson(10), request)
        return sim

    return lab.run(model, until=60, **options)
