"""The state machine of circuit breakers: states, transitions and their timer.

Its only input from calls is their outcome. `generation` increases with every transition, and the
outcome of a call from an earlier generation is not counted. `count` adds events to `outbox` instead
of emitting them, so that they follow the event of the call's end.
"""

from __future__ import annotations

import math
from enum import StrEnum
from functools import partial
from typing import TYPE_CHECKING, Final, Literal, get_args

from foundation_lab.services.circuit_breaker.opening import (
    TOO_FEW,
    CountWindow,
    Opening,
    Rates,
    RateWindow,
)
from foundation_lab.services.service import Health, Outbox
from foundation_lab.telemetry import events
from foundation_lab.units.instants import exceeds, reached

if TYPE_CHECKING:
    from foundation_lab.services.circuit_breaker.opening import BreakDuration, Counting
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.timer import Timer
    from foundation_lab.telemetry.event import Event


class StateMachine:
    """The state machine of a circuit breaker; `CircuitBreaker` documents the arguments."""

    def __init__(
        self,
        sim: Simulation,
        name: str,
        counting: Counting,
        duration: BreakDuration,
        *,
        slow_after: float | None,
        automatic: bool,
        probes: int,
        rule: str,
        max_wait: float | None,
    ) -> None:
        self.state = State.CLOSED
        self.generation = 0
        self.outbox = Outbox()
        self._sim = sim
        self._emit = sim.telemetry.emit
        self._name = name
        self._counting = counting
        self._record = counting.record
        self._duration = duration
        self._slow_after = math.inf if slow_after is None else slow_after
        self._automatic = automatic
        self._max_wait = max_wait
        self._new_probes = partial(half_open, rule, probes, counting)
        self._probes = self._new_probes()
        self._openings = 0
        self._seconds_open = 0.0
        self._rates_at_opening = TOO_FEW
        self._would_open = False
        self._changed: int | None = None
        self._due: float | None = None
        self._due_at_halt: float | None = None
        self._timer: Timer | None = None

    @property
    def retry_after(self) -> float | None:
        """Seconds until the breaker admits a probe; ``None`` unless it is open."""
        if self.state is not State.OPEN or self._due is None:
            return None
        return max(0.0, self._due - self._sim.now)

    def rates(self) -> Rates:
        """Return the current rates; while open, the rates at the time of opening."""
        if self.state is State.OPEN:
            return self._rates_at_opening
        if self.state is State.HALF_OPEN:
            return self._probes.rates()
        return self._counting.rates(self._sim.now)

    def admits(self) -> bool:
        """Return whether a call is admitted; while half-open, the call takes a probe's permit."""
        if self._due is not None and reached(self._due, self._sim.now):
            self._time_out()
        return self.state in ADMITS_ALL or (self.state is State.HALF_OPEN and self._probes.take())

    def ignore(self) -> None:
        """End a call of this generation without counting it; a probe returns its permit."""
        if self.state is State.HALF_OPEN:
            self._probes.give_back()

    def count(self, duration: float, error: BaseException | None = None) -> None:
        """Count a completed call of this generation and change the state if necessary.

        The caller must emit the events in `outbox` after the event of the call's end.
        """
        limit = self._slow_after
        slow = duration > limit and exceeds(duration, limit, self._sim.now)  # cheap test first
        if self.state is CLOSED:
            if self._record(self._sim.now, failed=error is not None, slow=slow):
                self._open(self._counting.why(), error)
        elif self.state is State.HALF_OPEN:
            probes = self._probes
            verdict = probes.record(failed=error is not None, slow=slow)
            if verdict is State.OPEN:
                self._open(probes.why(verdict), error)
            elif verdict is State.CLOSED:
                self._enter(verdict, probes.why(verdict))
        elif self.state is State.METRICS_ONLY:
            self._measure(failed=error is not None, slow=slow)
        else:
            return
        if slow:
            self._emit_later(
                events.circuit_breaker.SlowCall(self._name, duration, self._slow_after)
            )

    def open(self, reason: str) -> None:
        """Open for the break duration; if the breaker is open already, restart the duration."""
        self._open(reason)
        self.outbox.flush()

    def enter(self, state: State, reason: str) -> None:
        """Change to a state without a time limit."""
        self._enter(state, reason)
        self.outbox.flush()

    def halt(self) -> None:
        """Freeze the state: cancel the timer and ignore the outcomes of calls in flight."""
        due = self._due
        self._schedule(None)
        self._due_at_halt = due
        self.generation += 1
        self.outbox.flush()

    def resume(self) -> None:
        """Resume the state after `halt`; its time limit kept running, and probes start again."""
        self._probes = self._new_probes()
        if self._due_at_halt is not None:
            left = max(0.0, self._due_at_halt - self._sim.now)
            self._schedule(left, timed=self._automatic or self.state is State.HALF_OPEN)

    def violations(self, in_flight: int) -> list[str]:
        """Return a message for each invariant that does not hold, given the calls in flight."""
        broken = []
        probes = self._probes
        if not 0 <= probes.in_flight <= probes.taken <= probes.permitted:
            broken.append(
                f"{probes.in_flight} of {probes.taken} probes in flight, {probes.permitted} allowed"
            )
        if probes.in_flight > in_flight:
            broken.append(f"{probes.in_flight} probes in flight among {in_flight} calls")
        waiting = self.state is State.HALF_OPEN and self._max_wait is not None
        if (self._due is not None) != (waiting or self.state is State.OPEN):
            broken.append(f"{self.state}, and its time is over at {self._due}")
        timed = waiting or (self.state is State.OPEN and self._automatic)
        if (self._timer is not None) != timed:
            broken.append(f"{self.state} {'without a' if timed else 'with a needless'} timer")
        return broken

    # -- private -------------------------------------------------------------------------------

    def _measure(self, *, failed: bool, slow: bool) -> None:
        before = self._would_open
        self._would_open = self._record(self._sim.now, failed=failed, slow=slow)
        if self._would_open and not before:
            self._emit_later(events.circuit_breaker.WouldOpen(self._name, self._counting.why()))

    def _open(
        self, reason: str, error: BaseException | None = None, cause: int | None = None
    ) -> None:
        openings = self._openings + (self.state is not State.OPEN)
        seconds = self._duration(Opening(openings, error, self._seconds_open))
        self._openings, self._seconds_open = openings, seconds
        self._rates_at_opening = self.rates()
        self._schedule(seconds, timed=self._automatic)
        self._move(State.OPEN, reason, cause)

    def _enter(self, state: State, reason: str) -> None:
        self._schedule(None)
        self._move(state, reason)

    def _time_out(self) -> None:
        """Leave a state whose time limit has expired."""
        if self.state is State.HALF_OPEN:
            reason = f"half-open for {self._max_wait:g} s without a verdict"
            self._open(reason, cause=self._changed)
        else:
            self._schedule(self._max_wait)
            self._move(State.HALF_OPEN, "reset timeout is over", self._changed)
        self.outbox.flush()

    def _move(self, to: State, reason: str, cause: int | None = None) -> None:
        before = self.state
        self.state = to
        self.generation += 1
        self._probes = self._new_probes()
        self._would_open = False
        self._counting.reset()
        if to not in BROKEN:
            self._openings, self._seconds_open = 0, 0.0
        if to is not before:
            change = events.circuit_breaker.StateChange(self._name, before.value, to.value, reason)
            self.outbox.append(partial(self._emit_change, change, cause))

    def _emit_change(self, change: Event, cause: int | None) -> None:
        # A call that ends the open state keeps its own chain of causes, which leads to its parent.
        with self._sim.telemetry.context(cause=cause if self._sim.active_process else None):
            sequence = self._emit(change, cause=cause)
        if self._changed is None or sequence > self._changed:  # a handler may have changed it since
            self._changed = sequence

    def _emit_later(self, event: Event) -> None:
        self.outbox.append(partial(self._emit, event))

    def _schedule(self, seconds: float | None, *, timed: bool = True) -> None:
        """Set the time limit of the next state in seconds; ``None`` means no limit.

        A timer ends the state if `timed`, otherwise the first call after the time limit does.
        """
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self._due = None if seconds is None else self._sim.now + seconds
        if seconds is not None and timed:
            self._timer = self._sim.call_in(seconds, self._time_out)


