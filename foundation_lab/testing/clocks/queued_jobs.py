"""Notices that a capture or a monitor, which never waits, ended before a worker took its job."""

# ruff: noqa: PLC0415  (virtual time is slow to load, and most tests have no threads)

from __future__ import annotations

import sys
import threading
from traceback import walk_stack
from typing import TYPE_CHECKING, Any

from foundation_lab.errors import is_strict
from foundation_lab.testing.clocks.missed_events import Certainty, Doubt

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from types import FrameType

    from foundation_lab.testing.expecting.expected_event import Wanted


def doubt(wanted: Sequence[Wanted]) -> Doubt | None:
    """Return a doubt if a job is waiting for a worker whose code emits a `wanted` event.

    A test may mean to check only its own thread, so this applies only in strict mode.
    """
    if not (wanted and is_strict()) or threading.active_count() == 1:
        return None
    from foundation_lab.virtual_runtime.threads.leftovers import events_in_code, has_queued_job

    for thread, frames in _stacks():
        events = events_in_code(thread, frames) if has_queued_job(frames) else ()
        if any(one.matches_name(name) for one in wanted for name in events):
            return Doubt(
                f"the thread {thread.name!r} had not yet taken a job from its queue. Wait for "
                "that job inside the block, or use refute_event(..., within=...).",
                Certainty.OTHER_WORK,
            )
    return None


def _stacks() -> Iterator[tuple[threading.Thread, list[FrameType]]]:
    """Yield the real and virtual threads, each with its frames."""
    from foundation_lab.virtual_runtime.threads.locks import VirtualLock

    real = sys._current_frames()
    processes: Any = {} if VirtualLock.scheduler is None else VirtualLock.scheduler._processes
    virtual = {thread: each.generator for each, thread in processes.items() if each.is_alive}
    for thread in threading.enumerate():
        if thread in virtual:
            yield thread, virtual[thread].frames()
        elif innermost := real.get(thread.ident or 0):
            yield thread, [frame for frame, _ in walk_stack(innermost)]
