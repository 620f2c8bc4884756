"""A check that could not have failed warns, and a sound one does not."""

from __future__ import annotations

import re
from datetime import timedelta
from enum import Enum
from types import SimpleNamespace
from typing import Annotated, ClassVar
from unittest import mock

import pytest

from foundation_lab import (
    Backend,
    CircuitBreaker,
    ConnectionManager,
    Event,
    ResourceManager,
    Retry,
    Server,
    Service,
    ServiceError,
    Simulation,
    TimedOut,
    Workload,
    poisson,
)
from foundation_lab.agents import AgentRegistry, Coordinator, MajorityVote, Network
from foundation_lab.agents.life_cycle import AgentState
from foundation_lab.services.circuit_breaker.state_machine import State
from foundation_lab.services.service import Health
from foundation_lab.telemetry import Metadata, events, fields_of
from foundation_lab.testing import (
    VacuousWait,
    always,
    assert_condition,
    assert_count,
    bind,
    capture_events,
    judge,
    leads_to,
    monitor,
    never,
    never_after,
    refute_event,
    sometimes,
    wait_for,
    wait_for_connection_pool_ready,
    wait_for_metric_threshold,
    wait_for_resource_cleanup,
    wait_for_service_ready,
)

CHANGE = "circuit_breaker.state_change"
DROPPED = "mabeam.coordination.message_dropped"


class Door(Event, frozen=True):
    """A door moved."""

    event_name: ClassVar[str] = "guarded.door.moved"
    position: Annotated[str, Metadata(("open", "shut"))]


class Position(Enum):
    OPEN = "open"


class Throttled(ServiceError):
    outcome = "throttled"


def shop(sim=None):
    """Return a simulation with a breaker that opens, agents that vote, and events of its own."""
    sim = sim or Simulation(seed=1)
    db = Backend(sim, "db", service_time=0.1, error_rate=1)
    breaker = CircuitBreaker(sim, "breaker", failure_threshold=2, reset_timeout=100)
    Workload(sim, "users", poisson(5), lambda: breaker.call(db.request))
    agents = AgentRegistry(sim, network=Network(sim, latency=0.02))
    team = [agents.register(name).name for name in ("ann", "bob", "cyd")]
    Coordinator(sim, agents).coordinate(team, MajorityVote("buy?", ["yes", "no"]), timeout=1)

    def pay():
        yield 0.5
        labels = {"status": "settled", "till": "till_a"}
        sim.telemetry.emit("shop.order.paid", {"amount": 0.1 + 0.2, "items": 7}, labels)

    sim.process(pay())
    return sim


@pytest.fixture(scope="module")
def recording():
    sim = shop()
    sim.run(until=2)
    return sim.recording


