"""When a circuit breaker opens, and for how long.

Each class that counts calls is a small state machine that neither waits nor emits events: `record`
counts a completed call and returns whether the breaker must open. Even a success can open it,
because the call was slow or because it completes the minimum number of calls.
"""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol, TypeAlias

import msgspec

from foundation_lab.services.retry.backoff import Backoff
from foundation_lab.services.retry.jitter import Jitter, NoJitter
from foundation_lab.simulation.arguments import length, with_method
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import (
    PositiveSeconds,
    PositiveShare,
    Seconds,
    Whole,
    checks_itself,
    converts_arguments,
    positive,
    share,
    whole,
)

if TYPE_CHECKING:
    import random


class Rates(NamedTuple):
    """Shares of failed and of slow calls, from 0 to 1; -1 below the minimum number of calls."""

    failed: float
    slow: float


TOO_FEW: Final = Rates(-1.0, -1.0)
"""The rates below the minimum number of calls."""


class Counting(Protocol):
    """Interface of counters of completed calls."""

    def record(self, now: float, *, failed: bool, slow: bool = False) -> bool:
        """Count one completed call and return whether the breaker must open."""

    def reset(self) -> None:
        """Clear all counts."""

    def rates(self, now: float) -> Rates:
        """Return the current failure rate and slow-call rate."""

    def why(self) -> str:
        """Return the current counts as text, for the reason in events."""


def counting_for(breaker: str, counting: Counting) -> Counting:
    """Return `counting` and, if it is a window, assign it to the breaker.

    Raises:
        TypeError: `counting` has no method `record`.
        ValueError: The window is already used by another breaker.
    """
    with_method("counting", counting, "record", "Pass a CountWindow(...) or a TimeWindow(...).")
    if isinstance(counting, RateWindow):
        if counting.breaker is not None:
            raise ValueError(
                f"The window passed to circuit breaker {breaker!r} is already used by "
                f"{counting.breaker!r}. Create a separate window for each breaker."
            )
        counting.breaker = breaker
    return counting


class Consecutive:
    """Opens the breaker after `threshold` consecutive failures.

    Any success, even a slow one, resets the count.
    """

    @converts_arguments
    def __init__(self, threshold: int) -> None:
        self.threshold = whole("failure_threshold", threshold)
        self._failures = 0

    def record(self, now: float, *, failed: bool, slow: bool = False) -> bool:  # noqa: ARG002
        """Count one completed call and return whether the breaker must open."""
        self._failures = self._failures + 1 if failed else 0
        return self._failures >= self.threshold

    def reset(self) -> None:
        """Clear all counts."""
        self._failures = 0

    def rates(self, now: float) -> Rates:  # noqa: ARG002  (independent of time)
        """Return -1 for both rates, because only consecutive failures are counted."""
        return TOO_FEW

    def why(self) -> str:
        """Return the current counts as text, for the reason in events."""
        return f"{self._failures} failures in a row"


class RateWindow(ABC):
    """Base class of sliding windows, which open the breaker if a rate is at or above its threshold.

    Attributes:
        breaker: Name of the circuit breaker that uses the window.
    """

    def __init__(self, failure_rate: float, slow_rate: float, minimum_calls: int) -> None:
        self.breaker: str | None = None
        self.failure_rate = share("failure_rate", failure_rate, zero=False)
        self.slow_rate = share("slow_rate", slow_rate, zero=False)
        self.minimum_calls = whole("minimum_calls", minimum_calls)
        self._failures = 0
        self._slow = 0
        self._calls: deque[tuple[float, bool, bool]] = deque()

    def record(self, now: float, *, failed: bool, slow: bool = False) -> bool:
        """Count one completed call and return whether the breaker must open."""
        self._calls.append((now, failed, slow))
        self._failures += failed
        self._slow += slow
        self._expire(now)
        calls = len(self._calls)
        return calls >= self.minimum_calls and (
            self._failures / calls >= self.failure_rate or self._slow / calls >= self.slow_rate
        )

    def reset(self) -> None:
        """Clear all counts."""
        self._calls.clear()
        self._failures = self._slow = 0

    def rates(self, now: float) -> Rates:
        """Return the rates in the window at `now`; both are -1 below the minimum of calls."""
        self._expire(now)
        calls = len(self._calls)
        if calls < self.minimum_calls:
            return TOO_FEW
        return Rates(self._failures / calls, self._slow / calls)

    def why(self) -> str:
        """Return the number of failed calls, or of slow ones if only their rate is too high."""
        calls = len(self._calls)
        failing = calls and self._failures / calls >= self.failure_rate
        if not failing and self._slow and self._slow / calls >= self.slow_rate:
            return f"{self._slow} of {calls} calls were slow"
        return f"{self._failures} of {calls} calls failed"

    @abstractmethod
    def _expire(self, now: float) -> None:
        """Remove the calls that are no longer in the window."""

    def _drop(self) -> None:
        _, failed, slow = self._calls.popleft()
        self._failures -= failed
        self._slow -= slow


