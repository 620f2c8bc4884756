from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import given, strategies as st

from foundation_lab.errors import RateLimited
from foundation_lab.services import (
    CircuitBreaker,
    Consecutive,
    CountWindow,
    Opening,
    TimeWindow,
    decorrelated_backoff,
    exponential_backoff,
    retry_after_or,
)
from foundation_lab.services.circuit_breaker.opening import TOO_FEW, Rates
from foundation_lab.simulation.engine import Simulation
from tests.services.circuit_breaker.breakers import calls, fail, play

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.services.circuit_breaker.opening import Counting, ResetTimeout


def opens_at(counting: Counting, pattern: str, step: float = 1.0) -> int | None:
    """Return the number (from 1) of the call that opens; `F` is a failure, `S` a success."""
    for number, letter in enumerate(pattern.replace(" ", ""), 1):
        if counting.record(number * step, failed=letter == "F"):
            return number
    return None


@pytest.mark.parametrize(
    ("pattern", "opened"),
    [("FFF", 3), ("FFSFF", None), ("FFSFFF", 6), ("SSSFFF", 6), ("FF", None)],
)
def test_consecutive_failures_are_counted_from_the_last_success(
    pattern: str, opened: int | None
) -> None:
    assert opens_at(Consecutive(3), pattern) == opened


@pytest.mark.parametrize(
    ("pattern", "opened"),
    [
        ("FFFSS", 5),  # 3 of 5; the success completes the minimum
        ("FFFF", None),  # below the minimum
        ("FFSSS", None),  # 2 of 5
        ("FFSSSF", 6),  # 3 of 6
        ("SSSSSFFFFF", 10),
    ],
)
def test_time_window_opens_if_half_of_at_least_5_calls_failed(
    pattern: str, opened: int | None
) -> None:
    window = TimeWindow(20, failure_rate=0.5, minimum_calls=5)
    assert opens_at(window, pattern, step=0.1) == opened


@pytest.mark.parametrize(
    ("pattern", "opened"),
    [
        ("SSFFFFFFSS", 10),  # 6 of 10, not before the 10th
        ("FFFFFFFFF", None),
        ("SSSSSSFFFF", None),  # 4 of the last 10
        ("SSSSSSFFFFF", 11),  # 5 of the last 10
        ("FFFFSSSSSS FFFF", None),  # each new failure displaces an old one
        ("FFFFSSSSSS FFFFF", 15),
    ],
)
def test_count_window_opens_if_half_of_the_last_10_calls_failed(
    pattern: str, opened: int | None
) -> None:
    assert opens_at(CountWindow(10, failure_rate=0.5), pattern) == opened


def test_call_leaves_the_time_window_exactly_at_its_length() -> None:
    window = TimeWindow(10, failure_rate=1, minimum_calls=2)
    assert not window.record(0.0, failed=True)
    assert not window.record(10.0, failed=True)  # the first call has just left the window
    assert window.record(19.999, failed=True)


@pytest.mark.parametrize(("failures", "calls"), [(7, 100), (29, 100), (57, 100), (3, 10)])
@pytest.mark.parametrize("make", [CountWindow, TimeWindow], ids=["count", "time"])
def test_threshold_comparison_tolerates_float_rounding(
    make: Callable[..., Counting], failures: int, calls: int
) -> None:
    counting = make(calls * 2, failure_rate=failures / calls, minimum_calls=calls)
    pattern = "S" * (calls - failures) + "F" * failures
    assert opens_at(counting, pattern) == calls


def test_reset_clears_the_counts() -> None:
    for counting in (Consecutive(2), CountWindow(2), TimeWindow(9, minimum_calls=2)):
        counting.record(0.0, failed=True)
        counting.reset()
        assert not counting.record(0.0, failed=True)
        assert counting.record(0.0, failed=True)


def test_why_returns_the_counts_as_text() -> None:
    consecutive, window = Consecutive(2), CountWindow(4)
    for failed in (True, False, True):
        consecutive.record(0.0, failed=failed)
        window.record(0.0, failed=failed)
    assert consecutive.why() == "1 failures in a row"
    assert window.why() == "2 of 3 calls failed"


@given(
    calls=st.lists(st.booleans(), max_size=60),
    size=st.integers(1, 12),
    minimum=st.none() | st.integers(1, 15),
    tenths=st.integers(1, 10),
)
def test_count_window_agrees_with_a_direct_count(
    calls: list[bool], size: int, minimum: int | None, tenths: int
) -> None:
    window = CountWindow(size, failure_rate=tenths / 10, minimum_calls=minimum)
    least = size if minimum is None else min(size, minimum)
    for index, failed in enumerate(calls):
        last = calls[max(0, index + 1 - size) : index + 1]
        expected = len(last) >= least and 10 * sum(last) >= tenths * len(last)
        assert window.record(0.0, failed=failed) == expected


