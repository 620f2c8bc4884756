"""Lists the real threads, tasks and child processes that could still emit an event.

Only observable facts are used: what exists, who started it, and whether it waits for work. There is
no way to tell from outside what a thread might emit.
"""

from __future__ import annotations

import gc
import os
import sys
import threading
from contextlib import suppress
from enum import IntEnum
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from foundation_lab.testing.clocks import thread_origins
from foundation_lab.testing.clocks.idle_threads import is_idle
from foundation_lab.testing.clocks.run_until import running_loop
from foundation_lab.virtual_runtime.patching.originals import TOOLS, running_thread

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.simulation.engine import Simulation

_TOOLS: Final = (TOOLS - {"trio"}) | {
    *("foundation_lab", "pytest_asyncio", "IPython", "zmq", "tqdm", "playwright"),
}
"""Packages whose threads and tasks run alongside many tests and in every notebook."""

_POOLS: Final = frozenset({"concurrent", "multiprocessing", "loky", "anyio", "asyncio"})
"""Packages whose threads outlive their jobs and serve any caller."""


class Starter(IntEnum):
    """Who started a worker. Higher values are more likely to belong to the application."""

    ELSEWHERE = 0
    """An import, an earlier test, or a wider-scoped fixture that the test does not request."""

    TEST = 1
    """The test or a fixture that it requests. Outside pytest, the program."""

    ACTION = 2
    """The code inside the check's block. Pool workers count as `TEST` instead."""


class Worker(NamedTuple):
    """A thread, task, event loop or child process.

    Attributes:
        name: A description for messages.
        origin: Who started it.
        is_new: Whether it was started during this test or check.
        thread: The thread object, if it is a thread.
        is_a_process: Whether it is a child process, whose own events do not reach the test.
    """

    name: str
    origin: Starter
    is_new: bool = False
    thread: threading.Thread | None = None
    is_a_process: bool = False

    @property
    def is_own(self) -> bool:
        """Whether it is a thread or task of the test, or works for it."""
        return self.origin is not Starter.ELSEWHERE and not self.is_a_process

    @property
    def is_in_a_pool(self) -> bool:
        """Whether it is a thread of a well-known pool."""
        return self.thread is not None and is_of_a_pool(self.thread)


class RealWork:
    """The real-time work that runs alongside a check. Create it when the check starts."""

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._older = {*threading.enumerate(), *_tasks(running_loop()), *child_processes()}
        self._idle = set(filter(is_idle, real_threads(sim)))

    def workers(self, loop: Any = None, *, is_for_a_condition: bool = False) -> list[Worker]:
        """Return the running workers, those most likely to belong to the application first.

        Args:
            loop: The caller's event loop, if it keeps running while the check waits.
            is_for_a_condition: Whether to include older child processes, which can only change
                state.
        """
        found = list(map(self._of_thread, real_threads(self._sim)))
        if loop is not None:
            found += self._of_loop(loop)
        children = child_processes()
        is_in_real_time = (
            self._sim.coroutine_runner.clock is None
        )  # virtual time waits for children
        if children - self._older - {None} and (is_in_real_time or is_for_a_condition):
            found.append(Worker("a child process", Starter.TEST, is_new=True, is_a_process=True))
        elif is_for_a_condition and children:
            found.append(Worker("a child process", Starter.ELSEWHERE, is_a_process=True))
        return sorted(found, key=lambda worker: -worker.origin)

    def _of_thread(self, thread: threading.Thread) -> Worker:
        name = described(thread)
        if thread not in self._older:
            origin = Starter.TEST if is_of_a_pool(thread) else Starter.ACTION
            return Worker(name, origin, is_new=True, thread=thread)
        is_own = thread_origins.is_requested(thread) or self._was_given_a_job(thread)
        origin = Starter.TEST if is_own else Starter.ELSEWHERE
        return Worker(name, origin, thread_origins.is_of_this_test(thread), thread)

    def _was_given_a_job(self, thread: threading.Thread) -> bool:
        """Return whether an older thread is busy, but was idle when the check or the test began."""
        was_idle_in_a_pool = is_of_a_pool(thread) and thread_origins.was_idle(thread)
        return (thread in self._idle or was_idle_in_a_pool) and not is_idle(thread)

    def _of_loop(self, loop: Any) -> list[Worker]:
        work = [
            Worker(name, Starter.TEST if part in self._older else Starter.ACTION)
            for part, name in work_of(loop)
        ]
        return work or [Worker("the event loop", Starter.ELSEWHERE)] * _can_be_woken(loop)


def is_running(worker: Worker, loop: Any) -> bool:
    """Return whether a thread or task can act without being woken; a task runs on `loop`."""
    if worker.thread is not None:
        return not is_idle(worker.thread)
    if worker.is_a_process:  # it acts through a thread or a loop that reads its output
        return False
    return loop is None or _can_be_woken(loop) or bool(loop._ready)


def real_threads(sim: Simulation | None = None) -> list[threading.Thread]:
    """Return all other threads, except those that belong to tools or run on a virtual clock."""
    if threading.active_count() == 1:
        return []
    real = sys._current_frames().keys() - {running_thread(), threading.main_thread().ident}
    return [
        thread
        for thread in threading.enumerate()
        if thread.ident in real and not (_is_a_tool(_job_of(thread)) or follows(thread, sim))
    ]


