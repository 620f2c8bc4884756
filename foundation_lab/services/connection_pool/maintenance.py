"""Background work of a pool: housekeeping, opening, retiring and checking connections.

Housekeeping periodically closes connections that were idle for too long, and requests new ones if
too few are idle. Source: HikariCP 7, ``HikariPool.HouseKeeper``.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Final

from foundation_lab.services.connection_pool.connection import PhysicalLink, retire_at
from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.units.instants import passed, window_number

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from foundation_lab.services.connection_pool.open_connections import OpenConnections
    from foundation_lab.services.connection_pool.options import Connecting, PoolOptions
    from foundation_lab.simulation.engine import Simulation


def next_round(now: float, since: float, period: float) -> float:
    """Return the next housekeeping time: the first `since` + n * `period` that is after `now`.

    >>> next_round(now=60.0, since=0.0, period=30.0), next_round(now=61.5, since=1.0, period=30.0)
    (90.0, 91.0)
    """
    return since + (window_number(now - since, period) + 1) * period


def idle_beyond(
    idle: Iterable[PhysicalLink], number: int, now: float, idle_timeout: float
) -> list[PhysicalLink]:
    """Return up to `number` connections that were not used for more than `idle_timeout` seconds.

    `idle` begins with the least recently used connection.
    """
    return list(
        islice((link for link in idle if passed(link.used + idle_timeout, now)), max(number, 0))
    )


@dataclass(eq=False)
class HouseKeeper:
    """Runs housekeeping at fixed intervals, but only while there may be work to do.

    A permanent timer would prevent a simulation from ending when nothing else is left to run.

    Attributes:
        period: Seconds between two runs, counted from the creation of this object.
        due: Returns whether there may be work for the next run.
        work: Performs one run.
    """

    sim: Simulation
    period: float
    due: Callable[[], bool]
    work: Callable[[], object]

    def __post_init__(self) -> None:
        self._since = self.sim.now
        self._timer: Timer | None = None

    def look(self) -> None:
        """Schedule the next run if there may be work for it; otherwise cancel it."""
        if not self.due():
            self.stop()
        elif self._timer is None:
            time = next_round(self.sim.now, self._since, self.period)
            self._timer = self.sim.call_at(time, self._round)

    def stop(self) -> None:
        """Cancel the next run."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    # -- private -------------------------------------------------------------------------------

    def _round(self) -> None:
        self._timer = None
        self.work()
        self.look()


# -- Opening in the background ---------------------------------------------------------------------
#
# `ConnectionAdder` models HikariCP's connection adder, a single thread with a queue of requests.
# Each request opens one connection, unless it is no longer needed when the request is processed.
# After a success the adder pauses for 30 ms. After a failure it retries in 10 ms, 20 ms, 40 ms and
# so on up to 5 s, as long as the connection is needed.
# Source: HikariCP 7, ``HikariPool.PoolEntryCreator``.


PAUSE: Final = 0.030
"""Seconds between a successful attempt and the next one."""

FIRST_BACKOFF: Final = 0.010
LONGEST_BACKOFF: Final = 5.0
"""Seconds between a failed attempt and the next one, doubled from the first to the longest."""


