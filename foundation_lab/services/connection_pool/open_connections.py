"""The open connections of a pool, and the slots that limit how many are in use.

If callers open connections, there is one slot for each connection that may be open. If the pool
opens them, there is one slot for each open connection, so a request that waits for a slot waits
until a connection is returned or added.
"""

from __future__ import annotations

from bisect import insort
from collections import deque
from operator import attrgetter
from typing import TYPE_CHECKING

from foundation_lab.services.connection_pool.connection import PhysicalLink
from foundation_lab.services.connection_pool.maintenance import (
    ConnectionAdder,
    HouseKeeper,
    LinkAgeing,
    idle_beyond,
)
from foundation_lab.simulation.resources.slots import Slots
from foundation_lab.telemetry import events

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from foundation_lab.services.connection_pool.options import PoolOptions
    from foundation_lab.simulation.component import Owner
    from foundation_lab.simulation.engine import Simulation


class OpenConnections:
    """The open connections of a pool; each restart of the pool creates a new instance.

    Attributes:
        needs_upkeep: Whether taking or returning a connection may require housekeeping or close it.
            If not, the pool returns connections to `idle` directly.
        is_simple: Whether every idle connection is usable as it is, so that a caller with a slot
            may `pick` one without checks.

    `new_name` returns an id for a new connection, and `holders` the processes and tasks that have
    checked out connections.
    """

    def __init__(
        self,
        sim: Simulation,
        pool: str,
        size: int,
        options: PoolOptions,
        *,
        new_name: Callable[[], str],
        holders: Callable[[], Iterable[Owner]],
    ) -> None:
        self.size = size
        self.options = options
        self.background = options.background
        self.min_idle = options.idle_at_least(size)
        self.draining = False
        self.closed = False
        self.invalid_before = sim.now
        self.opening = 0  # number of connections being opened by callers
        self.checking = 0  # number of keepalive checks in progress
        self.links: dict[str, PhysicalLink] = {}
        self.idle: deque[PhysicalLink] = deque()
        self.max_idle = size
        self.slots = Slots(sim, max(1, self.limit), f"a connection of pool {pool!r}", holders)
        self.checks = sim.stream(f"connection_manager.{pool}.validation_time")
        self._sim = sim
        self._pool = pool
        self._new_name = new_name
        self._emit = sim.telemetry.emit
        self._housekeeper = HouseKeeper(
            sim, options.housekeeping_period, self._work_is_due, self._clean_up
        )
        self._adder = ConnectionAdder(
            sim,
            options.connecting,
            longest=size,
            needed=self._needs_another,
            opened=self._add,
            failed=lambda took: self.emit_failed("pool", took),
        )
        self._ageing = LinkAgeing(sim, pool, self) if LinkAgeing.wanted(options) else None
        self.pick = self.idle.popleft if options.order == "fifo" else self.idle.pop
        self.needs_upkeep = self.background or options.idle_timeout is not None
        self.is_simple = not (self.needs_upkeep or options.checks_links)
        if self.background:
            self.slots.resize(0)
            self._fill()
        else:
            self.slots.resize(self.limit)  # 0 while a fault removes all capacity
            for _ in range(self.min_idle):
                self.idle.append(self.new(sim.now))

    # -- state ---------------------------------------------------------------------------------

    @property
    def limit(self) -> int:
        """Maximum number of open connections."""
        return self.size + self.options.max_overflow

    @property
    def connecting(self) -> int:
        """Number of connections being opened."""
        return self.opening + self._adder.connecting

    @property
    def failing(self) -> bool:
        """Whether the last attempt to open a connection in the background failed."""
        return self._adder.failing

    @property
    def over_limit(self) -> bool:
        """Whether more connections are open than allowed, after the size was reduced."""
        if self.background:
            return len(self.links) > self.size
        return self.slots.used > self.slots.capacity

    @property
    def spare(self) -> int:
        """Number of idle connections that are not reserved for a granted request."""
        return self.slots.free if self.background else len(self.idle)

    # -- opening and closing -------------------------------------------------------------------

    def new(self, began: float) -> PhysicalLink:
        """Add and return a new open connection; the caller provides the slot for it."""
        now = self._sim.now
        link = PhysicalLink(self._new_name(), began, now, now)
        self.links[link.name] = link
        if self._ageing is not None:
            self._ageing.begin(link)
        return link

    def emit_opened(self, link: PhysicalLink) -> None:
        """Emit the event that a connection was opened."""
        took = link.born - link.started
        self._emit(events.connection.Opened(self._pool, link.name, took))

    def emit_failed(self, opened_by: str, took: float) -> None:
        """Emit the event that a connection could not be opened."""
        self._emit(events.connection.ConnectFailed(self._pool, opened_by, took))

    def emit_evicted(self, link: PhysicalLink, reason: str) -> None:
        """Emit the event that a connection was closed."""
        age = self._sim.now - link.born
        self._emit(events.connection.Evicted(self._pool, link.name, reason, age))

    def take(self) -> PhysicalLink | None:
        """Remove and return an idle connection, or ``None``; the caller holds a slot."""
        if not self.idle:
            return None
        link = self.pick()
        if self.needs_upkeep:
            self._housekeeper.look()
        return link

    def put(self, link: PhysicalLink) -> str | None:
        """Make a connection idle, or close it if it is not to be kept; release its slot.

        Returns:
            The reason if it was closed, which the caller must report with `emit_evicted`.
        """
        if self.closed:
            self.slots.release()
            return None
        reason = self._reason_to_close(link)
        if reason is not None:
            self.drop(link)
            return reason
        insort(self.idle, link, key=attrgetter("used"))
        self.slots.release()
        self._housekeeper.look()
        return None

    def drop(self, link: PhysicalLink) -> None:
        """Close a connection that is not idle and release its slot; the caller emits the event."""
        self.discard(link)
        if self.background:
            self.slots.resize(self.slots.capacity - 1)
        self.slots.release()
        self._refill()

    def discard(self, link: PhysicalLink) -> None:
        """Close a connection that is not idle but keep its slot; the caller emits the event."""
        del self.links[link.name]
        link.close()

    def evict(self, link: PhysicalLink, reason: str) -> None:
        """Close an idle connection that is not reserved for a granted request."""
        self.idle.remove(link)
        self.discard(link)
        if self.background:
            self.slots.resize(self.slots.capacity - 1)
        self._refill()
        self.emit_evicted(link, reason)

    def invalidate_all(self) -> None:
        """Have all connections replaced before their next use, if the pool has this option.

        This includes connections that are still being opened.
        """
        if self.options.invalidate_all:
            self.invalid_before = self._sim.now

    def request_another(self) -> None:
        """Request a connection for a queued request, unless enough are requested already."""
        if self.background and self.slots.waiting > self._adder.queued:
            self._adder.request()

    # -- size and shutdown ---------------------------------------------------------------------

    def resize(self, size: int) -> None:
        """Change the number of connections to keep; surplus ones in use are closed on return."""
        self.size = self._adder.longest = size
        self.min_idle = self.options.idle_at_least(size)
        self.max_idle = 0 if self.draining else size
        removed = []
        if self.background:
            while self.over_limit and self.slots.free > 0:
                removed.append(self._remove_oldest())
                self.slots.resize(self.slots.capacity - 1)
            if len(self.links) + self._adder.connecting > size:
                self._adder.stop()
            self._fill()
            self._adder.request(self.slots.waiting)
        else:
            while self.idle and (
                self.slots.used + len(self.idle) > self.limit or len(self.idle) > size
            ):
                removed.append(self._remove_oldest())
            self.slots.resize(self.limit)
        self.needs_upkeep, self.is_simple = True, False
        for link in removed:
            self.emit_evicted(link, "resized")
        self._housekeeper.look()

    def drain(self) -> None:
        """Close idle connections now, and the others when they are returned."""
        self.draining = self.needs_upkeep = True
        self.is_simple = False
        self.max_idle = 0
        self._adder.stop()
        self._housekeeper.stop()
        idle = list(self.idle)
        for _ in idle:
            self._remove_oldest()
        if self.background:
            self.slots.resize(self.slots.capacity - len(idle))
        for link in idle:
            self.emit_evicted(link, "drained")

    def close(self) -> None:
        """Drop all connections and stop all background work, because the pool is down."""
        self.closed = True
        self._adder.stop()
        self._housekeeper.stop()
        for link in self.links.values():
            link.close()
        self.links.clear()
        self.idle.clear()

    def violations(self, active: int, busy: int) -> list[str]:
        """Return a message for each invariant that does not hold.

        Args:
            active: Number of checked-out connections.
            busy: Number of callers that are opening or checking a connection.
        """
        broken = self.slots.violations()
        if self.closed:
            return broken
        idle, used = len(self.idle), self.slots.used
        reach = len(self.links) + self.connecting
        if reach > self.limit and not self.over_limit:
            broken.append(
                f"{len(self.links)} open + {self.connecting} connecting exceed {self.limit}"
            )
        if self.over_limit and self.spare > 0:
            broken.append(f"{self.spare} are idle although there are too many")
        taken = active + busy + self.checking
        if taken > used:
            broken.append(f"{active} active, {busy} busy, {self.checking} checked in {used} slots")
        if self.slots.waiting and idle > used - taken:
            broken.append(f"{self.slots.waiting} wait while {idle} are idle")
        if not 0 <= len(self.links) - idle - active <= used - active:
            broken.append(f"{len(self.links)} open, but {active} active and {idle} idle")
        if idle > self.size:
            broken.append(f"{idle} idle, of which {self.size} are kept")
        return broken

    # -- private -------------------------------------------------------------------------------

    def _reason_to_close(self, link: PhysicalLink) -> str | None:
        if self.draining:
            return "drained"
        if link.ending is not None:
            return link.ending
        if self.over_limit:
            return "resized"
        return "overflow" if len(self.idle) >= self.max_idle else None

    def _remove_oldest(self) -> PhysicalLink:
        link = self.idle.popleft()
        self.discard(link)
        return link

    def _refill(self) -> None:
        if not self.draining:
            self._fill()
            self._housekeeper.look()

    # -- opening in the background -------------------------------------------------------------

    def _fill(self) -> None:
        if self.background and not self.closed and len(self.links) < self.size:
            self._adder.request(max(0, self.min_idle - self.spare))

    def _needs_another(self) -> bool:
        spare = self.spare
        wanted = spare < self.min_idle or self.slots.waiting > spare
        return len(self.links) < self.size and wanted

    def _add(self, began: float) -> None:
        link = self.new(began)
        self.idle.append(link)
        self.slots.resize(self.slots.capacity + 1)
        self._housekeeper.look()
        self.emit_opened(link)

    # -- housekeeping --------------------------------------------------------------------------

    def _work_is_due(self) -> bool:
        if self.draining or self.closed:
            return False
        shrinks = self.options.idle_timeout is not None and self.min_idle < self.size
        return (shrinks and len(self.idle) > self.min_idle) or self._lacks_idle()

    def _lacks_idle(self) -> bool:
        return self.background and len(self.links) < self.size and self.spare < self.min_idle

    def _clean_up(self) -> None:
        timeout, now = self.options.idle_timeout, self._sim.now
        if timeout is not None and self.min_idle < self.size:
            number = self.spare - self.min_idle
            for link in idle_beyond(self.idle, number, now, timeout):
                if link in self.idle and self.spare > self.min_idle:  # handlers may change both
                    self.evict(link, "idle_timeout")
        self._fill()