@given(
    calls=st.lists(st.tuples(st.integers(0, 5), st.booleans()), max_size=60),
    seconds=st.integers(1, 12),
    minimum=st.integers(1, 8),
    tenths=st.integers(1, 10),
)
def test_time_window_agrees_with_a_direct_count(
    calls: list[tuple[int, bool]], seconds: int, minimum: int, tenths: int
) -> None:
    window = TimeWindow(seconds, failure_rate=tenths / 10, minimum_calls=minimum)
    past: list[tuple[int, bool]] = []
    now = 0
    for gap, failed in calls:
        now += gap
        past.append((now, failed))
        inside = [bad for time, bad in past if now < time + seconds]
        expected = len(inside) >= minimum and 10 * sum(inside) >= tenths * len(inside)
        assert window.record(now, failed=failed) == expected


@given(
    calls=st.lists(st.tuples(st.integers(0, 5), st.booleans(), st.booleans()), max_size=60),
    window=st.builds(
        TimeWindow,
        st.integers(1, 12),
        failure_rate=st.sampled_from([0.2, 0.5, 1.0]),
        slow_rate=st.sampled_from([0.2, 0.5, 1.0]),
        minimum_calls=st.integers(1, 8),
    ),
)
def test_window_opens_at_either_rate_and_returns_both(
    calls: list[tuple[int, bool, bool]], window: TimeWindow
) -> None:
    past: list[tuple[int, bool, bool]] = []
    now = 0
    for gap, failed, slow in calls:
        now += gap
        past.append((now, failed, slow))
        inside = [call for call in past if now < call[0] + window.seconds]
        rates = Rates(
            sum(bad for _, bad, _ in inside) / len(inside),
            sum(late for _, _, late in inside) / len(inside),
        )
        judged = len(inside) >= window.minimum_calls
        reached = rates.failed >= window.failure_rate or rates.slow >= window.slow_rate
        assert window.record(now, failed=failed, slow=slow) == (judged and reached)
        assert window.rates(now) == (rates if judged else TOO_FEW)


