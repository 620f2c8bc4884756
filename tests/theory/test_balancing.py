"""Load balancing compared with the supermarket model, and the effect of a slow host.

The supermarket model (Mitzenmacher, "The power of two choices in randomized load balancing", 1996;
Vvedenskaya, Dobrushin and Karpelevich, 1996): n queues of one exponential server each, arrivals at
the rate rho * n, each of which joins the shortest of d queues drawn at random. As n grows, the
fraction of queues with at least k customers approaches rho^((d^k - 1) / (d - 1)); with one choice
it is rho^k, as in M/M/1.
"""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING

import polars as pl
import pytest

from foundation_lab import Simulation, Workload, exponential, poisson
from foundation_lab.analytics import batch_means, confidence_interval
from foundation_lab.faults import SlowDown, inject
from foundation_lab.services import Backend, LoadBalancer
from foundation_lab.telemetry import events
from tests.theory.cases import agrees

if TYPE_CHECKING:
    from collections.abc import Generator
    from typing import Any

HOSTS = 100
RHO = 0.9
WARM_UP = 500.0
UNTIL = 2100.0
"""Seconds; the mean service time is one second."""

SHORT = {"warm_up": 80, "until": 330}


@cache
def lengths(
    algorithm: str, seed: int, warm_up: float = WARM_UP, until: float = UNTIL
) -> tuple[list[float], dict[int, list[float]]]:
    """Return the mean queue length at every second, and by k the share of queues of at least k."""
    sim = Simulation(seed=seed, keep="aggregates")
    hosts = [Backend(sim, f"h{n}", service_time=exponential(1)) for n in range(HOSTS)]
    balancer = LoadBalancer(sim, "web", hosts, algorithm=algorithm)
    Workload(sim, "customers", poisson(RHO * HOSTS), balancer.request)
    means: list[float] = []
    tails: dict[int, list[float]] = {k: [] for k in range(1, 6)}

    def look() -> Generator[Any, Any, None]:
        yield warm_up
        while True:
            now = [host.serving + host.waiting for host in hosts]
            means.append(sum(now) / HOSTS)
            for k, shares in tails.items():
                shares.append(sum(length >= k for length in now) / HOSTS)
            yield 1.0

    sim.process(look(), daemon=True)
    # With least_loaded, a shorter run is enough, because queues reach their steady state quickly.
    sim.run(until=min(900, until) if algorithm == "least_loaded" else until)
    sim.check_invariants()
    return means, tails


def supermarket(k: int, choices: int = 2) -> float:
    """Return the fraction of queues with at least k customers."""
    exponent = k if choices == 1 else (choices**k - 1) / (choices - 1)
    return float(RHO**exponent)


def test_short_run_with_two_choices_agrees_with_the_supermarket_model() -> None:
    _, tails = lengths("power_of_two", 1, **SHORT)
    assert all(agrees(tails[k], supermarket(k), 0.8, 10) for k in (1, 2, 3))


@pytest.mark.parametrize("k", range(1, 6))
@pytest.mark.parametrize(
    ("algorithm", "choices", "seed"), [("random", 1, 2), ("power_of_two", 2, 1)], ids=["one", "two"]
)
@pytest.mark.trials
def test_queue_length_distribution_agrees_with_the_supermarket_model(
    algorithm: str, choices: int, seed: int, k: int
) -> None:
    _, tails = lengths(algorithm, seed)
    assert agrees(tails[k], supermarket(k, choices), 0.8, 20)


@pytest.mark.trials
def test_mean_queue_length_agrees_with_the_supermarket_model() -> None:
    two = sum(supermarket(k) for k in range(1, 60))
    assert two == pytest.approx(2.353, abs=0.001)
    assert agrees(lengths("power_of_two", 1)[0], two, 0.8, 20)
    assert agrees(lengths("random", 2)[0], RHO / (1 - RHO), 0.8, 20)


@pytest.mark.parametrize(
    "period", [SHORT, pytest.param({}, marks=pytest.mark.trials)], ids=["short", "long"]
)
def test_more_choices_give_shorter_queues(period: dict[str, float]) -> None:
    best, two, one = (
        confidence_interval(batch_means(lengths(algorithm, seed, **period)[0]), confidence=0.999)
        for algorithm, seed in (("least_loaded", 3), ("power_of_two", 1), ("random", 2))
    )
    assert best.high < two.low
    assert two.high < one.low


# -- a host that is slow but available -------------------------------------------------------------


@cache
def gray(algorithm: str, factor: float = 10) -> tuple[float, float]:
    """Return the 99th percentile of latency in seconds, and the slow host's share of requests."""
    sim = Simulation(seed=5)
    hosts = [Backend(sim, name, service_time=exponential(0.02), concurrency=8) for name in "abcde"]
    inject(sim, hosts[0], [SlowDown(service="a", start=0, factor=factor)])
    balancer = LoadBalancer(sim, "web", hosts, algorithm=algorithm)
    Workload(sim, "customers", poisson(250), balancer.request)
    sim.run(until=60)
    done = sim.recording.frame(events.request.Finished).filter(pl.col("time") > 10)
    shares = sim.recording.frame(LoadBalancer.Picked)["host"].value_counts(normalize=True)
    slow = dict(shares.rows()).get("a", 0.0)
    return float(done["duration"].quantile(0.99) or 0.0), slow


def test_only_load_aware_algorithms_tolerate_a_slow_host() -> None:
    """One of five hosts is ten times slower: it can serve 40 requests per second, not its 50."""
    healthy, _ = gray("round_robin", factor=1)
    assert healthy < 0.1
    for blind in ("round_robin", "random"):
        slow, share = gray(blind)
        assert slow > 50 * healthy
        assert share == pytest.approx(0.2, abs=0.01)
    for looking in ("power_of_two", "least_loaded"):
        slow, share = gray(looking)
        assert slow < 4 * healthy
        assert 0.03 < share < 0.07
    slow, share = gray("peak_ewma")
    assert slow < 1.3 * healthy
    assert share < 0.02
