from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest
import simpy

from foundation_lab.errors import (
    BackendError,
    QueueFull,
    ServiceDown,
    ServiceError,
    Throttled,
    TimedOut,
)
from foundation_lab.services import (
    AdaptiveThrottle,
    Backend,
    CircuitBreaker,
    Hedge,
    RetryQuota,
    ThrottleTokens,
)
from foundation_lab.simulation.engine import Simulation

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.kernel.process import Process

Attempt = tuple[float, Any]
"""Seconds until the attempt ends, and its answer or the error it raises."""


def attempts(sim: Simulation, *plan: Attempt) -> Callable[[], Any]:
    """Return a function whose successive calls follow the plan."""
    coming = iter(plan)

    def attempt() -> Generator[Any, Any, Any]:
        seconds, end = next(coming)
        yield seconds
        if isinstance(end, Exception):
            raise end
        return end

    return attempt


def start(sim: Simulation, hedge: Hedge, function: Callable[[], Any]) -> Process:
    def caller() -> Generator[Any, Any, Any]:
        try:
            return (yield from hedge.call(function))
        except (ServiceError, simpy.Interrupt) as error:
            return error

    return sim.process(caller())


def run(sim: Simulation, hedge: Hedge, *plan: Attempt) -> Any:
    caller = start(sim, hedge, attempts(sim, *plan))
    sim.run()
    sim.check_invariants()
    assert (hedge.in_flight, hedge.running) == (0, 0)
    return caller.value


def happened(sim: Simulation) -> list[tuple[float, str, int]]:
    """Return the events of the hedge as (time, event, attempt)."""
    rows = [
        (sequence, time, cls.event_name.rpartition(".")[2], attempt)
        for cls in (Hedge.AttemptStarted, Hedge.Won, Hedge.Failed, Hedge.Cancelled)
        for sequence, time, attempt in sim.recording.frame(cls)
        .select("sequence", "time", "attempt")
        .rows()
    ]
    return [row[1:] for row in sorted(rows)]


def test_answer_before_the_delay_needs_no_second_attempt() -> None:
    sim = Simulation(seed=1)
    assert run(sim, Hedge(sim, "orders", delay=2), (1.0, "answer")) == "answer"
    assert happened(sim) == [(0, "started", 1), (1, "won", 1)]
    assert sim.now == 1


def test_answer_exactly_at_the_delay_needs_no_second_attempt() -> None:
    sim = Simulation(seed=2)
    assert run(sim, Hedge(sim, "orders", delay=2), (2.0, "answer")) == "answer"
    assert happened(sim) == [(0, "started", 1), (2, "won", 1)]


def test_answer_exactly_at_the_delay_counts_even_after_zero_length_steps() -> None:
    sim = Simulation(seed=23)
    hedge = Hedge(sim, "orders", delay=2)

    def attempt() -> Generator[Any, Any, str]:
        yield 2
        for _ in range(5):
            yield 0
        return "answer"

    start(sim, hedge, attempt)
    sim.run()
    assert happened(sim) == [(0, "started", 1), (2, "won", 1)]


def test_first_answer_wins_and_the_other_attempts_are_cancelled() -> None:
    sim = Simulation(seed=3)
    hedge = Hedge(sim, "orders", delay=2, max_attempts=3)
    assert run(sim, hedge, (100.0, "slow"), (3.0, "fast"), (50.0, "last")) == "fast"
    assert happened(sim) == [
        (0, "started", 1),
        (2, "started", 2),
        (4, "started", 3),
        (5, "won", 2),
        (5, "cancelled", 1),
        (5, "cancelled", 3),
    ]
    assert sim.now == 5
    assert sim.recording.frame(Hedge.Won)["duration"].to_list() == [5.0]
    assert sim.recording.frame(Hedge.Cancelled)["duration"].to_list() == [5.0, 1.0]


def test_first_attempt_can_win_after_the_second_has_started() -> None:
    sim = Simulation(seed=4)
    assert run(sim, Hedge(sim, "orders", delay=2), (3.0, "first"), (9.0, "second")) == "first"
    assert happened(sim)[-2:] == [(3, "won", 1), (3, "cancelled", 2)]


