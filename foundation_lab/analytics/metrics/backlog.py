"""The one rule by which the work that is left waiting at the end of a run is a backlog."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import numpy as np

if TYPE_CHECKING:
    from foundation_lab.analytics.metrics.ledger import Pieces

_LONGEST_CHANCE_QUEUE: Final = 10
"""A single server at 50 % utilisation has a longer queue than this in one of 2,000 runs."""

_GROWTH: Final = 1.5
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
    return left >= max(usual + _LONGEST_CHANCE_QUEUE, _GROWTH * usual) and built_up >= _BUILT_UP


def is_backlog_in_queue(still_waiting: float, requests: float) -> bool:
    """Return `is_backlog` for the requests in the queue of a resource."""
    return is_backlog(still_waiting, still_waiting / max(requests, 1))


def is_backlog_in_flight(
    *, left: int, mean_age: float, ended: int, mean_duration: float, seconds: float
) -> bool:
    """Return `is_backlog` for the open work of a stream, in a run of so many seconds."""
    arrived_within = 2 * mean_age
    if arrived_within <= mean_duration:  # it has not had the time to end
        return False
    mean_open = (ended * mean_duration + left * mean_age) / seconds  # Little's law
    return is_backlog(left, arrived_within / seconds, mean_open)


def ends_with_backlog(pieces: Pieces, seconds: float) -> bool:
    """Return `is_backlog` for the open ones among some pieces of work."""
    ages, durations = pieces.wait[pieces.is_open], pieces.wait[~pieces.is_open]
    return bool(len(ages)) and is_backlog_in_flight(
        left=len(ages),
        mean_age=float(ages.mean()),
        ended=len(durations),
        mean_duration=float(durations.mean()) if len(durations) else 0.0,
        seconds=seconds,
    )


def has_growing_backlog(pieces: Pieces, start: float, end: float) -> bool:
    """Return whether a period ends with a backlog that far exceeds any in its first half.

    This rules out a backlog that is cleared regularly, as by a batch consumer.
    """
    if end <= start or not ends_with_backlog(pieces, end - start):
        return False
    early = pieces.start[pieces.start < (start + end) / 2]
    in_flight = np.arange(1, len(early) + 1) - pieces.sorted_ends.searchsorted(early, "right")
    return bool(pieces.is_open.sum() >= _GROWTH * in_flight.max(initial=0))