IMPOSSIBLE = [
    (CHANGE, {"to": "opened"}, "to is never 'opened'; did you mean 'open'"),
    (CHANGE, {"to": "OPEN"}, "did you mean 'open'"),
    (CHANGE, {"from_": "half-open"}, "did you mean 'half_open'"),
    (CHANGE, {"to": "tripped"}, "available: 'closed', 'open'"),
    (CHANGE, {"to": ["open", "half_open"]}, "lambda value: value in"),
    (CHANGE, {"to": {"open"}}, "lambda value: value in"),
    (CHANGE, {"to": Position.OPEN}, "of type str"),
    (CHANGE, {"to": None}, "never None"),
    (CHANGE, {"to": True}, "of type str"),
    (CHANGE, {"to": re.compile("ope")}, "to is never"),
    (CHANGE, {"to": lambda state: state in {"opened", "shut"}}, "to is never lambda"),
    (CHANGE, {"to": bind("state", "opened")}, "to is never 'opened'"),
    (CHANGE, {"service_id": "braeker"}, "did you mean 'breaker'"),
    (CHANGE, {"service_id": "payments"}, "nothing in this run is named 'payments'"),
    (CHANGE, {"service_id": "db"}, "'db' is a backend"),
    (CHANGE, {"service_id": CircuitBreaker}, "of type str"),
    (CHANGE, {"service_id": Service(Simulation(), "breaker")}, "name instead: 'breaker'"),
    ("two_phase_commit.ended", {"outcome": "aborted"}, "did you mean 'abort'"),
    ("election.elected", {"agent_id": "dave"}, "nothing in this run is named 'dave'"),
    (CHANGE, {"cause": 1.5}, "of type int"),
    ("foundation.**", {"to": "open", "outcome": "failure"}, "outcome is never 'failure'"),
    ("service.stopped", {"kind": "database"}, "no service kind 'database'"),
    ("request.finished", {"client": "db"}, "'db' is a backend"),
    ("mabeam.coordination.failed", {"session_id": "vote"}, "nothing in this run is named 'vote'"),
    (CHANGE, {"time": "1s"}, "of type float"),
    ("circuit_breaker", {"to": "opened"}, "to is never"),
    ("*.circuit_breaker.state_change", {"too": "open"}, "did you mean 'to'"),
    ("request.finished", {"outcome": "failed"}, "outcome is never 'failed'"),
    ("request.finished", {"outcome": "success"}, "available: 'ok', 'error'"),
    ("request.finished", {"outcome": 500}, "of type str"),
    ("request.finished", {"error": TimedOut}, "name instead: 'TimedOut'"),
    ("request.finished", {"error": TimedOut("late")}, "of type str"),
    ("request.finished", {"error": "CircuitOpened"}, "must be an exception class"),
    ("request.finished", {"error": True}, "of type str"),
    ("request.finished", {"client": "customers"}, "nothing in this run is named"),
    ("request.finished", {"duration": "> 1"}, "of type float"),
    ("request.finished", {"duration": timedelta(seconds=1)}, "of type float"),
    ("request.finished", {"duration": float("nan")}, "NaN"),
    ("request.finished", {"duration": re.compile("0.1")}, "of type float"),
    ("request.finished", {"process": "Users"}, "did you mean 'users'"),
    ("service.stopped", {"service": "database"}, "nothing in this run is named"),
    ("service.health_check", {"status": "down"}, "status is never 'down'"),
    ("retry.exhausted", {}, "nothing in this run emits retry events"),
    ("mabeam.agent.state_change", {"to": "crashed"}, "to is never 'crashed'"),
    ("mabeam.agent.state_change", {"agent_id": "anne"}, "did you mean 'ann'"),
    ("mabeam.agent.registered", {"capabilities": "vote"}, "of type tuple"),
    (DROPPED, {"to": "dave"}, "nothing in this run is named 'dave'"),
    (DROPPED, {"reason": "lost"}, "did you mean 'loss'"),
    ("circuit_braeker.*", {}, "no event .*circuit_braeker"),
    ("circuit_breaker.opened", {}, "no event is called"),
    ("breaker.state_change", {}, "did you mean 'circuit_breaker.state_change'"),
    ("circuit_breaker_state_change", {}, "no event"),
    ("*", {}, "matches a single word"),
    ("db.*", {}, "service_id='db'"),
    ("state_change", {}, "no event"),
    ("request.failed", {}, "no event is called"),
    ("coordination.failed", {}, "did you mean 'mabeam.coordination.failed'"),
    ("shop.order.piad", {}, "but 'shop.order.paid' was"),
    ("shop.ordering.paid", {}, "but 'shop.order.paid' was"),
    ("shpo.**", {}, "but 'shop.order.paid' was"),
    ("shop.*", {}, "but 'shop.order.paid' was"),
    ("order.paid", {}, "but 'shop.order.paid' was"),
    ("shop.order.paid", {"stauts": "settled"}, "did you mean 'status'"),
    ("shop.order.paid", {"status": "SETTLED"}, "did you mean 'settled'"),
    ("shop.order.paid", {"status": "setled"}, "did you mean 'settled'"),
    ("shop.order.paid", {"status": ["settled", "open"]}, "lambda value"),
    ("shop.order.paid", {"items": "7"}, "of type float"),
    ("shop.order.paid", {"amount": 0.3}, "pytest.approx"),
    ("mabeam.coordination.failed", {"error": "timed_out"}, "did you mean 'timeout'"),
    ("circuit_breakers.*", {}, "no event is called"),
    (Door, {"position": "closed"}, "available: 'open', 'shut'"),
]

