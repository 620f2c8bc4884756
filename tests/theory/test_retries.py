"""Retries and hedges compared with closed forms and with Brooker's simulation of jitter.

Each case has its own seed. Estimates must be within 3.3 standard errors (99.9 %) of the theory.
"""

from __future__ import annotations

import math
import statistics
from contextlib import suppress
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import BackendError, Simulation
from foundation_lab.services import (
    Hedge,
    Retry,
    decorrelated_backoff,
    exponential_backoff,
    fixed_backoff,
)
from tests.theory.cases import slow_but_first

if TYPE_CHECKING:
    from collections.abc import Generator


CALLS = 20_000
RUNS = 40
"""Repetitions of the contention; enough for a mean within 1 % of the expected value."""


@slow_but_first("most", [3, 1, 6])
@slow_but_first("failure", [0.5, 0.1, 0.9])
def test_retry_attempts_follow_a_truncated_geometric_distribution(
    failure: float, most: int
) -> None:
    """With failure probability q: E[attempts] = (1 - q^n) / (1 - q) and P(success) = 1 - q^n."""
    sim = Simulation(seed=31)
    chance = sim.stream("chance")
    retry = Retry(sim, "orders", max_attempts=most, backoff=fixed_backoff(0))

    def attempt() -> None:
        if chance.random() < failure:
            raise BackendError

    def callers() -> Generator[Any, Any, None]:
        for _ in range(CALLS):
            with suppress(BackendError):
                yield from retry.call(attempt)

    sim.process(callers())
    sim.run()
    starts = sim.recording.frame(Retry.AttemptStart)["attempt"]
    succeeded = sim.recording.counts.get("foundation.retry.attempt_success", 0)
    probability = [failure ** (k - 1) * (1 - failure) for k in range(1, most)]
    probability.append(failure ** (most - 1))
    mean = (1 - failure**most) / (1 - failure)
    assert mean == pytest.approx(sum(k * p for k, p in enumerate(probability, 1)))
    variance = sum((k - mean) ** 2 * p for k, p in enumerate(probability, 1))
    assert len(starts) / CALLS == pytest.approx(mean, abs=3.3 * math.sqrt(variance / CALLS) + 1e-9)
    good = 1 - failure**most
    error = math.sqrt(good * (1 - good) / CALLS)
    assert succeeded / CALLS == pytest.approx(good, abs=3.3 * error)


@slow_but_first("delay", [0.5, 0.0, 2.0])
def test_mean_hedged_latency_agrees_with_the_closed_form(delay: float) -> None:
    """Mean of up to three attempts: m (1 - a + a (1 - a^2) / 2 + a^3 / 3), a = exp(-delay / m).

    Answers arrive at the rate 1 / m until the second attempt, 2 / m until the third, then 3 / m.
    The second attempt is sent with probability a, the third with a^3.
    """
    sim = Simulation(seed=32)
    latency = sim.stream("latency")
    hedge = Hedge(sim, "orders", delay=delay, max_attempts=3)

    def callers() -> Generator[Any, Any, None]:
        for _ in range(CALLS):
            yield from hedge.call(lambda: sim.sleep(latency.expovariate(1.0)))

    sim.process(callers())
    sim.run()
    durations = list(sim.recording.frame(Hedge.Won)["duration"])
    a = math.exp(-delay)
    mean = 1 - a + a * (1 - a**2) / 2 + a**3 / 3
    error = statistics.stdev(durations) / math.sqrt(CALLS)
    assert statistics.mean(durations) == pytest.approx(mean, abs=3.3 * error)
    sent = sim.recording.frame(Hedge.AttemptStarted)["attempt"]
    for attempt, share in ((2, a), (3, a**3)):
        bound = 3.3 * math.sqrt(share * (1 - share) / CALLS)
        assert (sent == attempt).sum() / CALLS == pytest.approx(share, abs=bound)


@slow_but_first("delay", [0.5, 0.0, 2.0])
def test_hedged_latency_distribution_agrees_with_the_closed_form(
    delay: float,
) -> None:
    """With mean 1 and two attempts: P(T > t) = exp(-t) up to the delay d, then exp(-t - (t - d)).

    The extra load is the share of calls that send a second attempt, P(latency > d) = exp(-d).
    """
    sim = Simulation(seed=33)
    latency = sim.stream("latency")
    hedge = Hedge(sim, "orders", delay=delay)

    def callers() -> Generator[Any, Any, None]:
        for _ in range(CALLS):
            yield from hedge.call(lambda: sim.sleep(latency.expovariate(1.0)))

    sim.process(callers())
    sim.run()
    durations = sim.recording.frame(Hedge.Won)["duration"]
    for t in (0.1, 0.25, 0.5, 1.0, 2.0, 3.0):
        longer = math.exp(-t - max(0.0, t - delay))
        bound = 3.3 * math.sqrt(longer * (1 - longer) / CALLS)
        assert (durations > t).sum() / CALLS == pytest.approx(longer, abs=bound)
    extra = sim.recording.frame(Hedge.AttemptStarted).height / CALLS - 1
    bound = 3.3 * math.sqrt(math.exp(-delay) * (1 - math.exp(-delay)) / CALLS)
    assert extra == pytest.approx(math.exp(-delay), abs=bound + 1e-9)


def contend(seed: int, backoff, jitter: str) -> int:
    """Return the number of writes until each of 100 clients has updated the row once.

    This is the model of Brooker's simulator: one row with a version. A client reads the row and
    writes it back; the write fails if another client has written in between. Each of the four
    messages takes the absolute value of a normal variate with mean 10 ms and deviation 2 ms.
    """
    sim = Simulation(seed=seed)
    network = sim.stream("network")
    version = writes = 0
    retry = Retry(sim, "row", max_attempts=10**6, backoff=backoff, jitter=jitter)

    def message() -> float:
        return abs(network.normalvariate(0.010, 0.002))

    def update() -> Generator[Any, Any, None]:
        nonlocal version, writes
        yield message()
        seen = version
        yield message()
        yield message()
        writes += 1
        conflict = seen != version
        version += not conflict
        yield message()
        if conflict:
            raise BackendError

    for _ in range(100):
        sim.process(retry.call(update))
    sim.run()
    assert version == 100
    return writes


@slow_but_first(
    "backoff, jitter, writes, runs",
    {
        "full": (exponential_backoff(0.010, cap=2), "full", 796, 8),
        "no backoff": (fixed_backoff(0), "none", 2426, RUNS),
        "no jitter": (exponential_backoff(0.010, cap=2), "none", 1863, RUNS),
        "equal": (exponential_backoff(0.010, cap=2), "equal", 812, RUNS),
        "decorrelated": (decorrelated_backoff(0.005, cap=2), "none", 1000, RUNS),
    },
)
def test_number_of_contending_writes_agrees_with_brookers_simulation(
    backoff, jitter: str, writes: int, runs: int
) -> None:
    """Source: "Exponential Backoff and Jitter", AWS Architecture Blog, 2015: base 5 ms, cap 2 s.

    The first delay in the article is 2 * base, because it counts retries from 1.
    """
    counts = [contend(seed, backoff, jitter) for seed in range(runs)]
    assert statistics.mean(counts) == pytest.approx(writes, rel=0.02)
