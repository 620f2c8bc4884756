"""The times at which virtual clocks start: never before a time that the program still has.

Modules store the time at import, so a simulation starts no earlier than the real clocks. Caches and
rate limiters may outlive a simulation; the next one then continues from the latest time shown.
`kept_times` decides that for each of the two clocks, unless the user has chosen.
"""

from __future__ import annotations

from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from foundation_lab.errors import warn
from foundation_lab.virtual_runtime.clocks.kept_times import DATES, UPTIMES, Lead
from foundation_lab.virtual_runtime.clocks.readers import forget_closures
from foundation_lab.virtual_runtime.clocks.readings import SECOND
from foundation_lab.virtual_runtime.patching.dispatch import is_in_virtual_time, real
from foundation_lab.virtual_runtime.patching.patches import replaced

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.virtual_runtime.clocks.readings import Reading

UPTIME: Final = 1000
"""The least uptime in a block of virtual time, in seconds; code may treat 0 as "never"."""

LONGEST_LEAD: Final = 2**32 * SECOND
"""How far the clocks may run ahead of the real ones (136 years). Beyond that, floats no longer
resolve microseconds."""

ROUNDING_LEAD: Final = 2 * SECOND
"""A run can be this far ahead merely because its start and the previous one were rounded up."""


@dataclass
class Times:
    """A time of day and an uptime, in nanoseconds."""

    wall: int = 0
    uptime: int = 0

    def at_least(self, other: Times) -> Times:
        """Return the later time of each clock."""
        return Times(max(self.wall, other.wall), max(self.uptime, other.uptime))


class ShownTimes:
    """The times that the clocks of this process have shown.

    Attributes:
        choice: The `clocks` of the simulations that do not choose themselves.
        shown: The latest times that any clock has shown, since the clocks last went back.
        of_suites: The latest times of unchanged tests, which are always taken to be kept.
        planned: The earliest allowed start of the model that is being built; see `preparation`.
        of_the_round: The latest times shown inside `same_start`; ``None`` outside of it.
        lead_of_test: How far the running test's own clocks are ahead of the real ones.
        starts: The number of starts so far.
        date_readings: How often the time of day was read.
    """

    def __init__(self) -> None:
        self.choice = "auto"
        self.forget()
        self.planned: Times | None = None
        self.of_the_round: Times | None = None
        self.lead_of_test = Times()
        self.starts = 0
        self.date_readings = 0

    def forget(self) -> None:
        """Forget all times that were shown."""
        self.shown, self.of_suites, self._left_behind = Times(), Times(), Times()
        DATES.forget()
        UPTIMES.forget()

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

    def earliest(self, choice: str = "auto") -> Times:
        """Return the earliest times that a clock may show from now on, by its `clocks`."""
        choice = self.choice if choice == "auto" else choice
        least = self.planned or self.outside_of_runs()
        if choice == "auto" and self.of_the_round is None and not is_in_virtual_time():
            self._go_back_unless_kept(least)
        latest = self.shown.at_least(self._left_behind) if choice == "continue" else self.shown
        start, now = least if choice == "present" else least.at_least(latest), present()
        if max(start.wall - now.wall, start.uptime - now.uptime) > LONGEST_LEAD:
            self.forget()
            start = least
            warn(
                "Earlier simulations have moved the virtual clocks more than a century ahead, so "
                "they were reset to the present. Recreate any caches and rate limiters.",
                RuntimeWarning,
            )
        if self.of_the_round is not None and self.planned is None:
            return Times(self.of_the_round.wall, start.uptime)
        return Times(start.wall, start.uptime)

    def watch_for_real_times(
        self,
        start: Times,
        choice: str = "auto",
        *,
        counts_readings: bool = False,
        unread_date: Reading | None = None,
    ) -> None:
        """Let the first readings of clocks that start ahead warn of deadlines from the real ones.

        A time in `start` is 0 if its clock is set to a date. The `unread_date` may still go back.
        """
        if is_in_virtual_time() or self.lead_of_test != Times():  # the outer block watches
            return
        now = present()
        is_guessed = choice == self.choice == "auto" and self.planned is None
        for kept, lead in ((DATES, start.wall - now.wall), (UPTIMES, start.uptime - now.uptime)):
            is_suspect = is_guessed and lead > ROUNDING_LEAD
            go_back = unread_date.go_back if unread_date and kept is DATES else None
            kept.lead = Lead(lead / SECOND, counts_readings, go_back) if is_suspect else None

    def outside_of_runs(self) -> Times:
        """Return the times that a script or a test sees now between its runs."""
        now, lead = present(), self.lead_of_test
        return Times(now.wall + lead.wall, now.uptime + lead.uptime)

    def next_start(self, choice: str, *, of_a_block: bool = False) -> Times:
        """Return the first readings of a simulation's coroutines, or of a block of virtual time."""
        self.starts += 1
        forget_closures()
        start = self.earliest(choice)
        if of_a_block:
            start.uptime = rounded_up((self.of_the_round or start).uptime, SECOND)
        return Times(rounded_up(start.wall, SECOND), start.uptime)

    def _go_back_unless_kept(self, least: Times) -> None:
        self._left_behind = self._left_behind.at_least(self.shown)
        if self.shown.wall - least.wall > ROUNDING_LEAD and not DATES.is_any_kept():
            self.shown.wall = self.of_suites.wall
            DATES.forget()
        if self.shown.uptime - least.uptime > ROUNDING_LEAD and not UPTIMES.is_any_kept():
            self.shown.uptime = self.of_suites.uptime
            UPTIMES.forget()


HISTORY: Final = ShownTimes()


@contextmanager
def same_start(wall: int | None) -> Iterator[int]:
    """Start the clocks as if no simulation had run before, so that repeated runs can be compared.

    Yields the time of day at the start, in nanoseconds: `wall`, by default the present.
    """
    wall = rounded_up(present().wall, SECOND) if wall is None else wall
    # The clocks of rounds go back in any case, so their readers need not be examined.
    unexamined = [(kept, "examines_readers", False) for kept in (DATES, UPTIMES)]
    with replaced([(HISTORY, "of_the_round", Times(wall)), *unexamined]):
        yield wall


def present() -> Times:
    """Return the times of the real clocks."""
    return Times(real("time_ns"), max(real("monotonic_ns"), real("perf_counter_ns")))


def rounded_up(nanoseconds: int, step: int) -> int:
    """Return the first multiple of a step that is not before a time."""
    return -(-nanoseconds // step) * step
