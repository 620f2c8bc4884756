"""Adaptive limiters: learned concurrency limits, and calls that wait or are rejected."""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING, Any

import pytest
import simpy
from hypothesis import given, strategies as st

from foundation_lab.distributions.distribution import erlang
from foundation_lab.errors import (
    BackendError,
    LimitReached,
    QueueFull,
    ServiceDown,
    ServiceError,
    TimedOut,
)
from foundation_lab.faults import SlowDown, inject
from foundation_lab.services import (
    AdaptiveLimiter,
    AIMDLimit,
    Backend,
    Gradient2Limit,
    Health,
    Timeout,
    VegasLimit,
    WindowedLimit,
)
from foundation_lab.simulation.engine import Simulation
from foundation_lab.workloads.arrivals import poisson
from foundation_lab.workloads.workload import Workload
from tests.sizes import examples

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    import polars as pl

    from foundation_lab.services.limiters.limits import ConcurrencyLimit
    from foundation_lab.simulation.kernel.process import Process

    Made = Callable[[], ConcurrencyLimit]


def few(initial: int = 2) -> Made:
    """Return a factory of AIMD limits with a small initial value."""
    return lambda: AIMDLimit(initial, least=1, timeout=100)


def calling(
    sim: Simulation,
    limiter: AdaptiveLimiter,
    at: float,
    duration: float,
    error: Exception | None = None,
) -> Process:
    """Start a process that makes a call; its value is the end time, or (error name, end time)."""

    def work() -> Generator[Any, Any, None]:
        yield duration
        if error is not None:
            raise error

    def process() -> Generator[Any, Any, Any]:
        try:
            yield at - sim.now
            yield from limiter.call(work)
        except (ServiceError, simpy.Interrupt) as failure:
            return type(failure).__name__, sim.now
        return sim.now

    return sim.process(process())


def test_calls_above_the_limit_are_rejected_and_completed_calls_raise_the_limit() -> None:
    sim = Simulation(seed=1)
    limiter = AdaptiveLimiter(sim, "api", few())
    calls = [calling(sim, limiter, 0, 5) for _ in range(3)]
    sim.run(until=1)
    assert (limiter.in_use, limiter.limit, limiter.health()) == (2, 2, Health.DEGRADED)
    assert limiter.status == "2 of 2"
    sim.run()
    assert [call.value for call in calls] == [5, 5, ("LimitReached", 0)]
    permitted = sim.recording.frame(AdaptiveLimiter.Permitted)
    assert permitted.select("wait", "in_flight", "limit").rows() == [(0, 1, 2), (0, 2, 2)]
    rejected = sim.recording.frame(AdaptiveLimiter.Rejected)
    assert rejected.select("reason", "wait", "limit").rows() == [("limit", 0, 2)]
    changed = sim.recording.frame(AdaptiveLimiter.Changed)
    assert changed.select("time", "limit", "previous", "rtt").rows() == [(5, 3, 2, 5), (5, 4, 3, 5)]
    assert limiter.health() is Health.HEALTHY
    sim.check_invariants()


@pytest.mark.parametrize(
    ("error", "limit"),
    [
        (TimedOut("late"), 18),
        (QueueFull("full"), 18),
        (BackendError("no"), 20),
        (ServiceDown("down"), 20),
        (None, 21),
    ],
)
def test_timeouts_and_rejections_lower_the_limit_and_other_errors_do_not(
    error: Exception | None, limit: int
) -> None:
    sim = Simulation(seed=2)
    limiter = AdaptiveLimiter(sim, "api", few(20))
    for _ in range(9):
        calling(sim, limiter, 0, 9)
    calling(sim, limiter, 0, 1, error)
    sim.run(until=2)
    assert limiter.limit == limit


def test_outer_timeout_lowers_the_limit_and_an_interrupt_does_not() -> None:
    sim = Simulation(seed=3)
    limiter = AdaptiveLimiter(sim, "api", few(20))
    outer = Timeout(sim, "outer", 1)
    late = sim.process(outer.call(lambda: limiter.call(lambda: sim.sleep(9))))
    late.defused = True
    sim.run(until=2)
    assert limiter.limit == 18
    cut = calling(sim, limiter, 3, 9)
    sim.call_at(4, cut.interrupt)
    sim.run()
    assert (limiter.limit, limiter.in_use) == (18, 0)


