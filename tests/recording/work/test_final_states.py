"""Unfinished work has the outcome that it gets in a longer run, also after saving or cutting."""

import json

import msgspec
import pytest
import simpy

import foundation_lab as fl
from foundation_lab import lab
from foundation_lab.recording.aggregates.aggregates import Aggregates
from foundation_lab.recording.manifest.schema import Facts
from foundation_lab.recording.work.kinds import work_named
from foundation_lab.reporting import summarise, summarise_aggregates
from foundation_lab.stream_metrics.items import State

END = 40
METRICS = ["count", "error_rate", "p50", "p99"]


def shop(seed=1, *, rate=8, keep="events"):
    """Each order waits for the database within a span, and then publishes a job."""
    sim = fl.Simulation(seed, keep=keep)
    db = fl.Backend(sim, "db", service_time=fl.exponential(0.2), error_rate=0.1)
    mailer = fl.Backend(sim, "mailer", service_time=1, concurrency=50, error_rate=0.2)
    jobs = fl.Queue(sim, "jobs", max_deliveries=1)
    fl.Consumer(sim, "worker", jobs, lambda _: mailer.request(), concurrency=50)

    def order():
        with sim.telemetry.span("checkout"):
            yield from db.request()
        yield from jobs.publish("mail")

    fl.Workload(sim, "web", fl.poisson(rate), order)
    return sim


def bursts(seed=1):
    """Twenty requests start at each instant, and every third of them fails."""
    sim = fl.Simulation(seed)
    db = fl.Backend(sim, "db", service_time=0.4, error_rate=1 / 3)
    fl.Workload(sim, "web", fl.timestamps(sorted([*range(1, END, 5)] * 20)), db.request)
    return sim


def figures(run, stream, **period):
    return lab.percentiles(run, stream=stream, **period).frame[METRICS].row(0)


def states_of(run):
    return work_named(run, "requests").final_states["state"].map_elements(lambda s: State(s).name)


@pytest.mark.parametrize(
    ("model", "stream"),
    [(shop, "web"), (shop, "checkout"), (shop, "web (end to end)"), (bursts, "web")],
)
def test_a_backlog_has_the_figures_of_a_longer_run(model, stream):
    run, longer = lab.run(model, until=END), lab.run(model, until=4 * END)
    expected = figures(longer, stream, start=30, end=END)
    assert figures(run, stream, start=30) == pytest.approx(expected)
    assert figures(run.between(30, END), stream) == pytest.approx(expected)


def test_aggregates_and_saved_runs_have_the_same_outcomes(tmp_path):
    run = lab.run(shop, until=END)
    totals = lab.aggregate(shop, until=END, overrides={"keep": "aggregates"})
    expected = summarise(run).requests
    assert summarise(lab.load(run.save(tmp_path / "run"))).requests == expected
    for each in (totals, Aggregates.of(run), Aggregates.load(totals.save(tmp_path / "run.json"))):
        found = summarise_aggregates(each).requests
        assert (found.count, found.failed) == (expected.started, expected.failed)
        assert found.latency.p99 == pytest.approx(expected.latency.p99, rel=0.01)
        assert found.latency.max == pytest.approx(expected.latency.max)
        assert found.latency.mean == pytest.approx(expected.latency.mean)


def test_older_releases_refuse_only_a_run_that_was_followed(tmp_path):
    def formats(rate):
        run = lab.run(shop, until=END, overrides={"rate": rate})
        folder, file = run.save(tmp_path / str(rate)), tmp_path / f"{rate}.json"
        paths = folder / "manifest.json", Aggregates.of(run).save(file)
        return [json.loads(path.read_bytes())["format_version"] for path in paths]

    assert (formats(1), formats(8)) == ([1, 3], [6, 4])


def test_aggregates_stay_small_with_a_large_backlog():
    def crowd(seed):
        sim = fl.Simulation(seed, keep="aggregates")
        fl.Workload(sim, "web", fl.poisson(200), fl.Backend(sim, "db", service_time=0.01).request)
        return sim

    totals = lab.aggregate(crowd, until=END)
    assert summarise_aggregates(totals).requests.late > 3000
    assert len(msgspec.json.encode(totals.facts.followed)) < 3000


@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_a_backlog_that_is_not_followed_has_bounds_around_the_truth(keep):
    true, sim = summarise(lab.run(shop, until=END)).requests, shop(keep=keep)
    sim.run(until=END)
    summary = summarise(sim.recording) if keep == "events" else summarise_aggregates(sim.aggregates)
    found = summary.requests
    assert (found.stuck, found.error_rate, found.unknown) == (0, None, true.in_flight)
    assert found.bounds["error_rate"].low < true.error_rate < found.bounds["error_rate"].high
    assert found.bounds["p99"].low < true.latency.p99


def test_a_heavy_tail_hides_no_loss_from_the_bounds():
    def lossy(seed=1):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", concurrency=200, service_time=fl.lognormal(1, 1.5))
        fl.Workload(sim, "web", fl.poisson(5), db.request)
        fl.inject(sim, db, fl.Pause(start=10, duration=40))
        fl.inject(sim, db, fl.LostResponse(start=70, duration=15, probability=0.1))
        return sim

    true, found = (summarise(lab.run(each, until=100)).requests for each in (lossy, lossy()))
    assert found.bounds["error_rate"].high > true.error_rate > 0.01


