"""The bursts that the waits of a sample show, on numbers written by hand."""

import numpy as np
import pytest

from foundation_lab.learning.limits.workers import InferredWorkers
from foundation_lab.learning.load import bursts
from foundation_lab.learning.load.bursts import Bursts, find_bursts
from tests.learning.by_hand import MS, request, traces

ONE = InferredWorkers(1, 1, "estimated")


@pytest.fixture(autouse=True)
def _short_simulations(monkeypatch):
    monkeypatch.setattr(bursts, "_SIMULATED", 200)


def waiting(wait):
    """Return ten requests, one a second, that wait some milliseconds for 100 ms of work."""
    starts = range(0, 10_000, 1000)
    return traces(*(request(each, each + wait + 100, begin=each + wait) for each in starts))


def test_bursts_are_those_of_the_service_with_the_longest_waits():
    services = {"api": waiting(0), "db": waiting(11)[:9], "mail": waiting(5)}
    found = find_bursts(services, dict.fromkeys(services, ONE), 10, 0.5)
    assert (found.service, found.traces, len(found.factors)) == ("db", set(range(9)), 5)


@pytest.mark.parametrize(
    ("wait", "workers", "sample_rate"),
    [(9, ONE, 0.5), (50, InferredWorkers(None, 1, "unknown"), 0.5), (50, ONE, 10 / 250_001)],
)
def test_bursts_need_waits_a_limit_and_a_moderate_load(wait, workers, sample_rate):
    assert find_bursts({"db": waiting(wait)}, {"db": workers}, 10, sample_rate) is None


def test_load_that_waits_too_long_even_if_steady_is_lowered_by_two_standard_errors():
    found = find_bursts({"db": waiting(11)}, {"db": ONE}, 10, 0.05)
    assert found.factors == pytest.approx([1 - 2 / 10**0.5] * 6)


def test_burst_is_placed_where_the_waits_grow():
    waits = [0] * 20 + [500, 1000, 1500, 1500, 1000, 500] + [0] * 14
    requests = [
        request(1000 * n, 1000 * n + wait + 100, begin=1000 * n + wait)
        for n, wait in enumerate(waits)
    ]
    factors = find_bursts({"db": traces(*requests)}, {"db": ONE}, 40, 0.2).factors
    assert factors.argmax() in {10, 11}  # 21 intervals, so these lie between 19 s and 23 s
    assert factors.max() > 2
    assert factors.mean() == pytest.approx(1)


def test_arrivals_are_whole_counts_with_the_total_of_the_factors():
    found = Bursts("db", set(), np.array([0.34, 0.34, 0.34, 3]))
    assert found.arrivals(np.arange(8) * 1000 * MS, 8, 0.5) == {
        "kind": "counts",
        "interval": 2,
        "repeats": True,
        "counts": [1, 2, 1, 12],
    }


def test_steady_counts_follow_a_table_of_rates(monkeypatch):
    monkeypatch.setattr(bursts, "estimate_rates", lambda *_: {"table": [[0, 1], [3, 10], [6, 99]]})
    assert bursts._steady_counts([], np.array([0, 2, 4, 6]), 1).tolist() == [2, 11, 20]


@pytest.mark.parametrize(("steady", "counts"), [(15, [26, 14, 10, 10]), (5, [13, 7, 0, 0])])
def test_arrivals_are_the_served_requests_plus_the_growth_of_the_queue(steady, counts):
    # Each of the first two intervals serves 20 requests, while a queue of 6 comes and goes. A wait
    # of 5 ms is noise. The other intervals share what is left of the total, if anything.
    waits = np.array([0, 0.3, 0.6, 0.3, 0, 0.005, 0])
    curve = bursts._WaitCurve(np.arange(7), waits, service_time=0.1)
    found = curve.counts(np.arange(0, 9, 2), np.full(4, steady), capacity=10)
    assert found == pytest.approx(counts)


def test_replicas_take_turns_and_their_workers_serve_in_order(monkeypatch):
    monkeypatch.setattr(bursts, "_SIMULATED", 9)
    queue = bursts._Queue(np.array([0, 1e-9]), np.array([1.0, 5.0]), workers=2, replicas=2)
    assert queue.waits(np.array([5.0])) == pytest.approx([0, 0, 1, 2, 5], abs=1e-6)