class ConnectionAdder:
    """Opens connections in the background, one at a time.

    Args:
        sim: The simulation.
        connecting: Duration and failures of attempts.
        longest: Maximum number of queued requests; further requests are dropped.
        needed: Returns whether one more connection is needed.
        opened: Called after each success, with the virtual time at which the attempt began.
        failed: Called after each failure, with the duration of the attempt in seconds.
    """

    def __init__(
        self,
        sim: Simulation,
        connecting: Connecting,
        *,
        longest: int,
        needed: Callable[[], bool],
        opened: Callable[[float], object],
        failed: Callable[[float], object],
    ) -> None:
        self.longest = longest
        self.queued = 0
        self.connecting = False
        self.failing = False
        self._sim = sim
        self._new = connecting
        self._needed = needed
        self._opened = opened
        self._failed = failed
        self._busy: Timer | None = None
        self._rests_until = sim.now

    def request(self, number: int = 1) -> None:
        """Queue requests for `number` connections."""
        self.queued = min(self.queued + number, self.longest)
        if self._busy is None and self.queued > 0:
            self._busy = Timer(self._sim, max(self._sim.now, self._rests_until), self._next)

    def stop(self) -> None:
        """Drop all requests and abandon the current attempt."""
        self.queued = 0
        self.connecting = False
        if self._busy is not None:
            self._busy.cancel()
            self._busy = None

    # -- private -------------------------------------------------------------------------------

    def _next(self) -> None:
        self._busy = None
        if self.queued:
            self.queued -= 1
            self._attempt(FIRST_BACKOFF)

    def _attempt(self, backoff: float) -> None:
        self._busy = None
        if self._needed():
            self.connecting = True
            end = partial(self._end, self._sim.now, backoff)
            self._busy = self._sim.call_in(self._new.takes(), end)
        else:
            self.request(0)

    def _end(self, began: float, backoff: float) -> None:
        now = self._sim.now
        self.connecting = False
        self.failing = self._new.fails(now)
        if self.failing:
            again = partial(self._attempt, min(LONGEST_BACKOFF, 2 * backoff))
            self._busy = self._sim.call_in(backoff, again)
            self._failed(now - began)
        else:
            self._busy = None
            self._rests_until = now + PAUSE
            self._opened(began)
            self.request(0)


# -- Lifetimes and keepalives ----------------------------------------------------------------------
#
# Source: HikariCP 7, ``HikariPool.MaxLifetimeTask`` and ``HikariPool.KeepaliveTask``.


KEEPALIVE_VARIANCE: Final = 0.2
"""Largest fraction by which the time between two keepalive checks is shortened."""


class LinkAgeing:
    """Retires connections at the end of their lifetime, and checks idle ones periodically."""

    def __init__(self, sim: Simulation, pool: str, connections: OpenConnections) -> None:
        self._sim = sim
        self._connections = connections
        self._options = connections.options
        self._lifetimes = sim.stream(f"connection_manager.{pool}.lifetime")
        self._intervals = sim.stream(f"connection_manager.{pool}.keepalive")

    @staticmethod
    def wanted(options: PoolOptions) -> bool:
        """Return whether the options limit the lifetime or require keepalive checks."""
        return options.max_lifetime is not None or options.keepalive_time is not None

    def begin(self, link: PhysicalLink) -> None:
        """Start the timers of a new connection."""
        options = self._options
        if options.max_lifetime is not None:
            draw = self._lifetimes.random()
            end = retire_at(link.born, options.max_lifetime, options.lifetime_variance, draw)
            link.lifetime = self._sim.call_at(end, partial(self._retire, link))
        if options.keepalive_time is not None:
            shorter = KEEPALIVE_VARIANCE * self._intervals.random()
            self._schedule_check(link, options.keepalive_time * (1 - shorter))

    # -- private -------------------------------------------------------------------------------

    def _retire(self, link: PhysicalLink) -> None:
        """Close a connection now if it is idle, otherwise when it is returned."""
        connections = self._connections
        link.ending = "max_lifetime"
        if connections.spare > 0 and link in connections.idle:
            connections.evict(link, "max_lifetime")

    def _schedule_check(self, link: PhysicalLink, interval: float) -> None:
        link.heartbeat = self._sim.call_in(interval, partial(self._check, link, interval))

    def _check(self, link: PhysicalLink, interval: float) -> None:
        """Check a connection if it is idle; it cannot be checked out during the check."""
        connections = self._connections
        if link not in connections.idle or not connections.slots.try_acquire():
            self._schedule_check(link, interval)
            return
        connections.idle.remove(link)
        connections.checking += 1
        took = self._options.check.takes(link, connections.checks)
        link.heartbeat = self._sim.call_in(took, partial(self._check_ended, link, took, interval))

    def _check_ended(self, link: PhysicalLink, took: float, interval: float) -> None:
        connections = self._connections
        connections.checking -= 1
        if not self._options.check.passed(link, took):
            link.ending = "invalid"
        self._schedule_check(link, interval)
        reason = connections.put(link)
        if reason is not None:
            connections.request_another()
            connections.emit_evicted(link, reason)