POSSIBLE = [
    (CHANGE, {"to": "closed"}),
    (CHANGE, {"to": State.HALF_OPEN, "service_id": "breaker"}),
    (CHANGE, {"to": "forced_open"}),
    (CHANGE, {"to": re.compile("half.*")}),
    (CHANGE, {"to": lambda state: state in {"closed", "half_open"}}),
    (CHANGE, {"to": lambda state, expected=(): state in expected}),
    (CHANGE, {"to": "closed", "reason": mock.ANY, "from_": str, "service_id": ...}),
    (CHANGE, {"to": "closed", "service_id": bind("name")}),
    (CHANGE, {"reason": "somebody pulled the plug"}),
    (CHANGE, {"time": 0}),
    ("circuit_breaker.call_rejected", {"state": "down"}),
    ("circuit_breaker.call_success", {}),
    ("circuit_breaker.*", {"to": "closed"}),
    ("**.state_change", {"to": "suspended"}),
    ("request.finished", {"outcome": "ok", "error": None}),
    ("request.finished", {"outcome": "timeout", "client": "users"}),
    ("request.finished", {"outcome": "throttled"}),
    ("request.finished", {"error": "TimedOut"}),
    ("request.finished", {"error": "KeyError"}),
    ("request.finished", {"duration": 7}),
    ("request.finished", {"duration": pytest.approx(7)}),
    ("request.finished", {"duration": lambda seconds: seconds > 60}),
    ("request.finished", {"process": "someone_else", "node": "web-2"}),
    ("backend.rejected", {"service_id": "db"}),
    ("load_shed.rejected", {"service_id": "db"}),
    ("service.started", {"service": "standby"}),
    ("service.stopped", {"service": "db", "kind": "backend"}),
    ("service.restarted", {}),
    ("service.health_check", {"status": Health.UNHEALTHY}),
    ("fault.injected", {}),
    ("alert.firing", {"rule": "Errors"}),
    ("mabeam.agent.registered", {"agent_id": "dave"}),
    ("mabeam.agent.registered", {"capabilities": ["fly"]}),
    ("mabeam.agent.state_change", {"agent_id": "bob", "to": AgentState.FAILED}),
    ("mabeam.coordination.failed", {"error": "agent_lost"}),
    ("mabeam.coordination.failed", {"error": "cancelled"}),
    ("mabeam.coordination.failed", {"error": "ConnectionError"}),
    (DROPPED, {"to": "ann", "reason": "receiver_failed"}),
    (DROPPED, {"from_": "coordinator"}),
    ("shop.order.unpaid", {}),
    ("shop.order.cancelled", {"reason": "fraud"}),
    ("shop.refund.*", {}),
    ("bank.**", {}),
    ("db.corrupted", {}),
    ("cache.warmed", {}),
    ("foundation.test.anything", {}),
    ("shop.order.paid", {"status": "declined"}),
    ("shop.order.paid", {"till": "till_b"}),
    ("shop.order.paid", {"items": 8}),
    ("shop.order.paid", {"amount": -1}),
    ("shop.order.paid", {"coupon": ...}),
    (Door, {"position": "open"}),
]


def refuted(sim, name, fields):
    with refute_event(sim, name, fields, within=3):
        pass


def counted(sim, name, fields):
    with assert_count(sim, name, fields, at_most=3, within=3):
        pass


def monitored(sim, name, fields):
    with monitor(sim, never(name, fields)):
        sim.run(until=2)


@pytest.mark.parametrize(("name", "fields", "reason"), IMPOSSIBLE)
def test_refutation_of_an_impossible_event_says_why(name, fields, reason) -> None:
    with pytest.warns(VacuousWait, match=f"could not have failed: .*{reason}") as caught:
        refuted(shop(), name, fields)
    assert [each.filename for each in caught] == [__file__]


