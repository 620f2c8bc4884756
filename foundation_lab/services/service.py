"""Base class of all services: lifecycle, health checks and invariants."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from enum import StrEnum
from inspect import isgeneratorfunction
from itertools import count
from typing import TYPE_CHECKING, Any, ClassVar, Literal

from foundation_lab._user_code.own_code import is_built_in
from foundation_lab.errors import ServiceDown, warn_without_failing
from foundation_lab.faults.impairments import OF_WHOLE_CALLS, SLOWING
from foundation_lab.services.custom.methods import (
    USUAL_CALLS,
    Method,
    declare_entrances,
    guarded,
    mentions,
    methods_of,
)
from foundation_lab.services.custom.open_calls import OpenCalls
from foundation_lab.simulation.calls.invocation import error_name
from foundation_lab.telemetry import events
from foundation_lab.telemetry.callbacks import start_work
from foundation_lab.telemetry.event import Event
from foundation_lab.units.instants import passed
from foundation_lab.units.quantities import PositiveSeconds, converts_arguments

if TYPE_CHECKING:
    from collections.abc import Generator

    from foundation_lab.faults import Fault
    from foundation_lab.simulation.component import Held
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.process import Process

Finished = Callable[[str, str, str | None, float], Event]
"""The class of an event that ends a call; see `Service.ending_with`."""

Trait = Literal["holds", "limits", "refuses", "repeats", "slows"]
"""What a wrapping service does, which the checks of a scenario must know before it runs.