def test_minimum_calls_is_limited_to_the_size_of_a_count_window() -> None:
    window = CountWindow(2, minimum_calls=10, slow_rate=0.5)
    assert not window.record(0.0, failed=False, slow=True)
    assert window.record(0.0, failed=False)
    assert window.rates(0.0) == (0, 0.5)
    assert window.why() == "1 of 2 calls were slow"


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (
            lambda: CountWindow(5, slow_rate=0),
            "slow_rate=0 is invalid. Expected a number > 0 and <= 1",
        ),
        (lambda: Consecutive(0), "failure_threshold=0"),
        (lambda: CountWindow(0), "size=0"),
        (lambda: CountWindow(5, failure_rate=0), "failure_rate=0"),
        (lambda: CountWindow(5, minimum_calls=0), "minimum_calls=0"),
        (lambda: TimeWindow(5, failure_rate=1.1), "failure_rate=1.1"),
        (lambda: TimeWindow(0), "seconds=0"),
    ],
)
def test_invalid_argument_is_rejected(make: Callable[[], Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        make()


def shares(window: TimeWindow, course: list[tuple[float, str]]) -> list[float]:
    """Record the calls (`R` records none) and return the failure rate after each step."""
    found = []
    for time, letters in course:
        for letter in letters.strip("R"):
            window.record(time, failed=letter == "F")
        found.append(window.rates(time).failed)
    return found


def test_time_window_agrees_with_the_test_of_resilience4j() -> None:
    """testSlidingTimeWindowMetrics: 5 s; times are within the one-second buckets used there."""
    course: list[tuple[float, str]]
    course = [(0, "F"), (0.1, "S"), (0.2, "S"), (1.2, "S"), (2.2, "S"), (3.2, "F"), (4.2, "S")]
    course += [(5.2, "S"), (6.2, "S"), (11.2, "S")]
    window = TimeWindow(5, minimum_calls=1)
    assert shares(window, course) == pytest.approx(
        [1, 1 / 2, 1 / 3, 1 / 4, 1 / 5, 2 / 6, 2 / 7, 1 / 5, 1 / 5, 0]
    )


def test_time_window_agrees_with_the_test_of_polly() -> None:
    """RollingHealthMetricsTests, GetHealthInfo_EnsureWindowRespected: ten windows of 1 s."""
    window = TimeWindow(10, minimum_calls=1)
    course: list[tuple[float, str]]
    course = [(0, "FS"), (2, "RFS"), (4, "RSS"), (6, "RSS"), (8, "RSS"), (10, "R"), (12, "R")]
    found = shares(window, course)
    assert found == pytest.approx([1 / 2, 2 / 4, 2 / 6, 2 / 8, 2 / 10, 1 / 8, 0])
    assert window.rates(18) == TOO_FEW


@pytest.mark.parametrize(
    ("throughput", "failures", "breaks"),
    [(10, 0, False), (10, 1, True), (10, 2, True), (11, 2, True), (11, 1, False), (9, 1, False)],
)
def test_time_window_opens_as_in_the_tests_of_polly(
    throughput: int, failures: int, *, breaks: bool
) -> None:
    """AdvancedCircuitBehaviorTests: failure ratio 0.1, at least 10 calls; the last call decides."""
    window = TimeWindow(30, failure_rate=0.1, minimum_calls=10)
    pattern = "S" * (throughput - failures) + "F" * failures
    assert [window.record(0, failed=letter == "F") for letter in pattern][-1] is breaks


# -- Open duration ---------------------------------------------------------------------------------


def breaks(reset_timeout: ResetTimeout, openings: int, jitter: str = "none") -> list[float]:
    """Return the durations of successive openings."""
    sim = Simulation(seed=1)
    breaker = CircuitBreaker(
        sim, "db", failure_threshold=1, reset_timeout=reset_timeout, reset_jitter=jitter
    )
    durations = []
    for _ in range(openings):
        play(sim, breaker, "F")
        durations.append(breaker.retry_after or 0.0)
        sim.run()  # until the breaker is half-open
    sim.check_invariants()
    return durations


def test_constant_reset_timeout_gives_equal_breaks() -> None:
    assert breaks(7, 3) == [7, 7, 7]


def test_backoff_lengthens_successive_breaks_up_to_its_cap() -> None:
    assert breaks(exponential_backoff(5, cap=30), 5) == [5, 10, 20, 30, 30]


def test_backoff_starts_again_after_the_breaker_has_closed() -> None:
    sim = Simulation(seed=2)
    breaker = CircuitBreaker(sim, "db", failure_threshold=1, reset_timeout=exponential_backoff(5))
    for pattern, after in (("F", 5), ("F", 10), ("SF", 5), ("F", 10)):
        play(sim, breaker, pattern)
        assert breaker.retry_after == after
        sim.run()
    breaker.reset()
    breaker.trip()
    breaker.trip("again")  # restarts the break, but counts as the same opening
    assert breaker.retry_after == 5


def test_decorrelated_backoff_receives_the_previous_break() -> None:
    first, second, third = breaks(decorrelated_backoff(1.0), 3)
    assert 1 <= first <= 3
    assert 1 <= second <= 3 * first
    assert 1 <= third <= 3 * second


def test_equal_jitter_keeps_at_least_half_of_the_break() -> None:
    durations = breaks(10, 40, jitter="equal")
    assert 5 <= min(durations) < 6
    assert 9 < max(durations) < 10


def test_break_follows_the_retry_after_of_the_error() -> None:
    sim = Simulation(seed=3)
    breaker = CircuitBreaker(
        sim, "api", failure_threshold=1, reset_timeout=retry_after_or(30, cap=60)
    )
    waits = []

    def refuse(seconds: float) -> None:
        message = "too many requests"
        raise RateLimited(message, seconds)

    def caller(seconds: float) -> Generator[Any, Any, None]:
        with pytest.raises(RateLimited):
            yield from breaker.call(lambda: refuse(seconds))

    for seconds in (7, 900, 0):
        sim.run(sim.process(caller(seconds)))
        waits.append(breaker.retry_after)
        breaker.reset()
    calls(sim, breaker, fail)
    assert [*waits, breaker.retry_after] == [7, 60, 30, 30]


def test_function_receives_the_number_of_the_opening_its_error_and_the_previous_break() -> None:
    seen: list[Opening] = []

    def duration(opening: Opening) -> float:
        seen.append(opening)
        return 3.0 * opening.number

    assert breaks(duration, 3) == [3, 6, 9]
    assert [(o.number, type(o.error).__name__, o.previous) for o in seen] == [
        (1, "BackendError", 0),
        (2, "BackendError", 3),
        (3, "BackendError", 6),
    ]


def test_invalid_result_of_the_function_raises_and_leaves_the_breaker_closed() -> None:
    sim = Simulation(seed=4)
    breaker = CircuitBreaker(sim, "db", failure_threshold=1, reset_timeout=lambda _opening: -1)
    with pytest.raises(
        ValueError, match=r"reset_timeout=-1 is invalid. Expected a finite number >= 0"
    ):
        breaker.trip()
    assert breaker.status == "closed"
    sim.check_invariants()


@pytest.mark.parametrize("wrong", ["soon", None])
def test_invalid_reset_timeout_is_rejected(wrong: Any) -> None:
    sim = Simulation(seed=5)
    with pytest.raises(TypeError, match=r"seconds, a backoff, or a function.* Opening"):
        CircuitBreaker(sim, "db", reset_timeout=wrong)
    with pytest.raises(ValueError, match="otherwise=0"):
        retry_after_or(0)
    with pytest.raises(ValueError, match="cap=0"):
        retry_after_or(1, cap=0)
    assert not sim.components


def test_jitter_is_reproducible_with_the_same_seed() -> None:
    assert breaks(10, 5, "full") == breaks(10, 5, "full")


def test_rejected_call_reports_the_remaining_break() -> None:
    sim = Simulation(seed=6)
    breaker = CircuitBreaker(sim, "db", failure_threshold=1, reset_timeout=lambda _opening: 12.0)
    assert calls(sim, breaker, fail, fail) == ["BackendError", "CircuitOpen"]
    rejected = sim.recording.frame(CircuitBreaker.CallRejected)
    assert rejected["retry_after"].to_list() == [12.0]
