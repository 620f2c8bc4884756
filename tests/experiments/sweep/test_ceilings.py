"""The interval of a latency stays below the timeout that no success can exceed."""

import math
from functools import partial

import pytest

from foundation_lab import Backend, Simulation, Timeout, Workload, exponential, lab, poisson
from foundation_lab.analytics.run_metrics.ceilings import ceiling_of
from foundation_lab.experiments.sweep.results import Results


def busy(seed, limit=0.8, how="policy", keep="events"):
    """An M/M/1 queue at 90 % utilisation, whose tail comes from a few bursts."""
    sim = Simulation(seed, keep=keep)
    db = Backend(sim, "db", service_time=exponential(0.03))
    timeout = Timeout(sim, "limit", limit)

    def with_deadline():
        with sim.deadline(limit):
            yield from db.request()

    def before_the_work():
        yield from timeout.call(lambda: sim.timeout(0.004 * sim.stream("lookup").random()))
        yield from db.request()

    calls = {
        "policy": lambda: timeout.call(db.request),
        "deadline": with_deadline,
        "elsewhere": before_the_work,
        "none": db.request,
    }
    Workload(sim, "web", poisson(30), calls[how])
    return sim


def swept(seeds=3, **values):
    return lab.sweep(busy, [values], seeds=seeds, until=30, workers=0, progress=False)


def high(results, metric="p99"):
    return results.summary(metric)["high"].item()


@pytest.mark.parametrize("keep", ["events", "aggregates"])
@pytest.mark.parametrize("how", ["policy", "deadline"])
def test_interval_ends_at_a_timeout_that_requests_reach(how, keep):
    results = swept(how=how, keep=keep)
    assert results.frame["success"].min() < 1
    assert [high(results, name) for name in ("p99", "web.p99")] == pytest.approx([0.8, 0.8])


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_interval_ends_at_a_timeout_that_no_request_reached(keep):
    free = swept(how="none")
    limit = (free.frame["max"].max() + high(free)) / 2
    results = swept(limit=limit, keep=keep)
    assert results.frame["success"].min() == 1
    assert high(results) == pytest.approx(limit)


@pytest.mark.parametrize("metric", ["mean", "max"])
def test_other_latencies_have_the_same_ceiling(metric):
    assert high(swept(seeds=2), metric) <= 0.8 + 1e-9


def test_timeout_on_a_part_of_the_request_is_no_ceiling():
    assert high(swept(how="elsewhere", limit=5)) == high(swept(how="elsewhere", limit=1)) > 1


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_timeouts_that_are_quicker_than_successes_are_no_ceiling(keep):
    (run,) = swept(seeds=1, how="elsewhere", limit=0.003, keep=keep).runs[0].finished
    assert run.total.timeout
    assert ceiling_of([run], "web") == math.inf


def test_a_slower_success_in_another_run_refutes_the_ceiling():
    limited, free = (swept(how=how).runs[0].finished for how in ("policy", "none"))
    assert ceiling_of(limited, "web") == pytest.approx(0.8)
    assert ceiling_of([*limited, *free], "web") == math.inf


@pytest.mark.parametrize(("second", "expected"), [(2, 2), (None, math.inf)])
def test_all_requests_have_the_highest_ceiling_of_their_clients(second, expected):
    def two_clients(seed):
        sim = Simulation(seed)
        for name, limit in (("web", 1), ("batch", second)):
            call = Backend(sim, f"{name}_db", service_time=exponential(0.01)).request
            if limit:
                call = partial(Timeout(sim, f"{name}_limit", limit).call, call)
            Workload(sim, name, poisson(5), call)
        return sim

    runs = lab.sweep(two_clients, seeds=2, until=5, workers=0, progress=False).runs[0].finished
    assert [ceiling_of(runs, stream) for stream in ("web", "")] == [1, expected]


def test_percentiles_and_saved_results_have_the_ceiling(tmp_path):
    results = swept()
    assert lab.percentiles(results).frame["p99_high"].item() == pytest.approx(0.8)
    assert high(Results.load(results.save(tmp_path / "saved"))) == pytest.approx(0.8)
