"""The active faults of one service, and their effect on its requests."""

from __future__ import annotations

import math
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.errors import ConnectionLost, ConnectionReset
from foundation_lab.faults.fault import KINDS
from foundation_lab.faults.request_faults import (
    ErrorRate,
    Hang,
    Latency,
    LostRequest,
    LostResponse,
    Partition,
    Reset,
)
from foundation_lab.faults.service_faults import (
    CapacityLoss,
    Outage,
    Pause,
    Slowing,
)
from foundation_lab.simulation.kernel.process import Process
from foundation_lab.simulation.kernel.standstill import Standstill
from foundation_lab.simulation.kernel.waiting import FaultWait
from foundation_lab.units.instants import reached

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable

    from foundation_lab.faults.fault import Fault, Injection


_MAX_SLOWDOWN: Final = 1e100
"""Keeps the product of many overlapping slow-downs finite and above 0: services divide by it."""

SLOWING: Final[tuple[type[Fault], ...]] = tuple(
    each for each in KINDS.values() if issubclass(each, Slowing)
)
"""Faults that make work take longer."""

OF_WHOLE_CALLS: Final[tuple[type[Fault], ...]] = (
    ErrorRate,
    Outage,
    Latency,
    Hang,
    LostRequest,
    LostResponse,
    Partition,
)
"""Faults that can be applied to a call without knowing what the service does in it."""

BASIC: Final[tuple[type[Fault], ...]] = (ErrorRate, Outage, *SLOWING)
"""Faults that a service supports with `down`, `slowdown` and `draws_error` alone."""

EVERY: Final[tuple[type[Fault], ...]] = (
    *BASIC,
    Latency,
    Hang,
    Reset,
    LostRequest,
    LostResponse,
    Partition,
    Pause,
    CapacityLoss,
)
"""All faults that a service can support."""


