"""Rate limit algorithms compared with manual calculations and with other implementations."""

from __future__ import annotations

import math
from collections import Counter
from functools import partial
from typing import TYPE_CHECKING

import pytest
from hypothesis import given, strategies as st

from foundation_lab.errors import RateLimited, ServiceDown
from foundation_lab.services import (
    CycleLimit,
    FixedWindow,
    LeakyBucket,
    RateLimiter,
    SlidingCounter,
    SlidingWindow,
    TokenBucket,
)
from foundation_lab.simulation.engine import Simulation
from tests.services.rate_limiter.callers import acquiring
from tests.sizes import examples

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.services.rate_limiter.limits import KeyLimit
    from foundation_lab.simulation.kernel.process import Process

KINDS: dict[str, Callable[[], KeyLimit]] = {
    "token_bucket": lambda: TokenBucket(rate=2, capacity=4),
    "leaky_bucket": lambda: LeakyBucket(limit=4, period=2),
    "fixed_window": lambda: FixedWindow(limit=4, window=2),
    "sliding_window": lambda: SlidingWindow(limit=4, window=2),
    "sliding_counter": lambda: SlidingCounter(limit=4, window=2),
    "cycle_limit": lambda: CycleLimit(limit=4, period=2),
}


def admitted(limit: KeyLimit, times: list[float]) -> list[float]:
    """Request one permit at each time; return the times at which it was granted."""
    granted = []
    for time in times:
        if limit.wait_for(time, 1) == 0:
            limit.take(time, 1)
            granted.append(time)
    return granted


def test_leaky_bucket_spaces_waiters_evenly_after_its_burst() -> None:
    sim = Simulation(seed=1)
    limiter = RateLimiter(sim, "api", lambda: LeakyBucket(limit=4, period=8))
    waiters = [acquiring(sim, limiter, 0) for _ in range(10)]
    sim.run()
    assert [waiter.value for waiter in waiters] == [0, 0, 0, 0, 2, 4, 6, 8, 10, 12]


def test_leaky_bucket_with_a_burst_of_1_grants_one_permit_per_interval() -> None:
    bucket = LeakyBucket(limit=10, period=1, burst=1)
    times = [0.0, 0.05, 0.1, 0.19, 0.2, 0.35, 0.4, 0.45]
    assert admitted(bucket, times) == [0.0, 0.1, 0.2, 0.35, 0.45]


def test_leaky_bucket_is_equivalent_to_a_token_bucket() -> None:
    times = [k * 0.05 for k in range(20)]
    bucket = LeakyBucket(limit=10, period=1, burst=5)
    assert admitted(bucket, times) == admitted(TokenBucket(rate=10, capacity=5), times)


def test_sliding_counter_weights_the_previous_window() -> None:
    counter = SlidingCounter(limit=50, window=60)
    counter.take(10, 42)
    counter.take(60, 8)
    counter.take(74, 10)
    assert counter.remaining(75) == 50 - (42 * 45 / 60 + 18) == 0.5
    assert counter.wait_for(75, 1) == pytest.approx(60 * 11 / 42 - 15)  # 42 * (1 - e) = 31
    assert counter.wait_for(75, 32) == 45  # 18 taken in this window leave 32 at its end
    assert counter.wait_for(75, 41) == pytest.approx(45 + 30)  # 41 once half of the 18 have expired
    assert counter.remaining(200) == 50


def test_sliding_counter_never_returns_negative_permits_after_a_clock_step_back() -> None:
    counter = SlidingCounter(limit=2, window=1)
    counter.take(0.9, 2)
    counter.take(1.5, 1)  # half of the first two have expired
    assert counter.remaining(1.5) == 0
    assert counter.remaining(1.25) == 0  # 2 * 0.75 + 1 are in use
    assert counter.wait_for(1.25, 1) == 0.75