def test_drop_on_selects_the_errors_that_lower_the_limit() -> None:
    sim = Simulation(seed=4)
    limiter = AdaptiveLimiter(sim, "api", few(20), drop_on=BackendError)
    calling(sim, limiter, 0, 1, BackendError("no"))
    calling(sim, limiter, 0, 1, TimedOut("late"))
    sim.run()
    assert limiter.limit == 18


def test_call_without_a_duration_is_no_sample() -> None:
    sim = Simulation(seed=5)
    limiter = AdaptiveLimiter(sim, "api")
    sim.process(limiter.call(lambda: 1))
    sim.run()
    assert limiter.algorithm.limit == 20
    assert isinstance(limiter.algorithm, VegasLimit)
    assert limiter.algorithm.shortest == 0


def test_calls_wait_first_in_first_out_and_the_wait_is_no_part_of_the_sample() -> None:
    sim = Simulation(seed=6)
    limiter = AdaptiveLimiter(sim, "api", lambda: AIMDLimit(1, least=1, most=1), max_wait=3)
    calls = [calling(sim, limiter, 0, 2) for _ in range(3)]
    sim.run()
    assert [call.value for call in calls] == [2, 4, ("LimitReached", 3)]
    assert sim.recording.frame(AdaptiveLimiter.Permitted)["wait"].to_list() == [0, 2]
    rejected = sim.recording.frame(AdaptiveLimiter.Rejected)
    assert rejected.select("reason", "wait").rows() == [("timeout", 3)]


def test_raised_limit_admits_several_waiting_calls() -> None:
    sim = Simulation(seed=7)
    limiter = AdaptiveLimiter(sim, "api", few(1), max_wait=None)
    calls = [calling(sim, limiter, 0, 1) for _ in range(4)]
    sim.run()
    assert [call.value for call in calls] == [1, 2, 2, 3]


def test_lowered_limit_admits_no_call_until_enough_calls_have_ended() -> None:
    sim = Simulation(seed=8)
    limiter = AdaptiveLimiter(sim, "api", few(10))
    for k in range(9):
        calling(sim, limiter, 0, 5 + k)
    calling(sim, limiter, 0, 1, TimedOut("late"))
    sim.run(until=2)
    assert (limiter.limit, limiter.in_use) == (9, 9)
    late = calling(sim, limiter, 3, 1)
    sim.run(until=4)
    assert late.value == ("LimitReached", 3)
    sim.check_invariants()


def test_limit_reached_error_reports_the_limit_and_the_maximum_wait() -> None:
    sim = Simulation(seed=9)
    for max_wait, words in ((0, "now"), (3, "now; no slot became free within 3 s")):
        limiter = AdaptiveLimiter(sim, f"api {max_wait}", few(1), max_wait=max_wait)
        calling(sim, limiter, sim.now, 9)
        sim.run(until=sim.now + 1)
        refused = sim.process(limiter.call(lambda: 1))
        with pytest.raises(LimitReached, match=f"allows 1 calls in flight {words}$"):
            sim.run(refused)


def test_crash_rejects_waiting_calls_and_resets_the_limit() -> None:
    sim = Simulation(seed=10)
    limiter = AdaptiveLimiter(sim, "api", few(1), max_wait=None)
    calls = [calling(sim, limiter, 0, 1), calling(sim, limiter, 1, 5), calling(sim, limiter, 2, 5)]
    waiter = calling(sim, limiter, 2, 5)
    sim.run(until=3)
    assert limiter.limit == 2
    limiter.kill()
    assert limiter.status == "down"
    late = calling(sim, limiter, 4, 1)
    sim.run(until=5)
    limiter.restart()
    assert (limiter.limit, limiter.in_use, limiter.health()) == (1, 2, Health.DEGRADED)
    sim.run()
    assert [call.value for call in (*calls, waiter, late)] == [
        1,
        6,
        7,
        ("ServiceDown", 3),
        ("ServiceDown", 4),
    ]
    assert limiter.limit == 1, "calls of before the crash teach nothing"
    rejected = sim.recording.frame(AdaptiveLimiter.Rejected)
    assert rejected.select("reason", "wait").rows() == [("down", 1), ("down", 0)]
    sim.check_invariants()


