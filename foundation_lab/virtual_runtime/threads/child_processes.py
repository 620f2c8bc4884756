"""Child processes of code in virtual time: they run in real time, and hold the clock."""

from __future__ import annotations

import io
import multiprocessing.connection
import multiprocessing.process
import multiprocessing.util
import os
import sys
import weakref
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from multiprocessing.synchronize import Condition, Lock, RLock, SemLock
from subprocess import Popen, TimeoutExpired
from typing import Any, Final

from foundation_lab.virtual_runtime.patching.patches import Patch, StoredMethod
from foundation_lab.virtual_runtime.real_io.poller import Grace, RealWait
from foundation_lab.virtual_runtime.threads import windows_processes as windows
from foundation_lab.virtual_runtime.threads.held_locks import for_this_thread
from foundation_lab.virtual_runtime.threads.system_waits import (
    Waits,
    cooperative,
    has_workers,
    is_ready,
)

BACKGROUND: Final = 10.0
"""Real seconds for which the clock keeps pace with a child process that no code waits for."""

_REENTRANT: Final = 0
"""The kind of the semaphore of a `multiprocessing.RLock`."""


def process_patches() -> Iterator[Patch]:
    """Yield the replacements of the functions that start processes or wait for them."""
    yield cooperative(Popen, "_execute_child", _start)
    yield cooperative(Popen, "_wait", _wait)
    yield cooperative(multiprocessing.process.BaseProcess, "start", _start)
    for name in ("fork", "system", "posix_spawn"):
        if hasattr(os, name):
            yield cooperative(os, name, _spawn)
    if sys.platform == "win32":
        yield from windows.patches()
    if hasattr(os, "waitid"):
        yield cooperative(os, "waitpid", _waitpid)
        yield cooperative(os, "fdopen", _open_a_descriptor)
        yield cooperative(multiprocessing.connection.Connection, "_recv_bytes", _receive)
    for cls in (SemLock, Lock, RLock, Condition):
        replace = partial(_cooperative_acquire, is_exclusive=cls is not SemLock)
        yield cls, "acquire", StoredMethod(cls, "acquire", replace)
    yield cooperative(SemLock, "__enter__", _enter)


def terminate_pool(thread: Any) -> bool:
    """Terminate the pool of processes whose results a thread reads; return whether it has one.

    A pool needs its threads to stop its processes. Without them it would wait forever: in a
    finalizer, which ignores the exceptions of timeouts, or at the exit of the interpreter.
    """
    if hasattr(thread, "executor_reference"):  # of a `ProcessPoolExecutor`
        for process in list(thread.processes.values()):
            process.kill()
        if (executor := thread.executor_reference()) is not None:
            executor.shutdown(wait=False)
        thread.join()
        return True
    target: Any = getattr(thread, "_target", None)
    name = getattr(target, "__qualname__", None)
    if name == "_ResourceSharer._serve" and not target.__self__._cache:
        # It hands pipes to other processes. Parked, it could not serve a test in real time.
        target.__self__._afterfork()  # this closes its socket, and the next use starts a new thread
    if name != "Pool._handle_results":
        return False
    for finalizer in list(vars(multiprocessing.util)["_finalizer_registry"].values()):
        if any(argument is thread for argument in finalizer._args or ()):
            finalizer()
    return True


def _spawn(waits: Waits, real: Any, *args: Any, **options: Any) -> Any:
    """Start a process, which may write to any file, also through processes that it starts."""
    waits.poller.peers.has_started_processes = True
    return real(*args, **options)


def _start(waits: Waits, real: Any, child: Any, *args: Any, **options: Any) -> None:
    """Start a process, and give it real time while the test sleeps."""
    _spawn(waits, real, child, *args, **options)
    pid, hold = child.pid, Grace(BACKGROUND, standstill=0.0)

    def check() -> None:
        if _has_ended(pid) if hasattr(os, "waitid") else _has_exit_code(child):
            waits.poller.remove(watch)

    if isinstance(pid, int):  # not a mock
        watch = RealWait(check, hold=lambda: hold)
        waits.children.append(watch)
        waits.poller.add(watch)
    if isinstance(child, Popen):
        for stream in (child.stdout, child.stderr):
            _read_cooperatively(stream, is_outside=True)