# -- Half-open state -------------------------------------------------------------------------------
#
# There are two rules for closing or reopening the breaker. ``every``: the first failed probe opens
# it, and it closes when all permitted probes have succeeded; this suits a breaker that counts
# consecutive failures. ``rate``: the thresholds of the window apply to the probes, once the
# window's minimum number of calls is reached, or all permitted probes have ended if they are fewer.
# This is the rule of resilience4j (https://resilience4j.readme.io/docs/circuitbreaker).


HalfOpenRule = Literal["every", "rate"]


class HalfOpen:
    """The probes of one half-open state.

    Args:
        permitted: Maximum number of probes; a returned permit can be taken again.
        window: Counts the probes and determines the result from their rates; without a window,
            every probe must succeed.
    """

    def __init__(self, permitted: int, window: CountWindow | None = None) -> None:
        self.permitted = permitted
        self.taken = 0
        self.ended = 0
        self._window = window

    @property
    def in_flight(self) -> int:
        """Number of probes that have not ended."""
        return self.taken - self.ended

    def take(self) -> bool:
        """Take a permit for a probe if one is left; return whether it was taken."""
        if self.taken >= self.permitted:
            return False
        self.taken += 1
        return True

    def give_back(self) -> None:
        """Return the permit of a probe whose outcome does not count."""
        self.taken -= 1

    def record(self, *, failed: bool, slow: bool) -> State | None:
        """Count a completed probe; return the next state, or ``None`` if more probes are needed."""
        self.ended += 1
        if self._window is None:
            if failed:
                return State.OPEN
            return State.CLOSED if self.ended >= self.permitted else None
        if self._window.record(0.0, failed=failed, slow=slow):
            return State.OPEN
        return None if self.rates() == TOO_FEW else State.CLOSED

    def rates(self) -> Rates:
        """Return the rates of the completed probes; -1 without a window or with too few probes."""
        return TOO_FEW if self._window is None else self._window.rates(0.0)

    def why(self, to: State) -> str:
        """Return the reason for changing to the state `to`, as text."""
        if self._window is not None:
            return self._window.why()
        if to is State.OPEN:
            return "a probe failed"
        return f"{self.ended} of {self.permitted} probes succeeded"


