"""Arrival times from a coarse clock, such as the whole seconds of an access log.

Such a clock gives the same time to all requests of a tick. Replayed at these times, they would
arrive as a burst in each tick, and wait in queues that the real system never had. The remedy is to
move each request to a random time within its tick. Given the number of requests in each tick, that
is how a Poisson process places them. Real bursts that are shorter than a tick cannot be recovered.
"""

from __future__ import annotations

from typing import Any, Final, NamedTuple

import numpy as np

Numbers = np.ndarray[Any, Any]

_MICROSECONDS: Final = 10**6
"""Times are compared in microseconds, the finest unit that floats of seconds since 1970 hold."""

_NANOSECONDS: Final = 10**9

_TICKS: Final = (86_400, 3600, 1800, 900, 600, 300, 60, 30, 15, 10, 5, 1, 0.1, 0.01, 0.001)
"""The seconds to which clocks and exports round, the coarsest first."""

_NAMES: Final = {86_400: "days", 3600: "hours", 60: "minutes", 1: "seconds", 0.001: "milliseconds"}

_MOSTLY_DISTINCT: Final = 0.98
"""If this share of the times is distinct, the few simultaneous arrivals form no queue."""

_MOSTLY_DISTINCT_MILLISECONDS: Final = 0.5
"""The same for milliseconds. Healthy logs have pairs of equal ones, and those change nothing."""

_MOST_CHANCE: Final = 0.02
"""A tick above a second is rejected if whole seconds would fit it with more than this chance."""


class Spread(NamedTuple):
    """The seconds to add to each of some times, and the tick of the clock that recorded them."""

    offsets: Numbers
    tick: float

    @property
    def text(self) -> str:
        """What was done, for a note."""
        return f"times are {resolution_text(self.tick)}, so arrivals were spread within them"


def spread_of(seconds: Numbers) -> Spread | None:
    """Return offsets that spread times within their ticks; ``None`` if the clock is fine enough.

    Times of the same tick keep their order, which may decide whether a cache has a key.

    >>> spread_of(np.array([7.0, 7.0, 8.0])).text
    'times are whole seconds, so arrivals were spread within them'
    """
    tick = coarse_tick(seconds)
    if tick is None:
        return None

    drawn = random_nanoseconds(len(seconds), tick) / _NANOSECONDS
    tick_numbers = np.round((seconds - seconds[0]) / tick)
    by_position = np.argsort(tick_numbers, kind="stable")
    by_draw = np.lexsort((drawn, tick_numbers))
    offsets = np.empty(len(seconds))
    offsets[by_position] = drawn[by_draw]
    return Spread(offsets, tick)


def coarse_tick(seconds: Numbers) -> float | None:
    """Return the tick of a clock in seconds, if it is so coarse that many times are equal."""
    if not len(seconds):
        return None
    elapsed = np.round((seconds - seconds[0]) * _MICROSECONDS)
    distinct = np.unique(elapsed)
    tick = next((each for each in _TICKS if _fits(distinct, each)), None)
    if tick is None:
        return None

    enough = _MOSTLY_DISTINCT_MILLISECONDS if tick == _TICKS[-1] else _MOSTLY_DISTINCT
    return tick if len(distinct) < enough * len(seconds) else None


def random_nanoseconds(count: int, tick: float) -> Numbers:
    """Return times within a tick. They belong to the data, so every seed of a run has the same."""
    random = np.random.default_rng(0)  # noqa: TID251  (a fixed seed; no simulation runs here)
    return random.integers(round(tick * _NANOSECONDS), size=count)


def resolution_text(tick: float) -> str:
    """Return ``whole seconds``, or ``multiples of 0.1 s``."""
    return f"whole {_NAMES[tick]}" if tick in _NAMES else f"multiples of {tick:g} s"


def _fits(microseconds: Numbers, tick: float) -> bool:
    """Return whether distinct times, of which one is 0, are multiples of a tick."""
    if (microseconds % round(tick * _MICROSECONDS)).any():
        return False
    if tick <= 1:
        return True
    chance = (1 / tick) ** (len(microseconds) - 1)
    return chance <= _MOST_CHANCE
