"""The whole reasons of the guard, and the cases next to them in which it has none."""

import re
from functools import partial
from types import SimpleNamespace

import pytest

from foundation_lab import Backend, CircuitBreaker, ResourceManager, Retry, Simulation
from foundation_lab.telemetry import events
from foundation_lab.testing import VacuousWait
from foundation_lab.testing.expecting.expected_event import wanted_event
from foundation_lab.testing.vacuity.activity import (
    ListeningTime,
    services_in,
    unstarted_users,
    why_too_early,
)
from foundation_lab.testing.vacuity.event_names import why_no_event
from foundation_lab.testing.vacuity.field_values import why_no_match
from foundation_lab.testing.vacuity.guard import warn_if_vacuous
from foundation_lab.testing.vacuity.subject import CheckedRun

CHANGE = "circuit_breaker.state_change"


@pytest.fixture(scope="module")
def shop():
    sim = Simulation()
    Backend(sim, "db", service_time=1)
    CircuitBreaker(sim, "breaker")
    ResourceManager(sim, "tools", {"lathe": 1})
    labels = {"till": "dbs", "state": "settled"}
    sim.telemetry.emit("shop.paid", {"amount": 0.1 + 0.2, "number": 1e15}, labels)
    sim.telemetry.emit("request.mine")
    return CheckedRun(sim)


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        (
            "retry.exhausted",
            (
                "nothing in this run emits retry events (component kinds: backend, "
                "circuit_breaker, resource_manager)"
            ),
        ),
        (
            "db.**",
            (
                "events are not named after their service. Filter by a field "
                "instead, such as service_id='db'."
            ),
        ),
        ("shop.piad", "no event 'shop.piad' was ever emitted, but 'shop.paid' was"),
        ("paid", "no event 'paid' was ever emitted, but 'shop.paid' was"),
        ("aid", None),
        ("exhausted.again", None),
        ("circuit_breaker.call_success", None),
        ("fault.injected", None),
        ("request.lost", None),
        ("retry.gave_up", None),
        ("mabeam.agent.registered", None),
    ],
)
def test_reason_against_a_name(shop, name, reason):
    assert why_no_event(wanted_event(name), shop) == reason


def test_misspelt_name_of_this_package_is_known_without_its_component(shop):
    assert why_no_event(wanted_event("rtery.exhausted.*"), shop) == (
        "no event is called 'rtery.exhausted.*'; did you mean 'retry.exhausted'? (If this is a "
        "custom event, declare it as a subclass of Event.)"
    )


def test_name_in_the_family_of_a_component_is_in_doubt_before_its_first_event(shop):
    assert "no event is called" in why_no_event(wanted_event("breaker.tripped"), shop)
    assert why_no_event(wanted_event("acquired.twice"), shop) is None


def test_recording_knows_its_services_and_the_families_that_it_has(shop):
    recorded = CheckedRun(shop._recording)
    assert recorded.parts == shop.parts
    assert (recorded.is_imported, recorded.is_empty_recording) == (False, False)
    sim = Simulation()
    Retry(sim, "retry")
    sim.telemetry.emit(events.circuit_breaker.StateChange("own", "closed", "open", "by hand"))
    assert why_no_event(wanted_event("circuit_breaker.call_success"), CheckedRun(sim)) is None


def test_simulation_without_components_may_emit_anything_but_its_empty_recording_not():
    sim, name = Simulation(), wanted_event("retry.exhausted")
    assert why_no_event(name, CheckedRun(sim)) is None
    assert why_no_event(name, CheckedRun(sim.recording)) == "nothing in this run emits retry events"


@pytest.mark.parametrize(
    ("name", "fields", "reason"),
    [
        (CHANGE, {"cause": 2.0}, None),
        (CHANGE, {"cause": None}, None),
        (CHANGE, {"time": int}, None),
        (CHANGE, {"time": 1.5}, None),
        (CHANGE, {"cause": -1.5}, "cause is of type int | None, so -1.5 can never match"),
        (CHANGE, {"time": str}, "time is of type float | None, so str can never match"),
        (CHANGE, {"service_id": "breaker-2"}, None),
        (
            CHANGE,
            {"service_id": "breaker2"},
            "nothing in this run is named 'breaker2'; did you mean 'breaker'?",
        ),
        (CHANGE, {"service_id": "db"}, "'db' is a backend, which emits no circuit_breaker events"),
        ("service.stopped", {"service": "db"}, None),
        ("request.finished", {"error": "KeyError"}, None),
        ("shop.paid", {"state": lambda state: 1 / len(state[9:])}, None),
        ("service.restarted", {"service": "tools"}, None),
        ("request.finished", {"outcome": "timeout"}, None),
        ("server.finished", {"endpoint": "pay"}, None),
        (
            "resource.acquired",
            {"resource": "saw"},
            "this run has no resource 'saw'; available: 'lathe'",
        ),
        ("shop.paid", {"number": 1e15 + 1}, None),
        ("shop.paid", {"amount": 0.3 + 1e-11}, None),
        ("shop.paid", {"amount": None}, None),
        ("shop.paid", {"state": re.compile("x")}, None),
        ("shop.paid", {"state": ["open", "lost"]}, None),
        ("shop.paid", {"state": 5}, "state is of type str, so 5 can never match"),
        ("shop.paid", {"till": "DBS"}, "till was never 'DBS'; did you mean 'dbs'?"),
        (
            "shop.paid",
            {"amount": 0.3},
            "amount was 0.30000000000000004, not 0.3. Use pytest.approx(0.3).",
        ),
    ],
)
def test_reason_against_a_value(shop, name, fields, reason):
    assert why_no_match(wanted_event(name, fields), shop) == reason


