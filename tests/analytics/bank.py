"""A small SimPy model of a bank, as an input for analyses."""

from functools import cache

import simpy

from foundation_lab import lab


@cache
def bank():
    def visit(env, counter):
        with counter.request() as turn:
            yield turn
            yield env.timeout(2)

    with lab.record() as runs:
        env = simpy.Environment()
        counter = simpy.Resource(env)
        for _ in range(3):
            env.process(visit(env, counter))
        env.run()
    return runs[0]
