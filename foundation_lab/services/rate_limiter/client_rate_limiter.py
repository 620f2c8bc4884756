"""Client-side adaptive rate limiter, as in the adaptive retry mode of the AWS SDKs."""

from __future__ import annotations

import math
from collections import deque
from typing import TYPE_CHECKING, Any, ClassVar, Final

import simpy

from foundation_lab.errors import CircuitOpen, DeadlinePassed, ServiceDown, Throttled
from foundation_lab.instants import window_number
from foundation_lab.quantities import (
    Between0And1,
    Positive,
    PositiveSeconds,
    PositiveShare,
    SignedSeconds,
    converts_arguments,
)
from foundation_lab.services.policy import Classifier, classifier
from foundation_lab.services.rate_limiter.limits import covers, wait_until
from foundation_lab.services.service import Service
from foundation_lab.simulation.arguments import positive, share
from foundation_lab.simulation.invocation import error_name, invoke
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.timer import Timer
    from foundation_lab.simulation.waiting import Wait


# -- Sending rate ----------------------------------------------------------------------------------
#
# Three state machines on virtual time, without processes or events; `ClientRate` combines them.
# Source of the rules and default values: botocore (github.com/boto/botocore),
# ``retries/adaptive.py``, ``retries/throttling.py`` and ``retries/bucket.py``. The curve is that of
# TCP CUBIC (RFC 9438).


class CubicRate:
    """Sending rate that follows the curve of TCP CUBIC.

    A throttling error at the rate `w_max` reduces the rate to ``beta * w_max``. t seconds later the
    rate is ``scale * (t - k) ** 3 + w_max``: it recovers quickly, levels off near `w_max`, which it
    reaches after k seconds, and then grows faster and faster. k is the cube root of
    ``w_max * (1 - beta) / scale``.

    Args:
        start: Virtual time in seconds from which t is counted before the first throttling error.
        w_max: Value of `w_max` before the first throttling error, in requests per second.
        scale: Steepness of the cubic curve on which the rate recovers.
        beta: Fraction of the rate that remains after a throttling error.
    """

    @converts_arguments
    def __init__(
        self,
        start: SignedSeconds,
        w_max: float = 0.0,
        *,
        scale: Positive = 0.4,
        beta: Between0And1 = 0.7,
    ) -> None:
        self.w_max = positive("w_max", w_max, zero=True)
        self.scale = positive("scale", scale)
        self.beta = share("beta", beta, zero=False, one=False)
        self.last_refusal = start

    @property
    def k(self) -> float:
        """Seconds from a throttling error until the rate is back at `w_max`."""
        return math.pow(self.w_max * (1 - self.beta) / self.scale, 1 / 3)

    def succeeded(self, now: float) -> float:
        """Return the new rate after a response without throttling."""
        return self.scale * math.pow(now - self.last_refusal - self.k, 3) + self.w_max

    def refused(self, now: float, rate: float) -> float:
        """Record a throttling error at the sending rate `rate` and return the reduced rate."""
        self.w_max = rate
        self.last_refusal = now
        return rate * self.beta


class RateMeter:
    """Measures responses per second, with exponential smoothing.

    Time is divided into buckets. The first response in a new bucket updates the rate with the
    responses since the last update, including itself.

    The new rate is ``smoothing * count / seconds + (1 - smoothing) * rate``, with the seconds since
    the bucket of the last update.

    Args:
        start: Virtual time in seconds, rounded down to a whole second, at which measuring begins.
        smoothing: Weight of the newest measurement in the moving average of the rate.
        bucket: Length of a measurement in seconds.
    """

    @converts_arguments
    def __init__(
        self, start: SignedSeconds, *, smoothing: PositiveShare = 0.8, bucket: PositiveSeconds = 0.5
    ) -> None:
        self.smoothing = share("smoothing", smoothing, zero=False)
        self.bucket = positive("bucket", bucket)
        self.rate = 0.0
        self._last = float(math.floor(start))
        self._count = 0

    def record(self, now: float) -> float:
        """Count a response and return the rate in responses per second."""
        begin = window_number(now, self.bucket) * self.bucket
        self._count += 1
        if begin > self._last:
            newest = self._count / (begin - self._last)
            self.rate = newest * self.smoothing + self.rate * (1 - self.smoothing)
            self._count = 0
            self._last = begin
        return self.rate


