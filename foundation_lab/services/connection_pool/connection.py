"""Checked-out connections, the physical connections behind them, and waiting checkouts."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

import msgspec

from foundation_lab.errors import CheckoutTimeout, ConnectFailed, ConnectionLost
from foundation_lab.services.lease import Lease, evict
from foundation_lab.simulation.component import Held
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.telemetry import events
from foundation_lab.units.instants import passed

if TYPE_CHECKING:
    from collections.abc import Callable, Generator

    from foundation_lab.services.connection_pool.connection_manager import ConnectionManager
    from foundation_lab.services.connection_pool.open_connections import OpenConnections
    from foundation_lab.simulation.component import Owner
    from foundation_lab.simulation.kernel.process import Process
    from foundation_lab.simulation.resources.slots import Waiter


class Connection(Lease, eq=False, kw_only=True):
    """A checked-out connection. Use it as a context manager to return it to the pool.

    Attributes:
        link: The physical connection.
        lost: Whether the pool was closed or killed while the connection was checked out.
    """

    link: PhysicalLink
    lost: bool = False

    @property
    def connection_id(self) -> str:
        """The connection's id; the pool never reuses it."""
        return self.name

    @property
    def dead(self) -> bool:
        """Whether the connection to the server is lost, even if the pool has not noticed yet."""
        return self.lost or self.link.dead

    def use(self, fn: Callable[[], Any]) -> Generator[Any, Any, Any]:
        """Call `fn`, which uses the connection (``yield from``).

        Returns:
            The result of `fn`.

        Raises:
            ConnectionLost: The connection was dead, or died during the call.
        """
        pool: Any = self.lender
        return (yield from pool.use(self, fn))


# -- Physical connections --------------------------------------------------------------------------


SPREAD_FROM: Final = 10.0
"""Only lifetimes longer than this, in seconds, are shortened at random.

Source: HikariCP, ``createPoolEntry``.
"""


class PhysicalLink(msgspec.Struct, eq=False):
    """A physical connection, checked out or not. All times are virtual, in seconds.

    Attributes:
        name: Its id, which the pool never reuses.
        started: When opening it began.
        born: When it was open.
        used: When it was last returned; equal to `born` before the first return.
        fresh: Whether it has never been checked out.
        dead: Whether it is broken, which the pool notices only when it is used or checked.
        silent: Whether it gives no response when dead, so that a check of it times out.
        ending: The reason to close it as soon as it is not checked out, or ``None``.
        lifetime: The timer that retires it.
        heartbeat: The timer of the next keepalive check.
    """

    name: str
    started: float
    born: float
    used: float
    fresh: bool = True
    dead: bool = False
    silent: bool = False
    ending: str | None = None
    lifetime: Timer | None = None
    heartbeat: Timer | None = None

    def close(self) -> None:
        """Cancel the timers."""
        for timer in (self.lifetime, self.heartbeat):
            if timer is not None:
                timer.cancel()


def retire_at(born: float, lifetime: float, variance: float, draw: float) -> float:
    """Return the virtual time in seconds at which a connection is retired.

    The lifetime is shortened at random, so that connections opened together are not all closed at
    the same time. Lifetimes up to 10 s are not shortened.

    Source: HikariCP 7, ``HikariPool.createPoolEntry``: the variance is a quarter of the lifetime
    (its ``lifeTimeVarianceFactor`` is 4; it was a fortieth before release 6.1).

    Args:
        born: Virtual time in seconds at which the connection was open.
        lifetime: Maximum lifetime in seconds.
        variance: Largest fraction by which the lifetime is shortened, 0 to 1.
        draw: A random number, uniformly distributed from 0 up to 1.

    >>> retire_at(born=100.0, lifetime=1800.0, variance=0.25, draw=0.5)
    1675.0
    >>> retire_at(born=100.0, lifetime=10.0, variance=0.25, draw=0.5)
    110.0
    """
    spread = lifetime * variance * draw if lifetime > SPREAD_FROM else 0.0
    return born + lifetime - spread


