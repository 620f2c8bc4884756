import math

import numpy as np
import pytest
from hypothesis import given, strategies as st

from foundation_lab.analytics import (
    erlang_b,
    erlang_c,
    machine_repairman,
    mg1,
    mmc,
    processor_sharing,
)

SEED = 20_260_106


@given(load=st.floats(0.0, 20.0), servers=st.integers(0, 20))
def test_erlang_b_agrees_with_its_explicit_formula(load: float, servers: int) -> None:
    terms = [load**k / math.factorial(k) for k in range(servers + 1)]
    assert erlang_b(load, servers) == pytest.approx(terms[-1] / sum(terms), rel=1e-9, abs=1e-300)


@given(share=st.floats(0.0, 0.99), servers=st.integers(1, 20))
def test_erlang_c_agrees_with_its_explicit_formula(share: float, servers: int) -> None:
    load = share * servers
    last = load**servers / math.factorial(servers) / (1 - load / servers)
    others = sum(load**k / math.factorial(k) for k in range(servers))
    assert erlang_c(load, servers) == pytest.approx(last / (others + last), rel=1e-9, abs=1e-300)


def test_erlang_b_does_not_overflow_with_many_servers() -> None:
    assert 0.0 < erlang_b(5000.0, 5000) < 0.02


@given(arrivals=st.floats(0.01, 0.99), servers=st.integers(1, 10), rate=st.floats(0.1, 10.0))
def test_mmc_agrees_with_its_markov_chain(arrivals: float, servers: int, rate: float) -> None:
    queue = mmc(arrivals * servers * rate, rate, servers)
    weights = [1.0]
    for number in range(1, 4000):
        weights.append(weights[-1] * arrivals * servers / min(number, servers))
    states = np.asarray(weights) / sum(weights)
    numbers = np.arange(len(states))
    assert queue.utilisation == pytest.approx(arrivals)
    assert queue.mean_number == pytest.approx(states @ numbers, rel=1e-6)
    assert queue.mean_waiting == pytest.approx(
        states @ np.maximum(numbers - servers, 0), rel=1e-6, abs=1e-12
    )
    assert queue.wait_probability == pytest.approx(states[numbers >= servers].sum(), rel=1e-6)


@given(arrival_rate=st.floats(0.0, 0.99))
def test_mm1_agrees_with_the_textbook(arrival_rate: float) -> None:
    queue = mmc(arrival_rate, 1.0, 1)
    assert queue.mean_number == pytest.approx(arrival_rate / (1 - arrival_rate))
    assert queue.mean_time == pytest.approx(1 / (1 - arrival_rate))
    assert queue.mean_wait == pytest.approx(arrival_rate / (1 - arrival_rate))


def test_mm1_agrees_with_a_simulation_by_lindleys_recursion() -> None:
    rng = np.random.default_rng(SEED)
    services, gaps = rng.exponential(0.5, 200_000), rng.exponential(1.0, 200_000)
    walk = np.concatenate([[0.0], np.cumsum(services - gaps)])
    waits = walk - np.minimum.accumulate(walk)
    assert mmc(1.0, 2.0, 1).mean_wait == pytest.approx(waits.mean(), rel=0.05)


def test_queue_without_arrivals_has_no_wait() -> None:
    assert mmc(0.0, 2.0, 3) == (0.0, 0.0, 0.0, 0.5, 0.0, 0.0)
    assert erlang_b(0.0, 0) == 1.0


def test_overloaded_queue_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"offered_load=2.0 must be less than servers=2"):
        mmc(2.0, 1.0, 2)


def test_invalid_rates_and_servers_are_rejected() -> None:
    with pytest.raises(ValueError, match=r"arrival_rate=-1.0 .* finite number >= 0"):
        mmc(-1.0, 1.0, 1)
    with pytest.raises(ValueError, match=r"service_rate=0.0 .* finite number > 0"):
        mmc(1.0, 0.0, 1)
    with pytest.raises(ValueError, match=r"servers=0 .* integer >= 1"):
        mmc(1.0, 1.0, 0)
    with pytest.raises(ValueError, match=r"servers=2.0 .* an integer"):
        erlang_b(1.0, 2.0)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match=r"offered_load=nan .* finite"):
        erlang_c(math.nan, 2)


@given(
    users=st.integers(1, 12),
    think=st.floats(0.1, 20.0),
    rate=st.floats(0.1, 10.0),
    servers=st.integers(1, 4),
)
def test_machine_repairman_agrees_with_its_balance_equations(
    users: int, think: float, rate: float, servers: int
) -> None:
    up = [(users - k) / think for k in range(users)]
    down = [min(k, servers) * rate for k in range(1, users + 1)]
    generator = np.diag(up, 1) + np.diag(down, -1)
    generator -= np.diag(generator.sum(axis=1))
    system = np.vstack([generator.T, np.ones(users + 1)])
    states = np.linalg.lstsq(system, np.append(np.zeros(users + 1), 1.0), rcond=None)[0]
    queue = machine_repairman(users, think, rate, servers)
    numbers = np.arange(users + 1)
    assert queue.mean_number == pytest.approx(states @ numbers, rel=1e-6, abs=1e-9)
    assert queue.throughput == pytest.approx(states[1:] @ down, rel=1e-6)
    assert queue.idle_probability == pytest.approx(states[0], rel=1e-6, abs=1e-9)
    assert queue.mean_time == pytest.approx(queue.mean_number / queue.throughput, rel=1e-6)


def test_machine_repairman_does_not_overflow_with_thousands_of_users() -> None:
    queue = machine_repairman(5000, 1.0, 10.0)
    assert queue.throughput == pytest.approx(10.0)
    assert queue.mean_time == pytest.approx(499.0)
    assert queue.idle_probability == 0.0


def test_machine_repairman_needs_a_think_time_above_0() -> None:
    with pytest.raises(ValueError, match="think_time=0"):
        machine_repairman(3, 0, 1.0)


@given(rate=st.floats(0.0, 0.95))
def test_mg1_with_exponential_service_equals_mm1(rate: float) -> None:
    assert mg1(rate, 1.0, 1.0) == pytest.approx(mmc(rate, 1.0, 1))
    assert mg1(rate, 1.0, 0.0).mean_wait == pytest.approx(mmc(rate, 1.0, 1).mean_wait / 2)
    assert processor_sharing(rate, 1.0) == pytest.approx(mmc(rate, 1.0, 1).mean_time)


def test_processor_sharing_time_is_proportional_to_the_work() -> None:
    assert processor_sharing(1.0, 0.5, work=3.0) == 6.0
    assert processor_sharing(1.0, 0.5, work=0.0) == 0.0


def test_overload_of_a_single_server_is_rejected() -> None:
    with pytest.raises(
        ValueError, match=r"arrival_rate=2.0 times mean_service=0.5 must be less than 1"
    ):
        mg1(2.0, 0.5, 1.0)
