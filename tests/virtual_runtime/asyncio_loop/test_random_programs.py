"""Random programs take the same steps, at the same times, on the virtual loop and on asyncio's.

``RANDOM_PROGRAMS=1000:6000`` runs that range of seeds instead of the usual one of the slow test.
"""

# lab: allow-sleep-in-file every sleep is on the virtual clock

import asyncio
import gc
import os
import time

import pytest

from foundation_lab import Simulation
from foundation_lab.testing import virtual_time
from tests.virtual_runtime.asyncio_loop.random_programs import RealLoop, log_of
from tests.virtual_runtime.blocks import in_a_thread

# A closed loop leaves unfinished generators and the tasks of `wait_for`.
pytestmark = pytest.mark.filterwarnings(
    "ignore:coroutine .* was never awaited", "ignore::pytest.PytestUnraisableExceptionWarning"
)

MANY = range(*map(int, os.environ.get("RANDOM_PROGRAMS", "12:200").split(":")))


def on_the_virtual_loop(seed):
    return log_of(seed, asyncio.new_event_loop(), time.sleep)


@pytest.fixture
def no_collections():
    """Let only reference counts free generators, which happens at the same step on both loops."""
    gc.disable()
    yield
    gc.enable()
    gc.collect(0)


@pytest.mark.usefixtures("no_collections")
@pytest.mark.parametrize(
    "seeds", [range(12), pytest.param(MANY, marks=pytest.mark.trials)], ids=str
)
def test_virtual_loop_takes_the_steps_of_a_real_one(seeds):
    expected = {seed: log_of(seed, loop := RealLoop(), loop.block) for seed in seeds}
    with virtual_time(Simulation(), start=0):
        for seed in seeds:
            assert on_the_virtual_loop(seed) == expected[seed], f"seed {seed}"
            assert in_a_thread(on_the_virtual_loop, seed) == expected[seed], f"seed {seed}, thread"
    assert sum(map(len, expected.values())) > 50 * len(seeds)