def test_stopped_limiter_ignores_samples() -> None:
    sim = Simulation(seed=18)
    limiter = AdaptiveLimiter(sim, "api", few(1))
    calling(sim, limiter, 0, 2)
    sim.call_at(1, limiter.kill)
    sim.run()
    assert (limiter.limit, limiter.in_use) == (1, 0)
    assert limiter.health() is Health.UNHEALTHY


def test_exception_in_a_handler_releases_the_slot() -> None:
    sim = Simulation(seed=19)
    limiter = AdaptiveLimiter(sim, "api", few(1))

    def bad(_record: object) -> None:
        message = "a bug"
        raise TypeError(message)

    sim.telemetry.attach("bad", AdaptiveLimiter.Changed, bad, on_error="raise")
    calling(sim, limiter, 0, 1)
    with pytest.raises(TypeError, match="a bug"):
        sim.run()
    assert limiter.in_use == 0
    sim.check_invariants()


def test_invariants_detect_a_wrong_number_of_slots() -> None:
    sim = Simulation(seed=11)
    limiter = AdaptiveLimiter(sim, "api", few(2))
    calling(sim, limiter, 0, 5)
    sim.run(until=1)
    limiter._running = 2
    limiter._slots.capacity = 7
    assert limiter.violations() == [
        "2 calls run in 1 slots",
        "7 slots, although the limit is 2",
    ]


@pytest.mark.parametrize(
    ("arguments", "message"), [({"max_wait": -1}, "max_wait=-1"), ({"drop_on": 3}, "drop_on=3")]
)
def test_invalid_argument_is_rejected(arguments: dict[str, Any], message: str) -> None:
    sim = Simulation(seed=12)
    with pytest.raises((ValueError, TypeError), match=message):
        AdaptiveLimiter(sim, "api", **arguments)
    assert not sim.components


# -- with a backend of known capacity ------------------------------------------------------------

CAPACITY, SERVICE, SLOWER = 20, 0.1, 3.0
"""A backend that serves 200 requests per second, with 20 in flight if none waits in its queue."""

LIMITS: dict[str, tuple[Made, tuple[float, float], float]] = {
    # without a window, each call in flight changes the limit, so it oscillates
    "vegas": (lambda: VegasLimit(5), (1.0, 1.6), 0.8),
    "windowed vegas": (lambda: WindowedLimit(VegasLimit(5)), (1.0, 1.6), 0.97),
    "windowed gradient": (
        lambda: WindowedLimit(Gradient2Limit(5, least=2)),
        (1.0, 3.2),
        0.97,
    ),
    "windowed aimd": (
        lambda: WindowedLimit(AIMDLimit(5, least=1, timeout=0.15), least=0.1, most=0.1, size=2),
        (1.0, 1.7),
        0.97,
    ),
}


@pytest.mark.parametrize(("make", "region", "share"), LIMITS.values(), ids=LIMITS)
@pytest.mark.grid
def test_limit_converges_near_the_capacity_of_the_backend(
    make: Made, region: tuple[float, float], share: float
) -> None:
    """The load is twice the capacity: 200 requests per second * 0.1 s = 20 slots."""
    sim = Simulation(seed=13)
    db = Backend(sim, "db", service_time=erlang(SERVICE, 100), concurrency=CAPACITY)
    limiter = AdaptiveLimiter(sim, "db", make)
    Workload(sim, "web", poisson(2 * CAPACITY / SERVICE), lambda: limiter.call(db.request))
    sim.run(until=60)
    sim.check_invariants()
    permitted = sim.recording.frame(AdaptiveLimiter.Permitted)
    low, high = region
    assert low * CAPACITY <= mean_limit(permitted, 20, 60) <= high * CAPACITY
    served = sim.recording.frame(Backend.Served)
    done = served.filter(served["time"] > 20).height / 40
    assert share * CAPACITY / SERVICE <= done <= 1.01 * CAPACITY / SERVICE