def test_fixed_window_grants_twice_its_limit_around_a_boundary() -> None:
    times = [0.9] * 9 + [1.0] * 9
    assert admitted(FixedWindow(limit=5, window=1), times) == [0.9] * 5 + [1.0] * 5


@pytest.mark.parametrize(
    ("limit", "most"), [(SlidingWindow(limit=5, window=1), 5), (SlidingCounter(5, 1), 5)]
)
def test_sliding_limits_grant_no_more_than_their_limit_around_a_boundary(
    limit: KeyLimit, most: int
) -> None:
    assert len(admitted(limit, [0.9] * 9 + [1.0] * 9)) == most


def test_cycle_limit_renews_its_permits_at_the_start_of_each_cycle() -> None:
    limit = CycleLimit(limit=2, period=10)
    times = [3.0, 4.0, 5.0, 9.9, 10.0, 11.0, 12.0, 45.0, 46.0, 47.0]
    assert admitted(limit, times) == [3.0, 4.0, 10.0, 11.0, 45.0, 46.0]


def test_waiters_reserve_permits_of_future_cycles() -> None:
    sim = Simulation(seed=2)
    limiter = RateLimiter(sim, "api", lambda: CycleLimit(limit=3, period=10))
    waiters = [acquiring(sim, limiter, 4, 2) for _ in range(5)]
    # balance after each: 1, -1, -3, -5, -7; each cycle adds 3, and it must return to at least 0
    sim.run()
    assert [waiter.value for waiter in waiters] == [4, 10, 10, 20, 30]
    assert sim.now == 30
    allowed = sim.recording.frame(RateLimiter.Allowed)
    assert allowed["remaining"].to_list() == [1, 0, 0, 0, 2]
    sim.check_invariants()


def test_reservation_beyond_the_timeout_is_rejected_and_takes_no_permit() -> None:
    sim = Simulation(seed=3)
    limiter = RateLimiter(sim, "api", lambda: CycleLimit(limit=1, period=10))
    waiters = [acquiring(sim, limiter, 4, timeout=timeout) for timeout in (0, 6, 15, 16, 25)]
    sim.run()
    values = [waiter.value for waiter in waiters]
    assert values == [4, 10, "RateLimited", 20, "RateLimited"]
    assert sim.recording.frame(RateLimiter.Denied)["time"].to_list() == [4, 4]
    assert sim.recording.frame(RateLimiter.Denied)["retry_after"].to_list() == [16, 26]


def test_interrupted_reservation_returns_its_permit_without_moving_others() -> None:
    sim = Simulation(seed=4)
    limiter = RateLimiter(sim, "api", lambda: CycleLimit(limit=1, period=10))
    waiters = [acquiring(sim, limiter, 0) for _ in range(3)]
    sim.run(until=5)
    assert limiter.retry_after() == 25
    waiters[1].interrupt()
    sim.run(until=6)
    assert limiter.retry_after() == 4  # the cycle that starts at 10 has its permit again
    late = [acquiring(sim, limiter, 6) for _ in range(2)]
    sim.run()
    assert [waiter.value for waiter in (*waiters, *late)] == [0, "Interrupt", 20, 10, 30]


def test_reservation_across_two_cycles_returns_permits_to_both() -> None:
    limit = CycleLimit(limit=3, period=10)
    limit.take(0, 2)
    first = limit.reserve(0, 3)  # one permit of this cycle and two of the next
    limit.take(0, 2)  # one permit of each of the next two cycles
    assert (first, limit.remaining(0)) == (((0, 1, 1.0), (1, 1, 2.0)), 0)
    limit.give_back(5, first)
    assert (limit.remaining(5), limit.wait_for(5, 2), limit.wait_for(5, 4)) == (1, 5, 15)
    limit.give_back(25, limit.reserve(15, 1))  # the cycle of this reservation has ended
    assert limit.remaining(25) == 2


