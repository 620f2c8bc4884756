"""Tasks that finalizers start during a garbage collection.

Clients of some libraries close themselves by a task in `__del__`, on whichever loop runs when they
are collected. They may be garbage of an earlier run, so such a task must not change this one.
"""

from __future__ import annotations

import gc
import sys
from collections import OrderedDict
from types import FrameType
from typing import Any, Final

PHASES: Final = OrderedDict.fromkeys(("start", "stop"))
"""The phases of the garbage collector, the present one last."""

_NOT_COLLECTING: Final = PHASES.copy()

# A callback written in Python would swallow the exceptions of signal handlers.
_note_phase: Final[Any] = PHASES.move_to_end
gc.callbacks.append(_note_phase)


def is_closing_garbage() -> bool:
    """Return whether the caller runs in a generator that the garbage collector is closing."""
    return PHASES != _NOT_COLLECTING and isinstance(sys.exception(), GeneratorExit)


def is_finalizing() -> bool:
    """Return whether the caller runs in a finalizer that the garbage collector has called."""
    if PHASES == _NOT_COLLECTING:  # a collection could interrupt an iteration
        return False
    frame: FrameType | None = sys._getframe()
    while frame is not None:  # the collection may be that of another thread
        if frame.f_code.co_name == "__del__" or frame.f_code.co_qualname == "finalize.__call__":
            return True
        frame = frame.f_back
    return False