def is_of_a_pool(thread: threading.Thread) -> bool:
    """Return whether a thread is a worker of a well-known pool."""
    return _package(_job_of(thread)) in _POOLS


def follows(thread: threading.Thread, sim: Simulation | None) -> bool:
    """Return whether a real thread is on a simulation's clock, because a coroutine started it."""
    clock = None if sim is None else sim.coroutine_runner.clock
    return clock is not None and thread in clock.threads


def child_processes() -> set[int | None]:
    """Return the ids of the child processes, plus ``None`` if the list may be incomplete."""
    if sys.platform != "win32" and hasattr(os, "waitid"):
        try:
            os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        except ChildProcessError:
            return set()
    with suppress(OSError):  # a thread may end meanwhile
        if lists := [path.read_bytes() for path in Path("/proc/self/task").glob("*/children")]:
            return set(map(int, b" ".join(lists).split()))
    children: list[Any] = getattr(sys.modules.get("multiprocessing"), "active_children", list)()
    return {None, *(child.pid for child in children)}


def gevent_hub() -> object:
    """Return gevent's event loop for this thread, or ``None`` if the thread has not used gevent."""
    existing_hub = getattr(sys.modules.get("gevent.hub"), "_get_hub", None)
    return None if existing_hub is None else existing_hub()


def greenlets() -> set[object]:
    """Return the greenlets that gevent has yet to start or resume in this thread."""
    hub = gevent_hub()
    if hub is None:
        return set()
    from greenlet import getcurrent, greenlet  # noqa: PLC0415  (gevent has loaded it)

    # gevent keeps no list of them. They are true from when they are scheduled until they end.
    found = (each for each in gc.get_objects() if issubclass(type(each), greenlet))
    return {each for each in found if each.parent is hub and each} - {getcurrent()}


def work_of(loop: Any) -> Iterator[tuple[object, str]]:
    """Yield the application's tasks and callbacks on the running loop, with their descriptions."""
    coroutines = {task: task.get_coro() for task in _tasks(loop)}
    names = {task: getattr(each, "__qualname__", "") for task, each in coroutines.items()}
    for task in sorted(names, key=names.__getitem__):
        module = _module_of_coroutine(coroutines[task])
        is_of_anyios_plugin = names[task].startswith("TestRunner.")
        if module and not (
            _is_a_tool(module) or _package(module) == "tornado" or is_of_anyios_plugin
        ):
            yield task, f"the task {names[task].rpartition('<locals>.')[2]}()"
    for timer in (*getattr(loop, "_scheduled", ()), *getattr(loop, "_ready", ())):
        function = getattr(timer._callback, "func", timer._callback)  # it may be a `partial`
        module = getattr(function, "__module__", None) or "asyncio"
        if not (_is_a_tool(module) or _package(module) in {*_POOLS, "tornado"}):
            yield timer, f"the callback {getattr(function, '__name__', function)}()"


def current_task() -> object:
    """Return the task that runs in this thread, or ``None``."""
    return None if running_loop() is None else sys.modules["asyncio"].current_task()


def stray_thread() -> str | None:
    """Describe the current thread if an earlier test leaked it and it is not a shared worker."""
    thread = threading.current_thread()
    if thread_origins.earlier_test_of(thread) is None:
        return None
    serves = running_loop() is not None or _package(_job_of(thread)) in {*_POOLS, "socketserver"}
    return None if serves else described(thread)


def described(thread: threading.Thread) -> str:
    """Describe a thread by its name and, if it was leaked, by the test that leaked it."""
    test = thread_origins.earlier_test_of(thread)
    origin = "" if test is None else f" (left running by the earlier test {test})"
    return f"the thread {thread.name!r}{origin}"


def _tasks(loop: Any) -> set[Any]:
    """Return the tasks of the running loop, except for the caller's."""
    return set() if loop is None else sys.modules["asyncio"].all_tasks(loop) - {current_task()}


def _can_be_woken(loop: Any) -> bool:
    """Return whether a loop may have timers or sockets. Only selector loops can be checked."""
    files = getattr(getattr(loop, "_selector", None), "get_map", None)
    if files is None:
        return True
    has_sockets = len(files()) > 1  # one is the loop's own wake-up pipe
    return has_sockets or not all(timer.cancelled() for timer in loop._scheduled)


def _job_of(thread: threading.Thread) -> str:
    """Return the module of a thread's target function, or failing that of its class."""
    job = getattr(thread, "_target", None) or getattr(thread, "function", None) or type(thread)
    return str(getattr(job, "__module__", None))


def _module_of_coroutine(coroutine: Any) -> str | None:
    frame = getattr(coroutine, "cr_frame", None)
    return None if frame is None else str(frame.f_globals.get("__name__"))


def _is_a_tool(module: str) -> bool:
    return _package(module) in _TOOLS and not module.startswith("foundation_lab.telemetry.")


def _package(module: str) -> str:
    return module.partition(".")[0]
