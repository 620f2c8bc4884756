"""Virtual time for asyncio's own event loops, which the simulation did not create.

Some were created before the block, by a fixture, a plugin or a session; others by an explicit
factory: ``asyncio.run(main(), loop_factory=asyncio.EventLoop)``. Such a loop waits in its selector,
which is replaced by one that runs the simulation meanwhile. The sockets of the loop stay real.
"""

from __future__ import annotations

import asyncio
import selectors
import sys
import threading
import time
import warnings
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from math import inf, ulp
from typing import Any, ClassVar, Final

from foundation_lab.errors import DoubtfulRuntimeWarning
from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
from foundation_lab.virtual_runtime.patching.dispatch import real
from foundation_lab.virtual_runtime.patching.originals import running_thread
from foundation_lab.virtual_runtime.patching.patches import Patch, replaced
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of
from foundation_lab.virtual_runtime.real_io.poller import GRACE, LAST_GRACE, PATIENCE, Grace
from foundation_lab.virtual_runtime.tasks.tasks import Numbered
from foundation_lab.virtual_runtime.threads.locks import VirtualLock, exit_stack_of_thread
from foundation_lab.virtual_runtime.threads.paused_loops import IN_A_SELECTOR
from foundation_lab.virtual_runtime.threads.scheduler import FIRST_IDENT
from foundation_lab.virtual_runtime.threads.system_waits import Waits

LONGEST_RUN: Final = 1e7
"""Longest run of a loop, in virtual seconds, for which its clock resolution is sufficient."""


OLDER_THREAD: Final = (
    "This coroutine was submitted to an event loop whose thread started before virtual time. That "
    "loop uses the real clock, so a virtual timeout may expire first. Start the thread in a "
    "fixture that uses 'virtual_time', or pass --lab-virtual."
)
"""Warning of `asyncio.run_coroutine_threadsafe`."""

PACE: Final = 20
"""Virtual seconds for each real second that the clock waits for threads that remain idle."""

_FOR_A_RESULT: Final = "run_coroutine_threadsafe."


def loop_patches() -> list[Patch]:
    """Return the replacements of the methods of asyncio's loops; see `real_loops`."""
    kind = asyncio.BaseEventLoop
    run_forever: Any = kind.run_forever
    call_soon_threadsafe: Any = kind.call_soon_threadsafe
    call_at: Any = kind.call_at

    def run(loop: Any) -> None:
        driver = _Driver.here()
        with exit_stack_of_thread() as stack:
            if driver is not None:
                stack.enter_context(driver.driving(loop))
            run_forever(loop)

    def call(loop: Any, callback: Any, *args: Any, **options: Any) -> Any:
        runner = loop._thread_id
        if runner and runner < FIRST_IDENT and runner != running_thread() and _Driver.here():
            _note_call_of_an_older_loop(callback)
        return call_soon_threadsafe(loop, callback, *args, **options)

    def set_timer(loop: Any, *args: Any, **options: Any) -> Any:
        driver = _Driver.here()
        if driver is not None and not loop.is_running():
            driver.adopt(loop)  # the new timer is on the virtual clock, and must not be shifted
        return call_at(loop, *args, **options)

    return [
        in_place_of(kind, "run_forever", run),
        in_place_of(kind, "call_soon_threadsafe", call),
        in_place_of(kind, "call_at", set_timer),
    ]


@contextmanager
def real_loops(waits: Waits) -> Iterator[None]:
    """Let asyncio's own event loops wait in virtual time during the block."""
    driver = _Driver(waits)
    running: Any = asyncio._get_running_loop()
    is_real = running is not None and not isinstance(running, VirtualLoop)
    try:
        with (
            replaced([(_Driver, "active", driver)]),
            driver.driving(running) if is_real else nullcontext(),
        ):
            yield
    finally:
        for loop in driver.loops:
            if (loop._thread_id or 0) >= FIRST_IDENT:  # its virtual thread outlives the block
                continue
            _shift_timers(loop, real("monotonic") - time.monotonic())  # noqa: TID251  (the virtual one)


