"""Exceptions and signals that one thread sends to another, addressed by its identifier.

Time limits of job runners raise an exception in their worker with ``PyThreadState_SetAsyncExc``.
As in a real thread, it does not end a wait: it is raised when the thread continues.
"""

from __future__ import annotations

import signal
from collections.abc import Iterator
from typing import Any

from foundation_lab.virtual_runtime.patching.originals import c_api, running_thread
from foundation_lab.virtual_runtime.patching.patches import Patch
from foundation_lab.virtual_runtime.patching.wrappers import in_place_of
from foundation_lab.virtual_runtime.threads.locks import VirtualLock
from foundation_lab.virtual_runtime.threads.scheduler import FIRST_IDENT


def sending_patches() -> Iterator[Patch]:
    """Yield the replacements of the functions that take the identifier of a thread."""
    if c_api is not None and not isinstance(c_api.PyThreadState_SetAsyncExc, _SendException):
        yield c_api, "PyThreadState_SetAsyncExc", _SendException(c_api.PyThreadState_SetAsyncExc)
    if hasattr(signal, "pthread_kill"):
        yield in_place_of(signal, "pthread_kill", _send_signal)


class _SendException:
    """Replacement of the C function; attributes such as ``argtypes`` are the original's."""

    def __init__(self, real: Any) -> None:
        vars(self)["_real"] = real

    def __getattr__(self, name: str) -> Any:
        return getattr(self._real, name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._real, name, value)

    def __call__(self, thread: Any, exception: Any) -> Any:
        """Send an exception, or revoke it if `exception` is null; return the number of threads."""
        scheduler, ident = VirtualLock.scheduler, _value_of(thread)
        if scheduler is None or not scheduler.is_alive(ident):
            return self._real(thread, exception)
        if scheduler.is_here() and ident == scheduler.get_ident():
            return self._real(type(thread)(running_thread()), exception)
        if ident < FIRST_IDENT and not scheduler.is_here():
            return self._real(thread, exception)  # the main program may wait for this real thread
        if kind := _value_of(exception):
            scheduler.sent_exceptions[ident] = kind
        else:
            scheduler.sent_exceptions.pop(ident, None)
        return 1


def _value_of(argument: Any) -> Any:
    """Return the Python object in an argument of `ctypes`, or ``None`` for a null pointer."""
    if argument is None or isinstance(argument, int | type | BaseException):
        return argument
    return argument.value if argument else None


_pthread_kill: Any = getattr(signal, "pthread_kill", None)


def _send_signal(ident: int, number: int, /) -> None:
    """Send a signal for a virtual thread to the real one; the system would crash on its number."""
    scheduler = VirtualLock.scheduler
    if scheduler is not None and ident in scheduler.names:
        ident = scheduler.main_ident
    _pthread_kill(ident, number)
