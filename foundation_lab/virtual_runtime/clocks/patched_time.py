"""The functions of `time` on the virtual clock."""

from __future__ import annotations

import sys
import warnings
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.errors import DoubtfulUserWarning
from foundation_lab.virtual_runtime.clocks.clock import READS_AT_ONCE, clock_of
from foundation_lab.virtual_runtime.clocks.readings import Exact, Reading
from foundation_lab.virtual_runtime.patching.dispatch import dispatched
from foundation_lab.virtual_runtime.patching.patches import replaced
from foundation_lab.virtual_runtime.patching.time_functions import clock_functions

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from foundation_lab.simulation.engine import Simulation


@contextmanager
def patched_clock(
    sim: Simulation,
    sleep: Callable[[float], None],
    *,
    read_cost: float = 0.0,
    reads_at_once: int = 10 * READS_AT_ONCE,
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
    clock, now = clock_of(sim), sim.now
    uptime = Exact(now)
    wall = Exact(now) if sim.start is None else Reading.since(sim.start.timestamp(), now)
    with (
        replaced([(clock, "late", 0.0)]),
        clock.in_a_block(read_cost, reads_at_once),
        dispatched({"sleep": sleep, **clock_functions(clock.read, wall, uptime)}, owner=sim),
    ):
        yield


# -- freezegun -------------------------------------------------------------------------------------


FROZEN: Final = (
    "freezegun conflicts with virtual time: some functions return the frozen time and others the "
    "virtual time, so this test's result is unreliable. Run the test in real time, or set the "
    "date with time-machine, --lab-start or virtual_time(sim, start=...)."
)


@contextmanager
def warn_of_other_clocks() -> Iterator[None]:
    """Warn if freezegun patches the clock during the block, or has already done so."""
    freezegun: Any = sys.modules.get("freezegun.api")
    if freezegun is None:
        yield
        return
    if freezegun.freeze_factories:
        warnings.warn(FROZEN, DoubtfulUserWarning, stacklevel=2)
    start = freezegun._freeze_time.start

    def warning_start(freezer: object) -> Any:
        warnings.warn(FROZEN, DoubtfulUserWarning, stacklevel=2)
        return start(freezer)

    with replaced([(freezegun._freeze_time, "start", warning_start)]):
        yield
