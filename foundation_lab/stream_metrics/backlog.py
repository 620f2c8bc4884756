"""How much unfinished work is a backlog, rather than ordinary work in service."""

from __future__ import annotations

from typing import Final

SMALLEST_BACKLOG: Final = 10
"""A single server at 50 % utilisation has a longer queue than this in one of 2,000 runs."""

GROWTH: Final = 1.5
"""At a utilisation of exactly 1, a queue grows with the square root of time, and so ends at this
multiple of its mean length. An overloaded queue ends at twice its mean."""

_BUILT_UP: Final = 0.05
"""Work that arrived within a smaller share of the run is a burst. From this share on, it could be
all the work beyond the true p95, which the figures on latency leave out."""


def is_backlog(left: float, built_up: float, usual: float = 0) -> bool:
    """Return whether far more work is left than usual, and has built up over time.

    Args:
        left: The pieces of work that are left.
        built_up: The share of the run in which they arrived.
        usual: How many would be no surprise. That is none for a queue, but work that is open may
            just be in service.
    """
    return left >= max(usual + SMALLEST_BACKLOG, GROWTH * usual) and built_up >= _BUILT_UP


def ends_high(left: int, mean_age: float, ended: int, mean_duration: float, seconds: float) -> bool:
    """Return whether far more work was in flight at the end than on average."""
    arrived_within = 2 * mean_age
    if arrived_within <= mean_duration:  # it has not had the time to end
        return False
    mean_open = (ended * mean_duration + left * mean_age) / seconds  # Little's law
    return is_backlog(left, arrived_within / seconds, mean_open)
