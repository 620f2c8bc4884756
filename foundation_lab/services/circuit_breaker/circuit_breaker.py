"""The `CircuitBreaker` service, which fails fast while a dependency is unhealthy.

The states, including the manual ones, and the evaluation of probes are in `state_machine`. The
rules for when a breaker opens, and for how long, are in `opening`. The state always changes before
any event is emitted, including the event that ends the call.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Literal

from foundation_lab.errors import CircuitOpen, ServiceDown, TimedOut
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
from foundation_lab.simulation.calls.invocation import error_name, invoke
from foundation_lab.simulation.component import Held
from foundation_lab.simulation.open_work import stating_call
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import PositiveSeconds, Seconds, Whole, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation


class CircuitBreaker(CountingService):
    """A circuit breaker that rejects calls to a failing service until it recovers.

    The breaker starts closed and lets every call through. After too many failures it opens and
    rejects calls with `CircuitOpen`. Once `reset_timeout` has passed, it becomes half-open and
    admits trial calls (probes), whose results decide whether it closes or opens again. By default,
    it opens after five consecutive failures and sends one probe after 30 seconds.

    Args:
        sim: The simulation.
        name: Name of the breaker, recorded as `service_id` in its events.
        failure_threshold: Number of consecutive failures that opens the breaker. Ignored if the
            breaker uses a sliding window.
        counting: Sliding window (`CountWindow` or `TimeWindow`) whose failure rate and slow-call
            rate open the breaker. By default, the breaker counts consecutive failures.
        slow_call_duration: Duration in seconds above which a call counts as slow. With a sliding
            window, too many slow calls can open the breaker. By default, no call counts as slow.
        reset_timeout: Seconds that the breaker stays open before it becomes half-open. Also accepts
            a backoff that grows with consecutive openings, or a function that takes the `Opening`,
            such as `retry_after_or`.
        reset_jitter: Jitter applied to `reset_timeout`: ``none``, ``full`` or ``equal``.
        automatic_half_open: Whether the breaker becomes half-open as soon as `reset_timeout`
            expires. If false, the transition waits for the next call.
        half_open_calls: Maximum number of probes (trial calls) while the breaker is half-open.
        half_open_rule: How probes are evaluated. With ``every``, the breaker closes if all probes
            succeed and reopens if one fails. With ``rate``, the window's thresholds apply to them.
        half_open_max_wait: Maximum time in seconds to stay half-open before reopening, even if no
            calls arrive. With `automatic_half_open` this cycle can repeat forever, so set an end
            time for the run. By default there is no limit, and a stuck probe keeps its slot.
        failure_on: Errors that count as failures, including their subclasses. Defaults to every
            simulated failure. Other errors and interrupts are not counted, and a probe that ends
            with one frees its slot for another call. In Python, pass exception types or a predicate
            that takes the exception.
        ignore: Errors that never count as failures, even if they match `failure_on`.
        call_timeout: Timeout per call, in seconds. A slower call fails with `TimedOut`.
        health_interval: Seconds between health checks. Disabled by default.

    Examples:
        >>> from foundation_lab import Backend, CircuitBreaker, Simulation, Workload, constant_rate
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=0, error_rate=1)
        >>> breaker = CircuitBreaker(sim, "db", failure_threshold=2, reset_timeout=10)
        >>> web = Workload(sim, "web", constant_rate(1), lambda: breaker.call(db.request))
        >>> sim.run(until=13)  # the probe at 12 s fails
        >>> sim.recording.frame(CircuitBreaker.StateChange).select("time", "to").rows()
        [(2.0, 'open'), (12.0, 'half_open'), (12.0, 'open')]

    Notes:
        Calls are counted when they end, so a closed breaker never opens merely because time has
        passed. A slow failure counts as both slow and failed. Even a successful call can open the
        breaker, by being slow or by filling the window to `minimum_calls`. By default, exceptions
        other than simulated failures are not counted, so a bug in a model cannot open it.

        A call is not counted if the state has changed since it was admitted. It still emits its
        success or failure event, but emits no ``slow_call`` and frees no probe slot. The events
        therefore account for every admitted call as succeeded, failed, ignored or still in flight.
        Their `duration` includes all waits and retries inside the breaker.

        The breaker becomes half-open at exactly ``opened + reset_timeout``, and a call at that
        instant is a probe. When all probe slots are taken, further calls are rejected with
        ``retry_after=None``. The ``rate`` rule decides once ``min(minimum_calls, half_open_calls)``
        probes have ended.

        A backoff passed as `reset_timeout` also grows with openings caused by `half_open_max_wait`,
        and resets when the breaker closes or is put in a manual state. A function must return a
        finite, non-negative number, or `ValueError` is raised. A breaker that is itself down
        rejects calls with the state ``down``, and restarts closed.

        States, windows and slow calls are modelled on resilience4j. As in Polly, `reset_timeout`
        can be a function, and as in Finagle, it can be a backoff. The differences are:

        - These libraries count every exception, and their time windows advance in steps.
        - resilience4j and Polly count a call that started before the last state change, even as a
          probe.
        - When a success fills the window to `minimum_calls`, Polly waits for the next failure
          before it opens.
        - resilience4j and Polly become half-open only on the next call, as do their presets here.
        - resilience4j emits no call events while the breaker is disabled or forced open.
    """

    kind: ClassVar[str] = "circuit_breaker"
    _traits = ("refuses",)
    _runs_in_caller: ClassVar[bool] = True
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

    @stating_call("started")
    def call(
        self, fn: Callable[[], Any], *, timeout: Seconds | None = None
    ) -> Generator[Any, Any, Any]:
        """Call `fn` through the breaker, with ``yield from``.

        Args:
            fn: Zero-argument function that returns a generator, a SimPy event or a plain value.
            timeout: Timeout for this call, in seconds. Defaults to `call_timeout`.

        Returns:
            The result of `fn`.

        Raises:
            CircuitOpen: If the breaker is open, or half-open with no free probe slot. While it is
                open, the exception's `retry_after` is the number of seconds until it is half-open.
            TimedOut: If the call exceeds its timeout.
            ServiceDown: If the breaker itself is down.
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
        """The current state, or the last state if the breaker is down."""
        return self._machine.state

    @property
    def status(self) -> str:
        """The current state as a string, or ``down`` if the breaker is down."""
        return self.state.value if self.up else "down"

    @property
    def retry_after(self) -> float | None:
        """Seconds until the breaker admits a probe, or ``None`` if it is not open."""
        return self._machine.retry_after

    def failure_rate(self) -> float:
        """Return the current failure rate, from 0 to 1.

        While the breaker is half-open, this is the failure rate of the probes. While it is open, it
        is the rate at the time of opening. Returns -1 if there is no sliding window, if the window
        has too few calls, or if the breaker is half-open under the ``every`` rule.
        """
        return self._machine.rates().failed

    def slow_call_rate(self) -> float:
        """Return the current fraction of slow calls, with the same rules as `failure_rate`."""
        return self._machine.rates().slow

    def trip(self, reason: str = "tripped by hand") -> None:
        """Open the breaker immediately and restart its reset timeout.

        No ``state_change`` event is emitted if the breaker is already open.

        Raises:
            ServiceDown: If the breaker itself is down.
        """
        self.require_up()
        self._machine.open(reason)

    def reset(self) -> None:
        """Close the breaker immediately and clear its counts.

        Raises:
            ServiceDown: If the breaker itself is down.
        """
        self.require_up()
        before = self.state
        self._machine.enter(State.CLOSED, "reset by hand")
        self._emit(events.circuit_breaker.Reset(self.name, before.value))

    def force_open(self, reason: str = "forced open by hand") -> None:
        """Reject all calls indefinitely, until `reset` or another manual state change.

        Raises:
            ServiceDown: If the breaker itself is down.
        """
        self.require_up()
        self._machine.enter(State.FORCED_OPEN, reason)

    def disable(self, reason: str = "disabled by hand") -> None:
        """Admit all calls without counting them, until `reset` or another manual state change.

        The breaker still emits call events, so the recording contains every outcome.

        Raises:
            ServiceDown: If the breaker itself is down.
        """
        self.require_up()
        self._machine.enter(State.DISABLED, reason)

    def metrics_only(self, reason: str = "set to metrics only by hand") -> None:
        """Admit and count all calls, but emit ``would_open`` instead of opening.

        The event is emitted once each time the opening condition becomes true, not on every call.

        Raises:
            ServiceDown: If the breaker itself is down.
        """
        self.require_up()
        self._machine.enter(State.METRICS_ONLY, reason)

    def health(self) -> Health:
        """Return healthy if all calls are admitted, degraded if half-open, otherwise unhealthy."""
        return HEALTH[self.state] if self.up else Health.UNHEALTHY

    def check_health(self) -> Health:
        """Run a health check, emit the service and breaker health events, and return the result."""
        health = super().check_health()
        healthy = health is Health.HEALTHY
        self._emit(events.circuit_breaker.HealthCheck(self.name, healthy, self.status))
        return health

    def metrics(self) -> dict[str, float]:
        """Return the health check metrics, including failure and slow-call rates if available."""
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
        """Return a message for each violated invariant."""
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
        finally:
            del overdue  # its traceback refers to this frame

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