@pytest.mark.parametrize(("name", "fields", "reason"), IMPOSSIBLE)
def test_judge_gives_the_same_reason(recording, name, fields, reason) -> None:
    with pytest.warns(VacuousWait, match=reason):
        judge(recording, never(name, fields)).check()


@pytest.mark.parametrize(("name", "fields"), POSSIBLE)
def test_refutation_of_a_possible_event_is_silent(recording, name, fields) -> None:
    refuted(shop(), name, fields)
    assert judge(recording, never(name, fields))[0].holds


@pytest.mark.parametrize("check", [refuted, counted, monitored])
@pytest.mark.parametrize("keep", ["events", "aggregates"])
def test_every_negative_check_has_the_guard(check, keep) -> None:
    check(shop(Simulation(keep=keep)), CHANGE, {"to": "closed"})
    check(shop(Simulation(keep=keep)), "shop.order.cancelled", {"till": "till_a"})
    with pytest.warns(VacuousWait, match="never 'opened'") as caught:
        check(shop(Simulation(keep=keep)), CHANGE, {"to": "opened"})
    assert len(caught) == 1


@pytest.mark.parametrize(
    "claim",
    [
        always("request.finnished_at.*", outcome="ok"),
        leads_to((CHANGE, {"to": "opened"}), (CHANGE, {"to": "closed"}), within=1),
        leads_to((CHANGE, {"to": "open"}), (CHANGE, {"to": "shut"}), within=50),
        never_after((CHANGE, {"to": "opened"}), "request.finished"),
        never_after((CHANGE, {"to": "open"}), ("request.finished", {"outcome": "failed"})),
        sometimes(CHANGE, to="opened"),
        never(CHANGE, where=lambda record: record["to"] == "opened"),
        never(CHANGE, where=lambda record: record.event.service_id == "braeker"),
        always("request.finished", outcome=lambda outcome: outcome != "failed"),
        always("request.finished", where=lambda record: record.get("outcome") != "failed"),
    ],
    ids=str,
)
def test_each_part_of_a_property_is_examined(recording, claim) -> None:
    with pytest.warns(VacuousWait, match="could not have failed"):
        judge(recording, claim).check()


def test_properties_that_were_never_put_to_the_test_are_sound(recording) -> None:
    closed = (CHANGE, {"to": "closed"})
    claims = [always("backend.rejected", waiting=0), leads_to(closed, "request.finished")]
    assert [each.hits for each in judge(recording, *claims)] == [0, 0]


def test_predicates_with_possible_texts_are_sound(recording) -> None:
    app = SimpleNamespace(to="anywhere")
    claims = [
        never(CHANGE, where=lambda record: record["to"] == "closed" and app.to == "nowhere"),
        never(CHANGE, where=lambda record: record["to"].upper() == "CLOSED"),
        never(CHANGE, to=lambda state: state[:4] == "half"),
        always("request.finished", outcome=lambda outcome: outcome != "cancelled"),
    ]
    assert [each.holds for each in judge(recording, *claims)] == [True] * 4


def test_predicate_without_a_result_warns(recording) -> None:
    def is_open(record):
        _ = record["to"] == "open"

    with pytest.warns(VacuousWait, match="is_open returns nothing"):
        judge(recording, never(CHANGE, where=is_open)).check()


def test_predicate_that_returns_on_one_path_only_is_sound(recording) -> None:
    def is_late(record):
        return True if record.time > 100 else None

    judge(recording, never(CHANGE, where=is_late)).check()


def test_endpoint_must_be_one_of_a_server_and_a_family_is_named_in_the_singular() -> None:
    sim = shop()
    Server(sim, "api").endpoint(lambda _: None, "pay")
    Retry(sim, "again")
    refuted(sim, "server.finished", {"endpoint": "pay"})
    with pytest.warns(VacuousWait, match="no endpoint 'payment'"):
        refuted(sim, "server.finished", {"endpoint": "payment"})
    with pytest.warns(VacuousWait, match="no event is called 'retries"):
        refuted(sim, "retries.*", {})


def test_violation_that_nobody_reads_warns(recording) -> None:
    with pytest.warns(VacuousWait, match="the result was never checked"):
        judge(recording, never(CHANGE))
    with pytest.warns(VacuousWait, match="holds attribute"):
        assert all(judge(recording, never(CHANGE)))