def outdated(
    link: PhysicalLink, now: float, recycle: float | None, invalid_before: float
) -> str | None:
    """Return the reason to replace a connection before its next use, or ``None``.

    - The value of `PhysicalLink.ending`, such as ``max_lifetime``, if it is set.
    - ``invalid``: opening the connection began before `invalid_before`, the time at which another
      connection was found dead.
    - ``recycled``: opening it began more than `recycle` seconds ago.

    Source: SQLAlchemy 2, ``_ConnectionRecord.get_connection``, whose comparisons are strict.

    >>> link = PhysicalLink("db-1", started=0.0, born=1.0, used=1.0)
    >>> outdated(link, now=60.0, recycle=60.0, invalid_before=0.0)
    >>> outdated(link, now=60.5, recycle=60.0, invalid_before=0.0)
    'recycled'
    """
    if link.ending is not None:
        return link.ending
    if link.started < invalid_before:
        return "invalid"
    if recycle is not None and passed(link.started + recycle, now):
        return "recycled"
    return None


# -- Checkouts -------------------------------------------------------------------------------------
#
# A checkout that cannot use an idle connection at once waits in the queue, checks connections,
# replaces unusable ones or opens a new one. If an exception ends it, it releases the slot and the
# connection that it holds.


class Checkouts:
    """Acquires connections for the checkouts of a pool; each restart creates a new instance.

    Attributes:
        busy: Processes that are opening or checking a connection.
        failing: Whether the last attempt of a caller to open a connection failed.
    """

    def __init__(self, pool: ConnectionManager, connections: OpenConnections) -> None:
        self.busy: dict[Process, None] = {}
        self.failing = False
        self._pool = pool
        self._connections = connections
        self._options = pool.options
        self._sim = pool.sim

    def obtain(self, waiter: Waiter | None, owner: Process) -> Generator[Any, Any, PhysicalLink]:
        """Acquire a usable connection, opening or waiting for one if necessary (``yield from``).

        `waiter` is the request in the queue, or ``None`` if `owner` holds a slot already. Errors
        are those of `ConnectionManager.checkout`.
        """
        pool, arrival = self._pool, self._sim.now
        try:
            if waiter is not None:
                yield from self._wait(waiter, pool.checkout_timeout)
            link = yield from self._choose(owner, arrival)
            self._require_open()
        except BaseException as error:  # including the caller's deadline or interrupt
            waited = self._sim.now - arrival
            if isinstance(error, CheckoutTimeout):
                pool._emit(events.connection.Timeout(pool.name, waited, pool.waiting))
            else:
                pool._refused(error, waited)
            pool._failed(error)
            pool._check_emptied()
            raise
        link.fresh = False
        return link

    # -- private -------------------------------------------------------------------------------

    def _choose(self, owner: Process, arrival: float) -> Generator[Any, Any, PhysicalLink]:
        """Return a usable connection. The caller holds a slot, which any exception releases."""
        connections = self._connections
        while True:
            link = connections.take()
            if link is None:
                return (yield from self._open(owner))
            reason = None
            if self._options.checks_links:
                reason = yield from self._reason_to_evict(link, owner)
            if reason is None:
                return link
            if not connections.background:
                connections.discard(link)
                connections.emit_evicted(link, reason)
                return (yield from self._open(owner))
            connections.drop(link)
            connections.emit_evicted(link, reason)
            yield from self._wait_for_another(arrival)

    def _reason_to_evict(
        self, link: PhysicalLink, owner: Process
    ) -> Generator[Any, Any, str | None]:
        """Return the reason not to use a connection, or ``None``, after a check if one is due."""
        options, connections, now = self._options, self._connections, self._sim.now
        reason = outdated(link, now, options.recycle, connections.invalid_before)
        due = options.validation and options.check.due(link, now)
        if reason is not None or not due:
            return reason
        took = options.check.takes(link, connections.checks)
        if took > 0:
            try:
                yield from self._wait_busy(owner, took)
            except BaseException:
                if link.dead:  # as the interrupted check would have found
                    link.ending = "invalid"
                reason = connections.put(link)
                if reason is not None:
                    connections.emit_evicted(link, reason)
                raise
        if options.check.passed(link, took):
            return None
        connections.invalidate_all()
        return "invalid"

    def _open(self, owner: Process) -> Generator[Any, Any, PhysicalLink]:
        """Open a connection in the caller's process."""
        connections, began = self._connections, self._sim.now
        if not self._options.connecting.free:
            connections.opening += 1
            try:
                yield from self._connect(owner)
            except BaseException as error:
                connections.opening -= 1
                connections.slots.release()
                if isinstance(error, ConnectFailed):
                    connections.emit_failed("caller", self._sim.now - began)
                raise
            connections.opening -= 1
        link = connections.new(began)
        connections.emit_opened(link)
        return link

    def _connect(self, owner: Process) -> Generator[Any, Any, None]:
        connecting = self._options.connecting
        yield from self._wait_busy(owner, connecting.takes())
        self.failing = connecting.fails(self._sim.now)
        if self.failing:
            raise ConnectFailed(f"pool {self._pool.name!r} could not open a connection")

    def _wait_busy(self, owner: Process, seconds: float) -> Generator[Any, Any, None]:
        """Wait while holding a slot."""
        self.busy[owner] = None
        try:
            yield seconds
        finally:
            del self.busy[owner]
        self._require_open()

    def _wait(self, waiter: Waiter, timeout: float | None) -> Generator[Any, Any, None]:
        yield from self._connections.slots.wait(
            waiter, timeout, self._timeout_error, self._on_queued
        )

    def _wait_for_another(self, arrival: float) -> Generator[Any, Any, None]:
        """Join the queue again, for the rest of the checkout timeout."""
        connections, limit = self._connections, self._pool.checkout_timeout
        self._require_open()
        if connections.draining:
            raise self._pool._down()
        left = None if limit is None else arrival + limit - self._sim.now
        if left is not None and left < 0:
            raise self._timeout_error()
        waiter = connections.slots.claim()
        if waiter is not None:
            yield from self._wait(waiter, left)

    def _on_queued(self) -> None:
        pool = self._pool
        self._connections.request_another()
        pool._emit(events.connection.Exhausted(pool.name, pool.active, pool.waiting))

    def _require_open(self) -> None:
        """Raise `ServiceDown` if the pool went down, which an event handler may have caused."""
        if self._connections.closed:
            raise self._pool._down()

    def _timeout_error(self) -> CheckoutTimeout:
        pool = self._pool
        return CheckoutTimeout(
            f"no connection of pool {pool.name!r} became free within {pool.checkout_timeout:g} s"
        )