def test_first_of_two_simultaneous_answers_wins() -> None:
    sim = Simulation(seed=19)
    assert run(sim, Hedge(sim, "orders", delay=1), (3.0, "one"), (2.0, "two")) == "one"
    assert happened(sim)[-2:] == [(3, "won", 1), (3, "cancelled", 2)]


def test_answer_takes_precedence_over_a_simultaneous_failure() -> None:
    sim = Simulation(seed=24)
    hedge = Hedge(sim, "orders", delay=1)
    assert run(sim, hedge, (3.0, BackendError()), (2.0, "two")) == "two"


def test_last_of_two_simultaneous_failures_is_raised() -> None:
    sim = Simulation(seed=25)
    hedge = Hedge(sim, "orders", delay=1)
    error = run(sim, hedge, (3.0, BackendError("one")), (2.0, BackendError("two")))
    assert str(error) == "two"
    assert [row[1:] for row in happened(sim)][-2:] == [("failed", 1), ("failed", 2)]


def test_answer_does_not_hide_a_simultaneous_bug() -> None:
    sim = Simulation(seed=20)
    hedge = Hedge(sim, "orders", delay=1)
    start(sim, hedge, attempts(sim, (3.0, "one"), (2.0, ZeroDivisionError())))
    with pytest.raises(ZeroDivisionError):
        sim.run()


def test_failure_simultaneous_with_an_answer_starts_no_further_attempt() -> None:
    sim = Simulation(seed=21)
    hedge = Hedge(sim, "orders", delay=1, max_attempts=3)
    assert run(sim, hedge, (3.0, BackendError()), (2.0, "two"), (1.5, "three")) == "two"
    hedge = Hedge(sim, "payments", delay=1.5, max_attempts=3)
    assert run(sim, hedge, (2.0, BackendError()), (0.5, "two"), (9.0, "three")) == "two"
    sent = sim.recording.frame(Hedge.AttemptStarted).filter(service_id="payments")
    assert sent["attempt"].to_list() == [1, 2]


def test_delay_of_0_starts_all_attempts_at_once() -> None:
    sim = Simulation(seed=5)
    hedge = Hedge(sim, "orders", delay=0, max_attempts=3)
    assert run(sim, hedge, (3.0, "a"), (1.0, "b"), (2.0, "c")) == "b"
    assert [row for row in happened(sim) if row[1] == "started"] == [
        (0, "started", 1),
        (0, "started", 2),
        (0, "started", 3),
    ]


def test_attempts_are_limited_to_max_attempts() -> None:
    sim = Simulation(seed=6)
    hedge = Hedge(sim, "orders", delay=1, max_attempts=2)
    assert run(sim, hedge, (50.0, "a"), (60.0, "b"), (0.0, "never")) == "a"
    assert sim.recording.frame(Hedge.AttemptStarted).height == 2


def test_non_fatal_error_starts_the_next_attempt_at_once() -> None:
    sim = Simulation(seed=7)
    hedge = Hedge(sim, "orders", delay=10, max_attempts=3)
    assert run(sim, hedge, (1.0, BackendError()), (2.0, TimedOut()), (4.0, "third")) == "third"
    assert happened(sim) == [
        (0, "started", 1),
        (1, "failed", 1),
        (1, "started", 2),
        (3, "failed", 2),
        (3, "started", 3),
        (7, "won", 3),
    ]


@pytest.mark.parametrize(
    ("most", "sent", "answer"), [(5, [0, 2, 3, 3], "fast"), (3, [0, 2, 3], "slow")]
)
def test_simultaneous_failures_each_start_an_attempt_up_to_the_limit(
    most: int, sent: list[float], answer: str
) -> None:
    sim = Simulation(seed=31)
    hedge = Hedge(sim, "orders", delay=2, max_attempts=most)
    failing = ((3.0, BackendError()), (1.0, BackendError()))
    assert run(sim, hedge, *failing, (9.0, "slow"), (1.5, "fast")) == answer
    assert sim.recording.frame(Hedge.AttemptStarted)["time"].to_list() == sent


