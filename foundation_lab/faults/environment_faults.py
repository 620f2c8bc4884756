"""Faults of clocks, load, caches and queues; crashes and deploys."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Generator, Iterator
from contextlib import suppress
from functools import partial
from typing import Any, ClassVar, Literal

import simpy

from foundation_lab.faults.fault import Fault, Injection, Wrong, number_is_wrong, seconds_are_wrong
from foundation_lab.units.quantities import (
    NotNegative,
    PositivePerSecond,
    PositiveSeconds,
    SignedSeconds,
    WholeOrZero,
)


class ClockSkew(Fault, frozen=True, kw_only=True):
    """Skews a node's clock until the fault ends. The target is a `NodeClock` or a `Node`.

    Attributes:
        offset: Seconds by which the clock is ahead; negative if it is behind.
        drift: Seconds that the clock gains per second; negative if it loses time.

    Examples:
        >>> from foundation_lab import ClockSkew, NodeClock, Once, Simulation, inject
        >>> sim = Simulation(seed=1)
        >>> clock = NodeClock(sim, "a")
        >>> ids = inject(sim, clock, ClockSkew(offset=-30), when=Once(at=60))
        >>> sim.run(until=100)
        >>> clock.now
        70.0
    """

    kind: ClassVar[str] = "clock_skew"
    suitable_target: ClassVar[str] = "a Node or a NodeClock"
    needs: ClassVar[tuple[str, ...]] = ("skew", "correct")

    offset: SignedSeconds = 0.0
    drift: float = 0.0

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        if not math.isfinite(self.offset):
            yield "offset", self.offset, "Expected a finite number of seconds."
        if not (math.isfinite(self.drift) and self.drift > -1):
            yield "drift", self.drift, "Expected a finite number > -1 (seconds gained per second)."
        if self.offset == 0 and self.drift == 0:
            yield "offset", self.offset, "Set a non-zero offset or drift."

    def begin(self, injection: Injection) -> None:
        """Apply the offset and drift."""
        injection.target.skew(injection.fault_id, self.offset, self.drift)

    def end(self, injection: Injection) -> None:
        """Correct the clock."""
        injection.target.correct(injection.fault_id)


class LoadStep(Fault, frozen=True, kw_only=True):
    """Changes a workload's load, as a permanent step or, if the fault ends, as a spike.

    The target needs a ``change_load(factor)`` method, which receives the product of all active
    factors. A factor of 1 is the normal load.

    Attributes:
        factor: Multiplier for the normal load.

    Examples:
        >>> from foundation_lab import LoadStep, Simulation, Window, Workload, constant_rate, inject
        >>> sim = Simulation(seed=1)
        >>> web = Workload(sim, "web", constant_rate(1), lambda: None)
        >>> ids = inject(sim, web, LoadStep(factor=10), when=Window(start=20, duration=5))
        >>> sim.run(until=30.5)
        >>> web.sent  # 25 s at 1 request/s, plus 5 s at 10
        75
    """

    kind: ClassVar[str] = "load_step"
    suitable_target: ClassVar[str] = "a workload"
    needs: ClassVar[tuple[str, ...]] = ("change_load",)

    factor: NotNegative

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from number_is_wrong("factor", self.factor, zero=True)

    def begin(self, injection: Injection) -> None:
        """Change the load."""
        _change_load(injection, self.factor)

    def end(self, injection: Injection) -> None:
        """Remove the factor again."""
        _change_load(injection, 1.0)


def _change_load(injection: Injection, factor: float) -> None:
    others = (each.fault for each in injection.others())
    product = math.prod(fault.factor for fault in others if isinstance(fault, LoadStep))
    injection.target.change_load(product * factor)


class CacheFlush(Fault, frozen=True, kw_only=True):
    """Clears a cache instantly.

    The target needs a ``flush()`` method.

    Examples:
        >>> from foundation_lab import Cache, CacheFlush, Once, Simulation, inject
        >>> sim = Simulation(seed=1)
        >>> cache = Cache(sim, "prices", ttl=3600)
        >>> cache.put("tea", 3)
        >>> ids = inject(sim, cache, CacheFlush(), when=Once(at=60))
        >>> sim.run(until=61)
        >>> len(cache)
        0
    """

    kind: ClassVar[str] = "cache_flush"
    suitable_target: ClassVar[str] = "a Cache"
    needs: ClassVar[tuple[str, ...]] = ("flush",)
    has_own_length: ClassVar[bool] = True

    def length(self, planned: float) -> float:  # noqa: ARG002  (always an instant)
        """Return 0: the fault ends at once."""
        return 0.0

    def take_effect(self, injection: Injection) -> None:
        """Flush the cache."""
        injection.target.flush()


class QueueRedrive(Fault, frozen=True, kw_only=True):
    """Moves the messages in a dead-letter queue back to their source queues.

    The target needs a ``redrive(rate=, to=)`` method. The fault ends with the redrive. If the queue
    is down or already being redriven, no messages are moved.

    Attributes:
        rate: Messages moved per second, starting immediately. By default, all are moved in one
            batch.
        to: Destination queue for all messages. By default, each returns to its source queue.

    Examples:
        >>> from foundation_lab import Periodic, Queue, QueueRedrive, Simulation, inject
        >>> sim = Simulation(seed=1)
        >>> letters = Queue(sim, "letters")
        >>> jobs = Queue(sim, "jobs", ttl=60, dead_letters=letters)
        >>> message = jobs.offer("expires without a consumer")
        >>> ids = inject(sim, letters, QueueRedrive(rate=2), when=Periodic(every=600))
        >>> sim.run(until=1300)
        >>> sim.recording.frame(Queue.Redriven)["time"].to_list()
        [600.0, 1200.0]
    """

    kind: ClassVar[str] = "queue_redrive"
    suitable_target: ClassVar[str] = "a dead-letter Queue"
    needs: ClassVar[tuple[str, ...]] = ("redrive",)
    has_own_length: ClassVar[bool] = True

    rate: PositivePerSecond | None = None
    to: str | None = None

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        if self.rate is not None:
            yield from number_is_wrong("rate", self.rate)

    def wrong_on(self, target: Any) -> Iterator[Wrong]:
        """Return the parameters that are invalid for this queue."""
        if self.to is None:
            return
        if self.to == target.name:
            yield (
                "to",
                self.to,
                (
                    "A queue cannot be redriven to itself. "
                    "Use a different queue, or omit the argument."
                ),
            )
        elif ("queue", self.to) not in target.sim.components:
            yield "to", self.to, "Use the name of an existing queue."

    def take_effect(self, injection: Injection) -> None:
        """Start the redrive, unless one is running or the queue is down."""
        sim, queue = injection.sim, injection.target
        if not queue.up or queue.redriving:
            injection.finish()
            return
        to: Any = None if self.to is None else sim.components["queue", self.to]
        redrive = queue.redrive(rate=self.rate, to=to)
        if not redrive.running:
            injection.finish()
            return

        def wait() -> Generator[Any, Any, None]:
            yield from redrive.done()
            injection.finish()

        sim.process(wait(), name=f"{queue.name}.redrive", daemon=True)


# -- Crashes and deploys ---------------------------------------------------------------------------


class Crash(Fault, frozen=True, kw_only=True):
    """Kills a service, and restarts it after `down_for` seconds.

    If crash faults overlap, only the last one to end restarts the service. A supervisor may restart
    it earlier; the fault then skips its own restart.

    Requests that are in service, queued, paused or hanging end with `ServiceDown`.

    With ``volatile`` state, a cache restarts empty, a rate limiter restarts with all its permits,
    and a breaker restarts closed. With ``durable`` state, the downtime counts as elapsed time: a
    breaker whose reset timeout has passed restarts half-open. A backend's queue is always lost,
    because its callers have lost their connections. A custom service should check `keeps_state` in
    `on_exit` and `on_restart`.

    Attributes:
        down_for: Seconds until the restart. Defaults to the duration of the fault. If both are
            unlimited, the fault ends immediately and leaves the restart to a supervisor.
        state: Whether state, such as cache entries, is lost (``volatile``) or survives the restart
            (``durable``).

    Examples:
        >>> from foundation_lab import Backend, Crash, Once, Simulation, inject
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Crash(down_for=30), when=Once(at=60))
        >>> sim.run()
        >>> sim.recording.frame("service.restarted")["time"].to_list()
        [90.0]
    """

    kind: ClassVar[str] = "crash"
    suitable_target: ClassVar[str] = "a service or an agent"
    needs: ClassVar[tuple[str, ...]] = ("kill",)

    down_for: PositiveSeconds | None = None
    state: Literal["volatile", "durable"] = "volatile"

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from seconds_are_wrong("down_for", self.down_for, zero=False)
        if self.state not in {"volatile", "durable"}:
            yield "state", self.state, "Expected 'volatile' or 'durable'."

    def length(self, planned: float) -> float:
        """Return how many seconds the service is down; 0 if this fault does not restart it."""
        if self.down_for is not None:
            return self.down_for
        return planned if math.isfinite(planned) else 0.0

    def take_effect(self, injection: Injection) -> None:
        """Kill the service."""
        target = injection.target
        injection.strike_all()
        if self.state == "durable":
            target.kill("crashed", durable=True)
        else:
            target.kill("crashed")
        injection.incarnation = getattr(target, "restart_count", 0)

    def end(self, injection: Injection) -> None:
        """Restart the service, unless it was restarted already or another crash keeps it down."""
        target = injection.target
        if injection.length == 0 or target.up or target.restart_count != injection.incarnation:
            return
        holds = (each for each in injection.others() if isinstance(each.fault, Crash))
        if not any(each.length > 0 and each.incarnation == injection.incarnation for each in holds):
            with suppress(*target.sim.failures):  # a failed start leaves the service down
                target.restart()


class RollingDeploy(Fault, frozen=True, kw_only=True):
    """Stops services gracefully and restarts them, one at a time.

    The target is a list of services, or an object with a method
    ``rolling_deploy(max_unavailable=...)``. That method then performs the deploy and returns a
    SimPy event that fires when it is done. The fault ends when the last service is up again.
    Services that are already down count as stopped, and services that other code restarts are not
    restarted again.

    Services are taken down with `stop`, in list order, which does not trigger their supervisors.
    Only services that the deploy has taken down count towards `max_unavailable`.

    Attributes:
        down_for: Seconds between each service's exit and its restart. Applies only to a list of
            services.
        max_unavailable: Maximum number of services that the deploy takes down at a time. 0 is
            allowed only for a replica set, which then starts each new replica before it stops the
            old one.

    Examples:
        >>> from foundation_lab import Once, RollingDeploy, Service, Simulation, inject
        >>> sim = Simulation(seed=1)
        >>> servers = [Service(sim, name) for name in "abc"]
        >>> ids = inject(sim, servers, RollingDeploy(down_for=10), when=Once(at=60))
        >>> sim.run()
        >>> sim.recording.frame("service.restarted").select("time", "service").rows()
        [(70.0, 'a'), (80.0, 'b'), (90.0, 'c')]
    """

    kind: ClassVar[str] = "rolling_deploy"
    suitable_target: ClassVar[str] = "a ReplicaSet or a list of services"
    collective: ClassVar[bool] = True
    has_own_length: ClassVar[bool] = True

    down_for: PositiveSeconds | None = None
    max_unavailable: WholeOrZero = 1

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from seconds_are_wrong("down_for", self.down_for, zero=False)
        least = 0 if self.down_for is None else 1
        if not (isinstance(self.max_unavailable, int) and self.max_unavailable >= least):
            yield "max_unavailable", self.max_unavailable, f"Expected an integer >= {least}."

    def take_effect(self, injection: Injection) -> None:
        """Start the deploy."""
        own = getattr(injection.target, "rolling_deploy", None)
        if own is None:
            _Rollout(injection, self).advance()
            return
        try:
            result = own(max_unavailable=self.max_unavailable)
        except injection.sim.failures:  # the target is down
            result = None
        if isinstance(result, simpy.Event) and result.callbacks is not None:
            result.callbacks.append(lambda _event: injection.finish())
        else:
            injection.finish()


class _Rollout:
    """A rolling deploy in progress."""

    def __init__(self, injection: Injection, fault: RollingDeploy) -> None:
        self._injection = injection
        self._fault = fault
        self._remaining: deque[Any] = deque(injection.target.members)
        self._down = 0

    def advance(self) -> None:
        """Stop services up to `max_unavailable`, and finish when all are up again."""
        while self._remaining and self._down < self._fault.max_unavailable:
            self._down += 1
            self._take_down(self._remaining.popleft())
        if not self._down:
            self._injection.finish()

    def _take_down(self, member: Any) -> None:
        requests = self._injection.requests_at(member)
        member.stop()
        if member.up:  # it finishes its requests first
            ends = iter([partial(self._is_down, member)])
            member.when_it_exits(lambda _reason: next(ends, int)())
        else:
            self._injection.strike_all(requests)
            self._is_down(member)

    def _is_down(self, member: Any) -> None:
        back = partial(self._bring_up, member, member.restart_count)
        self._injection.sim.call_in(self._fault.down_for or 0.0, back)

    def _bring_up(self, member: Any, incarnation: int) -> None:
        if not member.up and member.restart_count == incarnation:
            with suppress(*member.sim.failures):  # a failed start leaves the service down
                member.restart()
        self._down -= 1
        self.advance()