def _open_a_descriptor(_waits: Waits, real: Any, *args: Any, **options: Any) -> Any:
    stream = real(*args, **options)
    _read_cooperatively(stream, is_outside=False)
    return stream


def _read_cooperatively(stream: Any, *, is_outside: bool) -> None:
    """Let other virtual threads run while one waits for a pipe; see `Waits.for_files`."""
    raw: Any = getattr(getattr(stream, "buffer", stream), "raw", stream)
    if type(raw) is not io.FileIO or not raw.readable():
        return
    if not is_outside and raw.seekable():  # a file on disk never makes its reader wait
        return
    known: Any = weakref.ref(raw)

    def when_ready(read: Any, *args: Any) -> Any:
        waits, file = Waits.active, known().fileno()
        if waits is not None and waits.can_block():
            _wait_for_output(waits, file, is_outside=is_outside)
        return read(known(), *args)

    vars(raw).update(
        read=partial(when_ready, io.FileIO.read),
        readinto=partial(when_ready, io.FileIO.readinto),
        readall=lambda: io.RawIOBase.readall(known()),
    )


def _wait_for_output(waits: Waits, file: int, *, is_outside: bool) -> None:
    if sys.platform == "win32":
        waits.for_files(partial(windows.has_output, file), (), None, is_outside=True)
    elif os.get_blocking(file):
        waits.for_files(partial(is_ready, file), [file], None, is_outside=is_outside)


def _has_exit_code(child: Any) -> bool:
    """Return whether a child process has ended, on a system without `os.waitid`."""
    with suppress(ValueError):  # a closed process of `multiprocessing`
        return (child.poll() if isinstance(child, Popen) else child.exitcode) is not None
    return True


def _wait(waits: Waits, real: Any, child: Any, timeout: float | None) -> Any:
    if not waits.for_files(lambda: child.poll() is not None, (), timeout, is_outside=True):
        raise TimeoutExpired(child.args, timeout or 0)
    return real(child, timeout)


def _waitpid(waits: Waits, real: Any, pid: int, options: int) -> Any:
    if pid > 0 and not options:
        waits.for_files(partial(_has_ended, pid), (), None, is_outside=True)
    return real(pid, options)


def _receive(waits: Waits, real: Any, connection: Any, *args: Any) -> Any:
    file = connection.fileno()
    waits.for_files(partial(is_ready, file), [file], None, is_outside=has_workers())
    return real(connection, *args)


def _cooperative_acquire(method: Any, *, is_exclusive: bool) -> Any:
    return partial(_acquire, method.__self__, is_exclusive=is_exclusive)


def _enter(_waits: Waits, _real: Any, lock: Any) -> Any:
    return _acquire(lock._semlock, is_exclusive=isinstance(lock, Lock | RLock))


def _acquire(
    semaphore: Any,
    block: bool = True,  # noqa: FBT001, FBT002
    timeout: float | None = None,
    *,
    is_exclusive: bool,
) -> Any:
    """Acquire a lock of `multiprocessing`, which a process or a virtual thread may hold."""
    waits = Waits.active
    if waits is None or not waits.can_block():
        return semaphore.acquire(block, timeout)
    ask: Callable[[], bool] = partial(semaphore.acquire, block=False)
    if is_exclusive:
        is_reentrant = semaphore.kind == _REENTRANT
        ask = for_this_thread(semaphore, ask, semaphore._is_mine, is_reentrant=is_reentrant)
    if not block:
        return ask()
    hold = Grace()
    hold.limit_to(timeout)
    what = "a multiprocessing lock"
    return waits.until(ask, timeout, what, hold=lambda: hold if has_workers() else None)


def _has_ended(pid: int) -> bool:
    """Return whether a child process has ended, without taking its exit status."""
    with suppress(ChildProcessError):
        return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is not None
    return True