def test_kill_cancels_all_reservations() -> None:
    sim = Simulation(seed=5)
    limiter = RateLimiter(sim, "api", lambda: CycleLimit(limit=1, period=10))
    waiters = [acquiring(sim, limiter, 0) for _ in range(3)]
    sim.run(until=5)
    limiter.kill()
    sim.run()
    assert [waiter.value for waiter in waiters] == [0, "ServiceDown", "ServiceDown"]
    with pytest.raises(ServiceDown):
        limiter.drain()
    assert not limiter.peek("another key")
    assert sim.now == 5
    limiter.restart()
    assert limiter.peek("another key")


def test_waiter_that_times_out_does_not_delay_the_others() -> None:
    sim = Simulation(seed=6)
    limiter = RateLimiter(sim, "api", lambda: TokenBucket(rate=1, capacity=4))
    limiter.drain()
    big = acquiring(sim, limiter, 0, 4)
    impatient = acquiring(sim, limiter, 0, 2, timeout=4.5)
    just = acquiring(sim, limiter, 0, 1, timeout=5)
    late = acquiring(sim, limiter, 0, 1, timeout=5)
    hopeless = acquiring(sim, limiter, 0, 1, timeout=3.9)
    sim.run()
    assert [big.value, impatient.value, just.value] == [4, "RateLimited", 5]
    assert [late.value, hopeless.value] == ["RateLimited"] * 2
    denied = sim.recording.frame(RateLimiter.Denied)
    assert denied["time"].to_list() == [0, 4.5, 5]
    assert denied["retry_after"].to_list() == [4, 1.5, 1]
    assert sim.recording.frame(RateLimiter.Drained)["amount"].to_list() == [4]
    sim.check_invariants()


def test_drain_of_an_empty_limit_takes_no_permit() -> None:
    sim = Simulation(seed=7)
    limiter = RateLimiter(sim, "api", lambda: FixedWindow(limit=3, window=1))
    assert [limiter.drain("a"), limiter.drain("a"), limiter.drain("b")] == [3, 0, 3]


@pytest.mark.parametrize("timeout", [-1, math.nan, math.inf])
def test_invalid_timeout_is_rejected(timeout: float) -> None:
    limiter = RateLimiter(Simulation(seed=8), "api", lambda: FixedWindow(limit=3, window=1))
    with pytest.raises(ValueError, match="timeout="):
        next(limiter.acquire(timeout=timeout))


@pytest.mark.parametrize("kind", KINDS)
def test_peek_predicts_allow_without_changing_the_limit(kind: str) -> None:
    sim = Simulation(seed=9)
    limiter = RateLimiter(sim, "api", KINDS[kind])
    for amount in (1, 4, 3, 1):
        expected = limiter.peek("k", amount)
        before = (limiter.remaining("k"), sim.recording.counts)
        assert limiter.peek("k", amount) == expected
        assert (limiter.remaining("k"), sim.recording.counts) == before
        assert limiter.allow("k", amount) == expected
    assert limiter.peek("other", 4)


def cancel(process: Process) -> None:
    if process.is_alive:
        process.interrupt()


@examples(150)
@given(
    kind=st.sampled_from(sorted(KINDS)),
    callers=st.lists(
        st.tuples(
            st.sampled_from([0.0, 0.5, 1.0, 2.0]),  # time since the previous caller
            st.integers(1, 4),
            st.sampled_from([None, 0.0, 1.0, 2.5]),  # timeout
            st.sampled_from([None, None, 0.0, 0.5, 2.0]),  # delay until the interrupt
        ),
        max_size=12,
    ),
)
def test_waiters_are_served_in_order_and_no_permit_is_lost(
    kind: str,
    callers: list[tuple[float, int, float | None, float | None]],
) -> None:
    sim = Simulation(seed=10)
    limiter = RateLimiter(sim, "api", KINDS[kind])
    arrival, waiters = 0.0, []
    for gap, amount, timeout, interrupt in callers:
        arrival += gap
        waiters.append(acquiring(sim, limiter, arrival, amount, timeout=timeout))
        if interrupt is not None:
            sim.call_at(arrival + interrupt, partial(cancel, waiters[-1]))
    sim.run()
    assert not any(waiter.is_alive for waiter in waiters)
    interrupted = any(waiter.value == "Interrupt" for waiter in waiters)
    times: list[float] = [
        waiter.value  # type: ignore[misc]
        for waiter in waiters
        if not isinstance(waiter.value, str)
    ]
    if not (interrupted and kind == "cycle_limit"):  # later callers can use returned permits
        assert times == sorted(times)
    assert sim.recording.frame(RateLimiter.Allowed).height == len(times)
    for waiter, (_, _, timeout, _) in zip(waiters, callers, strict=True):
        assert waiter.value != RateLimited.__name__ or timeout is not None
    sim.run(until=sim.now + 4)
    assert limiter.remaining() == 4  # after two windows all permits are available
    sim.check_invariants()


