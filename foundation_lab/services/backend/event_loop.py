"""An event loop: all requests share one thread, or a few."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

import msgspec

from foundation_lab.distributions.distribution import Distribution, as_distribution
from foundation_lab.errors import BackendError, QueueFull, ServiceDown
from foundation_lab.faults import BASIC, Impairments
from foundation_lab.services.backend.responder import Responder
from foundation_lab.services.lease import evict
from foundation_lab.services.service import Health
from foundation_lab.simulation.calls.invocation import error_name
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.open_work import stating_call
from foundation_lab.simulation.resources.slots import Slots, Waiter
from foundation_lab.simulation.resources.usage_log import UsageLog
from foundation_lab.telemetry import events
from foundation_lab.telemetry.resource_facts import GRANTED, HOLDING, WITHDRAWN, ResourceFacts
from foundation_lab.units.instants import lasts, reached
from foundation_lab.units.quantities import (
    PositiveSeconds,
    Seconds,
    Share,
    Whole,
    convert_fields,
    converts_arguments,
)

if TYPE_CHECKING:
    import random
    from collections.abc import Callable, Generator, Sequence

    from foundation_lab.errors import ServiceError
    from foundation_lab.faults import Fault
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process


class _RequestState:
    """The current stage of a request and the seconds spent in each stage."""

    def __init__(self, event: int) -> None:
        self.event = event  # the last one before the request
        self.stage = "ready"
        self.spent = {"ready": 0.0, "cpu": 0.0, "io": 0.0}


class EventLoop(Responder):
    """An event loop, in which requests occupy a thread only while they use the CPU.

    CPU steps run in the order in which they become ready. Once started, a step runs to completion
    even if its caller gives up, unless the event loop itself goes down.

    - An `Io` step starts immediately, and is cancelled immediately if its caller gives up.
    - `max_in_flight` is checked on arrival, so a later step never rejects an accepted request.
    - Other requests may run between two `Cpu` steps, as with an ``await`` that yields.
    - A slowdown affects the `Cpu` and `Io` steps that start while it is active.
    - In a `ReplicaSet`, utilisation is the fraction of busy threads, and the queue consists of the
      CPU steps waiting for a thread.
    - Random streams: ``event_loop.<name>.cpu``, ``.io``, ``.steps`` and ``.errors``.

    The events account for every request: each one was served, rejected or abandoned, or is still in
    flight.

    asyncio's ``slow_callback_duration`` reports the callback that blocks the loop, whereas the
    event ``event_loop.lagged`` reports the step that was kept waiting.

    Args:
        sim: The simulation.
        name: Name of the event loop, recorded as `service_id` in its events.
        steps: The `Cpu` and `Io` steps of a request, in order. Alternatively, a function that takes
            a random stream and returns the steps, called once per request.
        workers: Number of threads that run CPU steps.
        max_in_flight: Maximum number of in-flight requests. Unlimited by default.
        lag_threshold: Minimum lag in seconds that emits an ``event_loop.lagged`` event. Lag is the
            time that a CPU step waits for a thread. The default of 0.1 matches asyncio's
            `slow_callback_duration`.
        error_rate: Probability from 0 to 1 that a request fails after being served.
        health_interval: Seconds between health checks. Disabled by default.

    Examples:
        >>> from foundation_lab import Cpu, EventLoop, Io, Simulation
        >>> sim = Simulation(seed=1)
        >>> node = EventLoop(sim, "node", steps=[Cpu(0.25), Io(1)])
        >>> blocker = sim.process(node.request(steps=[Cpu(5)]))
        >>> victim = sim.process(node.request())
        >>> sim.run()
        >>> sim.recording.frame(EventLoop.Served).select("lag", "duration").rows()
        [(0.0, 5.0), (5.0, 6.25)]
    """

    kind: ClassVar[str] = "event_loop"
    Served = events.event_loop.Served
    Rejected = events.event_loop.Rejected
    Abandoned = events.event_loop.Abandoned
    Lagged = events.event_loop.Lagged
    possible_faults: ClassVar[tuple[type[Fault], ...]] = BASIC

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        steps: Sequence[Step] | Callable[[random.Random], Iterable[Step]],
        workers: Whole = 1,
        max_in_flight: Whole | None = None,
        lag_threshold: PositiveSeconds = 0.1,
        error_rate: Share = 0.0,
        health_interval: PositiveSeconds | None = None,
    ) -> None:
        self.error_rate = error_rate
        self.steps = steps if callable(steps) else steps_of(steps)
        self.lag_threshold = lag_threshold
        self.max_in_flight = max_in_flight
        self.impairments = Impairments(self.possible_faults)
        self._slots = Slots(sim, workers, f"a worker of event loop {name!r}")
        self._usage = UsageLog(sim, "event_loop", name, workers, has_events=False)
        self._draws = {what: sim.stream(f"event_loop.{name}.{what}") for what in ("cpu", "io")}
        self._choices = sim.stream(f"event_loop.{name}.steps")
        self._errors = sim.stream(f"event_loop.{name}.errors")
        self._in_flight: dict[Process, None] = {}
        self._ready: dict[Waiter, tuple[float, int]] = {}  # with its arrival and event
        self._computing: list[tuple[int, float]] = []  # the event and start of each burst
        self._abandoned_bursts: dict[Timer, float] = {}  # with the start of each
        self._crashes = 0
        super().__init__(sim, name, health_interval=health_interval)
        self._served = sim.telemetry.emitting(events.event_loop.Served)

    @stating_call("arrived")
    def request(self, steps: Sequence[Step] | None = None) -> Generator[Any, Any, None]:
        """Serve one request (``yield from``).

        Args:
            steps: Steps of this request, instead of those of the event loop.

        Raises:
            BackendError: The request was served and failed.
            QueueFull: `max_in_flight` requests are in progress.
            ServiceDown: The event loop is down or went down before the request was served.
        """
        self._admit()
        sim = self.sim
        process = sim.running_process(f"a request to event loop {self.name!r}")
        parts = self._parts(steps)
        state, arrived = _RequestState(process.cause), sim.now
        outcome = None
        self._in_flight[process] = None
        try:
            for part in parts:
                yield from self._run_step(part, state)
            failed = self._errors.random() < self.error_rate if self.error_rate else False
            if self.impairments:
                failed |= self.impairments.draws_error()
            outcome = "error" if failed else "ok"
        except ServiceDown:
            outcome = "error"
            raise
        finally:
            del self._in_flight[process]
            spent, duration = state.spent, sim.now - arrived
            if outcome is None:
                self._emit(events.event_loop.Abandoned(self.name, state.stage, duration))
            else:
                self._served(
                    self.name, outcome, spent["cpu"], spent["io"], spent["ready"], duration
                )
        if outcome == "error":
            raise BackendError(f"event loop {self.name!r} answered with an error")

    @property
    def in_flight(self) -> int:
        """Number of requests in progress."""
        return len(self._in_flight)

    @property
    def ready(self) -> int:
        """Number of computations waiting for a thread."""
        return self._slots.waiting

    @property
    def lag(self) -> float:
        """Seconds that the next computation has waited for a thread; 0 if none is waiting."""
        return self.sim.now - next((arrival for arrival, _ in self._ready.values()), self.sim.now)

    def health(self) -> Health:
        """Return unhealthy if down, degraded if a fault is active or `lag` is at the threshold."""
        if not self.available:
            return Health.UNHEALTHY
        slow = self.impairments or lasts(self.lag, self.lag_threshold, self.sim.now)
        return Health.DEGRADED if slow else Health.HEALTHY

    def metrics(self) -> dict[str, float]:
        """Return the metrics of a health check."""
        return {"in_flight": self.in_flight, "waiting": self.ready, "lag": self.lag}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        broken = self._slots.violations()
        computing = len(self._computing) + len(self._abandoned_bursts)
        if not computing <= self._slots.used:
            broken.append(f"{computing} bursts on {self._slots.used} workers")
        if len(self._computing) + self.ready > self.in_flight:
            broken.append(
                f"{len(self._computing)} compute and {self.ready} are ready of "
                f"{self.in_flight} requests"
            )
        return broken

    def fault_changed(self) -> None:
        """Fail all requests with `ServiceDown` when an outage begins."""
        if self.impairments.down:
            self._drop_work("is in an outage")

    # -- private -------------------------------------------------------------------------------

    def _resource_facts(self) -> list[ResourceFacts]:
        ready = [(event, arrival, None) for arrival, event in self._ready.values()]
        abandoned = self._abandoned_bursts.values()
        return [self._usage.facts(requests=ready, served=self._computing, holding=abandoned)]

    def _admit(self) -> None:
        refusal: ServiceError | None = None
        if not self.available:
            refusal = ServiceDown(f"event loop {self.name!r} is down")
        elif self.max_in_flight is not None and self.in_flight >= self.max_in_flight:
            refusal = QueueFull(
                f"event loop {self.name!r} has {self.max_in_flight} requests in flight"
            )
        if refusal is not None:
            self._usage.add(WITHDRAWN, self.sim.now, self.sim.now)
            self._emit(events.event_loop.Rejected(self.name, error_name(refusal), self.in_flight))
            raise refusal

    def _parts(self, steps: Sequence[Step] | None) -> tuple[Step, ...]:
        if steps is not None:
            return steps_of(steps)
        return steps_of(self.steps(self._choices)) if callable(self.steps) else self.steps

    def _run_step(self, part: Step, state: _RequestState) -> Generator[Any, Any, None]:
        computes = isinstance(part, Cpu)
        if computes:
            state.stage = "ready"
            lag = yield from self._acquire_worker(state.event)
            state.spent["ready"] += lag
            if lasts(lag, self.lag_threshold, self.sim.now):
                self._emit(events.event_loop.Lagged(self.name, lag, self.ready))
        state.stage, began = part.stage, self.sim.now
        seconds = as_distribution(part.time).sample(self._draws[part.stage])
        seconds *= self.impairments.slowdown
        try:
            if computes:
                yield from self._compute(seconds, state.event)
            else:
                yield seconds
        finally:
            state.spent[part.stage] += self.sim.now - began

    def _acquire_worker(self, event: int) -> Generator[Any, Any, float]:
        arrival, waiter = self.sim.now, self._slots.claim()
        if waiter is not None:
            self._ready[waiter] = arrival, event
            try:
                yield from self._slots.wait(waiter)
            except BaseException:
                self._usage.add(WITHDRAWN, arrival, self.sim.now)
                raise
            finally:
                del self._ready[waiter]
        self._usage.add(GRANTED, arrival, self.sim.now)
        return self.sim.now - arrival

    def _compute(self, seconds: float, event: int) -> Generator[Any, Any, None]:
        began, end, crashes = self.sim.now, self.sim.now + seconds, self._crashes
        self._computing.append(burst := (event, began))
        try:
            yield seconds
        finally:
            self._computing.remove(burst)
            if reached(end, self.sim.now) or crashes != self._crashes:
                self._release_worker(began)
            else:
                self._finish_abandoned_burst(began, end)

    def _release_worker(self, began: float) -> None:
        self._usage.add(HOLDING, began, self.sim.now)
        self._slots.release()

    def _finish_abandoned_burst(self, began: float, end: float) -> None:
        """Occupy the thread until the computation ends, although its caller has given up."""

        def finish() -> None:
            del self._abandoned_bursts[timer]
            self._release_worker(began)

        timer = Timer(self.sim, end, finish)
        self._abandoned_bursts[timer] = began

    def _drop_work(self, why: str) -> None:
        message = f"event loop {self.name!r} {why}"
        self._crashes += 1
        self._slots.fail_all(lambda: ServiceDown(message))
        for timer, began in self._abandoned_bursts.items():
            timer.cancel()
            self._release_worker(began)
        self._abandoned_bursts.clear()
        for process in self._in_flight:
            evict(process, ServiceDown(message), partial(self._in_flight.__contains__, process))


# -- Steps of a request ----------------------------------------------------------------------------


class Step(msgspec.Struct, frozen=True):
    """Base class of the steps of a request.

    Attributes:
        time: Duration in seconds: a number or a distribution.
    """

    stage: ClassVar[str] = ""

    time: Seconds | Distribution

    def __post_init__(self) -> None:
        """Convert numbers and lengths of time."""
        convert_fields(self)


class Cpu(Step, frozen=True):
    """A CPU-bound step, which occupies a thread until it completes.

    Examples:
        >>> from foundation_lab import Cpu, EventLoop, Simulation
        >>> sim = Simulation(seed=1)
        >>> node = EventLoop(sim, "node", steps=[Cpu(1)])  # seconds, or a distribution
        >>> requests = [sim.process(node.request()) for _ in range(3)]
        >>> sim.run()
        >>> sim.now  # the steps ran sequentially
        3.0
    """

    stage: ClassVar[str] = "cpu"


class Io(Step, frozen=True):
    """An I/O wait, such as a database query, during which the thread is free.

    Examples:
        >>> from foundation_lab import EventLoop, Io, Simulation
        >>> sim = Simulation(seed=1)
        >>> node = EventLoop(sim, "node", steps=[Io(1)])  # seconds, or a distribution
        >>> requests = [sim.process(node.request()) for _ in range(3)]
        >>> sim.run()
        >>> sim.now  # the waits overlapped
        1.0
    """

    stage: ClassVar[str] = "io"


def steps_of(steps: Iterable[Step]) -> tuple[Step, ...]:
    """Return the steps of a request as a tuple.

    Raises:
        ValueError: There are no steps.
        TypeError: `steps` is not iterable, or a step is neither `Cpu` nor `Io`.
    """
    if not isinstance(steps, Iterable):
        raise TypeError(
            f"steps={steps!r} is invalid. Pass a list of Cpu(seconds) and Io(seconds) steps."
        )
    parts = tuple(steps)
    if not parts:
        raise ValueError("An event loop request must have at least one step. Add a Cpu or Io step.")
    for part in parts:
        if not isinstance(part, Cpu | Io):
            message = f"{part!r} is not a valid step. Use Cpu(seconds) or Io(seconds)."
            raise TypeError(message)
        as_distribution(part.time, "time")
    return parts
