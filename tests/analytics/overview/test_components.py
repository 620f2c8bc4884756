"""The overview shows each capacity or state that changes, in its tables, series and chart."""

import math

import numpy as np
import pytest
import simpy

import foundation_lab as fl
from foundation_lab import analytics, lab
from tests.analytics.overview.models import kiosk_run, rows_of, values
from tests.reporting.pages import sheets


def at(sim, time, action):
    def wait():
        yield sim.timeout(time)
        action()

    sim.process(wait())


def resized_consumer(seed=1, peak=6):
    sim = fl.Simulation(seed)
    jobs = fl.Queue(sim, "jobs")
    worker = fl.Consumer(sim, "worker", jobs, lambda message: sim.sleep(0.5), concurrency=0)
    fl.Workload(sim, "uploads", fl.constant_rate(1), lambda: jobs.publish("photo"))
    at(sim, 5, lambda: worker.resize(peak))
    at(sim, 12.5, lambda: worker.resize(2))
    return sim


def capacity_of(overview):
    return overview.resources.select("min_capacity", "mean_capacity", "max_capacity").rows()


def drawn(overview):
    """Return the distinct values of each line of the plot."""
    lines = (np.array(trace.y, float) for trace in overview.plot().data if trace.y is not None)
    return [set(line[~np.isnan(line)].tolist()) for line in lines]


def test_the_capacity_of_a_resized_consumer():
    run = lab.run(resized_consumer, until=20)
    found = lab.overview(run, window=5)
    assert values(found, "jobs", "mean_capacity") == [0, 6, 4, 2]
    assert capacity_of(found) == [(0, 3, 6)]
    assert analytics.resource_usage(run)["slot_seconds"].to_list() == [3 * 20]
    (row,) = rows_of(found, "Resources")
    assert (row["capacity"], row["mean capacity"]) == ("0–6", "3")
    assert {0, 6, 4, 2} in drawn(found)


def test_the_range_is_that_of_the_chosen_period():
    run = lab.run(resized_consumer, until=20)
    assert capacity_of(lab.overview(run, start=5, end=12.5)) == [(6, 6, 6)]
    assert capacity_of(lab.overview(run.between(10, 15))) == [(2, 4, 6)]


def test_a_constant_capacity_has_no_mean_in_the_table():
    (row,) = rows_of(lab.overview(kiosk_run(until=9)), "Resources")
    assert (row["capacity"], "mean capacity" in row) == ("2", False)


def test_each_run_has_its_own_capacity_and_a_sweep_spans_its_seeds():
    runs = {peak: lab.run(resized_consumer, until=20, overrides={"peak": peak}) for peak in (6, 10)}
    found = lab.overview(runs, window=5)
    assert [row["capacity"] for row in rows_of(found, "Resources")] == ["0–6", "0–10"]
    assert values(found, "jobs", "mean_capacity", run=10) == [0, 10, 6, 2]

    def by_seed(seed):
        return resized_consumer(seed, peak=6 + 4 * seed)

    pooled = lab.overview(lab.sweep(by_seed, seeds=2, until=20, workers=0, progress=False))
    assert capacity_of(pooled) == [(0, 3.75, 10)]
    results = lab.sweep(by_seed, seeds=2, until=12, workers=0)
    assert capacity_of(lab.overview(results, start=6)) == [(6, 8, 10)]


@pytest.mark.parametrize("kind", ["backend", "pool", "load_shedder"])
def test_the_capacity_of_a_resized_service(kind):
    sim = fl.Simulation(1)
    service = {
        "backend": lambda: fl.Backend(sim, "x", service_time=1, concurrency=2),
        "pool": lambda: fl.ConnectionManager(sim, "x", size=2),
        "load_shedder": lambda: fl.LoadShedder(sim, "x", max_concurrent=2),
    }[kind]()
    fl.Workload(sim, "web", fl.constant_rate(1), lambda: sim.sleep(0.1))
    at(sim, 5, lambda: service.resize(8))
    assert capacity_of(lab.overview(lab.run(sim, until=10))) == [(2, 5, 8)]


def test_the_capacity_of_an_adaptive_limiter_is_its_limit():
    sim = fl.Simulation(1)
    db = fl.Backend(sim, "db", service_time=0.5, concurrency=10)
    limiter = fl.AdaptiveLimiter(sim, "limit", lambda: fl.VegasLimit(5))
    fl.Workload(sim, "web", fl.constant_rate(40), lambda: limiter.call(db.request))
    run = lab.run(sim, until=10)
    lasting = run.frame(fl.AdaptiveLimiter.Changed).unique("time", keep="last")["limit"]
    low, _, high = capacity_of(lab.overview(run))[1]
    assert (low, high) == (5, lasting.max())


