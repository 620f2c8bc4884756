"""The limit of real time for waits, whose deadlines are virtual.

It ends steps that never return, which virtual time cannot detect, and reports where the program
was.
"""

from __future__ import annotations

import re
import signal
import sys
import threading
import traceback
from types import FrameType
from typing import Any, ClassVar, Final, Self

from foundation_lab.testing.clocks.timer_thread import TimerThread
from foundation_lab.virtual_runtime.patching.originals import running_thread
from foundation_lab.virtual_runtime.tasks.tasks import is_user_code, line_of_task


class RealTimeWatch:
    """Ends a block that takes too much real time.

    The code that runs the simulation checks `expired` regularly. In the main thread, a step that
    does not return within another `GRACE` seconds is interrupted, even in a sleep, and again until
    it returns. The interrupt does not leave the block.

    Args:
        limit: Seconds of real time, or ``None`` for no limit.

    Attributes:
        expired: Whether the limit was exceeded.
        stack: The program's stack at that time, innermost line last.
        running: Number of active watches, one inside the other.
    """

    running: ClassVar[int] = 0

    def __init__(self, limit: float | None) -> None:
        self.limit = limit
        self.expired = False
        self.stack: list[str] = []
        self._watched = running_thread()
        self._before: Any = None  # the previous handler of SIGINT; None: it cannot be replaced here
        self._spared = 0

    def __enter__(self) -> Self:
        if self.limit is not None:
            RealTimeWatch.running += 1
            if self._watched == threading.main_thread().ident:
                self._before = signal.getsignal(signal.SIGINT)
            if self._before is not None:
                signal.signal(signal.SIGINT, self._handle_sigint)
            self._timer = TimerThread(self._expire)
            self._timer.start(self.limit)
        return self

    def __exit__(self, _kind: object, error: BaseException | None, *_: object) -> bool:
        """Stop the watch and suppress its own interrupt."""
        if self.limit is not None:
            try:
                self._timer.stop()  # the other thread sends no interrupt after that
            finally:
                RealTimeWatch.running -= 1
                if self._before is not None:
                    signal.signal(signal.SIGINT, self._before)
        return isinstance(error, _Interrupt) and error.watch is self

    def _expire(self) -> float:
        """Mark the limit as exceeded, and on later calls interrupt the watched thread."""
        if not self.expired:
            frame = sys._current_frames().get(self._watched)
            self.stack = [] if frame is None else below_engine(frame)
            self.expired = True
        elif self._before is not None:
            _interrupt(self._watched)
        return GRACE

    def _handle_sigint(self, number: int, frame: FrameType | None) -> None:
        """Handle SIGINT: raise the interrupt of this watch, or call the previous handler."""
        if self.expired:
            if self._may_interrupt(frame):
                raise _Interrupt(self)
        elif callable(self._before):
            self._before(number, frame)
        elif self._before is signal.SIG_DFL:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)

    def _may_interrupt(self, frame: FrameType | None) -> bool:
        """Return whether an exception is safe at the current line of the program."""
        in_a_lock = False
        while frame is not None and frame.f_globals.get("__name__") == threading.__name__:
            frame, in_a_lock = frame.f_back, True
        if frame is not None and str(frame.f_globals.get("__name__")).startswith(_NEVER_IN):
            return False
        self._spared += in_a_lock
        return not in_a_lock or self._spared > SPARED


GRACE: Final = 0.1
"""Real seconds from the end of the limit to the first interrupt, and between interrupts."""

SPARED: Final = 5
"""Number of interrupts that are ignored because the program is inside `threading`.

An exception inside that module can leave a lock locked. But a program that is there each time waits
for something that never comes, such as the end of a thread or an entry in a queue.
"""

_NEVER_IN: Final = (__name__, TimerThread.__module__, "coverage.")
"""Modules in which no interrupt is raised, nor in functions of `threading` that they call.

The next attempt follows after `GRACE` seconds.
"""


class _Interrupt(KeyboardInterrupt):
    """The limit of a watch was exceeded."""

    def __init__(self, watch: RealTimeWatch) -> None:
        super().__init__()
        self.watch = watch


def _interrupt(thread: int) -> None:
    if hasattr(signal, "pthread_kill"):
        signal.pthread_kill(thread, signal.SIGINT)  # interrupts system calls too
    else:
        signal.raise_signal(signal.SIGINT)  # on Windows, it interrupts sleeps but not locks


def below_engine(frame: FrameType) -> list[str]:
    """Return the stack of the code that the engine or a wait has called, innermost line last."""
    frames = traceback.extract_stack(frame)
    engine = [n for n, one in enumerate(frames) if one.filename.endswith(_CALLERS)]
    return [
        f"{one.filename}:{one.lineno} in {one.name}: {(one.line or '').strip()}"
        for one in frames[engine[-1] + 1 if engine else 0 :]
    ]


def describe_stack(stack: list[str]) -> list[str]:
    """Return lines that show where a program was: its own last lines, and the innermost one."""
    outside_runtime = (line for line in stack[:-1] if not _IN_RUNTIME.search(line))
    own = [line for line in outside_runtime if is_user_code(line)][-4:]
    return (
        ["stack when interrupted:", *(f"  {line}" for line in (*own, *stack[-1:]))] if stack else []
    )


def waiting_tasks() -> list[str]:
    """Return where tasks wait if this thread runs one of asyncio's own event loops."""
    asyncio: Any = sys.modules.get("asyncio")
    loop = None if asyncio is None else asyncio._get_running_loop()
    if loop is None or hasattr(loop, "sim"):  # `waiting_processes` knows the tasks of a simulation
        return []
    places = {task.get_name(): line_of_task(task) for task in asyncio.all_tasks(loop)}
    return [f"the task {name!r} is waiting at {place}" for name, place in sorted(places.items())]


_IN_RUNTIME = re.compile(r"foundation_lab[/\\]virtual_runtime[/\\]")
"""A virtual lock is several calls deep, and would push the program's own line out of a report."""

_CALLERS = tuple(
    separator.join(module)
    for module in (("kernel", "run_loop.py"), ("expecting", "conditions.py"))
    for separator in "/\\"
)
