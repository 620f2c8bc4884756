"""Recognises a real thread that can do nothing until another thread wakes it.

Such a thread waits without a timeout, for a queue, an event or a pool's next job. Any other thread
may act at any time, including one that sleeps, polls, or is blocked in compiled code.
"""

from __future__ import annotations

import sys
import threading
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from types import FrameType

_WAIT: Final = threading.Condition.wait.__code__
"""Where `queue.Queue`, events, semaphores, barriers and futures wait."""


def is_idle(thread: threading.Thread) -> bool:
    """Return whether a real thread is waiting for work that it has not been given yet."""
    frame = sys._current_frames().get(thread.ident or 0)
    while frame is not None and frame.f_globals.get("__name__", "").startswith("foundation_lab."):
        frame = frame.f_back  # virtual time's locks also serve real threads
    if frame is None:
        return False
    if frame.f_code is _WAIT:
        variables = frame.f_locals
        # `notify` removes the waiter at once, although the thread may need a while to wake up.
        is_waiting = variables.get("waiter") in tuple(variables["self"]._waiters)
        return is_waiting and variables["timeout"] is None
    return is_between_jobs(frame) and bool(frame.f_locals["work_queue"].empty())


def is_between_jobs(innermost: FrameType) -> bool:
    """Return whether a thread is in the loop of a `ThreadPoolExecutor`'s worker itself."""
    place = innermost.f_globals.get("__name__"), innermost.f_code.co_name
    return place == ("concurrent.futures.thread", "_worker")