def half_open(rule: str, permitted: int, counting: Counting) -> HalfOpen:
    """Return a new half-open state; the rule ``rate`` uses the thresholds of `counting`.

    Raises:
        ValueError: The rule is unknown, or the rule is ``rate`` and `counting` is not a window.
    """
    if rule not in get_args(HalfOpenRule):
        raise ValueError(
            f"half_open_rule={rule!r} is invalid. Use one of {', '.join(get_args(HalfOpenRule))}."
        )
    if rule == "every":
        return HalfOpen(permitted)
    if not isinstance(counting, RateWindow):
        raise ValueError(  # noqa: TRY004 - each argument is valid, but not their combination
            "half_open_rule='rate' requires a sliding window. "
            "Pass counting=CountWindow(...) or counting=TimeWindow(...)."
        )
    window = CountWindow(
        permitted,
        failure_rate=counting.failure_rate,
        slow_rate=counting.slow_rate,
        minimum_calls=counting.minimum_calls,
    )
    return HalfOpen(permitted, window)


# -- States ----------------------------------------------------------------------------------------
#
# | state | calls | outcomes | the state ends |
# |---|---|---|---|
# | ``closed`` | admitted | counted; too many failures open the breaker | automatically |
# | ``open`` | rejected | - | automatically |
# | ``half_open`` | admitted while permits last | close or open the breaker | automatically |
# | ``forced_open`` | rejected | - | manually |
# | ``disabled`` | admitted | ignored | manually |
# | ``metrics_only`` | admitted | counted; an event reports when it would open | manually |
#
# resilience4j has the same six states (https://resilience4j.readme.io/docs/circuitbreaker). Polly's
# name for ``forced_open`` is "isolated".


class State(StrEnum):
    """The state of a circuit breaker."""

    CLOSED = "closed"
    OPEN = "open"
    HALF_OPEN = "half_open"
    FORCED_OPEN = "forced_open"
    DISABLED = "disabled"
    METRICS_ONLY = "metrics_only"


ADMITS_ALL: Final = frozenset({State.CLOSED, State.DISABLED, State.METRICS_ONLY})
"""States in which every call is admitted."""

BROKEN: Final = frozenset({State.OPEN, State.HALF_OPEN})
"""States that continue a series of consecutive openings; any other state ends it."""

CLOSED = State.CLOSED
"""For code that runs in every call: a member of an enumeration is slow to look up."""

HEALTH: Final = {
    State.CLOSED: Health.HEALTHY,
    State.OPEN: Health.UNHEALTHY,
    State.HALF_OPEN: Health.DEGRADED,
    State.FORCED_OPEN: Health.UNHEALTHY,
    State.DISABLED: Health.HEALTHY,
    State.METRICS_ONLY: Health.HEALTHY,
}
"""Health of a breaker in each state, which depends on whether it admits calls."""
