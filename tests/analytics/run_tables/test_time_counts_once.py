"""Busy time includes abandoned work, and a route's share counts each second once. Seed 1."""

import pytest
from msgspec.structs import replace

from foundation_lab import Backend, Server, Simulation, Timeout, Workload, constant, poisson
from foundation_lab.analytics.run_tables.services.abandoned import wasted_seconds
from foundation_lab.analytics.streams.account import Account
from foundation_lab.recording.work.kinds import work_named
from foundation_lab.reporting import summarise
from foundation_lab.telemetry import events as e
from tests.reporting.worlds import play


def impatient(rate, slots, patience):
    """Return the summary of a backend that needs 1 s, and its busy slots as sampled in the run."""
    sim = Simulation(seed=1)
    db = Backend(sim, "db", concurrency=slots, service_time=constant(1))
    timeout = Timeout(sim, "patience", patience)
    Workload(sim, "users", poisson(rate), lambda: timeout.call(db.request))
    samples = []
    while sim.now < 200:
        sim.run(until=sim.now + 0.1)
        samples.append(len(db.requests()) - db.waiting)
    return summarise(sim.recording).backends[0], sum(samples) / len(samples)


@pytest.mark.parametrize(("rate", "slots"), [(2, 3), (8, 3), (3, 1)])
def test_work_that_callers_abandon_keeps_a_backend_busy(rate, slots):
    db, sampled = impatient(rate, slots, patience=1.2)
    assert db.abandoned > 20
    assert db.mean_busy == pytest.approx(sampled, rel=0.03)


def test_busy_time_is_known_although_no_request_was_served():
    db, sampled = impatient(8, 3, patience=0.5)
    assert (db.served, db.mean_busy) == (0, pytest.approx(sampled, rel=0.03))


def test_share_of_a_route_is_that_of_the_time_for_which_clients_waited():
    sim = Simulation(seed=1)
    api, store = Server(sim, "api", workers=99), Server(sim, "store", workers=99)

    def read(_request):
        yield 0.6

    def page(_request):
        yield 0.2
        yield sim.all_of([sim.process(store.request("read")) for _ in range(3)])

    def visit():
        yield 0.2
        yield from api.request("page")

    store.endpoint(read)
    api.endpoint(page)
    Workload(sim, "users", poisson(2), visit)
    sim.run(until=100)
    shares = {each.route: each.time_share for each in summarise(sim.recording).routes}
    assert shares == pytest.approx({"page": 0.8, "read": 0.6}, abs=0.01)


def served(start, end, wait=0.0):
    return end, e.backend.Served("db", "ok", wait, end - start - wait, end - start)


def abandoned(start, end, stage="serving"):
    return end, e.backend.Abandoned("db", stage, end - start)


@pytest.mark.parametrize(
    ("script", "slots", "seconds"),
    [
        ([abandoned(0, 0.5)], None, 0.5),
        ([abandoned(0, 0)], None, 0),
        ([served(0, 4), abandoned(1, 6)], 1, 2),
        ([served(0, 4), abandoned(1, 6)], 2, 5),
        ([served(0, 4), abandoned(1, 6)], None, None),
        ([served(0, 4), served(0, 4), abandoned(1, 6)], 1, 2),
        ([served(0, 4), abandoned(1, 6), served(10, 12), served(11, 13, 1.0)], None, 2),
        ([served(0, 4), abandoned(1, 6), served(10, 12), served(10, 13, 2.0)], None, 2),
        ([served(0, 4), abandoned(0, 6), abandoned(0, 1, "waiting")], None, None),
        ([served(0, 4), abandoned(1, 6), abandoned(0.5, 0.75, "waiting")], None, 2),
        ([served(0, 0.3), served(0.3, 4), abandoned(1, 6)], 1, 2),
        ([served(0, 50), abandoned(49, 52)], None, 2),
        ([served(0, 50), abandoned(48.5, 52)], None, None),
    ],
)
def test_abandoned_work_is_wasted_from_when_a_slot_was_free(script, slots, seconds):
    assert wasted_seconds(play(script, until=60), "db", slots) == pytest.approx(seconds)


@pytest.mark.parametrize(("concurrency", "expected"), [(1, (1, 6, 0.6)), (0, (None, None, None))])
def test_backend_of_a_scenario_has_its_stated_slots(concurrency, expected):
    run = play([served(0, 4), abandoned(1, 6)], until=10)
    run.facts = replace(run.facts, scenario={"services": {"db": {"concurrency": concurrency}}})
    (db,) = summarise(run).backends
    assert (db.concurrency, db.busy_seconds, db.mean_busy) == expected


def test_waiting_requests_and_other_backends_add_no_busy_time():
    of_cache = [
        (9, e.backend.Served("cache", "ok", 0.0, 9.0, 9.0)),
        (9, e.backend.Abandoned("cache", "serving", 1.0)),
    ]
    run = play([*of_cache, abandoned(0, 2), abandoned(1, 5, "waiting")], until=10)
    assert wasted_seconds(run, "db", 1) == 2
    summary = summarise(play([served(0, 4), abandoned(1, 2, "waiting")], until=10))
    assert summary.backends[0].mean_busy == 0.4


def test_backend_that_served_nothing_was_busy_with_its_abandoned_work():
    assert summarise(play([abandoned(0, 2)], until=10)).backends[0].busy_seconds == 2


def test_call_within_another_of_its_route_adds_no_time_even_if_it_is_very_short():
    sim = Simulation()
    sim.run(until=1e-8)
    with sim.telemetry.context(correlation_id="a"):
        sim.telemetry.emit(e.request.Finished("web", "ok", None, 1e-8))
    api = Server(sim, "api", workers=9)

    @api.endpoint
    def get(_request):
        yield 1e-8

    with sim.telemetry.context(correlation_id="b"):
        for _ in range(3):
            sim.process(api.request("get"))
    sim.run(until=1)
    assert [each.time_share for each in summarise(sim.recording).routes] == [0.5]


def test_work_of_which_none_has_begun_has_a_total_of_nothing():
    total = Account(work_named(play([], until=1), "messages")).total
    assert (total.name, total.started, total.finished, total.in_flight) == ("all", 0, 0, 0)
