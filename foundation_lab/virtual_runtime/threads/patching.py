"""Virtual threads: unmodified threaded code in virtual time, with greenlets instead of threads.

Each thread is a process of the simulation: it has a name and a context, its events are recorded,
and deadlock errors name it. One thread runs at a time, and control passes to another only when it
blocks (`time.sleep`, a lock, a queue, a join), so that runs are reproducible. When the main program
blocks, the simulation runs.
"""

from __future__ import annotations

import _thread
import _threading_local
import asyncio
import concurrent.futures.thread as pools
import functools
import queue
import reprlib
import sys
import threading
import weakref
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from contextvars import Context, copy_context
from dis import opmap
from itertools import count
from traceback import walk_tb
from typing import Any, Final

from greenlet import GreenletExit

from foundation_lab.simulation.engine import Simulation
from foundation_lab.simulation.kernel.process import MainProgramError
from foundation_lab.simulation.kernel.waiting import trigger
from foundation_lab.telemetry.real_threads import start_thread
from foundation_lab.virtual_runtime.clocks.patched_time import patched_clock
from foundation_lab.virtual_runtime.patching.anyio_workers import separate_anyio_workers
from foundation_lab.virtual_runtime.patching.dispatch import require_one_clock
from foundation_lab.virtual_runtime.patching.originals import PRIMITIVES, keep_trio_real
from foundation_lab.virtual_runtime.patching.patches import Patch, outermost, replaced
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of, picklable_originals
from foundation_lab.virtual_runtime.threads.body import ThreadBody, mark_as_ended
from foundation_lab.virtual_runtime.threads.event_loops import VirtualExecutor
from foundation_lab.virtual_runtime.threads.held_locks import acquire_permit, release_permit
from foundation_lab.virtual_runtime.threads.locals import owner_of_values
from foundation_lab.virtual_runtime.threads.locks import (
    VirtualLock,
    VirtualRLock,
    block_the_caller,
    ident_of_running,
)
from foundation_lab.virtual_runtime.threads.preexisting_locks import lock_patches
from foundation_lab.virtual_runtime.threads.real_loops import OlderLoop
from foundation_lab.virtual_runtime.threads.scheduler import FIRST_IDENT, ThreadScheduler
from foundation_lab.virtual_runtime.threads.sent_exceptions import sending_patches
from foundation_lab.virtual_runtime.threads.signal_masks import mask_patches
from foundation_lab.virtual_runtime.threads.simple_queue import queue_patches
from foundation_lab.virtual_runtime.threads.system_waits import Waits, system_waits

_PythonQueue: Final[Any] = vars(queue)["_PySimpleQueue"]