def mean_limit(permitted: pl.DataFrame, begin: float, end: float) -> float:
    inside = permitted.filter((permitted["time"] >= begin) & (permitted["time"] < end))
    return math.fsum(inside["limit"]) / inside.height


def test_limit_falls_while_the_backend_is_slow_and_recovers_afterwards() -> None:
    sim = Simulation(seed=14)
    db = Backend(sim, "db", service_time=erlang(SERVICE, 100), concurrency=CAPACITY)
    limiter = AdaptiveLimiter(sim, "db", lambda: AIMDLimit(5, least=1, timeout=0.25))
    Workload(sim, "web", poisson(2 * CAPACITY / SERVICE), lambda: limiter.call(db.request))
    inject(sim, db, [SlowDown(service="db", start=30, duration=30, factor=SLOWER)])
    sim.run(until=120)
    permitted = sim.recording.frame(AdaptiveLimiter.Permitted)
    assert mean_limit(permitted, 20, 30) > 1.5 * CAPACITY
    assert mean_limit(permitted, 40, 60) < 0.2 * CAPACITY
    assert mean_limit(permitted, 100, 120) > 1.5 * CAPACITY


def test_vegas_mistakes_a_lasting_slow_down_for_queueing_until_its_next_probe() -> None:
    sim = Simulation(seed=15)
    db = Backend(sim, "db", service_time=SERVICE, concurrency=CAPACITY)
    limiter = AdaptiveLimiter(sim, "db", lambda: WindowedLimit(VegasLimit(20)))
    Workload(sim, "web", poisson(2 * CAPACITY / SERVICE), lambda: limiter.call(db.request))
    inject(sim, db, [SlowDown(service="db", start=60, duration=60, factor=SLOWER)])
    sim.run(until=60)
    before = limiter.limit
    sim.run(until=100)
    slow = limiter.limit
    sim.run(until=200)
    assert CAPACITY <= before <= CAPACITY + 7
    assert slow < 0.75 * CAPACITY
    assert limiter.limit >= CAPACITY


def cancel(process: Process) -> None:
    if process.is_alive:
        process.interrupt()


@examples(150)
@given(
    initial=st.integers(1, 3),
    max_wait=st.sampled_from([0, 1, 2.5, None]),
    calls=st.lists(
        st.tuples(
            st.sampled_from([0.0, 0.5, 1.0, 2.0, 3.0]),
            st.sampled_from([0.0, 0.5, 1.0, 3.0]),
            st.sampled_from([None, None, BackendError("x"), TimedOut("x")]),
            st.sampled_from([None, 0.0, 0.5, 1.0, 2.5]),
        ),
        max_size=10,
    ),
    kill=st.sampled_from([None, 1.0, 2.0]),
)
def test_no_slot_is_lost_or_granted_twice(
    initial: int,
    max_wait: float | None,
    calls: list[tuple[float, float, Exception | None, float | None]],
    kill: float | None,
) -> None:
    sim = Simulation(seed=16)
    limiter = AdaptiveLimiter(sim, "api", few(initial), max_wait=max_wait)
    for at, duration, error, interrupt in calls:
        process = calling(sim, limiter, at, duration, error)
        if interrupt is not None:
            sim.call_at(at + interrupt, partial(cancel, process))
    if kill is not None:
        sim.call_at(kill, limiter.kill)
        sim.call_at(kill, limiter.restart)
    for until in (0.25, 1.0, 1.25, 2.0, 3.25):
        sim.run(until=until)
        sim.check_invariants()
    sim.run()
    sim.check_invariants()
    assert not sim.living()
    assert (limiter.in_use, limiter.waiting) == (0, 0)


def test_same_seed_gives_the_same_run_with_and_without_telemetry() -> None:
    found = []
    for enabled in (True, True, False):
        sim = Simulation(seed=17)
        if not enabled:
            sim.telemetry.disable()
        db = Backend(sim, "db", service_time=erlang(SERVICE, 3), concurrency=5)
        limiter = AdaptiveLimiter(sim, "db")
        web = Workload(sim, "web", poisson(100), lambda s=limiter, d=db: s.call(d.request))  # type: ignore[misc]
        sim.run(until=20)
        found.append((web.finished, limiter.limit))
    assert found[0] == found[1] == found[2]
