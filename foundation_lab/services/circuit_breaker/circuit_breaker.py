"""A circuit breaker: rejects calls after too many failures and probes for recovery later.

`state_machine` implements the states, including the manual ones, and the evaluation of probes.
`opening` determines when a breaker opens, and how long it stays open. The state changes before any
event is emitted, including the event of the call's end.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Literal

from foundation_lab.errors import CircuitOpen, ServiceDown, TimedOut
from foundation_lab.quantities import PositiveSeconds, Seconds, Whole, converts_arguments
from foundation_lab.services.circuit_breaker.opening import (
    TOO_FEW,
    Consecutive,
    Counting,
    ResetTimeout,
    break_duration,
    counting_for,
)
from foundation_lab.services.circuit_breaker.state_machine import (
    CLOSED,
    HEALTH,
    State,
    StateMachine,
)
from foundation_lab.services.policy import Classifier, Types, classifier
from foundation_lab.services.retry.jitter import as_jitter
from foundation_lab.services.service import CountingService, Health
from foundation_lab.simulation.arguments import length
from foundation_lab.simulation.component import Held
from foundation_lab.simulation.invocation import error_name, invoke
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation


class CircuitBreaker(CountingService):
    """Rejects calls to a service that keeps failing.

    - The breaker counts a call when it ends, and then decides whether to open. Time alone never
      opens it. A slow failure counts as both slow and failed.
    - Even a success can open the breaker: the call may be slow, or may bring the window up to
      `minimum_calls`.
    - By default, an exception that is not a simulated failure is not counted, because a bug in a
      model must not open a breaker.
    - In events, the `duration` of a call includes all waits and retries inside the breaker.
    - A call does not count if the breaker's state has changed since the call was admitted. Such a
      call still emits its success or failure. It emits no ``slow_call`` and frees no slot for a
      half-open trial call (probe).
    - The breaker is half-open at exactly ``opened + reset_timeout``; a call at that instant is a
      probe. Once the maximum number of probes is reached, further calls are rejected with
      ``retry_after=None``.
    - The rule ``rate`` decides when ``min(minimum_calls, half_open_calls)`` probes have ended.
    - If `reset_timeout` is a backoff, it grows with consecutive openings, including those caused by
      `half_open_max_wait`. The backoff resets when the breaker closes or is set to a manual state.
      If `reset_timeout` is a function, it must return a finite, non-negative number, or a
      `ValueError` is raised.
    - A breaker that is down rejects calls with the state ``down``. It restarts closed.

    The events account for every call: each admitted call has succeeded, has failed, was ignored, or
    is still in flight.

    States, windows and slow calls follow resilience4j. `reset_timeout` can be a function, as in
    Polly, or a backoff, as in Finagle. The breaker differs from these libraries as follows:

    - They count every exception, and their time windows move in steps instead of sliding.
    - resilience4j and Polly count a call that began before the last change of state, even as a
      probe.
    - After a success that brings the window up to `minimum_calls`, Polly waits for the next failure
      before it opens.
    - resilience4j and Polly become half-open only at the next call, and so do the presets for them.
    - In resilience4j, calls emit no events while the breaker is disabled or forced open.

    Args:
        sim: The simulation.
        name: Name of the breaker; `service_id` in its events.
        failure_threshold: Number of consecutive failures that opens the breaker. It is ignored if
            the breaker counts failures in a sliding window instead.
        counting: Sliding window whose failure and slow-call rates open the breaker: `CountWindow`
            or `TimeWindow`. By default, consecutive failures are counted.
        slow_call_duration: A call that takes longer than this many seconds counts as slow. A
            sliding window can open the breaker if too many calls are slow. By default no call is
            slow.
        reset_timeout: Seconds from opening to half-open, a backoff over consecutive openings, or a
            function of the `Opening`, such as `retry_after_or`.
        reset_jitter: Jitter of `reset_timeout`: ``none``, ``full`` or ``equal``.
        automatic_half_open: Whether the breaker becomes half-open when `reset_timeout` expires;
            otherwise the next call after that makes it half-open.
        half_open_calls: Maximum number of probes (trial calls) while the breaker is half-open.
        half_open_rule: ``every``: the breaker closes when all probes succeed and opens when one
            fails. ``rate``: the thresholds of the window apply to the probes.
        half_open_max_wait: Maximum seconds that the breaker stays half-open; then it opens again,
            even without calls. With `automatic_half_open` this can repeat forever, so give the run
            an end time. By default there is no maximum, and a probe that never ends keeps its slot.
        failure_on: Errors that count as failures, including their subtypes; by default every
            simulated failure. Other errors and interrupts are not counted; if they end a probe,
            another call may take its place. In Python: exception types, or a predicate on the
            exception.
        ignore: Errors that do not count as failures, even if `failure_on` includes them.
        call_timeout: Timeout of a call in seconds; the call then fails with `TimedOut`.
        health_interval: Seconds between health checks; by default there are none.

    Examples:
        >>> from foundation_lab import Backend, CircuitBreaker, Simulation, Workload, constant_rate
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=0, error_rate=1)
        >>> breaker = CircuitBreaker(sim, "db", failure_threshold=2, reset_timeout=10)
        >>> web = Workload(sim, "web", constant_rate(1), lambda: breaker.call(db.request))
        >>> sim.run(until=13)  # the probe at 12 s fails
        >>> sim.recording.frame(CircuitBreaker.StateChange).select("time", "to").rows()
        [(2.0, 'open'), (12.0, 'half_open'), (12.0, 'open')]
    """

    kind: ClassVar[str] = "circuit_breaker"
    CallStart = events.circuit_breaker.CallStart
    CallSuccess = events.circuit_breaker.CallSuccess
    CallFailure = events.circuit_breaker.CallFailure
    CallTimeout = events.circuit_breaker.CallTimeout
    CallRejected = events.circuit_breaker.CallRejected
    CallIgnored = events.circuit_breaker.CallIgnored
    SlowCall = events.circuit_breaker.SlowCall
    WouldOpen = events.circuit_breaker.WouldOpen
    StateChange = events.circuit_breaker.StateChange
    Reset = events.circuit_breaker.Reset
    HealthCheck = events.circuit_breaker.HealthCheck

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        failure_threshold: Whole = 5,
        counting: Counting | None = None,
        slow_call_duration: PositiveSeconds | None = None,
        reset_timeout: ResetTimeout = 30.0,
        reset_jitter: str = "none",
        automatic_half_open: bool = True,
        half_open_calls: Whole = 1,
        half_open_rule: Literal["every", "rate"] = "every",
        half_open_max_wait: PositiveSeconds | None = None,
        failure_on: Classifier | None = None,
        ignore: Types = (),
        call_timeout: PositiveSeconds | None = None,
        health_interval: PositiveSeconds | None = None,
    ) -> None:
        self.in_flight = 0
        self.reset_timeout = reset_timeout
        self.half_open_calls = half_open_calls
        self.half_open_max_wait = half_open_max_wait
        self.call_timeout = call_timeout
        self.slow_call_duration = slow_call_duration
        self._is_failure = classifier("failure_on", failure_on, ignore, default=sim.failures)
        stream = partial(sim.stream, f"circuit_breaker.{name}")
        self._machine = StateMachine(
            sim,
            name,
            Consecutive(failure_threshold) if counting is None else counting_for(name, counting),
            break_duration(reset_timeout, as_jitter(reset_jitter, "reset_jitter"), stream),
            slow_after=slow_call_duration,
            automatic=automatic_half_open,
            probes=half_open_calls,
            rule=half_open_rule,
            max_wait=half_open_max_wait,
        )
        super().__init__(sim, name, health_interval=health_interval)
        self._call_starts = sim.telemetry.emitting(events.circuit_breaker.CallStart)
        self._call_succeeds = sim.telemetry.emitting(events.circuit_breaker.CallSuccess)

    def call(
        self, fn: Callable[[], Any], *, timeout: Seconds | None = None
    ) -> Generator[Any, Any, Any]:
        """Call `fn` unless the breaker rejects the call (``yield from``).

        Args:
            fn: Returns a generator, a SimPy event, or a plain value.
            timeout: Timeout of this call in seconds, instead of `call_timeout`.

        Returns:
            The result of `fn`.

        Raises:
            CircuitOpen: The breaker is open, or half-open with all probes in use; `retry_after` is
                the time in seconds until it is half-open.
            TimedOut: The call exceeded its timeout.
            ServiceDown: The breaker itself is down.
        """
        limit = self.call_timeout if timeout is None else length("timeout", timeout)
        machine = self._machine
        if machine.state is not CLOSED or not self.up:
            self._admit()
        sim, generation = self.sim, machine.generation
        started = sim.now
        self.in_flight += 1
        try:
            self._call_starts(self.name, limit)
            result = yield from (invoke(fn) if limit is None else self._limited(fn, limit))
        except BaseException as error:
            self._ended_badly(error, generation, sim.now - started)
            raise
        self.in_flight -= 1
        duration = sim.now - started
        if generation == machine.generation:
            machine.count(duration)
        self._call_succeeds(self.name, duration)
        if machine.outbox:
            machine.outbox.flush()
        return result

    @property
    def state(self) -> State:
        """The state; a breaker that is down keeps its last one."""
        return self._machine.state

    @property
    def status(self) -> str:
        """The value of `state`, or ``down``."""
        return self.state.value if self.up else "down"

    @property
    def retry_after(self) -> float | None:
        """Seconds until the breaker admits a probe; ``None`` unless it is open."""
        return self._machine.retry_after

    def failure_rate(self) -> float:
        """Return the current share of failed calls, from 0 to 1.

        While half-open, this is the share of failed probes; while open, the share at the time of
        opening. It is -1 without a window, below the minimum number of calls, and while half-open
        with the rule ``every``.
        """
        return self._machine.rates().failed

    def slow_call_rate(self) -> float:
        """Return the current share of slow calls, as `failure_rate` does for failed calls."""
        return self._machine.rates().slow

    def trip(self, reason: str = "tripped by hand") -> None:
        """Open the breaker now and restart its reset timeout.

        A breaker that is open already emits no ``state_change``.

        Raises:
            ServiceDown: The breaker itself is down.
        """
        self.require_up()
        self._machine.open(reason)

    def reset(self) -> None:
        """Close the breaker now and clear all counts.

        Raises:
            ServiceDown: The breaker itself is down.
        """
        self.require_up()
        before = self.state
        self._machine.enter(State.CLOSED, "reset by hand")
        self._emit(events.circuit_breaker.Reset(self.name, before.value))

    def force_open(self, reason: str = "forced open by hand") -> None:
        """Reject every call until `reset` or another manual state change; there is no timeout.

        Raises:
            ServiceDown: The breaker itself is down.
        """
        self.require_up()
        self._machine.enter(State.FORCED_OPEN, reason)

    def disable(self, reason: str = "disabled by hand") -> None:
        """Admit every call and count none, until `reset` or another manual state change.

        The breaker still emits the events of each call, so a recording contains every outcome.

        Raises:
            ServiceDown: The breaker itself is down.
        """
        self.require_up()
        self._machine.enter(State.DISABLED, reason)

    def metrics_only(self, reason: str = "set to metrics only by hand") -> None:
        """Admit and count every call, but never open; only report when the breaker would open.

        ``would_open`` is emitted each time the condition for opening becomes true, not for every
        call while it stays true.

        Raises:
            ServiceDown: The breaker itself is down.
        """
        self.require_up()
        self._machine.enter(State.METRICS_ONLY, reason)

    def health(self) -> Health:
        """Return healthy if every call is admitted, degraded if half-open, otherwise unhealthy."""
        return HEALTH[self.state] if self.up else Health.UNHEALTHY

    def check_health(self) -> Health:
        """Emit the health events of a service and of a breaker, and return the health."""
        health = super().check_health()
        healthy = health is Health.HEALTHY
        self._emit(events.circuit_breaker.HealthCheck(self.name, healthy, self.status))
        return health

    def metrics(self) -> dict[str, float]:
        """Return the metrics of a health check; they include the rates only if there are any."""
        numbers = super().metrics()
        rates = self._machine.rates()
        if rates != TOO_FEW:
            numbers |= {"failure_rate": rates.failed, "slow_call_rate": rates.slow}
        return numbers

    def held(self) -> list[Held]:
        """Return one entry per call in flight, described as a probe while half-open."""
        what = "a probe" if self.state is State.HALF_OPEN else "a call"
        return [Held(f"{what} through circuit breaker {self.name!r}", None)] * self.in_flight

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        return super().violations() + (self._machine.violations(self.in_flight) if self.up else [])

    def on_exit(self, reason: str) -> None:  # noqa: ARG002  (the reason has no effect)
        """Stop the state machine: the state does not change while the breaker is down."""
        self._machine.halt()

    def on_restart(self) -> None:
        """Close the breaker with empty counts, or resume if it keeps its state."""
        if self.keeps_state:
            self._machine.resume()
        else:
            self._machine.enter(State.CLOSED, "restarted")

    # -- private -------------------------------------------------------------------------------

    def _admit(self) -> None:
        if not self.up:
            self._emit(events.circuit_breaker.CallRejected(self.name, "down", None))
            raise ServiceDown(f"circuit breaker {self.name!r} is down")
        if self._machine.admits():
            return
        state, after = self.state.value, self.retry_after
        self._emit(events.circuit_breaker.CallRejected(self.name, state, after))
        message = f"circuit breaker {self.name!r} is {state}"
        if after is not None:
            message += f"; half-open in {after:g} s"
        raise CircuitOpen(message, after)

    def _limited(self, fn: Callable[[], Any], limit: float) -> Generator[Any, Any, Any]:
        overdue = TimedOut(
            f"call through circuit breaker {self.name!r} took longer than {limit:g} s"
        )
        try:
            with self.sim.deadline(limit, overdue):
                return (yield from invoke(fn))
        except TimedOut as error:
            if error is overdue:
                self._emit(events.circuit_breaker.CallTimeout(self.name, limit))
            raise

    def _ended_badly(self, error: BaseException, generation: int, duration: float) -> None:
        self.in_flight -= 1
        machine = self._machine
        if self._is_failure(error):
            if generation == machine.generation:
                machine.count(duration, error)
            self._emit(events.circuit_breaker.CallFailure(self.name, error_name(error), duration))
            machine.outbox.flush()
            return
        if generation == machine.generation:
            machine.ignore()
        self._emit(events.circuit_breaker.CallIgnored(self.name, error_name(error), duration))
