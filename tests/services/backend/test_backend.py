from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Literal

import pytest
import simpy
from hypothesis import given, strategies as st

from foundation_lab.distributions.distribution import exponential
from foundation_lab.errors import LoadShed, ServiceError
from foundation_lab.faults import ErrorRate, Outage, SlowDown, crash, inject
from foundation_lab.services import Backend, Health, LoadShedder, Timeout, WarmUp
from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.resources.disciplines import Lifo, Priority
from foundation_lab.simulation.resources.shedding import DeadlineAware
from foundation_lab.telemetry import events
from foundation_lab.workloads.workload import request
from tests.sizes import examples

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.faults import Fault
    from foundation_lab.simulation.kernel.process import Process


def ask(
    sim: Simulation,
    backend: Backend,
    at: float = 0.0,
    priority: int = 0,
    deadline: float | None = None,
) -> Process:
    """Start a process that sends a request; its value is (outcome, end time)."""

    def caller() -> Generator[Any, Any, tuple[str, float]]:
        yield from sim.sleep(at - sim.now)
        try:
            yield from backend.request(priority=priority, deadline=deadline)
        except (ServiceError, simpy.Interrupt) as error:
            return type(error).__name__, sim.now
        return "ok", sim.now

    return sim.process(caller())


def endings(callers: list[Process]) -> list[Any]:
    return [caller.value for caller in callers]


def served(sim: Simulation) -> list[tuple[float, str, float, float]]:
    frame = sim.recording.frame(Backend.Served)
    return frame.select("time", "outcome", "wait", "service_time").rows()


def empty(sim: Simulation, backend: Backend) -> None:
    sim.check_invariants()
    assert (backend.serving, backend.waiting) == (0, 0)


def test_requests_are_served_first_in_first_out() -> None:
    sim = Simulation(seed=1)
    backend = Backend(sim, "db", service_time=2)
    callers = [ask(sim, backend, at=k / 2) for k in range(3)]
    sim.run()
    assert endings(callers) == [("ok", 2.0), ("ok", 4.0), ("ok", 6.0)]
    assert served(sim) == [(2.0, "ok", 0.0, 2.0), (4.0, "ok", 1.5, 2.0), (6.0, "ok", 3.0, 2.0)]
    empty(sim, backend)


def test_concurrency_limits_simultaneous_requests() -> None:
    sim = Simulation(seed=2)
    backend = Backend(sim, "db", service_time=1, concurrency=3)
    callers = [ask(sim, backend) for _ in range(4)]
    sim.run(until=0.5)
    assert (backend.serving, backend.waiting) == (3, 1)
    sim.run()
    assert [time for _, time in endings(callers)] == [1.0, 1.0, 1.0, 2.0]
    empty(sim, backend)


@pytest.mark.parametrize("limit", [0, 1, 2])
def test_full_queue_rejects_requests(limit: int) -> None:
    sim = Simulation(seed=3)
    backend = Backend(sim, "db", service_time=1, queue_limit=limit)
    callers = [ask(sim, backend) for _ in range(4)]
    sim.run()
    outcomes = [ended for ended, _ in endings(callers)]
    assert outcomes == ["ok"] * (1 + limit) + ["QueueFull"] * (3 - limit)
    rejected = sim.recording.frame(Backend.Rejected)
    assert rejected.select("error", "waiting").rows() == [("QueueFull", limit)] * (3 - limit)
    empty(sim, backend)


@pytest.mark.parametrize(("rate", "failed"), [(0.0, 0), (0.25, 246), (1.0, 1000)])
def test_error_rate_makes_served_requests_fail(rate: float, failed: int) -> None:
    sim = Simulation(seed=4)
    backend = Backend(sim, "db", service_time=0.001, error_rate=rate)
    callers = [ask(sim, backend) for _ in range(1000)]
    sim.run()
    errors = [ended for ended, _ in endings(callers)].count("BackendError")
    assert abs(errors - failed) <= 30 * (0 < rate < 1)
    assert errors == sim.recording.frame(Backend.Served).filter(outcome="error").height


