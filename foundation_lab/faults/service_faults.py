"""Faults of a whole service: outages, pauses, slow-downs and losses of capacity."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import ClassVar

from foundation_lab.faults.fault import (
    Impairment,
    Injection,
    Wrong,
    number_is_wrong,
    share_is_wrong,
)
from foundation_lab.telemetry.fault_kinds import SLOWDOWN, Traits
from foundation_lab.units.quantities import Positive, PositiveShare, ShareBelowOne, Whole


class Outage(Impairment, frozen=True, kw_only=True):
    """Makes a service reject all new requests and drop those in service.

    Queued requests are dropped too, and all affected requests fail with `ServiceDown`. The service
    is down while any outage is active.

    Examples:
        >>> from foundation_lab import Backend, Once, Outage, Simulation, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Outage(), when=Once(at=0.5))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('error', 0.5)
    """

    kind: ClassVar[str] = "outage"

    def take_effect(self, injection: Injection) -> None:
        """Drop the requests in service."""
        injection.strike_all()
        Impairment.take_effect(self, injection)


class Pause(Impairment, frozen=True, kw_only=True):
    """Suspends all work until the fault ends, like a stop-the-world garbage collection or SIGSTOP.

    Requests in service are delayed by the length of the pause, and new requests are queued. Work
    that is due to finish exactly when the pause begins still finishes.

    A paused backend has 0 slots, and callers' timeouts keep running. The service is paused while
    any pause is active. A pause affects the machine, so it outlasts a crash and a restart.

    A paused agent runs none of its code; see `Agent.pause`.

    Examples:
        >>> from foundation_lab import Backend, Pause, Simulation, Window, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, Pause(), when=Window(start=0.5, duration=10))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('ok', 11.0)
    """

    kind: ClassVar[str] = "pause"

    def take_effect(self, injection: Injection) -> None:
        """Suspend the service."""
        injection.strike_all()
        Impairment.take_effect(self, injection)


class Slowing(Impairment, frozen=True, kw_only=True):
    """Base class of faults that lengthen services begun under them; their factors multiply."""

    traits: ClassVar[Traits] = SLOWDOWN

    @property
    def slowdown(self) -> float:
        """The factor by which service times grow."""
        return 1.0


class SlowDown(Slowing, frozen=True, kw_only=True):
    """Increases service times.

    It applies to work that starts during the fault. Overlapping factors are multiplied.

    Attributes:
        factor: Service time multiplier.

    Examples:
        >>> from foundation_lab import Backend, Simulation, SlowDown, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, SlowDown(factor=3))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('ok', 3.0)
    """

    kind: ClassVar[str] = "slow_down"

    factor: Positive

    @property
    def slowdown(self) -> float:
        """The factor by which service times grow."""
        return self.factor

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from number_is_wrong("factor", self.factor)


class SlowNode(SlowDown, frozen=True, kw_only=True):
    """Slows down a machine, increasing the service times of all services on it.

    Examples:
        >>> from foundation_lab import Backend, Node, Simulation, SlowNode, inject, request
        >>> sim = Simulation(seed=1)
        >>> with sim.telemetry.context(node="a"):
        ...     db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, Node("a"), SlowNode(factor=3))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('ok', 3.0)
    """

    kind: ClassVar[str] = "slow_node"


class CpuStress(Slowing, frozen=True, kw_only=True):
    """Consumes a fraction of the CPU, which increases service times.

    It is equivalent to a `SlowDown` with a factor of ``1 / (1 - share)``.

    Attributes:
        share: Fraction of the CPU to consume. At 0.75, service times are four times as long.

    Examples:
        >>> from foundation_lab import Backend, CpuStress, Simulation, inject, request
        >>> sim = Simulation(seed=1)
        >>> db = Backend(sim, "db", service_time=1)
        >>> ids = inject(sim, db, CpuStress(share=0.75))
        >>> sim.run(sim.process(request(sim, "web", db.request))), sim.now
        ('ok', 4.0)
    """

    kind: ClassVar[str] = "cpu_stress"

    share: ShareBelowOne

    @property
    def slowdown(self) -> float:
        """The factor by which service times grow."""
        return 1 / (1 - self.share)

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        yield from share_is_wrong("share", self.share, one=False)


class CapacityLoss(Impairment, frozen=True, kw_only=True):
    """Removes slots from a backend, pool or bulkhead. Busy slots are removed once released.

    Overlapping losses add up, to at most the full capacity.

    Attributes:
        places: Number of slots to remove. Alternatively, set `share`.
        share: Fraction of slots to remove, rounded up to whole slots. Alternatively, set `places`.

    Examples:
        >>> from foundation_lab import Bulkhead, CapacityLoss, Simulation, inject
        >>> sim = Simulation(seed=1)
        >>> reports = Bulkhead(sim, "reports", max_concurrent=10)
        >>> ids = inject(sim, reports, CapacityLoss(share=0.25))
        >>> sim.run(until=1)
        >>> reports.max_concurrent
        7
    """

    kind: ClassVar[str] = "capacity_loss"

    places: Whole | None = None
    share: PositiveShare | None = None

    def lost_of(self, places: int) -> int:
        """Return how many slots are removed from a capacity of `places`."""
        if self.places is not None:
            return self.places
        return math.ceil(places * (self.share or 0.0) - 1e-9)

    def wrong(self) -> Iterator[Wrong]:
        """Return the invalid parameters."""
        if self.places is None and self.share is None:
            yield "places", None, "Set either places or share."
        elif self.places is not None and self.share is not None:
            yield (
                "share",
                self.share,
                f"It cannot be combined with places={self.places!r}. Set only one of them.",
            )
        elif self.share is not None:
            yield from share_is_wrong("share", self.share, zero=False)
        elif self.places is not None and not (isinstance(self.places, int) and self.places >= 1):
            yield "places", self.places, "Expected an integer >= 1."