def test_name_that_only_recorded_events_have_is_known():
    sim = Simulation()
    CircuitBreaker(sim, "breaker")
    sim.telemetry.emit(events.circuit_breaker.StateChange("own", "closed", "open", "by hand"))
    rejected = wanted_event("circuit_breaker.call_rejected", {"service_id": "own"})
    assert why_no_match(rejected, CheckedRun(sim)) is None


def test_value_is_not_called_unknown_if_the_run_has_no_names_or_keeps_no_events():
    nobody, sim = wanted_event(CHANGE, {"service_id": "nobody"}), Simulation(keep="aggregates")
    CircuitBreaker(sim, "breaker")
    assert (
        why_no_match(nobody, CheckedRun(sim))
        is why_no_match(nobody, CheckedRun(Simulation()))
        is None
    )


def test_name_of_a_component_is_no_misspelling_of_a_recorded_value():
    sim = Simulation()
    sim.telemetry.emit("shop.paid", {}, {"by": "workers"})
    assert "did you mean" in why_no_match(
        wanted_event("shop.paid", {"by": "worker"}), CheckedRun(sim)
    )
    Retry(sim, "worker")
    assert why_no_match(wanted_event("shop.paid", {"by": "worker"}), CheckedRun(sim)) is None


@pytest.mark.parametrize(
    ("name", "idle", "reason"),
    [("*", "idle", "idle"), ("*", None, r"\* matches"), ("shop.paid", None, "short")],
)
def test_check_gets_one_warning_with_the_best_reason(shop, name, idle, reason):
    with pytest.warns(VacuousWait, match=f"^it could not have failed: {reason}") as caught:
        warn_if_vacuous("it", shop, [wanted_event(name)] * 2, idle, "short")
    assert len(caught) == 1


def test_earlier_work_counts_as_idle_unless_only_new_work_does_or_an_event_came():
    sim = Simulation()
    db = Backend(sim, "db", service_time=1)
    sim.process(db.request())
    period = ListeningTime(sim)
    assert "did not run during" in period.why_idle()
    assert period.why_idle(only_new_work=True) is None
    sim.telemetry.emit("shop.paid")
    assert period.why_idle() is None
    sim.process(db.request())
    assert "did not run during" in period.why_idle(only_new_work=True)
    sim.run(until=0.5)
    sim.process(db.request())
    assert period.why_idle() is None


@pytest.mark.parametrize(
    ("before", "meanwhile", "is_elsewhere"),
    [
        ([], [], True),
        (["emit"], [], True),
        (["run"], [], True),
        ([], ["emit"], False),
        ([], ["schedule"], False),
        (["emit", "run"], [], False),
        (["schedule"], ["run"], False),
    ],
)
def test_other_simulation_is_suspected_only_if_the_watched_one_was_never_used(
    before, meanwhile, is_elsewhere
):
    sim = Simulation()
    actions = {
        "emit": partial(sim.telemetry.emit, "shop.paid"),
        "run": partial(sim.run, until=2),
        "schedule": partial(sim.timeout, 1),
    }
    for name in before:
        actions[name]()
    period = ListeningTime(sim)
    for name in meanwhile:
        actions[name]()
    Simulation().run(until=1)
    assert bool(period.why_elsewhere()) is is_elsewhere


def test_recording_is_too_early_only_at_time_zero_and_with_nothing_but_introductions():
    waited, used = Simulation(), Simulation()
    Retry(used, "retry")
    assert "before anything happened" in why_too_early(used.recording)
    waited.run(until=1)
    used.telemetry.emit("shop.paid")
    assert why_too_early(waited.recording) is why_too_early(used.recording) is None


def test_services_are_found_through_functions_and_objects_but_not_through_the_simulation():
    sim = Simulation()
    db = Backend(sim, "db", service_time=1)
    holders = [db.kill, lambda: db, lambda own=db: own, partial(print, db), partial(db.kill)]
    assert [services_in(each) for each in holders] == [{db}] * 5
    assert services_in(sim, Backend, pytest) == set()
    nested, found = db, []
    for _ in range(5):
        nested = SimpleNamespace(inner=nested)
        found.append(bool(services_in(nested)))
    assert found == [True, True, True, True, False]


def test_unstarted_users_are_those_of_the_service_the_method_and_the_resource():
    sim = Simulation()
    db, tools = Backend(sim, "db", service_time=1), ResourceManager(sim, "t", {"saw": 1, "awl": 1})

    def vandal():
        db.kill()
        yield 1

    sim.process(vandal())
    sim.process(tools.call("saw", list))
    assert unstarted_users(sim, [db]) == unstarted_users(sim, [db], calling=("kill",)) == ["vandal"]
    assert unstarted_users(sim, [db], calling=("start",)) == unstarted_users(sim, []) == []
    assert len(unstarted_users(sim, [tools], resource="saw")) == 1
    assert unstarted_users(sim, [tools], resource="awl") == []