def test_outage_drops_all_requests_and_rejects_new_ones() -> None:
    sim = Simulation(seed=5)
    backend = Backend(sim, "db", service_time=2)
    inject(sim, backend, [Outage(service="db", start=1, duration=3)])
    callers = [ask(sim, backend, at) for at in (0, 0.5, 2, 4.5)]
    sim.run(until=2.5)
    assert backend.status == "down"
    assert backend.health() is Health.UNHEALTHY
    sim.run()
    assert endings(callers) == [
        ("ServiceDown", 1.0),
        ("ServiceDown", 1.0),
        ("ServiceDown", 2.0),
        ("ok", 6.5),
    ]
    dropped = [row for row in served(sim) if row[1] == "error"]
    assert sorted(dropped) == [(1.0, "error", 0.0, 1.0), (1.0, "error", 0.5, 0.0)]
    assert backend.status == "up"
    empty(sim, backend)


def test_crash_drops_a_request_granted_a_slot_at_the_same_time() -> None:
    sim = Simulation(seed=6)
    backend = Backend(sim, "db", service_time=1)
    sim.telemetry.attach(
        "chaos", Backend.Served, lambda _record: backend.kill(), where={"outcome": "ok"}
    )
    first, waiter = ask(sim, backend), ask(sim, backend)  # the first passes its slot to the waiter
    sim.run()
    assert first.value == ("ok", 1.0)
    assert waiter.value == ("ServiceDown", 1.0)
    empty(sim, backend)


def test_overlapping_outages_end_with_the_last() -> None:
    sim = Simulation(seed=7)
    backend = Backend(sim, "db", service_time=1)
    faults = [Outage(service="db", start=1, duration=2), Outage(service="db", start=2, duration=3)]
    inject(sim, backend, faults)
    callers = [ask(sim, backend, at) for at in (4, 5.5)]
    sim.run()
    assert endings(callers) == [("ServiceDown", 4.0), ("ok", 6.5)]


def test_slow_down_prolongs_requests_that_begin_during_it() -> None:
    sim = Simulation(seed=8)
    backend = Backend(sim, "db", service_time=1, concurrency=9)
    slow = [SlowDown(service="db", start=1, duration=2, factor=f) for f in (3, 2)]
    inject(sim, backend, slow)
    callers = [ask(sim, backend, at) for at in (0.5, 1.5, 3.5)]
    sim.run(until=2)
    assert backend.status == "impaired"
    assert backend.health() is Health.DEGRADED
    sim.run()
    assert [time for _, time in endings(callers)] == [1.5, 7.5, 4.5]
    empty(sim, backend)


def test_faults_of_the_same_kind_and_start_have_separate_ids() -> None:
    sim = Simulation(seed=9)
    backend = Backend(sim, "db", service_time=0.5)
    rates = [ErrorRate(service="db", start=1, duration=d, rate=1) for d in (2, 4)]
    ids = inject(sim, backend, rates)
    ids += inject(sim, backend, [ErrorRate(service="db", start=1.0000001, duration=4, rate=1)])
    assert len(set(ids)) == 3
    callers = [ask(sim, backend, at) for at in (0, 1.5, 3.5, 6)]
    sim.run()
    outcomes = [ended for ended, _ in endings(callers)]
    assert outcomes == ["ok", "BackendError", "BackendError", "ok"]
    cleared = sim.recording.frame(events.fault.Cleared)
    assert sorted(cleared["fault_id"]) == sorted(ids)


def test_each_of_several_error_rates_can_fail_a_request() -> None:
    sim = Simulation(seed=20)
    backend = Backend(sim, "db", service_time=1)
    inject(sim, backend, [ErrorRate(service="db", start=0, rate=rate) for rate in (0, 1, 0)])
    caller = ask(sim, backend, at=0.5)
    sim.run()
    assert caller.value == ("BackendError", 1.5)


def test_two_crashes_have_separate_ids_but_stop_the_backend_once() -> None:
    sim = Simulation(seed=21)
    backend = Backend(sim, "db", service_time=1)
    ids = [crash(sim, backend, at=time) for time in (1e6, 1e6 + 0.25)]
    caller = ask(sim, backend, at=1e6 - 0.5)
    sim.run()
    assert len(set(ids)) == 2
    assert caller.value == ("ServiceDown", 1e6)
    injected = sim.recording.frame(events.fault.Injected)
    assert injected.select("fault_id", "kind").rows() == [(fault_id, "crash") for fault_id in ids]
    assert sim.recording.frame(Backend.Stopped)["reason"].to_list() == ["crashed"]


