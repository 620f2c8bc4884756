"""Where a task waits, in words that are the same in every process and folder."""

from __future__ import annotations

from functools import cache
from pathlib import PurePath
from types import FrameType
from typing import Any

from foundation_lab.simulation.kernel.frames import frames_awaiting
from foundation_lab.virtual_runtime.tasks.tasks import _is_users

INNERMOST = 3
"""Number of calls that describe a wait; the last one alone is often a helper such as a sleep."""


def waiting_place(task: Any) -> tuple[str, ...]:
    """Return the innermost lines at which a task waits, or nothing if it has ended."""
    return tuple(map(place_of, waiting_frames(task)[-INNERMOST:]))


def waiting_frames(task: Any) -> list[FrameType]:
    """Return the frames of a task outside asyncio and this package, the outermost first."""
    return [frame for frame in frames_awaiting(task.get_coro()) if _is_users(frame)]


def calls_of(frames: list[FrameType]) -> str:
    """Return the functions and lines of frames, as ``f (a.py:1) > g (b.py:2)``."""
    names = (frame.f_code.co_qualname.rpartition("<locals>.")[2] for frame in frames)
    return " > ".join(f"{name} ({place_of(f)})" for name, f in zip(names, frames, strict=True))


def place_of(frame: FrameType) -> str:
    """Return the line of a frame as ``file.py:12``."""
    return f"{file_name(frame.f_code.co_filename)}:{frame.f_lineno}"


@cache
def file_name(path: str) -> str:
    """Return the name of a source file; that of a package's ``__init__.py`` includes the folder."""
    file = PurePath(path)
    return f"{file.parent.name}/{file.name}" if file.name == "__init__.py" else file.name
