"""Tracing of the lines and calls of the code under test.

From Python 3.12 on it uses `sys.monitoring`, which leaves coverage and debuggers alone. Before
that, `sys.settrace` displaces them while a run with threads is traced.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import lru_cache
from traceback import walk_stack
from types import CodeType, FrameType
from typing import Any, Final, Protocol

from foundation_lab.testing.pytest_runs.tested_code import is_under_test

_NOT_TRACED: Final = frozenset({"<module>", "__del__"})
"""A thread that imports holds a real lock, and finalizers run inside of other code."""

_FREE_TOOL_IDS: Final = (3, 4)
"""The identifiers of `sys.monitoring` that Python does not reserve for a kind of tool."""

_IMPORTER: Final = vars(sys.modules["_frozen_importlib"])
_LOCKS_OF_IMPORTS: Final = _IMPORTER["_module_locks"]

_monitoring: Final[Any] = getattr(sys, "monitoring", None)


class CodeListener(Protocol):
    """Receives the calls and lines of the code under test."""

    def on_call(self, frame: FrameType) -> None:
        """Report that a function begins."""

    def on_line(self, frame: FrameType, number: int) -> None:
        """Report that a line is about to run."""


def is_importing(frame: FrameType) -> bool:
    """Return whether a frame runs during an import, for whose end other threads would wait."""
    if not _LOCKS_OF_IMPORTS:
        return False
    return any(caller.f_globals is _IMPORTER for caller, _ in walk_stack(frame))


def new_tracer() -> TraceFunction | Monitoring:
    """Return the best tracer of this Python. It serves many runs, and must then be closed."""
    if _monitoring is not None:
        for tool in _FREE_TOOL_IDS:
            if _monitoring.get_tool(tool) is None:
                return Monitoring(tool)
    return TraceFunction()


def outside_tracing(function: Callable[..., object], *args: object) -> None:
    """Call a function from a listener, so that code that runs meanwhile is traced."""
    sys.call_tracing(function, args)


class TraceFunction:
    """A tracer that uses `sys.settrace`."""

    def __init__(self) -> None:
        self._listener: CodeListener | None = None

    @contextmanager
    def reporting_to(self, listener: CodeListener) -> Iterator[None]:
        """Report to a listener in the block, from the first call of `follow` on."""
        before = sys.gettrace()
        sys.settrace(None)  # coverage must miss as many returns as calls
        self._listener = listener
        try:
            yield
        finally:
            self._listener = None
            sys.settrace(before)

    def follow(self) -> None:
        """Trace the caller: each greenlet has its own switch for that."""
        if self._listener is None:
            return
        sys.settrace(self._on_call)
        frame: FrameType | None = sys._getframe(1)
        while frame is not None:
            if _is_traced(frame.f_code):
                frame.f_trace = self._on_event
            frame = frame.f_back

    def close(self) -> None:
        """Do nothing."""

    def _on_call(self, frame: FrameType, _event: str, _value: object) -> Any:
        code = frame.f_code
        if not is_under_test(code.co_filename) or code.co_name in _NOT_TRACED:
            return None
        if self._listener is not None:
            self._listener.on_call(frame)
        return self._on_event

    def _on_event(self, frame: FrameType, event: str, _value: object) -> None:
        if event == "line" and self._listener is not None:
            self._listener.on_line(frame, frame.f_lineno)


class Monitoring:
    """A tracer that uses `sys.monitoring` under a tool identifier.

    It stays on between runs, because each change makes Python instrument all functions again.
    """

    def __init__(self, tool: int) -> None:
        self._tool = tool
        self._listener: CodeListener | None = None
        self._is_on = False
        events = _monitoring.events
        self._callbacks = {
            events.PY_START: self._on_call,
            events.LINE: self._on_line,
            events.JUMP: self._on_jump,
        }
        _monitoring.use_tool_id(tool, "foundation-lab")

    @contextmanager
    def reporting_to(self, listener: CodeListener) -> Iterator[None]:
        """Report to a listener in the block, from the first call of `follow` on."""
        self._listener = listener
        try:
            yield
        finally:
            self._listener = None

    def follow(self) -> None:
        """Trace all greenlets, unless that is done already."""
        if self._listener is not None and not self._is_on:
            self._is_on = True
            for event, callback in self._callbacks.items():
                _monitoring.register_callback(self._tool, event, callback)
            _monitoring.set_events(self._tool, sum(self._callbacks))

    def close(self) -> None:
        """Release the tool identifier."""
        _monitoring.set_events(self._tool, 0)
        for event in self._callbacks:
            _monitoring.register_callback(self._tool, event, None)
        _monitoring.free_tool_id(self._tool)

    def _on_call(self, code: CodeType, _offset: int) -> object:
        if not _is_traced(code):
            return _monitoring.DISABLE
        if self._listener is not None:
            self._listener.on_call(sys._getframe(1))
        return None

    def _on_line(self, code: CodeType, number: int) -> object:
        if not _is_traced(code):
            return _monitoring.DISABLE
        if self._listener is not None:
            self._listener.on_line(sys._getframe(1), number)
        return None

    def _on_jump(self, code: CodeType, source: int, target: int) -> object:
        """Report each round of a loop within one line, as `sys.settrace` does."""
        if target > source or not _is_traced(code) or not _is_one_line(code, source, target):
            return _monitoring.DISABLE
        if self._listener is not None:
            frame = sys._getframe(1)
            self._listener.on_line(frame, frame.f_lineno)
        return None


@lru_cache(maxsize=2**12)
def _is_one_line(code: CodeType, *offsets: int) -> bool:
    spans = code.co_lines()
    lines = {line for start, end, line in spans for offset in offsets if start <= offset < end}
    return len(lines) == 1 and None not in lines


def _is_traced(code: CodeType) -> bool:
    return is_under_test(code.co_filename) and code.co_name not in _NOT_TRACED