def test_removing_an_error_fault_leaves_other_random_draws_unchanged() -> None:
    def run(faults: list[Fault]) -> tuple[list[float], list[str]]:
        sim = Simulation(seed=10)
        backend = Backend(sim, "db", service_time=exponential(0.3), error_rate=0.2)
        inject(sim, backend, faults)
        for k in range(60):
            ask(sim, backend, at=float(k))
        sim.run()
        frame = sim.recording.frame(Backend.Served)
        return frame["service_time"].to_list(), frame["outcome"].to_list()

    fault = ErrorRate(service="db", start=20, duration=10, rate=0.9)
    times, outcomes = run([fault])
    times_without, outcomes_without = run([])
    assert times == times_without
    assert outcomes[:20] + outcomes[30:] == outcomes_without[:20] + outcomes_without[30:]
    assert outcomes[20:30] != outcomes_without[20:30]


def test_fault_emits_injected_and_cleared() -> None:
    sim = Simulation(seed=11)
    backend = Backend(sim, "db", service_time=1)
    (fault_id,) = inject(sim, backend, [SlowDown(service="db", start=1, duration=2, factor=1.5)])
    sim.run()
    injected = sim.recording.frame(events.fault.Injected)
    cleared = sim.recording.frame(events.fault.Cleared)
    assert injected.select("time", "service", "fault_id", "kind", "parameters").rows() == [
        (1.0, "db", fault_id, "slow_down", '{"factor":1.5}')
    ]
    assert cleared.select("time", "fault_id", "duration").rows() == [(3.0, fault_id, 2.0)]
    assert cleared["cause"].to_list() == injected["sequence"].to_list()


def test_fault_without_a_duration_never_ends() -> None:
    sim = Simulation(seed=12)
    backend = Backend(sim, "db", service_time=1)
    inject(sim, backend, [Outage(service="db", start=1)])
    sim.run()
    assert sim.now == 1
    assert backend.status == "down"


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        (Outage(service="db", start=1, duration=0), "outage into 'db': duration=0"),
        (
            Outage(service="db", start=-1),
            r"outage into 'db' at -1 s.* already at 0",
        ),
        (SlowDown(service="db", start=1, factor=0), "slow_down into 'db': factor=0"),
        (ErrorRate(service="db", start=1, rate=1.5), r"error_rate into 'db': rate=1\.5"),
    ],
)
def test_invalid_fault_is_rejected(fault: Fault, message: str) -> None:
    sim = Simulation(seed=13)
    backend = Backend(sim, "db", service_time=1)
    with pytest.raises(ValueError, match=message):
        inject(sim, backend, [fault])


def test_interrupted_request_is_abandoned_while_waiting_or_serving() -> None:
    sim = Simulation(seed=14)
    backend = Backend(sim, "db", service_time=4)
    serving, waiting, following = (ask(sim, backend) for _ in range(3))
    sim.run(until=1)
    waiting.interrupt()
    sim.run(until=2)
    serving.interrupt()
    sim.run()
    assert following.value == ("ok", 6.0)
    abandoned = sim.recording.frame(Backend.Abandoned)
    assert abandoned.select("stage", "duration").rows() == [("waiting", 1.0), ("serving", 2.0)]
    assert sim.now == 6
    empty(sim, backend)


def test_crash_does_not_interrupt_a_caller_that_left_at_the_same_time() -> None:
    sim = Simulation(seed=15)
    backend = Backend(sim, "db", service_time=4)

    def caller() -> Generator[Any, Any, str]:
        try:
            yield from backend.request()
        except simpy.Interrupt:
            yield from sim.sleep(1)
        return "went on"

    process = sim.process(caller())

    def chaos() -> Generator[Any, Any, None]:
        yield from sim.sleep(2)
        process.interrupt()
        backend.kill()

    sim.process(chaos())
    sim.run()
    assert process.value == "went on"
    empty(sim, backend)


def test_killed_backend_serves_again_after_its_restart() -> None:
    sim = Simulation(seed=16)
    backend = Backend(sim, "db", service_time=2, concurrency=2)
    callers = [ask(sim, backend, at) for at in (0, 0, 0, 2, 3)]
    sim.call_at(1, backend.kill)
    sim.call_at(2.5, backend.restart)
    sim.run()
    assert endings(callers) == [
        *[("ServiceDown", 1.0)] * 3,
        ("ServiceDown", 2.0),
        ("ok", 5.0),
    ]
    empty(sim, backend)


def test_backend_with_waiting_requests_is_degraded() -> None:
    sim = Simulation(seed=17)
    backend = Backend(sim, "db", service_time=2, health_interval=1)
    ask(sim, backend, 0.5)
    ask(sim, backend, 1.5)
    sim.run(until=3.2)
    frame = sim.recording.frame(Backend.ServiceHealth)
    assert frame["status"].to_list() == ["healthy", "degraded", "healthy"]
    assert frame["metrics"][1] == '{"serving":1,"waiting":1}'