def test_the_capacity_of_simpy_resources():
    def visit():
        with desk.request() as turn:
            yield turn
            yield env.timeout(4)
        desk._capacity = 3
        beds.put("third")
        with desk.request() as turn:
            yield turn
            yield env.timeout(4)

    with lab.record() as runs:
        env = simpy.Environment()
        desk, beds, bin_ = simpy.Resource(env), simpy.Store(env), simpy.Store(env)
        beds.items, beds.role = ["first", "second"], "pool"
        bin_.put("paper")
        env.process(visit())
        env.run()
    found = lab.overview(runs[0])
    assert capacity_of(found) == [(1, 2, 3), (2, 2.5, 3), (math.inf, None, math.inf)]
    assert [row["capacity"] for row in rows_of(found, "Resources")] == ["1–3", "2–3", "—"]


def test_a_replica_set_has_a_row_of_its_own():
    def make(name):
        return fl.Backend(sim, name, service_time=0.1, concurrency=4)

    sim = fl.Simulation(1)
    web = fl.ReplicaSet(sim, "web", make, replicas=2, start_time=5)
    fl.Workload(sim, "users", fl.timestamps([1, 2]), web.request)
    at(sim, 5, lambda: web.scale(5))
    at(sim, 15, lambda: web.scale(1))
    found = lab.overview(lab.run(sim, until=20), window=5)
    assert values(found, "web", "mean_ready") == [2, 2, 5, 1]
    assert values(found, "web", "mean_desired") == [2, 5, 5, 1]
    assert values(found, "web", "mean_capacity") == [8, 8, 20, 4]
    (row,) = rows_of(found, "Replica sets")
    assert (row["ready replicas"], row["capacity"]) == ("1–5", "4–20")
    assert {1, 2, 5} in drawn(found)


def test_a_draining_replica_is_not_ready_and_its_cores_are_not_capacity():
    def make(name):
        server = fl.Server(sim, name, workers=3, cores=2)
        server.endpoint(lambda call: call.work(9), "get")
        return server

    sim = fl.Simulation(1)
    web = fl.ReplicaSet(sim, "web", make, replicas=2)
    fl.Workload(sim, "users", fl.timestamps([1, 1]), web.endpoint("get"))
    at(sim, 5, lambda: web.scale(1))
    found = lab.overview(lab.run(sim, until=15), window=5)
    assert values(found, "web", "mean_ready") == [2, 1, 1]
    assert values(found, "web", "mean_capacity") == [6, 6, 3]


def test_a_cache_has_its_hit_ratio():
    sim = fl.Simulation(1)
    cache, db = fl.Cache(sim, "prices", ttl=7), fl.Backend(sim, "db", service_time=0.1)
    arrivals = fl.timestamps([0, 1, 2, 3, 5, 8])
    fl.Workload(sim, "shop", arrivals, lambda: cache.call(db.request, key="tea"))
    run = lab.run(sim, until=15)
    found = lab.overview(run, window=5)
    assert values(found, "prices", "hit_ratio") == [0.75, 0.5, None]
    assert values(found, "prices", "lookups") == [0.8, 0.4, 0]
    assert [*rows_of(found, "Caches")[0].values()] == ["prices", "66.7 %", "50 %", "4", "6"]
    assert rows_of(lab.overview(run, start=4), "Caches")[0]["lookups"] == "2"
    assert {75, 50} in drawn(found)


def guarded(seed=1, *, is_tripped=True):
    sim = fl.Simulation(seed)
    breaker = fl.CircuitBreaker(sim, "fuse")
    arrivals = fl.timestamps([n + 0.5 for n in range(20)])
    fl.Workload(sim, "web", arrivals, lambda: breaker.call(lambda: sim.sleep(0.1)))
    for start, end in [(4, 10), (16, 17)] * is_tripped:
        at(sim, start, breaker.force_open)
        at(sim, end, breaker.reset)
    return sim


def test_a_breaker_has_the_periods_in_which_it_was_open():
    runs = {each: lab.run(guarded, until=20, overrides={"is_tripped": each}) for each in (1, 0)}
    found = lab.overview(runs, window=5)
    assert values(found, "fuse", "open", run=1) == [0.2, 1, 0, 0.2]
    assert values(found, "fuse", "rejected", run=1) == [0.2, 1, 0, 0.2]
    assert [[*row.values()][2:] for row in rows_of(found, "Circuit breakers")] == [
        ["7 s", "2", "7", "4–10 s, 16–17 s"],
        ["0 s", "0", "0", "never"],
    ]
    assert {20, 100, 0} in drawn(found)
    (row,) = rows_of(lab.overview(runs[1].between(8, 12)), "Circuit breakers")
    assert (row["time open"], row["open"]) == ("2 s", "8–10 s")
    (row,) = rows_of(lab.overview(runs[1], start=12), "Circuit breakers")
    assert (row["time open"], row["open"]) == ("1 s", "16–17 s")


