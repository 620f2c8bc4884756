"""Tells which part of a process's stack runs at another service, and not in its caller.

A call to a service runs in the process of its caller, with ``yield from``. So the stack of an
agent's process may span two machines::

    main -> Retry.call -> Server.request -> handler -> Retry.call -> Backend.request
    `---- the agent ---'  `-------------------- the server ------------------------'

A pause of the agent must stop only the left part; see `holds`. Services declare the generator
functions at which a call leaves its caller, which costs nothing while they run.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator, Mapping
from types import GeneratorType
from typing import TYPE_CHECKING, Any, Final, TypeVar

if TYPE_CHECKING:
    from types import CodeType, FrameType

_Function = TypeVar("_Function", bound="Callable[..., Any]")

_Test = Callable[[Mapping[str, Any]], bool]

# The keys are the ids of code objects, whose hashes are slow. The values keep these alive.
_ENTRANCES: Final[dict[int, tuple[CodeType, _Test | None]]] = {}
_RELAYS: Final[dict[int, CodeType]] = {}


def entrance(function: _Function, when: _Test | None = None) -> _Function:
    """Declare that a generator function runs at a service, with everything that it calls.

    The first declaration of a function counts.

    Args:
        function: The function, which is returned unchanged.
        when: Decides this for one call, given its local variables.
    """
    _ENTRANCES.setdefault(id(function.__code__), (function.__code__, when))
    return function


def relay(function: _Function) -> _Function:
    """Declare that a generator function only passes a result on, and starts nothing with it.

    It belongs to the service that it waits for, unless the caller's own code is in between.
    """
    _RELAYS[id(function.__code__)] = function.__code__
    return function


def stack_of(process: Any) -> Iterator[Any]:
    """Yield the generator of a process and those that it delegates to, down to a running one."""
    link = process._generator
    while getattr(link, "gi_frame", None) is not None:
        yield link
        if getattr(link, "gi_running", False):
            return
        link = getattr(link, "gi_yieldfrom", None)


def open_call(process: Any) -> Any:
    """Return the outermost generator of the service call in which a process waits, if any."""
    call = None
    for link in stack_of(process):
        if link.__class__ is not GeneratorType:
            continue  # it wraps the next one
        if not link.gi_suspended or link.gi_frame is None:
            return None  # the call has not been made yet
        if _is_entrance(link.gi_frame):
            return call or link
        if id(link.gi_code) not in _RELAYS:
            call = None
        elif call is None:
            call = link
    return call


def is_at_a_service(process: Any) -> bool:
    """Return whether the code that a process runs now, or has just left to wait, is a service's."""
    link: Any = getattr(process, "_generator", None)  # a task has none
    if link is None:
        return False
    if not getattr(link, "gi_running", False):
        for link in stack_of(process):
            if _is_entrance(link.gi_frame):
                return True
        if not getattr(link, "gi_running", False):
            return False
    # A running generator does not show what it delegates to, but the interpreter's stack does.
    outermost = link.gi_frame
    frame: FrameType | None = sys._getframe(1)
    while frame is not None:
        if id(frame.f_code) in _ENTRANCES and _is_entrance(frame):
            return True
        if frame is outermost:
            break
        frame = frame.f_back
    return False


def _is_entrance(frame: FrameType) -> bool:
    code, when = _ENTRANCES.get(id(frame.f_code), (None, None))
    return code is not None and (when is None or when(frame.f_locals))
