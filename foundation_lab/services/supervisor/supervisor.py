"""Supervisor: restarts services that crash, and gives up if they crash too often.

Like the supervisor of Erlang/OTP (``lib/stdlib/src/supervisor.erl``), it is an actor: the exits of
children are queued in a mailbox and handled one at a time. The rules for restarts are in
restart_policy.py.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar, Literal

from foundation_lab.errors import ServiceDown
from foundation_lab.services.service import Health, Service
from foundation_lab.services.supervisor.children import Child, Children, SupervisedChild
from foundation_lab.services.supervisor.restart_policy import (
    SHUTDOWN,
    STRATEGIES,
    RestartLog,
    restarts_after,
)
from foundation_lab.services.supervisor.restarter import CallQueue, Restarter, Termination
from foundation_lab.simulation.arguments import one_of
from foundation_lab.simulation.checks.foreign import warn_if_foreign
from foundation_lab.telemetry import events
from foundation_lab.units.quantities import (
    PositiveSeconds,
    Seconds,
    WholeOrZero,
    converts_arguments,
    positive,
)

if TYPE_CHECKING:
    from collections.abc import Iterable

    from foundation_lab.services.retry.backoff import Backoff
    from foundation_lab.services.supervisor.children import Supervised
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.telemetry.event import Event

AUTO_SHUTDOWNS = ("never", "any_significant", "all_significant")


class Supervisor(Service):
    """An OTP-style supervisor, which restarts crashed services unless they crash too often.

    A restart proceeds as follows:

    1. The child's exit is handled at the same virtual time, after everything else that is due then.
    2. The restart is counted. `period` is inclusive: with intensity 1 and period 5, crashes at 0
       and 5 s exceed the limit.
    3. The affected children are stopped one at a time, in reverse order. Their exits are ignored,
       including crashes not yet handled. With ``one_for_all``, two crashes at the same instant
       therefore count as one restart. With ``rest_for_one``, they count as one only if the child
       that is earlier in the list crashed first.
    4. After `restart_delay`, the affected children are started in order. This includes transient
       children that had exited normally, but not temporary ones.
    5. If a child's `on_restart` raises a failure, this counts as another restart. Later children
       wait until that child has started.

    While the supervisor is waiting for a child to stop, it does not handle other exits, but it does
    handle them during a restart delay. With ``rest_for_one``, if a child earlier in the list
    crashes, that child's restart replaces the pending restart.

    A supervisor that gives up stops its children as `stop` does, and exits with ``shutdown``. If a
    child fails to start while the supervisor itself restarts, the supervisor stays down.

    If a nested supervisor gives up and its parent restarts it, that restart counts towards the
    parent's `intensity`. `kill` kills all children immediately, without a graceful stop.

    Unlike in OTP, times are exact rather than truncated to whole seconds, and the default intensity
    is 3, as in Elixir, rather than 1. The list of children is fixed.

    Args:
        sim: The simulation.
        name: Name of the supervisor.
        children: The supervised services and agents, in start order. By default, a service or agent
            is a ``transient`` child, so that it can be stopped. A nested supervisor is
            ``permanent`` by default, so that it is restarted even when it gives up and exits with
            ``shutdown``.
        strategy: Which children to restart after a crash: only the crashed child (``one_for_one``),
            all children (``one_for_all``), or the crashed child and all children after it
            (``rest_for_one``).
        restart_delay: Seconds between a crash and the restart, or a backoff that sets the delays
            for a child's consecutive restarts. With 0, the child restarts immediately. Each child
            has at most one pending restart.
        stable_time: Uptime in seconds after which a child's backoff is reset. Defaults to `period`.
        intensity: Maximum number of restarts within `period`. A restart of several children counts
            once.
        period: Time window in seconds in which restarts are counted.
        auto_shutdown: Whether the supervisor shuts down when significant children exit and are not
            restarted: ``never``, after the first (``any_significant``) or after the last
            (``all_significant``).

    Raises:
        ValueError: An argument or a child specification is invalid.

    Examples:
        >>> from foundation_lab import Service, Simulation, Supervisor
        >>> sim = Simulation(seed=1)
        >>> db, cache, web = (Service(sim, name) for name in ("db", "cache", "web"))
        >>> root = Supervisor(sim, "root", [db, cache, web], strategy="rest_for_one")
        >>> cache.kill()
        >>> sim.run()
        >>> db.restart_count, cache.restart_count, web.restart_count
        (0, 1, 1)
    """

    kind: ClassVar[str] = "supervisor"
    ChildStarted = events.supervisor.ChildStarted
    ChildExited = events.supervisor.ChildExited
    ChildRestarting = events.supervisor.ChildRestarting
    ChildTerminated = events.supervisor.ChildTerminated
    StartFailed = events.supervisor.StartFailed
    AutoShutdown = events.supervisor.AutoShutdown
    GaveUp = events.supervisor.GaveUp

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        children: Iterable[Supervised | Child],
        *,
        strategy: Literal["one_for_one", "one_for_all", "rest_for_one"] = "one_for_one",
        restart_delay: Seconds | Backoff = 0.0,
        stable_time: PositiveSeconds | None = None,
        intensity: WholeOrZero = 3,
        period: PositiveSeconds = 5.0,
        auto_shutdown: Literal["never", "any_significant", "all_significant"] = "never",
    ) -> None:
        one_of("strategy", strategy, STRATEGIES)
        one_of("auto_shutdown", auto_shutdown, AUTO_SHUTDOWNS)
        if isinstance(restart_delay, int | float):
            positive("restart_delay", restart_delay, zero=True)
        self.strategy = strategy
        self.restart_delay = restart_delay
        self.auto_shutdown = auto_shutdown
        self.intensity = intensity
        self.period = period
        self.stable_time = period if stable_time is None else stable_time
        self._log = RestartLog(intensity, period)
        self._children = Children(name, children, strategy, auto_shutdown)
        self._call_queue = CallQueue(sim)
        self._termination = Termination(sim, self._call_queue, self._terminated)
        self._restarter = Restarter(
            sim,
            self._children,
            self._call_queue,
            self._termination,
            self._log,
            delay=restart_delay,
            stable_time=self.stable_time,
            is_open=lambda: self.up and not self.stopping,
            give_up=self._shut_down,
        )
        self._closing: str | None = None
        super().__init__(sim, name)
        for spec in self._children.specs:
            self._adopt(spec)

    @property
    def children(self) -> list[Any]:
        """The supervised services and agents, in the order of their start."""
        return [child.service for child in self._children]

    # -- life cycle and health -----------------------------------------------------------------

    @property
    def stopping(self) -> bool:
        """Whether an orderly stop is in progress; the supervisor is still up then."""
        return self._closing is not None

    def stop(self, reason: str = SHUTDOWN) -> None:
        """Stop the children, the last one first, each within its time limit; then go down."""
        if not self.up or self.stopping:
            return
        self._close(reason)
        self._terminate_all(reason)

    def on_exit(self, reason: str) -> None:
        """Cancel all pending work, and kill the children, the last one first."""
        self._call_queue.clear()
        self._termination.abandon()
        self._closing = None
        for child in self._children.in_reverse():
            child.cancel_restart()
            child.service.kill(reason)

    def on_restart(self) -> None:
        """Restore the original children, start those that are down, and clear the restart log.

        Raises:
            ServiceDown: A child failed to start; the children before it were killed.
        """
        self._log.clear()
        self._children.children.clear()
        for spec in self._children.specs:
            child = SupervisedChild(spec, self.sim.now)
            self._children.add(child)
            if spec.service.up:
                continue
            try:
                self._restarter.start(child)
            except self.sim.failures as error:
                started = self._children.in_reverse()
                self._children.children.clear()
                for other in started:
                    other.service.kill(SHUTDOWN)
                message = f"supervisor {self.name!r}: its child {spec.name!r} did not start"
                raise ServiceDown(message) from error

    def health(self) -> Health:
        """Return unhealthy if the supervisor is down, degraded if a restart is pending."""
        if not self.up:
            return Health.UNHEALTHY
        return Health.DEGRADED if any(w.restarting for w in self._children) else Health.HEALTHY

    def metrics(self) -> dict[str, float]:
        """Return the numbers of children; as in OTP, all but ``active`` include those now down."""
        children = self.children
        supervisors = sum(child.kind == "supervisor" for child in children)
        return {
            "specs": len(children),
            "active": sum(child.up for child in children),
            "supervisors": supervisors,
            "workers": len(children) - supervisors,
        }

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        restarts = len(self._log)
        if self.up and not self.stopping and restarts > self.intensity:
            return [f"{restarts} restarts, {self.intensity} allowed, and it is up"]
        return []

    # -- decisions -----------------------------------------------------------------------------

    def _exited(self, service: Supervised, reason: str) -> None:
        child = self._children.of(service)
        if not self.up or child is None or self._termination.ended(child):
            return
        cause = self._emit(events.supervisor.ChildExited(self.name, child.name, reason))
        # An event handler may have stopped the supervisor or removed the child.
        still = self.up and not self.stopping and self._children.of(service) is child
        if still and not self._termination.will_stop(child):
            self._call_queue.put(lambda: self._handle_exit(child, reason, cause), child)

    def _handle_exit(self, child: SupervisedChild, reason: str, cause: int) -> None:
        """Restart a child that has exited, or remove it, or shut down, as specified."""
        with self.sim.telemetry.context(cause=cause):
            if restarts_after(child.spec.restart, reason):
                self._restarter.restart(child, reason)
                return
            if child.spec.restart == "temporary":
                self._children.remove(child)
            if not self._children.stays_up_without(child):
                self._shut_down(events.supervisor.AutoShutdown(self.name, child.name))

    def _shut_down(self, why: Event) -> None:
        """Stop as `stop` does, but emit the reason before the first child is stopped."""
        self._close(SHUTDOWN)
        incarnation = self.restart_count
        self._emit(why)
        if self.stopping and self.restart_count == incarnation:  # unless an event handler killed it
            self._terminate_all(SHUTDOWN)

    def _close(self, reason: str) -> None:
        """Enter the stopping state, and cancel pending restarts."""
        self._closing = reason
        self._call_queue.clear()
        for child in self._children:
            child.cancel_restart()

    def _terminate_all(self, reason: str) -> None:
        self._termination.begin(self._children.in_reverse(), lambda: self._go_down(reason))

    def _terminated(
        self, child: SupervisedChild, *, forced: bool, duration: float, was_up: bool
    ) -> None:
        if child.spec.restart == "temporary":
            self._children.remove(child)
        if was_up:
            self._emit(events.supervisor.ChildTerminated(self.name, child.name, forced, duration))

    # -- private -------------------------------------------------------------------------------

    def _adopt(self, spec: Child) -> None:
        warn_if_foreign(self.sim, spec.service)
        child = SupervisedChild(spec, self.sim.now)
        self._children.add(child)
        spec.service.when_it_exits(partial(self._exited, spec.service))
        if spec.service.up:
            self._emit(events.supervisor.ChildStarted(self.name, child.name))
            return
        try:
            self._restarter.start(child)
        except self.sim.failures:
            self._children.remove(child)
            raise
