import math

import numpy as np
import pandas as pd
import polars as pl
import pytest
import simpy
from hypothesis import given, strategies as st

from foundation_lab import Simulation, Slots
from foundation_lab.simulation import waits_in_queue

SECONDS = st.sampled_from([0, 0.1, 0.2, 0.3, 1]) | st.floats(0, 10)


def simulated(env, gaps, services, serve):
    waits = [None] * len(gaps)

    def customer(number):
        arrival = env.now
        waits[number] = (yield from serve(services[number])) - arrival

    def source():
        for number, gap in enumerate(gaps):
            yield env.timeout(gap)
            env.process(customer(number))

    env.process(source())
    env.run()
    return waits


@pytest.mark.parametrize("engine", [simpy.Environment, Simulation])
@given(st.lists(st.tuples(SECONDS, SECONDS), max_size=25), st.integers(1, 6))
def test_waits_equal_those_of_a_resource_to_the_last_bit(engine, customers, servers):
    env = engine()
    resource = env.Resource(servers) if engine is Simulation else simpy.Resource(env, servers)

    def serve(seconds):
        with resource.request() as request:
            yield request
            start = env.now
            yield env.timeout(seconds)
        return start

    gaps, services = [gap for gap, _ in customers], [service for _, service in customers]
    expected = simulated(env, gaps, services, serve)
    assert waits_in_queue(gaps, services, servers) == expected


@pytest.mark.parametrize("servers", [1, 4, 23])
def test_waits_equal_those_of_slots_to_the_last_bit(servers):
    sim, rng = Simulation(), np.random.default_rng(1)
    slots = Slots(sim, servers)
    gaps, services = rng.exponential(1.7 / servers, 3000), rng.lognormal(size=3000)

    def serve(seconds):
        yield from slots.acquire()
        start = sim.now
        yield seconds
        slots.release()
        return start

    expected = simulated(sim, gaps.tolist(), services.tolist(), serve)
    assert waits_in_queue(gaps, services, servers) == expected
    assert np.median(expected) > 0


LONG_QUEUES = {
    "light load": lambda rng, size: (rng.exponential(5, size), rng.exponential(1, size)),
    "heavy load": lambda rng, size: (rng.exponential(1.05, size), rng.exponential(1, size)),
    "overload": lambda rng, size: (rng.exponential(0.5, size), rng.lognormal(size=size)),
    "whole seconds": lambda rng, size: (rng.integers(0, 5, size), rng.integers(0, 4, size)),
    "near ties": lambda rng, size: (rng.integers(0, 5, size) / 10, rng.integers(0, 4, size) / 10),
}


@pytest.mark.parametrize("name", LONG_QUEUES)
def test_long_queue_with_one_server_has_the_waits_of_the_recursion_to_the_last_bit(name):
    gaps, services = LONG_QUEUES[name](np.random.default_rng(1), 6000)
    arrival, free_at, expected = 0.0, 0.0, []
    for gap, service in zip(gaps.tolist(), services.tolist(), strict=True):
        arrival += gap
        expected.append(max(free_at, arrival) - arrival)
        free_at = max(free_at, arrival) + service
    assert waits_in_queue(gaps, services) == expected
    assert waits_in_queue(gaps.tolist(), services.tolist()) == expected


@pytest.mark.parametrize(
    "wrong",
    [
        np.array([1, -1]),
        np.array([1, math.nan]),
        np.array([1, math.inf]),
        np.ma.array([1.0, 1.0], mask=[False, True]),
        pd.Series([1, None], dtype="Float64"),
    ],
)
def test_invalid_time_in_an_array_is_named_with_its_position(wrong):
    with pytest.raises(ValueError, match=r"^gaps\[1\]="):
        waits_in_queue(wrong, [1.0, 1.0])


@pytest.mark.parametrize(
    "form",
    [tuple, iter, np.array, np.float32, pd.Series, pl.Series, lambda s: pd.to_timedelta(s, "s")],
    ids=["tuple", "iterator", "int64", "float32", "pandas", "polars", "timedeltas"],
)
def test_times_may_be_any_iterable(form):
    assert waits_in_queue(form([0, 1, 1]), form([3, 3, 3]), np.int64(2)) == [0, 0, 1]


def test_number_of_servers_may_exceed_the_memory():
    assert waits_in_queue([0, 0], [1, 1], 10**15) == [0, 0]


@pytest.mark.parametrize("wrong", [-1.0, math.nan, math.inf, None, "soon", [1.0]])
def test_invalid_time_is_named_with_its_position(wrong):
    with pytest.raises(ValueError, match=r"^gaps\[1\]=.* a finite number of seconds"):
        waits_in_queue([1.0, wrong], [1.0, 1.0])
    with pytest.raises(ValueError, match=r"^services\[0\]="):
        waits_in_queue([1.0, 1.0], [wrong, 1.0])


def test_different_lengths_are_refused():
    with pytest.raises(ValueError, match="2 gaps and 3 services"):
        waits_in_queue([1, 1], [1, 1, 1])


@pytest.mark.parametrize("servers", [0, 1.5])
def test_invalid_number_of_servers_is_refused(servers):
    with pytest.raises(ValueError, match=f"servers={servers}"):
        waits_in_queue([1], [1], servers)
