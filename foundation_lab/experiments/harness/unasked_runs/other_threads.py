"""Finds what the user's code in other threads can reach.

Putting a model's data back would undo whatever such code does to that data in the meantime.
"""

from __future__ import annotations

import sys
import threading
from types import CellType, FunctionType
from typing import TYPE_CHECKING, Any

from foundation_lab._user_code.own_code import is_installed_file
from foundation_lab.experiments.harness.unasked_runs.reach import Reach
from foundation_lab.telemetry.application.listeners import WAITING_FOR_A_TURN
from foundation_lab.telemetry.real_threads import stack_of, this_thread

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import FrameType


def reach_of_other_threads(model: object, package: str | None) -> Reach:
    """Return what other threads can reach, except by running the `model`, for which they queue."""
    threads = sys._current_frames().keys() - {this_thread()} - WAITING_FOR_A_TURN
    held: list[Any] = []
    for thread in threads:
        for frame in filter(_is_own, stack_of(thread)):
            held += _held_by(frame)
    # A timer has no frame of the user's until it fires.
    for each in threading.enumerate():
        if each.ident in threads:
            held += vars(each).values()
    return Reach({"": held}, package, avoids=lambda function: function is model)


def _is_own(frame: FrameType) -> bool:
    file = frame.f_code.co_filename
    return not (file.startswith("<frozen") or is_installed_file(file))


def _held_by(frame: FrameType) -> Iterator[object]:
    """Yield a function with the code of a frame, and its local variables."""
    code = frame.f_code
    yield FunctionType(code, frame.f_globals, closure=tuple(CellType() for _ in code.co_freevars))
    if frame.f_locals is not frame.f_globals:
        yield from list(frame.f_locals.values())
