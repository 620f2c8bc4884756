"""The frames in which a process or a coroutine is suspended."""

from __future__ import annotations

import gc
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import FrameType

_STEPS: Final = frozenset(
    {"async_generator_asend", "async_generator_athrow", "anext_awaitable", "coroutine_wrapper"}
)
"""Types of awaitables that have no frame, but refer to an object with one."""


def frames_of(process: Any) -> list[FrameType]:
    """Return the frames of the generators that a process is in, the outermost first."""
    frames, generator = [], getattr(process, "_generator", None)
    while (frame := getattr(generator, "gi_frame", None)) is not None:
        frames.append(frame)
        generator = getattr(generator, "gi_yieldfrom", None)
    return frames


def frames_awaiting(awaited: Any) -> Iterator[FrameType]:
    """Yield the frames of a coroutine and of what it awaits, the outermost first."""
    while awaited is not None:
        for kind in ("cr", "gi", "ag"):
            frame = getattr(awaited, f"{kind}_frame", None)
            if frame is not None:
                yield frame
                break
        else:
            if type(awaited).__name__ not in _STEPS:
                return
            awaited = next(filter(_leads_on, gc.get_referents(awaited)), None)
            continue
        awaited = getattr(awaited, "gi_yieldfrom" if kind == "gi" else f"{kind}_await", None)


def _leads_on(held: object) -> bool:
    """Return whether an object may be the one that an awaitable of `_STEPS` runs."""
    return type(held).__name__ in _STEPS | {"async_generator", "coroutine", "generator"}
