"""Execution of functions that asyncio code passes to threads.

`Inline` calls the function at once and returns the result after a modelled cost: threads have no
benefit in virtual time. `Workers` uses real threads; the clock stops until all have finished,
because computing takes no virtual time.
"""

from __future__ import annotations

import asyncio
import sys
import threading
from concurrent.futures import Executor, Future as _Result, ThreadPoolExecutor
from contextlib import suppress
from math import inf
from typing import TYPE_CHECKING, Any

from foundation_lab.simulation.kernel import lowlevel
from foundation_lab.simulation.kernel.events import GONE
from foundation_lab.simulation.sums import sum_in_order
from foundation_lab.telemetry.real_threads import module_of
from foundation_lab.units.quantities import seconds
from foundation_lab.virtual_runtime.patching.dispatch import call_for_the_application
from foundation_lab.virtual_runtime.real_io.poller import PollEntry, poller_of
from foundation_lab.virtual_runtime.real_threads import real_threads, thread_waits
from foundation_lab.virtual_runtime.tasks.tasks import Future, settle

if TYPE_CHECKING:
    from collections.abc import Callable

    from foundation_lab.virtual_runtime.asyncio_loop.loop import VirtualLoop


POLL = 0.01
"""Seconds of real time between two checks whether a thread is busy."""

_WAITING_MODULES = {each.__name__ for each in (threading, thread_waits, real_threads)}


class Inline:
    """Calls functions at once, in the order of the requests.

    Args:
        cost: Virtual seconds until the caller has the result: a number, or a function that returns
            the cost of the next call.

    If the function calls `time.sleep`, only its own clock advances, and its result comes that much
    later. Its side effects still happen at once.

    A `ThreadPoolExecutor` passed for a call is ignored. Any other executor, such as a process pool,
    is used, and the clock waits for it.

    Examples:
        >>> import asyncio
        >>> from foundation_lab import Inline, Simulation
        >>> sim = Simulation()
        >>> loop = sim.event_loop(executor=Inline(cost=0.25))
        >>> sim.run_async(asyncio.to_thread(sum, [1, 2, 3])), sim.now
        (6, 0.25)
    """

    def __init__(self, cost: float | Callable[[], float] = 0.0) -> None:
        cost = cost if callable(cost) else seconds(cost, "cost")
        if not callable(cost) and not cost >= 0:
            raise ValueError(
                f"cost={cost!r} is invalid. Expected a number of virtual seconds >= 0."
            )
        self.cost = cost

    def run(
        self, loop: VirtualLoop, executor: Executor | None, function: Any, args: tuple[Any, ...]
    ) -> asyncio.Future[Any]:
        """Call a function, and return the future of its result."""
        if executor is not None and not isinstance(executor, ThreadPoolExecutor):
            return loop.hold.run(executor, function, args)
        future = Future(loop=loop)
        value: Any = None
        error: BaseException | None = None
        running = asyncio._get_running_loop()
        asyncio._set_running_loop(None)  # as in a thread, where no loop runs
        sleeps: list[float] = []
        try:
            with loop.clock.as_in_a_thread() as sleeps:
                value = call_for_the_application(function, *args)
        except (SystemExit, KeyboardInterrupt):
            raise
        except BaseException as raised:  # noqa: BLE001  (set on the future)
            error = raised
        finally:
            asyncio._set_running_loop(running)
        cost = self.cost() if callable(self.cost) else self.cost
        loop.call_later(cost + sum_in_order(sleeps), _settle_unless_done, future, value, error)
        return future

    def shutdown(self) -> None:
        """Do nothing: there are no threads."""


class Workers:
    """Runs functions in real threads, while the clock is stopped.

    The clock advances again when each function has ended or waits for the event loop, as in
    ``run_coroutine_threadsafe(...).result()``. A timeout therefore never expires during a
    computation. In these threads, `time` and `datetime` show real time.

    Args:
        max_workers: Maximum number of threads; see `ThreadPoolExecutor`.

    Examples:
        >>> import asyncio
        >>> from foundation_lab import Simulation, Workers
        >>> sim = Simulation()
        >>> loop = sim.event_loop(executor=Workers())
        >>> sim.run_async(asyncio.to_thread(sum, [1, 2, 3])), sim.now
        (6, 0.0)
    """

    def __init__(self, max_workers: int | None = None) -> None:
        self._max_workers = max_workers
        self._pool: ThreadPoolExecutor | None = None

    def run(
        self, loop: VirtualLoop, executor: Executor | None, function: Any, args: tuple[Any, ...]
    ) -> asyncio.Future[Any]:
        """Run a function in a thread, and return the future of its result."""
        if executor is None:
            if self._pool is None:
                self._pool = ThreadPoolExecutor(self._max_workers, "virtual-loop")
            executor = self._pool
        return loop.hold.run(executor, function, args)

    def shutdown(self) -> None:
        """Wait for the threads, and end them."""
        if self._pool is not None:
            self._pool.shutdown(wait=True)
            self._pool = None


