"""The `Retry` service, which retries failed calls with backoff, jitter and an optional budget."""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Final

import simpy

from foundation_lab.errors import DeadlinePassed, Throttled
from foundation_lab.services.policy import Classifier, Types, classifier, error_types
from foundation_lab.services.retry.backoff import exponential_backoff
from foundation_lab.services.retry.budget import RetryBudget, as_budget, label_of, pay
from foundation_lab.services.retry.jitter import as_jitter
from foundation_lab.services.service import CountingService
from foundation_lab.simulation.arguments import with_method
from foundation_lab.simulation.calls.invocation import error_name, invoke
from foundation_lab.simulation.kernel.timer import Deadline
from foundation_lab.simulation.open_work import stating_call
from foundation_lab.telemetry import events
from foundation_lab.units.instants import reached
from foundation_lab.units.quantities import PositiveSeconds, Whole, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.services.retry.backoff import Backoff as Strategy
    from foundation_lab.services.retry.jitter import Jitter
    from foundation_lab.simulation.engine import Simulation

BACKOFFS: Final = "Pass a backoff, such as fixed_backoff(seconds) or exponential_backoff(base)."
"""Advice in the message about an invalid backoff."""

UNWANTED_RESULT: Final = "UnwantedResult"
"""Error name in the events of an attempt that `retry_if_result` rejected."""


