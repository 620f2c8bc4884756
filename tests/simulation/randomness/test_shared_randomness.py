"""The functions of `random`, which libraries use for instance for the jitter of retries."""

# lab: allow-sleep-in-file every sleep is on the virtual clock

from __future__ import annotations

import asyncio
import os
import random
import secrets
import threading
import uuid

import pytest

from foundation_lab.simulation.engine import Simulation
from tests.platforms import needs


async def jitter() -> list[float]:
    await asyncio.sleep(1)
    return [random.random() for _ in range(3)]


def test_numbers_of_coroutines_depend_on_the_seed() -> None:
    one, again, other = (Simulation(seed=seed).run_async(jitter()) for seed in (1, 1, 2))
    assert one == again
    assert one != other


def test_second_run_continues_the_sequence() -> None:
    sim = Simulation(seed=1)
    assert sim.run_async(jitter()) != sim.run_async(jitter())
    tasks = Simulation(seed=1)
    task = tasks.task(jitter())
    tasks.run()
    assert task.result() == Simulation(seed=1).run_async(jitter())


def test_program_continues_with_its_own_numbers() -> None:
    before = random.getstate()
    Simulation(seed=1).run_async(jitter())
    assert random.getstate() == before
    for _ in range(5000):  # more than one block of the generator
        random.random()
    assert Simulation(seed=1).run_async(jitter()) == Simulation(seed=1).run_async(jitter())


def test_seed_of_the_program_is_respected() -> None:
    random.seed(7)
    wanted = [random.random() for _ in range(6)]
    random.seed(7)
    sim = Simulation(seed=1)
    assert sim.run_async(jitter()) + sim.run_async(jitter()) == wanted


async def ids() -> list[str]:
    await asyncio.sleep(1)
    return [uuid.uuid4().hex for _ in range(3)]


def test_uuids_of_coroutines_depend_on_the_seed() -> None:
    one, again, other = (Simulation(seed=seed).run_async(ids()) for seed in (1, 1, 2))
    assert one == again
    assert len({*one, *other}) == 6
    assert uuid.UUID(one[0]).version == 4
    sim = Simulation(seed=1)
    assert sim.run_async(ids()) == one
    assert set(sim.run_async(ids())).isdisjoint(one)  # the second run continues the sequence


def test_uuids_outside_of_a_run_secrets_and_other_threads_are_not_seeded() -> None:
    async def others() -> list[str]:
        found = [secrets.token_hex(16), os.urandom(16).hex()]
        thread = threading.Thread(target=lambda: found.append(uuid.uuid4().hex))
        thread.start()
        thread.join()
        return found

    found = [Simulation(seed=1).run_async(others()) for _ in range(2)]
    found += [[uuid.uuid4().hex] for _ in range(2)]
    assert len({one for each in found for one in each}) == 8


@needs("os.fork")
@pytest.mark.filterwarnings("ignore::DeprecationWarning")  # the child uses no threads
def test_numbers_in_a_forked_process_are_the_same() -> None:
    reader, writer = os.pipe()
    if os.fork() == 0:
        try:
            os.write(writer, repr(Simulation(seed=1).run_async(jitter())).encode())
        finally:
            os._exit(0)
    os.close(writer)
    with os.fdopen(reader) as answer:
        assert answer.read() == repr(Simulation(seed=1).run_async(jitter()))
    os.wait()
