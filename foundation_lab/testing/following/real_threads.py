"""What the real threads, event loops and child processes of this process are doing."""

from __future__ import annotations

import gc
import os
import subprocess
import sys
import threading
from dataclasses import dataclass
from enum import IntEnum
from itertools import takewhile
from traceback import walk_stack
from types import CellType, FunctionType
from typing import TYPE_CHECKING, Any, Final

from foundation_lab._user_code.bytecode import with_inner_code
from foundation_lab._user_code.own_code import is_installed_file
from foundation_lab.simulation.ending.user_code import UserCode
from foundation_lab.simulation.patching.originals import TOOLS, running_thread
from foundation_lab.telemetry.application import emit
from foundation_lab.telemetry.event import Event
from foundation_lab.telemetry.pattern import is_own_name
from foundation_lab.testing.thread_origins import (
    earlier_test_of,
    is_of_another_fixture,
    is_requested,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from types import FrameType

    from foundation_lab.simulation.engine import Simulation

_NOT_THE_APPLICATION: Final = TOOLS | {
    *("foundation_lab", "pytest_asyncio", "tornado", "zmq", "IPython"),
    *("distributed", "loky", "multiprocessing", "playwright", "tqdm"),
}
"""Packages whose tasks and threads run beside many tests and in every notebook."""

_SERVING: Final = frozenset({"concurrent", "anyio", "asyncio", "socketserver"})
"""Packages whose threads work for any caller, and so for any test."""

_PASSING_ON: Final = frozenset({"threading", "queue", "concurrent", "anyio"})
"""Packages that only run the functions of others."""

_AWAITING_CLIENTS: Final = frozenset({"socket.accept", "BaseServer.serve_forever", "_worker"})
"""The functions of the standard library in which servers and pools wait for work."""

_POLLING: Final = frozenset({"BaseEventLoop._run_once", "IocpProactor._poll"})
"""The functions in which an event loop waits; the second is that of Windows."""


class State(IntEnum):
    """How likely a thread is to act without being given more work."""

    IDLE = 0
    """It waits for another thread, without a timeout, and has not been notified."""

    LISTENING = 1
    """It is a server, a loop or a pool without work; it may have got some a moment ago."""

    TIMED = 2
    """It waits for another thread or for a timeout, like a timer or a worker that polls."""

    BUSY = 3
    """It computes, sleeps, or waits in C code."""


@dataclass
class RealThread:
    """A thread of the application at one moment.

    Attributes:
        thread: The thread.
        frames: Its stack, the innermost frame first.
    """

    thread: threading.Thread
    frames: list[FrameType]

    def __post_init__(self) -> None:
        loops = (frame.f_locals.get("self") for frame in self.frames if _runs_a_loop(frame))
        self.loop: Any = next(loops, None)
        self.work_of_its_loop = None if self.loop is None else next(work_of(self.loop), None)
        self.state = self._state()

    def __str__(self) -> str:
        if self.work_of_its_loop is None:
            return described(self.thread)
        return f"{self.work_of_its_loop} in {described(self.thread)}"

    @property
    def is_of_a_pool(self) -> bool:
        """Whether it is a worker of a pool, which only threads of this process can give work."""
        return any(_module(frame) == "concurrent.futures.thread" for frame in self.frames)

    @property
    def takes_jobs(self) -> bool:
        """Whether it is a worker of the user's that waits for a queue."""
        files = (frame.f_code.co_filename for frame in self.frames)
        return "queue" in map(_package, self.frames) and not all(map(is_installed_file, files))

    @property
    def runs_a_library(self) -> bool:
        """Whether it runs an installed package, whose code is not searched for events."""
        installed = (frame for frame in self.frames if is_installed_file(frame.f_code.co_filename))
        return not {*map(_package, installed)} <= {*sys.stdlib_module_names, *_NOT_THE_APPLICATION}

    def emitted_names(self) -> set[str] | None:
        """Return the names in the user's code that it can reach; ``None`` if that emits nothing."""
        own = [frame for frame in self.frames if not is_installed_file(frame.f_code.co_filename)]
        roots = [(_as_function(frame), list(frame.f_locals.values())) for frame in own]
        job = [
            getattr(self.thread, name, None) for name in ("function", "args", "_target", "_args")
        ]
        user = _ReachableCode((roots, job), None)
        codes = [code for function in user.functions for code in with_inner_code(function.__code__)]
        if not (user.has_emit or any("emit" in code.co_names for code in codes)):
            return None
        classes = [cls for cls in user.owners if isinstance(cls, type) and issubclass(cls, Event)]
        texts = {value for code in codes for value in code.co_consts if isinstance(value, str)}
        names = {text for text in texts if "." in text and is_own_name(text.removesuffix("."))}
        return names | {cls.event_name for cls in classes}

    def _state(self) -> State:
        inner = list(takewhile(lambda frame: _package(frame) in _BELOW_A_WAIT, self.frames))
        callers = self.frames[len(inner) :]
        waits = {frame.f_code.co_qualname: frame for frame in inner}
        if (wait := waits.get("Condition.wait")) is not None:
            names = wait.f_locals
            if names.get("waiter") not in tuple(names["self"]._waiters):  # it has been notified
                return State.BUSY
            return State.IDLE if names["timeout"] is None else State.TIMED
        if (join := waits.get("Thread.join")) is not None:
            return State.IDLE if join.f_locals["timeout"] is None else State.TIMED
        place = callers[0].f_code.co_qualname if callers else ""
        is_idle_loop = place in _POLLING and (self.work_of_its_loop is None or is_stuck(self.loop))
        return State.LISTENING if is_idle_loop or place in _AWAITING_CLIENTS else State.BUSY


_BELOW_A_WAIT: Final = frozenset({"threading", "queue", "selectors", "foundation_lab"})
"""Packages whose frames lie between a thread's own code and the system call in which it waits."""


class _ReachableCode(UserCode):
    """The user's code that a thread can reach, also through the queues that hold its jobs."""

    has_emit = False

    def _parts_of(self, value: Any) -> Iterable[object]:
        self.has_emit |= value is emit
        is_a_holder = type(value).__module__ in {"queue", "_queue", "sched", "types"}
        return gc.get_referents(value) if is_a_holder else super()._parts_of(value)


def has_a_real_application() -> bool:
    """Return whether the test that begins may depend on threads that are in real time already."""
    return any(
        is_requested(real.thread) or real.takes_jobs or real.emitted_names() is not None
        for real in real_threads()
        if not is_of_another_fixture(real.thread)
    )


def real_threads(sim: Simulation | None = None) -> list[RealThread]:
    """Return the other threads of the application that are not on the clock of a simulation."""
    if threading.active_count() == 1:
        return []
    clock, innermost = None if sim is None else sim._coroutines.clock, sys._current_frames()
    del innermost[running_thread()]
    found = []
    for thread in threading.enumerate():
        frame = innermost.get(thread.ident or 0)  # a virtual thread has none
        is_a_tool = thread.name.startswith("pytest_timeout ") or thread is threading.main_thread()
        if frame is None or is_a_tool or (clock is not None and thread in clock.threads):
            continue
        frames = [outer for outer, _ in walk_stack(frame)]
        if _is_of_the_application(frames):
            found.append(RealThread(thread, frames))
    return found


def child_processes() -> list[Any]:
    """Return the running processes that `subprocess` or `multiprocessing` has started."""
    try:
        if sys.platform == "linux":  # it tells at once if there are none
            os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
    except ChildProcessError:
        return []
    # `subprocess` has no list of them. The search is slow, but only a wait that would fail pays.
    started: list[Any] = [thing for thing in gc.get_objects() if type(thing) is subprocess.Popen]
    if (multiprocessing := sys.modules.get("multiprocessing")) is not None:
        own = multiprocessing.active_children()
        started += [child for child in own if not type(child).__module__.startswith(_OF_SWEEPS)]
    return list(filter(is_running, started))


_OF_SWEEPS: Final = ("foundation_lab.", "loky.", "joblib.")
"""Packages whose idle worker processes stay for the rest of the program."""


def is_running(child: Any) -> bool:
    """Return whether one of the `child_processes` has not ended."""
    if isinstance(child, subprocess.Popen):
        return child._child_created and child.poll() is None  # type: ignore[attr-defined]
    return bool(child.is_alive())


def work_of(loop: Any) -> Iterator[str]:
    """Yield the application's tasks and timers on a loop, except for the caller's own task."""
    asyncio: Any = sys.modules["asyncio"]
    own = asyncio.current_task() if loop is asyncio._get_running_loop() else None
    tasks = asyncio.all_tasks(loop) - {own}
    frames = [getattr(task.get_coro(), "cr_frame", None) for task in tasks]
    for frame in sorted(filter(None, frames), key=_users_code_first):
        if frame.f_code.co_qualname.startswith("TestRunner."):  # of anyio's plugin for pytest
            continue
        if _package(frame) not in _NOT_THE_APPLICATION:
            yield f"the task {frame.f_code.co_qualname.rpartition('<locals>.')[2]}()"
    for timer in (*getattr(loop, "_scheduled", ()), *getattr(loop, "_ready", ())):
        function = getattr(timer._callback, "func", timer._callback)  # it may be a `partial`
        module = getattr(function, "__module__", None) or "asyncio"
        if function is emit or module.partition(".")[0] not in _NOT_THE_APPLICATION | _SERVING:
            yield f"the callback {getattr(function, '__name__', function)}()"


def is_stuck(loop: Any) -> bool:
    """Return whether the tasks of a loop only wait for each other, so that none can continue."""
    files = getattr(getattr(loop, "_selector", None), "get_map", None)
    if files is None:  # a loop whose inside is unknown
        return False
    has_timers = not all(timer.cancelled() for timer in tuple(loop._scheduled))
    has_files = len(files() or ()) > 1  # one is the pipe through which other threads wake it
    return not (loop._ready or has_timers or has_files)


def stray_thread() -> str | None:
    """Describe the running thread if an earlier test left it behind, and it serves no others."""
    thread = threading.current_thread()
    if earlier_test_of(thread) is None:
        return None
    packages = {_package(frame) for frame, _ in walk_stack(sys._getframe())}
    return None if packages & _SERVING else described(thread)


def described(thread: threading.Thread) -> str:
    """Return the name of a thread, and that of the earlier test that left it behind."""
    test = earlier_test_of(thread)
    origin = "" if test is None else f", which the earlier test {test} left behind"
    return f"the thread {thread.name!r}{origin}"


def _is_of_the_application(frames: list[FrameType]) -> bool:
    """Return whether a thread runs a loop, or its outermost function is not that of a tool."""
    if any(map(_runs_a_loop, frames)):
        return True
    jobs = [
        frame
        for frame in frames
        if _package(frame) not in _PASSING_ON and not _module(frame).startswith(_WRAPPERS)
    ]
    return not jobs or _package(jobs[-1]) not in _NOT_THE_APPLICATION


_WRAPPERS: Final = tuple(
    f"foundation_lab.{part}." for part in ("simulation", "virtual_runtime", "telemetry")
)
"""Modules whose frames can be in any thread."""


def _as_function(frame: FrameType) -> FunctionType:
    """Return a function with the code and the global variables of a frame."""
    cells = tuple(CellType() for _ in frame.f_code.co_freevars)
    return FunctionType(frame.f_code, frame.f_globals, closure=cells)


def _users_code_first(frame: FrameType) -> tuple[bool, str]:
    return _package(frame) in _SERVING, frame.f_code.co_qualname


def _runs_a_loop(frame: FrameType) -> bool:
    return frame.f_code.co_qualname == "BaseEventLoop.run_forever"


def _module(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def _package(frame: FrameType) -> str:
    return _module(frame).partition(".")[0]
