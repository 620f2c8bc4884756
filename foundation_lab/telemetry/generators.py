"""Finds the generator that holds a span open, and tells whether it is at work.

A generator has no context of its own (PEP 568 was deferred), so a span that it opens is still there
when its consumer continues. Python has no hook for a ``yield``, so we inspect the generator's frame
when an event is emitted.
"""

from __future__ import annotations

import sys
from dis import opmap
from inspect import CO_ASYNC_GENERATOR, CO_GENERATOR
from typing import TYPE_CHECKING, Final

from foundation_lab.telemetry.real_threads import module_of

if TYPE_CHECKING:
    from collections.abc import Collection
    from types import FrameType

_ENTERING: Final = frozenset({"__enter__", "__aenter__", "enter_context", "enter_async_context"})

_FIXTURE_RUNNERS: Final = (
    *("_pytest.", "pluggy.", "pytest_asyncio.", "pytest_trio.", "behave."),
    *("aiohttp.web_app", "litestar._kwargs.", "dishka.", "dependency_injector."),
)
"""Modules that use a generator as a context manager, whose span is meant to outlast the yield."""

_STARTING: Final = frozenset({"create_task", "ensure_future", "start_soon", "copy_context"})
"""Functions that hand the context to work which goes on while their caller is suspended."""

_RESUME: Final = opmap.get("RESUME")


def holding_generator(frame: FrameType | None) -> FrameType | None:
    """Return the generator that is entering a context manager, given that one's `__enter__`."""
    while frame is not None:
        caller = frame.f_back
        if frame.f_code.co_flags & (CO_GENERATOR | CO_ASYNC_GENERATOR):
            # Under `@contextmanager`, the span belongs to the `with` statement further out.
            if caller is None or caller.f_code.co_name not in _ENTERING:
                return None if module_of(caller).startswith(_FIXTURE_RUNNERS) else frame
        elif frame.f_code.co_name not in _ENTERING and not module_of(frame).startswith(
            "foundation_lab.telemetry."
        ):
            return None
        frame = caller
    return None


def has_yielded(generator: FrameType) -> bool:
    """Return whether a generator waits at a ``yield``, not an ``await`` or ``yield from``."""
    if generator.f_back is not None:
        return False
    # Each suspension ends in RESUME, whose lowest two bits are 1 after a yield; see `dis`.
    # Depending on the Python version, the frame points at that instruction or at the one before.
    code, place = generator.f_code.co_code, generator.f_lasti
    return any(
        code[at] == _RESUME and code[at + 1] & 3 == 1 for at in (place, place + 2) if at < len(code)
    )


def is_idle(generator: FrameType) -> bool:
    """Return whether a generator is waiting for its consumer to ask for the next item."""
    return has_yielded(generator) if _is_async(generator) else generator.f_back is None


def is_calling(generator: FrameType, stack: Collection[FrameType]) -> bool:
    """Return whether the code on a stack runs inside a generator."""
    if generator in stack:
        return True
    if has_yielded(generator):
        return False
    # An exception that is thrown into a nested generator leaves the outer ones off the stack.
    # Likewise, a greenlet, which SQLAlchemy uses under asyncio, has a stack of its own.
    if _is_async(generator):
        return generator.f_back is not None or any(map(_is_async, stack))
    return isinstance(sys.exception(), GeneratorExit)


def starts_tasks(generator: FrameType) -> bool:
    """Return whether a generator's own code may start background work."""
    return not _STARTING.isdisjoint(generator.f_code.co_names)


def _is_async(frame: FrameType) -> bool:
    return bool(frame.f_code.co_flags & CO_ASYNC_GENERATOR)
