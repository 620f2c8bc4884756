"""A resource's capacity over time, as a cost and as the denominator of its utilisation."""

import msgspec
import pytest
import simpy

import foundation_lab as fl
from foundation_lab import analytics, lab
from foundation_lab.analytics.utilisation import legacy
from foundation_lab.reporting import summarise


def shop(seed=1, slots=2, down=None, keep="events"):
    sim = fl.Simulation(seed, keep=keep)
    db = fl.Backend(sim, "db", service_time=0.25, concurrency=slots)
    fl.Workload(sim, "users", fl.poisson(10), db.request)
    if down is not None:
        fl.inject(sim, db, fl.Crash(), when=fl.Window(start=10, duration=down))
    return sim


def fleet(seed=1, crash=None, kind="backend", keep="events"):
    """Replicas with 2 slots: one throughout, and two more from 25 s until 60 s."""
    sim = fl.Simulation(seed, keep=keep)

    def make(name):
        if kind == "server":
            return fl.Server(sim, name, workers=2)
        return fl.Backend(sim, name, service_time=0.5, concurrency=2)

    web = fl.ReplicaSet(sim, "web", make, start_time=5, restart=False)
    if kind == "backend":
        fl.Workload(sim, "users", fl.timestamps(range(1, 50)), web.request)
    sim.call_at(20, lambda: web.scale(3))
    sim.call_at(60, lambda: web.scale(1))
    if crash is not None:
        sim.call_at(55, lambda: web.backends()[crash].kill())  # noqa: PLW0108  (looked up at 55 s)
    return sim


def workers(seed=1, keep="events"):
    """Four slots until 10 s, none until 30 s, and then one, which crashes for good at 50 s."""
    sim = fl.Simulation(seed, keep=keep)
    jobs = fl.Queue(sim, "jobs")
    worker = fl.Consumer(sim, "worker", jobs, lambda _: sim.sleep(1), concurrency=4)
    fl.Workload(sim, "users", fl.timestamps([1, 2, 35]), lambda: jobs.publish("job"))
    sim.call_at(10, lambda: worker.resize(0))
    sim.call_at(30, lambda: worker.resize(1))
    sim.call_at(50, worker.kill)
    return sim


def pooled(seed=1, keep="events"):
    sim = fl.Simulation(seed, keep=keep)
    manager = fl.ConnectionManager(sim, "pg", size=3, max_overflow=2)
    fl.inject(sim, manager, fl.Crash(), when=fl.Window(start=10, duration=999))
    return sim


def swept(model, name, keep, **overrides):
    settings = {key: [value] for key, value in (overrides | {"keep": keep}).items()}
    results = lab.sweep(model, settings, until=100, seeds=[1], metrics=name, workers=0)
    return results.frame[name].item()


def observed(run, name, **period):
    return summarise(run.with_objectives(at_most={name: 1}, **period)).objectives[0].observed


@pytest.mark.parametrize("keep", ["events", "aggregates"])
@pytest.mark.parametrize(
    ("model", "overrides", "resource", "expected"),
    [
        (shop, {}, "db", 200),
        (shop, {"down": 20}, "db", 200),
        (shop, {"down": 999}, "db", 200),
        (pooled, {}, "pg", 500),
        (workers, {}, "jobs", 4 * 10 + 70),
        (fleet, {}, "web-2", 2 * 35),
        (fleet, {}, "web", 2 * (100 + 35 + 35)),
        (fleet, {"kind": "server"}, "web", 2 * (100 + 35 + 35)),
        (fleet, {"crash": 0}, "web-1", 200),
        (fleet, {"crash": 2}, "web-3", 2 * 35),
    ],
)
def test_slots_count_while_they_exist(model, overrides, resource, expected, keep):
    assert swept(model, f"{resource}.slot_seconds", keep, **overrides) == pytest.approx(expected)


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_utilisation_covers_the_whole_run_after_a_crash(keep):
    never, late = (swept(shop, "db.utilisation", keep, down=down) for down in (999, 89.999))
    assert never == pytest.approx(late, abs=1e-4)
    assert never < 0.1


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_a_replica_set_is_utilised_while_its_replicas_exist(keep):
    assert swept(fleet, "web.utilisation", keep) == pytest.approx(49 * 0.5 / 340)


