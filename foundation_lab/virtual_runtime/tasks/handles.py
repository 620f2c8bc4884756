"""Handles: callbacks of an event loop in the queue of a simulation."""

from __future__ import annotations

import asyncio
import sys
from asyncio import format_helpers
from contextvars import copy_context
from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.kernel.events import GONE

if TYPE_CHECKING:
    from contextvars import Context as Variables

    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop


class SoonHandle(asyncio.Handle):
    """A callback at the current instant."""

    __slots__ = ("_waiter",)

    _cancelled: bool
    _value = None
    ok = True
    value = None

    def __init__(
        self, callback: Any, args: tuple[Any, ...], loop: VirtualLoop, context: Variables | None
    ) -> None:  # asyncio's two constructors in one call
        self._context = copy_context() if context is None else context
        self._loop = loop
        self._callback = callback
        self._args = args
        self._cancelled = False
        self._repr = None
        self._waiter: Any = loop._due
        self._source_traceback = _traceback() if loop._debug else None

    def cancel(self) -> None:
        """Cancel the call."""
        asyncio.Handle.cancel(self)
        self._waiter = GONE


class TimerHandle(asyncio.TimerHandle):
    """A callback at a later instant. Cancelling it leaves no trace; see `Timer`.

    Attributes:
        until: The instant; only a `StandaloneLoop` sets it.
    """

    __slots__ = ("_waiter", "until")

    until: float
    _cancelled: bool
    _value = None
    ok = True
    value = None

    def __init__(
        self,
        when: float,
        callback: Any,
        args: tuple[Any, ...],
        loop: VirtualLoop,
        context: Variables | None,
    ) -> None:
        self._context = copy_context() if context is None else context
        self._loop = loop
        self._callback = callback
        self._args = args
        self._cancelled = False
        self._repr = None
        self._when = when
        self._scheduled = False
        self._waiter: Any = loop._due
        self._source_traceback = _traceback() if loop._debug else None

    def cancel(self) -> None:
        """Cancel the call."""
        if self._cancelled:
            return
        asyncio.Handle.cancel(self)
        if self._waiter is GONE:  # it has run
            return
        self._waiter = GONE
        self._loop.sim._queue.count_cancelled()


class SleepingTasks(list[Any]):
    """Sleeps that end at one instant, as a single queue entry.

    A sleep runs no user code when it ends, so it needs neither a handle nor context variables. The
    list alternates between futures and their results. Sleeps are grouped only if no other event of
    their instant was scheduled in between.

    Attributes:
        until: The instant.
        rank: The last sequence number of one of these sleeps, or of an event at another instant; a
            sleep with the next number may join.
    """

    __slots__ = ("_loop", "_waiter", "rank", "until")

    _loop: VirtualLoop
    _waiter: Any
    rank: int
    until: float
    _cancelled = False
    _value = None
    ok = True
    value = None

    def cancel(self) -> None:
        """Remove sleeps that have ended; called at the end of every `asyncio.sleep`.

        Without any sleep left, the entry is cancelled; see `Timer`.
        """
        if self._waiter is GONE:
            return
        while self and self[-2].done():
            del self[-2:]
        if not self:
            self._waiter = GONE
            self._loop.sim._queue.count_cancelled()

    def _run(self) -> None:
        """End the sleeps, when ``_run_once`` of asyncio takes this entry for a handle."""
        self._loop._wake(self, here=True)

    def __repr__(self) -> str:
        """Return the number of sleeps and their end in one line."""
        return f"<Sleepers {len(self) // 2} until={self.until:g}>"


def _traceback() -> Any:
    return format_helpers.extract_stack(sys._getframe(2))