- ``holds``: it has slots, which a step of a server can hold.
- ``limits``: it protects what it wraps from overload.
- ``refuses``: it refuses calls at once in normal operation, for an unknown time.
- ``repeats``: it makes several attempts, so a time limit around it is not that of one attempt.
- ``slows``: it can delay or end a loop of messages.
"""


class Health(StrEnum):
    """Health of a service.

    Examples:
        >>> from foundation_lab import Health, Service, Simulation
        >>> sim = Simulation(seed=1)
        >>> db = Service(sim, "db")
        >>> db.health() is Health.HEALTHY
        True
    """

    HEALTHY = "healthy"
    DEGRADED = "degraded"
    UNHEALTHY = "unhealthy"
    UNKNOWN = "unknown"


class Service:
    """Base class of all services.

    A service is up as soon as it is constructed, and emits ``service.started``. `kill` simulates a
    crash and emits ``service.stopped``. `restart`, usually called by a `Supervisor`, emits
    ``service.restarted``. `stop` performs a graceful shutdown, which may take time: the service
    stays up and `stopping` until `wind_down` has finished.

    Callbacks registered with `when_it_exits` are called after ``service.stopped``. `restart_count`
    is the number of restarts so far.

    To write a custom service, subclass `CustomService`. Subclass `Service` directly only if your
    service takes no calls, or records them with its own event classes. Crashes and call-level
    faults then apply to its `request` and `call` generators, and to any public generator that uses
    `ending_with`.

    Args:
        sim: The simulation.
        name: Name of the service, unique among services of its kind.
        health_interval: Seconds between health checks. Disabled by default.

    Attributes:
        up: Whether the service is up.
        supervisor: Name of the service's supervisor, if any.
        keeps_state: Whether the state at the last stop or crash survives the restart.
        node: The node that the service runs on, taken from the telemetry context in which it was
            constructed.
        stop_time: Duration of a graceful shutdown in seconds. Defaults to 0.

    Examples:
        >>> from foundation_lab import Service, Simulation
        >>> sim = Simulation(seed=1)
        >>> db = Service(sim, "db")
        >>> db.kill("out of memory")
        >>> db.status
        'down'
        >>> db.restart()
        >>> db.status, db.restart_count
        ('up', 1)
    """

    kind: ClassVar[str] = "service"
    Started = events.service.Started
    Stopped = events.service.Stopped
    Restarted = events.service.Restarted
    ServiceHealth = events.service.HealthCheck
    possible_faults: ClassVar[tuple[type[Fault], ...]] = ()
    """Faults that the service supports as `impairments`; in addition, any service can crash."""
    _traits: ClassVar[tuple[Trait, ...]] = ()
    _runs_in_caller: ClassVar[bool] = False
    """Whether it is a policy, such as a retry, which a real system has inside its caller."""

    _is_from_scratch: ClassVar[bool] = False  # a user's class that extends no built-in service
    _has_guarded_calls: ClassVar[bool] = False
    _call_guard: OpenCalls | None = None

    def __init_subclass__(cls, **options: Any) -> None:
        """Declare where calls leave their caller, and make faults act on a user's class."""
        super().__init_subclass__(**options)
        if not cls._runs_in_caller:
            declare_entrances(cls)
        if is_built_in(cls):
            return
        cls._is_from_scratch = set(filter(is_built_in, cls.__mro__)) <= {Service, CountingService}
        cls._guard_methods()

    @converts_arguments
    def __init__(
        self, sim: Simulation, name: str, *, health_interval: PositiveSeconds | None = None
    ) -> None:
        if not name:
            raise ValueError(f"The {self.kind} name must be a non-empty string, got {name!r}.")
        if hasattr(name, "when_it_exits"):  # as in Retry(sim, db), which would wrap nothing
            warn_without_failing(
                f"{type(self).__name__} expects a name as its second argument, got name={name!r}. "
                "Pass a string. To wrap another service, use wrapper.call(service.request)."
            )
        self.sim = sim
        self.name = name
        self.up = True
        self.restart_count = 0
        self.stop_time = 0.0
        self.node = sim.telemetry.running.context.node
        self.keeps_state = False
        self.supervisor: str | None = None
        self._on_exit: list[Callable[[str], object]] = []
        self._winding_down: Process | None = None
        self._guard_calls()
        sim.add(self)
        self._emit = sim.telemetry.emit
        self._emit(events.service.Started(name, self.kind, self.pid))
        if health_interval is not None:
            sim.process(self._watch_health(health_interval), name=f"{name}.health", daemon=True)

    # -- lifecycle -----------------------------------------------------------------------------

    @property
    def pid(self) -> str:
        """Id of the current incarnation; it changes with every restart."""
        return f"{self.kind}:{self.name}:{self.restart_count}"

    @property
    def status(self) -> str:
        """Current state, in a word."""
        return "up" if self._takes_calls else "down"

    @property
    def stopping(self) -> bool:
        """Whether an orderly shutdown is in progress; the service is still up."""
        return self._winding_down is not None

    def stop(self, reason: str = "shutdown") -> None:
        """Shut the service down in an orderly way: at once, or when `wind_down` has finished.

        A service that is down or already stopping is left alone.
        """
        if not self.up or self.stopping:
            return
        work = self.wind_down()
        if work is None:
            self._go_down(reason)
        else:
            self._winding_down = self.sim.process(
                self._wind_down(work, reason), name=f"{self.name}.stop"
            )

    def kill(self, reason: str = "killed", *, durable: bool = False) -> None:
        """Crash the service: everything it holds is lost, and an orderly shutdown is aborted.

        Args:
            reason: The reason to record in ``service.stopped``.
            durable: Whether the service's state, such as the entries of a cache, survives the
                crash.
        """
        self._go_down(reason, durable=durable)

    def restart(self) -> None:
        """Start the service again, as a new incarnation; usually called by a supervisor.

        Raises:
            RuntimeError: The service is up.
            Exception: The start failed: `on_restart` raised a failure. The service stays down.
        """
        if self.up:
            raise RuntimeError(
                f"Cannot restart {self.kind} {self.name!r} while it is up. "
                "Call stop() or kill() first."
            )
        self.restart_count += 1
        self.up = True
        try:
            start_work(self.sim, self.on_restart())
        except self.sim.failures:
            self.up = False
            raise
        self._follow_availability()
        self._emit(events.service.Restarted(self.name, self.kind, self.pid, self.restart_count))

    def when_it_exits(self, call: Callable[[str], object]) -> None:
        """Register a function to call with the reason whenever the service goes down."""
        self._on_exit.append(call)

    # -- health --------------------------------------------------------------------------------

    def health(self) -> Health:
        """Return the current health."""
        return Health.HEALTHY if self._takes_calls else Health.UNHEALTHY

    def metrics(self) -> dict[str, float]:
        """Return the metrics that a health check reports."""
        return {}

    def check_health(self) -> Health:
        """Emit ``service.health_check`` and return the current health."""
        health = self.health()
        self._emit(events.service.HealthCheck(self.name, self.kind, health.value, self.metrics()))
        return health

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        return []

    def held(self) -> list[Held]:
        """Return the slots, permits, connections or tokens that callers hold."""
        return []

    # -- for subclasses ------------------------------------------------------------------------

    def wind_down(self) -> Generator[Any, Any, object] | None:
        """Return the work of an orderly shutdown as a generator; by default a wait of `stop_time`.

        Without work, return ``None``: the service then stops at once.
        """
        return self.sim.sleep(self.stop_time) if self.stop_time else None

    def on_exit(self, reason: str) -> object:  # noqa: ARG002  (for subclasses)
        """Release what the service holds; called after it went down, before ``service.stopped``.

        State is discarded here or in `on_restart`, unless `keeps_state` is true. If either of them
        is a generator or a coroutine, it is started, and the service does not wait for its end.
        """
        return None

    def on_restart(self) -> object:
        """Initialise the new incarnation; called before ``service.restarted`` is emitted.

        A failure raised here aborts the restart.
        """
        return None

    def require_up(self) -> None:
        """Raise an exception if the service is down.

        Raises:
            ServiceDown: The service is down.
        """
        if not self._takes_calls:
            raise ServiceDown(f"{self.kind} {self.name!r} is down")

    def ending_with(self, finished: Finished, *, only_failure: bool = False) -> CallEnd:
        """Return a context manager that emits an event when its block ends, on every path.

        Args:
            finished: An event class with the fields `service_id`, `outcome`, `error` (``None``
                after a success) and `duration` (that of the block), in this order.
            only_failure: Whether to emit nothing if the block raises no exception.
        """
        end = _GuardedCallEnd if self._is_from_scratch and not only_failure else CallEnd
        return end(self, finished, only_failure=only_failure)

    def __repr__(self) -> str:
        """Return the class, name and state on one line."""
        return f"<{type(self).__name__} {self.name!r} {self.status}>"

    # -- the calls of a user's class -----------------------------------------------------------

    @classmethod
    def _guard_methods(cls) -> None:
        cls._has_guarded_calls = False
        for name, method in methods_of(cls).items():
            if not name.startswith("_") and cls._is_call(name, method):
                setattr(cls, name, guarded(name, method))
                cls._has_guarded_calls = True

    @classmethod
    def _is_call(cls, name: str, method: Method) -> bool:
        """Return whether a public method takes calls that no built-in service looks after."""
        if not cls._is_from_scratch or not isgeneratorfunction(method) or hasattr(Service, name):
            return False
        return name in USUAL_CALLS or mentions(method, "ending_with")

    def _guard_calls(self) -> None:
        if not self._has_guarded_calls:
            return
        calls = self._call_guard = OpenCalls(self, OF_WHOLE_CALLS, records=False)
        if not hasattr(self, "fault_changed"):  # otherwise the class applies faults itself
            vars(self).update(impairments=calls.impairments, fault_changed=calls.fault_changed)

    @property
    def _takes_calls(self) -> bool:
        return self.up and (self._call_guard is None or not self._call_guard.impairments.down)

    def _follow_availability(self) -> None:
        """React after the service went down or came up; users override `on_exit` instead."""

    def _how_to_support(self, fault: Fault) -> str:
        """Return the end of a sentence that tells the author of a class how to support a fault."""
        if is_built_in(type(self)) or (self.possible_faults and not self._has_guarded_calls):
            return ""
        if isinstance(fault, OF_WHOLE_CALLS):
            return f" To support this fault, derive {type(self).__name__} from CustomService."
        if isinstance(fault, SLOWING):
            return (
                f" To support this fault, derive {type(self).__name__} from CustomService and "
                "model its service time with 'yield from self.work(seconds)'."
            )
        return (
            " To use this fault, delegate the service's work to a Backend and inject the fault "
            "there."
        )

    # -- private -------------------------------------------------------------------------------

    def _record_transit(
        self, way: Generator[Any, Any, None], held_up: Finished = events.custom_service.HeldUp, /
    ) -> Generator[Any, Any, None]:
        """Take the way to the service or back, and emit an event if a fault holds it up."""
        began = self.sim.now
        with self.ending_with(held_up, only_failure=True):
            yield from way
        if passed(began, self.sim.now):
            self._emit(held_up(self.name, "ok", None, self.sim.now - began))

    def _go_down(self, reason: str, *, durable: bool = False) -> None:
        if not self.up:
            return
        self.up = False
        self.keeps_state = durable
        work, self._winding_down = self._winding_down, None
        self._end_process(work)
        if self._call_guard is not None:
            self._call_guard.drop_all(f"went down ({reason})")
        self._follow_availability()
        start_work(self.sim, self.on_exit(reason))
        self._emit(events.service.Stopped(self.name, self.kind, reason))
        for call in list(self._on_exit):
            start_work(self.sim, call(reason))

    def _wind_down(
        self, work: Generator[Any, Any, object], reason: str
    ) -> Generator[Any, Any, None]:
        yield from work
        if self._winding_down is self.sim.active_process:
            self._winding_down = None
            self._go_down(reason)

    def _stop_after(self, wait: Generator[Any, Any, None]) -> Generator[Any, Any, None]:
        """Wait for something, and then for `stop_time`: the work of some shutdowns."""
        yield from wait
        if self.stop_time:
            yield self.stop_time

    def _end_process(self, process: Process | None) -> None:
        """Interrupt a process of the service; the running one at its next ``yield``."""
        if process is None or not process.is_alive:
            return
        if process is self.sim.active_process:
            self.sim.call_in(0, lambda: self._end_process(process))
        else:
            process.defused = True
            process.interrupt("the service went down")

    def _watch_health(self, interval: float) -> Generator[Any, Any, None]:
        began = self.sim.now
        for number in count(1):
            yield self.sim.at(began + number * interval)  # adding up intervals would drift
            self.check_health()


