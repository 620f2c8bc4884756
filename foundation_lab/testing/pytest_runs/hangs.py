"""Where tasks waited when a time limit ran out.

A careful test has an overall limit. When that ends a hang, the tasks are cancelled before the test
fails, so their lines must be noted as the limit runs out.
"""

from __future__ import annotations

import linecache
from traceback import walk_stack
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from weakref import WeakSet

from foundation_lab._user_code.tracebacks import chain_of
from foundation_lab.errors import DeadlockError, LivelockError
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.testing.pytest_runs.tested_code import is_under_test
from foundation_lab.virtual_runtime.tasks.handles import TimerHandle
from foundation_lab.virtual_runtime.tasks.locations import (
    INNERMOST,
    calls_of,
    place_of,
    waiting_frames,
)
from foundation_lab.virtual_runtime.threads.locks import VirtualLock

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType

    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop

LIMITS: Final = frozenset({"Timeout._on_timeout", "_release_waiter", "CancelScope._timeout"})
"""The callbacks of `asyncio.timeout` and async-timeout, of `asyncio.wait`, and of anyio."""

MOST_WAITS: Final = 5000
"""Waits noted in one test. Then only a limit with nothing else scheduled is noted, so that a test
with thousands of tasks and timeouts does not take quadratic time."""


class WaitSite(NamedTuple):
    """Where a task or a thread waits: its innermost calls, and the last one's place and source."""

    actor: str
    calls: str
    place: str
    source: str

    @classmethod
    def of(cls, actor: str, frames: list[FrameType]) -> WaitSite:
        """Return the wait in some frames, of which the outermost comes first."""
        if not frames:
            return cls(actor, "asyncio", "", "")
        return cls(
            actor, calls_of(frames[-INNERMOST:]), place_of(frames[-1]), source_of(frames[-1])
        )


class Hang(NamedTuple):
    """The waits at a virtual time."""

    time: float
    waits: list[WaitSite]


class HangWatch:
    """A `Disturber` that disturbs nothing, and notes the waits when a time limit runs out.

    Attributes:
        hang: The waits at the latest limit that ran out.
        loops: The event loops that have run a timer or a callback.
        has_threads: Whether a virtual thread has run.
    """

    def __init__(self) -> None:
        self.hang: Hang | None = None
        self.loops: WeakSet[VirtualLoop] = WeakSet()
        self.has_threads = False
        self._latest_loop = 0  # its id
        self._noted = 0
        self._has_offers = False

    @property
    def may_have_points(self) -> bool:
        """Whether a thread, an event loop or the network has been active."""
        return self.has_threads or self._latest_loop != 0 or self._has_offers

    @property
    def has_disturbed(self) -> bool:
        """False."""
        return False

    def disturbs(
        self,
        kind: str,  # noqa: ARG002  (Disturber's)
        place: tuple[object, ...],  # noqa: ARG002  (Disturber's)
        actor: str,  # noqa: ARG002  (Disturber's)
        story: str | Callable[[], str],  # noqa: ARG002  (Disturber's)
    ) -> bool:
        """Return false."""
        self._has_offers = True
        return False

    def excuse(self, error: BaseException | Callable[[BaseException], bool]) -> None:
        """Do nothing."""

    def note(self, actor: str, story: str | Callable[[], str]) -> None:
        """Do nothing."""

    def timer_set(self, loop: VirtualLoop, handle: TimerHandle) -> None:
        """Do nothing."""

    def before_callback(self, loop: VirtualLoop, handle: Any) -> None:
        """Note the waits of the loop's tasks if the callback is that of a time limit."""
        if id(loop) != self._latest_loop:
            self._latest_loop = id(loop)
            self.loops.add(loop)
        if handle.__class__ is TimerHandle and is_limit(handle):
            self._note_waits(loop)

    def after_callback(self, loop: VirtualLoop, handle: Any) -> None:
        """Do nothing."""

    def exception_logged(self, context: dict[str, Any]) -> None:
        """Do nothing."""

    def thread_added(self) -> None:
        """Note that the test has threads."""
        self.has_threads = True

    def thread_runs(self) -> None:
        """Note that the test has threads."""
        self.has_threads = True

    def _note_waits(self, loop: VirtualLoop) -> None:
        sim = loop.sim
        if self.hang is not None and self.hang.time == sim.now:
            return
        if self._noted > MOST_WAITS and (
            lowlevel.ready_entries(sim) or lowlevel.later_entries(sim)
        ):
            self.hang = None
            return
        self.hang = Hang(sim.now, waits_of_tasks(loop))
        self._noted += len(self.hang.waits)


def is_limit(handle: Any) -> bool:
    """Return whether a timer ends a time limit."""
    return getattr(handle._callback, "__qualname__", None) in LIMITS


def waits_of_tasks(loop: VirtualLoop) -> list[WaitSite]:
    """Return where the tasks of a loop wait."""
    return [WaitSite.of(task.get_name(), waiting_frames(task)) for task in loop.pending_tasks()]


def waits_of_threads(*, only_daemons: bool = False) -> list[WaitSite]:
    """Return where the virtual threads wait, except for those outside of the code under test."""
    scheduler = VirtualLock.scheduler
    waits = []
    for process in scheduler._processes if scheduler is not None else ():
        body: Any = process.generator
        is_living = process in lowlevel.live_processes(process.env)
        innermost = body._green.gr_frame if is_living else None
        stack = [] if innermost is None else [frame for frame, _ in walk_stack(innermost)]
        frames = [frame for frame in reversed(stack) if is_under_test(frame.f_code.co_filename)]
        if frames and (process.daemon or not only_daemons):
            waits.append(WaitSite.of(process.name, frames))
    return waits


def waits_at(error: BaseException, hang: Hang | None) -> list[WaitSite]:
    """Return the waits that may explain the exception of a test that has just failed.

    These are the waits of tasks at the last limit if the test has timed out or never ends, and
    those of the threads. A `DeadlockError` lists the waits itself, except those of daemons.
    """
    if isinstance(error, DeadlockError):
        return waits_of_threads(only_daemons=True)
    has_hung = has_timed_out(error) or isinstance(error, LivelockError)
    return [*(hang.waits if hang is not None and has_hung else ()), *waits_of_threads()]


def has_timed_out(error: BaseException) -> bool:
    """Return whether an exception is a timeout, also of a library, or follows from one."""
    return any("timeout" in type(link).__name__.lower() for link in chain_of(error))


def source_of(frame: FrameType) -> str:
    """Return the text of a frame's line."""
    return linecache.getline(frame.f_code.co_filename, frame.f_lineno or 0).strip()
