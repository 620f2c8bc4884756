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
from traceback import format_exception_only, walk_tb
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary

from foundation_lab._user_code.own_code import is_installed_file
from foundation_lab.simulation.patching.patches import replaced_below_mocks

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.simulation.engine import Simulation

MOST: Final = 5
"""The number of different exceptions that a failure message lists, the earliest first."""

_GET_RESULT: Final = "_Future__get_result"
"""The last step of `Future.result`. It never waits, so its wrapper is in no report of a hang."""

_COLLECTED: Final[list[dict[str, str]]] = []
"""For each open `collecting` block, who has raised each exception, by its description."""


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
        note(f"the thread {getattr(args.thread, 'name', None)!r}", args.exc_value)
        outer_hook(args)

    def fail(future: Any, exception: BaseException | None) -> None:
        note(f"a job in the thread {threading.current_thread().name!r}", exception, future)
        set_exception(future, exception)

    def see_log(record: logging.LogRecord) -> bool:
        if record.exc_info:
            note("a task or a callback", record.exc_info[1])
        return True

    log = logging.getLogger("asyncio")
    log.addFilter(see_log)
    _COLLECTED.append(collected.raisers)
    try:
        with replaced_below_mocks(
            [
                (threading, "excepthook", excepthook),
                (Future, "set_exception", fail),
                (Future, _GET_RESULT, hand_over),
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
    crashes = dict(_COLLECTED[-1]) if _COLLECTED else {}
    for future in _failed_futures(sim):
        who = f"the task {future.get_name()!r}" if hasattr(future, "get_name") else "a future"
        crashes.setdefault(_described(future._exception), who)
    return [f"{who} raised {error}" for error, who in crashes.items()][:MOST]


class _Crashes:
    """The exceptions of one block, as text: an exception would keep its frames alive."""

    def __init__(self) -> None:
        self.raisers: dict[str, str] = {}
        self._unseen: Counter[str] = Counter()
        self._of_futures: WeakKeyDictionary[Future[Any], str] = WeakKeyDictionary()

    def note(self, who: str, error: object, future: Future[Any] | None = None) -> None:
        if isinstance(error, Exception) and len(self.raisers) < MOST:
            text = _described(error)
            self.raisers.setdefault(text, who)
            self._unseen[text] += 1
            if future is not None:
                self._of_futures[future] = text

    def forget(self, future: Future[Any]) -> None:
        """Drop an exception that `result()` raises: its caller handles it, or crashes in turn."""
        if (text := self._of_futures.pop(future, None)) is not None:
            self._unseen[text] -= 1
            if not self._unseen[text]:
                self.raisers.pop(text, None)


def _failed_futures(sim: Simulation) -> list[Any]:
    """Return the tasks and futures of asyncio whose exception no code has retrieved."""
    asyncio: Any = sys.modules.get("asyncio")
    if asyncio is None:
        return []
    has_real_loops = asyncio._get_running_loop() is not None or threading.active_count() > 1
    if sim._coroutines.clock is None and not has_real_loops:
        return []
    # asyncio has no list of tasks that have ended. The search is slow, but only failures pay.
    futures = (thing for thing in gc.get_objects() if issubclass(type(thing), asyncio.Future))
    failed = [future for future in futures if getattr(future, "_log_traceback", False)]
    return [future for future in failed if _is_in_use(future.get_loop(), sim)]


def _is_in_use(loop: Any, sim: Simulation) -> bool:
    """Return whether a loop can belong to the running test, and not only to an earlier one."""
    owner = getattr(loop, "sim", None)
    if owner is sim and not (sim._coroutines.poller and sim._coroutines.poller.is_of_a_suite):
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