def test_wait_is_long_enough_despite_float_rounding() -> None:
    bucket = TokenBucket(rate=3, capacity=1e7)
    now = 431_655_547.14977485
    bucket.take(now, 1e7)
    wait = bucket.wait_for(now, 1)
    assert 3 * (now + 1 / 3 - now) < 1 - 1e-8  # floats at this time are too coarse for 1/3 s
    assert bucket.remaining(now + wait) >= 1
    assert wait == pytest.approx(1 / 3, abs=1e-7)


class Overdrawn(FixedWindow):
    """A limit that violates the invariants."""

    def remaining(self, now: float) -> float:
        return super().remaining(now) - 4


def test_invariants_detect_an_overdrawn_limit() -> None:
    sim = Simulation(seed=11)
    limiter = RateLimiter(sim, "api", lambda: Overdrawn(limit=3, window=1))
    limiter.allow("k")
    assert limiter.violations() == ["key 'k' has -1 permits left of 3"]


def test_reservation_returned_when_due_adds_no_permits_to_later_cycles() -> None:
    sim = Simulation(seed=12)
    limiter = RateLimiter(sim, "api", lambda: CycleLimit(limit=3, period=10))
    limiter.allow()
    waiter = acquiring(sim, limiter, 0, 3)
    sim.call_at(10, waiter.interrupt)
    sim.run()
    assert (waiter.value, sim.now) == ("Interrupt", 10)
    assert limiter.remaining() == 3
    sim.check_invariants()


def test_float_rounding_does_not_delay_a_reservation_by_a_cycle() -> None:
    limit = CycleLimit(limit=7, period=10)
    for _ in range(10):
        limit.take(0, 0.7)
    assert limit.wait_for(0, 7) == 10


def test_served_waiter_leaves_no_timeout_timer() -> None:
    sim = Simulation(seed=13)
    limiter = RateLimiter(sim, "api", lambda: TokenBucket(rate=1, capacity=1))
    waiters = [acquiring(sim, limiter, 0, timeout=100) for _ in range(3)]
    sim.run()
    assert [waiter.value for waiter in waiters] == [0, 1, 2]
    assert sim.now == 2


def test_permit_due_to_a_waiter_is_not_granted_to_others() -> None:
    sim = Simulation(seed=14)
    limiter = RateLimiter(sim, "api", lambda: TokenBucket(rate=1, capacity=1))
    limiter.drain()
    answers: list[bool] = []
    sim.call_at(1, lambda: answers.extend([limiter.peek(), limiter.allow()]))
    waiter = acquiring(sim, limiter, 0)
    sim.run()
    assert (answers, waiter.value) == ([False, False], 1)


# -- test cases of other implementations ---------------------------------------------------------


