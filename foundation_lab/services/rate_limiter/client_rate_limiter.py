"""Client-side adaptive rate limiter, as in the adaptive retry mode of the AWS SDKs."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, ClassVar, Final

import simpy

from foundation_lab._interface.suggestions import explains_keywords
from foundation_lab.errors import CircuitOpen, DeadlinePassed, ServiceDown, Throttled
from foundation_lab.services.policy import Classifier, classifier
from foundation_lab.services.rate_limiter.client_rate import ClientRate
from foundation_lab.services.service import Service
from foundation_lab.simulation.calls.invocation import error_name, invoke
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.timer import Timer
    from foundation_lab.simulation.kernel.waiting import DescribedWait


_BY_THE_CLIENT: Final = (CircuitOpen, Throttled)
"""Rejections by the client's own circuit breaker and retry budget, not by the server."""


class ClientRateLimiter(Service):
    """A client-side rate limiter that adapts its rate to throttling errors.

    Attempts are not limited until the server first throttles one. After that, each attempt waits
    for a token in FIFO order. Every response changes the rate (`ClientRate`) and thus the remaining
    wait of queued attempts.

    Before the first throttling error, responses are counted, but no events are emitted. A cancelled
    attempt leaves the queue; a token granted to it at that instant goes to the next attempt. To
    override the constants, pass
    ``rate=lambda now: ClientRate(now, cubic=CubicRate(now, beta=0.8))``.

    In botocore, the limiter sees each response before the retry policy does. To get the same order,
    wrap the limiter in the retry policy: ``pipeline(retry, limiter)``. To see how the rate adapts,
    plot the `rate` of ``client_rate.permitted`` over time.

    The limiter follows botocore's ``retries/adaptive.py``, ``throttling.py`` and ``bucket.py``,
    except that botocore lets threads compete for a new token.

    For the complete adaptive mode of the AWS SDKs, give that retry a `RetryQuota` as its budget. By
    default, a throttling error lowers the rate by 30%, though never below 0.5 attempts per second.
    Clients do not coordinate, so the one that is throttled most gets the smallest share.

    Args:
        sim: The simulation.
        name: Name of the limiter, recorded as `service_id` in its events.
        refused_on: Errors that count as throttling and reduce the rate. Defaults to all rejections
            except those from the client's own circuit breaker and retry budget. Other errors,
            including timeouts, count as unthrottled responses. Interrupts and outer deadlines do
            not count as responses. In Python, pass exception types or a predicate that takes the
            exception.
        rate: Function that takes the virtual time and returns the initial rate state. It is called
            again on each restart.

    Examples:
        >>> from foundation_lab import Backend, ClientRateLimiter, ClosedLoop, RateLimiter, Retry
        >>> from foundation_lab import RetryQuota, Simulation, TokenBucket, exponential_backoff
        >>> from foundation_lab import pipeline
        >>> sim = Simulation(seed=1)
        >>> quota = RateLimiter(sim, "table", lambda: TokenBucket(rate=20, capacity=20))
        >>> retry = Retry(sim, "sdk", backoff=exponential_backoff(1, cap=20), budget=RetryQuota())
        >>> sdk = pipeline(retry, ClientRateLimiter(sim, "sdk"), quota)
        >>> table = Backend(sim, "table", service_time=0.2, concurrency=20)
        >>> users = ClosedLoop(sim, "users", users=20, call=lambda: sdk.call(table.request))
        >>> sim.run(until=20)  # unthrottled, the users would send 100 requests/s
        >>> [sim.recording.frame(f"rate_limiter.{end}").height for end in ("allowed", "denied")]
        [376, 8]
    """

    kind: ClassVar[str] = "client_rate_limiter"
    _traits = ("limits", "slows")
    _runs_in_caller: ClassVar[bool] = True
    Permitted = events.client_rate.Permitted
    Throttled = events.client_rate.Throttled
    Refused = events.client_rate.Refused

    @explains_keywords
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        refused_on: Classifier | None = None,
        rate: Callable[[float], ClientRate] = ClientRate,
    ) -> None:
        self._is_refusal = classifier(
            "refused_on",
            refused_on,
            default=lambda error: (
                sim.outcome_of(error) == "rejected" and not isinstance(error, _BY_THE_CLIENT)
            ),
        )
        self._make = rate
        self._rate = rate(sim.now)
        self._queue: deque[DescribedWait] = deque()
        self._timer: Timer | None = None
        super().__init__(sim, name)
        self._permits = sim.telemetry.emitting(events.client_rate.Permitted)

    def call(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Wait for a token if attempts are limited, then call `fn` (``yield from``).

        Returns:
            The result of `fn`.

        Raises:
            ServiceDown: The limiter is down or went down during the wait.
        """
        incarnation = self.restart_count
        with self.ending_with(events.client_rate.Refused, only_failure=True):
            self.require_up()
            if self._rate.enabled:
                yield from self._take(incarnation)
        try:
            result = yield from invoke(fn)
        except Exception as error:
            if not isinstance(error, simpy.Interrupt | DeadlinePassed):
                self._answered(incarnation, error)
            raise
        self._answered(incarnation, None)
        return result

    @property
    def enabled(self) -> bool:
        """Whether attempts need a token; true after the first throttling error."""
        return self._rate.enabled

    @property
    def rate(self) -> float:
        """Current rate in tokens per second."""
        return self._rate.rate

    @property
    def measured_rate(self) -> float:
        """Measured rate in responses per second."""
        return self._rate.meter.rate

    @property
    def waiting(self) -> int:
        """Number of attempts that wait for a token."""
        return len(self._queue)

    @property
    def status(self) -> str:
        """``down``, ``up`` while attempts are unlimited, or the current rate such as ``5/s``."""
        if not self.up:
            return "down"
        return f"{self.rate:g}/s" if self.enabled else "up"

    def metrics(self) -> dict[str, float]:
        """Return the metrics that a health check reports."""
        return {"rate": self.rate, "waiting": self.waiting}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = []
        bucket = self._rate.bucket
        if not 0 <= bucket.tokens <= bucket.capacity:
            broken.append(f"{bucket.tokens:g} tokens in a bucket for {bucket.capacity:g}")
        if self._queue and self._timer is None:
            broken.append(f"{self.waiting} calls wait for a token, but no timer is set")
        return broken

    def on_exit(self, reason: str) -> None:
        """Raise `ServiceDown` for all queued attempts; calls in progress continue."""
        queue, self._queue = self._queue, deque()
        self._set_timer()
        for waiter in queue:
            waiter.fail(self._down(f" ({reason})")).defused = True

    def on_restart(self) -> None:
        """Reset the rate to unlimited; responses to earlier attempts are ignored."""
        self._rate = self._make(self.sim.now)

    # -- private -------------------------------------------------------------------------------

    def _take(self, incarnation: int) -> Generator[Any, Any, None]:
        arrival = self.sim.now
        if self._queue or self._rate.bucket.wait_for(arrival) > 0:
            waiter = self.sim.wait(f"a token of client rate limiter {self.name!r}")
            self._queue.append(waiter)
            self._set_timer()
            try:
                yield waiter
            except BaseException:
                self._leave(waiter)
                raise
            if not self.up or incarnation != self.restart_count:  # went down right after the grant
                raise self._down()
        else:
            self._rate.bucket.take(arrival)
        self._permits(self.name, self.sim.now - arrival, self._rate.rate)

    def _leave(self, waiter: DescribedWait) -> None:
        """Leave the queue; a token granted at this instant is returned for the next attempt."""
        if waiter in self._queue:
            self._queue.remove(waiter)
            self._set_timer()
        elif waiter.ok:
            self._rate.bucket.give_back(self.sim.now)
            self._set_timer()

    def _down(self, why: str = "") -> ServiceDown:
        return ServiceDown(f"client rate limiter {self.name!r} went down{why}")

    def _serve(self) -> None:
        """Give the available token to the first attempt in the queue."""
        self._timer = None
        self._rate.bucket.take(self.sim.now)
        self._queue.popleft().succeed()
        self._set_timer()

    def _set_timer(self) -> None:
        """Schedule the next token for the first attempt in the queue, at the current rate."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._queue:
            self._timer = self.sim.call_in(self._rate.bucket.wait_for(self.sim.now), self._serve)

    def _answered(self, incarnation: int, error: Exception | None) -> None:
        if incarnation != self.restart_count or not self.up:
            return
        refused = error is not None and self._is_refusal(error)
        self._rate.answered(self.sim.now, refused=refused)
        self._set_timer()
        if refused and error is not None:
            measured, rate = self._rate.meter.rate, self._rate.rate
            kind = error_name(error)
            self._emit(events.client_rate.Throttled(self.name, kind, measured, rate))
