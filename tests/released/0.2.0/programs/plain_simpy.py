"""A plain SimPy model, recorded without a change."""

import simpy

from foundation_lab import analytics, lab


def patient(env, nurse):
    with nurse.request() as turn:
        yield turn
        yield env.timeout(2)


with lab.record(name="clinic") as recorded:
    env = simpy.Environment()
    nurse = simpy.Resource(env)
    for _ in range(3):
        env.process(patient(env, nurse))
    env.run()
assert analytics.resource_usage(recorded[0])["mean_wait"].to_list() == [2]