def test_leaky_bucket_agrees_with_the_gcra_of_throttled() -> None:
    """TestRateLimit of github.com/throttled/throttled (the model of redis-cell): 1/s, burst 5.

    Each row: time, amount, remaining permits, seconds until all are back, seconds until a retry.
    """
    bucket = LeakyBucket(limit=1, period=1, burst=5)
    for time, amount, left, reset, retry in [
        (0, 1, 4, 1, 0),
        (0, 1, 3, 2, 0),
        (0, 1, 2, 3, 0),
        (0, 1, 1, 4, 0),
        (0, 1, 0, 5, 0),
        (0, 1, 0, 5, 1),
        (3, 1, 2, 3, 0),
        (3.1, 1, 1, 3.9, 0),
        (4, 1, 1, 4, 0),
        (8, 1, 4, 1, 0),
        (9.5, 1, 4, 1, 0),
        (9.5, 2, 2, 3, 0),
        (9.5, 5, 2, 3, 3),
    ]:
        wait = bucket.wait_for(time, amount)
        assert wait == pytest.approx(retry)
        if wait == 0:
            bucket.take(time, amount)
        assert math.floor(bucket.remaining(time) + 1e-9) == left
        assert bucket.wait_for(time, 5) == pytest.approx(reset)


@pytest.mark.parametrize(
    ("burst", "course"),
    [
        (1, "0y 0n 0n 1y 1n 1n 2y 2n"),  # TestLimiterBurst1
        (3, "0yy 0nn 0y 0n 2y 3y 4y 4y 4n 4n 9yyy"),  # TestLimiterBurst3
        (3, "1y 0y 0y 0n 0n 1y 1n 1n 2y 2n 2n"),  # TestLimiterJumpBackwards
    ],
)
def test_token_bucket_agrees_with_go(burst: int, course: str) -> None:
    """golang.org/x/time/rate at 10 per second: times in tenths of a second, a letter per token."""
    bucket = TokenBucket(rate=10, capacity=burst)
    for step in course.split():
        time, amount = int(step[0]) / 10, len(step) - 1
        assert (bucket.wait_for(time, amount) == 0) is ("y" in step), step
        if "y" in step:
            bucket.take(time, amount)


def test_waiters_correspond_to_reservations_in_go() -> None:
    """TestSimpleReserve of golang.org/x/time/rate."""
    sim = Simulation(seed=20)
    limiter = RateLimiter(sim, "api", lambda: TokenBucket(rate=10, capacity=2))
    waiters = [acquiring(sim, limiter, time, 2) for time in (0, 0, 0.3)]
    sim.run()
    assert [waiter.value for waiter in waiters] == pytest.approx([0, 0.2, 0.4])


def test_cycle_limit_reserves_permits_like_resilience4j() -> None:
    """AtomicRateLimiterTest, reservePermissionsUpfront: 3 per 10 ms, a timeout of 12 ms."""
    limit = CycleLimit(limit=3, period=0.010)
    waits = []
    for number in range(1, 10):
        now = 0.010 + number * 1e-6
        wait = limit.wait_for(now, 1)
        waits.append(wait if wait <= 0.012 else -1)
        if wait <= 0.012:
            limit.reserve(now, 1)
    assert waits == pytest.approx([0, 0, 0, 0.009996, 0.009995, 0.009994, -1, -1, -1])


@pytest.mark.parametrize(("amount", "granted"), [(1, 0.25), (2, 0.5), (3, 0.75), (5, 1.25)])
def test_reservation_can_exceed_the_limit_of_a_cycle(amount: int, granted: float) -> None:
    """AtomicRateLimiterTest, reserveManyCyclesIfWeightGreaterThanLimitPerPeriod."""
    sim = Simulation(seed=21)
    limiter = RateLimiter(sim, "api", lambda: CycleLimit(limit=1, period=0.25))
    heavy = acquiring(sim, limiter, 0.25, amount, timeout=1.25)
    light = acquiring(sim, limiter, 0.25)
    too_heavy = acquiring(sim, limiter, 0.25, 7, timeout=1.25)
    sim.run()
    assert (heavy.value, light.value, too_heavy.value) == (granted, granted + 0.25, "RateLimited")
    with pytest.raises(ValueError, match=r"amount=3.* 1"):
        limiter.allow(amount=3)
    with pytest.raises(ValueError, match=r"amount=0 is invalid. Expected a finite number > 0"):
        next(limiter.acquire(amount=0))
    sim.check_invariants()