class Impairments:
    """The active faults of one service.

    While `active` is true, a service calls `arrive` before a request takes a slot, and calls
    `serve` instead of waiting for the service time. It then calls `draws_error`, and finally
    `answer` once the slot is free again.

    Args:
        takes: The supported faults. Injecting any other is rejected. Defaults to `BASIC`.

    Attributes:
        active: Whether any fault is active.
        down: Whether an outage is active.
        paused: Whether a pause is active.
        slowdown: Service time multiplier: the product of all active slowdowns.
    """

    def __init__(self, takes: Iterable[type[Fault]] = BASIC) -> None:
        self.takes = tuple(takes)
        self.active = False
        self.down = False
        self.paused = False
        self.slowdown = 1.0
        self._on: list[Injection] = []
        self._standstill: Standstill | None = None

    def add(self, injection: Injection) -> None:
        """Add an active fault."""
        self._on.append(injection)
        self._sum_up()

    def remove(self, injection: Injection) -> None:
        """Remove a fault that has ended."""
        self._on.remove(injection)
        self._sum_up()

    def __bool__(self) -> bool:
        """Return whether any fault is active."""
        return self.active

    # -- stages of a request -------------------------------------------------------------------

    def arrive(self) -> Generator[Any, Any, None]:
        """Delay or lose a request on its way to the service (``yield from``).

        Raises:
            ConnectionLost: The request was lost, and the caller has detected it.
        """
        lost = self.draw_struck(LostRequest, Partition)
        late = self.draw_struck(Latency)
        if lost:
            yield from _wait_for_lost(lost, "request")
        delay = math.fsum(each.fault.draw(each.stream) for each in late)  # type: ignore[attr-defined]
        if delay > 0:
            yield delay
        for each in self._active_faults(Outage, Pause):
            each.strike()

    def serve(self, seconds: float) -> Generator[Any, Any, None]:
        """Serve a request for some seconds, subject to the active faults (``yield from``).

        Raises:
            ConnectionReset: The connection was reset.
        """
        yield from self.wait_for_pauses()
        yield from self.hang()
        yield from self.wait_for_pauses()
        seconds *= self.strike_slowdowns()
        resets = self.resets(seconds)
        instant, reset = min(resets, key=itemgetter(0), default=(seconds, None))
        if reset is not None and not reached(seconds, instant):
            yield instant
            if not reset.ended:
                raise broken(reset)
            seconds -= instant
        yield seconds

    def hang(self) -> Generator[Any, Any, None]:
        """Wait for as long as a fault makes this request hang (``yield from``)."""
        for each in self.draw_struck(Hang):
            released = each.fault.release  # type: ignore[attr-defined]
            if not released:
                yield FaultWait(each.sim, f"an answer from {each.subject}, where the request hangs")
            elif not each.ended:
                yield each.over

    def strike_slowdowns(self) -> float:
        """Emit the events of the slow-downs for work that begins now, and return their factor."""
        for each in self._active_faults(Slowing):
            each.strike()
        return self.slowdown

    def strike_pauses(self) -> None:
        """Emit an event for each pause that has not struck yet, because it now delays work."""
        for each in self._active_faults(Pause):
            if not each.has_struck:
                each.strike_all([each.sim.telemetry.main])

    def wait_for_pauses(self) -> Generator[Any, Any, None]:
        """Wait until no pause is on (``yield from``)."""
        while paused := self._active_faults(Pause):
            yield paused[0].over

    def draws_error(self) -> bool:
        """Return whether an active error rate makes this request fail."""
        return bool(self.draw_struck(ErrorRate))

    def answer(self) -> Generator[Any, Any, None]:
        """Deliver or lose an answer on its way to the caller (``yield from``).

        Raises:
            ConnectionLost: The answer was lost, and the caller has detected it.
        """
        lost = self.draw_struck(LostResponse, Partition)
        if lost:
            yield from _wait_for_lost(lost, "answer")

    def resets(self, seconds: float) -> list[tuple[float, Injection]]:
        """Return the resets that hit this request, each with its time in seconds of service.

        Args:
            seconds: The service time, or infinity if it is unknown. If it is infinity, a reset at a
                random point of the service time is returned with an infinite time.
        """
        return [
            (each.fault.instant(each.stream, seconds), each)  # type: ignore[attr-defined]
            for each in self._active_faults(Reset)
            if each.draws()
        ]

    def draw_struck(
        self, *kinds: type[Fault], since: tuple[float, int] = (-math.inf, 0)
    ) -> list[Injection]:
        """Draw which faults of these kinds hit the request, emit their events, and return them.

        Only faults that began after `since` count; `since` is a pair of a virtual time and an
        event's sequence number.
        """
        found = self._active_faults(*kinds)
        struck = [each for each in found if each.began > since and each.draws()]
        for each in struck:
            each.strike()
        return struck

    # -- the service as a whole ----------------------------------------------------------------

    def places(self, capacity: int) -> int:
        """Return how many slots of a capacity remain: none during a pause."""
        if self.paused:
            return 0
        lost = sum(each.fault.lost_of(capacity) for each in self._active_faults(CapacityLoss))  # type: ignore[attr-defined]
        return max(0, capacity - lost)

    def hold(self, working: Iterable[Process]) -> None:
        """Suspend the processes in service when a pause begins; resume them after the last one."""
        if self._standstill is None and self.paused:
            self._standstill = Standstill(self._on[0].sim, working)
        elif self._standstill is not None and not self.paused:
            self._standstill.end()
            self._standstill = None

    # -- private -------------------------------------------------------------------------------

    def _sum_up(self) -> None:
        self.active = bool(self._on)
        self.down = bool(self._active_faults(Outage))
        self.paused = bool(self._active_faults(Pause))
        product = math.prod(each.fault.slowdown for each in self._active_faults(Slowing))  # type: ignore[attr-defined]
        self.slowdown = min(max(product, 1 / _MAX_SLOWDOWN), _MAX_SLOWDOWN)

    def _active_faults(self, *kinds: type[Fault]) -> list[Injection]:
        return [each for each in self._on if isinstance(each.fault, kinds)]


def broken(reset: Injection) -> ConnectionReset:
    """Emit ``fault.struck`` for a reset of the running request, and return its error."""
    reset.strike()
    return ConnectionReset(f"the connection to {reset.subject} was reset")


def _wait_for_lost(lost: list[Injection], what: str) -> Generator[Any, Any, None]:
    """Wait for a lost answer, until the caller detects the loss."""
    first = lost[0]
    limits = [each.fault.detect_after for each in lost]  # type: ignore[attr-defined]
    noticed = [float(limit) for limit in limits if limit is not None]
    if not noticed:
        yield FaultWait(first.sim, f"an answer from {first.subject}: the {what} was lost")
    else:
        yield min(noticed)
    raise ConnectionLost(f"the {what} was lost on its way: no answer from {first.subject}")
