"""Decides which events of a condition are work, and which are the timers that limit it.

The types decide in ``env.process(work()) | env.timeout(1)``. But ``service | deadline`` may be two
timeouts, and ``reply | env.timeout(1)`` runs exactly like ``stop | env.timeout(1)``, where the
timeout is the work. Only the model's own names, and who was given the event, tell these apart.
That is slow, so `races` asks once for each place in the code.
"""

from __future__ import annotations

import dis
import gc
import re
from enum import Enum, auto
from functools import cache, partial
from inspect import CO_OPTIMIZED
from types import FunctionType, ModuleType
from typing import TYPE_CHECKING, Any, Final

import simpy
from simpy.resources.store import StoreGet

from foundation_lab.simulation.simpy_models.plain_events import is_plain_event

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from types import FrameType


def _words(*names: str) -> frozenset[str]:
    found = (re.findall("[A-Z]?[a-z]+|[A-Z]+", name) for name in names)
    return frozenset(word.lower() for words in found for word in words)


_DEADLINES: Final = _words("deadline expire expiry impatience limit patience renege ttl watchdog")
_TIMERS: Final = _words("alarm countdown cutoff timeout timer")
_PAUSES: Final = _words("after clock delay sleep wait")
_REPLIES: Final = _words(
    "ack acks answer answers completed done finished replies reply response responses result served"
)
_REPLIERS: Final = _REPLIES | _words("backend handle handler respond serve server service work")
_REMAINDERS: Final = _words("left remainder remaining")
_SCHEDULES: Final = _words("day robin scheduler shift")
"""The words for a process whose timers divide time, rather than limit a request."""

_ROUTINE: Final = _words(
    "break breakdown crash fail fails failure fault mtbf mttf outage ttf",
    "heartbeat interval period poll quantum slice tick timeslice",
    "abort cancel close closing shift shutdown signal stop wake wakeup",
)
"""The words for what ends a wait in a healthy model."""

_CLAIMS: Final = frozenset({"request", "get", "put", "process"})
_READERS_OF_LOCALS: Final = frozenset({"locals", "vars", "exec", "eval"})
_OPAQUE: Final = (simpy.Environment, simpy.Event, type, ModuleType, FunctionType)

_WRAPPINGS: Final = 3
"""The references between a message and its reply event, as in ``(priority, job)``, `vars(job)`."""


class Role(Enum):
    """What an event stands for in a condition."""

    WORK = auto()
    REPLY = auto()
    TIMER = auto()
    OTHER = auto()


def roles_in(
    events: Sequence[Any], frames: Sequence[FrameType], messages: Iterable[Any]
) -> list[Role]:
    """Return the role of each event of a condition.

    Args:
        events: The events, including those of nested conditions.
        frames: The frames of the process that creates the condition.
        messages: The objects in which that process may have sent an event or a store to another.
    """
    if _words(*(frame.f_code.co_name for frame in frames)) & _SCHEDULES:
        return [Role.OTHER] * len(events)
    variables = [each for frame in frames for each in _variables(frame)]
    sent = cache(partial(_contents, messages))
    roles = [_role_of(event, variables, sent) for event in events]
    if any(isinstance(event, simpy.Timeout) for event in events):
        # Beside a real timeout, a process such as `network_delay` is the work.
        roles = [
            role or (Role.WORK if isinstance(event, simpy.Process) else None)
            for event, role in zip(events, roles, strict=True)
        ]
    # The remaining delays take the side that is vacant, unless both are.
    if Role.WORK in roles or Role.REPLY in roles:
        rest = Role.TIMER
    else:
        rest = Role.WORK if Role.TIMER in roles and Role.OTHER not in roles else Role.OTHER
    return [role or rest for role in roles]


def timers_by_type(events: Sequence[Any]) -> list[Any]:
    """Return the timeouts among some events, or else the processes that only wait."""
    timeouts = [each for each in events if isinstance(each, simpy.Timeout)]
    return timeouts or [e for e in events if isinstance(e, simpy.Process) and _is_delay(e)]


def is_watchdog(interrupter: Any, victim: Any) -> bool:
    """Return whether a process that has slept, and now interrupts another, limits its work.

    The reverse is just as common: work that has finished interrupts its timer or its monitor.
    """
    if _is_delay(victim) and _name_of(victim) & (_DEADLINES | _TIMERS | _ROUTINE):
        return False
    words = _name_of(interrupter)
    if (frame := getattr(interrupter._generator, "gi_frame", None)) is not None:
        words |= _names_of(interrupter._target, list(_variables(frame)))
    if words & (_ROUTINE | _SCHEDULES) or is_in_a_loop(victim):
        return False
    return bool(words & (_DEADLINES | _TIMERS)) or not _is_delay(victim)