def test_large_reservation_is_stored_compactly() -> None:
    limit = CycleLimit(limit=2, period=10)
    limit.take(0, 1)
    huge = limit.reserve(0, 2e8)
    assert huge == ((0, 1, 1.0), (1, 99_999_999, 2.0), (100_000_000, 1, 1.0))
    assert limit.wait_for(0, 1) == 1e9
    limit.take(0, 1)
    limit.give_back(15, huge)  # the part from the cycle that began at 0 is lost
    assert (limit.remaining(15), limit.wait_for(15, 3)) == (2, 5)
    assert limit.wait_for(15, 2e8) == 1e9 + 10 - 15  # only one of the permits is still taken


class Balance:
    """The algorithm of resilience4j's AtomicRateLimiter: reservations make the balance negative."""

    def __init__(self, limit: int, period: int) -> None:
        self.limit, self.period = limit, period
        self.cycle, self.permits = 0, limit

    def reserve(self, now: int, amount: int, timeout: int) -> int:
        """Return the wait; take the permits unless it exceeds the timeout."""
        cycle = now // self.period
        self.permits = min(self.permits + (cycle - self.cycle) * self.limit, self.limit)
        self.cycle = cycle
        lacking = max(0, amount - self.permits)
        cycles = -(-lacking // self.limit)
        wait = (cycle + cycles) * self.period - now if cycles else 0
        self.permits -= amount if wait <= timeout else 0
        return wait


@given(
    limit=st.integers(1, 5),
    period=st.integers(1, 10),
    course=st.lists(
        st.tuples(st.integers(0, 30), st.integers(1, 15), st.sampled_from([0, 5, 50])), max_size=40
    ),
)
def test_reservations_wait_as_long_as_in_resilience4j(
    limit: int, period: int, course: list[tuple[int, int, int]]
) -> None:
    theirs, ours, now = Balance(limit, period), CycleLimit(limit=limit, period=period), 0
    for later, amount, timeout in course:
        now += later
        wait = ours.wait_for(now, amount)
        if wait <= timeout:
            ours.reserve(now, amount)
        assert wait == theirs.reserve(now, amount, timeout)


@pytest.mark.parametrize("kind", [FixedWindow, SlidingCounter])
class TestClockThatIsSetBack:
    def test_step_back_and_forth_gives_no_permits(self, kind: Callable[..., KeyLimit]) -> None:
        assert admitted(kind(2, 3600), [3610, 3611, 3552, 3553, 3614]) == [3610, 3611]

    def test_corrected_clock_is_served_from_the_next_window(
        self, kind: Callable[..., KeyLimit]
    ) -> None:
        assert admitted(kind(1, 10), [3600, 5, 10]) == [3600, 10]

    def test_no_window_exceeds_the_limit_and_waits_are_exact(
        self, kind: Callable[..., KeyLimit]
    ) -> None:
        stream = Simulation(seed=1).stream("times")
        for _ in range(100):
            times = [stream.randrange(-20, 40) / 10 for _ in range(20)]
            limit = kind(3, 1)
            assert max(Counter(map(math.floor, admitted(limit, times))).values()) <= 3
            wait = limit.wait_for(times[-1], 1)
            assert not wait or not admitted(limit, [times[-1] + wait - 1e-6])
            assert admitted(limit, [times[-1] + wait])

    def test_only_the_last_256_windows_are_kept(self, kind: Callable[..., KeyLimit]) -> None:
        limit = kind(1, 1)
        admitted(limit, list(range(0, 2 * 257, 2)))
        assert limit.wait_for(-1, 1) == 1
        assert (limit.remaining(0), limit.remaining(2)) == (1, 0)
