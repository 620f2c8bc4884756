"""A model whose run needs a drain phase, and which does whatever a test gives it."""

import warnings

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.errors import EstimatedSuccess

END = 100
TICKS = 9
"""How often the model acts within its run."""


def with_a_long_job(at_each_tick, seed=1, **options):
    """Return a simulation that acts every ten seconds, and has a job that ends at 140 s."""
    sim = fl.Simulation(seed, **options)
    fl.Workload(sim, "exports", fl.timestamps([50]), lambda: sim.sleep(90))

    def clock():
        while True:
            yield 10
            at_each_tick(sim)

    sim.process(clock())
    return sim


def obstacle_of(model, **options):
    """Return why a model was not drained, or `None` if its job was followed to its end."""
    with warnings.catch_warnings(action="ignore", category=EstimatedSuccess):
        run = lab.run(model, until=END, **options)
    longest = lab.percentiles(run).frame["p99"].item()
    if run.facts.estimates:
        assert longest is None
        return run.facts.estimates[0].reason
    assert longest == 90
    return None


def obstacle_with(at_each_tick, **options):
    """Return `obstacle_of` a model that calls a function every ten seconds."""
    return obstacle_of(lambda: with_a_long_job(at_each_tick, **options))