class CountWindow(RateWindow):
    """Opens the breaker if the failure rate or slow-call rate of the last `size` calls is too high.

    The breaker opens when either rate reaches its threshold. Passing the same window to two
    breakers raises `ValueError`.

    Args:
        size: Number of calls in the window.
        failure_rate: Failure rate at which the breaker opens, above 0 and at most 1.
        slow_rate: Slow-call rate at which the breaker opens, above 0 and at most 1. Requires
            `slow_call_duration`.
        minimum_calls: Minimum number of calls in the window before the breaker can open. Defaults
            to `size`, which is also the maximum.

    Examples:
        >>> from foundation_lab import Backend, CircuitBreaker, CountWindow, Simulation, Workload
        >>> from foundation_lab import constant_rate
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=0, error_rate=1)
        >>> breaker = CircuitBreaker(sim, "db", counting=CountWindow(20, failure_rate=0.5))
        >>> web = Workload(sim, "web", constant_rate(1), lambda: breaker.call(db.request))
        >>> sim.run(until=30)  # the breaker needs 20 calls before it can open
        >>> sim.recording.frame(CircuitBreaker.StateChange).select("time", "to").rows()
        [(20.0, 'open')]
    """

    @converts_arguments
    @checks_itself("minimum_calls")
    def __init__(
        self,
        size: Whole,
        *,
        failure_rate: PositiveShare = 0.5,
        slow_rate: PositiveShare = 1.0,
        minimum_calls: Whole | None = None,
    ) -> None:
        self.size = size
        least = size if minimum_calls is None else min(minimum_calls, size)
        super().__init__(failure_rate, slow_rate, least)

    def _expire(self, now: float) -> None:  # noqa: ARG002  (independent of time)
        if len(self._calls) > self.size:
            self._drop()


class TimeWindow(RateWindow):
    """Opens the breaker if the failure or slow-call rate of the last `seconds` is too high.

    The window slides continuously: a call that ended at time t counts while now < t + `seconds`.
    In contrast, resilience4j drops old calls in steps of one second, and Polly in steps of a
    fraction of its window.

    The breaker opens when either rate reaches its threshold. Passing the same window to two
    breakers raises `ValueError`.

    Args:
        seconds: Length of the window in seconds.
        failure_rate: Failure rate at which the breaker opens, above 0 and at most 1.
        slow_rate: Slow-call rate at which the breaker opens, above 0 and at most 1. Requires
            `slow_call_duration`.
        minimum_calls: Minimum number of calls in the window before the breaker can open.

    Examples:
        >>> from foundation_lab import Backend, CircuitBreaker, Simulation, TimeWindow, Workload
        >>> from foundation_lab import constant_rate
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=0, error_rate=1)
        >>> breaker = CircuitBreaker(sim, "db", counting=TimeWindow(5, minimum_calls=10))
        >>> web = Workload(sim, "web", constant_rate(1), lambda: breaker.call(db.request))
        >>> sim.run(until=60)
        >>> breaker.status  # every call fails, but there are never 10 calls in 5 s
        'closed'
    """

    @converts_arguments
    def __init__(
        self,
        seconds: PositiveSeconds,
        *,
        failure_rate: PositiveShare = 0.5,
        slow_rate: PositiveShare = 1.0,
        minimum_calls: Whole = 10,
    ) -> None:
        self.seconds = seconds
        super().__init__(failure_rate, slow_rate, minimum_calls)

    def _expire(self, now: float) -> None:
        while self._calls and reached(self._calls[0][0] + self.seconds, now):
            self._drop()


