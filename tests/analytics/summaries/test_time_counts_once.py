"""Busy time includes abandoned work, and a route's share counts each second once. Seed 1."""

import pytest
from msgspec.structs import replace

from foundation_lab import Backend, Server, Simulation, Timeout, Workload, constant, poisson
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
    ("script", "busy"),
    [([served(0, 4)], (4, 0.4)), ([served(0, 4), abandoned(1, 6)], (None, None))],
)
def test_busy_time_is_unknown_if_events_alone_tell_of_abandoned_work(script, busy):
    run = play(script, until=10)
    run.facts = replace(run.facts, scenario={"services": {"db": {"concurrency": 1}}})
    (db,) = summarise(run).backends
    assert (db.concurrency, db.busy_seconds, db.mean_busy) == (1, *busy)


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
