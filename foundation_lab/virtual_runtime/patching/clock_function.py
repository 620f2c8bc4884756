"""The object that takes the place of a function of `time`, and the patch of `time.sleep` alone.

This is separate from `dispatch`, because every model function has its sleeps observed, and
`dispatch` imports time-machine, which imports pytest.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from types import FrameType, ModuleType
from typing import Any, ClassVar, Final

from foundation_lab.virtual_runtime.patching.c_functions import Redirection
from foundation_lab.virtual_runtime.patching.originals import CLOCKS, TOOLS
from foundation_lab.virtual_runtime.patching.patches import SharedBlock, replaced, undone_by

IN_REAL_TIME: Final = TOOLS | {
    *("subprocess", "multiprocessing.connection", "multiprocessing.queues"),
    "foundation_lab.virtual_runtime.patching.dispatch",
    "foundation_lab.lab.application.bus",
    "foundation_lab.lab.application.model_snapshots",
    "foundation_lab.output.progress",
    "foundation_lab.virtual_runtime.real_io.poller",
    "foundation_lab.recording.metrics.service",
    "foundation_lab.testing.clocks.real_time",
    "foundation_lab.testing.clocks.timer_thread",
    "foundation_lab.testing.watchdog",
}
"""Packages and modules that always get the real clock."""


@cache
def package_of(module: object) -> str | None:
    """Return the top-level package of a module, or ``None`` if it is in real time."""
    package = str(module).partition(".")[0]
    return None if module in IN_REAL_TIME or package in IN_REAL_TIME else package


class ClockFunction(ModuleType):
    """The replacement of a function of `time`; outside of blocks it calls the real one.

    It is a module because a C function keeps its `repr` and its pickle only with such a receiver.

    Attributes:
        replacement: Returns the virtual function for a name and a caller; `dispatch` sets it.
    """

    replacement: ClassVar[Callable[[str, FrameType | None], Any]] = staticmethod(lambda *_: None)

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.real = CLOCKS[name]
        self.redirection: Redirection | None = None
        with suppress(TypeError):
            self.redirection = Redirection(self.real, self)
            self.real = self.redirection.real

    def __call__(self, *args: Any) -> Any:
        """Call the virtual function for the calling module, or else the real one."""
        return (ClockFunction.replacement(self.__name__, sys._getframe().f_back) or self.real)(
            *args
        )

    def __reduce__(self) -> Any:
        from pkgutil import resolve_name  # noqa: PLC0415  (only here)

        return resolve_name, (f"time:{self.__name__}",)


class _Sleep(ClockFunction):
    """The replacement of `time.sleep`, which also reports an application's real sleeps."""

    def __call__(self, *args: Any) -> Any:
        caller = sys._getframe().f_back
        if virtual := ClockFunction.replacement("sleep", caller):
            return virtual(*args)
        self.real(*args)
        if package_of(caller and caller.f_globals.get("__name__")) not in {None, "foundation_lab"}:
            report_sleep(*args)
        return None


SLEEP: Final = _Sleep("sleep")


@SharedBlock
@contextmanager
def sleep_patch() -> Iterator[None]:
    """Redirect every reference to `time.sleep` to `SLEEP`, if the interpreter allows it."""
    if SLEEP.redirection is None:
        yield
        return
    with undone_by(SLEEP.redirection.stop):
        SLEEP.redirection.start()
        yield


@contextmanager
def observing_sleeps(observer: Callable[[], bool]) -> Iterator[None]:
    """Call `observer` for each real sleep of this thread; it returns whether it tells the user."""
    with sleep_patch(), replaced([(_THREAD, "observer", observer)]):
        yield


def report_sleep(seconds: float) -> bool:
    """Pass a real sleep to this thread's observer, and return whether that tells the user."""
    return bool(seconds) and _THREAD.observer is not None and _THREAD.observer()


class _Thread(threading.local):
    observer: Callable[[], bool] | None = None


_THREAD: Final = _Thread()
