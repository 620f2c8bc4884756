"""The options of a connection manager, validated when it is created."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

import msgspec

from foundation_lab.distributions.distribution import Constant, Distribution, as_distribution
from foundation_lab.simulation.arguments import one_of
from foundation_lab.units.instants import passed
from foundation_lab.units.quantities import many, share, whole

if TYPE_CHECKING:
    import random
    from collections.abc import Callable

    from foundation_lab.services.connection_pool.connection import PhysicalLink
    from foundation_lab.simulation.engine import Simulation


Order = Literal["fifo", "lifo"]
OpenedBy = Literal["caller", "pool"]


class PoolOptions(msgspec.Struct, frozen=True, kw_only=True):
    """How a pool opens, keeps and closes connections; `ConnectionManager` describes each option."""

    max_overflow: int
    min_idle: int | None
    order: Order
    opened_by: OpenedBy
    connecting: Connecting
    check: LinkCheck
    validation: bool
    invalidate_all: bool
    recycle: float | None
    max_lifetime: float | None
    lifetime_variance: float
    idle_timeout: float | None
    housekeeping_period: float
    keepalive_time: float | None

    def __post_init__(self) -> None:
        """Validate the choices and the combinations."""
        one_of("order", self.order, ("fifo", "lifo"))
        one_of("opened_by", self.opened_by, ("caller", "pool"))
        if self.background and self.max_overflow:
            raise ValueError(
                f"max_overflow={self.max_overflow!r} cannot be used with opened_by='pool'. "
                "Increase size and set min_idle instead."
            )
        if not self.background and self.min_idle and not self.connecting.free:
            raise ValueError(
                f"min_idle={self.min_idle!r} has no effect with opened_by='caller', which opens "
                "connections on demand. Set opened_by='pool', or remove min_idle."
            )

    @property
    def background(self) -> bool:
        """Whether the pool opens connections in the background."""
        return self.opened_by == "pool"

    @property
    def checks_links(self) -> bool:
        """Whether an idle connection may have to be checked or replaced before its next use."""
        return self.background or self.validation or self.invalidate_all or self.recycle is not None

    def checked_size(self, size: int) -> int:
        """Return the size of a pool, unless it would open too many connections in advance."""
        idle = self.idle_at_least(whole("size", size))
        many("size" if idle == size else "min_idle", idle, 0)
        return size

    def idle_at_least(self, size: int) -> int:
        """Return how many idle connections a pool of this size starts with or maintains."""
        if self.min_idle is not None:
            return min(self.min_idle, size)
        return size if self.background or self.connecting.free else 0


# -- Time and failures of connecting ---------------------------------------------------------------


class Connecting:
    """Duration and failures of attempts to open a connection.

    `seconds` and `failure` are `connect_time` and `connect_failure` of `ConnectionManager`.
    """

    def __init__(
        self,
        sim: Simulation,
        pool: str,
        seconds: float | Distribution,
        failure: float | Callable[[float], bool],
    ) -> None:
        self.seconds = as_distribution(seconds, "connect_time")
        self.failure = failure if callable(failure) else share("connect_failure", failure)
        self.free = self.seconds == Constant(0.0) and self.failure == 0
        self._times = sim.stream(f"connection_manager.{pool}.connect_time")
        self._failures = sim.stream(f"connection_manager.{pool}.connect_failure")

    def takes(self) -> float:
        """Return the duration of the next attempt in seconds."""
        return self.seconds.sample(self._times)

    def fails(self, now: float) -> bool:
        """Return whether an attempt that ends at `now` fails."""
        if callable(self.failure):
            return bool(self.failure(now))
        return self.failure > 0 and self._failures.random() < self.failure


# -- Validation before checkout --------------------------------------------------------------------


class LinkCheck(msgspec.Struct, frozen=True):
    """When a connection is checked, and how long the check takes.

    Attributes:
        seconds: Distribution of the response time in seconds.
        timeout: Seconds without a response after which the connection counts as dead.
        bypass: Skip the check if the connection was used within this many seconds. With ``None``,
            only the check before the first use is skipped.
    """

    seconds: Distribution
    timeout: float
    bypass: float | None

    def due(self, link: PhysicalLink, now: float) -> bool:
        """Return whether a connection must be checked before its next use.

        Source: HikariCP, ``HikariPool.getConnection`` (last used more than `bypass` seconds ago);
        SQLAlchemy, ``_ConnectionFairy._checkout`` (all but new connections).
        """
        if self.bypass is None:
            return not link.fresh
        return passed(link.used + self.bypass, now)

    def takes(self, link: PhysicalLink, stream: random.Random) -> float:
        """Return the duration of a check in seconds: until the response or the timeout."""
        seconds = self.timeout if link.dead and link.silent else self.seconds.sample(stream)
        return min(seconds, self.timeout)

    def passed(self, link: PhysicalLink, took: float) -> bool:
        """Return whether a check that took `took` seconds succeeded; at the timeout it fails."""
        return not link.dead and took < self.timeout
