"""A real-time timer whose thread does not exist while the process forks.

Since Python 3.12, `os.fork` warns if the process has several threads, and since 3.15 an ``error``
filter raises that warning. Filtering it would also hide the test's own threads. Instead, the
timer's thread exits before each fork, and a new one takes over its deadline in the parent.
"""

from __future__ import annotations

import os
import sys
from _thread import get_native_id
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.telemetry.real_threads import acquire_really, new_lock, start_thread
from foundation_lab.virtual_runtime.patching.originals import CLOCKS, running_thread

if TYPE_CHECKING:
    from collections.abc import Callable

LONGEST: Final = 1e6
"""The longest timeout of a lock, in seconds; Python allows little more."""

EXIT_SECONDS: Final = 0.002
"""The time that a thread usually needs to exit after its last line of Python."""

MAX_EXIT_CHECKS: Final = 500
"""Limits the wait for that exit to about a second, in case a debugger holds the thread."""

_now: Final = partial(CLOCKS["monotonic"])  # always real here; `partial` hides it from freezegun
_exists: Final = partial(os.access, mode=os.F_OK)  # bound before a test can mock it

_RUNNING: Final[dict[TimerThread, int]] = {}
"""The running timers, and the thread that started each."""


class TimerThread:
    """Calls a function repeatedly in a background thread.

    Args:
        tick: The function. It returns the real seconds until its next call.
    """

    def __init__(self, tick: Callable[[], float]) -> None:
        self._tick = tick
        self._due = 0.0
        self._native_id = 0
        self._locks: tuple[Any, Any] | None = None

    def start(self, delay: float) -> None:
        """Make the first call after `delay` real seconds."""
        self._due = _now() + delay
        self._start_thread()
        _RUNNING[self] = running_thread()

    def stop(self) -> None:
        """Wait for a call in progress, and make no more."""
        if _RUNNING.pop(self, None) is not None:
            self._stop_thread()

    def _start_thread(self) -> None:
        if self._locks is None:
            self._locks = new_lock(), new_lock()
            for lock in self._locks:
                acquire_really(lock)
            start_thread(self._run, self._locks)

    def _stop_thread(self) -> None:
        if self._locks is not None:
            (stopping, stopped), self._locks = self._locks, None
            stopping.release()
            acquire_really(stopped)

    def _run(self, stopping: Any, stopped: Any) -> None:
        try:
            self._native_id = get_native_id()
            while not acquire_really(stopping, timeout=min(max(self._due - _now(), 0), LONGEST)):
                delay = self._tick()
                self._due = _now() + delay
        finally:
            stopped.release()

    def _await_exit(self) -> None:
        """Wait until the operating system no longer counts the thread. Only Linux can tell."""
        never_free = new_lock()  # `sleep` may be in virtual time
        acquire_really(never_free)
        for _ in range(MAX_EXIT_CHECKS):
            acquire_really(never_free, timeout=EXIT_SECONDS)
            if not _exists(f"/proc/self/task/{self._native_id}"):
                return


def _own_timers() -> list[TimerThread]:
    """Return the caller's timers. If another thread forks, Python's warning is justified."""
    return [timer for timer, owner in _RUNNING.copy().items() if owner == running_thread()]


def _before_fork() -> None:
    for timer in _own_timers():
        timer._stop_thread()
        timer._await_exit()


def _after_fork() -> None:
    for timer in _own_timers():
        timer._start_thread()


if sys.platform != "win32":
    os.register_at_fork(
        before=_before_fork, after_in_parent=_after_fork, after_in_child=_RUNNING.clear
    )
