"""Models of sampled traces, against queues that are computed here from all requests."""

import numpy as np
import pytest

from foundation_lab import lab
from foundation_lab.errors import InvalidFile
from foundation_lab.learning.limits.search import Quality
from foundation_lab.learning.system import System
from tests.learning.by_hand import MS, first_come_first_served, request, traces
from tests.learning.traced import CLIENT, SERVER, World, entry

SECONDS = 240


def load(rate, burst, seed=1):
    """Return arrivals and works in ms; the rate is `burst` times as high for 6 s in every 30."""
    random = np.random.default_rng(seed)
    times = np.sort(random.uniform(0, SECONDS, round(rate * burst * SECONDS)))
    kept = times[(times % 30 < 6) | (random.random(len(times)) < 1 / burst)]
    return kept * 1000, random.gamma(4, 50, len(kept))


def learned(rows, sample_rate=0.2, **fields):
    """Return the system in a sample of the arrivals, begins and ends of calls to api."""
    random = np.random.default_rng(2)
    roots = []
    for number, (sent, begin, end) in enumerate(rows):
        way = 1 + random.exponential(0.3)
        times = {"sent": sent, "received": end + way + 1, "is_timed_by_caller": True}
        own = {key: value(number) for key, value in fields.items()}
        call = request(begin + way, end + way, "api.get", **times, **own)
        if random.random() < sample_rate:
            roots.append(request(sent, end + way + 2, "web.get", call))
    return System(traces(*roots), Quality(sample_rate, is_imported=True))


def p95(arrivals, works, workers):
    rows = np.array(first_come_first_served(arrivals, works, workers))
    return np.quantile(rows[:, 2] - rows[:, 0], 0.95)


@pytest.mark.parametrize(("workers", "rate", "burst"), [(1, 3.5, 1), (4, 16, 1), (4, 8, 2.8)])
def test_waits_before_spans_give_the_workers_and_a_load_that_repeats_them(workers, rate, burst):
    arrivals, works = load(rate, burst)
    system = learned(first_come_first_served(arrivals, works, workers))
    assert (system.workers["api"].number, system.workers["api"].basis) == (workers, "estimated")
    networks = [plan.stages[0][0][0].network for plan in system.plans["web.get"]]
    assert max(networks) < 25 * MS

    described = system.load(None)["web_get"]["arrivals"]
    intervals = np.repeat(np.arange(len(described["counts"])), described["counts"])
    offsets = np.random.default_rng(3).random(len(intervals))
    modelled = np.sort(intervals + offsets) * described["interval"] * 1000
    for number in (workers, 2 * workers):
        forecast = p95(modelled, np.resize(works, len(modelled)), number)
        assert forecast == pytest.approx(p95(arrivals, works, number), rel=0.25)


def test_bursts_lie_where_they_were():
    system = learned(first_come_first_served(*load(8, 2.8), 4))
    described = system.load(None)["web_get"]["arrivals"]
    rates = np.array(described["counts"]) / described["interval"]
    phases = (np.arange(len(rates)) + 0.5) * described["interval"] % 30
    assert rates[(phases > 1) & (phases < 5)].mean() == pytest.approx(8 * 2.8, rel=0.15)
    assert rates[phases > 12].mean() == pytest.approx(8, rel=0.15)


def test_replicas_share_the_workers_that_their_waits_show():
    arrivals, works = load(8, 2.8)
    halves = [first_come_first_served(arrivals[n::2], works[n::2], 2) for n in (0, 1)]
    rows = sorted(halves[0] + halves[1])
    workers = learned(rows, instance=lambda number: f"pod{number % 2}").workers["api"]
    assert (workers.number, workers.replicas) == (4, 2)


@pytest.mark.parametrize(("delay", "has_fixed_waits"), [(2, False), (100, True)])
def test_network_that_ignores_the_load_is_no_queue(delay, has_fixed_waits):
    arrivals, works = load(8, 2.8)
    begins = arrivals + np.random.default_rng(4).exponential(delay, len(arrivals))
    system = learned(np.c_[arrivals, begins, begins + works].tolist())
    assert system.workers["api"].number is None
    assert system.workers["api"].has_fixed_waits == has_fixed_waits
    assert system.bursts is None


def test_workers_are_refused_where_waits_may_be_in_the_recorded_times():
    def far_away(visit):
        with visit.span("GET", CLIENT) as client:
            yield client.sleep(0.1, 1)
            with client.span("get", SERVER, "api") as server:
                yield server.sleep(0.1)

    model = World(entry(far_away), rate=2, count=40).learned(sample_rate=0.5)
    assert any("you cannot set the workers of this service" in each for each in model.remarks())
    with pytest.raises(InvalidFile, match=r"services.api.workers: workers has no effect"):
        lab.run(model, overrides="services.api.workers=8")
    lab.run(model, overrides=["services.api.workers=8", "learned.fixed_waits=[]"], until=1)
