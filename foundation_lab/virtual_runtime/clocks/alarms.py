"""`signal.alarm` and `signal.setitimer` in virtual time.

The real timer runs as well, so that an alarm also ends a computation. The first of the two sends
the signal.
"""

from __future__ import annotations

import signal
import sys
from math import ceil
from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.kernel.timer import Timer
from foundation_lab.virtual_runtime.patching.originals import TOOLS
from foundation_lab.virtual_runtime.patching.patches import undone_by
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of

if TYPE_CHECKING:
    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.virtual_runtime.patching.patches import Patch


def alarm_patches() -> list[Patch]:
    """Return the replacements of the functions of `signal`; see `virtual_alarms`."""
    names = ("alarm", "setitimer", "getitimer") if hasattr(signal, "setitimer") else ()
    return [in_place_of(signal, name, getattr(_ALARM, name)) for name in names]


def virtual_alarms(sim: Simulation) -> undone_by:
    """Let alarms that are set from now until the end of the block expire in virtual time."""
    _ALARM.sim = sim
    return undone_by(_ALARM.leave)


class _Alarm:
    """The one timer of the process that sends ``SIGALRM``; its methods are those of `signal`."""

    def __init__(self) -> None:
        self.sim: Simulation | None = None
        self._set: Any = getattr(signal, "setitimer", None)
        self._get: Any = getattr(signal, "getitimer", None)
        self._timer: Timer | None = None
        self._end = 0.0

    def alarm(self, seconds: int) -> int:
        return ceil(self.setitimer(signal.ITIMER_REAL, seconds)[0])

    def setitimer(self, which: int, seconds: float, interval: float = 0.0) -> tuple[float, float]:
        before = self.getitimer(which)
        self._set(which, seconds, interval)
        if which == signal.ITIMER_REAL:
            self.cancel()
            caller = str(sys._getframe(1).f_globals.get("__name__")).partition(".")[0]
            if seconds and self.sim is not None and caller not in TOOLS:
                self._end = self.sim.now + seconds
                self._timer = Timer(self.sim, self._end, self._expire)
        return before

    def getitimer(self, which: int) -> tuple[float, float]:
        left, interval = self._get(which)
        if left and which == signal.ITIMER_REAL and self._timer is not None:
            left = self._end - self._timer.env.now
        return left, interval

    def cancel(self) -> None:
        """Cancel the virtual timer."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def leave(self) -> None:
        """Use only the real timer from now on."""
        self.cancel()
        self.sim = None

    def _expire(self) -> None:
        left, interval = self._get(signal.ITIMER_REAL)
        if left:
            self.setitimer(signal.ITIMER_REAL, interval, interval)
            signal.raise_signal(signal.SIGALRM)


_ALARM = _Alarm()