def test_queue_discipline_determines_the_order_of_service() -> None:
    ended = {}
    for name, discipline in (("lifo", Lifo()), ("priority", Priority())):
        sim = Simulation(seed=22)
        backend = Backend(sim, "db", service_time=10, discipline=discipline)
        callers = [ask(sim, backend, k, priority=p) for k, p in enumerate((0, 2, 1, 1))]
        sim.run()
        ended[name] = [time for _, time in endings(callers)]
        empty(sim, backend)
    assert ended == {"lifo": [10, 40, 30, 20], "priority": [10, 40, 20, 30]}


def test_default_queue_ignores_priority_and_deadline() -> None:
    sim = Simulation(seed=23)
    backend = Backend(sim, "db", service_time=10)
    callers = [ask(sim, backend, k, priority=-k, deadline=0) for k in range(3)]
    sim.run()
    assert endings(callers) == [("ok", 10), ("ok", 20), ("ok", 30)]


def test_deadline_aware_queue_sheds_requests_that_would_be_late() -> None:
    sim = Simulation(seed=24)
    backend = Backend(sim, "db", service_time=10, discipline=DeadlineAware(needs=10))
    deadlines = (9, 10, 15, 99)
    callers = [ask(sim, backend, 0, priority=k, deadline=d) for k, d in enumerate(deadlines)]
    sim.run()
    assert endings(callers) == [("LoadShed", 0), ("ok", 10), ("LoadShed", 10), ("ok", 20)]
    rejected = sim.recording.frame(LoadShedder.Rejected)
    assert rejected.select("service_id", "reason", "priority").rows() == [("db", "deadline", 0)]
    expired = sim.recording.frame(LoadShedder.Expired)
    assert expired.select("reason", "priority", "wait").rows() == [("deadline", 2, 10)]
    assert sim.recording.frame(Backend.Abandoned).height == 0
    empty(sim, backend)


def test_load_shed_error_from_another_source_counts_as_abandoned() -> None:
    sim = Simulation(seed=27)
    backend = Backend(sim, "db", service_time=10)
    _, waiter = ask(sim, backend), ask(sim, backend)
    sim.call_at(3, lambda: waiter.throw(LoadShed("somebody else", "other")))
    sim.run()
    assert waiter.value == ("LoadShed", 3)
    assert sim.recording.frame(LoadShedder.Expired).height == 0
    assert sim.recording.frame(Backend.Abandoned)["stage"].to_list() == ["waiting"]
    empty(sim, backend)


def test_more_slots_admit_waiting_requests_at_once_and_fewer_interrupt_none() -> None:
    sim = Simulation(seed=25)
    backend = Backend(sim, "db", service_time=10)
    callers = [ask(sim, backend) for _ in range(4)]
    sim.call_at(2, lambda: backend.resize(3))
    sim.call_at(3, lambda: backend.resize(1))
    sim.run()
    assert [time for _, time in endings(callers)] == [10, 12, 12, 22]


def test_backend_is_slow_during_the_warm_up_after_each_start() -> None:
    sim = Simulation(seed=26)
    backend = Backend(sim, "db", service_time=1, concurrency=9, warm_up=WarmUp(10, 5))
    sim.call_at(50, backend.kill)
    sim.call_at(60, backend.restart)
    callers = [ask(sim, backend, at) for at in (0, 5, 10, 20, 65)]
    sim.run()
    assert [time for _, time in endings(callers)] == [5, 8, 11, 21, 68]
    assert backend.service_time.mean == 1


@pytest.mark.parametrize(
    ("age", "factor"), [(0, 3.0), (2.5, 2.5), (5, 2.0), (10, 1.0), (11, 1.0), (1e9, 1.0)]
)
def test_warm_up_factor_falls_linearly(age: float, factor: float) -> None:
    assert WarmUp(10, 3).factor_at(age) == factor


