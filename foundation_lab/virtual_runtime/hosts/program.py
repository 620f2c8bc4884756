"""One run of a host's program: its threads and event loops, from the start to the crash."""

from __future__ import annotations

import asyncio
import inspect
import sys
from itertools import filterfalse
from traceback import walk_stack
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

from greenlet import GreenletExit

from foundation_lab.simulation.disturbances import TURN
from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.waiting import Ongoing
from foundation_lab.virtual_runtime.asyncio_loop.loop import Idle
from foundation_lab.virtual_runtime.network.memory import network_of
from foundation_lab.virtual_runtime.real_io.poller import poller_of
from foundation_lab.virtual_runtime.tasks.locations import (
    INNERMOST,
    calls_of,
    place_of,
    waiting_frames,
)
from foundation_lab.virtual_runtime.threads.body import FirstThread, is_of_the_runtime
from foundation_lab.virtual_runtime.threads.freezing import (
    freeze_loop,
    freeze_thread,
    keep_forever,
    leave_queues,
)
from foundation_lab.virtual_runtime.threads.locks import VirtualLock

if TYPE_CHECKING:
    import threading
    from collections.abc import Awaitable, Callable
    from types import FrameType

    from foundation_lab.simulation.kernel.waiting import DescribedWait
    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop
    from foundation_lab.virtual_runtime.threads.scheduler import ThreadScheduler


def running_program() -> RunningProgram | None:
    """Return the program to which the running thread belongs, if any."""
    scheduler = VirtualLock.scheduler
    if scheduler is None or scheduler.running_body is None or not scheduler.is_here():
        return None
    return scheduler.running_body.program  # type: ignore[no-any-return]


class RunningProgram:
    """The first thread of a host's program, and all threads that descend from it.

    Args:
        name: The name of the host.
        scheduler: The scheduler of virtual threads.
        on_failure: Receives the exception that ends the program.
        on_disturbance: Carries out a crash that a search has chosen; ``None`` if it may not.

    Attributes:
        result: What the program has returned.
        has_ended: Whether `end` was called.
        file_locks: For each file that it has locked, the function that unlocks it.
    """

    def __init__(
        self,
        name: str,
        scheduler: ThreadScheduler,
        *,
        on_failure: Callable[[BaseException], None],
        on_disturbance: Callable[[RunningProgram], None] | None,
    ) -> None:
        self.name = name
        self.result: Any = None
        self.has_ended = False
        self.file_locks: dict[int, Callable[[], None]] = {}
        self._scheduler = scheduler
        self._sim = scheduler.sim
        self._on_failure = on_failure
        self._on_disturbance = on_disturbance
        self._loops: list[VirtualLoop] = []
        self._resources: WeakKeyDictionary[Any, Callable[[Any], object]] = WeakKeyDictionary()

    @property
    def is_lasting(self) -> bool:
        """Whether the program outlives the present block of virtual time."""
        return any(process in self._scheduler._lasting for process in self._threads())

    def start(self, function: Callable[[], Any]) -> None:
        """Call a function in the first thread."""
        thread = FirstThread(target=self._run, args=[function], name=self.name)
        thread.program = self
        thread.start()

    def held_turn(self) -> DescribedWait | None:
        """Return the event at which a thread continues that a search holds up, if there is one."""
        targets = (lowlevel.awaited_by(process) for process in self._threads())
        return next((each for each in targets if getattr(each, "description", "") == TURN), None)

    def end(self, *, loses_data: bool = False) -> None:
        """Stop all threads for good, and release what they hold; never returns to one of them.

        Args:
            loses_data: Whether data that the program has sent, and that is in transit, is lost.
        """
        self.has_ended = True
        is_own = running_program() is self
        endpoints = poller_of(self._sim).endpoints
        if endpoints is not None:
            endpoints.check()  # what sockets have written is sent
        keep_forever(network_of(self._sim).drop_host(self.name, loses_data=loses_data))
        for loop in self._loops:
            freeze_loop(loop)
        for process, thread in self._threads().items():
            freeze_thread(self._scheduler, process, thread)
        for resource, release in list(self._resources.items()):
            release(resource)
        for unlock in list(self.file_locks.values()):
            unlock()
        if is_own:
            self._wait_forever()

    def fail(self, error: BaseException) -> None:
        """Report an exception as the failure of the program, and end it."""
        self._on_failure(error)
        self.end()

    def add_loop(self, loop: VirtualLoop) -> None:
        """Take note of an event loop that the program has created."""
        self._loops = [*(each for each in self._loops if not each.is_closed()), loop]

    def release_at_crash(self, resource: object, release: Callable[[Any], object]) -> None:
        """Pass an object to a function at the crash, if it still exists."""
        self._resources[resource] = release

    # -- points of a search ----------------------------------------------------------------------

    def offer_crash(self, task: object) -> None:
        """Let a search crash the host after a callback, if that was a step of a task."""
        if self._on_disturbance is None or not isinstance(task, asyncio.Task):
            return
        if task.done():
            function = getattr(task.get_coro(), "__qualname__", "a task")
            is_taken = self._offer(("end", function), lambda: f"crashes as {function} ends")
        else:
            is_taken = self._offer_where("a task", waiting_frames(task))
        if is_taken:
            self._on_disturbance(self)

    def offer_crash_before_wait(self, target: object) -> None:
        """Let a search crash the host when one of its threads is about to wait for an event."""
        if self._on_disturbance is None or isinstance(target, Idle):
            return
        frames = [frame for frame, _ in walk_stack(sys._getframe())]
        if self._offer_where("a thread", list(filterfalse(is_of_the_runtime, reversed(frames)))):
            leave_queues(target, frames)
            self._on_disturbance(self)

    def _offer_where(self, waiter: str, frames: list[FrameType]) -> bool:
        innermost = frames[-INNERMOST:]
        place = tuple(map(place_of, innermost))
        return self._offer(place, lambda: f"crashes while {waiter} is in {calls_of(innermost)}")

    def _offer(self, place: tuple[str, ...], story: Callable[[], str]) -> bool:
        """Return whether the search chooses to crash the host at a place, which may be empty."""
        disturber = self._sim.disturber
        if disturber is None or not place or self.has_ended or running_program() is not self:
            return False
        return disturber.disturbs("crash", place, self.name, story)

    # -- private -------------------------------------------------------------------------------

    def _run(self, function: Callable[[], Any]) -> None:
        with self._sim.telemetry.context(node=self.name):
            try:
                result = function()
                if inspect.isawaitable(result) and not isinstance(result, Ongoing):
                    asyncio.run(self._await(result))
                self.result = result
            except (KeyboardInterrupt, GreenletExit):
                raise
            except BaseException as error:  # noqa: BLE001  (raised by the host)
                if isinstance(error, SystemExit) and not error.code:
                    self.end()
                self.fail(error)
            self._wait_forever()  # libraries end their threads when the one that made them ends

    async def _await(self, awaitable: Awaitable[Any]) -> None:
        self.result = await awaitable
        await asyncio.Event().wait()  # the loop serves what the program has started

    def _wait_forever(self) -> None:
        self._scheduler.block(self._sim.wait("nothing: the program of its host has ended"))

    def _threads(self) -> dict[Any, threading.Thread | None]:
        """Return the processes of the threads that are alive, with their objects."""
        return {
            process: thread
            for process, thread in self._scheduler._processes.items()
            if process.is_alive and getattr(process.generator, "program", None) is self
        }
