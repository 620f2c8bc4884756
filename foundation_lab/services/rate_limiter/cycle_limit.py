"""The cycle limit: new permits at the start of each cycle, which can be reserved in advance."""

from __future__ import annotations

import math
from bisect import bisect_left

from foundation_lab.services.rate_limiter.limits import CLOSE, Reservation, covers, wait_until
from foundation_lab.units.instants import window_number
from foundation_lab.units.quantities import PositiveSeconds, Whole, converts_arguments


class CycleLimit:
    """Cycle limit: issues `limit` new permits at the start of each cycle of `period` seconds.

    The first cycle begins at virtual time 0. A waiting request reserves the first free permits of
    future cycles. Unused permits expire with their cycle. A reservation takes the same time and
    memory however many cycles it spans.

    This follows resilience4j's `AtomicRateLimiter`, with its ``limitForPeriod`` and
    ``limitRefreshPeriod``. Its ``timeoutDuration`` corresponds to the `timeout` of
    `RateLimiter.acquire`. In resilience4j an interrupted request loses its permits, whereas here
    they are returned to their cycles.

    Permits returned by an interrupted request become available to new requests. Existing
    reservations are not moved to an earlier cycle.

    In resilience4j, cycles count from the construction of the limiter, and a request whose permits
    would come too late waits for its whole timeout. Here it is rejected immediately.

    Args:
        limit: Permits per cycle.
        period: Length of a cycle in seconds.

    Examples:
        >>> from foundation_lab import CycleLimit
        >>> cycles = CycleLimit(limit=2, period=10)
        >>> cycles.take(now=3, amount=2)
        >>> cycles.wait_for(now=3, amount=1)
        7
        >>> mine = cycles.reserve(now=3, amount=2)  # all permits of the cycle that begins at 10
        >>> cycles.wait_for(now=3, amount=1)
        17
    """

    @converts_arguments
    def __init__(self, limit: Whole, period: PositiveSeconds) -> None:
        self.limit = limit
        self.period = period
        self._present = 0
        # Free permits in order of time: first cycle, number of cycles, permits of each. A cycle of
        # which some permits are taken has an entry of its own; the last entry is endless.
        self._free: list[tuple[int, float, float]] = [(0, math.inf, float(limit))]

    @property
    def largest(self) -> float:
        """Maximum number of permits that can be granted at once."""
        return self.limit

    def wait_for(self, now: float, amount: float) -> float:
        """Return the seconds until the start of the cycle that completes `amount` permits."""
        self._go_on(now)
        permits = 0.0
        for first, cycles, each in self._free:
            if covers(permits + cycles * each, amount):
                more = max(0, math.ceil((amount - permits) / each) - 1)
                rounded_up = more > 0 and covers(permits + more * each, amount)
                cycle = first + more - rounded_up
                break
            permits += cycles * each
        if cycle <= window_number(now, self.period):
            return 0.0
        return wait_until(now, cycle * self.period)

    def take(self, now: float, amount: float) -> None:
        """Take permits; those that are not available yet are reserved."""
        self.reserve(now, amount)

    def reserve(self, now: float, amount: float) -> Reservation:
        """Reserve the first free permits and return the reservation."""
        self._go_on(now)
        parts: list[tuple[int, int, float]] = []
        while amount > CLOSE:
            first, cycles, each = self._free.pop(0)
            emptied = int(min(cycles, amount // each))
            if emptied:
                parts.append((first, emptied, each))
                amount -= emptied * each
            if emptied < cycles:
                rest = [(first + emptied, cycles - emptied, each)]
                if amount > CLOSE:
                    rest = self._opened(*rest[0], amount)
                    parts.append((first + emptied, 1, amount))
                    amount = 0.0
                self._free[:0] = rest
        return tuple(parts)

    def give_back(self, now: float, reservation: Reservation) -> None:
        """Release reserved permits; later reservations do not move to earlier cycles."""
        self._go_on(now)
        for first, cycles, each in reservation:
            start = max(first, self._present)
            if start < first + cycles:
                place = bisect_left(self._free, (start,))
                left = 0.0
                if self._free[place][0] == start:  # the cycle still has free permits
                    left = self._free.pop(place)[2]
                self._free.insert(place, (start, first + cycles - start, left + each))

    def remaining(self, now: float) -> float:
        """Return the number of remaining permits in the current cycle."""
        self._go_on(now)
        first, _, each = self._free[0]
        return each if first == self._present else 0.0

    def _opened(
        self, first: int, cycles: float, each: float, taken: float
    ) -> list[tuple[int, float, float]]:
        """Return the free permits of an entry after taking `taken` permits of its first cycle."""
        parts = [(first, 1.0, each - taken), (first + 1, cycles - 1, each)]
        return [part for part in parts if part[1] and part[2] > CLOSE]

    def _go_on(self, now: float) -> None:
        """Delete past cycles; they do not return if the clock is set back."""
        present = window_number(now, self.period)
        if present <= self._present:
            return
        self._present = present
        while self._free[0][0] < present:
            first, cycles, each = self._free.pop(0)
            if first + cycles > present:
                self._free.insert(0, (present, first + cycles - present, each))
