"""Finds the generator that holds a span open, and notices when its consumer abandons it.

None of this affects a program whose spans close in stack order; see `telemetry.nesting`.
"""

from __future__ import annotations

import gc
import sys
from dis import opmap
from functools import partial
from inspect import CO_ASYNC_GENERATOR, CO_GENERATOR
from types import AsyncGeneratorType
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakSet, WeakValueDictionary, ref

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType

_ENTERING: Final = frozenset({"__enter__", "__aenter__", "enter_context", "enter_async_context"})

_RESUME: Final = opmap.get("RESUME")

_BY_FRAME: Final[WeakValueDictionary[int, Any]] = WeakValueDictionary()
"""Async generators by the id of their frame, so that each is searched for only once."""


def holding_generator(frame: FrameType | None) -> FrameType | None:
    """Return the generator that is entering a context manager, given that one's frame."""
    while frame is not None:
        code = frame.f_code
        if code.co_flags & (CO_GENERATOR | CO_ASYNC_GENERATOR):
            # Under `@contextmanager`, the span belongs to the `with` statement further out.
            if frame.f_back is None or frame.f_back.f_code.co_name not in _ENTERING:
                return frame
        elif code.co_name not in _ENTERING:
            return None
        frame = frame.f_back
    return None


def is_suspended(generator: FrameType) -> bool:
    """Return whether a generator is waiting for its consumer to ask for the next item."""
    if generator.f_back is not None:
        return False
    if generator.f_code.co_flags & CO_GENERATOR:
        return True
    # Each suspension ends in RESUME, whose lowest two bits tell a yield from an await; see `dis`.
    # Depending on the Python version, the frame points at that instruction or at the one before.
    code, place = generator.f_code.co_code, generator.f_lasti
    return any(
        code[at] == _RESUME and code[at + 1] & 3 == 1 for at in (place, place + 2) if at < len(code)
    )


def when_dropped(generator: FrameType, callback: Callable[[], None]) -> list[object]:
    """Call back if a running async generator, or one that iterates over it, is dropped midway.

    ``break`` closes a plain generator at once, but leaves an async one to a later task. Its weak
    references do die at once, so the callback runs at the ``break``, in the consumer's context.
    The caller must keep the result for as long as it wants the callback.
    """

    def notify(dropped: FrameType, _reference: object) -> None:
        if is_suspended(dropped):
            callback()

    references: list[object] = []
    frame = generator if sys.get_asyncgen_hooks().firstiter else None
    while frame is not None:
        if frame.f_code.co_flags & CO_ASYNC_GENERATOR and (found := _async_generator_of(frame)):
            references.append(ref(found, partial(notify, frame)))
        frame = frame.f_back
    return references


def _async_generator_of(frame: FrameType) -> object:
    """Return a frame's generator. Before Python 3.14, only the event loop may know it."""
    if hasattr(frame, "f_generator"):
        return frame.f_generator
    known = _BY_FRAME.get(id(frame))
    if known is not None and known.ag_frame is frame:
        return known
    loop = getattr(sys.get_asyncgen_hooks().firstiter, "__self__", None)
    started = getattr(loop, "_asyncgens", None)
    if started is None:  # uvloop has the same set, but not as an attribute
        sets = [each for each in gc.get_referents(loop) if isinstance(each, WeakSet)]
        started = [member for each in sets for member in each]
    for each in started:
        if isinstance(each, AsyncGeneratorType) and each.ag_frame is frame:
            _BY_FRAME[id(frame)] = each
            return each
    return None
