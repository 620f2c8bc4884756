"""Faults of whole services, crashes, deploys and environment faults, and their events."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

import pytest

from foundation_lab import NodeClock
from foundation_lab.distributions.distribution import exponential
from foundation_lab.errors import SchedulingError, ServiceError
from foundation_lab.faults import (
    CacheFlush,
    CapacityLoss,
    ClockSkew,
    CpuStress,
    Crash,
    ErrorRate,
    Fault,
    Hang,
    Impairments,
    Latency,
    LoadStep,
    LostRequest,
    Node,
    Once,
    OnEvent,
    Outage,
    Pause,
    Periodic,
    QueueRedrive,
    Reset,
    RollingDeploy,
    SlowDown,
    SlowNode,
    Window,
    crash,
    inject,
)
from foundation_lab.services import (
    Backend,
    Bulkhead,
    Cache,
    CircuitBreaker,
    ConnectionManager,
    Queue,
    RateLimiter,
    Service,
    State,
    Supervisor,
    Timeout,
    TokenBucket,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.telemetry import events
from tests.faults.faulty import ask, endings, spans, struck

if TYPE_CHECKING:
    from collections.abc import Generator

    import simpy

SEED = 38


def backend(sim: Simulation, name: str = "db", **kwargs: Any) -> Backend:
    return Backend(sim, name, **{"service_time": 1.0, **kwargs})


def test_fault_is_active_from_start_to_end() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(
        sim,
        db,
        [Outage(service="db", start=2, duration=3), SlowDown(service="db", start=4, factor=2)],
    )
    seen = []
    for until in (1, 3, 4.5, 6):
        sim.run(until=until)
        seen.append((db.impairments.down, db.impairments.slowdown))
    assert seen == [(False, 1), (True, 1), (True, 2), (False, 2)]
    frame = sim.recording.wide("fault").select("event", "time", "kind", "duration", "cause")
    injected, cleared = "foundation.fault.injected", "foundation.fault.cleared"
    assert frame.drop("cause").rows() == [
        (injected, 2.0, "outage", None),
        (injected, 4.0, "slow_down", None),
        (cleared, 5.0, "outage", 3.0),
    ]
    outage = sim.recording.frame(injected)["sequence"][0]
    assert sim.recording.frame(cleared)["cause"].to_list() == [outage]


def test_faults_of_equal_kind_and_start_have_different_ids() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    ids = inject(sim, db, [SlowDown(service="db", start=1, duration=d, factor=2) for d in (1, 2)])
    ids += inject(sim, db, [SlowDown(service="db", start=1.0000001, duration=5, factor=3)])
    assert len(set(ids)) == 3
    seen = []
    for until in (1.5, 2.5, 4, 7):
        sim.run(until=until)
        seen.append(db.impairments.slowdown)
    assert seen == [12, 6, 3, 1]


def test_fault_is_active_at_its_start_and_inactive_at_its_end() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim, concurrency=9)
    callers = [ask(sim, db.request, at) for at in (0.5, 1, 2)]
    inject(sim, db, SlowDown(factor=3), when=Window(start=1, duration=1))
    sim.run()
    assert endings(callers) == [("ok", 1.5), ("ok", 4), ("ok", 3)]


def test_fault_in_the_past_is_refused_and_none_is_scheduled() -> None:
    sim = Simulation(seed=SEED, initial_time=10)
    db = backend(sim)
    with pytest.raises(SchedulingError, match=r"outage into 'db' at 5 s.* 10"):
        inject(sim, db, [Outage(service="db", start=11), Outage(service="db", start=5)])
    sim.run(until=12)
    assert db.available


def test_fault_of_another_service_is_refused_and_none_is_scheduled() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    message = r"outage into 'db'.* service='db'"
    with pytest.raises(ValueError, match=message):
        inject(sim, db, [Outage(service="db", start=1), Outage(service="nonsense", start=1)])
    sim.run(until=2)
    assert not db.impairments


NO_SENSE: list[tuple[Fault, str]] = [
    (
        Outage(service="db", start=1, duration=0),
        "outage into 'db': duration=0 is invalid. Expected a duration > 0",
    ),
    (
        SlowDown(start=1, factor=math.inf),
        "slow_down into 'db': factor=inf is invalid. Expected a finite number > 0",
    ),
    (ErrorRate(start=1, rate=1.5), "rate=1.5 is invalid. Expected a number between 0 and 1"),
    (Latency(delay=-1), "latency into 'db': delay=-1 is invalid. Expected a finite number >= 0"),
    (Latency(delay=1, jitter=math.nan), "jitter=nan is invalid. Expected a finite number >= 0"),
    (
        Hang(probability=2),
        "hang into 'db': probability=2 is invalid. Expected a number between 0 and 1",
    ),
    (
        Reset(after=-1),
        "connection_reset into 'db': after=-1 is invalid. Expected a finite number >= 0",
    ),
    (
        LostRequest(detect_after=-1),
        "lost_request into 'db': detect_after=-1 is invalid. Expected a finite number >= 0",
    ),
    (
        CpuStress(share=1),
        "cpu_stress into 'db': share=1 is invalid. Expected a number >= 0 and < 1",
    ),
    (CapacityLoss(), "capacity_loss into 'db': places=None is invalid. Set either places or share"),
    (
        CapacityLoss(places=1, share=0.5),
        "share=0.5 is invalid. It cannot be combined with places=1",
    ),
    (CapacityLoss(share=0), "share=0 is invalid. Expected a number > 0 and <= 1"),
    (CapacityLoss(places=0), "places=0 is invalid. Expected an integer >= 1"),
    (Crash(down_for=0), "crash into 'db': down_for=0 is invalid. Expected a finite number > 0"),
    (
        Crash(state="solid"),
        "crash into 'db': state='solid' is invalid. Expected 'volatile' or 'durable'",
    ),
    (CacheFlush(), "cache_flush into 'db': this backend does not support"),
    (LoadStep(factor=2), "load_step into 'db': this backend does not support"),
    (ClockSkew(offset=1), "clock_skew into 'db': this backend does not support"),
    (QueueRedrive(), "queue_redrive into 'db': this backend does not support"),
    (RollingDeploy(down_for=1), "rolling_deploy into 'db': this backend does not support"),
]


@pytest.mark.parametrize(("fault", "message"), NO_SENSE, ids=[m[:40] for _, m in NO_SENSE])
def test_fault_with_invalid_parameters_is_refused(fault: Fault, message: str) -> None:
    sim = Simulation(seed=SEED)
    with pytest.raises(ValueError) as caught:  # noqa: PT011  (the message is compared below)
        inject(sim, backend(sim), [fault])
    assert message in str(caught.value)


def test_unsupported_fault_raises_an_error_that_lists_the_supported_ones() -> None:
    sim = Simulation(seed=SEED)
    bulkhead = Bulkhead(sim, "api", max_concurrent=1)
    with pytest.raises(ValueError, match=r"hang into 'api': this bulkhead.* capacity_loss, crash"):
        inject(sim, bulkhead, Hang())
    with pytest.raises(ValueError, match="these faults: capacity_loss, crash"):
        inject(sim, bulkhead, Latency(delay=1))
    with pytest.raises(ValueError, match=r"outage into 'plain': this service.* crash"):
        inject(sim, Service(sim, "plain"), Outage())
    with pytest.raises(ValueError, match=r"clock does not support .* a service"):
        inject(sim, NodeClock(sim, "a"), Outage())
    bulkhead.impairments = Impairments()
    with pytest.raises(ValueError, match="error_rate, outage, slow_down, slow_node, cpu"):
        inject(sim, bulkhead, Pause())
    with pytest.raises(ValueError, match=r"target=\[\].* least one service"):
        inject(sim, [], Hang())


# -- pause -----------------------------------------------------------------------------------------


def test_pause_suspends_work_and_queues_new_requests() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim, concurrency=2)
    callers = [ask(sim, db.request, at) for at in (0, 0.25, 1, 2)]
    inject(sim, db, Pause(), when=Window(start=0.5, duration=10))
    sim.run(until=5)
    assert (db.serving, db.waiting) == (2, 2)
    sim.run()
    assert endings(callers) == [("ok", 11), ("ok", 11.25), ("ok", 12), ("ok", 12.25)]
    assert [row[:2] for row in struck(sim)] == [
        (0.5, "request at 0"),
        (0.5, "request at 0.25"),
        (1, "request at 1"),
        (2, "request at 2"),
    ]
    sim.check_invariants()


def test_work_due_when_a_pause_begins_ends_and_its_slot_stays_free() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    callers = [ask(sim, db.request), ask(sim, db.request)]
    inject(sim, db, Pause(), when=Window(start=1, duration=3))
    sim.run()
    assert endings(callers) == [("ok", 1), ("ok", 5)]


def test_request_granted_when_a_pause_begins_waits_for_its_end() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, Pause(), when=OnEvent(event=Backend.Served, duration=2))
    callers = [ask(sim, db.request), ask(sim, db.request)]
    sim.run()
    assert endings(callers) == [("ok", 1), ("ok", 4)]


def test_interrupted_request_leaves_at_once_during_overlapping_pauses() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim, concurrency=2)
    patience = Timeout(sim, "api", 4)
    callers = [ask(sim, db.request), ask(sim, lambda: patience.call(db.request))]
    inject(sim, db, Pause(), when=Window(start=0.25, duration=3))
    inject(sim, db, Pause(), when=Window(start=1, duration=5))
    inject(sim, db, Pause(), when=Window(start=6.5, duration=1))
    sim.run()
    # 0.25 done, paused to 6, another 0.5 done, paused to 7.5
    assert endings(callers) == [("ok", 7.75), ("TimedOut", 4)]
    sim.check_invariants()


def test_crash_during_a_pause_drops_suspended_requests() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    callers = [ask(sim, db.request, at) for at in (0, 0.1, 3.5)]
    inject(sim, db, Pause(), when=Window(start=0.5, duration=4))
    inject(sim, db, Crash(down_for=1), when=Once(at=2))
    sim.run()
    assert endings(callers) == [("ServiceDown", 2), ("ServiceDown", 2), ("ok", 5.5)]
    assert (db.serving, db.waiting, db.concurrency) == (0, 0, 1)
    sim.check_invariants()


def test_pause_begun_while_a_service_is_down_continues_after_its_restart() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, [Crash(start=0, duration=2), Pause(start=1, duration=3)])
    callers = [ask(sim, db.request, at) for at in (1.5, 3)]
    sim.run()
    assert endings(callers) == [("ServiceDown", 1.5), ("ok", 5)]


# -- capacity --------------------------------------------------------------------------------------


def test_backend_loses_slots_and_regains_them() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim, concurrency=4)
    inject(sim, db, CapacityLoss(share=0.3), when=Window(start=1, duration=4))  # 1.2 slots: 2
    inject(sim, db, CapacityLoss(places=1), when=Window(start=2, duration=1))
    inject(sim, db, CapacityLoss(places=9), when=Window(start=6, duration=1))
    seen = []
    for until in (0.5, 1.5, 2.5, 3.5, 5.5, 6.5, 7.5):
        sim.run(until=until)
        seen.append(db.concurrency)
    assert seen == [4, 2, 1, 2, 4, 0, 4]


def test_slots_in_use_are_lost_when_released() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim, concurrency=2)
    inject(sim, db, CapacityLoss(places=1), when=Window(start=0.5, duration=9))
    callers = [ask(sim, db.request) for _ in range(4)]
    sim.run()
    assert endings(callers) == [("ok", 1), ("ok", 1), ("ok", 2), ("ok", 3)]
    sim.check_invariants()


def test_bulkhead_and_pool_lose_slots_and_keep_their_invariants() -> None:
    sim = Simulation(seed=SEED)
    bulkhead = Bulkhead(sim, "api", max_concurrent=2, max_wait=None)
    pool = ConnectionManager(sim, "pool", size=2)
    inject(sim, [bulkhead, pool], CapacityLoss(places=1), when=Window(start=0.5, duration=9))

    def work() -> Generator[Any, Any, None]:
        yield 1.0

    callers = [ask(sim, lambda s=s: s.call(work)) for s in (bulkhead, pool) for _ in range(4)]  # type: ignore[misc]
    sim.run(until=0.75)
    sim.check_invariants()
    assert (bulkhead.max_concurrent, pool.free) == (1, -1)
    pool.kill()
    pool.restart()
    assert pool.free == 1
    sim.run()
    sim.check_invariants()
    assert endings(callers)[:4] == [("ok", 1), ("ok", 1), ("ok", 2), ("ok", 3)]
    assert (bulkhead.max_concurrent, pool.free) == (2, 2)


def test_error_rate_and_latency_affect_new_connections_of_a_pool() -> None:
    sim = Simulation(seed=SEED)
    pool = ConnectionManager(sim, "pool", size=2)
    inject(sim, pool, ErrorRate(rate=1), when=Window(start=0, duration=1))
    inject(sim, pool, Latency(delay=0.5), when=Window(start=1, duration=1))
    callers = [ask(sim, lambda: pool.call(lambda: 1), at) for at in (0.5, 1.5, 2)]
    sim.run()
    assert endings(callers) == [("ConnectFailed", 0.5), ("ok", 2), ("ok", 2)]
    assert sim.recording.frame(ConnectionManager.ConnectionFailed).height == 1
    assert (pool.active, pool.free) == (0, 2)


# -- slowness --------------------------------------------------------------------------------------


def test_cpu_stress_slows_services_by_the_remaining_share() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, [CpuStress(share=0.75), SlowDown(factor=0.5)])
    caller = ask(sim, db.request)
    sim.run()
    assert caller.value == ("ok", 2)


def test_slow_node_slows_only_services_on_that_node() -> None:
    sim = Simulation(seed=SEED)
    with sim.telemetry.context(node="a"):
        there = [backend(sim, name) for name in ("one", "two")]
        CircuitBreaker(sim, "breaker")
    elsewhere = backend(sim, "three")
    ids = inject(sim, Node("a"), SlowNode(factor=3))
    assert ids == ["slow_node:one:0", "slow_node:two:0"]
    callers = [ask(sim, each.request) for each in (*there, elsewhere)]
    sim.run()
    assert endings(callers) == [("ok", 3), ("ok", 3), ("ok", 1)]
    with pytest.raises(ValueError, match="No service on node 'b' supports slow_node"):
        inject(sim, Node("b"), SlowNode(factor=3))


# -- crashes ---------------------------------------------------------------------------------------


def test_crashes_at_one_instant_have_different_ids() -> None:
    sim = Simulation(seed=SEED)
    db, cache = backend(sim), Backend(sim, "cache", service_time=0.1)
    ids = [crash(sim, service, at=1) for service in (db, cache, db)]
    sim.run(until=2)
    assert ids == ["crash:db:1", "crash:cache:1", "crash:db:1#2"]
    assert sim.recording.frame("foundation.fault.cleared")["fault_id"].to_list() == ids


def test_crash_restarts_the_service_after_down_for() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    (fault_id,) = inject(sim, db, Crash(down_for=3), when=Once(at=1))
    callers = [ask(sim, db.request, at) for at in (0.5, 2, 4)]
    sim.run()
    assert endings(callers) == [("ServiceDown", 1), ("ServiceDown", 2), ("ok", 5)]
    assert spans(sim) == [(fault_id, 1, 4)]
    assert struck(sim) == [(1, "request at 0.5", fault_id)]
    assert db.restart_count == 1


def test_overlapping_crashes_keep_a_service_down_until_the_last_ends() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(
        sim,
        db,
        [Crash(start=1, down_for=5), Crash(start=2, down_for=1), Crash(start=3, duration=6)],
    )
    seen = []
    for until in (0.5, 1.5, 3.5, 6.5, 8.5, 9.5):
        sim.run(until=until)
        seen.append(db.up)
    assert seen == [True, False, False, False, False, True]
    assert db.restart_count == 1


@pytest.mark.parametrize(("delay", "back_at"), [(1.0, 2.0), (2.0, 3.0), (5.0, 3.0)])
def test_service_is_restarted_once_by_the_crash_or_a_supervisor(
    delay: float, back_at: float
) -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    Supervisor(sim, "boss", [db], restart_delay=delay)
    inject(sim, db, Crash(down_for=2), when=Once(at=1))
    sim.run()
    assert db.up
    assert sim.recording.frame(Service.Restarted)["time"].to_list() == [back_at]
    sim.check_invariants()


def test_end_of_a_crash_does_not_restart_a_later_incarnation() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, Crash(down_for=5), when=Once(at=1))
    sim.call_at(2, db.restart)
    sim.call_at(3, db.kill)  # another crash, without a restart
    sim.run()
    assert not db.up


def test_service_that_fails_to_restart_stays_down() -> None:
    class Broken(Service):
        kind = "broken"

        def on_restart(self) -> None:
            raise ServiceError

    sim = Simulation(seed=SEED)
    inject(sim, Broken(sim, "it"), Crash(down_for=1), when=Once(at=1))
    sim.run()
    assert sim.now == 2


@pytest.mark.parametrize("state", ["volatile", "durable"])
def test_only_durable_state_survives_a_crash(state: str) -> None:
    sim = Simulation(seed=SEED)
    cache = Cache(sim, "cache", ttl=100)
    limiter = RateLimiter(sim, "limiter", lambda: TokenBucket(rate=0.001, capacity=1))
    breaker = CircuitBreaker(sim, "breaker", failure_threshold=1, reset_timeout=10)
    cache.put("a", 1)
    limiter.allow()
    breaker.trip()
    inject(sim, [cache, limiter, breaker], Crash(down_for=3, state=state), when=Once(at=2))
    sim.run(until=6)
    sim.check_invariants()
    kept = (cache.peek("a") is not None, limiter.remaining() < 1, breaker.state is State.OPEN)
    assert kept == (state == "durable",) * 3
    sim.run(until=11)
    assert breaker.state is (State.HALF_OPEN if state == "durable" else State.CLOSED)
    sim.check_invariants()


def test_breaker_timeout_that_expires_during_a_crash_half_opens_at_restart() -> None:
    sim = Simulation(seed=SEED)
    breaker = CircuitBreaker(sim, "breaker", failure_threshold=1, reset_timeout=2)
    breaker.trip()
    inject(sim, breaker, Crash(down_for=5, state="durable"), when=Once(at=1))
    sim.run()
    changes = sim.recording.frame(CircuitBreaker.StateChange)
    assert changes.select("time", "to").rows() == [(0, "open"), (6, "half_open")]
    sim.check_invariants()


# -- deploys ---------------------------------------------------------------------------------------


def test_rolling_deploy_respects_max_unavailable() -> None:
    sim = Simulation(seed=SEED)
    fleet = [backend(sim, f"web{n}") for n in range(5)]
    Supervisor(sim, "boss", fleet)  # it does not restart services that were stopped normally
    (fault_id,) = inject(
        sim, fleet, RollingDeploy(down_for=2, max_unavailable=2, service="web"), when=Once(at=1)
    )
    caller = ask(sim, fleet[0].request, at=0.5)
    seen = []
    for until in (0.75, 1.5, 3.5, 5.5, 7.5):
        sim.run(until=until)
        seen.append([each.up for each in fleet].count(False))
    assert seen == [0, 2, 2, 1, 0]
    assert [each.restart_count for each in fleet] == [1] * 5
    assert spans(sim) == [(fault_id, 1, 7)]
    assert fault_id == "rolling_deploy:web:1"
    assert caller.value == ("ServiceDown", 1)
    assert struck(sim) == [(1, "request at 0.5", fault_id)]


def test_rolling_deploy_handles_crashed_and_externally_restarted_services() -> None:
    sim = Simulation(seed=SEED)
    fleet = [backend(sim, f"web{n}") for n in range(3)]
    (fault_id,) = inject(sim, fleet, RollingDeploy(down_for=2), when=Once(at=1))
    assert fault_id == "rolling_deploy:web0+web1+web2:1"
    crash(sim, fleet[1], at=0.5)
    sim.call_at(6, fleet[2].restart)
    sim.run()
    assert all(each.up for each in fleet)
    assert [each.restart_count for each in fleet] == [1] * 3
    assert spans(sim)[-1] == (fault_id, 1, 7)


def test_down_for_counts_from_the_end_of_a_graceful_stop() -> None:
    class Slow(Backend):
        def stop(self, reason: str = "shutdown") -> None:
            self.sim.call_in(3, lambda: super(Slow, self).stop(reason))

    sim = Simulation(seed=SEED)
    fleet = [Slow(sim, f"web{n}", service_time=1.0) for n in range(2)]
    (fault_id,) = inject(sim, fleet, RollingDeploy(down_for=2), when=Once(at=1))
    caller = ask(sim, fleet[0].request, at=0.5)
    crash(sim, fleet[0], at=20)  # after the deploy
    sim.run()
    assert caller.value == ("ok", 1.5)
    stopped = sim.recording.frame(Service.Stopped).filter(reason="shutdown")
    assert stopped.select("time", "service").rows() == [(4, "web0"), (9, "web1")]
    assert spans(sim)[0] == (fault_id, 1, 11)
    assert [each.up for each in fleet] == [False, True]


@pytest.mark.parametrize("answer", ["down", "nothing to wait for"])
def test_deploy_with_nothing_to_wait_for_is_cleared_at_once(answer: str) -> None:
    class Fleet:
        kind, name = "fleet", "web"

        def rolling_deploy(self, *, max_unavailable: float) -> None:
            if answer == "down":
                raise ServiceError

    sim = Simulation(seed=SEED)
    inject(sim, Fleet(), RollingDeploy(), when=Once(at=1))
    sim.run()
    assert spans(sim) == [("rolling_deploy:web:1", 1, 1)]


def test_rolling_deploy_calls_the_method_of_its_target() -> None:
    class Fleet:
        kind, name = "fleet", "web"

        def __init__(self, done: simpy.Event) -> None:
            self.done = done
            self.asked: list[float] = []

        def rolling_deploy(self, *, max_unavailable: float) -> simpy.Event:
            self.asked.append(max_unavailable)
            return self.done

    sim = Simulation(seed=SEED)
    fleet = Fleet(sim.timeout(5))
    (fault_id,) = inject(sim, fleet, RollingDeploy(max_unavailable=3), when=Once(at=1))
    with pytest.raises(ValueError, match=r"down_for=2.* services"):
        inject(sim, fleet, RollingDeploy(down_for=2))
    with pytest.raises(ValueError, match=r"max_unavailable=-1.* 0"):
        inject(sim, fleet, RollingDeploy(max_unavailable=-1))
    (wrong,) = RollingDeploy(down_for=2, max_unavailable=0).wrong()
    assert wrong == ("max_unavailable", 0, "Expected an integer >= 1.")
    with pytest.raises(ValueError, match="this group does not support"):
        inject(sim, [fleet], RollingDeploy(down_for=2))
    sim.run()
    assert fleet.asked == [3]
    assert spans(sim) == [(fault_id, 1, 5)]


# -- environment -----------------------------------------------------------------------------------


def test_load_is_the_product_of_all_load_steps() -> None:
    class Stub:
        kind, name = "workload", "shop"

        def __init__(self) -> None:
            self.factors: list[tuple[float, float]] = []

        def change_load(self, factor: float) -> None:
            self.factors.append((sim.now, factor))

    sim = Simulation(seed=SEED)
    shop = Stub()
    inject(sim, shop, [LoadStep(start=1, factor=2), LoadStep(start=2, factor=3, duration=4)])
    inject(sim, shop, LoadStep(factor=0), when=Window(start=3, duration=1))
    with pytest.raises(ValueError, match=r"load_step into 'shop': factor=-1.* number >= 0"):
        inject(sim, shop, LoadStep(factor=-1))
    sim.run()
    assert shop.factors == [(1, 2), (2, 6), (3, 0), (4, 6), (6, 2)]


def test_cache_flush_empties_the_cache_at_one_instant() -> None:
    sim = Simulation(seed=SEED)
    cache = Cache(sim, "cache", ttl=100)
    for key in "ab":
        cache.put(key, 1)
    inject(sim, cache, CacheFlush(), when=Once(at=3))
    loading = ask(sim, lambda: cache.call(lambda: sim.sleep(2), key="c"), at=2)
    sim.run()
    assert len(cache) == 0  # the result of a load begun before the flush is not stored
    assert loading.value == ("ok", 4)
    evicted = sim.recording.frame(Cache.Evicted)
    assert evicted.select("time", "key", "reason").rows() == [(3, k, "flushed") for k in "ab"]
    assert spans(sim) == [("cache_flush:cache:3", 3, 3)]
    with pytest.raises(ValueError, match=r"duration=1.* its own duration"):
        inject(sim, cache, CacheFlush(), when=Once(at=9, duration=1))


def dead_letters(sim: Simulation, *bodies: str) -> tuple[Queue, Queue]:
    """Return a dead-letter queue and its source queue."""
    letters = Queue(sim, "letters")
    jobs = Queue(sim, "jobs", ttl=1, dead_letters=letters)
    for body in bodies:
        jobs.offer(body)
    return letters, jobs


def moved(sim: Simulation) -> list[tuple[Any, ...]]:
    return sim.recording.frame(Queue.Redriven).select("time", "to").rows()


def test_queue_redrive_lasts_until_all_messages_are_moved() -> None:
    sim = Simulation(seed=SEED)
    letters, _ = dead_letters(sim, "a", "b", "c")
    inject(sim, letters, QueueRedrive(rate=2), when=Once(at=3))
    sim.run(until=4.5)
    assert moved(sim) == [(3, "jobs"), (3.5, "jobs"), (4, "jobs")]
    assert spans(sim) == [("queue_redrive:letters:3", 3, 4)]
    assert sim.recording.frame(events.fault.Injected)["parameters"].to_list() == ['{"rate":2}']
    with pytest.raises(ValueError, match=r"duration=1.* its own duration"):
        inject(sim, letters, QueueRedrive(), when=Once(at=9, duration=1))


def test_periodic_redrive_moves_all_messages_to_the_given_queue() -> None:
    sim = Simulation(seed=SEED)
    letters, _ = dead_letters(sim, "a", "b")
    repair = Queue(sim, "repair")
    inject(sim, letters, QueueRedrive(to="repair"), when=Periodic(every=3, times=2))
    sim.call_at(4, lambda: sim.components["queue", "jobs"].offer("c"))  # type: ignore[attr-defined]
    sim.run()
    assert moved(sim) == [(3, "repair"), (3, "repair"), (6, "repair")]
    assert spans(sim) == [
        ("queue_redrive:letters:3", 3, 3),
        ("queue_redrive:letters:3#2", 6, 6),
    ]
    assert repair.depth == 3


def test_redrive_is_skipped_while_one_is_running_or_the_queue_is_down() -> None:
    sim = Simulation(seed=SEED)
    letters, _ = dead_letters(sim, "a", "b", "c")
    sim.call_at(2, lambda: letters.redrive(rate=1))
    inject(sim, letters, QueueRedrive(), when=Once(at=2.5))
    sim.call_at(6, letters.kill)
    inject(sim, letters, QueueRedrive(), when=Once(at=7))
    sim.run()
    assert moved(sim)[:3] == [(2, "jobs"), (3, "jobs"), (4, "jobs")]
    assert len(sim.recording.frame(Queue.RedriveStarted)) == 1
    assert [(begin, end) for _, begin, end in spans(sim)] == [(2.5, 2.5), (7, 7)]


def test_redrive_ends_when_the_destination_goes_down() -> None:
    sim = Simulation(seed=SEED)
    letters, jobs = dead_letters(sim, "a", "b", "c")
    inject(sim, letters, QueueRedrive(rate=1), when=Once(at=2))
    sim.call_at(2.5, jobs.kill)
    sim.run()
    assert spans(sim) == [("queue_redrive:letters:2", 2, 3)]
    assert sim.recording.frame(Queue.RedriveEnded)["reason"].to_list() == ["destination_down"]


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        (QueueRedrive(rate=0), "rate=0 is invalid. Expected a finite number > 0"),
        (
            QueueRedrive(to="letters"),
            "to='letters' is invalid. A queue cannot be redriven to itself",
        ),
        (QueueRedrive(to="leters"), "to='leters' is invalid. Use the name of an existing queue"),
    ],
)
def test_redrive_with_invalid_rate_or_destination_is_refused(fault: Fault, message: str) -> None:
    sim = Simulation(seed=SEED)
    letters, _ = dead_letters(sim)
    with pytest.raises(ValueError, match=f"queue_redrive into 'letters': {message}"):
        inject(sim, letters, fault, when=Once(at=1))


# -- events ----------------------------------------------------------------------------------------


def test_injected_event_contains_the_parameters_of_the_fault() -> None:
    sim = Simulation(seed=SEED)
    db = backend(sim)
    inject(sim, db, [SlowDown(factor=1.5), Latency(delay=exponential(2), probability=0.5)])
    sim.run()
    frame = sim.recording.frame(events.fault.Injected)
    assert frame["parameters"].to_list() == [
        '{"factor":1.5}',
        '{"delay":{"distribution":"Exponential","mean":2.0},"jitter":0.0,"probability":0.5}',
    ]


def test_faults_have_the_same_effect_with_telemetry_disabled() -> None:
    def run(*, told: bool) -> list[tuple[str, float]]:
        sim = Simulation(seed=SEED)
        db = backend(sim, service_time=exponential(0.5))
        if not told:
            sim.telemetry.disable()
        faults = [Latency(delay=0.5, probability=0.5), Hang(probability=0.2), ErrorRate(rate=0.3)]
        inject(sim, db, [*faults, Pause()], when=Window(start=2, duration=3))
        inject(sim, db, Crash(down_for=2), when=Once(at=9))
        callers = [ask(sim, db.request, at / 4) for at in range(60)]
        sim.run()
        sim.check_invariants()
        return endings(callers)

    assert run(told=True) == run(told=False)


def test_probability_may_be_zero_or_one() -> None:
    assert [*ErrorRate(rate=0).wrong(), *ErrorRate(rate=1).wrong()] == []
