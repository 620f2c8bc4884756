"""Counts the lines that code runs, as a measure of its work that is the same in every run."""

from __future__ import annotations

import sys
from collections.abc import Callable
from traceback import walk_stack
from types import FrameType
from typing import Any, Final

from foundation_lab.simulation.kernel.finalizers import is_finalizing
from foundation_lab.virtual_runtime.patching.originals import TOOLS

_NOT_COUNTED: Final = TOOLS | {"foundation_lab"}
"""Packages whose lines depend on real time, or are not run without virtual time."""


class LineCount:
    """Calls a function once this real thread has run a number of lines, unless it is stopped.

    It counts nothing if a debugger, a coverage tool or a search traces the thread already.
    """

    def __init__(self, lines: int, when_reached: Callable[[], None]) -> None:
        self._left = lines
        self._when_reached = when_reached
        if sys.gettrace() is None:
            for frame, _ in walk_stack(sys._getframe()):
                frame.f_trace = self._tracer_of(frame)
            sys.settrace(self._tracer_of)

    def stop(self) -> None:
        """Count no more lines."""
        self._left = 0
        if sys.gettrace() == self._tracer_of:
            sys.settrace(None)

    def _tracer_of(self, frame: FrameType, *_event: object) -> Any:
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        return None if package in _NOT_COUNTED or is_finalizing() else self._count

    def _count(self, frame: FrameType, event: str, _argument: object) -> None:
        if self._left == 0:
            frame.f_trace = None
            self.stop()
        elif event == "line":
            self._left -= 1
            if self._left == 0:
                self.stop()
                self._when_reached()
