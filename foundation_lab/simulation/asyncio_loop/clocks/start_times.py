"""The times at which virtual clocks start: never before a time that the program has read.

Modules store the time at import, and caches and rate limiters outlive a test. The first simulation
therefore continues from the real clocks, and each later one from the latest time shown.
"""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from foundation_lab.errors import warn
from foundation_lab.simulation.asyncio_loop.readings import SECOND
from foundation_lab.simulation.patching.dispatch import real

if TYPE_CHECKING:
    from collections.abc import Iterator

UPTIME: Final = 1000
"""The least uptime in a block of virtual time, in seconds; code may treat 0 as "never"."""

LONGEST_LEAD: Final = 2**32 * SECOND
"""How far the clocks may run ahead of the real ones (136 years). Beyond that, floats no longer
resolve microseconds."""


@dataclass
class Times:
    """A time of day and an uptime, in nanoseconds."""

    wall: int = 0
    uptime: int = 0


class History:
    """The times that the clocks of this process have shown.

    Attributes:
        shown: The latest times that any clock has shown.
        planned: The earliest allowed start of the model that is being built; see `preparation`.
        of_the_round: The latest times shown inside `same_start`; ``None`` outside of it.
        lead_of_test: How far the running test's own clocks are ahead of the real ones.
        starts: The number of starts so far.
        date_readings: How often the time of day was read.
    """

    def __init__(self) -> None:
        self.shown = Times()
        self.planned: Times | None = None
        self.of_the_round: Times | None = None
        self.lead_of_test = Times()
        self.starts = 0
        self.date_readings = 0

    def note_wall(self, count: int) -> None:
        """Remember that a clock has shown a time of day."""
        for latest in (self.shown, self.of_the_round):
            if latest is not None and latest.wall < count:
                latest.wall = count

    def note_uptime(self, count: int) -> None:
        """Remember that a clock has shown an uptime."""
        for latest in (self.shown, self.of_the_round):
            if latest is not None and latest.uptime < count:
                latest.uptime = count

    def earliest(self) -> Times:
        """Return the earliest times that a clock may show from now on."""
        now = present()
        if max(self.shown.wall - now.wall, self.shown.uptime - now.uptime) > LONGEST_LEAD:
            self.shown = Times()
            warn(
                "earlier simulations have moved the virtual clocks more than a century ahead, so "
                "they go back to the present. Create caches and rate limiters anew",
                RuntimeWarning,
            )
        least = self.planned or now
        wall = max(least.wall, self.shown.wall)
        if self.of_the_round is not None and self.planned is None:
            wall = self.of_the_round.wall
        return Times(wall, max(least.uptime, self.shown.uptime))

    def outside_of_runs(self) -> Times:
        """Return the times that a script or a test sees now between its runs."""
        now, lead = present(), self.lead_of_test
        return Times(now.wall + lead.wall, now.uptime + lead.uptime)

    def next_start(self, *, of_a_block: bool = False) -> Times:
        """Return the first readings of a simulation's coroutines, or of a block of virtual time."""
        self.starts += 1
        start = self.earliest()
        if of_a_block:
            start.uptime = rounded_up((self.of_the_round or start).uptime, SECOND)
        return Times(rounded_up(start.wall, SECOND), start.uptime)


HISTORY: Final = History()


@contextmanager
def same_start(wall: int | None) -> Iterator[int]:
    """Start the clocks as if no simulation had run before, so that repeated runs can be compared.

    Yields the time of day at the start, in nanoseconds: `wall`, by default the present.
    """
    wall = rounded_up(present().wall, SECOND) if wall is None else wall
    outer, HISTORY.of_the_round = HISTORY.of_the_round, Times(wall)
    try:
        yield wall
    finally:
        HISTORY.of_the_round = outer


def present() -> Times:
    """Return the times of the real clocks."""
    return Times(real("time_ns"), max(real("monotonic_ns"), real("perf_counter_ns")))


def rounded_up(nanoseconds: int, step: int) -> int:
    """Return the first multiple of a step that is not before a time."""
    return -(-nanoseconds // step) * step