def is_in_a_loop(process: Any) -> bool:
    """Return whether a process waits inside a loop, so that it may never be meant to finish."""
    frame = getattr(process._generator, "gi_frame", None)
    return frame is not None and any(
        step.argval <= frame.f_lasti < step.offset
        for step in dis.get_instructions(frame.f_code)
        if "JUMP_BACKWARD" in step.opname and "NO_INTERRUPT" not in step.opname  # not `yield from`
    )


def messages_to(process: Any) -> list[Any]:
    """Return the arguments through which a process may reply.

    A mere delay that triggers an event is as likely to cancel the work as to finish it.
    """
    frame = getattr(process._generator, "gi_frame", None)
    if frame is None or (_is_delay(process) and not _name_of(process) & _REPLIERS):
        return []
    return [value for name, value in _locals(frame).items() if name != "self"]


def _contents(messages: Iterable[Any]) -> set[int]:
    """Return the ids of some messages and of the objects in them."""
    found = level = {id(each): each for each in messages}
    for _ in range(_WRAPPINGS):
        wrappers = [each for each in level.values() if not issubclass(type(each), _OPAQUE)]
        level = {id(each): each for each in gc.get_referents(*wrappers) if id(each) not in found}
        found = found | level
    return set(found)


def _role_of(
    event: Any, variables: list[tuple[str, Any]], sent: Callable[[], set[int]]
) -> Role | None:
    """Return the role of an event; ``None`` for a delay that may be either work or a timer."""
    if isinstance(event, simpy.Process):
        return _role_of_process(event)
    words = _names_of(event, variables)
    if isinstance(event, simpy.Timeout):
        if words & _DEADLINES or words == {"timeout"}:
            return Role.TIMER
        return Role.OTHER if words & _ROUTINE else None
    is_get = isinstance(event, StoreGet)
    if words & _ROUTINE or not (is_get or is_plain_event(event.__class__)):
        return Role.OTHER  # giving up a request for a resource is an outcome already
    is_reply = words & _REPLIES or id(event.resource if is_get else event) in sent()
    return Role.REPLY if is_reply else Role.OTHER


def _role_of_process(process: Any) -> Role | None:
    if not _is_delay(process):
        return Role.WORK
    words, code = _name_of(process), process._generator.gi_code
    keys = [each for each in code.co_consts if isinstance(each, str) and each.isidentifier()]
    # Work that keeps track of its remaining time is meant to be resumed, as after a time slice.
    if words & _ROUTINE or _words(*code.co_names, *keys) & _REMAINDERS:
        return Role.OTHER
    if words & (_DEADLINES | _TIMERS):
        return Role.TIMER
    return None if words & _PAUSES else Role.WORK


def _is_delay(process: Any) -> bool:
    """Return whether the code of a process requests, starts and delegates nothing."""
    code = getattr(process._generator, "gi_code", None)
    return (
        code is not None
        and _CLAIMS.isdisjoint(code.co_names)
        and all(step.opname != "SEND" for step in dis.get_instructions(code))  # `yield from`
    )


def _name_of(process: Any) -> frozenset[str]:
    return _words(getattr(process._generator, "__name__", ""))


def _names_of(event: Any, variables: list[tuple[str, Any]]) -> frozenset[str]:
    """Return the words in the variables that hold an event, or else its delay or its store."""
    source = getattr(event, "_delay", getattr(event, "resource", event))
    return _words(*(name for name, value in variables if value is event or value is source))


def _variables(frame: FrameType) -> Iterator[tuple[str, Any]]:
    """Yield a frame's variables, and the globals and attributes that its code mentions."""
    mentioned = frame.f_code.co_names
    found = {name: frame.f_globals[name] for name in mentioned if name in frame.f_globals}
    for name, value in (found | _locals(frame)).items():
        yield name, value
        try:
            attributes = object.__getattribute__(value, "__dict__")  # runs no code of the model
        except AttributeError:
            continue
        if not issubclass(type(value), simpy.Event):
            yield from ((each, attributes[each]) for each in mentioned if each in attributes)


def _locals(frame: FrameType) -> dict[str, Any]:
    if not _READERS_OF_LOCALS.isdisjoint(frame.f_code.co_names):
        return {}  # the model may hold the very dict that is changed below
    snapshot = frame.f_locals
    variables = dict(snapshot)
    # Before Python 3.13, the frame keeps the snapshot, and with it objects that the model drops.
    if type(snapshot) is dict and frame.f_code.co_flags & CO_OPTIMIZED:
        snapshot.clear()
    return variables
