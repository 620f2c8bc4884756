"""Interrupts code that keeps the virtual threads of a suite from running.

Real threads would interrupt ``while not jobs: pass``, which calls nothing that virtual time could
count. A timer of the operating system therefore samples the running function. It counts processor
time, so the load of the machine does not matter, and code that waits is never interrupted.
"""

from __future__ import annotations

import atexit
import signal
import threading
from contextlib import ExitStack
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.kernel.finalizers import is_finalizing
from foundation_lab.virtual_runtime.patching.originals import TOOLS, running_thread
from foundation_lab.virtual_runtime.patching.patches import undone_by
from foundation_lab.virtual_runtime.threads.system_waits import Waits

if TYPE_CHECKING:
    from types import CodeType, FrameType

    from foundation_lab.virtual_runtime.threads.scheduler import ThreadScheduler

SLICE: Final = 0.01
"""Seconds of processor time between two samples, and virtual seconds of an interruption."""

PATIENCE: Final = 50
"""Samples without a switch before the first interruption.

Shorter computations are never interrupted, so their runs are reproducible.
"""

_NOT_IN: Final = TOOLS | {"foundation_lab", "threading", "_threading_local", "_weakrefset"}
"""Packages whose code must not be interrupted, because virtual threads share its state."""

_set_timer: Final[Any] = getattr(signal, "setitimer", None)


class TimeSlices(ExitStack):
    """The sampling during one test; it begins with `start`, and ends with the block."""

    def __init__(self, scheduler: ThreadScheduler) -> None:
        super().__init__()
        self._scheduler = scheduler
        self._has_started = False
        self._turn: object = None
        self._samples: list[CodeType] = []
        self._spinning: set[CodeType] = set()
        self._interrupted = 0

    def start(self) -> None:
        """Begin to sample, unless the system has no such timer or the program uses it."""
        is_main = running_thread() == threading.main_thread().ident
        if self._has_started or _set_timer is None or not is_main:
            return
        self._has_started = True
        if signal.getsignal(signal.SIGVTALRM) not in {signal.SIG_DFL, signal.SIG_IGN}:
            return
        signal.signal(signal.SIGVTALRM, self._sample)
        signal.siginterrupt(signal.SIGVTALRM, False)  # noqa: FBT003  (positional only)
        _set_timer(signal.ITIMER_VIRTUAL, SLICE, SLICE)
        self.enter_context(undone_by(self._stop))
        atexit.register(self._stop)  # after Ctrl-C, pytest does not end the test's block

    def _stop(self) -> None:
        atexit.unregister(self._stop)
        _set_timer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, signal.SIG_IGN)  # a last signal would end the process

    def _present_turn(self) -> object:
        return self._scheduler.switches, self._scheduler.sim.now

    def _sample(self, _number: int, frame: FrameType | None) -> None:
        """Interrupt the running function if it is known to spin, and has had a whole slice."""
        waits, turn = Waits.active, self._present_turn()
        if frame is None or waits is None:
            return
        if turn != self._turn:
            self._turn, self._samples = turn, [frame.f_code]
            return
        self._samples.append(frame.f_code)
        if len(self._samples) >= PATIENCE:
            self._spinning.update(self._samples)
            del self._samples[: -PATIENCE + 1]
        has_others = bool(self._scheduler._processes) and not self._scheduler.is_ending
        if frame.f_code in self._spinning and has_others and _is_safe(frame) and waits.can_block():
            self._interrupt(waits)

    def _interrupt(self, waits: Waits) -> None:
        """Sleep for a slice of each thread that spins, so the clock keeps pace with real time."""
        self._interrupted += 1
        try:
            waits.block(SLICE * self._interrupted)
        finally:
            self._interrupted -= 1
        self._turn, self._samples = self._present_turn(), []


def _is_safe(frame: FrameType) -> bool:
    """Return whether other threads may run here; in an import they would see half a module."""
    package = str(frame.f_globals.get("__name__")).partition(".")[0]
    files = (each.f_code.co_filename for each, _ in walk_stack(frame))
    is_importing = any(file.startswith("<frozen importlib") for file in files)
    return not (package in _NOT_IN or is_importing or is_finalizing())