@pytest.mark.parametrize(("seconds", "factor"), [(0, 2), (10, 0), (-1, 2), (10, float("nan"))])
def test_invalid_warm_up_is_rejected(seconds: float, factor: float) -> None:
    with pytest.raises(ValueError, match="Expected a finite number > 0"):
        WarmUp(seconds, factor)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"service_time": -1}, "service_time=-1"),
        ({"service_time": 1, "concurrency": 0}, "concurrency=0"),
        ({"service_time": 1, "queue_limit": -1}, "queue_limit=-1"),
        ({"service_time": 1, "error_rate": 1.1}, "error_rate=1.1"),
    ],
)
def test_invalid_argument_is_rejected(arguments: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        Backend(Simulation(seed=18), "db", **arguments)


tenths = st.integers(0, 20).map(lambda k: k / 10)


@examples(150)
@given(
    arrivals=st.lists(tenths, max_size=8),
    interrupts=st.lists(st.tuples(tenths, st.integers(0, 7)), max_size=5),
    outages=st.lists(st.tuples(tenths, st.sampled_from([0.1, 0.5])), max_size=2),
    kills=st.lists(tenths, max_size=2),
    concurrency=st.integers(1, 3),
    limit=st.sampled_from([None, 0, 1]),
)
def test_every_request_leaves_once_and_all_slots_are_released(  # noqa: PLR0917
    arrivals: list[float],
    interrupts: list[tuple[float, int]],
    outages: list[tuple[float, float]],
    kills: list[float],
    concurrency: int,
    limit: int | None,
) -> None:
    sim = Simulation(seed=19)
    backend = Backend(sim, "db", service_time=0.3, concurrency=concurrency, queue_limit=limit)
    sim.telemetry.attach("laws", "**", lambda _record: sim.check_invariants(), on_error="raise")

    def caller(at: float) -> Generator[Any, Any, None]:
        try:
            yield from sim.sleep(at)
            asked.append(at)
            yield from backend.request()
        except (ServiceError, simpy.Interrupt):
            pass

    def interrupt(which: int) -> None:
        if which < len(callers) and callers[which].is_alive:
            callers[which].interrupt()

    def bounce() -> None:
        backend.kill()
        if not backend.up:
            backend.restart()

    asked: list[float] = []
    callers = [sim.process(caller(at)) for at in arrivals]
    inject(sim, backend, [Outage(service="db", start=s, duration=d) for s, d in outages])
    for time, which in interrupts:
        sim.call_at(time, lambda which=which: interrupt(which))  # type: ignore[misc]
    for time in kills:
        sim.call_at(time, bounce)
    sim.run()
    empty(sim, backend)
    counts = sim.recording.counts
    left = [
        counts.get(f"foundation.backend.{way}", 0) for way in ("served", "rejected", "abandoned")
    ]
    assert sum(left) == len(asked)


# -- abandoned requests ----------------------------------------------------------------------------


def test_abandoned_request_is_dropped_or_served_to_the_end() -> None:
    ends: dict[str, list[float]] = {}
    ways: tuple[Literal["dropped", "served"], ...] = ("dropped", "served")
    for abandoned in ways:
        sim = Simulation(seed=31)
        db = Backend(sim, "db", service_time=2, abandoned=abandoned)
        limit = Timeout(sim, "limit", 1)
        clients = [sim.process(request(sim, "web", partial(limit.call, db.request)))]
        clients.append(sim.process(request(sim, "app", db.request)))
        sim.run(until=1.5)
        assert (db.serving, db.ghosts) == ((1, 1) if abandoned == "served" else (1, 0))
        sim.run()
        assert [client.value for client in clients] == ["timeout", "ok"]
        ends[abandoned] = sim.recording.frame(Backend.Served)["time"].to_list()
        sim.check_invariants()
        assert db.ghosts == 0
    assert ends == {"dropped": [3.0], "served": [2.0, 4.0]}


def test_error_of_an_abandoned_request_is_ignored_and_a_crash_drops_it() -> None:
    sim = Simulation(seed=32)
    db = Backend(sim, "db", service_time=2, error_rate=1, abandoned="served")
    limit = Timeout(sim, "limit", 1)
    for _ in range(2):
        sim.process(request(sim, "web", partial(limit.call, db.request)))
    sim.call_at(3, db.kill)
    sim.run()
    served = sim.recording.frame(Backend.Served)
    assert served.select("time", "outcome").rows() == [(2.0, "error"), (3.0, "error")]
    assert (db.serving, db.ghosts) == (0, 0)
    sim.check_invariants()


def test_unknown_value_of_abandoned_is_rejected() -> None:
    with pytest.raises(ValueError, match=r"abandoned='kept'.* 'dropped' or 'served'"):
        Backend(Simulation(), "db", service_time=1, abandoned="kept")  # type: ignore[arg-type]
