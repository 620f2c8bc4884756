"""A recording says whether its model ran, or was only built."""

import pytest
import simpy

from foundation_lab import Simulation, lab


def test_simulation_has_run_after_its_first_run():
    sim = Simulation()
    assert not sim.recording.facts.has_run
    sim.run()
    assert sim.recording.facts.has_run


@pytest.mark.parametrize("advance", [None, "run", "step"])
def test_simpy_model_has_run_after_a_run_or_a_step(advance):
    with lab.record() as runs:
        env = simpy.Environment(initial_time=5)
        simpy.Resource(env)
        env.timeout(1)
        if advance:
            getattr(env, advance)()
    assert (runs[0].facts.has_run, runs[0].horizon[0]) == (bool(advance), 5)
