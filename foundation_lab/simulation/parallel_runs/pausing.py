"""Makes another thread call a function before its next instruction, as a debugger's pause does.

A thread that is blocked, for example in `join`, makes the call as soon as it wakes. Nothing is
installed until a pause is requested. Python 3.12 has `sys.monitoring` for this purpose. Python 3.11
can set another thread's trace function only through its C API.
"""

from __future__ import annotations

import _thread
import sys
import threading
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING, Any, Final
from weakref import ref

from foundation_lab.telemetry.real_threads import stack_of, this_thread

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import CodeType, FrameType

_MONITORING: Final[Any] = getattr(sys, "monitoring", None)
_TOOL_IDS: Final = (4, 3, 2)

_REQUESTS: Final[dict[int, Callable[[], object]]] = {}
"""The function that each thread must call."""


class Pause:
    """Pauses the thread that creates it. Calls of its methods must not overlap."""

    def __init__(self) -> None:
        self._thread = this_thread()
        self._hook = _MONITOR if _MONITORING else _Tracer()

    def request(self, wait: Callable[[], object]) -> bool:
        """Make the thread call `wait` at each step until `cancel`; return whether that works."""
        _REQUESTS[self._thread] = wait
        return self._hook.install(self._thread)

    def cancel(self) -> None:
        """Let the thread run freely again."""
        if _REQUESTS.pop(self._thread, None):
            self._hook.remove()

    @property
    def is_in_progress(self) -> bool:
        """Whether the thread has yet to return from `wait`. Until then, it ignores requests."""
        return any(frame.f_code is _on_step.__code__ for frame in stack_of(self._thread))


def _on_step(*_: object) -> None:
    if wait := _REQUESTS.get(this_thread()):
        wait()


class _Monitor:
    """Watches the instructions of the functions that a thread is in, and the start of any other."""

    def __init__(self) -> None:
        self._tool: int | None = None
        self._codes: list[CodeType] = []

    def install(self, thread: int) -> bool:
        events = _MONITORING.events
        if self._tool is None:
            self._tool = next((n for n in _TOOL_IDS if _MONITORING.get_tool(n) is None), None)
            if self._tool is None:
                return False
            _MONITORING.use_tool_id(self._tool, "foundation_lab turns")
            for event in (events.INSTRUCTION, events.PY_START, events.PY_RESUME, events.PY_THROW):
                _MONITORING.register_callback(self._tool, event, _on_step)
            _MONITORING.set_events(self._tool, events.PY_START | events.PY_RESUME | events.PY_THROW)
        for frame in stack_of(thread):
            self._codes.append(frame.f_code)
            _MONITORING.set_local_events(self._tool, frame.f_code, events.INSTRUCTION)
        return True

    def remove(self) -> None:
        if self._tool is not None and not _REQUESTS:
            while self._codes:
                _MONITORING.set_local_events(self._tool, self._codes.pop(), 0)
            _MONITORING.set_events(self._tool, 0)
            _MONITORING.free_tool_id(self._tool)
            self._tool = None


_MONITOR: Final = _Monitor()
_OF_THREAD: Final = getattr(_thread, "_local", threading.local)()  # virtual time patches `local`


class _Tracer:
    """Does the same on Python 3.11, and afterwards restores a debugger's trace function."""

    def __init__(self) -> None:
        self._state: Callable[[], Any] = lambda: None
        self._before: tuple[int | None, object] | None = None
        self._frames: list[tuple[FrameType, Any, bool]] = []
        with suppress(ImportError, AttributeError):  # a Python without the C API
            if not hasattr(_OF_THREAD, "state"):
                _OF_THREAD.state = _c_api()[0]().contents
            self._state = ref(_OF_THREAD.state)  # it dies with the thread, as its memory does

    def install(self, thread: int) -> bool:
        if self._state() is None:
            return False
        trampoline, set_trace = _trampoline(), _c_api()[1]
        if (state := self._state()) is None:
            return False
        self._before = state.c_tracefunc, None
        with suppress(ValueError):  # a null pointer
            self._before = state.c_tracefunc, state.c_traceobj
        set_trace(state, trampoline, id(_on_step))
        for frame in stack_of(thread):
            self._frames.append((frame, frame.f_trace, frame.f_trace_opcodes))
            frame.f_trace, frame.f_trace_opcodes = _on_step, True
        return True

    def remove(self) -> None:
        while self._frames:
            frame, trace, traces_opcodes = self._frames.pop()
            frame.f_trace, frame.f_trace_opcodes = trace, traces_opcodes
        if self._before is not None and (state := self._state()) is not None:
            function, argument = self._before
            _c_api()[1](state, function, None if argument is None else id(argument))


@cache
def _c_api() -> tuple[Any, Any]:
    """Return the C functions that get the caller's thread state, and set any thread's tracer."""
    from ctypes import POINTER, PYFUNCTYPE, Structure, c_int, c_void_p, py_object, pythonapi  # noqa: PLC0415  (not in every build of Python)

    class ThreadState(Structure):
        """The start of `PyThreadState`, which is the same in all releases of Python 3.11."""

        _fields_ = (
            ("links", c_void_p * 3),
            ("counters", c_int * 7),
            ("cframe", c_void_p),
            ("c_profilefunc", c_void_p),
            ("c_tracefunc", c_void_p),
            ("c_profileobj", c_void_p),
            ("c_traceobj", py_object),
        )

    state = POINTER(ThreadState)
    return (
        PYFUNCTYPE(state)(("PyThreadState_Get", pythonapi)),
        PYFUNCTYPE(c_int, state, c_void_p, c_void_p)(("_PyEval_SetTrace", pythonapi)),
    )


@cache
def _trampoline() -> Any:
    """Return the address of the C function through which `sys.settrace` calls Python code."""
    state, before = _c_api()[0]().contents, sys.gettrace()
    sys.settrace(lambda *_: None)
    try:
        return state.c_tracefunc
    finally:
        sys.settrace(before)