# -- Open duration ---------------------------------------------------------------------------------
#
# The duration is a number of seconds, a backoff over consecutive openings (as resilience4j's
# interval function and Finagle's failure accrual), or a function of the opening (as Polly's break
# duration generator). Each can be combined with a jitter.


class Opening(msgspec.Struct, frozen=True):
    """Describes a circuit breaker trip; passed to functions that compute the break duration.

    Attributes:
        number: Number of times the breaker has opened since it was last closed, including this
            time.
        error: The error that opened the breaker, or ``None`` if it was opened by a successful call,
            by `half_open_max_wait` expiring, or manually.
        previous: Previous break duration in seconds, or 0 if this is the first.
    """

    number: int
    error: BaseException | None = None
    previous: float = 0.0


BreakDuration = Callable[[Opening], float]
"""A function that returns the seconds that an opening lasts."""

ResetTimeout: TypeAlias = PositiveSeconds | Backoff | BreakDuration
"""Seconds, a backoff over consecutive openings, or a function of the opening."""


@converts_arguments
@checks_itself("cap", "otherwise")
def retry_after_or(otherwise: Seconds, *, cap: Seconds = math.inf) -> BreakDuration:
    """Return a break duration function that honours the error's ``retry_after``.

    Args:
        otherwise: Break duration in seconds to use unless the breaker was opened by an error with a
            positive ``retry_after``.
        cap: Upper limit in seconds for ``retry_after``. Does not apply to `otherwise`.

    Examples:
        >>> from foundation_lab import RateLimited, retry_after_or
        >>> from foundation_lab.services import Opening
        >>> duration = retry_after_or(30.0, cap=60.0)  # CircuitBreaker(..., reset_timeout=duration)
        >>> [duration(Opening(1, RateLimited("slow down", wait))) for wait in (7.0, 900.0)]
        [7.0, 60.0]
        >>> duration(Opening(1))
        30.0
    """
    positive("otherwise", otherwise)
    positive("cap", cap, infinity=True)

    def duration(opening: Opening) -> float:
        retry_after: float | None = getattr(opening.error, "retry_after", None)
        return min(cap, retry_after) if retry_after and retry_after > 0 else otherwise

    return duration


def break_duration(
    wanted: ResetTimeout, jitter: Jitter, stream: Callable[[], random.Random]
) -> BreakDuration:
    """Return the break duration function for a `reset_timeout`.

    `stream` returns the random stream; it is called only if one is needed.

    Raises:
        ValueError: `wanted` is a number but not finite and above 0. The returned function also
            raises it if `wanted` is a function whose result is not a finite number from 0.
        TypeError: `wanted` is none of the three.
    """
    base = _base(wanted, stream)
    if isinstance(jitter, NoJitter):
        return base
    return lambda opening: jitter.spread(base(opening), stream())


def _base(wanted: ResetTimeout, stream: Callable[[], random.Random]) -> BreakDuration:
    if isinstance(wanted, int | float):
        seconds = length("reset_timeout", wanted)
        return lambda _opening: seconds
    if hasattr(wanted, "delay"):
        backoff: Backoff = wanted.begin()  # type: ignore[union-attr]  # a backoff has `delay`
        return lambda opening: backoff.delay(opening.number, opening.previous, stream())
    if callable(wanted):
        return lambda opening: length("reset_timeout", wanted(opening), zero=True)
    message = (
        f"reset_timeout={wanted!r} is invalid. Pass a number of seconds, a backoff, or a function "
        "that takes an Opening and returns seconds."
    )
    raise TypeError(message)