@pytest.mark.parametrize(
    ("last_duration", "last_fails", "expected"),
    [(3, False, "LATE_OK"), (3, True, "LATE_FAILED"), (4, False, "LATE_OK")],
)
def test_followed_work_counts_even_if_it_was_ordinary(last_duration, last_fails, expected):
    def model(seed):
        def call():
            is_last = sim.now >= END - 2
            yield from db.request()
            yield last_duration if is_last else 3
            if is_last and last_fails:
                raise fl.ServiceError("late")

        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0)
        fl.Workload(sim, "web", fl.constant_rate(1), call)
        fl.inject(sim, db, fl.Latency(start=1.2, duration=0.1, delay=0.1))
        return sim

    run = lab.run(model, until=END + 0.5)
    assert (run.facts.is_drained, set(states_of(run))) == (True, {expected})


def test_a_long_queue_is_followed_even_if_it_has_stopped_growing():
    def plateau(seed):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=0.2)
        steady, surplus = [n / 5 for n in range(400)], [n * 0.6 for n in range(40)]
        fl.Workload(sim, "web", fl.timestamps(sorted(steady + surplus)), db.request)
        return sim

    assert set(states_of(lab.run(plateau, until=END))) == {"LATE_OK"}


def test_a_backlog_in_a_simpy_model_is_merely_cut_off():
    def customer():
        with desk.request() as turn:
            yield turn
            yield env.timeout(1)

    def arrivals():
        while True:
            yield env.timeout(0.5)
            env.process(customer())

    with lab.record() as runs:
        env = simpy.Environment()
        desk = simpy.Resource(env)
        env.process(arrivals())
        env.run(until=100)
    states = work_named(runs[0], "resource_uses").final_states["state"]
    assert (len(states) > 90, set(states)) == (True, {State.IN_FLIGHT})


def test_work_that_waits_for_the_next_batch_is_no_backlog():
    def batches(seed):
        sim = fl.Simulation(seed)
        fl.Workload(sim, "web", fl.poisson(5), lambda: sim.at((sim.now // 10 + 1) * 10))
        return sim

    assert not lab.run(batches(0), until=99.9).facts.estimates


def test_a_small_stream_behind_a_draining_backlog_is_not_stuck():
    def crowded(seed):
        sim = fl.Simulation(seed)
        db = fl.Backend(sim, "db", service_time=10)
        fl.Workload(sim, "web", fl.poisson(12), db.request)
        fl.Workload(sim, "admin", fl.timestamps([0, 30, 35]), db.request)
        return sim

    clients = {client.name: client for client in summarise(lab.run(crowded, until=END)).clients}
    assert (clients["admin"].stuck, clients["admin"].unknown, clients["web"].stuck) == (0, 2, 0)


@pytest.mark.parametrize("stragglers", [2, 3])
def test_lost_work_is_stuck_whatever_else_ends_late(stragglers):
    def leaky(seed):
        def call():
            if 10 <= sim.now < 10 + stragglers:
                return sim.at(3 * END - 1)
            return sim.event() if sim.now == 20 else sim.sleep(0.1)

        sim = fl.Simulation(seed)
        fl.Workload(sim, "web", fl.constant_rate(1), call)
        return sim

    found = states_of(lab.run(leaky, until=END))
    assert found.head(stragglers + 1).to_list() == ["LATE_OK"] * stragglers + ["STUCK"]


def test_outcomes_before_the_model_breaks_are_kept():
    def fragile(seed):
        sim = shop(seed)
        sim.call_at(END + 5, lambda: 1 / 0)
        return sim

    found = summarise(lab.run(fragile, until=END)).requests
    assert (found.count, found.stuck) == (found.started, 0)
    assert 10 < found.late < found.unknown < found.in_flight


ESTIMATE = {"kind": "requests", "group": "web", "in_flight": 4, "overdue": 1}
VERDICT = {"kind": "requests", "group": "web", "late": [[21, 30]], "too_long": [22]}


@pytest.mark.parametrize(
    ("stored", "expected"),
    [
        ({"later_work": [VERDICT]}, "IN_FLIGHT LATE_OK DRAINING IN_FLIGHT"),
        (
            {"later_work": [VERDICT | {"overdue": 1, "cut_off": [23]}]},
            "STUCK LATE_OK DRAINING IN_FLIGHT",
        ),
        (
            {"later_work": [VERDICT | {"overdue": 2}], "estimates": [ESTIMATE]},
            "OVERDUE LATE_OK DRAINING OVERDUE",
        ),
        ({}, "STUCK STUCK STUCK STUCK"),
        ({"estimates": [ESTIMATE]}, "OVERDUE OVERDUE OVERDUE OVERDUE"),
    ],
)
def test_verdicts_of_earlier_releases_map_to_states(stored, expected):
    sim = fl.Simulation()
    arrivals = fl.timestamps(range(24))
    fl.Workload(sim, "web", arrivals, lambda: sim.sleep(0.1) if sim.now < 20 else sim.event())
    sim.run(until=END)
    run = sim.recording
    run.facts = msgspec.convert({"until": END, "is_drained": True, **stored}, Facts)
    assert states_of(run).to_list() == expected.split()