class ClockHold:
    """Stops the clock while threads are busy.

    It is a queue entry that comes after all other events of the instant, waits in real time until a
    thread reports, and then schedules itself again. Threads that wait for the loop
    (``run_coroutine_threadsafe(...).result()``) do not stop the clock.
    """

    _value = None
    ok = True
    value = None

    def __init__(self, loop: VirtualLoop) -> None:
        self._loop = loop
        self._waiter: Any = GONE
        self.running_jobs = 0
        self._threads: dict[int, None] = {}

    def run(self, executor: Executor, function: Any, args: tuple[Any, ...]) -> asyncio.Future[Any]:
        """Run a function in an executor; the clock stops until it reports."""
        future = Future(loop=self._loop)
        if isinstance(executor, ThreadPoolExecutor):
            job = executor.submit(self._work, self._loop.clock.in_a_worker(function), args)
        else:
            job = executor.submit(function, *args)
        self.running_jobs += 1
        if self._waiter is GONE:
            self._schedule()
        job.add_done_callback(lambda job: self._report(job, future))
        future.add_done_callback(lambda future: job.cancel() if future.cancelled() else None)
        return future

    def _schedule(self) -> None:
        self._waiter = self._on_event
        lowlevel.line_up(self._loop.sim, self)

    def _on_event(self, _entry: object) -> None:
        sim, woken = self._loop.sim, self._loop.woken
        if not self.running_jobs:
            return
        if all(type(entry) is PollEntry for entry in lowlevel.due_entries(sim)):
            looks = 0
            while not woken.wait(POLL):
                poller_of(sim).poll()
                looks = looks + 1 if self._all_blocked() else 0
                if looks > 1:  # twice, as a thread may just be resuming
                    self._release_clock()
                    return
            woken.clear()
        self._schedule()

    def _release_clock(self) -> None:
        """Schedule this entry for the instant of the next event, if there is one."""
        upcoming = poller_of(self._loop.sim).peek()
        if upcoming < inf:
            self._waiter = self._on_event
            self._loop.sim.schedule_at(self, upcoming)

    def _all_blocked(self) -> bool:
        return bool(self._threads) and not any(map(is_running_code, list(self._threads)))

    def _work(self, function: Any, args: tuple[Any, ...]) -> Any:
        """Call a function, and register its thread meanwhile."""
        ident = threading.get_ident()
        self._threads[ident] = None
        try:
            return function(*args)
        finally:
            del self._threads[ident]

    def _report(self, job: Any, future: Future) -> None:
        """Pass the result to the loop; called in the thread that has it."""
        with suppress(RuntimeError):  # the loop was closed meanwhile
            self._loop.call_soon_threadsafe(self._deliver, job, future)

    def _deliver(self, job: Any, future: Future) -> None:
        self.running_jobs -= 1
        if job.cancelled():
            future.cancel()
        else:
            error = job.exception()
            _settle_unless_done(future, None if error else job.result(), error)


def is_running_code(ident: int | None) -> bool:
    """Return whether a thread is busy, and does not wait for work or for a result."""
    frame = sys._current_frames().get(ident or 0)
    while frame is not None and frame.f_globals.get("__name__") in _WAITING_MODULES:
        frame = frame.f_back
    if frame is None:
        return False
    if frame.f_code is _Result.result.__code__:
        awaited = frame.f_locals.get("self")
        return awaited is None or awaited.done()  # if it is done, the thread is about to resume
    return (module_of(frame), frame.f_code.co_name) != ("concurrent.futures.thread", "_worker")


def _settle_unless_done(future: Future, value: Any, error: BaseException | None) -> None:
    if not future.done():
        settle(future, value, error)