def test_a_period_has_only_its_own_slots():
    run = lab.run(fleet, until=100)
    assert analytics.resource_usage(run, start=50, end=80)["slot_seconds"].to_list() == [60, 20, 20]
    assert analytics.resource_usage(run.between(50, 80))["slot_seconds"].to_list() == [60, 20, 20]
    assert observed(run, "web.slot_seconds", start=50, until=80) == 100
    assert observed(run, "web.slot_seconds", start=0, until=20) == 40
    assert observed(run, "web-2.utilisation", start=70, until=80) is None


def test_a_warm_up_is_left_out():
    run = lab.run(fleet, until=100, warm_up=50)
    assert observed(run, "web.slot_seconds") == 2 * (50 + 10 + 10)
    name = "web.slot_seconds"
    results = lab.sweep(fleet, until=100, warm_up=50, seeds=[1], metrics=name, workers=0)
    assert results.frame[name].item() == 140


def test_older_recordings_have_their_replicas_in_events():
    run = lab.run(fleet, until=100)
    older = tuple(
        msgspec.structs.replace(each, replica_set=None, removed_at=None)
        for each in run.facts.resources
    )
    found = [(each.replica_set, each.removed_at) for each in legacy.with_replicas(older, run)]
    assert found == [("web", None), ("web", 60), ("web", 60)]


def test_unlimited_slots_have_no_cost():
    sim = fl.Simulation(1)
    fl.Server(sim, "api", workers=None)
    assert analytics.resource_usage(lab.run(sim, until=5))["slot_seconds"][0] is None


def clinic(seed=1):
    env = simpy.Environment()
    nurse, beds, gauze = simpy.Resource(env, 2), simpy.Store(env), simpy.Container(env, 9, 9)
    beds.role, beds.items = "pool", ["a", "b", "c"]

    def shift():
        yield nurse.request() & nurse.request() & beds.get() & gauze.get(1)
        yield env.timeout(40)
        nurse._capacity = 1
        nurse.request()
        yield env.timeout(99)

    env.process(shift())
    env.run(until=100)
    return env


def test_simpy_resources_and_pools_have_slots():
    usage = analytics.resource_usage(lab.run(clinic))
    costs = dict(usage["resource", "slot_seconds"].iter_rows())
    assert costs == {"nurse": 2 * 40 + 60, "beds": 300, "gauze": None}
    results = lab.sweep(clinic, seeds=[1], warm_up=30, metrics="nurse.slot_seconds", workers=0)
    assert results.frame["nurse.slot_seconds"].item() == 2 * 10 + 60


def test_best_finds_the_cheapest_setting_that_meets_the_objectives():
    def promised(seed=1, slots=2):
        sim = shop(seed, slots)
        sim.add_objectives(at_most={"users.p99": 2})
        return sim

    options = {"until": 60, "seeds": 3, "workers": 0}
    settings = {"slots": [1, 2, 4, 8]}
    assert lab.sweep(promised, settings, **options).best("db.slot_seconds").settings == [
        {"slots": 4}
    ]
    results = lab.sweep(shop, settings, **options)
    assert results.best("db.slot_seconds", at_most={"p99": 2}).settings == [{"slots": 4}]
    assert results.best("db.slot_seconds").settings == [{"slots": 1}]


def test_crashed_consumer_is_idle_while_another_works():
    sim = fl.Simulation()
    jobs = fl.Queue(sim, "jobs")
    first, _ = (fl.Consumer(sim, name, jobs, lambda _: sim.sleep(1)) for name in ("a", "b"))
    fl.Workload(sim, "web", fl.timestamps(range(0, 60, 2)), lambda: jobs.publish("job"))
    sim.call_at(29.5, first.kill)
    sim.run(until=60)
    usage = analytics.resource_usage(sim.recording)
    assert usage["slot_seconds", "utilisation"].row(0) == pytest.approx((120, 0.25))