class Retry(CountingService):
    """A retry policy that repeats failed calls after a backoff, with optional jitter.

    Wrap a call in `call` to retry it. By default, the policy makes up to three attempts and retries
    every simulated failure. When it gives up, it raises the last error unchanged, without a wrapper
    such as resilience4j's ``MaxRetriesExceeded``.

    Args:
        sim: The simulation.
        name: Name of the policy, recorded as `service_id` in its events.
        max_attempts: Maximum number of attempts per call, including the first.
        backoff: Delays between attempts. Defaults to exponential backoff that starts at 0.1 s,
            doubles each time and is capped at 10 s.
        jitter: Jitter applied to each delay: ``none``, ``full``, ``equal``, or the result of
            `factor_jitter` or `additive_jitter`.
        max_delay: Maximum delay in seconds, applied after jitter. In contrast, the backoff's `cap`
            applies before jitter.
        use_retry_after: Whether to wait at least as long as the error's `retry_after`, which open
            circuit breakers and rate limiters set. This takes precedence over `max_delay`.
        retry_on: Errors to retry, including their subclasses. Defaults to every simulated failure.
            In Python, pass exception types or a predicate that takes the exception.
        never_on: Errors that are never retried, even if they match `retry_on`.
        retry_if_result: Predicate that takes the return value and returns true to retry the call.
            The value from the last attempt is returned regardless.
        attempt_timeout: Timeout per attempt, in seconds. A slower attempt fails with `TimedOut`.
        total_timeout: Timeout for all attempts and delays combined, in seconds. A slower call fails
            with `TimedOut`, and the policy gives up early if the next delay would reach the
            timeout.
        budget: Retry budget that limits retries across all calls. Several services can share one.

    Examples:
        >>> from foundation_lab import Backend, Retry, Simulation, exponential_backoff, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=0.5, error_rate=1)
        >>> retry = Retry(sim, "db", max_attempts=4, backoff=exponential_backoff(1, cap=3))
        >>> sim.run(sim.process(request(sim, "web", lambda: retry.call(db.request))))
        'error'
        >>> sim.recording.frame(Retry.AttemptStart)["time"].to_list()  # delays of 1, 2 and 3 s
        [0.0, 1.5, 4.0, 7.5]

    Notes:
        The delay after attempt n is ``max(min(jitter(backoff(n)), max_delay), retry_after)``. After
        each attempt, the first rule that applies decides what happens and emits its event:

        1. ``attempt_success``: The attempt returned a result. If `retry_if_result` is true for
           it, the attempt counts as a failure named ``UnwantedResult`` instead.
        2. ``ignored_error``: The error is not retryable, and is raised. Interrupts, bugs and
           `DeadlinePassed` are never retried. A retryable error emits ``attempt_failure`` and
           continues with rule 3.
        3. ``exhausted``: No attempts are left. The last error is raised, or the unwanted result
           is returned.
        4. ``deadline_exceeded``: The delay would reach `total_timeout`. The call ends as in 3.
        5. ``budget_exhausted``: The budget does not allow a retry. The call ends as in 3.
        6. ``backoff``: The delay before the next attempt begins.

        If `total_timeout` expires during an attempt, that attempt emits ``ignored_error`` with
        `DeadlinePassed`. An interrupted delay emits nothing and leaves no timer behind. Interrupts
        and outer timeouts do not affect the budget. While the service is down, new calls raise
        `ServiceDown` and in-flight calls continue.

        The mean number of retries per call is the number of ``attempt_start`` events with
        ``attempt > 1`` divided by the number with ``attempt == 1``. The service draws from the
        random streams ``retry.<name>`` and ``retry.<name>.budget``.
    """

    kind: ClassVar[str] = "retry"
    _traits = ("repeats",)
    _runs_in_caller: ClassVar[bool] = True
    AttemptStart = events.retry.AttemptStart
    AttemptSuccess = events.retry.AttemptSuccess
    AttemptFailure = events.retry.AttemptFailure
    Backoff = events.retry.Backoff
    BudgetExhausted = events.retry.BudgetExhausted
    DeadlineExceeded = events.retry.DeadlineExceeded
    Exhausted = events.retry.Exhausted
    IgnoredError = events.retry.IgnoredError
    Refused = events.retry.Refused

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        max_attempts: Whole = 3,
        backoff: Strategy | None = None,
        jitter: str | Jitter = "none",
        max_delay: PositiveSeconds | None = None,
        use_retry_after: bool = False,
        retry_on: Classifier | None = None,
        never_on: Types = (),
        retry_if_result: Callable[[Any], bool] | None = None,
        attempt_timeout: PositiveSeconds | None = None,
        total_timeout: PositiveSeconds | None = None,
        budget: RetryBudget | None = None,
    ) -> None:
        self.max_attempts = max_attempts
        backoff = exponential_backoff(0.1, cap=10.0) if backoff is None else backoff
        self.backoff: Strategy = with_method("backoff", backoff, "begin", BACKOFFS)
        self.jitter = jitter
        self.max_delay = math.inf if max_delay is None else max_delay
        self.use_retry_after = use_retry_after
        self.attempt_timeout = attempt_timeout
        self.total_timeout = total_timeout
        self.budget = as_budget(budget)
        self.in_flight = 0
        self._jitter = as_jitter(jitter)
        self._is_retryable = classifier(
            "retry_on",
            retry_on,
            (*error_types("never_on", never_on), DeadlinePassed),
            default=sim.failures,
        )
        self._is_unwanted = _predicate("retry_if_result", retry_if_result)
        self._stream = sim.stream(f"retry.{name}")
        self._budget_stream = sim.stream(f"retry.{name}.budget")
        super().__init__(sim, name)
        self._attempt_starts = sim.telemetry.emitting(events.retry.AttemptStart)
        self._attempt_succeeds = sim.telemetry.emitting(events.retry.AttemptSuccess)

    @stating_call("started")
    def call(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Call `fn` until it succeeds or the policy gives up, with ``yield from``.

        Args:
            fn: Zero-argument function, called once per attempt. It may return a generator, a SimPy
                event or a plain value.

        Returns:
            The result of `fn`.

        Raises:
            BaseException: The error from the last attempt, unchanged.
            TimedOut: If `total_timeout` expires.
            Throttled: If the budget does not allow even the first attempt.
        """
        return self._attempts(fn, math.inf) if self.total_timeout is None else self._within(fn)

    # -- private -------------------------------------------------------------------------------

    def _within(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        limit = self.total_timeout or math.inf
        overdue = f"call through retry {self.name!r} took longer than {limit:g} s"
        with Deadline(self.sim, limit, overdue):
            return (yield from self._attempts(fn, self.sim.now + limit))

    def _attempts(self, fn: Callable[[], Any], until: float) -> Generator[Any, Any, Any]:
        if not self.up:
            self._emit(events.retry.Refused(self.name))
            self.require_up()
        name, sim, most = self.name, self.sim, self.max_attempts
        self.in_flight += 1
        try:
            if self.budget is not None:
                self._admit(self.budget)
            progress: _Progress | None = None
            attempt = 0
            while attempt < most:  # a `range` takes longer to create
                attempt += 1
                self._attempt_starts(name, attempt, most)
                started = sim.now
                try:
                    result = yield from (
                        invoke(fn) if self.attempt_timeout is None else self._limited(fn, attempt)
                    )
                except BaseException as error:
                    progress = progress or _Progress(self.backoff.begin(), until)
                    delay = self._after(progress, attempt, sim.now - started, error)
                    if delay is None:
                        raise
                else:
                    if self._is_unwanted is None or not self._is_unwanted(result):
                        if self.budget is not None:
                            self.budget.succeeded(
                                sim.now, None if progress is None else progress.paid
                            )
                        self._attempt_succeeds(name, attempt, sim.now - started)
                        return result
                    progress = progress or _Progress(self.backoff.begin(), until)
                    delay = self._after(progress, attempt, sim.now - started, None)
                    if delay is None:
                        return result
                del started  # no call is open between two attempts
                yield delay
        finally:
            self.in_flight -= 1

    def _limited(self, fn: Callable[[], Any], attempt: int) -> Generator[Any, Any, Any]:
        limit = self.attempt_timeout or math.inf
        overdue = f"attempt {attempt} took longer than {limit:g} s"
        with Deadline(self.sim, limit, overdue):
            return (yield from invoke(fn))

    def _admit(self, budget: RetryBudget) -> None:
        if not budget.admit(self.sim.now, self._budget_stream):
            throttled = Throttled(
                f"the budget {label_of(budget)!r} of retry {self.name!r} is used up"
            )
            kind = error_name(throttled)
            self._emit(events.retry.BudgetExhausted(self.name, 0, label_of(budget), kind))
            raise throttled

    def _after(
        self, progress: _Progress, attempt: int, duration: float, error: BaseException | None
    ) -> float | None:
        """Emit the events of a failed attempt; return the seconds until the next one, if any."""
        kind = UNWANTED_RESULT if error is None else error_name(error)
        retryable = error is None or self._is_retryable(error)
        if self.budget is not None and _is_answer(error):
            self.budget.failed(self.sim.now, retryable=retryable)
        if not retryable:
            self._emit(events.retry.IgnoredError(self.name, attempt, kind))
            return None
        self._emit(events.retry.AttemptFailure(self.name, attempt, kind, duration))
        if attempt == self.max_attempts:
            self._emit(events.retry.Exhausted(self.name, attempt, kind))
            return None
        delay = self._pause(progress, attempt, error)
        if reached(progress.until, self.sim.now + delay):
            remaining = progress.until - self.sim.now
            self._emit(events.retry.DeadlineExceeded(self.name, attempt, delay, remaining, kind))
            return None
        if not self._withdraw(progress, attempt, error, kind):
            return None
        self._emit(events.retry.Backoff(self.name, attempt, delay, self.backoff.strategy))
        return delay

    def _pause(self, progress: _Progress, attempt: int, error: BaseException | None) -> float:
        plain = progress.backoff.delay(attempt, progress.delay, self._stream)
        progress.delay = min(self._jitter.spread(plain, self._stream), self.max_delay)
        after = getattr(error, "retry_after", None) if self.use_retry_after else None
        return progress.delay if after is None else max(progress.delay, after)

    def _withdraw(
        self, progress: _Progress, attempt: int, error: BaseException | None, kind: str
    ) -> bool:
        if self.budget is None:
            return True
        progress.paid = pay(
            self.budget,
            self.sim.now,
            self._budget_stream,
            timed_out=self.sim.outcome_of(error) == "timeout",
        )
        if progress.paid is not None:
            return True
        self._emit(events.retry.BudgetExhausted(self.name, attempt, label_of(self.budget), kind))
        return False


@dataclass(slots=True)
class _Progress:
    """State of a call, created at its first failure."""

    backoff: Strategy
    until: float
    delay: float = 0.0
    paid: float | None = None


def _is_answer(error: BaseException | None) -> bool:
    """Return whether the attempt itself ended, not an interrupt or the timeout of an outer call."""
    return error is None or (
        isinstance(error, Exception) and not isinstance(error, simpy.Interrupt | DeadlinePassed)
    )


def _predicate(name: str, function: Callable[[Any], bool] | None) -> Callable[[Any], bool] | None:
    if function is not None and not callable(function):
        raise TypeError(
            f"{name}={function!r} is invalid. Pass a predicate that takes the call's return value."
        )
    return function
