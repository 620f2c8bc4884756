"""Collects the exceptions of background work, which are the plainest reason for a missing event.

Python keeps the exception of a pool's job or of a task until some code asks for it, and pytest
shows that of a thread only among its warnings.
"""

from __future__ import annotations

import gc
import logging
import sys
import threading
from collections import Counter
from concurrent.futures import Future
from contextlib import contextmanager
from traceback import format_exception_only, walk_stack, walk_tb
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary, WeakValueDictionary

from foundation_lab._user_code.own_code import is_installed_file
from foundation_lab.testing.clocks import thread_origins
from foundation_lab.testing.clocks.real_work import real_threads
from foundation_lab.testing.clocks.run_until import running_loop
from foundation_lab.virtual_runtime.patching.patches import replaced_below_mocks

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from foundation_lab.simulation.engine import Simulation

MOST: Final = 5
"""The number of different exceptions that a failure message lists, the earliest first."""

_MOST_KEPT: Final = 1000
"""The number of different exceptions that are noted, since the application may handle the first."""

_GET_RESULT: Final = "_Future__get_result"
"""The last step of `Future.result`. It never waits, so its wrapper is in no report of a hang."""

_COLLECTED: Final[list[_Crashes]] = []
"""The exceptions of each open `collecting` block."""


@contextmanager
def collecting() -> Iterator[None]:
    """Note the exceptions of threads, of pools' jobs and of dropped tasks during the block."""
    outer_hook, set_exception = threading.excepthook, Future.set_exception
    get_result = vars(Future)[_GET_RESULT]
    collected = _Crashes()
    note = collected.note

    def hand_over(future: Any) -> Any:
        collected.forget(future)
        try:
            return get_result(future)
        finally:
            del future  # the exception's traceback would refer to it, in a cycle

    def excepthook(args: Any) -> None:
        is_leaked = args.thread is not None and thread_origins.earlier_test_of(args.thread)
        who = f"the thread {getattr(args.thread, 'name', None)!r}"
        note(who, args.exc_value, is_own=not is_leaked)
        outer_hook(args)

    def fail(future: Any, exception: BaseException | None) -> None:
        note(f"a job in the thread {threading.current_thread().name!r}", exception, future)
        set_exception(future, exception)

    def see_log(record: logging.LogRecord) -> bool:
        if record.exc_info:
            note("a task or a callback", record.exc_info[1], is_own=_is_logged_by_a_running_loop())
        return True

    log = logging.getLogger("asyncio")
    log.addFilter(see_log)
    _COLLECTED.append(collected)
    try:
        with replaced_below_mocks(
            [
                (threading, "excepthook", excepthook),
                (Future, "set_exception", fail),
                (Future, _GET_RESULT, hand_over),
                (Future, "exception", Noticed(vars(Future)["exception"], collected.retrieve)),
                # After its first failure, `Executor.map` cancels the other jobs.
                (Future, "cancel", Noticed(vars(Future)["cancel"], collected.retrieve)),
            ]
        ):
            yield
    finally:
        _COLLECTED.pop()
        log.removeFilter(see_log)


def is_collecting() -> bool:
    """Return whether a block of `collecting` is open."""
    return bool(_COLLECTED)


def describe_crashes(sim: Simulation) -> list[str]:
    """Return a line on each exception of background work so far."""
    crashes = dict(_COLLECTED[-1].raisers) if _COLLECTED else {}
    # asyncio has no list of its futures. The search is slow, but only failures pay.
    return _lines(crashes, _failed_futures(sim, gc.get_objects))


class Unretrieved:
    """The exceptions of the test's background work so far, until some code asks for them."""

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self._collected = _COLLECTED[-1] if _COLLECTED else _Crashes()
        self._has_failed_jobs = (
            bool(self._collected.raisers) or sim.coroutine_runner.has_failed_jobs
        )
        self._errors = set(self._collected.unretrieved())
        self._tasks = _failed_futures(sim, self._likely_futures)

    def lines(self) -> list[str]:
        """Return a line on each of them that is still unretrieved."""
        unretrieved = self._collected.unretrieved()
        left = {error: who for error, who in unretrieved.items() if error in self._errors}
        return _lines(left, [task for task in self._tasks if task._log_traceback])

    def _likely_futures(self) -> Iterable[object]:
        """Search the heap for the futures of `gather` and of executors only if work has failed."""
        tasks = list(_all_tasks(self._sim))
        errors = (task._exception for task in tasks if _is_a_future(task))
        if self._has_failed_jobs or any(error is not None for error in errors):
            return gc.get_objects()
        return tasks


def _lines(crashes: dict[str, str], futures: list[Any]) -> list[str]:
    for future in futures:
        who = f"the task {future.get_name()!r}" if hasattr(future, "get_name") else "a future"
        crashes.setdefault(_described(future._exception), who)
    return [f"{who} raised {error}" for error, who in crashes.items()][:MOST]