class FillingBucket:
    """Token bucket with a variable rate, empty at the start.

    Its capacity is the number of tokens added in one second, but at least 1.

    Args:
        now: The virtual time in seconds.
        rate: Tokens added per second.
        least: Minimum rate in attempts per second; lower rates are raised to it.
    """

    @converts_arguments
    def __init__(self, now: SignedSeconds, rate: float = 1.0, *, least: Positive = 0.5) -> None:
        self.least = positive("least", least)
        self.tokens = 0.0
        self._at = now
        self.rate = self.capacity = 1.0
        self.set_rate(now, rate)

    def set_rate(self, now: float, rate: float) -> None:
        """Change the rate from now on; tokens up to `now` are added at the old rate."""
        self._fill(now)
        self.rate = max(rate, self.least)
        self.capacity = max(rate, 1.0)
        self.tokens = min(self.tokens, self.capacity)

    def wait_for(self, now: float) -> float:
        """Return the seconds until a token is available at the current rate; 0 if one is."""
        if covers(self._at_time(now), 1.0):
            return 0.0
        due = now + (1.0 - self._at_time(now)) / self.rate
        return wait_until(now, due, lambda time: covers(self._at_time(time), 1.0))

    def take(self, now: float) -> None:
        """Take a token; call this only if `wait_for` returns 0."""
        self._fill(now)
        self.tokens = max(0.0, self.tokens - 1.0)

    def give_back(self, now: float) -> None:
        """Put an unused token back into the bucket."""
        self._fill(now)
        self.tokens = min(self.capacity, self.tokens + 1.0)

    def _fill(self, now: float) -> None:
        self.tokens, self._at = self._at_time(now), now

    def _at_time(self, now: float) -> float:
        return min(self.capacity, self.tokens + (now - self._at) * self.rate)


class ClientRate:
    """Sending rate of a client: unlimited until the first throttling error, then adaptive.

    Each response sets the rate to that of the CUBIC curve, but at most to twice the measured rate.
    A throttling error is attributed to the measured rate or, if lower, the current limit.

    Args:
        now: The virtual time in seconds.
        cubic: The curve of the rate.
        meter: Measures the rate of responses.
        bucket: The tokens for attempts.
    """

    @converts_arguments
    def __init__(
        self,
        now: SignedSeconds,
        *,
        cubic: CubicRate | None = None,
        meter: RateMeter | None = None,
        bucket: FillingBucket | None = None,
    ) -> None:
        self.cubic = CubicRate(now) if cubic is None else cubic
        self.meter = RateMeter(now) if meter is None else meter
        self.bucket = FillingBucket(now) if bucket is None else bucket
        self.enabled = False

    @property
    def rate(self) -> float:
        """Tokens added per second; attempts need a token only after the first throttling error."""
        return self.bucket.rate

    def answered(self, now: float, *, refused: bool) -> None:
        """Update the rate after a response; `refused` marks a throttling error."""
        measured = self.meter.record(now)
        if refused:
            sending = min(measured, self.bucket.rate) if self.enabled else measured
            rate = self.cubic.refused(now, sending)
            self.enabled = True
        else:
            rate = self.cubic.succeeded(now)
        self.bucket.set_rate(now, min(rate, 2.0 * measured))


# -- Client rate limiter ---------------------------------------------------------------------------


_BY_THE_CLIENT: Final = (CircuitOpen, Throttled)
"""Rejections by the client's own circuit breaker and retry budget, not by the server."""


class ClientRateLimiter(Service):
    """Limits the attempts of a client to a rate that adapts to throttling errors.

    Attempts are not limited until the server first throttles one. After that, each attempt waits
    for a token, first in, first out. Every response changes the rate (`ClientRate`) and thus the
    remaining wait of queued attempts.

    Before the first throttling error, responses are counted, but no events are emitted. A cancelled
    attempt leaves the queue; a token granted to it at that instant goes to the next attempt. To
    change constants, pass ``rate=lambda now: ClientRate(now, cubic=CubicRate(now, beta=0.8))``.

    Args:
        sim: The simulation.
        name: The limiter's name, `service_id` in its events.
        refused_on: Errors that count as throttling and reduce the rate; by default all rejections
            except those by the client's own circuit breaker and retry budget. Other errors,
            including timeouts, count as responses without throttling. Interrupts and deadlines of
            enclosing blocks do not count as responses. In Python: exception types, or a predicate
            on the exception.
        rate: Function that returns the initial state for a virtual time in seconds; also called at
            each restart.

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
        >>> sim.run(until=20)  # the users would send 100 per second
        >>> [sim.recording.frame(f"rate_limiter.{end}").height for end in ("allowed", "denied")]
        [376, 8]
    """

    kind: ClassVar[str] = "client_rate_limiter"
    Permitted = events.client_rate.Permitted
    Throttled = events.client_rate.Throttled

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
        self._queue: deque[Wait] = deque()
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
        self.require_up()
        incarnation = self.restart_count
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

    def _leave(self, waiter: Wait) -> None:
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
