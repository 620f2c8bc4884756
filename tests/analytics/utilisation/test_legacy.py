"""Without facts on resources, their figures come from the events and the scenario."""

from functools import partial

import msgspec
import pytest

import foundation_lab as fl
from foundation_lab import analytics
from tests.analytics.utilisation.stations import holder, served
from tests.captions import caption_of


def usage_without_facts(sim, **services):
    sim.run(until=10)
    run = sim.recording
    run.facts = msgspec.structs.replace(run.facts, resources=(), scenario={"services": services})
    return analytics.resource_usage(run)


@pytest.mark.parametrize(
    ("kind", "options"),
    [
        ("backend", {"concurrency": 1}),
        ("bulkhead", {"kind": "bulkhead", "max_concurrent": 1}),
        ("pool", None),
        ("server", None),
    ],
)
def test_the_capacity_is_read_from_the_scenario_or_the_events(kind, options):
    usage = usage_without_facts(served(kind, 1, [(1, 2), (2, 2)]), it=options)
    assert usage["capacity", "utilisation", "mean_queue"].rows() == [(1, 0.4, 0.1)]


@pytest.mark.parametrize("kind", ["pool", "bulkhead"])
def test_a_slot_that_was_never_released_is_held_to_the_end(kind):
    sim = served(kind, 9, [(0.1, 0.7), (1, 2), (1, 99), (6, 99), (6, 99)])
    sim.process(holder(sim, kind, "other", 1)(lambda: sim.sleep(5)))
    levels = dict(usage_without_facts(sim)["resource", "mean_level"].rows())
    assert levels == pytest.approx({"it": (0.7 + 2 + 9 + 4 + 4) / 10, "other": 0.5})


def test_a_connection_is_held_only_until_its_pool_goes_down():
    sim = fl.Simulation()
    pool = fl.ConnectionManager(sim, "db", size=1)
    fl.Workload(sim, "users", fl.timestamps([1]), lambda: pool.call(lambda: sim.sleep(99)))
    sim.call_in(2, fl.Backend(sim, "db", service_time=1).kill)
    sim.call_in(4, pool.kill)
    assert usage_without_facts(sim)["mean_level"].to_list() == [0.3]


def test_abandoned_requests_leave_the_figures_of_a_backend_unknown():
    sim = served("backend", 1, [(0, 1), (2, 50), (3, 1)], patience=2)
    usage = usage_without_facts(sim, it={"concurrency": 1})
    assert usage["capacity", "utilisation", "is_bottleneck"].rows() == [(1, None, None)]
    assert "how busy it was" in caption_of(usage)


def test_a_pool_counts_from_its_creation_and_releases_only_its_own_connections():
    sim = fl.Simulation()
    sim.run(until=2)
    for name, seconds in {"a": 2, "b": 99, "c": 4}.items():
        sim.process(holder(sim, "pool", name, 1)(partial(sim.sleep, seconds)))
    assert usage_without_facts(sim)["resource", "mean_level"].rows() == [
        ("a", 0.25),
        ("b", 1),
        ("c", 0.5),
    ]
