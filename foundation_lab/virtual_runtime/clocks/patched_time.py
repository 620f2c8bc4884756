"""The functions of `time` on the virtual clock."""

from __future__ import annotations

import sys
import warnings
import weakref
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, ClassVar, Final

from foundation_lab.errors import LivelockError
from foundation_lab.simulation.asyncio_loop.readings import Exact, Lateness, Reading
from foundation_lab.simulation.asyncio_loop.tasks import calling_line
from foundation_lab.simulation.patching.dispatch import dispatched
from foundation_lab.simulation.patching.patches import replaced
from foundation_lab.simulation.patching.time_functions import clock_functions

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.simulation.engine import Simulation


READS_AT_ONCE = 1_000_000
"""Default limit of clock reads at one virtual instant."""

BUSY: Final = 500
"""Number of reads at one instant between two checks for a busy wait."""


@contextmanager
def patched_clock(
    sim: Simulation,
    sleep: Callable[[float], None],
    *,
    read_cost: float = 0.0,
    reads_at_once: int = READS_AT_ONCE,
) -> Iterator[None]:
    """Patch the clocks of `time` with virtual ones during the block.

    `time.time` counts from the simulation's `start`, by default from 0. Dates stay real.

    Args:
        sim: The simulation.
        sleep: The replacement of `time.sleep`.
        read_cost: Seconds by which each read advances the clock; see `VirtualLoop`.
        reads_at_once: Limit of reads at one virtual instant. More are a busy wait, which would
            never end, and raise `LivelockError`.
    """
    clock, now = Clock(sim, read_cost, reads_at_once), sim.now
    uptime = Exact(now)
    wall = Exact(now) if sim.start is None else Reading.since(sim.start.timestamp(), now)
    with dispatched({"sleep": sleep, **clock_functions(clock.read, wall, uptime)}, owner=sim):
        yield


class Clock(Lateness):
    """The virtual time as patched code reads it; detects busy waits as in `patched_clock`.

    Attributes:
        when_busy: Called after every `BUSY` reads at one instant, with their number; it may sleep.
        when_read: Called at every read; it may sleep.
    """

    when_busy: Callable[[int], None] | None = None
    when_read: ClassVar[Callable[[], None] | None] = None

    def __init__(self, sim: Simulation, cost: float, at_once: int) -> None:
        super().__init__(cost)
        self._sim = weakref.proxy(sim)  # the clocks of a simulation are kept as long as it lives
        self._at_once = at_once
        self.reset_count()

    def reset_count(self) -> None:
        """Reset the number of reads at this instant."""
        self._instant = self._sim.now
        self._reads = 0

    def read(self) -> float:
        """Return the virtual time in seconds.

        Raises:
            LivelockError: The limit of reads at one instant is exceeded; the message names the
                line.
        """
        if Clock.when_read is not None:
            Clock.when_read()
        now: float = self._sim.now
        if now != self._instant:
            self._instant, self._reads = now, 0
        self._reads += 1
        if self.when_busy is not None and not self._reads % BUSY:
            self.when_busy(self._reads)
            now = self._sim.now
        if self._reads > self._at_once:
            self._reads = 0
            raise LivelockError(
                f"{calling_line()} has read the clock {self._at_once:,} times at t={now:g}. The "
                "clock advances only while all code waits, so a busy wait never ends; sleep instead"
            )
        self.late += self.cost
        return now + self.late


# -- freezegun -------------------------------------------------------------------------------------


FROZEN: Final = (
    "freezegun sets a clock of its own while time is virtual: some functions return its time, "
    "others virtual time, so this test may pass or fail wrongly. Run the test in real time, or set "
    "the date with time-machine, --lab-start or virtual_time(sim, start=...)"
)


@contextmanager
def warn_of_other_clocks() -> Iterator[None]:
    """Warn if freezegun patches the clock during the block, or has already done so."""
    freezegun: Any = sys.modules.get("freezegun.api")
    if freezegun is None:
        yield
        return
    if freezegun.freeze_factories:
        warnings.warn(FROZEN, UserWarning, stacklevel=2)
    start = freezegun._freeze_time.start

    def warning_start(freezer: object) -> Any:
        warnings.warn(FROZEN, UserWarning, stacklevel=2)
        return start(freezer)

    with replaced([(freezegun._freeze_time, "start", warning_start)]):
        yield