def test_truth_of_verdicts_or_of_a_property_is_no_check(recording) -> None:
    with pytest.warns(VacuousWait, match=r"Call \.check\(\)"):
        assert judge(recording, never(CHANGE))
    with pytest.warns(VacuousWait, match="Pass it to monitor"):
        assert never(CHANGE)


def test_value_that_was_recorded_is_possible_whatever_the_class_declares() -> None:
    sim = Simulation()
    sim.telemetry.emit(Door("ajar"))
    refuted(sim, Door, {"position": "ajar"})
    assert len(sim.recording) == 1


def test_names_that_exist_are_no_misspellings_of_each_other() -> None:
    sim = Simulation()
    Service(sim, "user").kill()
    Service(sim, "users")
    sim.process(ResourceManager(sim, "tools", {"lathe": 1, "lathes": 1}).call("lathe", list))
    wait_for_resource_cleanup(sim, "lathes")
    refuted(sim, "service.stopped", {"service": "users"})
    refuted(sim, "resource.acquired", {"resource": "lathes"})
    with pytest.warns(VacuousWait, match="this run has no resource 'drill'"):
        refuted(sim, "resource.acquired", {"resource": "drill"})


def test_service_of_the_user_may_emit_any_event() -> None:
    class Fuse(Service):
        kind = "fuse"

    sim = Simulation()
    Fuse(sim, "fuse")
    refuted(sim, CHANGE, {"service_id": "fuse"})
    assert sim.now == 0


def test_guard_does_not_call_a_matcher_with_side_effects() -> None:
    seen = []
    refuted(shop(), CHANGE, {"to": seen.append})
    refuted(shop(), CHANGE, {"to": lambda state: seen.append(state)})  # noqa: PLW0108  (a closure)
    assert seen == ["open", "open"]


@pytest.mark.parametrize(
    ("event", "states"),
    [
        (events.circuit_breaker.StateChange, State),
        (events.agent.StateChange, AgentState),
        (events.health.StatusChanged, Health),
    ],
)
def test_declared_states_are_those_of_the_component(event, states) -> None:
    (to,) = (field for field in fields_of(event) if field.name == "to")
    assert set(to.values) == set(states)


# -- Nothing observed ------------------------------------------------------------------------------


@pytest.mark.parametrize("check", [refuted, counted, monitored])
def test_check_of_an_unused_simulation_warns_if_another_was_used(check) -> None:
    watched = Simulation()
    shop().run(until=1)
    if check is monitored:
        check = lambda sim, name, _: monitor(sim, never(name)).attach().detach()  # noqa: E731
    with pytest.warns((VacuousWait, RuntimeWarning)) as caught:
        check(watched, "shop.order.paid", {})
    assert "the test used a different one" in str(caught[0].message)


def test_time_that_passes_on_an_empty_simulation_does_not_hide_the_other_one() -> None:
    watched = Simulation()
    shop().run(until=1)
    watched.run(until=1)
    with pytest.warns(VacuousWait, match="the test used a different one"):
        monitored(watched, CHANGE, {})
    with pytest.warns(VacuousWait, match="nothing in this run emits circuit_breaker events"):
        judge(watched.recording, never(CHANGE)).check()


def test_refutation_of_code_that_runs_no_simulation_is_sound() -> None:
    shop().run(until=1)
    sim = Simulation()
    refuted(sim, "shop.order.paid", {})
    assert sim.now == 0


@pytest.mark.parametrize(
    "watch",
    [lambda sim: monitor(sim, never(CHANGE)), lambda sim: capture_events(sim, CHANGE)],
    ids=["monitor", "capture"],
)
def test_check_that_does_not_run_the_simulation_warns_if_nothing_else_does(watch) -> None:
    with pytest.warns(VacuousWait, match="did not run during"), watch(shop()):
        pass
    sim = Simulation()
    with pytest.warns(VacuousWait, match="did not run during"), watch(sim):
        shop(sim)
    sim = shop()
    with watch(sim):
        sim.step()
    with watch(sim):
        sim.components["backend", "db"].check_health()


