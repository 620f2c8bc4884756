"""Computes waiting times in a FIFO queue directly, without running the engine."""

from __future__ import annotations

import math
import struct
import sys
from collections.abc import Iterable, Sequence
from heapq import heapreplace
from typing import Any, Final

from foundation_lab.units.quantities import as_seconds, whole

_FEW_CUSTOMERS: Final = 5000
"""Up to this many customers, a loop is faster than NumPy."""


def waits_in_queue(
    gaps: Iterable[float], services: Iterable[float], servers: int = 1
) -> list[float]:
    """Return how long each customer of a first-in, first-out G/G/c queue waits for a server.

    The queue is empty at time 0 and has no limit, and no customer leaves it early. Each customer
    gets the server that is free first. The waits are computed with the Kiefer-Wolfowitz recursion,
    applied to absolute times.

    The waits are bit-for-bit equal to those of a simulation that uses a `Resource` and timeouts.
    This also holds for one that uses `Slots` and yields delays as plain numbers, unless two times
    differ only by rounding: that simulation treats them as one instant.

    It is fastest with one server and NumPy arrays.

    Args:
        gaps: The seconds between each arrival and the one before it; for the first, since time 0.
        services: The service time of each customer in seconds.
        servers: The number of servers.

    Returns:
        The waits in seconds, without the service times, in order of arrival.

    Raises:
        ValueError: A time is negative, infinite or NaN, the two inputs differ in length, or
            `servers` is not a positive integer.

    Examples:
        >>> from foundation_lab import waits_in_queue
        >>> waits_in_queue(gaps=[0, 1, 1], services=[3, 3, 3])
        [0.0, 2.0, 4.0]
        >>> waits_in_queue(gaps=[0, 1, 1], services=[3, 3, 3], servers=2)
        [0.0, 0.0, 1.0]
    """
    servers = whole("servers", servers)
    gaps, services = _seconds("gaps", gaps), _seconds("services", services)
    if len(gaps) != len(services):
        raise ValueError(
            f"gaps and services must have the same length, got {len(gaps)} gaps and "
            f"{len(services)} services."
        )
    # Importing NumPy would take longer than it saves, and the light installation lacks it.
    if servers == 1 and len(gaps) > _FEW_CUSTOMERS and "numpy" in sys.modules:
        waits = _waits_by_busy_period(gaps, services)
        if waits is not None:
            return waits
    return _waits_in_turn(gaps, services, min(servers, len(gaps)))


def _waits_in_turn(gaps: Sequence[float], services: Sequence[float], servers: int) -> list[float]:
    free_at, arrival, waits = [0.0] * servers, 0.0, []
    for gap, service in zip(gaps, services, strict=True):
        arrival += gap
        start = free_at[0]
        if start < arrival:  # noqa: PLR1730  (`max` would double the cost)
            start = arrival
        waits.append(start - arrival)
        heapreplace(free_at, start + service)
    return waits


def _waits_by_busy_period(gaps: Sequence[float], services: Sequence[float]) -> list[float] | None:
    """Return the waits for one server, or ``None`` if rounding hides where a busy period begins.

    Lindley's formula has the waits as differences of sums over all earlier customers. These round
    differently from a simulation, so they serve only to find who arrives at an idle server. From
    each such arrival, the services are then added in order, as a simulation adds them::

        arrivals   1    2    3    9   10
        services   2    2    1    3    1
        steps      1   +2   +2    9   +3
        starts     1    3    5    9   12
    """
    import numpy as np  # noqa: PLC0415  (the light installation lacks it)

    with np.errstate(all="ignore"):  # like floats, the sums may overflow without a warning
        arrivals, durations = (
            np.frombuffer(_packed(gaps)).cumsum(),
            np.frombuffer(_packed(services)),
        )
        steps = np.concatenate([[0.0], durations[:-1]])
        idle_time = arrivals - steps.cumsum()
        firsts = np.flatnonzero(idle_time >= np.maximum.accumulate(idle_time))
        lengths = np.diff(firsts, append=len(arrivals))
        steps[firsts] = arrivals[firsts]

        # Periods whose lengths have the same number of bits are the columns of one matrix.
        starts, bits = np.empty_like(steps), np.frexp(lengths)[1]
        for size in np.flatnonzero(np.bincount(bits)):
            periods = np.flatnonzero(bits == size)
            rows = np.arange(lengths[periods].max())[:, np.newaxis]
            customers, is_inside = firsts[periods] + rows, rows < lengths[periods]
            sums = steps.take(customers, mode="clip").cumsum(axis=0)
            starts[customers[is_inside]] = sums[is_inside]

        if not np.array_equal(starts[1:], np.maximum(arrivals[1:], (starts + durations)[:-1])):
            return None
        waits: list[float] = (starts - arrivals).tolist()
    return waits


def _packed(values: Sequence[float]) -> bytes | memoryview:
    """Return the bytes of floats; `struct` reads a list in half the time that NumPy takes."""
    if isinstance(values, memoryview):
        return values
    return struct.pack(f"{len(values)}d", *values)


def _seconds(argument: str, values: Any) -> Sequence[float]:
    """Return the values as floats, or raise `ValueError` for the first that is not a duration."""
    if getattr(getattr(values, "dtype", None), "kind", None) in {"f", "i", "u"}:
        import numpy as np  # noqa: PLC0415  (the light installation lacks it)

        array = np.asanyarray(values)
        is_plain = type(array) is np.ndarray and array.ndim == 1 and array.dtype.kind != "O"
        if is_plain and ((array >= 0) & (array < math.inf)).all():
            return array.astype(float).data  # type: ignore[no-any-return]  # a view of floats
        values = values.tolist()
    found = values if type(values) is list else list(values)
    if set(map(type, found)) == {float} and min(found) >= 0 and math.isfinite(sum(found)):
        return found
    return [_checked(f"{argument}[{index}]", value) for index, value in enumerate(found)]


def _checked(argument: str, value: Any) -> float:
    found = as_seconds(value)
    if found is None or not 0 <= found < math.inf:
        raise ValueError(
            f"{argument}={value!r} is invalid. Expected a finite number of seconds >= 0."
        )
    return found