class CountingService(Service):
    """Base class of services that count their calls in progress, as `in_flight`."""

    in_flight: int

    def metrics(self) -> dict[str, float]:
        """Return the metrics that a health check reports."""
        return {"in_flight": self.in_flight}

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        return [f"{self.in_flight} calls in flight"] if self.in_flight < 0 else []


class CallEnd:
    """Emits the event that ends a call; see `Service.ending_with`."""

    __slots__ = ("_began", "_finished", "_only_failure", "_service")

    def __init__(self, service: Service, finished: Finished, *, only_failure: bool) -> None:
        self._service = service
        self._finished = finished
        self._only_failure = only_failure

    def __enter__(self) -> None:
        self._began = self._service.sim.now

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        if error is None and self._only_failure:
            return
        service, sim = self._service, self._service.sim
        name = None if error is None else error_name(error)
        duration = sim.now - self._began
        sim.telemetry.emit(self._finished(service.name, sim.outcome_of(error), name, duration))


class _GuardedCallEnd(CallEnd):
    """The end of a call at a user's service, which a crash or a fault may turn into a failure."""

    __slots__ = ("_incarnation",)

    def __enter__(self) -> None:
        super().__enter__()
        self._incarnation = self._service.restart_count if self._service.up else None

    def __exit__(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        failure = self._failure(error)
        ending = error if failure is None else failure
        super().__exit__(_type, ending, _traceback)
        part = getattr(self._finished, "call_part", None)
        if isinstance(ending, Exception) and part and part.kind.role == "wrapper":
            self._service.sim.failure_origins.note(self._service, ending, wraps=True)
        if failure is not None:
            raise failure from None

    def _failure(self, error: BaseException | None) -> Exception | None:
        service = self._service
        if service._call_guard is not None and (failure := service._call_guard.failure(error)):
            return failure
        # A block in a coroutine or in a helper's process is not ended early, but must not succeed.
        has_survived = service.up and service.restart_count == self._incarnation
        if error is None and self._incarnation is not None and not has_survived:
            return ServiceDown(f"{service.kind} {service.name!r} went down")
        return None


# -- Outbox ----------------------------------------------------------------------------------------
#
# A service completes all parts of a change before it emits their events, so that the first event
# handler already finds a consistent service. A handler may use the service at once: the events of
# that use are emitted after the pending ones.


class Outbox(deque[Callable[[], object]]):
    """Functions that emit the pending events of a service, in the order of its changes."""

    __slots__ = ()

    def flush(self) -> None:
        """Emit all pending events, in order.

        An event handler may cause a nested call, which emits the remaining events. If a handler
        raises an exception, the remaining events are emitted before it propagates, because their
        changes have been made.
        """
        while self:
            try:
                self.popleft()()
            except BaseException:
                self.flush()
                raise
