"""Rules of a supervisor: when it restarts which children, and when it gives up.

Source: ``lib/stdlib/src/supervisor.erl`` of Erlang/OTP (``do_restart``, ``add_restart``,
``restart/3``).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from typing import Final, TypeVar

from foundation_lab.units.instants import passed
from foundation_lab.units.quantities import positive, whole

SHUTDOWN: Final = "shutdown"
"""Exit reason of an orderly stop."""

STRATEGIES: Final = ("one_for_one", "one_for_all", "rest_for_one")
RESTARTS: Final = ("permanent", "transient", "temporary")

T = TypeVar("T")


def is_normal(reason: str) -> bool:
    """Return whether an exit reason means an orderly end, not a crash.

    OTP's ``{shutdown, Term}`` is written ``shutdown:term``.

    >>> is_normal("normal"), is_normal("shutdown:done"), is_normal("killed")
    (True, True, False)
    """
    return reason in {"normal", SHUTDOWN} or reason.startswith(f"{SHUTDOWN}:")


def restarts_after(restart: str, reason: str) -> bool:
    """Return whether a child is restarted after an exit; `restart` is one of `RESTARTS`.

    >>> [restarts_after(kind, "shutdown") for kind in RESTARTS]
    [True, False, False]
    >>> [restarts_after(kind, "killed") for kind in RESTARTS]
    [True, True, False]
    """
    return restart == "permanent" or (restart == "transient" and not is_normal(reason))


def affected(strategy: str, children: Sequence[T], child: T) -> list[T]:
    """Return a child and those restarted with it, in the order of their start.

    >>> affected("rest_for_one", ["db", "cache", "web"], "cache")
    ['cache', 'web']
    """
    if strategy == "one_for_one":
        return [child]
    first = 0 if strategy == "one_for_all" else children.index(child)
    return list(children[first:])


class RestartLog:
    """Counts restarts within a sliding window of `period` seconds, and allows `intensity` of them.

    As in OTP, the window includes its boundary: two restarts exactly `period` apart are both in it.

    Raises:
        ValueError: `intensity` is not a whole number from 0, or `period` is not above 0.
    """

    def __init__(self, intensity: int, period: float) -> None:
        self.intensity = whole("intensity", intensity, 0)
        self.period = positive("period", period)
        self._times: deque[float] = deque()

    def add(self, now: float) -> bool:
        """Count a restart; return whether it is allowed."""
        times = self._times
        while times and passed(times[0] + self.period, now):
            times.popleft()
        times.append(now)
        return len(times) <= self.intensity

    def __len__(self) -> int:
        """Return the number of restarts in the window that ends with the last one."""
        return len(self._times)

    def clear(self) -> None:
        """Reset the count."""
        self._times.clear()