@contextmanager
def virtual_threads(
    sim: Simulation,
    *,
    read_cost: float = 0.0,
    clock: Callable[..., AbstractContextManager[None]] = patched_clock,
    blocks_loops: bool = False,
    two_clocks: bool = False,
) -> Iterator[None]:
    """Run threaded code on a simulation's clock inside a ``with`` block.

    Threads run as greenlets and switch only when they block, so runs are reproducible. On exit, the
    block joins all non-daemon threads, and those that they start, up to ten generations. If the
    block raises, an exception ends them instead. Unfinished daemons stop where they are, as at the
    exit of Python: their ``finally`` blocks never run, but their locks are released.

    The block patches `time.sleep`, the clock functions in `time`, the module `queue`, and
    `concurrent.futures.ThreadPoolExecutor`. In `threading`, it patches `Thread`, `local`,
    `get_ident`, `Lock` and `RLock`, and with them `Condition`, `Event`, `Semaphore`, `Barrier` and
    `Timer`. Names imported directly, as with ``from threading import Lock``, are patched too. Locks
    created before the block stay real, except in `virtual_time`. A wait for such a lock blocks in
    real time, so create locks and queues inside the block.

    - Each thread is a process with a name and a context. While the main program blocks, the
      simulation runs. A process of the simulation must not block.
    - A lock goes to the thread that has waited longest, even if its timeout ends at that instant.
    - A daemon is not stopped if it is waiting for work without a timeout. It resumes in whichever
      later block gives it work. If a queue or lock wakes it outside any block, it resumes at once.
    - ``PyThreadState_SetAsyncExc`` raises its exception once the thread's current wait ends.
    - A failed assertion ends only its thread. ``-W
      error::pytest.PytestUnhandledThreadExceptionWarning`` makes it fail the test.
    - An event loop may run in a thread, and block that thread while the others continue.
      The loop's callbacks see that thread as `threading.current_thread`.

    Args:
        sim: The simulation, which must not be running.
        read_cost: Seconds by which each read advances the clock; see `VirtualLoop`.
        clock: The context manager that patches the clock, with the signature of `patched_clock`.
        blocks_loops: Whether a coroutine may block, which delays its event loop as in reality;
            otherwise that raises `RuntimeError`.
        two_clocks: See `testing.virtual_time`.

    Raises:
        RuntimeError: If the simulation is running, virtual threads are already in use, or this
            Python needs `two_clocks`.
        DeadlockError: If all threads are waiting for events that can no longer occur.

    Examples:
        >>> import time
        >>> from concurrent.futures import ThreadPoolExecutor
        >>> from foundation_lab import Simulation, virtual_threads
        >>> sim = Simulation()
        >>> with virtual_threads(sim), ThreadPoolExecutor(2) as pool:
        ...     results = list(pool.map(time.sleep, [5, 1, 1, 1]))
        >>> sim.now
        5.0
    """
    if not two_clocks:
        require_one_clock()
    scheduler = ThreadScheduler.on(sim, blocks_loops=blocks_loops)
    with (
        clock(sim, scheduler.sleep, read_cost=read_cost),
        thread_patches(),
        replaced(_fresh_state(scheduler)),
    ):
        has_joined = False
        try:
            yield
            scheduler.join_all()
            has_joined = True
        finally:
            scheduler.end_all(_run_alone, has_joined=has_joined)


@outermost
def thread_patches() -> Iterator[None]:
    """Replace threads, locks and pools during the block; threads are real without a scheduler."""
    with (
        separate_anyio_workers(),
        replaced(_replacements()),
        replaced(PRIMITIVES.patches()),
        picklable_originals(),
    ):
        yield


def _run_alone(body: ThreadBody, thread: threading.Thread) -> None:
    """Let a parked thread do work that it gets outside of any block, as in a session's teardown."""
    with virtual_threads(Simulation(), clock=lambda *_, **__: nullcontext()):
        scheduler: Any = VirtualLock.scheduler
        scheduler.adopt(body, thread)
        with system_waits(scheduler.sim, block_the_caller):  # the caller may hold a real lock
            scheduler.block(0.0)


@contextmanager
def locks_for_all_threads() -> Iterator[None]:
    """Make the locks and queues created in the block work with real and virtual threads.

    Modules create locks, queues and thread pools when they are imported, before virtual threads are
    in use.
    """
    keep_trio_real()
    with replaced(_patches_for_all_threads()), replaced(PRIMITIVES.patches()):
        yield


def _start(real: Any, thread: Any) -> None:
    scheduler = _scheduler_here()
    if scheduler is None:  # a real thread starts real ones
        real(thread)
        return
    if not thread._initialized:
        raise RuntimeError("thread.__init__() not called")
    if thread._started.is_set():
        raise RuntimeError("threads can only be started once")
    if _waits_in_real_time(thread):
        start_thread(thread.run, ())
        thread._started.set()
        return
    if Waits.active is None:
        _refuse_if_blocking(thread)
    context = _context_of(thread)

    def body() -> None:
        try:
            context.run(thread.run)
        except BaseException as error:
            if isinstance(error, GreenletExit) or _is_ctrl_c(error):
                raise
            if _is_of_pytest_timeout(error):
                raise MainProgramError(error) from None
            thread._invoke_excepthook(thread)
        finally:
            # A parked thread ends in a later block, which has another scheduler.
            trigger((VirtualLock.scheduler or scheduler).end_of(thread))
            _leave_threading(thread)
            mark_as_ended(thread)

    scheduler.start(body, thread.name, thread)
    thread._started.set()
    _let_it_begin(scheduler)


def _join(real: Any, thread: Any, timeout: float | None = None) -> None:
    scheduler = VirtualLock.scheduler
    if scheduler is None or (end := scheduler.end_of(thread)) is None:
        real(thread, timeout)
        return
    if thread is threading.current_thread():
        raise RuntimeError("cannot join current thread")
    if not end.triggered:
        over = scheduler.sim.timeout(max(timeout, 0.0)) if timeout is not None else None
        scheduler.block(end if over is None else end | over)
        if over is not None and not over.processed:
            scheduler.sim.cancel(over)


