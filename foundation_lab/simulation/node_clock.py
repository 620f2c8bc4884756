"""The clock of a node, which may be wrong.

The recording, timers and deadlines use true virtual time. Caches and rate limiters compute ages
and windows from the clock that they are given, or else from that of their node.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any, ClassVar, Protocol, Self

from foundation_lab.units.quantities import SignedSeconds, converts_arguments

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation


class ReadableClock(Protocol):
    """Interface of the simulation's clock and of clocks that may be wrong."""

    @property
    def now(self) -> float:
        """The time in seconds."""


class NodeClock:
    """A clock that may be wrong: ``true + offset + drift * (true - since)`` for each skew.

    Several skews add up. `now` is the time of day, which jumps when a skew begins or is corrected;
    `monotonic` runs at the same rate and never jumps, like POSIX CLOCK_MONOTONIC.

    Args:
        sim: The simulation.
        name: Name of the clock. The caches and rate limiters on the node of that name read it,
            unless they were given another.
        offset: Seconds by which the clock is fast from the beginning.
        drift: Seconds that the clock gains per second; more than -1.

    Examples:
        >>> from foundation_lab import NodeClock, Simulation
        >>> sim = Simulation(seed=1)
        >>> clock = NodeClock(sim, "a", offset=5, drift=0.5)
        >>> sim.run(until=10)
        >>> clock.now, clock.monotonic
        (20.0, 15.0)
    """

    kind: ClassVar[str] = "clock"

    @converts_arguments
    def __init__(
        self, sim: Simulation, name: str, *, offset: SignedSeconds = 0.0, drift: float = 0.0
    ) -> None:
        if not math.isfinite(offset):
            message = (
                f"offset={offset!r} is invalid for clock {name!r}. Expected a finite number of "
                "seconds."
            )
            raise ValueError(message)
        if not (math.isfinite(drift) and drift > -1):
            raise ValueError(
                f"drift={drift!r} is invalid for clock {name!r}. Expected a number > -1, in "
                "seconds per second."
            )
        self.sim = sim
        self.name = name
        self._skews: dict[str, tuple[float, float, float]] = {"": (offset, drift, sim.now)}
        self._monotonic = sim.now
        self._since = sim.now
        sim.add(self)
        for service in clock_readers(sim, name):
            if service.clock is sim:
                service.clock = self

    @classmethod
    def of(cls, sim: Simulation, node: str) -> Self:
        """Return the clock of a node, which is created on first use."""
        clock = sim.components.get((cls.kind, node))
        return clock if isinstance(clock, cls) else cls(sim, node)

    @property
    def now(self) -> float:
        """Time of day according to the node, in seconds."""
        true = self.sim.now
        return true + math.fsum(
            offset + drift * (true - since) for offset, drift, since in self._skews.values()
        )

    @property
    def error(self) -> float:
        """Seconds by which the clock is fast now."""
        return self.now - self.sim.now

    @property
    def rate(self) -> float:
        """Clock seconds per true second; always above 0."""
        return max(1e-9, 1.0 + math.fsum(drift for _, drift, _ in self._skews.values()))

    @property
    def monotonic(self) -> float:
        """Seconds on a clock that never goes back; starts at the true time of its creation."""
        return self._monotonic + self.rate * (self.sim.now - self._since)

    def lasting(self, seconds: float) -> float:
        """Return how many true seconds pass while the clock advances by `seconds`.

        The result is large enough to advance virtual time, and at most 100 times `seconds`. With
        this cap, a process that waits on an almost stopped clock wakes up and checks again, in case
        the clock has been corrected.
        """
        if seconds <= 0:
            return 0.0
        return max(
            seconds / max(0.01, self.rate), math.nextafter(self.sim.now, math.inf) - self.sim.now
        )

    @converts_arguments
    def skew(self, name: str, offset: SignedSeconds, drift: float) -> None:
        """Skew the clock: by an offset now, and by a drift from now on."""
        self._advance()
        self._skews[name] = (offset, drift, self.sim.now)

    def correct(self, name: str) -> None:
        """Remove a skew; the clock jumps to the time without it."""
        self._advance()
        del self._skews[name]

    @property
    def status(self) -> str:
        """Current error of the clock."""
        return f"{self.error:+g} s"

    def violations(self) -> list[str]:
        """Return a message for each invariant that does not hold."""
        return [] if self.monotonic >= self._monotonic else ["monotonic time went back"]

    # -- private -------------------------------------------------------------------------------

    def _advance(self) -> None:
        self._monotonic = self.monotonic
        self._since = self.sim.now


def clock_here(sim: Simulation) -> NodeClock | None:
    """Return the clock of the node on which services are being created, if it has one yet."""
    clock = sim.components.get((NodeClock.kind, sim.telemetry.running.context.node or ""))
    return clock if isinstance(clock, NodeClock) else None


def clock_readers(sim: Simulation, node: str) -> list[Any]:
    """Return the caches and rate limiters on a node."""
    readers = (each for each in sim.components.values() if each.kind in {"cache", "rate_limiter"})
    return [
        each for each in readers if getattr(each, "node", None) == node and hasattr(each, "clock")
    ]