def test_last_error_is_raised_if_all_attempts_fail() -> None:
    sim = Simulation(seed=8)
    hedge = Hedge(sim, "orders", delay=1)
    error = run(sim, hedge, (5.0, QueueFull("first")), (1.0, BackendError("second")))
    assert str(error) == "first"
    assert sim.now == 5


def test_fatal_error_ends_the_call_at_once() -> None:
    sim = Simulation(seed=9)
    hedge = Hedge(sim, "orders", delay=1, max_attempts=3, non_fatal=TimedOut)
    assert type(run(sim, hedge, (9.0, "late"), (1.0, BackendError()))) is BackendError
    assert sim.now == 2
    assert happened(sim)[-2:] == [(2, "failed", 2), (2, "cancelled", 1)]


@pytest.mark.parametrize("seconds", [0.0, 3.0])
def test_bug_propagates_and_ends_the_other_attempts(seconds: float) -> None:
    sim = Simulation(seed=10)
    hedge = Hedge(sim, "orders", delay=1)
    start(sim, hedge, attempts(sim, (9.0, "late"), (seconds, ZeroDivisionError())))
    with pytest.raises(ZeroDivisionError):
        sim.run()
    assert (hedge.in_flight, hedge.running) == (0, 0)
    sim.run()
    assert sim.now < 9


def test_cancelled_attempts_release_their_slots_at_once() -> None:
    sim = Simulation(seed=11)
    slow = Backend(sim, "slow", service_time=100)
    fast = Backend(sim, "fast", service_time=1)
    coming = iter((slow, fast))
    hedge = Hedge(sim, "orders", delay=1)
    start(sim, hedge, lambda: next(coming).request())
    sim.run()
    sim.check_invariants()
    assert sim.now == 2
    abandoned = sim.recording.frame(Backend.Abandoned)
    assert abandoned.select("time", "service_id", "stage").rows() == [(2.0, "slow", "serving")]


@pytest.mark.parametrize("when", [0.0, 0.5, 1.0, 2.5])
def test_interrupt_of_the_caller_ends_all_attempts(when: float) -> None:
    sim = Simulation(seed=12)
    slots = sim.Resource(3)

    def attempt() -> Generator[Any, Any, None]:
        with slots.request() as slot:
            yield slot
            yield 50

    hedge = Hedge(sim, "orders", delay=1, max_attempts=3)
    caller = start(sim, hedge, attempt)
    sim.call_at(when, caller.interrupt)
    sim.run()
    assert isinstance(caller.value, simpy.Interrupt)
    assert sim.now == when
    assert (slots.count, hedge.in_flight, hedge.running) == (0, 0, 0)
    assert sim.living() == []


def test_outer_timeout_ends_all_attempts() -> None:
    sim = Simulation(seed=13)
    breaker = CircuitBreaker(sim, "orders", call_timeout=5)
    hedge = Hedge(sim, "orders", delay=1)
    fn = attempts(sim, (50.0, "a"), (50.0, "b"))

    def caller() -> Generator[Any, Any, Any]:
        try:
            yield from breaker.call(lambda: hedge.call(fn))
        except TimedOut:
            return sim.now

    process = sim.process(caller())
    sim.run()
    assert (process.value, sim.now) == (5, 5)
    assert hedge.running == 0


def test_bug_in_the_cleanup_of_a_cancelled_attempt_propagates() -> None:
    sim = Simulation(seed=14)
    hedge = Hedge(sim, "orders", delay=1)

    def untidy() -> Generator[Any, Any, None]:
        try:
            yield 50
        finally:
            raise ZeroDivisionError

    plans = iter((untidy(), "fast"))
    start(sim, hedge, lambda: next(plans))
    with pytest.raises(ZeroDivisionError):
        sim.run()


def test_closing_the_generator_ends_its_attempts() -> None:
    sim = Simulation(seed=15)
    hedge = Hedge(sim, "orders", delay=1)
    calling = hedge.call(lambda: sim.sleep(50))
    next(calling)
    calling.close()
    sim.run()
    assert sim.now == 0
    assert (hedge.in_flight, hedge.running) == (0, 0)