def test_monitor_that_is_shorter_than_its_time_limit_warns() -> None:
    sim, recovers = shop(), leads_to((CHANGE, {"to": "open"}), (CHANGE, {"to": "closed"}), within=9)
    with pytest.warns(VacuousWait, match="monitored for only 2 s"), monitor(sim, recovers):
        sim.run(until=2)


def test_monitor_after_the_run_warns() -> None:
    sim = shop()
    sim.run(until=2)
    with pytest.warns(VacuousWait, match="did not run during"), monitor(sim, never(CHANGE)):
        pass


def test_monitor_without_a_block_warns_at_its_check() -> None:
    sim = shop()
    watcher = monitor(sim, never(CHANGE, to="opened")).attach()
    sim.run(until=1)
    with pytest.warns(VacuousWait, match="never 'opened'"):
        watcher.check()


def test_exception_in_the_block_of_a_monitor_is_not_hidden() -> None:
    with pytest.raises(KeyError), monitor(shop(), never(CHANGE, to="opened")):
        raise KeyError


def test_recording_from_before_the_run_warns() -> None:
    sim = Simulation()
    Retry(sim, "retry")
    with pytest.warns(VacuousWait, match="before anything happened"):
        judge(sim.recording, never("retry.exhausted")).check()


# -- Waits before the start ------------------------------------------------------------------------


def office():
    sim = Simulation()
    parts = {
        "licences": ResourceManager(sim, "licences", {"cad": 1}),
        "pool": ConnectionManager(sim, "pool", size=1),
        "db": Backend(sim, "db", service_time=3),
    }
    return sim, SimpleNamespace(**parts)


def test_wait_for_a_release_warns_before_the_holder_has_started() -> None:
    sim, has = office()
    licences, pool, db = has.licences, has.pool, has.db

    def reader():
        yield from pool.call(db.request)

    sim.process(licences.call("cad", lambda: sim.timeout(3)))
    sim.process(reader())
    waits = [
        lambda: wait_for_resource_cleanup(sim, "cad"),
        lambda: wait_for_connection_pool_ready(sim, "pool"),
        lambda: wait_for_metric_threshold(sim, "db.serving", 0, comparison="<="),
        lambda: wait_for(sim, lambda: db.serving == 0),
    ]
    for wait in waits:
        with pytest.warns(VacuousWait, match=r"before .*\(\) started"):
            wait()
    sim.run(until=1)
    for wait in waits:
        wait()
    assert sim.now == 3


def test_wait_warns_before_a_task_has_started() -> None:
    sim, has = office()
    pool = has.pool

    async def reader():
        await sim.do(pool.call(lambda: sim.timeout(3)))

    sim.task(reader())
    with pytest.warns(VacuousWait, match=r"before reader\(\)"):
        wait_for_connection_pool_ready(sim, "pool")
    sim.run()


def test_wait_for_a_service_warns_before_the_process_that_kills_it_has_started() -> None:
    sim, has = office()

    def vandal():
        has.db.kill()
        yield 1

    sim.process(vandal())
    with pytest.warns(VacuousWait, match=r"before vandal\(\)"):
        wait_for_service_ready(sim, "db")


def test_wait_for_a_method_that_is_not_called_warns() -> None:
    sim, has = office()
    with pytest.warns(VacuousWait, match="call the method"):
        wait_for(sim, lambda: has.db.health)


def test_wait_is_silent_if_what_has_not_started_does_not_concern_it() -> None:
    sim, has = office()
    pool, db = has.pool, has.db
    spare = ConnectionManager(sim, "spare", size=2)
    sim.process(spare.call(db.request))
    Workload(sim, "users", poisson(1), lambda: pool.call(db.request))
    wait_for_resource_cleanup(sim, "cad")
    wait_for_connection_pool_ready(sim, "pool")
    wait_for_connection_pool_ready(sim, "spare")
    wait_for_service_ready(sim, "db")
    with assert_condition(sim, lambda: not db.up):
        db.kill()
    assert sim.now == 0
