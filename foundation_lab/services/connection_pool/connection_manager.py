"""The connection manager: a pool of connections, each checked out by one process at a time."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from foundation_lab.distributions.distribution import as_distribution
from foundation_lab.errors import ConnectFailed, ConnectionLost, ServiceDown, TimedOut
from foundation_lab.faults import CapacityLoss, ErrorRate, Impairments, Latency
from foundation_lab.services.connection_pool.connection import CheckedOut, Checkouts, Connection
from foundation_lab.services.connection_pool.open_connections import OpenConnections
from foundation_lab.services.connection_pool.options import Connecting, LinkCheck, PoolOptions
from foundation_lab.services.lease import evict
from foundation_lab.services.service import Health, Service
from foundation_lab.simulation.calls.invocation import error_name, invoke
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.simulation.resources.usage_log import UsageLog
from foundation_lab.telemetry import events
from foundation_lab.telemetry.resource_facts import HOLDING, ResourceFacts
from foundation_lab.units.instants import passed
from foundation_lab.units.quantities import (
    Duration,
    PositiveSeconds,
    Seconds,
    Share,
    Whole,
    WholeOrZero,
    checks_itself,
    converts_arguments,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.faults import Fault
    from foundation_lab.services.connection_pool.options import OpenedBy, Order
    from foundation_lab.simulation.component import Held
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.simulation.kernel.waiting import DescribedWait


class ConnectionManager(Service):
    """A connection pool.

    Checkouts:

    - Each checkout emits exactly one of ``connection_acquired`` and ``connection_failed``.
      Interrupts and outer timeouts count as failures.
    - Ownership of a connection passes to the caller when it is the return value of a hedge, of
      another process or task, or of a timeout that lets abandoned calls keep running (ghost calls).
    - Releasing a connection takes no time, and neither does the reset (rollback) on return.

    With ``opened_by="pool"``, connections are opened as follows:

    - The pool opens one connection at a time. It pauses for 30 ms after a success, and for 10 ms,
      20 ms, 40 ms, … 5 s after failures.
    - The pool needs another connection while the number of idle connections is below `min_idle` or
      below the number of waiting callers.
    - Each waiting caller requests one new connection. Whenever a connection closes, and on each
      housekeeping run, the pool requests enough to reach `min_idle`. At most `size` requests are
      queued, and any more are dropped.
    - Checking out an idle connection does not make the pool open a new one, so only housekeeping
      refills the idle connections after the first checkouts. With ``min_idle=0``, the pool also
      opens no replacement if its last connection is closed on return. A waiting caller then gets a
      connection only when another caller joins the queue. HikariCP does the same.

    Dead connections:

    - If a connection dies in use, the process holding it receives `ConnectionLost` immediately. An
      asyncio task receives the error when it next uses the connection.
    - Without `validation`, using a dead connection fails with `ConnectionLost` before `fn` is
      called. The connection is closed when it is returned.
    - Validation closes dead connections. If the pool is configured so that callers open
      connections, the caller then opens a new one, with no timeout. Otherwise the caller joins the
      back of the queue for the remainder of its `checkout_timeout`.
    - `checkout_timeout` does not interrupt a validation check. If the caller gives up during a
      check, a dead connection is closed immediately, and a live one returns to the pool.
    - A connection cannot be checked out during its keepalive check.
    - When a dead connection is found, `invalidate_all` applies to all connections that started
      connecting before then.

    Retirement:

    - `recycle` is measured from the start of the connection attempt.
    - `recycle`, `idle_timeout`, `alive_bypass` and `leak_threshold` take effect only once they are
      strictly exceeded.
    - A `max_lifetime` of 10 s or less is not randomised.
    - Housekeeping is scheduled relative to the start of the pool, and runs only if there is work to
      do.

    When the pool is killed, callers that hold a connection get `ConnectionLost`. Callers that are
    waiting for, opening or checking a connection get `ServiceDown`. No events are emitted for
    individual connections.

    Invariants: at most ``size + max_overflow`` connections are open or being opened. The exception
    is a pool that has been shrunk, which may exceed this limit while no connection is idle. No
    caller waits while an unreserved connection is idle. Each connection that is in use, being
    opened or being checked occupies one slot of the pool's capacity.

    Differences from HikariCP and SQLAlchemy:

    - HikariCP prefers the connection that a thread used last; the closest setting is
      ``order="lifo"``.
    - HikariCP opens one connection, then waits 100 ms before it fills the pool. Its housekeeping
      also starts 100 ms late. This pool has neither delay.
    - This pool gives a caller a free connection even if the caller's timeout has just expired.
    - If one caller fails to open a connection, the next waiting caller tries. In SQLAlchemy, it
      keeps waiting.

    Args:
        sim: The simulation.
        name: Name of the pool, recorded as `pool_id` in its events.
        size: Number of connections to keep open.
        max_overflow: Number of additional connections that may be opened while all are in use.
        checkout_timeout: Maximum wait for a connection in seconds, or null (``None``) for no limit.
            A connection that becomes available exactly at the timeout is still used.
        health_interval: Seconds between health checks. Disabled by default.
        min_idle: Initial number of idle connections, which the pool also tries to maintain if it
            opens connections itself. Defaults to `size`, or to 0 if callers open the connections
            and connecting takes time or can fail.
        order: Which idle connection is used first: the one returned first (``fifo``) or last
            (``lifo``).
        opened_by: Whether the ``caller`` opens a connection when it needs one, or the ``pool``
            opens connections in the background.
        connect_time: Seconds to open a connection, as a number or a distribution.
        connect_failure: Probability that a connection attempt fails. Alternatively, a function that
            takes the virtual time at which the attempt ends and returns whether it fails. For
            example, ``lambda now: not db.available`` fails while the backend `db` is down.
        validation: Whether to validate connections before use.
        validation_time: Duration of a validation check in seconds, as a number or a distribution.
        validation_timeout: Timeout for a validation check in seconds, after which the connection is
            closed.
        alive_bypass: Skip validation if the connection was used within this many seconds. By
            default, validation is skipped only before the first use.
        invalidate_all: Whether finding one dead connection invalidates all the others, so that each
            is replaced before its next use.
        recycle: Age in seconds after which a connection is replaced before its next use. Disabled
            by default.
        max_lifetime: Age in seconds at which a connection is closed. A connection in use is closed
            when it is returned. Unlimited by default.
        lifetime_variance: Largest fraction by which `max_lifetime` is shortened, drawn at random
            for each connection.
        idle_timeout: Idle time in seconds after which the next housekeeping run closes a
            connection, provided that more than `min_idle` are idle. Disabled by default.
        housekeeping_period: Seconds between housekeeping runs.
        keepalive_time: Seconds between keepalive checks on an idle connection, randomly shortened
            by up to 20%. Disabled by default.
        leak_threshold: Seconds after which a connection still in use is reported as a leak.
            Disabled by default.

    Examples:
        >>> from foundation_lab import ConnectionManager, Simulation, Workload, timestamps
        >>> sim = Simulation(seed=1)
        >>> pool = ConnectionManager(sim, "db", size=2, checkout_timeout=1)
        >>> arrivals = timestamps([0, 0, 0])
        >>> web = Workload(sim, "web", arrivals, lambda: pool.call(lambda: sim.sleep(3)))
        >>> sim.run()
        >>> sim.recording.frame("request.finished").select("time", "error").rows()
        [(1.0, 'CheckoutTimeout'), (3.0, None), (3.0, None)]
    """

    kind: ClassVar[str] = "connection_manager"
    _traits = ("holds", "slows")
    PoolCreated = events.connection.PoolCreated
    ConnectionAcquired = events.connection.ConnectionAcquired
    ConnectionReleased = events.connection.ConnectionReleased
    ConnectionFailed = events.connection.ConnectionFailed
    Timeout = events.connection.Timeout
    Refused = events.connection.Refused
    Delayed = events.connection.Delayed
    Exhausted = events.connection.Exhausted
    PoolHealth = events.connection.PoolHealth
    Opened = events.connection.Opened
    ConnectFailed = events.connection.ConnectFailed
    Evicted = events.connection.Evicted
    LeakDetected = events.connection.LeakDetected
    Resized = events.connection.Resized
    Draining = events.connection.Draining
    possible_faults: ClassVar[tuple[type[Fault], ...]] = (CapacityLoss, ErrorRate, Latency)

    @converts_arguments
    def __init__(
        self,
        sim: Simulation,
        name: str,
        *,
        size: Whole,
        max_overflow: WholeOrZero = 0,
        checkout_timeout: Seconds | None = 30.0,
        health_interval: PositiveSeconds | None = None,
        min_idle: WholeOrZero | None = None,
        order: Order = "fifo",
        opened_by: OpenedBy = "caller",
        connect_time: Duration = 0.0,
        connect_failure: float | Callable[[float], bool] = 0.0,
        validation: bool = False,
        validation_time: Duration = 0.0,
        validation_timeout: PositiveSeconds = 5.0,
        alive_bypass: Seconds | None = None,
        invalidate_all: bool = False,
        recycle: PositiveSeconds | None = None,
        max_lifetime: PositiveSeconds | None = None,
        lifetime_variance: Share = 0.0,
        idle_timeout: PositiveSeconds | None = None,
        housekeeping_period: PositiveSeconds = 30.0,
        keepalive_time: PositiveSeconds | None = None,
        leak_threshold: PositiveSeconds | None = None,
    ) -> None:
        self.leak_threshold = leak_threshold
        options = PoolOptions(
            max_overflow=max_overflow,
            min_idle=min_idle,
            order=order,
            opened_by=opened_by,
            connecting=Connecting(sim, name, connect_time, connect_failure),
            check=LinkCheck(
                as_distribution(validation_time, "validation_time"),
                validation_timeout,
                alive_bypass,
            ),
            validation=validation,
            invalidate_all=invalidate_all,
            recycle=recycle,
            max_lifetime=max_lifetime,
            lifetime_variance=lifetime_variance,
            idle_timeout=idle_timeout,
            housekeeping_period=housekeeping_period,
            keepalive_time=keepalive_time,
        )
        self.size = options.checked_size(size)
        self.max_overflow = options.max_overflow
        self.checkout_timeout = checkout_timeout
        self.options = options
        self._opened = 0
        self.impairments = Impairments(self.possible_faults)
        self._checked_out = CheckedOut()
        self._emptied: DescribedWait | None = None
        self.sim = sim
        self.name = name
        self._emit = sim.telemetry.emit
        self._usage = UsageLog(sim, "pool", name, 0)
        self._begin()
        super().__init__(sim, name, health_interval=health_interval)
        self._created()
        self._is_acquired = sim.telemetry.emitting(events.connection.ConnectionAcquired)
        self._is_released = sim.telemetry.emitting(events.connection.ConnectionReleased)

    # -- checkout and return -------------------------------------------------------------------

    def checkout(self) -> Generator[Any, Any, Connection]:
        """Check out a connection for the running process, waiting if necessary (``yield from``).

        An asyncio task writes ``await sim.do(pool.checkout())``. If the owner ends while it still
        holds the connection, the pool emits ``connection_failed`` and takes the connection back.

        Returns:
            The connection; return it with ``connection.release()`` or use it in a ``with`` block.

        Raises:
            CheckoutTimeout: No connection became available in time.
            ConnectFailed: The caller could not open a connection, or a fault failed the checkout.
            ServiceDown: The pool is down or draining, or went down during the checkout.
        """
        connection = yield from self._checkout()
        connection.watch_owner()
        return connection

    def call(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Call `fn` while holding a connection (``yield from``).

        Returns:
            The result of `fn`.

        Raises:
            CheckoutTimeout: No connection became available in time.
            ConnectFailed: The caller could not open a connection, or a fault failed the checkout.
            ConnectionLost: The connection was dead or died, or the pool went down during the call.
            ServiceDown: The pool is down or draining.
        """
        connection = yield from self._checkout()
        link = connection.link
        try:
            if link.dead:
                self._refuse(connection)
            result = yield from invoke(fn)
            if connection.lost or link.dead:
                raise self._lost(connection)
            return result
        finally:
            self.release(connection)

    def use(self, connection: Connection, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Call `fn`, which uses a checked-out connection (``yield from``); see `Connection.use`."""
        if connection.link.dead and not connection.lost:
            self._refuse(connection)
        if not connection.lost:
            result = yield from invoke(fn)
        if connection.lost or connection.link.dead:
            raise self._lost(connection)
        return result

    def release(self, connection: Connection) -> None:
        """Return a connection to the pool; the first request in the queue gets it.

        If the pool went down after the checkout, the connection is lost already; returning it is
        not an error.

        Raises:
            RuntimeError: The connection was returned before.
        """
        if connection.lost:
            connection.released = True
            return
        if connection.released:
            raise RuntimeError(f"Connection {connection.connection_id!r} was released twice.")
        connection.released = True
        if connection.watching:
            connection.stop_watching()
        leak = self._checked_out.pop(connection)
        if leak is not None:
            leak.cancel()
        connections, link, now = self._connections, connection.link, self.sim.now
        if (
            connections.needs_upkeep
            or link.ending is not None
            or len(connections.idle) >= connections.max_idle
        ):
            self._put(connections, connection)
            return
        link.used = now
        connections.idle.append(link)
        connections.slots.release()
        self._is_released(self.name, connection.name, now - connection.since)

    def reclaim(self, connection: Connection) -> None:
        """Reclaim a connection whose owner ended without returning it."""
        if not (connection.released or connection.lost):
            self._failed(ConnectionLost("its owner ended without releasing it"))
            self.release(connection)

    # -- size, shutdown and failures -------------------------------------------------------------

    @converts_arguments
    def resize(self, size: int) -> None:
        """Change the number of connections to keep open; a restart does not reset it.

        A smaller pool closes surplus idle connections at once, and surplus checked-out connections
        when they are returned. A larger pool serves queued requests at once, or as soon as
        connections are opened.

        Raises:
            ValueError: `size` is not a whole number from 1, or too large.
        """
        self.options.checked_size(size)
        if size == self.size:
            return
        self.size = size
        self.fault_changed()
        self._emit(events.connection.Resized(self.name, size, self.max_overflow))

    def fault_changed(self) -> None:
        """Resize the pool to the capacity that active faults leave."""
        size = self.impairments.places(self.size)
        if self.up and size != self._connections.size:
            self._connections.resize(size)
            self._usage.resize(self._connections.limit)

    @converts_arguments
    @checks_itself("grace")
    def drain(self, grace: Seconds | None = None) -> Generator[Any, Any, None]:
        """Refuse new checkouts, wait until all connections are returned, and stop (``yield from``).

        Queued requests fail with `ServiceDown`. A checkout that is already opening or checking a
        connection continues. If the caller is interrupted, the pool continues to drain.

        Idle connections are closed. The pool stops with the reason ``shutdown``, so a supervisor
        does not restart it. `close` and `stop` do not wait.

        Args:
            grace: Maximum wait in seconds, after which checked-out connections are lost; ``None``
                sets no limit.

        Raises:
            ServiceDown: The pool is down.
        """
        self.require_up()
        connections = self._connections
        if not connections.draining:
            self._emptied = self.sim.wait(f"all connections of pool {self.name!r} to be released")
            connections.slots.fail_all(self._down)
            connections.drain()
            self._emit(events.connection.Draining(self.name, self.active))
            self._check_emptied()
        emptied = self._emptied
        over = TimedOut("the grace period has ended")
        try:
            if emptied is not None and grace is None:
                yield emptied
            elif emptied is not None and grace is not None:
                yield from self.sim.with_timeout(emptied, grace, over)
        except TimedOut as error:
            if error is not over:
                raise
        if self._connections is connections and self.up:
            self.stop()

    def close(self) -> None:
        """Stop the pool at once: checked-out connections are lost, and queued requests fail."""
        self.stop()

    def kill_connection(self, connection_id: str, *, silent: bool = False) -> None:
        """Break a connection between the pool and the server.

        If it is checked out, `ConnectionLost` is raised in its process at this instant. If it is
        idle, the pool notices only when the connection is checked or used.

        Args:
            connection_id: Id of the connection.
            silent: Whether the dead connection gives no response, so that a check of it times out.

        Raises:
            ValueError: No connection with this id is open.
        """
        link = self._connections.links.get(connection_id)
        if link is None:
            raise ValueError(f"Pool {self.name!r} has no open connection {connection_id!r}.")
        if link.dead:
            return
        link.dead, link.silent = True, silent
        connection = self._checked_out.using(link)
        if connection is not None:
            link.ending = "invalid"
            self._connections.invalidate_all()
            message = f"connection {connection_id!r} of pool {self.name!r} died"
            self._checked_out.revoke(connection, message)
            self._failed(ConnectionLost(message))

    def break_idle(self, *, silent: bool = False) -> int:
        """Break all idle connections, as when the server goes away, without emitting an event.

        Args:
            silent: Whether the dead connections stop responding, so that their checks time out.

        Returns:
            The number of idle connections.
        """
        for link in self._connections.idle:
            link.dead, link.silent = True, silent
        return len(self._connections.idle)

    # -- state and health ----------------------------------------------------------------------

    @property
    def min_idle(self) -> int:
        """Number of idle connections that the pool starts with or maintains."""
        return self._connections.min_idle

    @property
    def active(self) -> int:
        """Number of checked-out connections."""
        return len(self._checked_out)

    @property
    def idle(self) -> int:
        """Number of idle connections."""
        return len(self._connections.idle)

    @property
    def connecting(self) -> int:
        """Number of connections being opened."""
        return self._connections.connecting

    @property
    def open(self) -> int:
        """Number of open connections: checked out, idle or being checked."""
        return len(self._connections.links)

    @property
    def free(self) -> int:
        """Number of further checkouts that need not wait for a connection to be returned."""
        return self._connections.slots.free

    @property
    def waiting(self) -> int:
        """Number of queued requests for a connection."""
        return self._connections.slots.waiting

    @property
    def connection_ids(self) -> list[str]:
        """Ids of all open connections, the oldest first."""
        return list(self._connections.links)

    @property
    def status(self) -> str:
        """A short description of the state, such as ``2 active, 3 idle``."""
        if not self.up:
            return "down"
        draining = "draining: " if self._connections.draining else ""
        return f"{draining}{self.active} active, {self.idle} idle"

    def health(self) -> Health:
        """Return the health of the pool.

        Unhealthy: the pool is down, or it has no open connection and the last attempt to open one
        failed. Degraded: requests are queued, the pool is draining, or the last attempt failed.
        """
        failing = self._checkouts.failing or self._connections.failing
        if not self.up or (failing and not self.open):
            return Health.UNHEALTHY
        worse = self.waiting or self._connections.draining or failing
        return Health.DEGRADED if worse else Health.HEALTHY

    def check_health(self) -> Health:
        """Emit ``service.health_check`` and `PoolHealth`, and return the health of the pool."""
        health = super().check_health()
        self._emit(events.connection.PoolHealth(self.name, self.active, self.idle, self.waiting))
        return health

    def metrics(self) -> dict[str, float]:
        """Return the metrics that a health check reports.

        They are ``active``, ``idle``, ``waiting``, ``connecting`` and ``open``.
        """
        return {
            "active": self.active,
            "idle": self.idle,
            "waiting": self.waiting,
            "connecting": self.connecting,
            "open": self.open,
        }

    def held(self) -> list[Held]:
        """Return the checked-out connections and their owners."""
        return self._checked_out.held(self.name)

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        return self._connections.violations(self.active, len(self._checkouts.busy))

    # -- lifecycle -----------------------------------------------------------------------------

    def on_exit(self, reason: str) -> None:
        """Drop all connections and fail all pending checkouts."""
        message = f"pool {self.name!r} went down ({reason})"
        lost, self._checked_out = self._checked_out, CheckedOut()
        self._usage.resize(0)
        for connection in lost:
            self._usage.add(HOLDING, connection.since, self.sim.now)
        self._connections.close()
        self._connections.slots.fail_all(lambda: ServiceDown(message))
        busy = self._checkouts.busy
        for process in busy:
            evict(process, ServiceDown(message), partial(busy.__contains__, process))
        lost.revoke_all(message)
        self._check_emptied()
        for _ in lost:
            self._failed(ConnectionLost(message))

    def on_restart(self) -> None:
        """Start again with new connections."""
        self._begin()
        self._created()

    # -- private -------------------------------------------------------------------------------

    def _resource_facts(self) -> list[ResourceFacts]:
        holding = [connection.since for connection in self._checked_out]
        return [self._usage.facts(waiting=self._connections.slots.arrivals(), holding=holding)]

    def _checkout(self) -> Generator[Any, Any, Connection]:
        if self.impairments.active:
            yield from self._apply_faults()
        sim, connections = self.sim, self._connections
        owner = sim.active_process
        if owner.__class__ is not Process:
            owner = sim.running_process(f"a checkout from pool {self.name!r}")
        if not self.up or connections.draining:
            down = self._down()
            self._refused(down, 0.0)
            self._failed(down)
            raise down
        arrival = now = sim.now
        slots = connections.slots
        waiter = slots.claim()
        if waiter is None and connections.is_simple and connections.idle:
            link = connections.pick()
        else:
            link = yield from self._checkouts.obtain(waiter, owner)
            now = sim.now
        connection = Connection(self, owner, slots, now, link.name, link=link)
        leak = None
        if self.leak_threshold is not None:
            report = partial(self._report_leak, connection)
            leak = Timer(sim, now + self.leak_threshold, report, last=True)
        self._checked_out[connection] = leak
        self._is_acquired(self.name, link.name, now - arrival)
        return connection

    def _apply_faults(self) -> Generator[Any, Any, None]:
        """Delay or fail the checkout if a fault is active."""
        arrival = self.sim.now
        with self.ending_with(events.connection.Refused, only_failure=True):
            yield from self.impairments.arrive()
            if self.up and self.impairments.draws_error():
                error = ConnectFailed(f"pool {self.name!r} could not connect")
                self._failed(error)
                raise error
        if passed(arrival, self.sim.now):
            self._emit(events.connection.Delayed(self.name, self.sim.now - arrival))

    def _refuse(self, connection: Connection) -> None:
        """Raise `ConnectionLost` for a dead connection, and report its death the first time."""
        if connection.link.ending != "invalid":
            connection.link.ending = "invalid"
            self._connections.invalidate_all()
            self._failed(self._lost(connection))
        raise self._lost(connection)

    def _lost(self, connection: Connection) -> ConnectionLost:
        if connection.lost:
            return ConnectionLost(f"pool {self.name!r} went down during the call")
        return ConnectionLost(f"connection {connection.name!r} of pool {self.name!r} is dead")

    def _report_leak(self, connection: Connection) -> None:
        owner, out_for = connection.owner.name, self.sim.now - connection.since
        event = events.connection.LeakDetected(self.name, connection.name, owner, out_for)
        self._emit(event)

    def _put(self, connections: OpenConnections, connection: Connection) -> None:
        """Return a connection to the pool, which may close it."""
        link = connection.link
        link.used = self.sim.now
        reason = connections.put(link)
        self._is_released(self.name, link.name, self.sim.now - connection.since)
        if reason is not None:
            connections.emit_evicted(link, reason)
        self._check_emptied()

    def _begin(self) -> None:
        """Create the connections and the checkout state, at the start and after each restart."""
        self._connections = OpenConnections(
            self.sim,
            self.name,
            self.impairments.places(self.size),
            self.options,
            new_name=self._new_id,
            holders=self._checked_out.owners,
        )
        self._checkouts = Checkouts(self, self._connections)
        self._usage.resize(self._connections.limit)

    def _created(self) -> None:
        self._emit(events.connection.PoolCreated(self.name, self.size, self.max_overflow))

    def _check_emptied(self) -> None:
        """Resume `drain` once no connection is checked out and no checkout is in progress."""
        if self._emptied is None or (self.up and (self._checked_out or self._checkouts.busy)):
            return
        emptied, self._emptied = self._emptied, None
        emptied.succeed()

    def _down(self) -> ServiceDown:
        state = "is draining" if self.up and self._connections.draining else "is down"
        return ServiceDown(f"pool {self.name!r} {state}")

    def _refused(self, error: BaseException, waited: float) -> None:
        outcome = self.sim.outcome_of(error)
        self._emit(events.connection.Refused(self.name, outcome, error_name(error), waited))

    def _failed(self, error: BaseException) -> None:
        self._emit(events.connection.ConnectionFailed(self.name, error_name(error)))

    def _new_id(self) -> str:
        self._opened += 1
        return f"{self.name}-{self._opened}"


# -- Checked-out connections -----------------------------------------------------------------------
