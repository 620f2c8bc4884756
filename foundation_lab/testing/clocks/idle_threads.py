"""Recognises a real thread that can do nothing until another thread wakes it.

Such a thread waits without a timeout, for a queue, an event or a pool's next job. Any other thread
may act at any time, including one that sleeps, polls, or is blocked in compiled code.
"""

from __future__ import annotations

import linecache
import re
import sys
import threading
from _queue import SimpleQueue
from inspect import getattr_static
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from types import FrameType

_WAIT: Final = threading.Condition.wait.__code__
"""Where `queue.Queue`, events, semaphores, barriers and futures wait."""

_GET: Final = re.compile(r"([\w.]+)\.get\((block=)?\w*\)")
"""A call such as ``self.jobs.get()`` or ``jobs.get(block=True)``, which has no timeout."""


def is_idle(thread: threading.Thread) -> bool:
    """Return whether a real thread is waiting for work that it has not been given yet."""
    if (jobs := _jobs_of_its_pool(thread)) is not None:
        return not jobs and not _is_in_a_callback(thread)
    frame = _innermost(thread)
    if frame is None:
        return False
    if frame.f_code is _WAIT:
        variables = frame.f_locals
        # `notify` removes the waiter at once, although the thread may need a while to wake up.
        is_waiting = variables.get("waiter") in tuple(variables["self"]._waiters)
        return is_waiting and variables["timeout"] is None
    if _place_of(frame) == ("multiprocessing.pool", "worker"):
        return True  # if a job is on its way, the threads that manage the pool are not idle
    queue = _queue_read_by(frame)
    return isinstance(queue, SimpleQueue) and queue.empty()


def is_between_jobs(innermost: FrameType) -> bool:
    """Return whether a thread is in the loop of a `ThreadPoolExecutor`'s worker itself."""
    return _place_of(innermost) == ("concurrent.futures.thread", "_worker")


def _jobs_of_its_pool(thread: Any) -> dict[int, object] | None:
    """Return the unfinished jobs of the pool that a thread manages, if it manages one."""
    if type(thread).__module__ == "concurrent.futures.process":
        return thread.pending_work_items  # type: ignore[no-any-return]
    if getattr(getattr(thread, "_target", None), "__module__", None) == "multiprocessing.pool":
        arguments = getattr(thread, "_args", ())
        return next((each for each in arguments if type(each).__name__ == "_PoolCache"), None)
    return None


def _is_in_a_callback(manager: threading.Thread) -> bool:
    """Return whether it runs a finished job's callback, having removed that job from its list."""
    frame: FrameType | None = _innermost(manager)
    while frame is not None and frame.f_code.co_name != "_invoke_callbacks":
        frame = frame.f_back
    return frame is not None


def _queue_read_by(frame: FrameType) -> object:
    """Return the object whose ``get`` a frame is calling, if that call has no timeout.

    A `queue.SimpleQueue` is compiled and has no frame of its own, so only the source can tell.
    """
    if is_between_jobs(frame):
        return frame.f_locals["work_queue"]
    line, last, start, end = next(islice(frame.f_code.co_positions(), frame.f_lasti // 2, None))
    if line is None or line != last:
        return None
    source = linecache.getline(frame.f_code.co_filename, line).encode()  # columns count bytes
    call = _GET.fullmatch(source[start:end].decode(errors="replace"))
    if call is None:
        return None
    name, *attributes = call[1].split(".")
    found = frame.f_locals.get(name, frame.f_globals.get(name))
    for attribute in attributes:
        found = getattr_static(found, attribute, None)
    return found


def _innermost(thread: threading.Thread) -> FrameType | None:
    frame = sys._current_frames().get(thread.ident or 0)
    while frame is not None and str(_place_of(frame)[0]).startswith("foundation_lab."):
        frame = frame.f_back  # virtual time's locks also serve real threads
    return frame


def _place_of(frame: FrameType) -> tuple[object, str]:
    return frame.f_globals.get("__name__"), frame.f_code.co_name