class _Crashes:
    """The exceptions of one block, as text: an exception would keep its frames alive.

    Attributes:
        raisers: Who has raised each exception, by its description.
    """

    def __init__(self) -> None:
        self.raisers: dict[str, str] = {}
        self._unseen: Counter[str] = Counter()  # not raised by `result()`
        self._unretrieved: Counter[str] = Counter()  # nor asked for with `exception()`
        self._of_futures: WeakKeyDictionary[Future[Any], str] = WeakKeyDictionary()
        self._retrieved: WeakValueDictionary[int, Future[Any]] = WeakValueDictionary()

    def note(
        self, who: str, error: object, future: Future[Any] | None = None, *, is_own: bool = True
    ) -> None:
        if not isinstance(error, Exception) or len(self.raisers) >= _MOST_KEPT:
            return
        text = _described(error)
        self.raisers.setdefault(text, who)
        self._unseen[text] += 1
        if is_own and id(future) not in self._retrieved:
            self._unretrieved[text] += 1
        if future is not None:
            self._of_futures[future] = text

    def retrieve(self, future: Future[Any]) -> None:
        """Note that some code asks for the exception of a future, which may not be done yet."""
        if id(future) not in self._retrieved:
            self._retrieved[id(future)] = future
            if (text := self._of_futures.get(future)) is not None:
                self._unretrieved[text] -= 1

    def forget(self, future: Future[Any]) -> None:
        """Drop an exception that `result()` raises: its caller handles it, or crashes in turn."""
        if future not in self._of_futures:
            return
        self.retrieve(future)
        text = self._of_futures.pop(future)
        self._unseen[text] -= 1
        if not self._unseen[text]:
            self.raisers.pop(text, None)

    def unretrieved(self) -> dict[str, str]:
        """Return those of the `raisers` that belong to the test, and that no code has asked for."""
        return {text: who for text, who in self.raisers.copy().items() if self._unretrieved[text]}


class Noticed:
    """Reports each use of a method. A wrapper would appear in the report of a hang instead."""

    def __init__(self, method: Any, notice: Callable[[Any], None]) -> None:
        self._method, self._notice = method, notice

    def __get__(self, instance: object, owner: object = None) -> Any:
        if instance is not None:
            self._notice(instance)
        return self._method.__get__(instance, owner)


def _is_logged_by_a_running_loop() -> bool:
    """Return false for the task of an earlier test, which the garbage collector has just found."""
    for frame, _ in walk_stack(sys._getframe()):
        if frame.f_code.co_name == "default_exception_handler":
            return bool(frame.f_locals["self"].is_running())
    return False


def _all_tasks(sim: Simulation) -> Iterable[Any]:
    """Return the tasks of all loops, also those that are done, and perhaps other objects."""
    if sys.version_info >= (3, 14):  # asyncio's own list no longer has those that are done
        running = running_loop()
        if real_threads(sim) or not (running is None or hasattr(running, "sim")):
            return gc.get_objects()
        virtual = sys.modules.get("foundation_lab.virtual_runtime.threads.event_loops")
        loops = [sim.coroutine_runner.loop, *(virtual.loops_of(sim) if virtual else ())]
        return [task for loop in filter(None, loops) for task in loop.known_tasks()]
    name = "_scheduled_tasks" if sys.version_info >= (3, 12) else "_all_tasks"
    references = getattr(sys.modules["asyncio.tasks"], name).data.copy()  # other threads add some
    return [reference() for reference in references]


def _failed_futures(sim: Simulation, candidates: Callable[[], Iterable[object]]) -> list[Any]:
    """Return the tasks and futures of asyncio whose exception no code has retrieved."""
    asyncio: Any = sys.modules.get("asyncio")
    if asyncio is None:
        return []
    has_real_loops = asyncio._get_running_loop() is not None or threading.active_count() > 1
    if sim.coroutine_runner.clock is None and not has_real_loops:
        return []
    futures: Iterable[Any] = filter(_is_a_future, candidates())
    failed = [future for future in futures if getattr(future, "_log_traceback", False)]
    return [future for future in failed if _is_in_use(future.get_loop(), sim)]


def _is_a_future(thing: object) -> bool:
    return issubclass(type(thing), sys.modules["asyncio"].Future)


def _is_in_use(loop: Any, sim: Simulation) -> bool:
    """Return whether a loop can belong to the running test, and not only to an earlier one."""
    owner = getattr(loop, "sim", None)
    if owner is sim and not (
        sim.coroutine_runner.poller and sim.coroutine_runner.poller.is_of_a_suite
    ):
        return True
    return bool(loop.is_running() or (owner is sim and not loop.is_closed()))


def _described(error: BaseException) -> str:
    """Return an exception and the last line of the user's code that it passed."""
    lines = format_exception_only(error)
    text = next((line for line in lines if not line.startswith(" ")), lines[-1]).strip()
    places = [
        f"{frame.f_code.co_filename}:{line} in {frame.f_code.co_name}"
        for frame, line in walk_tb(error.__traceback__)
        if not is_installed_file(frame.f_code.co_filename)
    ]
    return f"{text}, at {places[-1]}" if places else text