def _is_alive(real: Any, thread: Any) -> bool:
    end = None if VirtualLock.scheduler is None else VirtualLock.scheduler.end_of(thread)
    return bool(real(thread)) if end is None else not end.triggered


def _let_it_begin(scheduler: ThreadScheduler) -> None:
    """In a suite written for real time, let a new thread run until it blocks.

    A real thread nearly always does that before `start` returns, and tests rely on it.
    """
    waits = Waits.active
    is_of_a_suite = waits is not None and waits.poller.is_of_a_suite and waits.can_block()
    if is_of_a_suite and not scheduler.is_ending and asyncio._get_running_loop() is None:
        scheduler.block(0.0)


def _leave_threading(thread: Any) -> None:
    """Make the last call of a real thread, from which libraries learn of its end."""
    if threading._active.get(ident_of_running()) is thread:  # type: ignore[attr-defined]
        thread._delete()


def _waits_in_real_time(thread: Any) -> bool:
    """Return whether trio started the thread: its event loop waits for it in real time."""
    return (getattr(thread._target, "__module__", None) or "").startswith("trio.")


def _is_ctrl_c(error: BaseException) -> bool:
    """Return whether an exception in a thread is an interrupt of the main program.

    Suites also raise `KeyboardInterrupt` in threads, to test their handling of it.
    """
    if not isinstance(error, KeyboardInterrupt):
        return False
    if Waits.active is None or not Waits.active.poller.is_of_a_suite:
        return True
    entry: Any = error.__traceback__
    while entry.tb_next is not None:
        caller, entry = entry.tb_frame, entry.tb_next
        for value in entry.tb_frame.f_locals.values():  # a signal handler gets its caller's frame
            if any(each is caller for each in (value if type(value) is tuple else (value,))):
                return True
    return bool(entry.tb_frame.f_code.co_code[entry.tb_lasti] != opmap["RAISE_VARARGS"])


def _is_of_pytest_timeout(error: BaseException) -> bool:
    """Return whether that plugin's signal handler raised an error, which is meant for the test."""
    frames = (frame for frame, _ in walk_tb(error.__traceback__))
    return any(frame.f_globals.get("__name__") == "pytest_timeout" for frame in frames)


def _context_of(thread: Any) -> Context:
    """Return the context variables of a new thread, which can be chosen from Python 3.14 on."""
    given = getattr(thread, "_context", None) if sys.version_info >= (3, 14) else None
    if isinstance(given, Context):
        return given
    return copy_context() if getattr(sys.flags, "thread_inherit_context", False) else Context()


def _refuse_if_blocking(thread: Any) -> None:
    """Refuse a thread that would block all others while it waits for processes or sockets."""
    refused = ("multiprocessing.", "concurrent.futures.process", "socketserver")
    for module in (type(thread).__module__, getattr(thread._target, "__module__", None) or ""):
        if module.startswith(refused):
            for process in getattr(thread, "processes", {}).values():
                process.terminate()  # else the interpreter waits at exit for the pool's processes
            raise RuntimeError(
                f"{module} needs a real thread, but all threads are virtual here. Use "
                "virtual_time instead for code that uses process queues, process pools or socket "
                "servers."
            )


def _scheduler_here() -> ThreadScheduler | None:
    """Return the scheduler; ``None`` outside of virtual time and in other real threads."""
    scheduler = VirtualLock.scheduler
    return scheduler if scheduler is not None and scheduler.is_here() else None


def _fresh_state(scheduler: ThreadScheduler) -> list[Patch]:
    """Return the patches that each block needs anew."""
    return [
        (VirtualLock, "scheduler", scheduler),
        (scheduler.sim.coroutine_runner, "executor", VirtualExecutor()),
        (threading, "_counter", count(1).__next__),  # thread names start from 1 in each block
        (pools.ThreadPoolExecutor, "_counter", count().__next__),
        (pools, "_global_shutdown_lock", VirtualLock()),
        (pools, "_threads_queues", weakref.WeakKeyDictionary()),
        *_fresh_thread_of_asgiref(),
    ]