class _Driver:
    """Runs loops of asyncio in the virtual time of one block.

    Attributes:
        active: The driver of the present block.
        loops: The loops whose timers are on the virtual clock.
    """

    active: ClassVar[_Driver | None] = None

    def __init__(self, waits: Waits) -> None:
        self.loops = Numbered()
        self._waits = waits
        self._thread = running_thread()
        self._others = OlderThreads()

    @classmethod
    def here(cls) -> _Driver | None:
        """Return the driver; ``None`` outside of virtual time and in other real threads."""
        driver = cls.active
        return driver if driver is not None and driver._thread == running_thread() else None

    def adopt(self, loop: Any) -> None:
        """Move the timers of a loop to the virtual clock, unless that is done."""
        if loop not in self.loops:
            self.loops.add(loop)
            _shift_timers(loop, time.monotonic() - real("monotonic"))  # noqa: TID251  (the virtual one)

    def driving(self, loop: Any) -> replaced:
        """Return the block in which a loop waits in virtual time."""
        self.adopt(loop)
        if waker := getattr(loop, "_csock", None):  # on Windows it would pass for another process
            self._waits.poller.peers.note(waker.fileno())
        # A loop runs timers that are due within its clock resolution, which must not be smaller
        # than a rounding step of the virtual clock.
        resolution = max(loop._clock_resolution, ulp(time.monotonic() + LONGEST_RUN))  # noqa: TID251
        selector = VirtualSelector(loop._selector, self._waits, self._others)
        return replaced([(loop, "_selector", selector), (loop, "_clock_resolution", resolution)])


def _note_call_of_an_older_loop(callback: Any) -> None:
    if getattr(callback, "__qualname__", "").startswith(_FOR_A_RESULT):
        warnings.warn(OLDER_THREAD, DoubtfulRuntimeWarning, stacklevel=4)
    scheduler = VirtualLock.scheduler
    if scheduler is not None and scheduler.outside is None:
        scheduler.outside = OlderLoop()


class VirtualSelector:
    """A selector that polls a real one, and runs the simulation instead of waiting.

    `threads` are the real threads that may call the loop.
    """

    def __init__(self, selector: Any, waits: Waits, threads: OlderThreads) -> None:
        self.sim = waits.sim
        self._selector = selector
        self._waits = waits
        self._threads = threads

    def __getattr__(self, name: str) -> Any:
        return getattr(self._selector, name)

    def select(self, timeout: float | None = None) -> Any:
        """Return the ready events, after at most `timeout` virtual seconds.

        Raises:
            DeadlockError: Neither the loop nor the simulation has anything pending.
        """
        selector, poller = self._selector, self._waits.poller
        ready = self._waits.until(
            lambda: selector.select(0),
            None if timeout is None else round(timeout, 9),
            IN_A_SELECTOR,
            files=self._files,
            hold=lambda: poller.hold_of(self._files()) or self._threads or None,
        )
        if isinstance(selector, selectors.BaseSelector):  # not a mock, or a proactor
            poller.note_answers(ready)
        return ready

    def _files(self) -> list[Any]:
        is_real = isinstance(self._selector, selectors.BaseSelector)
        return list(self._selector.get_map() or ()) if is_real else []


def _shift_timers(loop: Any, seconds: float) -> None:
    """Shift the timers of a loop, to keep their remaining delays on another clock."""
    for handle in getattr(loop, "_scheduled", ()):
        handle._when += seconds


class OlderThreads(Grace):
    """All real threads except the running one; each is assumed to be idle at first."""

    def __init__(self) -> None:
        super().__init__()
        here = running_thread()
        self._threads = [
            thread
            for thread in threading.enumerate()
            if thread.ident is not None and thread.ident != here and thread.ident < FIRST_IDENT
            if not thread.name.startswith("pytest_timeout ")  # its timer, which it uses on Windows
        ]
        self.mark_idle()

    def __bool__(self) -> bool:
        return any(thread.is_alive() for thread in self._threads)

    def lasts(self, lead: float, silence: float) -> bool:
        """Hold each step of the clock for `GRACE`, and up to `LAST_GRACE` for a busy thread.

        After the first real second, short steps wait less, so that ticks are faster than real ones.
        """
        if silence >= LAST_GRACE:
            self.mark_idle()
        grace = GRACE if self.spent < LAST_GRACE else min(GRACE, lead / PACE)
        return silence < grace or self.work()

    def work(self) -> bool:
        """Return whether any thread is busy: not at the instruction where it was idle."""
        return any(self._idle.get(ident) != place for ident, place in self._positions().items())

    def mark_idle(self) -> None:
        """Record the current instruction of each thread as the one where it is idle."""
        self._idle = self._positions()

    def _positions(self) -> dict[int, tuple[Any, int]]:
        idents = {thread.ident for thread in self._threads}
        return {
            ident: (frame.f_code, frame.f_lasti)
            for ident, frame in (sys._current_frames().items() if idents else ())
            if ident in idents
        }


class OlderLoop(OlderThreads):
    """The real threads after a call to their event loop or pool, whose answer may take long."""

    def lasts(self, lead: float, silence: float) -> bool:
        """Hold the clock as for other threads, and wait up to `PATIENCE` before a deadlock."""
        return silence < PATIENCE if lead == inf else super().lasts(lead, silence)