class CheckedOut(dict[Connection, Timer | None]):
    """Checked-out connections, each with the timer that reports a leak, or ``None``."""

    def owners(self) -> list[Owner]:
        """Return the owner of each connection: a process or a task."""
        return [connection.owner for connection in self]

    def held(self, pool: str) -> list[Held]:
        """Return each connection with its owner; `pool` is the name of the pool."""
        return [Held(f"connection {out.name!r} of pool {pool!r}", out.owner) for out in self]

    def using(self, link: PhysicalLink) -> Connection | None:
        """Return the checkout of a physical connection, or ``None`` if it is not checked out."""
        return next((connection for connection in self if connection.link is link), None)

    def revoke(self, connection: Connection, message: str) -> None:
        """Raise `ConnectionLost` in the process that has checked out a connection."""
        evict(connection.owner, ConnectionLost(message), partial(_any_held, [connection]))

    def revoke_all(self, message: str) -> None:
        """Mark all connections as lost, and raise `ConnectionLost` once in each owning process."""
        held: dict[Owner, list[Connection]] = {}
        for connection, leak in self.items():
            connection.lost = True
            connection.stop_watching()
            if leak is not None:
                leak.cancel()
            held.setdefault(connection.owner, []).append(connection)
        for owner, connections in held.items():
            evict(owner, ConnectionLost(message), partial(_any_held, connections))


def _any_held(connections: list[Connection]) -> bool:
    return not all(connection.released for connection in connections)
