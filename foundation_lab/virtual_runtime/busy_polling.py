"""Threads and tasks that poll without ever sleeping, in suites that were written for real time.

Virtual threads change only where one blocks, and the clock advances only while all code waits. So
``while not stopped.is_set(): ...`` and a loop around ``sleep(0)`` would run forever. After many
polls the caller therefore sleeps for about as long as they take in reality.
"""

from __future__ import annotations

import asyncio
import queue
import threading
from concurrent.futures import Future
from typing import TYPE_CHECKING, Any, Final

from foundation_lab.virtual_runtime.system_waits import Waits, cooperative
from foundation_lab.virtual_runtime.thread_scheduler import ThreadScheduler

if TYPE_CHECKING:
    from collections.abc import Iterator

    from foundation_lab.virtual_runtime.patches import Patch

POLLS: Final = 5000
"""Number of polls at one instant after which the caller sleeps."""

PAUSE: Final = 0.01
"""Virtual seconds of that sleep."""

_sleep: Final = asyncio.sleep


def polling_patches() -> Iterator[Patch]:
    """Yield the replacements of the methods with which threads and tasks poll each other."""
    instant, polls = 0.0, 0
    yield_once = vars(asyncio.tasks)["__sleep0"]

    def are_too_many(waits: Waits) -> bool:
        nonlocal instant, polls
        instant, polls = waits.sim.now, polls + 1 if waits.sim.now == instant else 1
        return polls > POLLS

    def poll(waits: Waits, real: Any, polled: object) -> Any:
        if are_too_many(waits):
            waits.block(PAUSE)
        return real(polled)

    def sleep(waits: Waits, real: Any, scheduler: object, seconds: float) -> None:
        real(scheduler, PAUSE if seconds == 0 and are_too_many(waits) else seconds)

    def sleep_of_a_task() -> Any:
        waits = Waits.active
        is_due = waits is not None and waits.can_block() and are_too_many(waits)
        return _sleep(PAUSE) if is_due else yield_once()

    yield asyncio.tasks, "__sleep0", sleep_of_a_task  # what ``asyncio.sleep(0)`` awaits
    yield cooperative(ThreadScheduler, "sleep", sleep)
    yield cooperative(threading.Event, "is_set", poll)
    yield cooperative(threading.Thread, "is_alive", poll)
    yield cooperative(queue.Queue, "empty", poll)
    yield cooperative(Future, "done", poll)