def test_attempts_share_the_correlation_id_of_the_caller() -> None:
    sim = Simulation(seed=16)
    db = Backend(sim, "db", concurrency=2, service_time=3)
    hedge = Hedge(sim, "orders", delay=1)
    start(sim, hedge, db.request)
    sim.run()
    rows = sim.recording.events.filter(
        sim.recording.events["event"] != "foundation.service.started"
    )
    assert rows["correlation_id"].n_unique() == 1


def test_budget_is_charged_for_all_attempts_but_the_first() -> None:
    sim = Simulation(seed=26)
    budget = RetryQuota(20)
    hedge = Hedge(sim, "orders", delay=1, max_attempts=3, budget=budget)
    plan = ((9.0, "one"), (9.0, "two"), (1.0, "three"))
    assert run(sim, hedge, *plan) == "three"
    assert budget.available == 15  # two attempts were charged; the cost of the winner was refunded
    assert run(sim, hedge, (0.5, "one")) == "one"
    assert budget.available == 16


def test_running_attempts_continue_if_the_budget_is_exhausted() -> None:
    sim = Simulation(seed=27)
    hedge = Hedge(sim, "orders", delay=1, max_attempts=3, budget=RetryQuota(5))
    assert run(sim, hedge, (9.0, "one"), (20.0, "two")) == "one"
    told = sim.recording.frame(Hedge.BudgetExhausted).select("time", "attempt", "budget").rows()
    assert told == [(2.0, 2, "quota")]
    assert sim.recording.frame(Hedge.AttemptStarted).height == 2


def test_last_error_is_raised_if_the_budget_is_exhausted() -> None:
    sim = Simulation(seed=28)
    tokens = ThrottleTokens(2)
    hedge = Hedge(sim, "orders", delay=5, max_attempts=3, budget=tokens)
    assert str(run(sim, hedge, (1.0, BackendError("only")))) == "only"
    assert (sim.now, tokens.tokens) == (1, 1)
    fatal = Hedge(sim, "payments", delay=5, non_fatal=TimedOut, budget=tokens)
    run(sim, fatal, (1.0, BackendError()))
    assert tokens.tokens == 1  # the budget counts a fatal error as an answer


def test_hedge_after_a_timeout_costs_more_of_the_budget() -> None:
    sim = Simulation(seed=29)
    budget = RetryQuota()
    run(sim, Hedge(sim, "orders", delay=5, budget=budget), (1.0, TimedOut()), (1.0, BackendError()))
    assert budget.available == 490


def test_adaptive_throttle_rejects_first_attempts() -> None:
    sim = Simulation(seed=30)
    budget = AdaptiveThrottle()
    for _ in range(10**5):
        budget.failed(0.0, retryable=True)
    hedge = Hedge(sim, "orders", delay=5, budget=budget)
    error = run(sim, hedge, (1.0, "never"))
    assert type(error) is Throttled
    assert str(error) == "the budget 'adaptive_throttle' of hedge 'orders' is used up"
    assert sim.recording.frame(Hedge.BudgetExhausted)["attempt"].to_list() == [0]
    assert sim.recording.frame(Hedge.AttemptStarted).height == 0


def test_metrics_and_invariants_cover_calls_and_attempts() -> None:
    sim = Simulation(seed=22)
    hedge = Hedge(sim, "orders", delay=1)
    start(sim, hedge, attempts(sim, (9.0, "one"), (9.0, "two")))
    sim.run(until=2)
    assert hedge.metrics() == {"in_flight": 1, "attempts": 2}
    sim.check_invariants()
    hedge.running = 3
    assert hedge.violations() == ["3 attempts run for 1 calls"]
    hedge.running, hedge.in_flight = 0, -1
    assert hedge.violations()[0] == "-1 calls in flight"


def test_stopped_hedge_makes_no_attempt() -> None:
    sim = Simulation(seed=17)
    hedge = Hedge(sim, "orders", delay=1)
    hedge.stop()
    assert type(run(sim, hedge, (1.0, "never"))) is ServiceDown


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        ({"delay": -1}, "delay=-1"),
        ({"delay": float("inf")}, "delay=inf"),
        ({"delay": 1, "max_attempts": 0}, "max_attempts=0"),
    ],
)
def test_invalid_argument_is_rejected(wrong: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        Hedge(Simulation(seed=18), "orders", **wrong)
