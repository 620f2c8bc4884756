"""Ends a drain phase whose model spins at one instant, as a roster may after its last shift.

A loop that never yields takes no steps, so no step limit can end it. A thread therefore watches the
clock, and raises an exception in the model's thread if it stands still for too long. That works on
every platform and in any thread, but not within one endless call of compiled code.

The phases limit their steps, but a step may be costly, as in a heartbeat that fits a model. So the
whole drain phase has a limit too, far beyond what its steps take in any ordinary model.

Each limit is an amount of work and not of time, so a slow or busy machine follows the same work as
a fast one: it is in CPU time, and scales with the run's own cost and the speed of the interpreter.
"""

from __future__ import annotations

import _thread
import math
import time
from contextlib import suppress
from typing import TYPE_CHECKING, Final, Self

from foundation_lab.telemetry.real_threads import (
    RealLock,
    acquire_really,
    new_lock,
    start_thread,
    this_thread,
)

if TYPE_CHECKING:
    from foundation_lab.simulation.drain.engines import Engine

LOOK_INTERVAL: Final = 0.1
"""The real seconds between two looks at the clock."""

LONGEST_IN_LOOPS: Final = 600_000_000
"""An instant may take as long as so many turns of an empty loop, which is 5 to 10 seconds."""

LONGEST_IN_RUNS: Final = 25
"""It may also take this multiple of the whole run's CPU time."""

LONGEST_IN_INSTANTS: Final = 8
"""The whole drain phase may take this multiple of the limit for one instant."""

_WEIGHT_OF_WAITING: Final = 0.1
"""Real time counts this much as well, since a loop that polls and sleeps takes hardly any CPU."""

_GRACE: Final = 0.5
"""The seconds in which an instant may end by itself after Ctrl-C, or after it was halted."""

_SAMPLE_OF_LOOPS: Final = 5_000_000
"""Enough to measure with the coarse CPU clock of Windows."""

_release: Final = _thread.LockType.release  # virtual time replaces the method


class _Halt(BaseException):
    """Raised in the model's thread. A model's ``except Exception`` does not catch it."""


class Watchdog:
    """Halts the ``with`` block if the simulation's clock stands still, or it takes far too long.

    Attributes:
        has_halted: Whether it has done so.
        cause: A clause that says why.
        is_interrupted: Whether `interrupt` was called.
    """

    def __init__(self, engine: Engine) -> None:
        self.has_halted = self.is_interrupted = False
        self.cause = "the model's clock stood still after the end of the run"
        self._engine = engine
        self._thread = this_thread()
        self._cost_of_run = time.process_time() - engine.sim.end_of_run_checks.cpu_time_at_start
        self._is_hurried = self._is_armed = False
        self._instant: float | None = None
        self._halting, self._ended = RealLock(), new_lock()

    def __enter__(self) -> Self:
        acquire_really(self._ended)
        self._is_armed = True
        start_thread(self._watch, ())
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> bool:
        self._is_armed = False
        # Wait for an exception that is just being sent. Withdrawing it instead would leave a flag
        # set, with which Python 3.11 hangs as soon as a debugger or a profiler starts.
        with suppress(_Halt), self._halting:
            pass
        _release(self._ended)
        return kind is _Halt

    def interrupt(self) -> None:
        """Stop the simulation for Ctrl-C, and halt it if it does not stop soon."""
        self.is_interrupted = self._is_hurried = True
        self._engine.stop()

    def stand_down(self) -> None:
        """Stop watching until `start_over`, since no code of the model runs meanwhile."""
        self._is_armed = False

    def start_over(self) -> None:
        """Allow the whole limit again, for the clean-up at the last instant."""
        self._instant, self._is_hurried, self._is_armed = None, False, True

    def _watch(self) -> None:
        began = time.process_time()
        limit, since, waited = math.inf, 0.0, 0.0
        while not acquire_really(self._ended, timeout=LOOK_INTERVAL):
            waited, spent = waited + LOOK_INTERVAL, time.process_time()
            if self._instant != (now := self._engine.now):
                self._instant, since, waited = now, spent, 0.0
            if limit == math.inf and max(waited, (spent - began) / LONGEST_IN_INSTANTS) >= _GRACE:
                limit = max(LONGEST_IN_RUNS * self._cost_of_run, _cost_of_loops())
            effort = spent - since + _WEIGHT_OF_WAITING * waited
            if waited >= _GRACE and (self._is_hurried or effort > limit):
                self._halt()
                waited = 0.0
            elif spent - began > LONGEST_IN_INSTANTS * limit and not self.has_halted:
                self.cause = "the model became too slow after the end of the run"
                self._halt()

    def _halt(self) -> None:
        with self._halting:
            if self._is_armed:
                self.has_halted = True
                self._engine.stop()  # in case the exception ends only one process
                _raise_in(self._thread)


def _raise_in(thread: int) -> None:
    from ctypes import c_ulong, py_object, pythonapi  # noqa: PLC0415  (not in every build of Python)

    # Indexing finds the real function, even if virtual time has replaced the attribute.
    pythonapi["PyThreadState_SetAsyncExc"](c_ulong(thread), py_object(_Halt))


def _cost_of_loops() -> float:
    """Return the CPU time that `LONGEST_IN_LOOPS` would take."""
    began = time.thread_time()
    for _ in range(_SAMPLE_OF_LOOPS):
        pass
    return (time.thread_time() - began) * LONGEST_IN_LOOPS / _SAMPLE_OF_LOOPS
