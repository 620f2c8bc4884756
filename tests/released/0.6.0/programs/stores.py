"""The roles of SimPy's stores."""

import simpy

from foundation_lab import analytics, lab


def workshop(seed=1):
    env = simpy.Environment()
    jobs = simpy.Store(env)
    jobs.role = "queue"

    def customers():
        for number in range(10):
            yield jobs.put(number)
            yield env.timeout(2)

    def worker():
        while True:
            yield jobs.get()
            yield env.timeout(3)

    env.process(customers())
    env.process(worker())
    return env


run = lab.run(workshop, until=40)
assert analytics.resource_usage(run)["role"].to_list() == ["queue"]
assert run.work("queued_items")["wait"].to_list() == list(range(10))
