"""The rate limiter: limits the number of permits per key in a span of virtual time.

A `KeyLimit` counts the permits of one key. The limiter queues the requests that wait for them.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from itertools import chain
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import RateLimited, ServiceDown
from foundation_lab.services.rate_limiter.limits import Reserving
from foundation_lab.services.service import Service
from foundation_lab.simulation.arguments import a_function, length
from foundation_lab.simulation.calls.invocation import invoke
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.kernel.waiting import trigger
from foundation_lab.simulation.node_clock import clock_here
from foundation_lab.simulation.open_work import stating_call
from foundation_lab.telemetry import events
from foundation_lab.units.instants import exceeds
from foundation_lab.units.quantities import Seconds, plain, positive

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.errors import ServiceError
    from foundation_lab.services.rate_limiter.limits import KeyLimit
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.waiting import DescribedWait
    from foundation_lab.simulation.node_clock import NodeClock, ReadableClock


@dataclass(eq=False)
class _Request:
    """A request in the queue of one key."""

    amount: float
    waiter: DescribedWait | None = None
    error: ServiceError | None = None

    def wake(self) -> None:
        """Wake the request, which then checks again whether it can continue."""
        trigger(self.waiter)


class RateLimiter(Service):
    """A rate limiter for calls or other actions, with a separate limit for each key.

    An interrupted request leaves the queue without delaying others. To allow for rounding errors, a
    request is granted even if it is short by up to 1e-9 permits, or by 1e-9 of the requested amount
    if that is more.

    If `clock` runs fast or slow, a request's wait is scaled to the clock's current rate, up to 100
    times the normal wait; the request then checks again. If the clock is set back, token buckets
    and leaky buckets do not refill until the clock reaches its earlier reading, as in Go's
    ``x/time/rate``. Fixed windows and sliding counters gain no permits either: the last 256 windows
    that granted permits keep their counts.

    The `duration` in ``rate_limiter.finished`` is the wait alone after `acquire`, but includes the
    wrapped function after `call`. The `retry_after` of `RateLimited` is exact unless another
    request takes the permits first.

    Args:
        sim: The simulation.
        name: Name of the limiter, recorded as `service_id` in its events.
        limit: Factory that creates the limit for each key, such as
            ``lambda: TokenBucket(rate=10, capacity=5)``. The other limits are ``LeakyBucket``,
            ``FixedWindow``, ``SlidingWindow``, ``SlidingCounter`` and ``CycleLimit``.
        clock: Clock that the limiter reads. Defaults to that of its node. If the clock jumps
            while a request waits, the request is not woken: it finishes its planned wait and then
            reads the clock again.

    Examples:
        >>> from foundation_lab import RateLimiter, Simulation, TokenBucket
        >>> sim = Simulation(seed=1)
        >>> api = RateLimiter(sim, "api", lambda: TokenBucket(rate=1, capacity=3))
        >>> [api.allow("ann") for _ in range(4)]
        [True, True, True, False]
        >>> api.retry_after("ann"), api.allow("bob")
        (1.0, True)
    """

    kind: ClassVar[str] = "rate_limiter"
    _traits = ("limits", "refuses", "slows")
    _runs_in_caller: ClassVar[bool] = True
    CallStarted = events.rate_limiter.Started
    Finished = events.rate_limiter.Finished
    Allowed = events.rate_limiter.Allowed
    Denied = events.rate_limiter.Denied
    Drained = events.rate_limiter.Drained

    @explains_keywords
    def __init__(
        self,
        sim: Simulation,
        name: str,
        limit: Callable[[], KeyLimit],
        *,
        clock: NodeClock | None = None,
    ) -> None:
        self._make = a_function(
            "limit",
            limit,
            "Pass a factory function, such as lambda: TokenBucket(rate=1, capacity=1).",
        )
        clock = clock or clock_here(sim)
        self._clock: ReadableClock = sim if clock is None else clock
        self._lasting = float if clock is None else clock.lasting
        self._limits: dict[str, KeyLimit] = {}
        self._queues: dict[str, deque[_Request]] = {}
        self._reserving: dict[_Request, None] = {}
        # called here to report an invalid limit now, not at the first request
        self._reserves = isinstance(limit(), Reserving)
        super().__init__(sim, name)

    @property
    def clock(self) -> ReadableClock:
        """The clock that the limiter reads; it can be set before the first call."""
        return self._clock

    @clock.setter
    def clock(self, clock: NodeClock) -> None:
        self._clock = clock
        self._lasting = clock.lasting

    def allow(self, key: str = "", amount: float = 1) -> bool:
        """Take permits if available and no request is queued; return whether they were taken.

        Raises:
            ServiceDown: The limiter is down.
            ValueError: `amount` is not above 0, or more than the limit can ever grant at once.
        """
        self.require_up()
        amount = plain(amount)
        limit = self._limit(key, amount)
        if self._queues.get(key) or limit.wait_for(self._clock.now, amount) > 0:
            self._denied(limit, key, amount)
            return False
        self._take(limit, key, amount)
        return True

    def peek(self, key: str = "", amount: float = 1) -> bool:
        """Return whether `allow` would succeed now, without taking permits or emitting an event.

        Raises:
            ValueError: `amount` is not above 0, or more than the limit can ever grant at once.
        """
        return self.up and not self._queues.get(key) and self.retry_after(key, amount) <= 0

    @stating_call("_arrived")
    def acquire(
        self, key: str = "", amount: float = 1, *, timeout: Seconds | None = None
    ) -> Generator[Any, Any, None]:
        """Wait for permits and take them, first in, first out (``yield from``).

        A request for few permits waits behind an earlier one for many. A limit with reservations
        (`CycleLimit`) has no queue: the request reserves permits of future cycles at once and waits
        until these cycles begin. With such a limit, a request can ask for more permits than one
        cycle has.

        Args:
            key: The key whose limit applies.
            amount: Number of permits.
            timeout: Maximum wait in seconds; unlimited by default. If the wait is known to be
                longer, the exception is raised at once.

        Raises:
            RateLimited: The permits are not available within `timeout`; `retry_after` of the
                exception is the necessary wait in seconds.
            ServiceDown: The limiter is down or went down during the wait.
            ValueError: `amount` is not above 0 or, for a limit without reservations, more than it
                can ever grant at once.
        """
        _arrived = self.sim.now
        with self.ending_with(events.rate_limiter.Finished):
            self._emit(events.rate_limiter.Started(self.name))
            yield from self._acquire(key, amount, timeout)

    def drain(self, key: str = "") -> float:
        """Take all remaining permits of a key and return their number.

        Raises:
            ServiceDown: The limiter is down.
        """
        self.require_up()
        left = self.remaining(key)
        if left > 0:
            self._limits[key].take(self._clock.now, left)
        self._emit(events.rate_limiter.Drained(self.name, key, left))
        return left

    @stating_call("_arrived")
    def call(
        self, fn: Callable[[], Any], *, key: str = "", amount: float = 1, max_wait: float | None = 0
    ) -> Generator[Any, Any, Any]:
        """Call `fn` if the permits are available in time (``yield from``).

        Args:
            fn: Returns a generator, an event, or a plain value.
            key: The key whose limit applies.
            amount: Number of permits.
            max_wait: Maximum wait in seconds, as `timeout` of `acquire`; by default a call does not
                wait, and ``None`` sets no limit.

        Returns:
            The result of `fn`.

        Raises:
            RateLimited: The permits are not available; `retry_after` of the exception is the
                necessary wait in seconds.
            ServiceDown: The limiter is down.
        """
        _arrived = self.sim.now
        with self.ending_with(events.rate_limiter.Finished):
            self._emit(events.rate_limiter.Started(self.name))
            if max_wait != 0:
                yield from self._acquire(key, amount, max_wait)
            elif not self.allow(key, amount):
                raise self._refusal(self.retry_after(key, amount))
            return (yield from invoke(fn))

    def retry_after(self, key: str = "", amount: float = 1) -> float:
        """Return the wait in seconds for `amount` or, if longer, for the first queued request."""
        amount = plain(amount)
        return self._wait_for(self._limit(key, amount), key, amount)

    def remaining(self, key: str = "") -> float:
        """Return the number of remaining permits of a key."""
        return self._limit(key, 1).remaining(self._clock.now)

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        return [
            f"key {key!r} has {left:g} permits left of {limit.largest:g}"
            for key, limit in self._limits.items()
            if not -1e-6 <= (left := limit.remaining(self._clock.now)) <= limit.largest + 1e-6
        ]

    def on_exit(self, reason: str) -> None:
        """Raise `ServiceDown` for all waiting requests."""
        queues, self._queues = self._queues, {}
        for request in chain(*queues.values(), self._reserving):
            request.error = ServiceDown(f"rate limiter {self.name!r} went down ({reason})")
            request.wake()

    def on_restart(self) -> None:
        """Reset all limits, unless the limiter keeps its state across restarts."""
        if not self.keeps_state:
            self._limits.clear()

    # -- private -------------------------------------------------------------------------------

    def _acquire(self, key: str, amount: float, timeout: float | None) -> Generator[Any, Any, None]:
        self.require_up()
        amount = plain(amount)
        limit = self._limit(key, amount, at_once=not self._reserves)
        if timeout is not None:
            timeout = length("timeout", timeout, zero=True)
            if exceeds(self._wait_for(limit, key, amount), timeout, self.sim.now):
                raise self._denied(limit, key, amount)
        if self._reserves and isinstance(limit, Reserving):
            yield from self._reserve(limit, amount)
            self._allowed(limit, key, amount)
            return
        request = _Request(amount)
        timer = None
        if timeout is not None:
            overdue = self.sim.now + timeout
            timer = Timer(self.sim, overdue, lambda: self._give_up(request, limit, key), last=True)
        try:
            yield from self._enqueue(limit, key, request)
        finally:
            if timer is not None:
                timer.cancel()
        self._take(limit, key, amount)

    def _wait_for(self, limit: KeyLimit, key: str, amount: float) -> float:
        now, queue = self._clock.now, self._queues.get(key)
        return max(
            limit.wait_for(now, amount), limit.wait_for(now, queue[0].amount) if queue else 0
        )

    def _enqueue(self, limit: KeyLimit, key: str, request: _Request) -> Generator[Any, Any, None]:
        """Wait until the request is at the head of the queue and enough permits are available."""
        queue = self._queues.setdefault(key, deque())
        queue.append(request)
        try:
            if queue[0] is not request:
                yield from self._wait(request)
            while (delay := limit.wait_for(self._clock.now, request.amount)) > 0:
                yield from self._wait(request, self._lasting(delay))
        finally:
            was_first = queue[0] is request
            queue.remove(request)
            if was_first and queue:
                queue[0].wake()

    def _reserve(self, limit: Reserving, amount: float) -> Generator[Any, Any, None]:
        """Reserve permits and wait for them; release them if the wait ends with an exception."""
        delay = limit.wait_for(self._clock.now, amount)
        reservation = limit.reserve(self._clock.now, amount)
        if delay <= 0:
            return
        request = _Request(amount)
        self._reserving[request] = None
        try:
            yield from self._wait(request, self._lasting(delay))
        except BaseException:
            limit.give_back(self._clock.now, reservation)
            raise
        finally:
            del self._reserving[request]

    def _give_up(self, request: _Request, limit: KeyLimit, key: str) -> None:
        request.error = self._denied(limit, key, request.amount)
        request.wake()

    def _wait(self, request: _Request, delay: float | None = None) -> Generator[Any, Any, None]:
        """Wait until the request is woken, at the latest after `delay` seconds."""
        request.waiter = self.sim.wait(f"a permit of rate limiter {self.name!r}")
        timer = None if delay is None else self.sim.call_in(delay, request.wake)
        try:
            yield request.waiter
        finally:
            if timer is not None:
                timer.cancel()
        if request.error is not None:
            raise request.error

    def _limit(self, key: str, amount: float, *, at_once: bool = True) -> KeyLimit:
        """Return the limit of a key; check that it can grant `amount`, `at_once` or over cycles."""
        limit = self._limits.get(key)
        if limit is None:
            limit = self._limits[key] = self._make()
        if not at_once:
            positive("amount", amount)
        elif not 0 < amount <= limit.largest:
            raise ValueError(
                f"amount={amount!r} is out of range for rate limiter {self.name!r}. "
                f"Expected a number > 0 and <= {limit.largest:g}."
            )
        return limit

    def _take(self, limit: KeyLimit, key: str, amount: float) -> None:
        limit.take(self._clock.now, amount)
        self._allowed(limit, key, amount)

    def _allowed(self, limit: KeyLimit, key: str, amount: float) -> None:
        left = limit.remaining(self._clock.now)
        self._emit(events.rate_limiter.Allowed(self.name, key, amount, left))

    def _denied(self, limit: KeyLimit, key: str, amount: float) -> RateLimited:
        after = self._wait_for(limit, key, amount)
        self._emit(events.rate_limiter.Denied(self.name, key, amount, after))
        return self._refusal(after)

    def _refusal(self, after: float) -> RateLimited:
        message = f"rate limiter {self.name!r} has no permit; try again in {after:g} s"
        return RateLimited(message, after)