def test_a_half_open_breaker_is_not_open():
    sim, change = fl.Simulation(1), fl.CircuitBreaker.StateChange
    fl.Workload(sim, "web", fl.constant_rate(1), lambda: sim.sleep(0.1))
    at(sim, 2, lambda: sim.telemetry.emit(change("fuse", "closed", "open", "failures")))
    at(sim, 6, lambda: sim.telemetry.emit(change("fuse", "open", "half_open", "waited")))
    found = lab.overview(lab.run(sim, until=10), window=5)
    assert values(found, "fuse", "open") == [0.6, 0.2]
    assert values(found, "fuse", "half_open") == [0, 0.8]


def detected(seed):
    sim = fl.Simulation(seed)
    detector = fl.OutlierDetector(sim, "web", ["a", "b", "c"], max_ejected=0.5)
    fl.Workload(sim, "users", fl.constant_rate(1), lambda: sim.sleep(0.1))
    at(sim, 10, lambda: [detector.observe("b", failed=seed == 1) for _ in range(5)])
    return sim


def test_ejected_hosts_are_shown_if_there_are_any_and_all_seeds_count():
    found = lab.overview(lab.run(detected, until=60, seed=1), window=10)
    assert values(found, "web", "mean_ejected") == [0, 1, 1, 1, 0, 0]
    assert "balancer" not in lab.overview(lab.run(detected, until=60, seed=0)).series["kind"]
    pooled = lab.overview(lab.sweep(detected, seeds=2, until=60, workers=0), window=10)
    assert values(pooled, "web", "mean_ejected") == [0, 0.5, 0.5, 0.5, 0, 0]


def test_a_host_that_is_removed_is_no_longer_ejected():
    sim = fl.Simulation(1)
    a, b = (fl.Backend(sim, name, service_time=0.1) for name in "ab")
    front = fl.LoadBalancer(sim, "front", [a, b], health_check_interval=1, unhealthy_threshold=1)
    fl.Workload(sim, "users", fl.constant_rate(1), front.request)
    fl.inject(sim, a, fl.Crash(), when=fl.Once(at=4.5))
    at(sim, 10, lambda: front.remove("a"))
    found = lab.overview(lab.run(sim, until=15), window=5)
    assert values(found, "front", "mean_ejected") == pytest.approx([0, 1, 0], abs=0.1)


def test_a_sweep_adds_up_the_openings_and_lists_only_periods_that_all_seeds_share():
    def row(model):
        found = lab.overview(lab.sweep(model, seeds=2, until=20, workers=0))
        return [*rows_of(found, "Circuit breakers")[0].values()][1:]

    assert row(guarded) == ["7 s", "4", "14", "4–10 s, 16–17 s"]
    assert row(lambda seed: guarded(seed, is_tripped=seed == 1)) == ["3.5 s", "2", "7", "—"]


def test_a_workbook_has_the_range_as_numbers(tmp_path):
    found = lab.overview(lab.run(resized_consumer, until=20))
    headings, row = sheets(found.report(tmp_path / "overview.xlsx"))["overview resources"]
    cells = dict(zip(headings, row, strict=True))
    assert [cells[f"{each}_capacity"] for each in ("min", "mean", "max")] == [0, 3, 6]


def test_a_client_rate_limiter_has_a_limit_once_it_is_throttled():
    sim = fl.Simulation(1)
    quota = fl.RateLimiter(sim, "table", lambda: fl.TokenBucket(rate=5, capacity=30))
    sdk = fl.pipeline(limiter := fl.ClientRateLimiter(sim, "sdk"), quota)
    fl.inject(sim, limiter, fl.Crash(), when=fl.Once(at=12))
    fl.Workload(sim, "users", fl.constant_rate(10), lambda: sdk.call(lambda: sim.sleep(0.1)))
    run = lab.run(sim, until=16)
    before, _, after, down = values(lab.overview(run, window=4), "sdk", "mean_rate_limit")
    rates = run.frame(fl.ClientRateLimiter.Permitted)["rate"]
    assert (before, down) == (None, None)
    assert rates.min() <= after <= rates.max()