def _fresh_thread_of_asgiref() -> Iterator[Patch]:
    """Replace the one thread of Django's `sync_to_async`, if a call in real time has started it."""
    owner = getattr(sys.modules.get("asgiref.sync"), "SyncToAsync", None)
    pool: Any = getattr(owner, "single_thread_executor", None)
    if hasattr(pool, "_threads") and _has_only_real_workers(pool):
        yield owner, "single_thread_executor", pools.ThreadPoolExecutor(1, pool._thread_name_prefix)


def _has_only_real_workers(pool: Any) -> bool:
    workers = tuple(pool._threads)
    return bool(workers) and all(each.ident < FIRST_IDENT for each in workers)


def _replacements() -> Iterator[Patch]:
    yield from _patches_for_all_threads()
    yield from lock_patches()
    yield from mask_patches()
    yield _thread, "allocate_lock", VirtualLock
    yield in_place_of(_thread, "get_ident", ident_of_running)
    yield in_place_of(_thread, "start_new_thread", _start_new_thread)
    yield _wrapped(pools.ThreadPoolExecutor, "_adjust_thread_count", _adjust_thread_count)
    yield _wrapped(pools.ThreadPoolExecutor, "submit", _submit)
    for name in ("acquire", "__enter__"):
        yield _wrapped(threading.Semaphore, name, acquire_permit)
    for kind in (threading.Semaphore, threading.BoundedSemaphore):
        yield _wrapped(kind, "release", release_permit)
    yield _wrapped(threading.Thread, "start", _start)
    yield _wrapped(threading.Thread, "join", _join)
    yield _wrapped(threading.Thread, "is_alive", _is_alive)


def _wrapped(cls: type, name: str, replacement: Callable[..., Any]) -> Patch:
    """Return the patch that replaces a method by ``replacement(method, self, *arguments)``."""
    real = getattr(cls, name)

    def method(*args: Any, **options: Any) -> Any:
        return replacement(real, *args, **options)

    return in_place_of(cls, name, method)


def _patches_for_all_threads() -> Iterator[Patch]:
    for name in ("Lock", "_allocate_lock"):
        yield threading, name, VirtualLock
    for module in (threading, functools):
        yield module, "RLock", VirtualRLock
    for module in (threading, reprlib):
        yield in_place_of(module, "get_ident", ident_of_running)
    yield threading, "local", _threading_local.local
    yield _threading_local, "current_thread", owner_of_values
    yield queue, "SimpleQueue", _PythonQueue
    yield from queue_patches()
    yield from sending_patches()


def _submit(real: Any, pool: Any, /, *args: Any, **options: Any) -> Any:
    scheduler = _scheduler_here()
    if scheduler and _has_only_real_workers(pool):
        if len(pool._threads) < pool._max_workers:
            # A further worker would be virtual, and cannot share a queue with real ones.
            pool._work_queue, pool._threads = _PythonQueue(), set()
        elif scheduler.outside is None:
            scheduler.outside = OlderLoop()
    if scheduler is not None and scheduler.accepts_a_late_job(pool):
        return scheduler.submit_late(pool, lambda: real(pool, *args, **options))
    return real(pool, *args, **options)


def _adjust_thread_count(real: Any, pool: Any) -> None:
    if VirtualLock.scheduler is None:
        real(pool)
        return
    VirtualLock.scheduler.pools.add(pool)
    if not pool._threads and not isinstance(pool._work_queue, _PythonQueue):
        # The pool is older than the block: a worker would wait for its queue in C.
        older, pool._work_queue = pool._work_queue, _PythonQueue()
        with suppress(queue.Empty):
            while True:
                pool._work_queue.put(older.get_nowait())
    if not pool._threads:  # former workers may have counted themselves as idle
        pool._idle_semaphore = threading.Semaphore(0)
    real(pool)


def _start_new_thread(
    function: Callable[..., object], args: tuple[Any, ...], kwargs: dict[str, Any] | None = None
) -> int:
    scheduler = _scheduler_here()
    if scheduler is None:
        return start_thread(function, args, kwargs or {})
    return scheduler.start(
        lambda: function(*args, **(kwargs or {})), getattr(function, "__name__", "thread")
    )
