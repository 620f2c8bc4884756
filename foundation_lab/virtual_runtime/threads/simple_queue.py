"""Makes the C implementation of `queue.SimpleQueue` wait in virtual time.

Virtual time rebinds that name to a Python class. However, pytest plugins are imported earlier, and
keep subclasses, instances and factories of the original, whose `get` would block all virtual
threads. The methods of the original class are therefore patched too. The items stay in the original
queue, and real threads wait for them as before.
"""

from __future__ import annotations

import time
from _queue import Empty, SimpleQueue
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from foundation_lab.virtual_runtime.patching.c_functions import is_supported
from foundation_lab.virtual_runtime.patching.patches import MethodsInC, Patch
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of
from foundation_lab.virtual_runtime.real_io.poller import RealWait
from foundation_lab.virtual_runtime.threads.locks import VirtualLock, exit_stack_of_thread
from foundation_lab.virtual_runtime.threads.real_loops import OlderLoop
from foundation_lab.virtual_runtime.threads.system_waits import Waits

_real_get: Final[Any] = SimpleQueue.get
_real_put: Final[Any] = SimpleQueue.put

_WAITERS: Final[dict[int, deque[VirtualLock]]] = {}
"""The locks for which virtual threads wait, by the `id` of their queue; `put` releases one."""


def queue_patches() -> Iterator[Patch]:
    """Yield the replacements of the methods, if this interpreter allows them."""
    if is_supported():
        methods = MethodsInC(SimpleQueue)
        yield from ((methods, name, method) for _, name, method in _METHODS)


def _put(queue: Any, item: object, block: bool = True, timeout: float | None = None) -> None:  # noqa: FBT001, FBT002
    _real_put(queue, item, block, timeout)
    _wake_one(queue)


def _put_nowait(queue: Any, item: object) -> None:
    _put(queue, item)


def _wake_one(queue: Any) -> None:
    with suppress(KeyError, IndexError):
        _WAITERS[id(queue)].popleft().release()


def _get(queue: Any, block: bool = True, timeout: float | None = None) -> Any:  # noqa: FBT001, FBT002
    waits = Waits.active
    is_virtual = waits is not None and VirtualLock.scheduler is not None and waits.can_block()
    if not (is_virtual and block) or (timeout is not None and timeout <= 0):
        return _real_get(queue, block, timeout)
    end = None if timeout is None else time.monotonic() + timeout  # noqa: TID251  (the virtual one)
    while True:
        with suppress(Empty):
            return _real_get(queue, block=False)
        left = -1 if end is None else max(0.0, end - time.monotonic())  # noqa: TID251
        if not _wait_for_put(queue, left):
            return _real_get(queue, block=False)


def _wait_for_put(queue: Any, timeout: float) -> bool:
    """Wait until an item is put, which a real thread may do; return false after the timeout."""

    def check() -> None:
        if not SimpleQueue.empty(queue):  # a stored reference to the original `put` wakes nothing
            _wake_one(queue)

    waits: Any = Waits.active
    lock, waiters, others = VirtualLock(), _WAITERS.setdefault(id(queue), deque()), OlderLoop()
    hold, poller = others or None, waits.poller
    watch = RealWait(check, hold=lambda: hold)

    def leave() -> None:
        poller.remove(watch)
        with suppress(ValueError):
            waiters.remove(lock)
        if not waiters and _WAITERS.get(id(queue)) is waiters:
            del _WAITERS[id(queue)]

    lock.acquire()
    waiters.append(lock)
    poller.add(watch)
    with exit_stack_of_thread() as stack:
        stack.callback(leave)
        try:
            return lock.acquire(timeout=timeout)
        except BaseException:
            if lock not in waiters:  # another thread gets the item that has woken this one
                _wake_one(queue)
            raise


_METHODS: Final = [
    in_place_of(SimpleQueue, name, method)
    for name, method in (("get", _get), ("put", _put), ("put_nowait", _put_nowait))
]
