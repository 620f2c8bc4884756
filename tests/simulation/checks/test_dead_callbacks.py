"""A callback of the event loop that dies of a bug is a defect of the model."""

import asyncio

import pytest

from foundation_lab import Simulation, lab
from foundation_lab.errors import SimulationFailed


def test_callback_that_dies_is_not_hidden_by_a_later_failure_of_the_run():
    async def main():
        asyncio.get_running_loop().call_soon({}.pop, "key")

    def model(seed):
        sim = Simulation(seed)
        sim.task(main())
        sim.call_at(0.5, lambda: 1 / 0)
        return sim

    with pytest.raises(SimulationFailed) as caught:
        lab.run(model, until=1)
    (defect,) = caught.value.recording.facts.defects
    assert defect.text.startswith("A callback died")
