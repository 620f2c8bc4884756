"""Finds the parts of an application that do not run on the clock of the watched simulation.

A check waits in virtual time, which takes almost no real time. An event loop or a thread that runs
in real time makes no progress meanwhile, so it cannot emit the event that the check expects or
forbids.
"""

from __future__ import annotations

import sys
import threading
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.simulation.patching.originals import TOOLS, running_thread
from foundation_lab.testing.thread_origins import earlier_test_of, is_of_this_test

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from types import FrameType

    from foundation_lab.simulation.engine import Simulation
    from foundation_lab.testing.expecting.expected_event import Wanted

_NOT_THE_APPLICATION: Final = TOOLS | {
    *("foundation_lab", "pytest_asyncio", "tornado", "zmq", "IPython"),
    *("distributed", "loky", "multiprocessing", "playwright", "tqdm"),
}
"""Packages whose tasks and threads run beside many tests and in every notebook."""

_SERVING: Final = frozenset({"concurrent", "anyio", "asyncio", "socketserver"})
"""Packages whose threads work for any caller, and so for any test."""


def why_on_another_clock(
    sim: Simulation, wanted: Iterable[Wanted], older: set[threading.Thread], *, has_waited: bool
) -> str | None:
    """Return a reason if the application has unfinished work in real time.

    Args:
        sim: The watched simulation.
        wanted: The events that the check is about; a condition has none.
        older: The threads that existed before the check.
        has_waited: Whether the check covers a span of time. If not, only its own threads matter.
    """
    if {each.pattern.partition(".")[0] for each in wanted} == {"foundation"}:
        return None  # only simulated components emit these
    asyncio: Any = sys.modules.get("asyncio")
    loop = None if asyncio is None else asyncio._get_running_loop()
    is_another = loop is not None and getattr(loop, "sim", None) is not sim
    if has_waited and is_another and (work := next(_work_of(loop), None)):
        return (
            f"{work} waits on another event loop, where the simulation's time does not pass. Let "
            "the test take the fixture 'virtual_time', and write 'async with'"
        )
    for thread, frames in _real_threads(sim):
        if thread in older and not has_waited:
            continue
        loops = (each.f_locals.get("self") for each in frames if _runs_a_loop(each))
        if work := next((work for loop in loops for work in _work_of(loop)), None):
            return (
                f"{work} waits in real time, on the event loop of {_described(thread)}. Start the "
                "application in a test or fixture that takes 'virtual_time', or use --lab-virtual"
            )
        if (thread not in older or is_of_this_test(thread)) and _has_work(frames):
            return (
                f"{_described(thread)} still runs, in real time: what it emits later is not seen "
                "here. Join it in the block, or let the test take the fixture 'virtual_time'"
            )
    return None


def stray_thread() -> str | None:
    """Describe the running thread if an earlier test left it behind, and it serves no others."""
    thread = threading.current_thread()
    if earlier_test_of(thread) is None:
        return None
    packages = {_package(frame) for frame, _ in walk_stack(sys._getframe())}
    return None if packages & _SERVING else _described(thread)


def _described(thread: threading.Thread) -> str:
    test = earlier_test_of(thread)
    origin = "" if test is None else f", which the earlier test {test} left behind"
    return f"the thread {thread.name!r}{origin}"


def _real_threads(sim: Simulation) -> Iterator[tuple[threading.Thread, list[FrameType]]]:
    """Yield the other threads that are in real time, with their frames, the innermost first."""
    clock, innermost = sim._coroutines.clock, sys._current_frames()
    del innermost[running_thread()]
    for thread in threading.enumerate():
        frame = innermost.get(thread.ident or 0)  # a virtual thread has none
        is_a_tool = thread.name.startswith("pytest_timeout ")
        if frame is not None and not is_a_tool and (clock is None or thread not in clock.threads):
            yield thread, [each for each, _ in walk_stack(frame)]


def _has_work(frames: list[FrameType]) -> bool:
    """Return whether a thread is the application's, and not an idle worker of a pool."""
    own = [each for each in frames if not _module(each).startswith("foundation_lab.simulation.")]
    callers = [package for each in own if (package := _package(each)) not in {"threading", "queue"}]
    jobs = [package for package in callers if package not in {"concurrent", "anyio"}]
    is_a_timer = not callers
    return is_a_timer or (bool(jobs) and jobs[-1] not in _NOT_THE_APPLICATION)


def _work_of(loop: Any) -> Iterator[str]:
    """Yield the application's tasks and timers on a loop, except for the caller's own task."""
    asyncio: Any = sys.modules["asyncio"]
    own = asyncio.current_task() if loop is asyncio._get_running_loop() else None
    frames = [
        getattr(each.get_coro(), "cr_frame", None) for each in asyncio.all_tasks(loop) - {own}
    ]
    for frame in sorted(filter(None, frames), key=_users_code_first):
        if frame.f_code.co_qualname.startswith("TestRunner."):  # of anyio's plugin for pytest
            continue
        if _package(frame) not in _NOT_THE_APPLICATION:
            yield f"the task {frame.f_code.co_qualname.rpartition('<locals>.')[2]}()"
    for timer in (*getattr(loop, "_scheduled", ()), *getattr(loop, "_ready", ())):
        function = getattr(timer._callback, "func", timer._callback)  # it may be a `partial`
        module = getattr(function, "__module__", None) or "asyncio"
        is_an_emit = module == "foundation_lab.telemetry.application"
        if is_an_emit or module.partition(".")[0] not in _NOT_THE_APPLICATION | _SERVING:
            yield f"the callback {getattr(function, '__name__', function)}()"


def _users_code_first(frame: FrameType) -> tuple[bool, str]:
    return _package(frame) in _SERVING, frame.f_code.co_qualname


def _runs_a_loop(frame: FrameType) -> bool:
    return frame.f_code.co_qualname == "BaseEventLoop.run_forever"


def _module(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def _package(frame: FrameType) -> str:
    return _module(frame).partition(".")[0]
